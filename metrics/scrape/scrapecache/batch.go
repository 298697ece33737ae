package scrapecache

import (
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/telemetry"
)

// A batchBuilder collects the samples and staleness markers of one scrape.
type batchBuilder struct{ telemetry.Batch }

// setTarget sets the fields that identify the source of the batch.
func (b *batchBuilder) setTarget(t *Target) {
	b.Key = t.Key
	b.Scope = t.Scope
	b.Discovery = t.Discovery
	b.Source = telemetry.FromScrape
}

// appendStale appends a staleness marker.
func (b *batchBuilder) appendStale(h telemetry.Handle, t int64) {
	b.Samples = append(b.Samples,
		telemetry.Sample{Handle: h, T: t, V: math.Float64frombits(value.StaleNaN)})
}

// appendSample appends d at time t. st is its start timestamp, or 0.
func (b *batchBuilder) appendSample(h telemetry.Handle, t, st int64, d *parserSample) {
	if d.isHistogram() {
		b.Histograms = append(b.Histograms, telemetry.HistogramSample{Handle: h, T: t, ST: st, H: d.h, FH: d.fh})
		return
	}

	if st != 0 {
		b.Starts = append(b.Starts, telemetry.Start{Index: len(b.Samples), T: st})
	}
	b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: t, V: d.v})
}

// appendWithStart appends d with its start timestamp. If the series started after last, a zero
// sample at the start timestamp precedes it. The receiver thus sees the first increase, but never
// an out-of-order sample.
func (b *batchBuilder) appendWithStart(h telemetry.Handle, t, last int64, d *parserSample) {
	st := d.start
	if st > last && st < t {
		var zero parserSample
		zero.h, zero.fh = telemetry.ZeroHistogram(d.h, d.fh)
		b.appendSample(h, st, 0, &zero)
	}
	b.appendSample(h, t, st, d)
}

// appendFinalMarkers appends staleness markers for the series of m that e selects.
func (b *batchBuilder) appendFinalMarkers(m *Cache, e Ending) {
	end := func(h telemetry.Handle) {
		isKeptReport := !e.Reports && slices.Contains(m.reports.handles, h)
		if h != telemetry.Dropped && !e.GoesOn[h] && !isKeptReport {
			b.appendStale(h, e.At)
		}
	}

	m.forEachTracked(end)
	for _, h := range m.reports.handles {
		end(h)
	}
}
