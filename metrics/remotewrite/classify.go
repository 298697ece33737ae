package remotewrite

import (
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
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
	{"too big data size", deliver.TooLarge, 0, "VictoriaMetrics 1.150"},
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
	{"label", deliver.Refused, deliver.OfSeries, "Prometheus 3.14, Cortex 1.21, Thanos 0.43, Mimir 3"},
	{"metric name", deliver.Refused, deliver.OfSeries, "Prometheus 3.14, Cortex 1.21"},

	// This comes last, because errors of series may mention histograms.
	{"histogram", deliver.Refused, deliver.OfValue, "Prometheus 3.16, Cortex 1.21, Mimir 3"},
}

// requestErrorTexts occur in responses that reject the whole request without a reason.
var requestErrorTexts = []string{"bad request", "invalid request payload"}

// classifyResponse returns the outcome of a response and the cause of a rejection. The text is
// examined only if the status is ambiguous. This function holds the whole retry policy.
func classifyResponse(r response, kind uint8, q Queue) (deliver.Outcome, deliver.Blame) {
	o := r.Outcome()
	isAmbiguous := o == deliver.Refused || r.Status == http.StatusTooManyRequests

	switch {
	case o == deliver.Barred && q.DropBarred && !r.IsMisdirected():
		return deliver.Rejected, 0
	case isAmbiguous && deliver.FindLimitScope(r.Text) == deliver.SeriesLimit:
		return classifyRejection(r, kind, errorPattern{Outcome: deliver.Refused, Blame: deliver.OfSeries})
	case r.Status == http.StatusTooManyRequests && !q.Retry429:
		return deliver.Rejected, 0
	case o != deliver.Refused:
	case kind == wire.KindMetadata1:
		return deliver.Rejected, 0 // metadata is resent periodically
	default:
		return classifyRejection(r, kind, matchErrorPattern(r.Text))
	}
	return o, 0
}

// classifyRejection is classifyResponse for a rejection whose text matches p.
func classifyRejection(r response, kind uint8, p errorPattern) (deliver.Outcome, deliver.Blame) {
	// Mimir reports the received samples as written, even if it rejects the whole request.
	if p.Outcome != deliver.Refused && p.receivers != "" {
		return p.Outcome, p.Blame
	}

	hasWrittenSome := kind == wire.KindWrite2 && r.written > 0
	if hasWrittenSome || storesValidPart(r, kind) {
		return deliver.Stored, p.Blame
	}
	return p.Outcome, p.Blame
}

// expiredTexts occur in responses that call a time too old for all series.
var expiredTexts = []string{"out of bounds", "timestamp too old: ", "its timestamp is too old", "in-past"}

// isConflict reports whether a rejection with the given text and blame may be due to a second writer.
func isConflict(text string, blame deliver.Blame) bool {
	switch blame {
	case deliver.TooOld:
		return !slices.ContainsFunc(expiredTexts, func(part string) bool { return strings.Contains(text, part) })
	case deliver.OfValue:
		return strings.Contains(matchErrorPattern(text).text, "duplicate")
	}
	return blame == deliver.OutOfOrder
}

// mayBeDuplicate reports whether a repeated request gets such a rejection. Its exemplars are out of order too,
// and take the blame from its samples.
func mayBeDuplicate(text string, blame deliver.Blame) bool {
	isOfExemplar := blame == deliver.OfValue && strings.Contains(text, "out of order exemplar")
	return isOfExemplar || (blame != deliver.TooOld && isConflict(text, blame))
}

// rejectedTime matches the time of the first rejected sample in the texts of Mimir and Cortex.
var rejectedTime = regexp.MustCompile(`timestamp[ =](\d{4}-[\d-]+T[\d:.]+Z)`)

// isAboutStalenessMarkers reports whether a conflict of r loses nothing. The markers of a removed target
// are late, so a target with the same labels on another node may have continued its series.
func isAboutStalenessMarkers(text string, r wire.Record) bool {
	list, _ := wire.Cut(r.Kind, r.Body) // empty after an error

	if match := rejectedTime.FindStringSubmatch(text); match != nil {
		at, _ := time.Parse(time.RFC3339, match[1]) // no sample has the zero time
		list = slices.DeleteFunc(list, func(s wire.Series) bool { return s.Newest() != at.UnixMilli() })
	}
	return len(list) > 0 && !slices.ContainsFunc(list, func(s wire.Series) bool { return !s.IsStale() })
}

// storesValidPart reports whether a rejection comes from a receiver that has stored the rest of the
// request. Prometheus does so only with 2.0, where it names the series.
func storesValidPart(r response, kind uint8) bool {
	contains := func(part string) bool { return strings.Contains(r.Text, part) }
	if kind == wire.KindWrite2 && r.confirmed && (contains(" for series") || contains("invalid metric name or labels")) {
		return true
	}

	return deliver.HasStoredValidSamples(r.Status, r.Text)
}

// rejectedCount matches the numbers of rejected samples in the texts of Thanos and Mimir.
var rejectedCount = regexp.MustCompile(`add (\d+) s|(\d+) series were rejected`)

// countRejected returns a lower bound of the items that the receiver has rejected while it stored the rest
// of a request. Most responses name only the first.
func countRejected(sent wire.Counts, r response) (rejected wire.Counts) {
	total := sent.Samples + sent.Histograms
	isExemplar := matchErrorPattern(r.Text).text == "exemplar"

	n := 1
	match := rejectedCount.FindStringSubmatch(r.Text)
	switch {
	// Cortex reports no written samples after an error of its ingester, although it has stored some.
	case r.confirmed && r.written < total && (r.written > 0 || strings.Contains(r.Text, " for series")):
		n = total - r.written
		rejected.Exemplars = max(0, sent.Exemplars-r.exemplars)
	case isExemplar:
		return wire.Counts{Exemplars: min(1, sent.Exemplars)}
	case match != nil:
		n, _ = strconv.Atoi(match[1] + match[2]) // it has only digits
	}

	rejected.Samples = min(n, sent.Samples)
	rejected.Histograms = min(n-rejected.Samples, sent.Histograms)
	return rejected
}

// matchErrorPattern returns the first pattern that text contains. An unknown text is attributed to
// some of the samples, unless it matches requestErrorTexts.
func matchErrorPattern(text string) errorPattern {
	text = deliver.RemoveQuotations(text)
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
