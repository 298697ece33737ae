package targets

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/kube/watch"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

// A discoverer runs the watches of one configuration, once.
type discoverer struct {
	watches  *watch.Set
	events   *prometheus.CounterVec
	failures prometheus.Counter
	sharing  *Sharing
	pods     []watch.Key // one for each namespace
	attached map[watch.Key]*attachment
}

// Intervals of the checks that no event triggers: for denied watches, and for hosts to drop.
const (
	startupCheck = 250 * time.Millisecond
	regularCheck = 5 * time.Second
)

// RunPacked implements targetlist.Discoverer. The first batch is sent, even if it is empty, when
// all watches have been listed or denied: a partial list would end series after a reload.
func (d *discoverer) RunPacked(ctx context.Context, out chan<- []targetlist.Group) {
	defer d.watches.Close()
	d.watches.Attach(ctx)

	updates := make(chan watchUpdate)
	s := newSession(d, func(u watchUpdate) { send(ctx, updates, u) })
	check := time.NewTicker(startupCheck)
	defer check.Stop()

	viewChanged := s.planWatches(time.Now())
	isFirst := true // no batch has been sent yet
	for {
		wasComplete := s.isComplete
		select {
		case <-ctx.Done():
			return
		case u := <-updates:
			if s.applyUpdate(u) {
				viewChanged = s.planWatches(time.Now())
			}
		case <-viewChanged:
			viewChanged = s.planWatches(time.Now())
		case <-check.C:
			viewChanged = s.planWatches(time.Now())
			s.reportStatus()
		}

		isNewlyComplete := isFirst || !wasComplete
		if s.isComplete && isNewlyComplete {
			s.reportStatus()
		}
		if isFirst && s.isComplete {
			check.Reset(regularCheck)
		} else if isFirst || len(s.groups) == 0 {
			continue
		}

		send(ctx, out, s.groups)
		s.groups = nil
		isFirst = false
	}
}

// Run implements sd.Discoverer.
func (d *discoverer) Run(ctx context.Context, out chan<- []*targetgroup.Group) {
	runUnpacked(ctx, d, out)
}

// runUnpacked runs d, and sends its groups in the form of Prometheus.
func runUnpacked(ctx context.Context, d targetlist.Discoverer, out chan<- []*targetgroup.Group) {
	packed := make(chan []targetlist.Group)
	wg := supervise.NewGroup(ctx)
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
