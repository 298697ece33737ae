package otel

import (
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
)

// NodeAttribute names the node that has computed a total. Each node of a cluster may get a part of the input of a
// total, so each needs a series of its own. The Collector's span metrics use the attribute for the same purpose.
const NodeAttribute = "collector.instance.id"

// LabelDeltas gives the points with delta temporality the NodeAttribute, unless node is empty.
func LabelDeltas(d pmetric.Metrics, node string) {
	labelTotals(d, node, func(t pmetric.AggregationTemporality) bool { return t == pmetric.AggregationTemporalityDelta })
}

// labelTotals gives the NodeAttribute to the sums and histograms of the selected temporalities.
func labelTotals(d pmetric.Metrics, node string, isSelected func(pmetric.AggregationTemporality) bool) {
	if node == "" {
		return
	}

	for _, r := range d.ResourceMetrics().All() {
		for _, s := range r.ScopeMetrics().All() {
			for _, m := range s.Metrics().All() {
				switch m.Type() {
				case pmetric.MetricTypeSum:
					if isSelected(m.Sum().AggregationTemporality()) {
						labelPoints(m.Sum().DataPoints(), node)
					}
				case pmetric.MetricTypeHistogram:
					if isSelected(m.Histogram().AggregationTemporality()) {
						labelPoints(m.Histogram().DataPoints(), node)
					}
				case pmetric.MetricTypeExponentialHistogram:
					if isSelected(m.ExponentialHistogram().AggregationTemporality()) {
						labelPoints(m.ExponentialHistogram().DataPoints(), node)
					}
				}
			}
		}
	}
}

// labelPoints appends node to the value that an earlier collector has set, because the points of
// that collector may be spread over the nodes too.
func labelPoints[P interface{ Attributes() pcommon.Map }](points interface {
	Len() int
	At(int) P
}, node string) {
	for i := range points.Len() {
		attributes := points.At(i).Attributes()
		earlier, ok := attributes.Get(NodeAttribute)
		if !ok {
			attributes.PutStr(NodeAttribute, node)
		} else if text := earlier.AsString(); !strings.HasSuffix("/"+text, "/"+node) {
			earlier.SetStr(text + "/" + node)
		}
	}
}
