package podtargets

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/internal/targetlist"
	"github.com/divvy-collector/divvy/kube/watch"
	"github.com/divvy-collector/divvy/telemetry"
)

// listTimeout is how long the first pods wait for the lists of the other namespaces. A partial list
// would end series after a reload, but a namespace may also be forbidden for good.
const listTimeout = 3 * time.Second

// A discoverer runs the watches of one configuration, once.
type discoverer struct {
	watches  *watch.Set
	metrics  *metrics
	pods     []watch.Key // one for each namespace
	attached map[watch.Key]*attachment
	isListed map[watch.Key]bool // the watches that have sent their first list
}

// An update is a change with its watch.
type update struct {
	key watch.Key
	change
}

// RunPacked implements targetlist.Discoverer.
func (d *discoverer) RunPacked(ctx context.Context, out chan<- []targetlist.Group) {
	defer d.watches.Close()
	d.watches.Attach(ctx)
	updates := make(chan update)
	start := func(keys []watch.Key) {
		for _, key := range keys {
			d.watches.Reflect(key, store(func(c change) { send(ctx, updates, update{key, c}) }), d.metrics.failures.Inc)
		}
	}
	t := table{pods: map[string][]telemetry.Target{}, attachments: slices.Collect(maps.Values(d.attached))}
	// The pods are listed last, so that no target appears without its attached labels.
	start(slices.Collect(maps.Keys(d.attached)))
	d.awaitLists(ctx, &t, updates, len(d.attached))
	start(d.pods)
	send(ctx, out, d.awaitLists(ctx, &t, updates, len(d.pods)))
	for {
		select {
		case <-ctx.Done():
			return
		case u := <-updates:
			if groups := d.apply(&t, u); len(groups) > 0 {
				send(ctx, out, groups)
			}
		}
	}
}

// awaitLists applies updates until n more watches have sent their first list, or until listTimeout
// after a list of pods. It returns the groups.
func (d *discoverer) awaitLists(ctx context.Context, t *table, updates <-chan update, n int) (groups []targetlist.Group) {
	var timeout <-chan time.Time
	for n > 0 {
		select {
		case <-ctx.Done():
			return nil
		case <-timeout:
			return groups
		case u := <-updates:
			groups = append(groups, d.apply(t, u)...)
			if u.isComplete && !d.isListed[u.key] {
				d.isListed[u.key] = true
				if n--; timeout == nil && d.attached[u.key] == nil {
					timeout = time.After(listTimeout)
				}
			}
		}
	}
	return groups
}

func (d *discoverer) apply(t *table, u update) []targetlist.Group {
	if a := d.attached[u.key]; a != nil {
		return t.applyAttached(a, u.change)
	}
	d.metrics.events.WithLabelValues("pod", u.event).Add(float64(len(u.objects)))
	return t.applyPods(u.key.Namespace, u.change)
}

// Run implements sd.Discoverer.
func (d *discoverer) Run(ctx context.Context, out chan<- []*targetgroup.Group) {
	packed, wg := make(chan []targetlist.Group), supervise.NewGroup(ctx)
	defer wg.Wait()
	wg.Go(func() { d.RunPacked(ctx, packed) })
	for {
		select {
		case <-ctx.Done():
			return
		case groups := <-packed:
			send(ctx, out, unpackGroups(groups))
		}
	}
}

func unpackGroups(groups []targetlist.Group) []*targetgroup.Group {
	out := make([]*targetgroup.Group, len(groups))
	for i, g := range groups {
		out[i] = &targetgroup.Group{Source: g.Source}
		for _, target := range g.Targets {
			set := model.LabelSet{}
			target.Range(func(l labels.Label) { set[model.LabelName(l.Name)] = model.LabelValue(l.Value) })
			out[i].Targets = append(out[i].Targets, set)
		}
	}
	return out
}

func send[T any](ctx context.Context, c chan<- T, value T) {
	select {
	case c <- value:
	case <-ctx.Done():
	}
}
