package receive

import (
	"iter"
	"time"

	"github.com/divvy-collector/divvy/telemetry"
)

// ListPushed yields the cached series, before any rule of the sink, with the time of their last request.
func (r *Receiver) ListPushed() iter.Seq2[telemetry.Labels, time.Time] {
	type pushed struct {
		labels telemetry.Labels
		at     time.Time
	}

	return func(yield func(telemetry.Labels, time.Time) bool) {
		cache := r.state.Load().cache
		var list []pushed
		for i := range cache.shards {
			// Requests must not wait for the caller.
			s := &cache.shards[i]
			list = list[:0]
			s.mu.Lock()
			for lset, e := range s.series {
				list = append(list, pushed{lset, e.lastUsed})
			}
			s.mu.Unlock()

			for _, p := range list {
				if !yield(p.labels, p.at) {
					return
				}
			}
		}
	}
}
