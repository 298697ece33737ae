package otlp

import (
	"iter"

	"go.opentelemetry.io/collector/pdata/pmetric"
)

// An origin says who has named a metric. Prometheus' names are complete; to others the
// translator adds the unit and the type.
type origin string

// Origins. They are also how series of Prometheus write whole numbers in the labels le and
// quantile, since both ways are in use, and a metric only has the numbers.
const (
	elsewhere origin = ""
	plain     origin = "1"
	open      origin = "1.0"    // as OpenMetrics wants it
	native    origin = "native" // a native histogram, whose buckets are no series
)

const (
	originKey = "divvy.prometheus" // in a metric's metadata
	typeKey   = "prometheus.type"  // the same; the OpenTelemetry Collector writes it, too
)

// originOf returns plain for an unknown origin, so that byOrigin makes at most four copies.
func originOf(m pmetric.Metric) origin {
	v, ok := m.Metadata().Get(originKey)
	if !ok {
		return elsewhere
	}
	if o := origin(v.Str()); o == elsewhere || o == open || o == native {
		return o
	}
	return plain
}

// byOrigin returns the metrics of each origin.
func byOrigin(all pmetric.Metrics) iter.Seq2[origin, pmetric.Metrics] {
	var found []origin
	seen := map[origin]bool{}
	for m := range each(all) {
		if o := originOf(m); !seen[o] {
			seen[o] = true
			found = append(found, o)
		}
	}
	return func(yield func(origin, pmetric.Metrics) bool) {
		for _, o := range found {
			part := all
			if len(found) > 1 {
				part = only(all, o)
			}
			if !yield(o, part) {
				return
			}
		}
	}
}

// each returns every metric.
func each(all pmetric.Metrics) iter.Seq[pmetric.Metric] {
	return func(yield func(pmetric.Metric) bool) {
		for _, r := range all.ResourceMetrics().All() {
			for _, s := range r.ScopeMetrics().All() {
				for _, m := range s.Metrics().All() {
					if !yield(m) {
						return
					}
				}
			}
		}
	}
}

// only returns a copy of the metrics of one origin.
func only(all pmetric.Metrics, o origin) pmetric.Metrics {
	part := pmetric.NewMetrics()
	all.CopyTo(part)
	for _, r := range part.ResourceMetrics().All() {
		for _, s := range r.ScopeMetrics().All() {
			s.Metrics().RemoveIf(func(m pmetric.Metric) bool { return originOf(m) != o })
		}
	}
	return part
}
