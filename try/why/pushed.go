package why

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/metrics/receive"
)

// maxPushPause is twice the interval at which most senders push.
const maxPushPause = 2 * time.Minute

// A pushReceiver is a component that accepts series.
type pushReceiver interface {
	// ListPushed yields the series of the last minutes.
	ListPushed() iter.Seq[receive.Push]
}

// followPushed follows the wanted series that were recently pushed to this node, and reports whether there are any.
func (s *search) followPushed(ctx context.Context) (isFound bool) {
	for id, receiver := range s.Pipeline.ComponentsAs[pushReceiver]() {
		// The first of the series that end alike is shown, which must not be one that has just stopped.
		list := s.selectSeries(receiver.ListPushed(), func(p receive.Push) labels.Labels { return p.Labels })
		slices.SortFunc(list, func(a, b receive.Push) int { return b.Arrived.Compare(a.Arrived) })

		for _, pushed := range list {
			i := newPushedItem(pushed, s.at(explain.Source, id), time.Now())
			i = i.withSendersErrors(id, s.Status.Findings)
			i.isGuess = s.lacksLabels(pushed.Labels)
			isFound = isFound || !i.isGuess
			s.forward(ctx, i, id)
		}
	}
	return isFound
}

func newPushedItem(pushed receive.Push, at explain.Step, now time.Time) item {
	i := newItem(pushed.Labels, explain.SameItem)
	i.time = pushed.Sampled
	i.arrived = pushed.Arrived
	pause := now.Sub(pushed.Arrived).Round(time.Second)

	// A load balancer may have chosen another node since, whose trail then replaces this one.
	if pause > maxPushPause {
		i.Outcome = explain.Quiet
		i.Evidence = explain.SameSource
		i.Job = ""
	}
	return i.with(at, "%s last arrived %s ago", pushed.Labels.Get(model.MetricNameLabel), pause)
}

// withSendersErrors adds a gap if a component has begun to reject requests since the item last arrived there.
func (i item) withSendersErrors(id string, findings []accounting.Finding) item {
	for _, f := range findings {
		if f.Component == id && f.IsSendersError() && f.Since.After(i.arrived) {
			return i.withGap(i.Steps[0], "since then, requests are rejected, perhaps those of its sender: %s", f.Reason)
		}
	}
	return i
}
