package receive

import (
	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/telemetry"
)

// startZeros adds the samples of Config.StartZeros to one batch. A series gets a zero at its start
// time if that is later than all its earlier samples, so the zero is sent once and in order.
type startZeros struct {
	shard  *shard
	latest map[*cacheEntry]int64 // time of the last sample, including this batch
}

// appendZeros appends the zero for item, if one is due. The caller appends item afterwards.
func (z *startZeros) appendZeros(b *telemetry.Batch, e *cacheEntry, item *series) {
	if !item.isCumulative() {
		return
	}

	// A series of a Request has one sample.
	for _, p := range item.samples {
		if z.recordSample(e, p.start, p.t) {
			b.Samples = append(b.Samples, telemetry.Sample{Handle: e.handle, T: p.start})
		}
	}

	for _, p := range item.histograms {
		if z.recordSample(e, p.ST, p.T) {
			h, fh := telemetry.ZeroHistogram(p.H, p.FH)
			b.Histograms = append(b.Histograms, telemetry.HistogramSample{Handle: e.handle, T: p.ST, H: h, FH: fh})
		}
	}
}

// recordSample records a sample at time t and reports whether a zero is due before it. A series that is
// not cached gets none, because it would get one in every request.
func (z *startZeros) recordSample(e *cacheEntry, start, t int64) bool {
	z.shard.mu.Lock()
	last := max(e.latest, z.latest[e])
	isCached := e.isCached
	z.shard.mu.Unlock()

	z.latest[e] = max(last, t)
	return isCached && start > last && start < t
}

// commit stores the times of a batch that the sink has accepted.
func (z *startZeros) commit() {
	z.shard.mu.Lock()
	defer z.shard.mu.Unlock()
	for e, t := range z.latest {
		e.latest = max(e.latest, t)
	}
}

// isCumulative reports whether s counts from zero, which gauges and quantiles do not.
func (s *series) isCumulative() bool {
	if s.md == nil {
		return false
	}

	switch s.md.Type {
	case model.MetricTypeCounter, model.MetricTypeHistogram:
		return true
	case model.MetricTypeSummary:
		return !s.labels.Has(model.QuantileLabel)
	}
	return false
}
