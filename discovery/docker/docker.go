// Package docker finds the containers of a Docker daemon.
//
// Prometheus' discoverer lists them periodically and converts them to targets. This package
// restarts it whenever the daemon reports that a container has started or stopped, so that
// short-lived containers are found too, and an exitFinder adds those that have exited already:
//
//	events ─► Prometheus' discoverer ─► group ─► containerCache ─► groups
//
// Invariant: a listed container stays a target for at least minTargetLifetime. Target lists are
// published only every five seconds, so log readers could otherwise miss it.
package docker

import (
	"context"
	"time"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/client"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/moby"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/base/dockerclient"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/discovery/sdguard"
)

// Config wraps the configuration of Prometheus' Docker discovery.
type Config struct{ *moby.DockerSDConfig }

// NewDiscoverer returns a discoverer without contacting the daemon. It returns an error if c is
// invalid.
func (c Config) NewDiscoverer(opts sd.DiscovererOptions) (sd.Discoverer, error) {
	eventClient, err := dockerclient.New(c.Host, c.HTTPClientConfig)
	if err != nil {
		return nil, err
	}

	d, err := c.DockerSDConfig.NewDiscoverer(opts)
	if err != nil {
		return nil, err
	}
	sdguard.InstallForDocker(d, opts.Logger)

	exits, err := newExitFinder(*c.DockerSDConfig, opts)
	if err != nil {
		return nil, err
	}
	return &eventDiscoverer{lister: d, exits: exits, client: eventClient}, nil
}

const (
	// minListInterval is the minimum time between two list requests.
	minListInterval = 50 * time.Millisecond

	// maxListWait limits how long events wait for an earlier list request, whose failure would only
	// be logged.
	maxListWait = 2 * time.Second
)

// An eventDiscoverer runs Prometheus' discoverer and restarts it on container events.
type eventDiscoverer struct {
	lister sd.Discoverer
	exits  *exitFinder
	client *client.Client // for events
}

// Run sends a group whenever it has changed, until ctx is done.
func (d *eventDiscoverer) Run(ctx context.Context, up chan<- []*targetgroup.Group) {
	changes := make(chan struct{}, 1)
	changed := func() { syncs.Notify(changes) }

	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	wg.Go(func() {
		dockerclient.Watch(ctx, d.client, dockerclient.Watcher{
			Actions: []events.Action{events.ActionStart, events.ActionDie},
			Happened: func(id string, action events.Action) {
				if action == events.ActionStart {
					d.exits.noteStart(id)
				}
				changed()
			},
			Listening: func(isListening bool) {
				if isListening { // events may have been missed while disconnected
					changed()
				}
			},
		})
	})

	cache := containerCache{}
	for ctx.Err() == nil {
		d.runUntilEvent(ctx, changes, cache, up)
		select {
		case <-time.After(minListInterval):
		case <-ctx.Done():
		}
	}
	_ = d.client.Close()
}

// runUntilEvent runs the discoverer until ctx is done, or a container has started or stopped since
// the last list.
func (d *eventDiscoverer) runUntilEvent(
	ctx context.Context, changes <-chan struct{}, cache containerCache, up chan<- []*targetgroup.Group,
) {
	ctx, cancel := context.WithCancel(ctx)
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	defer cancel()

	started := d.exits.takeStarted()
	found := make(chan []*targetgroup.Group)
	wg.Go(func() { d.lister.Run(ctx, found) })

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
			cache.addContainers(d.exits.findMissed(ctx, started, list), time.Now())
			started = nil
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
