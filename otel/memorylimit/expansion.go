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
	if account.Limit() < memory.Unlimited {
		reserved := account.ReserveForRequest()
		defer reserved.Release()
		if err := reserved.Grow(estimate()); err != nil {
			return otel.ConvertRequestError(err).Err()
		}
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

// EstimateLines returns the memory of log lines that each contain their resource and scope.
func EstimateLines(data plog.Logs) (bytes int) {
	for _, r := range data.ResourceLogs().All() {
		resource := measureText(r.Resource().Attributes())
		for _, s := range r.ScopeLogs().All() {
			shared := resource + measureText(s.Scope().Attributes()) + len(s.Scope().Name())
			bytes += s.LogRecords().Len() * 2 * shared // the line, and its record
		}
	}
	return bytes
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
			for _, m := range s.Metrics().All() {
				removePoints(m, func(attributes pcommon.Map, buckets int) bool {
					samples := 1
					if m.Type() == pmetric.MetricTypeHistogram || m.Type() == pmetric.MetricTypeSummary {
						samples = buckets + 2
					}
					bytes += samples * EstimateLabelled(1, shared+len(m.Name())+measureText(attributes))
					return false
				})
			}
		}
	}
	return bytes
}

// isServiceAttribute reports whether a resource attribute is part of the label job or instance.
func isServiceAttribute(name string) bool {
	return name == "service.name" || name == "service.namespace" || name == "service.instance.id"
}
