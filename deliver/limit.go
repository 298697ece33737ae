package deliver

import (
	"regexp"
	"strings"
)

// The code in limit*.go tells from the text of a response which limit of the receiver a request has exceeded.
//
// Receivers respond with 429 both to too many requests and to too many series. Only the first ends by
// waiting. A retry of the second would delay acceptable data for series that may never fit.

// A LimitScope is the data to which a limit applies.
type LimitScope uint8

// The scopes of limits.
const (
	TenantLimit     LimitScope = iota // all data has to wait; this includes unknown texts
	SeriesLimit                       // some series or streams are rejected, and the others are accepted
	StreamRateLimit                   // one stream has to wait
)

// phrases are in lower case. The first match wins.
var phrases = []struct {
	text  string
	scope LimitScope
}{
	{"tenant is above active series limit", TenantLimit}, // Thanos 0.42 rejects existing series too
	{"per stream rate limit", StreamRateLimit},           // Loki
	{"active stream limit", SeriesLimit},                 // Loki
	{"series limit", SeriesLimit},                        // Cortex 1.21, Mimir 3, Pyroscope, Amazon's service
	{"active series", SeriesLimit},                       // Mimir 3
	{"max-series", SeriesLimit},                          // Mimir 2
	{"max-active-series", SeriesLimit},                   // Mimir 3
	{"reached for usage group", SeriesLimit},             // Pyroscope
}

// FindLimitScope returns the scope of the limit that a response names.
func FindLimitScope(text string) LimitScope {
	text = RemoveQuotations(text)
	for _, p := range phrases {
		if strings.Contains(text, p.text) {
			return p.scope
		}
	}
	return TenantLimit
}

// quotation matches a series, which may be cut off, or a path with a query.
var quotation = regexp.MustCompile(`[\w:]*\{\w+=[^}]*|/\S*\?\S*`)

// RemoveQuotations returns a response in lower case, without the parts of the request that it repeats.
// These may contain any word.
func RemoveQuotations(text string) string {
	return quotation.ReplaceAllString(strings.ToLower(text), "")
}
