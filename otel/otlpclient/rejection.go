package otlpclient

import (
	"regexp"
	"strconv"

	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
)

// Error texts that show whether a receiver has stored the valid items of a rejected request, or no
// items.
var (
	lokiPartialTexts = []string{
		"total ignored", "entry too far behind", "has timestamp too", "max entry size", "structured metadata",
		"entry for stream", "entry with timestamp", "label name too long", "label value too long", "duplicate label name",
	}
	mimirPartialTexts = []string{"err-mimir-", "otlp parse error"}
	mimirRequestTexts = []string{"err-mimir-distributor-", "err-mimir-tenant-"} // are about the whole request

	unstoredTexts = []string{
		"too old sample", "out of bounds", "out of order sample", "duplicate sample", // Prometheus
		"proto:", "unmarshal", "cannot parse", "failed to parse", "failed to decode", "invalid utf-8",
	}
)

// interpretRejection returns the reply to a request that was not accepted. ignored is the number of
// rejected items that the response states, or 0.
func interpretRejection(a deliver.Answer, request wire.Request, ignored int64) otel.Reply {
	r := otel.Reply{Answer: a}.NarrowLimit()
	switch {
	case r.Outcome != deliver.Rejected:
	case r.Stored == otel.StoredValid || hasStoredValidItems(a, request.Signal):
		r.Stored = otel.StoredValid
		r.Rejected = int(min(max(ignored, 1), int64(request.Items))) // a lower bound
		if request.Signal == wire.Metrics && containsAny(a.Text, "invalid temporality") {
			r.Rejected = max(r.Rejected, countDeltaPoints(request))
		}
	case containsAny(a.Text, unstoredTexts...):
		r.Stored = otel.StoredNothing
	}
	return r
}

func hasStoredValidItems(a deliver.Answer, signal wire.Signal) bool {
	if signal != wire.Metrics {
		return containsAny(a.Text, lokiPartialTexts...)
	}

	isMimir := containsAny(a.Text, mimirPartialTexts...) && !containsAny(a.Text, mimirRequestTexts...)
	return isMimir || deliver.HasStoredValidSamples(a.Failure.Status, a.Text)
}

// ignoredLines matches the count with which Loki ends the errors of each stream.
var ignoredLines = regexp.MustCompile(`total ignored: (\d{1,9})`)

// countIgnored returns the rejected lines that a response states. It needs the whole text.
func countIgnored(text string) (lines int64) {
	for _, match := range ignoredLines.FindAllStringSubmatch(text, -1) {
		n, _ := strconv.ParseInt(match[1], 10, 64) // it has only digits
		lines += n
	}
	return lines
}

// countDeltaPoints returns the points of sums and histograms that are not cumulative. Mimir drops them
// all, but names only the first metrics.
func countDeltaPoints(request wire.Request) int {
	data, err := new(pmetric.ProtoUnmarshaler).UnmarshalMetrics(request.Body)
	if err != nil {
		return 0
	}

	for _, resource := range data.ResourceMetrics().All() {
		for _, scope := range resource.ScopeMetrics().All() {
			scope.Metrics().RemoveIf(isCumulative)
		}
	}
	return data.DataPointCount()
}

// isCumulative is also true for the types that have no temporality.
func isCumulative(m pmetric.Metric) bool {
	temporality := pmetric.AggregationTemporalityCumulative
	switch m.Type() {
	case pmetric.MetricTypeSum:
		temporality = m.Sum().AggregationTemporality()
	case pmetric.MetricTypeHistogram:
		temporality = m.Histogram().AggregationTemporality()
	case pmetric.MetricTypeExponentialHistogram:
		temporality = m.ExponentialHistogram().AggregationTemporality()
	}
	return temporality == pmetric.AggregationTemporalityCumulative
}
