package series

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

const (
	seriesPerQuery   = 2000 // with a hundred samples each, they fit into a response
	maxQueriesPerJob = 256
	maxSplits        = 20 // in a row; they reduce a million series to one
	maxFetchedBytes  = 2 * maxRecordedBytes

	maxHistory = int64(5 * time.Minute / time.Millisecond)  // Prometheus' lookback, and so the longest usable interval
	maxLag     = int64(30 * time.Minute / time.Millisecond) // of own timestamps, such as those of CloudWatch
)

// A period is a range of Unix ms.
type period struct{ start, end int64 }

// A fetcher reads the receiver's series for one job.
type fetcher struct {
	api     v1.API
	window  period
	history int64 // ms before the window, which reveal noisy values and slow collectors

	queries, bytes int
	isSampled      bool
	ours, theirs   []*summary // in the parts that were read completely
}

// newFetcher returns a fetcher whose window includes the timestamps of the trial's series.
func newFetcher(api v1.API, trial period, ours []*summary) *fetcher {
	f := &fetcher{api: api, window: trial, history: maxHistory}
	for _, s := range ours {
		if s.first >= trial.start-maxLag && s.last <= trial.end+maxLag {
			f.window = period{min(f.window.start, s.first), max(f.window.end, s.last)}
		}
		if s.count > 1 {
			f.history = min(f.history, 20*s.step()) // noise rarely stays constant for so many samples
		}
	}
	return f
}

// fetch reads the series that match scope, in parts if necessary. ours are the trial's series in that scope.
func (f *fetcher) fetch(ctx context.Context, scope selector.Selector, ours []*summary, splits int) error {
	if f.queries >= maxQueriesPerJob || f.bytes >= maxFetchedBytes {
		f.isSampled = true
		return nil
	}

	c, canCut := findCut(ours)
	if len(ours) <= seriesPerQuery || !canCut {
		err := f.query(ctx, scope)
		if err == nil {
			f.ours = append(f.ours, ours...)
			return nil
		}

		mayBeTooLarge := errors.Is(err, errLimit) || errors.Is(err, errPartial)
		if !mayBeTooLarge || splits >= maxSplits {
			return err
		}
		if !canCut {
			c, canCut = f.findReceiverCut(ctx, scope)
		}
		if !canCut {
			return err
		}
	}

	first, second := c.buildMatchers()
	inFirst, inSecond := partition(ours, func(s *summary) bool { return c.isBelow(s.labels) })
	if len(inFirst) == 0 && len(inSecond) > 0 { // the budget goes to the trial's series first
		first, second = second, first
		inFirst, inSecond = inSecond, inFirst
	}

	if err := f.fetch(ctx, narrow(scope, first), inFirst, splits+1); err != nil {
		return err
	}
	return f.fetch(ctx, narrow(scope, second), inSecond, splits+1)
}

// findReceiverCut divides series that the trial lacks. A truncated list is enough for that.
func (f *fetcher) findReceiverCut(ctx context.Context, scope selector.Selector) (cut, bool) {
	f.queries++
	start, end := time.UnixMilli(f.window.start-f.history), time.UnixMilli(f.window.end)
	sets, _, _, err := f.api.Series(ctx, []string{scope.String()}, start, end, v1.WithLimit(seriesPerQuery))
	if err != nil {
		return cut{}, false
	}

	var list []*summary
	for _, set := range sets {
		list = append(list, &summary{labels: convertLabels(set)})
	}
	return findCut(list)
}

func (f *fetcher) query(ctx context.Context, scope selector.Selector) error {
	f.queries++
	seconds := (f.window.end-f.window.start+f.history)/1000 + 1
	result, warnings, _, err := f.api.Query(ctx, fmt.Sprintf("%s[%ds]", scope, seconds), time.UnixMilli(f.window.end))
	if err := checkWarnings(warnings, err); err != nil {
		return err
	}
	matrix, ok := result.(model.Matrix)
	if !ok {
		return errors.New("the response is not a range vector")
	}

	for _, stream := range matrix {
		if s := summarize(stream, f.window); s != nil {
			f.theirs = append(f.theirs, s)
			f.bytes += s.size()
		}
	}
	return nil
}

// summarize returns nil for a series that has ended before the window.
func summarize(stream *model.SampleStream, window period) *summary {
	var before, during summary
	add := func(t model.Time, v float64, isHistogram bool) {
		if int64(t) < window.start {
			before.add(int64(t), v, isHistogram)
		} else {
			during.add(int64(t), v, isHistogram)
		}
	}
	for _, p := range stream.Values {
		add(p.Timestamp, float64(p.Value), false)
	}
	for _, p := range stream.Histograms {
		add(p.Timestamp, float64(p.Histogram.Count), true)
	}

	if during.count == 0 {
		mayBeSlow := before.count == 1 || before.last+before.maxGap > window.end
		if !mayBeSlow {
			return nil
		}
		during.add(before.last, before.value, before.isHistogram)
	}

	during.labels = convertLabels(model.LabelSet(stream.Metric))
	during.isNoisy = before.changes > 1
	return &during
}

func convertLabels(set model.LabelSet) labels.Labels {
	b := labels.NewScratchBuilder(len(set))
	for name, value := range set {
		b.Add(string(name), string(value))
	}
	b.Sort()
	return removeRunName(b.Labels())
}

func narrow(scope selector.Selector, matchers ...*labels.Matcher) selector.Selector {
	return append(slices.Clip(scope), matchers...)
}
