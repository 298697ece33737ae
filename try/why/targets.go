package why

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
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
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	maxFetches  = 4    // at a time, because each holds a page in memory
	maxFollowed = 1000 // series of one target or writer
	maxCompared = 10   // series of one target; targets that collide usually do so in all of them
)

// A page is the part of a target's response that concerns the query.
type page struct {
	series []sample
	names  map[string]bool   // of all its metrics
	rules  []*relabel.Config // of its monitor
	err    error
}

// A sample is a series on a page.
type sample struct {
	labels labels.Labels
	time   time.Time // zero: that of the scrape
}

// selectByAddress returns a selector for the health of the targets whose address is the query, or nil.
func (s *search) selectByAddress() selector.Selector {
	text := s.query.Text
	mayBeAddress := len(s.wanted) == 0 || strings.Contains(text, ":") // host:80 is also the name of a metric
	if !mayBeAddress || s.query.Line != "" {
		return nil
	}

	var instances []string
	for _, t := range s.Targets {
		instance := t.Labels.Get(model.InstanceLabel)
		u, err := url.Parse(t.URL)
		if err == nil && slices.Contains([]string{instance, t.URL, u.Host, u.Hostname()}, text) {
			instances = append(instances, regexp.QuoteMeta(instance))
		}
	}

	instance, err := labels.NewMatcher(labels.MatchRegexp, model.InstanceLabel, strings.Join(instances, "|"))
	if len(instances) == 0 || err != nil {
		return nil
	}
	return selector.Selector{labels.MustNewMatcher(labels.MatchEqual, model.MetricNameLabel, "up"), instance}
}

