// Package docker finds the containers of a Docker daemon.
//
// Prometheus' discoverer lists them every so often, and makes targets of them. Here it is
// run anew when the daemon says that a container has started or stopped, so that one which
// lives for a moment is found, too:
//
//	events ─► Prometheus' discoverer ─► group ─► keeper ─► groups
//
// Invariant: a container that was listed once is a target for some seconds at least, so
// that those who read its log hear of it: a list of targets is published every five.
package docker

import (
	"context"
	"time"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/client"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/moby"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/local/dockerd"
)

// Config is the set-up of a discoverer: that of Prometheus.
type Config struct{ *moby.DockerSDConfig }

// NewDiscoverer returns a discoverer that has not asked yet, or an error that says what of
// c cannot be used.
func (c Config) NewDiscoverer(opts sd.DiscovererOptions) (sd.Discoverer, error) {
	eventClient, err := dockerd.New(c.Host, c.HTTPClientConfig)
	if err != nil {
		return nil, err
	}
	d, err := c.DockerSDConfig.NewDiscoverer(opts)
	if err != nil {
		return nil, err
	}
	return &eventDiscoverer{lister: d, client: eventClient}, nil
}

const (
	// minListInterval is the least time between two lists.
	minListInterval = 50 * time.Millisecond

	// maxListWait is how long events wait for a list that was asked for before them. It may
	// fail, which is only logged.
	maxListWait = 2 * time.Second
)

// An eventDiscoverer runs Prometheus' discoverer.
type eventDiscoverer struct {
	lister sd.Discoverer
	client *client.Client // for events
}

// Run sends a group whenever it has changed, until ctx is done.
func (f *eventDiscoverer) Run(ctx context.Context, up chan<- []*targetgroup.Group) {
	changes := make(chan struct{}, 1)
	changed := func() {
		select {
		case changes <- struct{}{}:
		default:
		}
	}
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	wg.Go(func() {
		dockerd.Watch(ctx, f.client, dockerd.Watcher{
			Actions:  []events.Action{events.ActionStart, events.ActionDie},
			Happened: func(string, events.Action) { changed() },
			Listening: func(isListening bool) {
				if isListening { // who knows what has happened before
					changed()
				}
			},
		})
	})
	cache := containerCache{}
	for ctx.Err() == nil {
		f.runUntilEvent(ctx, changes, cache, up)
		select {
		case <-time.After(minListInterval):
		case <-ctx.Done():
		}
	}
	_ = f.client.Close()
}

// runUntilEvent runs the discoverer until ctx is done, or a container has started or stopped since
// the last list.
func (f *eventDiscoverer) runUntilEvent(ctx context.Context, changes <-chan struct{}, cache containerCache, up chan<- []*targetgroup.Group) {
	ctx, cancel := context.WithCancel(ctx)
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	defer cancel()
	found := make(chan []*targetgroup.Group)
	wg.Go(func() { f.lister.Run(ctx, found) })

	var list []*targetgroup.Group
	var outdated <-chan struct{}
	var due <-chan time.Time
	timeout := time.After(maxListWait)
	for {
		select {
		case <-ctx.Done():
			return
		case <-outdated:
			return
		case <-timeout:
			outdated = changes
			continue
		case list = <-found:
			outdated = changes
		case <-due:
		}
		out, wait := cache.retainShortLived(list, time.Now())
		due = nil
		if wait > 0 {
			due = time.After(wait)
		}
		select {
		case up <- out:
		case <-ctx.Done():
			return
		}
	}
}
