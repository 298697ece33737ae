package scrapecache

import (
	"context"
	"fmt"
	"math"

	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/telemetry"
)

// A recorder is a sink that records all samples. It drops series that have the label drop, and
// detects the use of released handles.
type recorder struct {
	id           telemetry.SinkID
	epoch        telemetry.Epoch
	byText       map[string]int
	series       []string // by index
	holds        []int
	resolveCalls int
	lines        []string // one per appended sample
	faults       []string
}

func newRecorder() *recorder {
	return &recorder{
		id: telemetry.NewSinkID(), epoch: telemetry.NextEpoch(),
		byText: map[string]int{}, series: []string{""}, holds: []int{0},
	}
}

func (r *recorder) Resolve(lset telemetry.Labels, _ *telemetry.Metadata) telemetry.Handle {
	r.resolveCalls++
	if lset.Get("drop") != "" {
		return telemetry.Dropped
	}
	text := lset.String()
	i, ok := r.byText[text]
	if !ok {
		i = len(r.series)
		r.byText[text] = i
		r.series, r.holds = append(r.series, text), append(r.holds, 0)
	}
	r.holds[i]++
	return r.id.Handle(i)
}

func (r *recorder) Epoch() telemetry.Epoch { return r.epoch }

// changeRules starts a new epoch, in which the same labels get different handles.
func (r *recorder) changeRules() { r.epoch, r.byText = telemetry.NextEpoch(), map[string]int{} }

func (r *recorder) Append(b *telemetry.Batch) error {
	if b.Epoch != r.epoch {
		return telemetry.ErrEpoch
	}
	for _, s := range b.Samples {
		r.lines = append(r.lines, fmt.Sprintf("%s %s @%d", r.seriesName(s.Handle), formatValue(s.V), s.T))
	}
	for _, h := range b.Histograms {
		r.lines = append(r.lines, fmt.Sprintf("%s histogram @%d", r.seriesName(h.Handle), h.T))
	}
	return nil
}

// seriesName returns the labels of h, which must be held.
func (r *recorder) seriesName(h telemetry.Handle) string {
	i, ok := r.id.Index(h)
	if !ok || i >= len(r.series) || r.holds[i] <= 0 {
		r.faults = append(r.faults, fmt.Sprintf("appended to a handle that is not held: %x", h))
		return "?"
	}
	return r.series[i]
}

func (r *recorder) Flush(context.Context) error { return nil }

func (r *recorder) Release(handles []telemetry.Handle) {
	for _, h := range handles {
		if h == telemetry.Dropped {
			continue
		}
		if i, ok := r.id.Index(h); !ok || r.holds[i] == 0 {
			r.faults = append(r.faults, fmt.Sprintf("released a handle that is not held: %x", h))
		} else {
			r.holds[i]--
		}
	}
}

// heldSeries returns the reference count of each held series.
func (r *recorder) heldSeries() map[string]int {
	out := map[string]int{}
	for i, n := range r.holds {
		if n > 0 {
			out[r.series[i]] = n
		}
	}
	return out
}

// drainLines returns and clears the recorded lines.
func (r *recorder) drainLines() []string {
	lines := r.lines
	r.lines = nil
	return lines
}

// formatValue formats v, distinguishing staleness markers from other NaNs.
func formatValue(v float64) string {
	if value.IsStaleNaN(v) {
		return "stale"
	}
	if math.IsNaN(v) && math.Float64bits(v) != value.NormalNaN {
		return "odd NaN"
	}
	return fmt.Sprint(v)
}
