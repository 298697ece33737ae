package memorylimit

import (
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/otel"
)

// Expand reserves the memory of a component that repeats shared attributes for each item, and then
// calls consume. A small request can take gigabytes that way.
func Expand(account *memory.Account, estimate func() int, consume func() error) error {
	reserved := account.ReserveForRequest()
	defer reserved.Release()

	var err error
	if account.Limit() < memory.Unlimited {
		err = reserved.Grow(estimate())
	} else {
		err = memory.CheckExpansion(int64(estimate()))
	}
	if err != nil {
		return otel.ConvertRequestError(err).Err()
	}

	return consume()
}

// textCopies is how often text exists on its way to a queue: converted, encoded, and as a record.
const textCopies = 3

// measureText returns the length of the names and values of attributes.
func measureText(maps ...pcommon.Map) (bytes int) {
	for _, m := range maps {
		for name, value := range m.All() {
			bytes += len(name) + len(value.AsString())
		}
	}
	return bytes
}

// measureCopy returns the memory of a resource and scope that are copied and then encoded.
func measureCopy(resource pcommon.Resource, scope pcommon.InstrumentationScope) int {
	const structBytes = 384
	r := resource.Attributes()
	s := scope.Attributes()
	text := measureText(r, s) + len(scope.Name()) + len(scope.Version())
	return structBytes + attributeBytes*(r.Len()+s.Len()) + 2*text
}

// measureFlattened returns the memory of v as pairs of logfmt, whose keys repeat the names above them.
// keyBytes is the length of these names.
func measureFlattened(keyBytes int, v pcommon.Value) (bytes int) {
	switch v.Type() {
	case pcommon.ValueTypeMap:
		bytes = measureFlattenedMap(keyBytes, v.Map())
	case pcommon.ValueTypeSlice:
		for _, inner := range v.Slice().All() {
			bytes += measureFlattened(keyBytes+len("_0"), inner)
		}
	case pcommon.ValueTypeStr:
		bytes = len(v.Str())
	case pcommon.ValueTypeBytes:
		bytes = v.Bytes().Len()
	}

	const syntaxBytes = len(`_="" `)
	return bytes + keyBytes + syntaxBytes
}

func measureFlattenedMap(keyBytes int, m pcommon.Map) (bytes int) {
	for name, value := range m.All() {
		bytes += measureFlattened(keyBytes+len(name), value)
	}
	return bytes
}

// EstimateLines returns the memory of log lines that each contain their resource and scope. Each record
// chooses its format, so the estimate is for the largest.
func EstimateLines(data plog.Logs) (bytes int) {
	for _, r := range data.ResourceLogs().All() {
		resource := measureFlattenedMap(0, r.Resource().Attributes())
		for _, s := range r.ScopeLogs().All() {
			scope := s.Scope()
			shared := resource + measureFlattenedMap(0, scope.Attributes()) + len(scope.Name()) + len(scope.Version())
			for _, record := range s.LogRecords().All() {
				bytes += shared + measureFlattened(0, record.Body()) + measureFlattenedMap(0, record.Attributes())
			}
		}
	}
	return 2 * bytes // the line, and its record
}

// EstimateLabelled returns the memory of samples whose labels have the given total length.
func EstimateLabelled(samples, labelBytes int) int { return 384*samples + textCopies*labelBytes }

// EstimateSamples returns the memory of metrics as samples of Prometheus. With resourceLabels, each
// series has all attributes of its resource.
func EstimateSamples(data pmetric.Metrics, resourceLabels bool) (bytes int) {
	for _, r := range data.ResourceMetrics().All() {
		resource := 0
		for name, value := range r.Resource().Attributes().All() {
			if resourceLabels || isServiceAttribute(name) {
				resource += len(name) + len(value.AsString())
			}
		}

		for _, s := range r.ScopeMetrics().All() {
			shared := resource + measureText(s.Scope().Attributes()) + len(s.Scope().Name())
			shared += len(s.Scope().Version()) + len(s.SchemaUrl())
			for _, m := range s.Metrics().All() {
				bytes += estimateMetric(m, shared+len(m.Name()))
			}
		}
	}
	return bytes
}

// estimateMetric is EstimateSamples for a metric, whose series share labels of the given length. It does
// not modify m, which may be read-only.
func estimateMetric(m pmetric.Metric, shared int) (bytes int) {
	// An exemplar is encoded with the labels of its series, like a sample.
	add := func(attributes pcommon.Map, items int) {
		bytes += items * EstimateLabelled(1, shared+measureText(attributes))
	}
	addNumbers := func(points pmetric.NumberDataPointSlice) {
		for _, p := range points.All() {
			add(p.Attributes(), 1+p.Exemplars().Len())
		}
	}

	switch m.Type() {
	case pmetric.MetricTypeGauge:
		addNumbers(m.Gauge().DataPoints())
	case pmetric.MetricTypeSum:
		addNumbers(m.Sum().DataPoints())
	case pmetric.MetricTypeHistogram:
		for _, p := range m.Histogram().DataPoints().All() {
			add(p.Attributes(), 2+p.BucketCounts().Len()+p.Exemplars().Len())
		}
	case pmetric.MetricTypeExponentialHistogram:
		for _, p := range m.ExponentialHistogram().DataPoints().All() {
			add(p.Attributes(), 1+p.Exemplars().Len())
		}
	case pmetric.MetricTypeSummary:
		for _, p := range m.Summary().DataPoints().All() {
			add(p.Attributes(), 2+p.QuantileValues().Len())
		}
	}
	return bytes
}

// isServiceAttribute reports whether a resource attribute is part of the label job or instance.
func isServiceAttribute(name string) bool {
	return name == "service.name" || name == "service.namespace" || name == "service.instance.id"
}
