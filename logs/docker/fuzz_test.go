package docker

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/client"

	"github.com/divvy-collector/divvy/base/dockerclient"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// A daemonTransport returns one line for each log, and body for all other requests.
type daemonTransport struct {
	contentType string
	body        []byte
}

func (d daemonTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if strings.HasSuffix(req.URL.Path, "/logs") {
		d.body = []byte(encodeFrame(1, formatTimestamp(1e18)+"line\n"))
	}
	return fuzztest.Response{Status: http.StatusOK, ContentType: d.contentType, Body: d.body}.RoundTrip(req)
}

// readDaemon uses body as the stream of events and as the details of a container.
func readDaemon(t testing.TB, isSequence bool, body []byte) (eventCount int, result pollResult) {
	transport := daemonTransport{"application/json", body}
	if isSequence {
		transport.contentType = "application/json-seq"
	}
	c, err := client.New(client.WithHost("tcp://127.0.0.1:1"), client.WithHTTPClient(&http.Client{Transport: transport}), client.WithAPIVersion("1.51"))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	dockerclient.Watch(ctx, c, dockerclient.Watcher{
		Happened: func(string, events.Action) { eventCount++ },
		Listening: func(is bool) {
			if !is {
				cancel()
			}
		},
	})
	s := New(Config{Client: c, Next: newReceiver(), Log: slog.New(slog.DiscardHandler)})
	if s.positions, err = openPositions(vfs.NewMem(), "dir"); err != nil {
		t.Fatal(err)
	}
	f := s.newFollower("a", c, newProgress("a", position{}))
	f.target.Store(&targetsOf("a")[0])
	return eventCount, f.pollContainer(t.Context())
}

func FuzzDaemonResponse(f *testing.F) {
	event := []byte("\x1e" + `{"Type":"container","Action":"start","Actor":{"ID":"a","Attributes":{"name":"web"}},"timeNano":1}` + "\n")
	details := []byte(`{"Id":"a","State":{"Running":true},"Config":{"Tty":false,"ExposedPorts":{"80/tcp":{}}},"NetworkSettings":{"Ports":{"80/tcp":[{"HostIp":"10.0.0.1"}]},
"Networks":{"n":{"IPAddress":"10.0.0.2","MacAddress":"02:00:00:00:00:01"}}}}`)
	if n, _ := readDaemon(f, true, event); n != 1 {
		f.Fatalf("the valid stream has %d events", n)
	}
	if _, result := readDaemon(f, false, details); !result.progressed {
		f.Fatalf("the valid details give no line: %v", result.err)
	}
	f.Add(true, event)
	f.Add(false, details)
	f.Fuzz(func(t *testing.T, isSequence bool, body []byte) {
		fuzztest.CheckAllocation(t, len(body), func() { readDaemon(t, isSequence, body) })
	})
}
