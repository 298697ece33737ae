package remote

import (
	"net/http"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/metrics/remote/wire"
)

// An errorPattern maps a substring of an error response to its classification.
type errorPattern struct {
	text string // in lower case
	deliver.Outcome
	deliver.Blame
	receivers string // receivers that use this text, with the version checked
}

// errorPatterns lists the known error texts. The first match wins. They apply only to 4xx responses
// whose status is ambiguous.
var errorPatterns = []errorPattern{
	// Exemplar errors come first, because their text may also match a sample error.
	{"exemplar", deliver.Refused, deliver.OfValue, "Prometheus 3.14, Cortex 1.21, Thanos 0.43, Mimir 3"},

	// Request size errors.
	{"larger than max", deliver.TooLarge, 0, "Cortex 1.21, Mimir 2"},
	{"larger than the allowed limit", deliver.TooLarge, 0, "Mimir 3"},
	{"bytes limit", deliver.TooLarge, 0, "Prometheus 3.14"},
	{"too big unpacked request", deliver.TooLarge, 0, "VictoriaMetrics 1.150"},

	// Errors of the tenant or of the whole receiver.
	{"too many ha", deliver.Rejected, 0, "Cortex 1.21, Mimir 3, Amazon's service"},
	{"too-many-ha", deliver.Rejected, 0, "Mimir 3"},
	{"circuitbreaker", deliver.Failed, 0, "OpenObserve 0.93"},
	{"memorytableoverflow", deliver.Failed, 0, "OpenObserve 0.93"},
	{"not an ingester", deliver.Failed, 0, "OpenObserve 0.93"},
	{"quota exceeded", deliver.Failed, 0, "OpenObserve 0.93"},

	// Errors of single samples.
	{"duplicate sample", deliver.Refused, deliver.OfValue, "Prometheus 3.14, Cortex 1.21, Thanos 0.43"},
	{"sample-duplicate", deliver.Refused, deliver.OfValue, "Mimir 3"},
	{"in the future", deliver.Refused, deliver.OfValue, "Prometheus 3.14"},
	{"in-future", deliver.Refused, deliver.OfValue, "Mimir 3"},
	{"too new", deliver.Refused, deliver.OfValue, "Cortex 1.21"},
	{"too old", deliver.Refused, deliver.TooOld, "Prometheus 3.14, Cortex 1.21, Thanos 0.43"},
	{"too-old", deliver.Refused, deliver.TooOld, "Mimir 3"},
	{"in-past", deliver.Refused, deliver.TooOld, "Mimir 3"},
	{"out of bounds", deliver.Refused, deliver.TooOld, "Prometheus 3.14, Cortex 1.21, Thanos 0.43"},
	{"out of order sample", deliver.Refused, deliver.OutOfOrder, "Prometheus 3.14, Cortex 1.21, Thanos 0.43"},
	{"out-of-order", deliver.Refused, deliver.OutOfOrder, "Mimir 3"},

	// Errors of series.
	{"series limit", deliver.Refused, deliver.OfSeries, "Cortex 1.21, Mimir 3, Amazon's service"},
	{"active series", deliver.Refused, deliver.OfSeries, "Thanos 0.43"},
	{"max-series", deliver.Refused, deliver.OfSeries, "Mimir 2"},
	{"max-active-series", deliver.Refused, deliver.OfSeries, "Mimir 3"},
	{"label", deliver.Refused, deliver.OfSeries, "Prometheus 3.14, Cortex 1.21, Thanos 0.43, Mimir 3"},
	{"metric name", deliver.Refused, deliver.OfSeries, "Prometheus 3.14, Cortex 1.21"},
}

// requestErrorTexts occur in responses that reject the whole request without a reason.
var requestErrorTexts = []string{"bad request", "invalid request payload"}

// classifyResponse returns the outcome of a response and the cause of a rejection. The text is
// examined only if the status is ambiguous. This function holds the whole retry policy.
func classifyResponse(r response, kind uint8, q Queue) (deliver.Outcome, deliver.Blame) {
	o := r.Outcome()
	text := strings.ToLower(r.Text)

	switch {
	case o == deliver.Barred && q.DropBarred && !r.IsMisdirected():
		return deliver.Rejected, 0
	case r.Status == http.StatusTooManyRequests:
		// Some receivers return 429 at their series limit and still accept samples of existing
		// series.
		if p := matchErrorPattern(text); p.Blame == deliver.OfSeries {
			return deliver.Refused, p.Blame
		}
		if !q.Retry429 {
			return deliver.Rejected, 0
		}
	case o != deliver.Refused:
	case kind == wire.KindMetadata1:
		return deliver.Rejected, 0 // metadata is resent periodically
	case kind == wire.KindWrite2 && r.written > 0:
		return deliver.Stored, 0
	default:
		p := matchErrorPattern(text)
		return p.Outcome, p.Blame
	}
	return o, 0
}

// isConflict reports whether a rejection with the given text and blame suggests a second writer.
func isConflict(text string, blame deliver.Blame) bool {
	if blame != deliver.OfValue {
		return blame == deliver.OutOfOrder
	}
	return strings.Contains(matchErrorPattern(strings.ToLower(text)).text, "duplicate")
}

// partialTexts occur in the conflict errors of receivers that store the rest of the request: Mimir,
// Thanos and Cortex.
var partialTexts = []string{"err-mimir-", "store locally for endpoint", ". timestamp="}

// storesValidPart reports whether a rejection comes from a receiver that stores the rest of the
// request.
func storesValidPart(text string) bool {
	return slices.ContainsFunc(partialTexts, func(part string) bool { return strings.Contains(text, part) })
}

// matchErrorPattern returns the first pattern that text contains. An unknown text is attributed to
// some of the samples, unless it matches requestErrorTexts.
func matchErrorPattern(text string) errorPattern {
	for _, p := range errorPatterns {
		if strings.Contains(text, p.text) {
			return p
		}
	}

	if slices.ContainsFunc(requestErrorTexts, func(w string) bool { return strings.Contains(text, w) }) {
		return errorPattern{Outcome: deliver.Rejected}
	}
	return errorPattern{Outcome: deliver.Refused}
}
