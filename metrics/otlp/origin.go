package otlp

import (
	"iter"

	"go.opentelemetry.io/collector/pdata/pmetric"
)

// An origin records whether a metric was converted from Prometheus series. Their names are
// complete; to other names the translator adds unit and type suffixes.
type origin string

// The origin of a Prometheus series also records how it formats integers in the le and quantile
// labels. Both formats are in use, and OTLP stores only the number.
const (
	originOTLP        origin = ""
	originPlain       origin = "1"
	originOpenMetrics origin = "1.0"    // as OpenMetrics requires
	originNative      origin = "native" // a native histogram, whose buckets are not separate series
)

const (
	originKey = "divvy.prometheus" // in a metric's metadata
	typeKey   = "prometheus.type"  // in a metric's metadata; the OpenTelemetry Collector also sets it
)

// originOf returns originPlain for an unknown origin, so that splitByOrigin makes at most four
// copies.
func originOf(m pmetric.Metric) origin {
	v, ok := m.Metadata().Get(originKey)
	if !ok {
		return originOTLP
	}
	if o := origin(v.Str()); o == originOTLP || o == originOpenMetrics || o == originNative {
		return o
	}
	return originPlain
}

// splitByOrigin returns the metrics of each origin.
func splitByOrigin(all pmetric.Metrics) iter.Seq2[origin, pmetric.Metrics] {
	var found []origin
	seen := map[origin]bool{}
	for m := range allMetrics(all) {
		if o := originOf(m); !seen[o] {
			seen[o] = true
			found = append(found, o)
		}
	}

	return func(yield func(origin, pmetric.Metrics) bool) {
		for _, o := range found {
			part := all
			if len(found) > 1 {
				part = filterByOrigin(all, o)
			}
			if !yield(o, part) {
				return
			}
		}
	}
}

// allMetrics iterates over the metrics of all resources and scopes.
func allMetrics(all pmetric.Metrics) iter.Seq[pmetric.Metric] {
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

// filterByOrigin returns a copy of the metrics of one origin.
func filterByOrigin(all pmetric.Metrics, o origin) pmetric.Metrics {
	part := pmetric.NewMetrics()
	all.CopyTo(part)

	for _, r := range part.ResourceMetrics().All() {
		for _, s := range r.ScopeMetrics().All() {
			s.Metrics().RemoveIf(func(m pmetric.Metric) bool { return originOf(m) != o })
		}
	}
	return part
}
