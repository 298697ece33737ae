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
	watching, err := dockerd.New(c.Host, c.HTTPClientConfig)
	if err != nil {
		return nil, err
	}
	d, err := c.DockerSDConfig.NewDiscoverer(opts)
	if err != nil {
		return nil, err
	}
	return &finder{lists: d, client: watching}, nil
}

const (
	// rest is the least time between two lists.
	rest = 50 * time.Millisecond

	// mostWait is how long events wait for a list that was asked for before them. It may
	// fail, which is only logged.
	mostWait = 2 * time.Second
)

// A finder runs Prometheus' discoverer.
type finder struct {
	lists  sd.Discoverer
	client *client.Client // for events
}

// Run sends a group whenever it has changed, until ctx is done.
func (f *finder) Run(ctx context.Context, up chan<- []*targetgroup.Group) {
	news := make(chan struct{}, 1)
	changed := func() {
		select {
		case news <- struct{}{}:
		default:
		}
	}
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	wg.Go(func() {
		dockerd.Watch(ctx, f.client, dockerd.Watcher{
			Actions:  []events.Action{events.ActionStart, events.ActionDie},
			Happened: func(string, events.Action) { changed() },
			Listening: func(is bool) {
				if is { // who knows what has happened before
					changed()
				}
			},
		})
	})
	k := keeper{}
	for ctx.Err() == nil {
		f.follow(ctx, news, k, up)
		select {
		case <-time.After(rest):
		case <-ctx.Done():
		}
	}
	_ = f.client.Close()
}

// follow runs the discoverer until ctx is done, or a container has started or stopped since
// the last list.
func (f *finder) follow(ctx context.Context, news <-chan struct{}, k keeper, up chan<- []*targetgroup.Group) {
	ctx, cancel := context.WithCancel(ctx)
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	defer cancel()
	found := make(chan []*targetgroup.Group)
	wg.Go(func() { f.lists.Run(ctx, found) })

	var list []*targetgroup.Group
	var outdated <-chan struct{}
	var due <-chan time.Time
	patience := time.After(mostWait)
	for {
		select {
		case <-ctx.Done():
			return
		case <-outdated:
			return
		case <-patience:
			outdated = news
			continue
		case list = <-found:
			outdated = news
		case <-due:
		}
		out, wait := k.merge(list, time.Now())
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
