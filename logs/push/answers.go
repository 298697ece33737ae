package push

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/deliver"
)

// statusBlocked is what Loki answers where its operator has blocked a tenant. It looks
// like success, so that senders do not try again.
const statusBlocked = 260

// lineErrorPhrases are in answers with 400 that are about lines: the others of the request are
// stored. The first that a text has says why they were dropped.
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

// tenantErrorPhrases are in answers with 400 that are about who is sending: a name of a tenant that
// the receiver cannot read. What was sent may be right.
var tenantErrorPhrases = []string{"cannot parse accountid", "cannot parse projectid", "cannot parse common params", "tenant id"}

// Reasons that Alloy has, too.
const (
	lineTooLong   = "line_too_long"  // for the receiver
	streamLimited = "stream_limited" // the receiver has no room for another stream
)

// streamLimitPhrase is in an answer with 429 where a tenant has too many streams. Loki stores the lines of
// those that it has. It loses those of others, and says so only if one of them came last; so to
// send them again would be to hold up what it takes, for what it may never have room for.
const streamLimitPhrase = "active stream limit exceeded"

// A verdict is what an answer means.
type verdict struct {
	deliver.Outcome
	deliver.Blame
	reason string // of lines that were refused, where the others are stored
	lost   int    // how many
}

// classifyResponse says what an answer to a request of some lines means. The status decides; only
// where it leaves open what is refused the text is asked. It is the whole policy.
func classifyResponse(r deliver.Reply, lines int, retry429 bool) verdict {
	v := verdict{Outcome: r.Outcome()}
	text := strings.ToLower(r.Text)
	switch {
	case r.Err != nil:
	case r.Status == statusBlocked, v.Outcome == deliver.Taken && strings.Contains(text, "ingestion blocked"):
		v.Outcome = deliver.Rejected
	case r.Status == http.StatusTooManyRequests && strings.Contains(text, streamLimitPhrase):
		return verdict{Outcome: deliver.Stored, reason: streamLimited, lost: 1}
	case r.Status == http.StatusTooManyRequests && !retry429:
		v.Outcome = deliver.Rejected
	case v.Outcome != deliver.Refused:
	case strings.Contains(text, "couldn't parse labels"):
		v.Blame = deliver.OfSeries
	default:
		for _, p := range lineErrorPhrases {
			if n := strings.Count(text, p.text); n > 0 {
				return verdict{Outcome: deliver.Stored, reason: p.reason, lost: min(lines, parseIgnoredCount(text, n))}
			}
		}
		if slices.ContainsFunc(tenantErrorPhrases, func(w string) bool { return strings.Contains(text, w) }) {
			v.Outcome = deliver.Barred
		}
	}
	return v
}

// parseIgnoredCount returns how many lines a text says were not stored; else n.
func parseIgnoredCount(text string, n int) int {
	const prefix = "total ignored: "
	if i := strings.LastIndex(text, prefix); i >= 0 {
		_, _ = fmt.Sscanf(text[i+len(prefix):], "%d", &n) // n stays where there is no number
	}
	return n
}
