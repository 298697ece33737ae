package shard

import "github.com/divvy-collector/divvy/metrics/aggregate/wire"

const (
	// MaxAge is the age up to which a sender may queue a sample of a counter. A greater age would keep
	// baselines in memory for longer: see sparseRetention.
	MaxAge = 24 * 60 * 60 * 1000

	// counterRetention is the time for which the baseline of a counter outlives its last sample. It
	// covers hourly inputs, and the outages after which Prometheus accepts a backlog.
	counterRetention = 65 * 60 * 1000

	// sparseRetention replaces it for inputs that may be daily, or in the middle of a backlog.
	sparseRetention = MaxAge + counterRetention

	// maxOverdue limits the inputs of a shard that are kept beyond counterRetention, because jobs that
	// push once under a unique name look like daily inputs.
	maxOverdue = 4096
)

// shouldRetain reports whether to keep an input whose last sample is older than Lookback. It must be
// called once for each such input in a write.
func (w *Writer) shouldRetain(g *group, in *input) bool {
	// Only the baseline of a counter has a later use, and active inputs have priority for memory.
	if w.isFull || g.id.Kind() == wire.Gauge || in.flags&hasBaseline == 0 {
		return false
	}
	if in.t > w.Cut-counterRetention {
		return true
	}

	mayBeSparse := in.flags&isActive != 0 && in.flags&(isFirst|isSparse) != 0
	if !mayBeSparse || in.t <= w.Cut-sparseRetention {
		return false
	}
	w.overdue++
	return w.overdue <= maxOverdue
}
