package sdguard

import (
	"bytes"
	"context"
	"encoding/binary"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/prometheus/prometheus/discovery/zookeeper"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// A lineChannel is a log that drops lines while it is full.
type lineChannel chan string

func (c lineChannel) Write(line []byte) (int, error) {
	select {
	case c <- string(line):
	default:
	}
	return len(line), nil
}

// startNerve runs a discoverer of the path /nerve, and returns its updates and its errors.
func startNerve(t *testing.T, script fuzztest.Script) (<-chan []*targetgroup.Group, lineChannel) {
	config := &zookeeper.NerveSDConfig{
		Servers: []string{fuzztest.StartStreamServer(t, script).Address},
		Paths:   []string{"/nerve"},
		Timeout: model.Duration(time.Minute),
	}
	failures := make(lineChannel, 1)
	log := slog.New(slog.NewTextHandler(failures, &slog.HandlerOptions{Level: slog.LevelError}))
	d, err := NewDiscoverer(config, sd.DiscovererOptions{Logger: log})
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	updates := make(chan []*targetgroup.Group)
	var running sync.WaitGroup
	running.Go(func() { d.Run(ctx, updates) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	return updates, failures
}

func prefixLength(s string) string {
	return string(binary.BigEndian.AppendUint32(nil, uint32(len(s)))) + s
}

// newZooKeeperScript returns a server that accepts a session, and then gives these responses.
func newZooKeeperScript(exchanges ...fuzztest.Exchange) fuzztest.Script {
	const timeout = "\x00\x00\xea\x60" // a minute, in the request for a session and in its response
	session := "\x00\x00\x00\x00" + timeout + "session1" + prefixLength("password")
	return fuzztest.Script{
		Fixed:     []fuzztest.Exchange{{Pattern: "srvr", Response: "Zookeeper version: 3.9"}, {Pattern: timeout, Response: session}},
		Exchanges: exchanges,
		Frame: func(request, response []byte) []byte {
			switch {
			case bytes.HasPrefix(request, []byte("srvr")):
				return response
			case bytes.Contains(request, []byte(timeout)):
				return []byte(prefixLength(string(response)))
			}
			return []byte(prefixLength(string(request[4:8]) + string(response))) // with the ID of the request
		},
	}
}

func TestNerveFindsAMember(t *testing.T) {
	const getData = "\x00\x00\x00\x04\x00\x00\x00\x06/nerve"
	header := strings.Repeat("\x00", 12)
	stat := strings.Repeat("\x00", 68)
	updates, failures := startNerve(t, newZooKeeperScript(
		fuzztest.Exchange{Pattern: getData, Response: header + prefixLength(`{"host":"a","port":1}`) + stat},
		fuzztest.Exchange{Response: header + prefixLength("") + stat}, // no children
	))

	select {
	case groups := <-updates:
		if targets := groups[0].Targets; len(targets) != 1 || targets[0][model.AddressLabel] != "a:1" {
			t.Errorf("got %v", targets)
		}
	case line := <-failures:
		t.Error(line)
	}
}

func TestFailureOfZooKeeperEndsAnAttempt(t *testing.T) {
	f := func(script fuzztest.Script, want string) {
		t.Helper()
		_, failures := startNerve(t, script)
		if line := <-failures; !strings.Contains(line, refreshFailed) || !strings.Contains(line, want) {
			t.Errorf("got %s; want %s", line, want)
		}
	}

	noNode := strings.Repeat("\x00", 8) + "\xff\xff\xff\x9b"
	f(newZooKeeperScript(fuzztest.Exchange{Response: noNode}), "path /nerve does not exist")

	http := fuzztest.Script{Exchanges: []fuzztest.Exchange{{Response: "HTTP/1.1 400 Bad Request\r\n\r\n"}}}
	f(http, `starting with \"HTTP\"; check that this is ZooKeeper's client port`)
}
