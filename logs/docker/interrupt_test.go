package docker

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/moby/moby/client"
)

// An interruptingTransport calls interrupt instead of responding to the request for a log.
type interruptingTransport struct {
	daemonTransport
	interrupt func()
}

func (t *interruptingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.HasSuffix(r.URL.Path, "/logs") {
		return t.daemonTransport.RoundTrip(r)
	}
	t.interrupt()
	return nil, r.Context().Err()
}

func TestTargetRemovedDuringTheRequestIsReadToItsEnd(t *testing.T) {
	transport := &interruptingTransport{daemonTransport: daemonTransport{"application/json", []byte(`{"State":{"Running":true},"Config":{}}`)}}
	c, err := client.New(client.WithHost("tcp://127.0.0.1:1"), client.WithHTTPClient(&http.Client{Transport: transport}), client.WithAPIVersion("1.51"))
	if err != nil {
		t.Fatal(err)
	}
	s := New(Config{Client: c, Next: newReceiver(), Log: slog.New(slog.DiscardHandler)})
	f := s.newFollower("a", c, newProgress("a", position{}))
	f.targeted, transport.interrupt = true, func() { f.interrupt() }
	if result := f.pollContainer(t.Context()); nextAction(result, false) != pollNow {
		t.Errorf("the follower does not read again after %+v", result)
	}
}
