// Package dockerd reaches the daemon of Docker: it makes the client, follows the events of
// containers, and says what to do where the daemon cannot be reached.
//
// Invariant: when Watch returns, nothing that it began is alive.
package dockerd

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

	"github.com/divvy-collector/divvy/internal/backoff"
)

// CheckHost reports an address at which no daemon can be.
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

// New returns a client of the daemon at host. settings count for http:// and https:// only.
// No request is ended by a timeout: logs and events are answers without an end.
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
		return nil, fmt.Errorf("set up client of Docker: %w", err)
	}
	return c, nil
}

// Explain returns what an error says, with what to do about it if that is known.
func Explain(text string) string {
	if strings.Contains(text, "permission denied while trying to connect to the docker API") {
		return text + ": add the user that runs divvy to the group docker, and restart divvy"
	}
	return text
}

// A Watcher is told what happens to containers. It must return soon.
type Watcher struct {
	Listening func(is bool)                    // events will come, or cannot be had for now
	Happened  func(id string, a events.Action) // one of Actions
	Actions   []events.Action
}

const (
	// Events are said to come when a request for them has held for this long.
	connectedAfter = 100 * time.Millisecond

	// Pauses between two requests for events.
	minBackoff = 250 * time.Millisecond
	maxBackoff = time.Minute
)

// Watch follows the events of containers until ctx is done. What happens while there is no
// connection is not told: who wants to know looks again when Listening says true.
func Watch(ctx context.Context, c *client.Client, w Watcher) {
	retry := backoff.Backoff{Min: minBackoff, Max: maxBackoff}
	for ctx.Err() == nil {
		start := time.Now()
		w.readEvents(ctx, c)
		w.Listening(false)
		if time.Since(start) > time.Second { // it was not refused
			retry.Reset()
		}
		retry.Wait(ctx)
	}
}

// readEvents follows one answer to its end.
func (w *Watcher) readEvents(ctx context.Context, c *client.Client) {
	ctx, cancel := context.WithCancel(ctx)
	filters := client.Filters{}.Add("type", string(events.ContainerEventType))
	for _, a := range w.Actions {
		filters.Add("event", string(a))
	}
	stream := c.Events(ctx, client.EventsListOptions{Filters: filters})
	defer func() {
		cancel()
		for range stream.Err { // it is closed when the client has ended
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