// followTargets follows the wanted series from the targets that this node owns, and from its senders.
func (s *search) followTargets(ctx context.Context) {
	s.delivered = nil // streams explain no series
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

	isOnPages := slices.ContainsFunc(pages, func(p page) bool { return len(p.series) > 0 })
	isPushed := s.followPushed(ctx)
	isActive := s.followActive(isOnPages)

	// Targets need not have a series that comes from elsewhere.
	if !isOnPages && (isPushed || isActive) {
		s.report.Trails = slices.DeleteFunc(s.report.Trails, func(t explain.Trail) bool { return t.Outcome == explain.NotExposed })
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
		if !s.mayMatch(t.Labels) || s.findReader(t) == nil {
			continue
		}
		if !s.isOwned(t) {
			s.report.Elsewhere++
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
	ReadSeries(context.Context, owner.Key) (iter.Seq2[labels.Labels, time.Time], []*relabel.Config, error)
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
		return page{series: []sample{{labels: labels.NewBuilder(t.Labels).Set(model.MetricNameLabel, name).Labels()}}}
	}

	all, rules, err := reader.ReadSeries(ctx, t.Key)
	if err != nil {
		return page{err: err}
	}

	p := page{rules: rules, names: map[string]bool{}}
	samples := func(yield func(sample) bool) {
		for lset, at := range all {
			p.names[lset.Get(model.MetricNameLabel)] = true
			if !yield(sample{lset, at}) {
				return
			}
		}
	}
	p.series = s.selectSeries(samples, func(x sample) labels.Labels { return x.labels })
	return p
}

// selectSeries returns the series that match the query, or else those that may still get its labels.
func (s *search) selectSeries[T any](all iter.Seq[T], labelsOf func(T) labels.Labels) (matching []T) {
	var incomplete []T
	for series := range all {
		lset := labelsOf(series)
		if s.wanted.Matches(lset) && len(matching) < maxFollowed {
			matching = append(matching, series)
		} else if s.mayMatch(lset) && len(incomplete) < maxFollowed {
			incomplete = append(incomplete, series)
		}
	}

	if len(matching) == 0 {
		return incomplete
	}
	return matching
}

// followPage follows the wanted series of one target, or says why it has none.
func (s *search) followPage(ctx context.Context, t status.Target, p page) {
	i := newItem(t.Labels, explain.SameSource).with(explain.Step{Stage: explain.Discovery}, "found %s %s", t.URL, t.Labels)
	at := s.at(explain.Source, t.Component)
	if s.lacksLabels(t.Labels) {
		i.Evidence = explain.AnySource
	}

	switch name := s.findValue(model.MetricNameLabel); {
	case t.Health == status.Down && name == "" && i.Evidence == explain.AnySource:
		i.Job = "" // one trail stands for all such targets
		s.end(explain.Unknown, i.withGap(at, "the target is down, so it is not known whether its page has these labels"))
	case t.Health == status.Down:
		i.Variant = condition.FindReason(t.Cause)
		s.end(explain.Down, i.with(at, "the target is down: %s", t.Err))
	case p.err != nil:
		s.end(explain.Unknown, i.with(at, "its page could not be read within %s: %s", timeout, condition.Summarise(p.err)))
	case len(p.series) > 0:
	case p.names[name] && s.findValue(model.BucketLabel)+s.findValue(model.QuantileLabel) != "":
		s.endUnexposed(i.with(at, "%s is on the page, but not with these labels; in le and quantile, 1 becomes 1.0", name), t)
	case p.names[name]:
		s.endUnexposed(i.with(at, "%s is on the page, but not with these labels", name), t)
	default:
		i.Job = s.findValue(model.JobLabel) // otherwise each unrelated job would have a trail
		i.Variant = describeSimilar(name, slices.Collect(maps.Keys(p.names)))
		s.endUnexposed(i.with(at, "the target is up, but %s is not on its page%s", cmp.Or(name, "the metric"), i.Variant), t)
	}

	for _, f := range s.Status.Findings {
		isOfJob := f.Kind == accounting.Fails && f.Unit == accounting.Samples && f.Endpoint == targets.NameJob(&t)
		if isOfJob && !s.describeSelf().HasLossEnded(f) {
			i.loss = f.Reason
			i.mayCollide = f.Component != t.Component
		}
	}

	i.Evidence = explain.SameItem
	s.report.HasUnshared = s.report.HasUnshared || (!t.Clustered && len(p.series) > 0)
	for n, exposed := range p.series {
		name := exposed.labels.Get(model.MetricNameLabel)
		series := i.with(at, "the target is up, and has %s", name)
		if t.Health != status.Up {
			series = i.withGap(at, "the target has %s, but this node has not scraped it yet", name)
		}

		series.labels = exposed.labels
		series.time = exposed.time
		series.isGuess = s.lacksLabels(exposed.labels)
		if n < maxCompared {
			series.target = &t
		}

		if ahead := time.Until(exposed.time); ahead > scrapecache.MaxAhead {
			s.end(explain.Lost, series.with(at, "the scrape drops it, because its timestamp is %s in the future", ahead.Round(time.Second)))
			continue
		}

		series, isKept := s.applyRules(series, p.rules, func(n int) (explain.Step, string) {
			return explain.Step{Stage: explain.Processing, Component: t.Component}, fmt.Sprintf("metricRelabelings %d of %s", n+1, t.Job)
		})
		if isKept {
			s.forward(ctx, series, t.Component)
		}
	}
}

// listExporterErrors returns the recent errors of the embedded exporter that serves a target, if any does.
func (s *search) listExporterErrors(t status.Target) (list []accounting.Finding) {
	serves := func(id string) bool { return strings.Contains(t.URL, "/component/"+id+"/metrics") }
	for _, f := range s.Status.Findings {
		isError := f.Kind == accounting.IsDown || f.Kind == accounting.HasErrors
		if isError && serves(f.Component) {
			list = append(list, f)
		}
	}

	for _, c := range s.Status.Conditions {
		if c.Code == condition.InputUnreadable && serves(c.Component) {
			list = append(list, accounting.Finding{Kind: accounting.HasErrors, Component: c.Component, Reason: c.Detail})
		}
	}
	return list
}

// endUnexposed ends the trail of a series that the page of a target lacks.
func (s *search) endUnexposed(i item, t status.Target) {
	outcome := explain.NotExposed
	for _, f := range s.listExporterErrors(t) {
		i.Job = t.Labels.Get(model.JobLabel)
		at := s.at(explain.Source, f.Component)
		if f.Kind == accounting.IsDown {
			outcome = explain.Down
			i = i.with(at, "the exporter cannot query its server: %s", f.Reason)
		} else {
			i = i.with(at, "the exporter has errors: %s", f.Reason)
		}
	}
	s.end(outcome, i)
}
