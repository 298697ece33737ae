package why

import (
	"context"
	"iter"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/fleet/explain"
)

// maxPushPause is twice the interval at which most senders push.
const maxPushPause = 2 * time.Minute

// A pushReceiver is a component that accepts series.
type pushReceiver interface {
	// ListPushed yields the series of the last minutes, with the time of their last request.
	ListPushed() iter.Seq2[labels.Labels, time.Time]
}

// followPushed follows the wanted series that were recently pushed to this node, and reports whether there are any.
func (s *search) followPushed(ctx context.Context) (isFound bool) {
	for id, receiver := range s.Pipeline.ComponentsAs[pushReceiver]() {
		for _, pushed := range s.selectSeries(receiver.ListPushed()) {
			i := newPushedItem(pushed, s.at(explain.Source, id), time.Now())
			i.isGuess = s.lacksLabels(pushed.labels)
			isFound = isFound || !i.isGuess
			s.forward(ctx, i, id)
		}
	}
	return isFound
}

func newPushedItem(pushed sample, at explain.Step, now time.Time) item {
	i := newItem(pushed.labels, explain.SameItem)
	pause := now.Sub(pushed.time).Round(time.Second)

	// A load balancer may have chosen another node since, whose trail then replaces this one.
	if pause > maxPushPause {
		i.Outcome = explain.Quiet
		i.Evidence = explain.SameSource
		i.Job = ""
	}
	return i.with(at, "%s last arrived %s ago; its timestamps are not checked", pushed.labels.Get(model.MetricNameLabel), pause)
}
