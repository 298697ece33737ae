package otlp

import (
	"math"
	"strconv"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Series is what OpenTelemetry is to know of a series. It is worked out once.
type Series struct {
	target    target
	scope     telemetry.Labels // its labels otel_scope_*
	name      string           // of the series
	family    string           // of the histogram or summary that it is a part of
	labels    telemetry.Labels // all others, but for the bound
	help      string
	unit      string
	typ       model.MetricType
	role      seriesRole
	bound     float64
	boundText string // of the bound
}

// A target is what has one resource.
type target struct{ job, instance string }

// A seriesRole is what a series is in its metric.
type seriesRole uint8

const (
	roleStandalone seriesRole = iota // all there is
	roleBucket                       // of a histogram; or a quantile of a summary
	roleSum
	roleCount
)

const scopePrefix = "otel_scope_"

// Describe returns what is to be known of the series with these labels; md may be nil. It
// keeps neither.
func Describe(lset telemetry.Labels, md *telemetry.Metadata) *Series {
	s := &Series{typ: model.MetricTypeUnknown}
	if md != nil && md.Type != "" {
		s.typ, s.help, s.unit = md.Type, strings.Clone(md.Help), strings.Clone(md.Unit)
		s.role, s.family = classifySeries(lset, md)
	}
	rest, scope := labels.NewScratchBuilder(lset.Len()), labels.NewScratchBuilder(0)
	scoped := lset.Get(scopePrefix+"name") != ""
	lset.Range(func(l labels.Label) {
		switch {
		case l.Name == model.MetricNameLabel:
			s.name = strings.Clone(l.Value)
		case l.Name == model.JobLabel:
			s.target.job = strings.Clone(l.Value)
		case l.Name == model.InstanceLabel:
			s.target.instance = strings.Clone(l.Value)
		case s.role == roleBucket && l.Name == boundLabels[s.typ]:
			s.boundText = strings.Clone(l.Value)
			s.bound, _ = strconv.ParseFloat(l.Value, 64)
		case scoped && strings.HasPrefix(l.Name, scopePrefix):
			scope.Add(l.Name, l.Value)
		default:
			rest.Add(l.Name, l.Value)
		}
	})
	s.labels, s.scope = rest.Labels(), scope.Labels()
	return s
}

// classifySeries returns what a series is in the family of md, and the name of that, if it is a
// histogram or a summary.
func classifySeries(lset telemetry.Labels, md *telemetry.Metadata) (seriesRole, string) {
	label := boundLabels[md.Type]
	if label == "" {
		return roleStandalone, ""
	}
	name := lset.Get(model.MetricNameLabel)
	text := lset.Get(label)
	bound, err := strconv.ParseFloat(text, 64)
	bounded := text != "" && err == nil && !math.IsNaN(bound)
	family, isBucket := strings.CutSuffix(name, "_bucket")
	if md.Type == model.MetricTypeSummary {
		family, isBucket = name, true
	}
	if bounded && isBucket && (md.Family == "" || md.Family == family) {
		return roleBucket, strings.Clone(family)
	}
	role := roleSum
	family, ok := strings.CutSuffix(name, "_sum")
	if !ok {
		role = roleCount
		family, ok = strings.CutSuffix(name, "_count")
	}
	if ok && text == "" && (md.Family == "" || md.Family == family) {
		return role, strings.Clone(family)
	}
	return roleStandalone, ""
}

// hasBoundFormat reports whether origin o writes the bound of s as it is.
func (s *Series) hasBoundFormat(o origin) bool {
	if o == originOpenMetrics {
		return s.boundText == labels.FormatOpenMetricsFloat(s.bound)
	}
	return s.boundText == strconv.FormatFloat(s.bound, 'f', -1, 64) || s.boundText == "+Inf"
}

// otelUnits are the words of Prometheus in the notation of OpenTelemetry.
var otelUnits = map[string]string{
	"days": "d", "hours": "h", "minutes": "min", "seconds": "s", "milliseconds": "ms", "microseconds": "us", "nanoseconds": "ns",
	"bytes": "By", "kibibytes": "KiBy", "mebibytes": "MiBy", "gibibytes": "GiBy", "tebibytes": "TiBy", "tibibytes": "TiBy",
	"kilobytes": "KBy", "megabytes": "MBy", "gigabytes": "GBy", "terabytes": "TBy",
	"meters": "m", "volts": "V", "amperes": "A", "joules": "J", "watts": "W", "grams": "g",
	"celsius": "Cel", "hertz": "Hz", "ratio": "1", "percent": "%",
}

// convertUnit returns a unit in OpenTelemetry's notation, or as it is.
func convertUnit(name string) string {
	if unit, ok := otelUnits[name]; ok {
		return unit
	}
	return name
}
