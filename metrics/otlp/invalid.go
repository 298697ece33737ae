package otlp

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
)

// removeInvalid removes the data points, exemplars and resource attributes that the translator
// rejects, because it would skip the rest of their metric or resource. The error describes the
// first of them.
func removeInvalid(metrics pmetric.Metrics) error {
	var f invalidItemFilter
	for _, r := range metrics.ResourceMetrics().All() {
		r.Resource().Attributes().RemoveIf(func(name string, _ pcommon.Value) bool {
			if hasLabelName(name) {
				return false
			}
			f.recordErrorf("drop resource attribute %q: its name has no ASCII letter or digit", name)
			return true
		})
	}

	for m := range allMetrics(metrics) {
		f.metric = m.Name()
		switch m.Type() {
		case pmetric.MetricTypeGauge:
			f.removePoints(m.Gauge().DataPoints().RemoveIf)
		case pmetric.MetricTypeSum:
			f.removePoints(m.Sum().DataPoints().RemoveIf)
		case pmetric.MetricTypeHistogram:
			f.removePoints(m.Histogram().DataPoints().RemoveIf)
		case pmetric.MetricTypeExponentialHistogram:
			f.removePoints(m.ExponentialHistogram().DataPoints().RemoveIf)
		case pmetric.MetricTypeSummary:
			f.removePoints(m.Summary().DataPoints().RemoveIf)
		}
	}
	return f.err
}

// An invalidItemFilter is the state of one call of removeInvalid.
type invalidItemFilter struct {
	metric string // name of the current metric
	err    error
}

func (f *invalidItemFilter) recordErrorf(format string, args ...any) {
	if f.err == nil {
		f.err = fmt.Errorf(format, args...)
	}
}

type attributed interface{ Attributes() pcommon.Map }

func (f *invalidItemFilter) removePoints[P attributed](removeIf func(func(P) bool)) {
	removeIf(func(p P) bool { return !f.checkPoint(p) })
}

// checkPoint reports whether p is valid, and removes its invalid exemplars. A point with an invalid
// attribute is dropped as a whole: without the attribute it could collide with another series.
func (f *invalidItemFilter) checkPoint(p attributed) bool {
	for name := range p.Attributes().All() {
		if !hasLabelName(name) {
			f.recordErrorf("drop a point of metric %q: the name of attribute %q has no ASCII letter or digit",
				f.metric, name)
			return false
		}
	}

	if h, ok := p.(pmetric.ExponentialHistogramDataPoint); ok && h.Scale() < histogram.ExponentialSchemaMin {
		f.recordErrorf("drop a point of metric %q: its scale is below %d", f.metric, histogram.ExponentialSchemaMin)
		return false
	}

	if p, ok := p.(dataPoint); ok && p.Exemplars().Len() > 0 {
		p.Exemplars().RemoveIf(func(e pmetric.Exemplar) bool {
			if e.ValueType() != pmetric.ExemplarValueTypeEmpty {
				return false
			}
			f.recordErrorf("drop an exemplar of metric %q: it has no value", f.metric)
			return true
		})
	}
	return true
}

// hasLabelName reports whether the translator can convert the name of an attribute. The translator
// replaces all but ASCII letters and digits with underscores, and rejects a name of only
// underscores.
func hasLabelName(attribute string) bool {
	return strings.ContainsFunc(attribute, func(c rune) bool {
		isLower := 'a' <= c && c <= 'z'
		isUpper := 'A' <= c && c <= 'Z'
		isDigit := '0' <= c && c <= '9'
		return isLower || isUpper || isDigit
	})
}

// repairText replaces invalid UTF-8, for which receivers reject a whole request.
func repairText(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	return strings.ToValidUTF8(s, "\uFFFD")
}

// repairLabels applies repairText to the values of ls.
func repairLabels(ls labels.Labels) labels.Labels {
	var b *labels.Builder
	ls.Range(func(l labels.Label) {
		if !utf8.ValidString(l.Value) {
			if b == nil {
				b = labels.NewBuilder(ls)
			}
			b.Set(l.Name, repairText(l.Value))
		}
	})

	if b == nil {
		return ls
	}
	return b.Labels()
}
