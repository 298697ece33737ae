package docker

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/common/model"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/moby"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/discovery/sdguard"
)

// exitedHost replaces the empty address of a container that has exited, which would mean this host.
const exitedHost = "exited.invalid"

// An exitFinder finds the containers that have exited between their start and the next list.
type exitFinder struct {
	lister sd.Discoverer // nil: the configuration selects containers by their status

	mu      sync.Mutex
	started []model.LabelValue // since the last call of takeStarted
}

func newExitFinder(c moby.DockerSDConfig, opts sd.DiscovererOptions) (*exitFinder, error) {
	if slices.ContainsFunc(c.Filters, func(f moby.Filter) bool { return f.Name == "status" }) {
		return &exitFinder{}, nil
	}

	c.Filters = append(slices.Clone(c.Filters), moby.Filter{Name: "status", Values: []string{"exited", "removing"}})
	lister, err := c.NewDiscoverer(opts)
	if err != nil {
		return nil, err
	}
	sdguard.InstallForDocker(lister, opts.Logger)
	return &exitFinder{lister: lister}, nil
}

func (f *exitFinder) noteStart(id string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.started = append(f.started, model.LabelValue(id))
}

func (f *exitFinder) takeStarted() (ids []model.LabelValue) {
	f.mu.Lock()
	defer f.mu.Unlock()

	ids = f.started
	f.started = nil
	return ids
}

// findMissed returns the targets of the started containers that running lacks.
func (f *exitFinder) findMissed(
	ctx context.Context, started []model.LabelValue, running []*targetgroup.Group,
) map[model.LabelValue][]model.LabelSet {
	listed := groupByContainer(running)
	started = slices.DeleteFunc(started, func(id model.LabelValue) bool { return listed[id] != nil })
	if len(started) == 0 || f.lister == nil {
		return nil
	}

	exited := groupByContainer(f.listExited(ctx))
	missed := map[model.LabelValue][]model.LabelSet{}
	for _, id := range started {
		for _, t := range exited[id] {
			if host, port, _ := net.SplitHostPort(string(t[model.AddressLabel])); host == "" {
				t[model.AddressLabel] = model.LabelValue(net.JoinHostPort(exitedHost, port))
				t["__meta_docker_network_ip"] = exitedHost
			}
			missed[id] = exited[id]
		}
	}
	return missed
}

// listExited returns the first result of the lister, or nil after maxListWait.
func (f *exitFinder) listExited(ctx context.Context) []*targetgroup.Group {
	ctx, cancel := context.WithCancel(ctx)
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	defer cancel()

	found := make(chan []*targetgroup.Group)
	wg.Go(func() { f.lister.Run(ctx, found) })

	select {
	case list := <-found:
		return list
	case <-time.After(maxListWait):
	case <-ctx.Done():
	}
	return nil
}
