package otlp

import (
	"math"
	"strconv"
	"strings"
	"unique"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Series holds the labels and metadata of a series, parsed once for conversion to OTLP.
type Series struct {
	target    target
	scope     telemetry.Labels // its labels otel_scope_*
	name      string           // of the series
	family    string           // of the histogram or summary that it is a part of
	labels    telemetry.Labels // all other labels, except the bound
	help      string
	unit      string
	typ       model.MetricType
	role      seriesRole
	bound     float64
	boundText string // value of the le or quantile label
}

// A target identifies one resource.
type target struct{ job, instance string }

// A seriesRole is the role of a series in its metric family.
type seriesRole uint8

const (
	roleStandalone seriesRole = iota // not part of a histogram or summary
	roleBucket                       // of a histogram; or a quantile of a summary
	roleSum
	roleCount
)

const scopePrefix = "otel_scope_"

// Describe returns the Series for lset and md, which may be nil. It retains neither argument.
func Describe(lset telemetry.Labels, md *telemetry.Metadata) *Series {
	s := &Series{typ: model.MetricTypeUnknown}
	if md != nil && md.Type != "" {
		s.typ = md.Type
		s.help = unique.Make(md.Help).Value() // the series of a family share a copy
		s.unit = unique.Make(md.Unit).Value()
		s.role, s.family = classifySeries(lset, md)
	}

	rest := labels.NewScratchBuilder(lset.Len())
	scope := labels.NewScratchBuilder(0)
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

	s.labels = rest.Labels()
	s.scope = scope.Labels()
	return s
}

// classifySeries returns the role of a series in the family of md, and the family's name if it is a
// histogram or summary.
func classifySeries(lset telemetry.Labels, md *telemetry.Metadata) (seriesRole, string) {
	label := boundLabels[md.Type]
	if label == "" {
		return roleStandalone, ""
	}

	name := lset.Get(model.MetricNameLabel)
	text := lset.Get(label)
	isInFamily := func(family string) bool { return md.Family == "" || md.Family == family }

	bound, err := strconv.ParseFloat(text, 64)
	bounded := text != "" && err == nil && !math.IsNaN(bound)

	family, isBucket := strings.CutSuffix(name, "_bucket")
	if md.Type == model.MetricTypeSummary {
		family = name
		isBucket = true
	}
	if bounded && isBucket && isInFamily(family) {
		return roleBucket, strings.Clone(family)
	}

	role := roleSum
	family, ok := strings.CutSuffix(name, "_sum")
	if !ok {
		role = roleCount
		family, ok = strings.CutSuffix(name, "_count")
	}
	if ok && text == "" && isInFamily(family) {
		return role, strings.Clone(family)
	}
	return roleStandalone, ""
}

// hasBoundFormat reports whether the bound label of s has the format that origin o produces.
func (s *Series) hasBoundFormat(o origin) bool {
	if o == originOpenMetrics {
		return s.boundText == labels.FormatOpenMetricsFloat(s.bound)
	}
	return s.boundText == strconv.FormatFloat(s.bound, 'f', -1, 64) || s.boundText == "+Inf"
}

// otelUnits maps Prometheus unit names to OpenTelemetry's notation.
var otelUnits = map[string]string{
	"days": "d", "hours": "h", "minutes": "min", "seconds": "s",
	"milliseconds": "ms", "microseconds": "us", "nanoseconds": "ns",
	"bytes": "By", "kibibytes": "KiBy", "mebibytes": "MiBy", "gibibytes": "GiBy",
	"tebibytes": "TiBy", "tibibytes": "TiBy",
	"kilobytes": "KBy", "megabytes": "MBy", "gigabytes": "GBy", "terabytes": "TBy",
	"meters": "m", "volts": "V", "amperes": "A", "joules": "J", "watts": "W", "grams": "g",
	"celsius": "Cel", "hertz": "Hz", "ratio": "1", "percent": "%",
}

// convertUnit returns a unit in OpenTelemetry's notation. An unknown unit is unchanged.
func convertUnit(name string) string {
	if unit, ok := otelUnits[name]; ok {
		return unit
	}
	return name
}
