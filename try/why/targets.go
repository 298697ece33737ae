package why

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	maxFetches  = 4    // at a time, because each holds a page in memory
	maxFollowed = 1000 // series of one target or writer
)

// A page is the part of a target's response that concerns the query.
type page struct {
	series []labels.Labels
	names  map[string]bool   // of all its metrics
	rules  []*relabel.Config // of its monitor
	err    error
}

// followTargets follows the wanted series from the targets that this node owns.
func (s *search) followTargets(ctx context.Context) {
	s.loadActive()
	owned := s.selectTargets()
	examined := owned[:min(len(owned), s.query.Limit)]
	s.report.Matching += len(owned)
	s.report.Examined += len(examined)

	pages := make([]page, len(examined))
	semaphore := make(chan struct{}, maxFetches)
	var fetches supervise.Parallel
	for i, t := range examined {
		fetches.Go(func() {
			semaphore <- struct{}{}
			defer func() { <-semaphore }()
			pages[i] = s.readPage(ctx, t)
		})
	}
	fetches.Wait()

	for i, t := range examined {
		s.followPage(ctx, t, pages[i])
	}
	if !slices.ContainsFunc(pages, func(p page) bool { return len(p.series) > 0 }) {
		s.followActive()
	}
}

func (s *search) isOwned(t status.Target) bool {
	m, _ := t.Owner(s.View, time.Now())
	return !t.Clustered || m.Name == s.Status.Name
}

// selectTargets returns the owned targets that may have the series. Those that differ in job or health come
// first, since replicas have the same metrics.
func (s *search) selectTargets() []status.Target {
	var rounds [][]status.Target
	replicas := map[[2]string]int{}
	for _, t := range s.Targets {
		if !s.mayMatch(t.Labels) || !s.isOwned(t) || s.findReader(t) == nil {
			continue
		}

		key := [2]string{targets.NameJob(&t), t.Health}
		if replicas[key] == len(rounds) {
			rounds = append(rounds, nil)
		}
		rounds[replicas[key]] = append(rounds[replicas[key]], t)
		replicas[key]++
	}
	return slices.Concat(rounds...)
}

// A pageReader is a component that scrapes metrics.
type pageReader interface {
	ReadSeries(context.Context, owner.Key) (iter.Seq[labels.Labels], []*relabel.Config, error)
}

func (s *search) findReader(t status.Target) pageReader {
	reader, _ := s.Pipeline.ComponentAs[pageReader](t.Component)
	return reader
}

// readPage fetches a target that is not down.
func (s *search) readPage(ctx context.Context, t status.Target) page {
	reader := s.findReader(t)
	switch name := s.findValue(model.MetricNameLabel); {
	case t.Health == status.Down || reader == nil:
		return page{}
	case aggregation.IsScrapeReport(name):
		return page{series: []labels.Labels{labels.NewBuilder(t.Labels).Set(model.MetricNameLabel, name).Labels()}}
	}

	all, rules, err := reader.ReadSeries(ctx, t.Key)
	if err != nil {
		return page{err: err}
	}

	p := page{rules: rules, names: map[string]bool{}}
	var incomplete []labels.Labels
	for lset := range all {
		p.names[lset.Get(model.MetricNameLabel)] = true
		if s.wanted.Matches(lset) && len(p.series) < maxFollowed {
			p.series = append(p.series, lset)
		} else if s.mayMatch(lset) && len(incomplete) < maxFollowed {
			incomplete = append(incomplete, lset)
		}
	}

	if len(p.series) == 0 {
		p.series = incomplete
	}
	return p
}

// followPage follows the wanted series of one target, or says why it has none.
func (s *search) followPage(ctx context.Context, t status.Target, p page) {
	i := newItem(t.Labels, explain.SameSource).with(explain.Step{Stage: explain.Discovery}, "found %s %s", t.URL, t.Labels)
	at := s.at(explain.Source, t.Component)
	if s.lacksLabels(t.Labels) {
		i.Evidence = explain.AnySource
	}

	switch name := s.findValue(model.MetricNameLabel); {
	case t.Health == status.Down:
		i.Variant = condition.FindReason(t.Cause)
		s.end(explain.Down, i.with(at, "the target is down: %s", t.Err))
	case p.err != nil:
		s.end(explain.Unknown, i.with(at, "its page could not be read within %s: %s", timeout, condition.Summarise(p.err)))
	case len(p.series) > 0:
	case p.names[name] && s.findValue(model.BucketLabel)+s.findValue(model.QuantileLabel) != "":
		s.end(explain.NotExposed, i.with(at, "%s is on the page, but not with these labels; in le and quantile, 1 becomes 1.0", name))
	case p.names[name]:
		s.end(explain.NotExposed, i.with(at, "%s is on the page, but not with these labels", name))
	default:
		i.Job = s.findValue(model.JobLabel) // otherwise each unrelated job would have a trail
		i.Variant = describeSimilar(name, slices.Collect(maps.Keys(p.names)))
		s.end(explain.NotExposed, i.with(at, "the target is up, but %s is not on its page%s", cmp.Or(name, "the metric"), i.Variant))
	}

	for _, f := range s.Status.Findings {
		if f.Kind == accounting.Fails && f.Unit == accounting.Samples && f.Endpoint == targets.NameJob(&t) {
			i.loss = f.Reason
			i.mayCollide = f.Component != t.Component
		}
	}

	i.Evidence = explain.SameItem
	for _, lset := range p.series {
		series := i.with(at, "the target is up, and has %s", lset.Get(model.MetricNameLabel))
		series.labels = lset
		series.isGuess = s.lacksLabels(lset)

		series, isKept := s.applyRules(series, p.rules, func(n int) (explain.Step, string) {
			return explain.Step{Stage: explain.Processing, Component: t.Component}, fmt.Sprintf("metricRelabelings %d of %s", n+1, t.Job)
		})
		if isKept {
			s.forward(ctx, series, t.Component)
		}
	}
}

// loadActive sets s.active.
func (s *search) loadActive() {
	s.active = map[string][]labels.Labels{}
	for id, snapshot := range s.Series {
		s.active[id] = append(s.active[id], snapshot.Select(s.wanted, s.query.Limit*maxFollowed)...)
	}
}

// followActive follows the wanted series that the writers have, although no examined page does.
func (s *search) followActive() {
	identify := func(lset labels.Labels) string { return lset.Get(model.JobLabel) + "/" + lset.Get(model.InstanceLabel) }

	// A target keeps its series while it is down, and for a while after it has moved.
	isStale := map[string]bool{}
	for _, t := range s.Targets {
		isStale[identify(t.Labels)] = t.Health == status.Down || !s.isOwned(t)
	}

	const text = "not known: the series is pushed, derived or renamed, or its target was not examined"
	for id, list := range s.active {
		for _, lset := range list[:min(len(list), maxFollowed)] {
			if isStale[identify(lset)] {
				continue
			}

			s.report.Trails = slices.DeleteFunc(s.report.Trails, func(t explain.Trail) bool { return t.Outcome == explain.NotExposed })
			s.deliver(newItem(lset, explain.SameItem).with(explain.Step{Stage: explain.Source}, text), s.components[id], 0)
		}
	}
}
