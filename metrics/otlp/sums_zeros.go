package otlp

import (
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
)

// postponeLocked moves the first delta of a new total, and so its zero, behind all samples that an
// earlier total of the series may have. The caller holds mu.
func (s *Sums) postponeLocked(first dataPoint) {
	if !s.Started.IsZero() {
		latest := max(pcommon.NewTimestampFromTime(s.Started), s.removed)
		first.SetTimestamp(max(first.Timestamp(), latest+2*millisecond))
	}
}

// scheduleZeroLocked schedules a zero one millisecond before the new total t. The caller holds mu.
func (s *Sums) scheduleZeroLocked(t *runningTotal) {
	isUpDownCounter := t.metric.Type() == pmetric.MetricTypeSum && !t.metric.Sum().IsMonotonic()
	if s.Started.IsZero() || isUpDownCounter {
		return
	}

	if s.zeros == nil {
		s.zeros = map[*runningTotal]pcommon.Timestamp{}
	}
	s.zeros[t] = t.point().Timestamp() - millisecond
}

// StoreZeros calls store with the zeros that precede new counters and histograms. Without its
// zero, a total that starts above the last one before a restart hides the reset.
//
// The caller calls StoreZeros before it stores a result of Accumulate or Repeat, and discards that
// result after an error. The zeros that are not stored remain for the next call.
func (s *Sums) StoreZeros(store func(pmetric.Metrics) error) error {
	for {
		zeros, totals := s.buildZeros()
		if len(totals) == 0 {
			return nil
		}

		if err := store(zeros); err != nil {
			return err
		}

		s.mu.Lock()
		for _, t := range totals {
			delete(s.zeros, t)
		}
		s.mu.Unlock()
	}
}

// buildZeros returns at most maxRepeated of the scheduled zeros, and their totals.
func (s *Sums) buildZeros() (zeros pmetric.Metrics, totals []*runningTotal) {
	zeros = pmetric.NewMetrics()
	s.mu.Lock()
	defer s.mu.Unlock()

	for t, at := range s.zeros {
		r := zeros.ResourceMetrics().AppendEmpty()
		t.ResourceMetrics().At(0).CopyTo(r)

		p := (&runningTotal{metric: r.ScopeMetrics().At(0).Metrics().At(0)}).point()
		clearValue(p)
		p.SetTimestamp(at)
		p.SetStartTimestamp(min(p.StartTimestamp(), at))

		totals = append(totals, t)
		if len(totals) == maxRepeated {
			break
		}
	}
	return zeros, totals
}

// clearValue sets the value of p to zero. A histogram keeps its bounds or its scale.
func clearValue(p dataPoint) {
	switch p := p.(type) {
	case pmetric.NumberDataPoint:
		p.SetDoubleValue(0)
	case pmetric.HistogramDataPoint:
		p.BucketCounts().FromRaw(make([]uint64, p.BucketCounts().Len()))
	case pmetric.ExponentialHistogramDataPoint:
		p.SetZeroCount(0)
		p.Positive().BucketCounts().FromRaw(nil)
		p.Negative().BucketCounts().FromRaw(nil)
	}

	if h, ok := p.(histogramPoint); ok {
		h.SetCount(0)
		if h.HasSum() {
			h.SetSum(0)
		}
	}
}
