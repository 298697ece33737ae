package scrapecache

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
	revision    *telemetry.Revision // nil: the filter is inactive
	byNameOnly  bool                // the revision depends only on the metric name
	target      *Target
	honorLabels bool
	values      []byte
	hasResult   bool   // last and unchanged are from this scrape
	last        []byte // values checked last; consecutive lines often share them
	unchanged   bool   // the result for last
}

// loadRevision activates the filter for the changes of the sink's rules since an epoch. If it
// returns false, every series must be resolved again.
func (r *revisionFilter) loadRevision(v *Visit, since telemetry.Epoch) bool {
	r.revision = telemetry.Revise(v.Sink, since)
	if r.revision == nil {
		return false
	}

	for _, name := range r.revision.Names {
		if strings.HasPrefix(name, model.ExportedLabelPrefix) {
			r.revision = nil // a line does not show which label will get that name
			return false
		}
	}

	r.target = v.Target
	r.honorLabels = v.Rules.HonorLabels
	r.hasResult = false
	r.byNameOnly = len(r.revision.Names) == 1 && r.revision.Names[0] == model.MetricNameLabel
	return true
}

func (r *revisionFilter) isActive() bool { return r.revision != nil }

func (r *revisionFilter) deactivate() {
	r.revision = nil
	r.target = nil
}

// affectsValues reports whether a series with r.values is affected.
func (r *revisionFilter) affectsValues() bool {
	if !r.hasResult || !bytes.Equal(r.values, r.last) {
		r.unchanged = r.revision.Same(r.values)
		r.hasResult = true
		r.last, r.values = r.values, r.last
	}
	return !r.unchanged
}

// affectsText reports whether the series whose text is body[:size] must be resolved again.
func (r *revisionFilter) affectsText(body []byte, size int, scratch *exposition.Line, f *family) bool {
	if r.revision == nil {
		return false
	}

	if r.byNameOnly {
		end := bytes.IndexByte(body[:size], '{')
		if end < 0 {
			end = size
		}
		if end > 0 && body[end-1] > ' ' {
			r.values = append(append(r.values[:0], body[:end]...), telemetry.EndOfValue)
			return r.affectsValues()
		}
	}

	return scratch.Parse(body) != nil || r.affectsLine(scratch, f)
}

// affectsLine is affectsText for a parsed line.
func (r *revisionFilter) affectsLine(l *exposition.Line, f *family) bool {
	if r.revision == nil {
		return false
	}

	r.values = r.values[:0]
	for _, name := range r.revision.Names {
		r.values = append(append(r.values, r.labelValue(l, f, name)...), telemetry.EndOfValue)
	}
	return r.affectsValues()
}

// labelValue returns the value that a label of the line has after Target.addLabels.
func (r *revisionFilter) labelValue(l *exposition.Line, f *family, name string) string {
	targetValue := r.target.Labels.Get(name)
	overridesLine := targetValue != "" && (!r.honorLabels || r.target.isEnforced(name))
	if overridesLine || name == telemetry.TenantLabel {
		return targetValue
	}

	metric := model.MetricType("")
	if name == model.BucketLabel || name == model.QuantileLabel {
		metric = f.metricType()
	}
	if val, ok := l.Label(metric, name); ok {
		return val
	}
	return targetValue
}
