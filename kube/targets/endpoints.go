package targets

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/kube/watch"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

// An endpointsDiscoverer discovers the roles endpoints and endpointslice, once.
type endpointsDiscoverer struct {
	watches *watch.Set
	scopes  []Scope // one for each namespace
	log     *slog.Logger
	events  *prometheus.CounterVec
}

// A scopeUpdate has changed groups of one scope, or reports that its first list is complete or denied.
type scopeUpdate struct {
	groups    []targetlist.Group
	isSettled bool
}

// Run implements sd.Discoverer.
func (d *endpointsDiscoverer) Run(ctx context.Context, out chan<- []*targetgroup.Group) {
	runUnpacked(ctx, d, out)
}

// RunPacked implements targetlist.Discoverer. The first batch is complete, as for the role pod.
func (d *endpointsDiscoverer) RunPacked(ctx context.Context, out chan<- []targetlist.Group) {
	defer d.watches.Close()
	d.watches.Attach(ctx)

	updates := make(chan scopeUpdate)
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	for _, scope := range d.scopes {
		wg.Go(func() { d.runScope(ctx, scope, updates) })
	}

	var batch []targetlist.Group
	unsettled := len(d.scopes)
	for {
		select {
		case <-ctx.Done():
			return
		case u := <-updates:
			batch = append(batch, u.groups...)
			if u.isSettled {
				unsettled--
			}
		}

		if unsettled == 0 {
			send(ctx, out, batch)
			batch = nil
		}
	}
}

func (d *endpointsDiscoverer) runScope(ctx context.Context, scope Scope, out chan<- scopeUpdate) {
	leases := scope.LeaseWatches(d.watches)
	batches := make(chan []*targetgroup.Group)
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	wg.Go(func() { scope.NewDiscoverer(leases, d.log, d.events).Run(ctx, batches) })

	progress := NewProgress(leases)
	check := time.NewTicker(ProgressInterval)
	defer check.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case batch := <-batches:
			if progress != nil {
				progress.Record(batch)
			}
			send(ctx, out, scopeUpdate{groups: targetlist.PackGroups(batch)})
		case <-check.C:
			if progress.IsComplete() || IsDenied(leases) {
				check.Stop()
				progress = nil
				send(ctx, out, scopeUpdate{isSettled: true})
			}
		}
	}
}
