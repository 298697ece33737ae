package receive

import (
	"iter"
	"time"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Push describes the last request with a series.
type Push struct {
	Labels  telemetry.Labels // before any rule of the sink
	Arrived time.Time
	Sampled time.Time // the timestamp of its last sample; zero: it had none
}

// ListPushed yields the last Push of each cached series.
func (r *Receiver) ListPushed() iter.Seq[Push] {
	return func(yield func(Push) bool) {
		cache := r.state.Load().cache
		for i := range cache.shards {
			for _, p := range cache.shards[i].listPushes() {
				if !yield(p) {
					return
				}
			}
		}
	}
}

// listPushes returns a copy, so that requests do not wait for the caller.
func (s *shard) listPushes() []Push {
	s.mu.Lock()
	defer s.mu.Unlock()

	list := make([]Push, 0, len(s.series))
	for lset, e := range s.series {
		p := Push{Labels: lset, Arrived: e.lastUsed}
		if e.sampled != 0 {
			p.Sampled = time.UnixMilli(e.sampled)
		}
		list = append(list, p)
	}
	return list
}

// findLastTime returns the timestamp of the last sample or histogram in Unix milliseconds, or 0.
func (s *series) findLastTime() int64 {
	switch {
	case len(s.samples) > 0:
		return s.samples[len(s.samples)-1].t
	case len(s.histograms) > 0:
		return s.histograms[len(s.histograms)-1].T
	}
	return 0
}
