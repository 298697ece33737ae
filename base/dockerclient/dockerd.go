// Package dockerclient connects to the Docker daemon. It creates the client, watches container events,
// and suggests fixes for connection errors.
//
// Invariant: when Watch returns, all goroutines that it started have exited.
package dockerclient

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/client"
	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/base/backoff"
)

// CheckHost returns an error if host is not a valid daemon address.
func CheckHost(host string) error {
	u, err := url.Parse(host)
	if err != nil {
		return fmt.Errorf("host: %w", err)
	}

	switch u.Scheme {
	case "unix":
		if u.Path == "" {
			return fmt.Errorf("host %q must name a socket, as in unix:///var/run/docker.sock", host)
		}
	case "tcp", "http", "https":
		if u.Host == "" {
			return fmt.Errorf("host %q must name a host, as in tcp://localhost:2375", host)
		}
	default:
		return fmt.Errorf("host %q must begin with unix://, tcp://, http:// or https://", host)
	}
	return nil
}

// New returns a client for the daemon at host. settings apply only to http:// and https://.
// Requests have no timeout, because logs and events are endless streams.
func New(host string, settings config.HTTPClientConfig) (*client.Client, error) {
	if err := CheckHost(host); err != nil {
		return nil, err
	}

	options := []client.Opt{client.WithHost(host)}
	if scheme, _, _ := strings.Cut(host, "://"); scheme == "http" || scheme == "https" {
		transport, err := config.NewRoundTripperFromConfig(settings, "docker")
		if err != nil {
			return nil, fmt.Errorf("set up HTTP client: %w", err)
		}
		options = append(options, client.WithHTTPClient(&http.Client{Transport: transport}), client.WithScheme(scheme))
	}

	c, err := client.New(options...)
	if err != nil {
		return nil, fmt.Errorf("set up Docker client: %w", err)
	}
	return c, nil
}

// Explain appends a suggested fix to an error message, if one is known.
func Explain(text string) string {
	if strings.Contains(text, "permission denied while trying to connect to the docker API") {
		return text + ": add the user that runs divvy to the group docker, and restart divvy"
	}
	return text
}

// A Watcher holds the callbacks for container events. They must return quickly.
type Watcher struct {
	Listening func(is bool)                    // called when the event stream connects or fails
	Happened  func(id string, a events.Action) // called for each event whose action is in Actions
	Actions   []events.Action
}

const (
	// The event stream counts as connected once its request has lasted this long.
	connectedAfter = 100 * time.Millisecond

	// Backoff between requests for events.
	minBackoff = 250 * time.Millisecond
	maxBackoff = time.Minute
)

// Watch streams container events until ctx is done. Events that occur while it is disconnected are
// lost, so the caller should list the containers again on Listening(true).
func Watch(ctx context.Context, c *client.Client, w Watcher) {
	retry := backoff.Backoff{Min: minBackoff, Max: maxBackoff}
	for ctx.Err() == nil {
		start := time.Now()
		w.readEvents(ctx, c)
		w.Listening(false)

		if time.Since(start) > time.Second { // the request was not rejected
			retry.Reset()
		}
		retry.Wait(ctx)
	}
}

// readEvents reads one event stream to its end.
func (w *Watcher) readEvents(ctx context.Context, c *client.Client) {
	ctx, cancel := context.WithCancel(ctx)
	filters := client.Filters{}.Add("type", string(events.ContainerEventType))
	for _, a := range w.Actions {
		filters.Add("event", string(a))
	}

	stream := c.Events(ctx, client.EventsListOptions{Filters: filters})
	defer func() {
		cancel()
		for range stream.Err { // closed when the client's goroutine exits
		}
	}()

	connected := time.NewTimer(connectedAfter)
	defer connected.Stop()
	for {
		select {
		case <-connected.C:
			w.Listening(true)
		case m := <-stream.Messages:
			w.Happened(m.Actor.ID, m.Action)
		case <-stream.Err:
			return
		}
	}
}
