package otlp

import (
	"context"

	"github.com/prometheus/otlptranslator"
	"github.com/prometheus/prometheus/storage/remote/otlptranslator/prometheusremotewrite"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/metrics/receive"
)

// Version 0.157.0 of the Collector's exporter for remote write names the labels of target_info
// differently from others. Later versions do not, but stored series must keep their names.
var (
	//lint:ignore SA1019 The Collector sets this field.
	collectorNamer     = otlptranslator.LabelNamer{UnderscoreLabelSanitization: true}
	collectorInfoNamer = otlptranslator.LabelNamer{PreserveMultipleUnderscores: true}
)

// adaptPoints applies adaptAttributes to all points of metrics.
func (s Settings) adaptPoints(metrics pmetric.Metrics) {
	for _, r := range metrics.ResourceMetrics().All() {
		adapt := func(point pcommon.Map) { s.adaptAttributes(point, r.Resource().Attributes()) }
		for _, scope := range r.ScopeMetrics().All() {
			for _, m := range scope.Metrics().All() {
				visitPoints(m, adapt)
			}
		}
	}
}

// adaptAttributes changes the attributes of a point so that the translator derives the Collector's
// labels from them. A second call changes nothing, so a request may be converted again.
func (s Settings) adaptAttributes(point, resource pcommon.Map) {
	if s.ResourceLabels {
		for name, value := range resource.All() {
			if hasLabelName(name) {
				putAttribute(point, name, value.AsString())
			}
		}
	}

	// Both join the values of attributes with the same label name, but the Collector skips empty
	// and repeated values.
	joined := make(map[string]string, point.Len())
	for _, name := range sortNames(point) {
		label, err := collectorNamer.Build(name)
		if err != nil {
			continue // the caller reports it
		}

		value, _ := point.Get(name)
		switch text := value.AsString(); {
		case text == "" || text == joined[label]:
			point.Remove(name)
		case joined[label] == "":
			joined[label] = text
		default:
			joined[label] += ";" + text
		}
	}
}

// hasDistinctInfoLabels reports whether the Collector gives a resource attribute of metrics another
// name on target_info than on other series.
func hasDistinctInfoLabels(metrics pmetric.Metrics) bool {
	for _, r := range metrics.ResourceMetrics().All() {
		for name := range r.Resource().Attributes().All() {
			label, _ := collectorNamer.Build(name) // removeInvalid has removed invalid names
			infoLabel, _ := collectorInfoNamer.Build(name)
			if label != infoLabel {
				return true
			}
		}
	}
	return false
}

// addCollectorInfo adds only the samples of target_info, with the Collector's label names. The
// translator has one rule for all labels, so this takes a conversion of its own.
func (s Settings) addCollectorInfo(ctx context.Context, metrics pmetric.Metrics, a appender) {
	add := a.add
	a.add = func(p receive.Point) {
		if isTargetInfo(p.Metadata.Family) {
			add(p)
		}
	}

	settings := s.translatorSettings(a.origin)
	settings.LookbackDelta = chooseLookback(metrics)
	settings.LabelNameUnderscoreSanitization = false
	settings.LabelNamePreserveMultipleUnderscores = true

	// The conversion of the other samples reports the same errors.
	_, _ = prometheusremotewrite.NewPrometheusConverter(&a).FromMetrics(ctx, metrics, settings)
}
