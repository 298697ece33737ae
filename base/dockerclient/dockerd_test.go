package dockerclient

import (
	"context"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/client"
	"github.com/prometheus/common/config"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/testkit/dockerfake"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestHostIsChecked(t *testing.T) {
	f := func(host, want string) {
		t.Helper()
		if err := CheckHost(host); (want == "" && err != nil) || (want != "" && (err == nil || !strings.Contains(err.Error(), want))) {
			t.Errorf("%s: got %v; want %q", host, err, want)
		}
	}
	f("unix:///var/run/docker.sock", "")
	f("tcp://localhost:2375", "")
	f("https://docker.example:2376", "")
	f("/var/run/docker.sock", "must begin with unix://")
	f("ssh://host", "must begin with unix://")
	f("unix://", "must name a socket")
	f("tcp://", "must name a host")
}

// Explain must match the Docker client's own wording of a permission error.
func TestPermissionErrorSuggestsDockerGroup(t *testing.T) {
	c, err := client.New(client.WithHTTPClient(&http.Client{Transport: &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) { return nil, os.ErrPermission },
	}}))
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.Ping(t.Context(), client.PingOptions{})
	if text := Explain(err.Error()); !strings.Contains(text, "group docker") {
		t.Errorf("got %q", text)
	}
	if text := Explain("something else"); text != "something else" {
		t.Errorf("got %q", text)
	}
}

// Watch reconnects after the connection breaks, and leaks no goroutines.
func TestWatchReconnects(t *testing.T) {
	d := dockerfake.Start(t)
	c, err := New(d.Host, config.DefaultHTTPClientConfig)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithCancel(t.Context())
	listening := make(chan bool, 100)
	happened := make(chan string, 100)
	done := make(chan struct{})
	go func() {
		defer close(done)
		Watch(ctx, c, Watcher{
			Actions: []events.Action{events.ActionStart}, Listening: func(ok bool) { listening <- ok },
			Happened: func(id string, a events.Action) { happened <- id + " " + string(a) },
		})
	}()
	expectListening := func(want bool) {
		t.Helper()
		select {
		case got := <-listening:
			if got != want {
				t.Fatalf("listening: %v; want %v", got, want)
			}
		case <-time.After(20 * time.Second):
			t.Fatalf("timed out waiting for Listening(%v)", want)
		}
	}
	d.Create("a", false, nil)
	expectListening(true)
	d.Stop("a")
	d.Run("a")
	if got := <-happened; got != "a start" {
		t.Errorf("got %q", got)
	}
	d.Deny("events", http.StatusForbidden)
	d.AbortStreams()
	expectListening(false)
	expectListening(false)
	d.Deny("events", 0)
	expectListening(true)
	cancel()
	<-done
}
