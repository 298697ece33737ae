package walk

import (
	"bytes"
	"strings"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/metrics/exposition"
	"github.com/divvy-collector/divvy/telemetry"
)

// A change of the sink's rules usually affects few series, but all of them must be found. The first
// scrape after a change therefore checks, for every line, the labels that the change depends on
// (telemetry.Revision). Unaffected series keep their cached handles.

// A revisionFilter finds the lines that a change of the sink's rules affects.
type revisionFilter struct {
	revision   *telemetry.Revision // nil: the filter is inactive
	byNameOnly bool                // the revision depends only on the metric name
	values     []byte
	hasResult  bool   // last and unchanged are from this scrape
	last       []byte // values checked last; consecutive lines often share them
	unchanged  bool   // the result for last
}

// loadRevision activates the filter for the changes of the sink's rules since an epoch. If it
// returns false, every series must be resolved again.
func (w *Walk) loadRevision(since telemetry.Epoch) bool {
	w.revision = telemetry.Revise(w.sink, since)
	if w.revision == nil {
		return false
	}
	for _, name := range w.revision.Names {
		if strings.HasPrefix(name, model.ExportedLabelPrefix) {
			w.revision = nil // a line does not show which label will get that name
			return false
		}
	}
	w.hasResult = false
	w.byNameOnly = len(w.revision.Names) == 1 && w.revision.Names[0] == model.MetricNameLabel
	return true
}

// restartUnfiltered restarts the pass for a parser, which provides no lines to the revision filter.
// If the filter was active, all series are resolved again.
func (w *Walk) restartUnfiltered() {
	w.resolveAll = w.resolveAll || w.revision != nil
	w.revision = nil
	w.startPass()
}

// affectsValues reports whether a series with r.values is affected.
func (r *revisionFilter) affectsValues() bool {
	if !r.hasResult || !bytes.Equal(r.values, r.last) {
		r.hasResult, r.unchanged = true, r.revision.Same(r.values)
		r.last, r.values = r.values, r.last
	}
	return !r.unchanged
}

// affectsText reports whether the series whose text is body[:size] must be resolved again.
func (w *Walk) affectsText(body []byte, size int) bool {
	if w.revision == nil {
		return false
	}
	if w.byNameOnly {
		end := bytes.IndexByte(body[:size], '{')
		if end < 0 {
			end = size
		}
		if end > 0 && body[end-1] > ' ' {
			w.values = append(append(w.values[:0], body[:end]...), telemetry.EndOfValue)
			return w.affectsValues()
		}
	}
	return w.line.Parse(body) != nil || w.affectsLine(&w.line)
}

// affectsLine is affectsText for a parsed line.
func (w *Walk) affectsLine(l *exposition.Line) bool {
	if w.revision == nil {
		return false
	}
	w.values = w.values[:0]
	for _, name := range w.revision.Names {
		w.values = append(append(w.values, w.labelValue(l, name)...), telemetry.EndOfValue)
	}
	return w.affectsValues()
}

// labelValue returns the value that a label of the line has after addTargetLabels.
func (w *Walk) labelValue(l *exposition.Line, name string) string {
	targetValue := w.target.Labels.Get(name)
	if targetValue != "" && !w.rules.HonorLabels {
		return targetValue
	}
	metric := model.MetricType("")
	if name == model.BucketLabel || name == model.QuantileLabel {
		metric = w.family.metricType()
	}
	if val, ok := l.Label(metric, name); ok {
		return val
	}
	return targetValue
}
