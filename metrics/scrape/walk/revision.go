package walk

import (
	"bytes"
	"strings"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/metrics/exposition"
	"github.com/divvy-collector/divvy/telemetry"
)

// A change of the sink's rules concerns few series as a rule, but each of them
// must be found. So in the first scrape after it every line is asked for the
// labels by which the sink decides that (telemetry.Revision); the lines of series
// that it does not concern are taken as they are remembered.

// A revisionFilter asks lines.
type revisionFilter struct {
	revision   *telemetry.Revision // nil: no line is asked
	byNameOnly bool                // by nothing but the metric's name
	values     []byte
	hasResult  bool   // in this scrape
	last       []byte // values that were asked about last; many lines in a row have the same
	unchanged  bool   // the answer
}

// loadRevision prepares for the lines of a scrape that follows a change of the sink's
// rules. It reports whether they can be asked; otherwise every series is to be
// resolved again.
func (w *Walk) loadRevision(since telemetry.Epoch) bool {
	w.revision = telemetry.Revise(w.sink, since)
	if w.revision == nil {
		return false
	}
	for _, name := range w.revision.Names {
		if strings.HasPrefix(name, model.ExportedLabelPrefix) {
			w.revision = nil // a line does not say which label will be called so
			return false
		}
	}
	w.hasResult = false
	w.byNameOnly = len(w.revision.Names) == 1 && w.revision.Names[0] == model.MetricNameLabel
	return true
}

// restartUnfiltered starts the walk over for a parser that has no lines to ask.
func (w *Walk) restartUnfiltered() {
	w.resolveAll = w.resolveAll || w.revision != nil
	w.revision = nil
	w.startPass()
}

// affectsValues asks about a series with these values.
func (r *revisionFilter) affectsValues() bool {
	if !r.hasResult || !bytes.Equal(r.values, r.last) {
		r.hasResult, r.unchanged = true, r.revision.Same(r.values)
		r.last, r.values = r.values, r.last
	}
	return !r.unchanged
}

// affectsText reports whether the series at the start of body, whose text has
// this size, is to be resolved again.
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

// affectsLine is affectsText for a line that is parsed.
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

// labelValue returns the value that a series has for a label once it has those of
// the target: see addTargetLabels.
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
