package push

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/deliver"
)

// statusBlocked is Loki's status for a tenant that its operator has blocked. It is a 2xx code so
// that senders do not retry.
const statusBlocked = 260

// lineErrorPhrases identify 400 responses that reject some lines and store the rest. The first
// matching phrase gives the drop reason.
var lineErrorPhrases = []struct{ text, reason string }{
	{"entry too far behind", "too_far_behind"},
	{"too old", "too_old"},
	{"too new", "too_new"},
	{"max entry size", lineTooLong},
	{"at least one label pair", "labels"},
	{"missing required labels", "labels"},
	{"label names", "labels"},
	{"label name too long", "labels"},
	{"label value too long", "labels"},
	{"duplicate label name", "labels"},
	{"structured metadata", "structured_metadata"},
	{"entry for stream", "http_400"},
	{"entry with timestamp", "http_400"},
}

// tenantErrorPhrases identify 400 responses about a tenant name that the receiver cannot parse. The
// lines themselves may be valid.
var tenantErrorPhrases = []string{"cannot parse accountid", "cannot parse projectid", "cannot parse common params", "tenant id"}

// Drop reasons that Alloy also uses.
const (
	lineTooLong   = "line_too_long"  // exceeds the receiver's limit
	streamLimited = "stream_limited" // the receiver accepts no more streams
)

// A verdict is the classification of a response.
type verdict struct {
	deliver.Outcome
	deliver.Blame
	reason string // why lines were rejected, if the rest were stored
	lost   int    // number of rejected lines
}

// classifyResponse classifies the response to a request with the given number of lines. The body is
// examined only if the status is ambiguous. This function holds the entire policy.
func classifyResponse(r deliver.Reply, lines int, retry429 bool) verdict {
	v := verdict{Outcome: r.Outcome()}
	text := strings.ToLower(r.Text)

	switch {
	case r.Err != nil:
	case r.Status == statusBlocked, v.Outcome == deliver.Taken && strings.Contains(text, "ingestion blocked"):
		v.Outcome = deliver.Rejected
	case r.Status == http.StatusTooManyRequests && deliver.FindLimitScope(text) == deliver.SeriesLimit:
		// Loki drops the lines of all new streams, and reports this only if one was last in the request.
		return verdict{Outcome: deliver.Stored, reason: streamLimited, lost: 1}
	case r.Status == http.StatusTooManyRequests && !retry429:
		v.Outcome = deliver.Rejected
	case v.Outcome != deliver.Refused:
	case strings.Contains(text, "couldn't parse labels"):
		v.Blame = deliver.OfSeries
	default:
		for _, p := range lineErrorPhrases {
			if n := strings.Count(text, p.text); n > 0 {
				lost := min(lines, parseIgnoredCount(text, n))
				return verdict{Outcome: deliver.Stored, reason: p.reason, lost: lost}
			}
		}

		if slices.ContainsFunc(tenantErrorPhrases, func(w string) bool { return strings.Contains(text, w) }) {
			v.Outcome = deliver.Barred
		}
	}
	return v
}

// parseIgnoredCount returns the number of ignored lines that text reports, or n if it reports none.
func parseIgnoredCount(text string, n int) int {
	if _, total, ok := strings.CutLast(text, "total ignored: "); ok {
		_, _ = fmt.Sscanf(total, "%d", &n) // n is unchanged if there is no number
	}
	return n
}
