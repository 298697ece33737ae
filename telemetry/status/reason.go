package status

import "strings"

// DropReason describes why samples, profiles or lines were dropped. reason is a key of Dropped.
func (e Endpoint) DropReason(reason string) string {
	if code, isHTTP := strings.CutPrefix(reason, "http_"); isHTTP {
		return "the receiver answered HTTP " + code
	}

	descriptions := dropDescriptions
	if e.Unit == Lines {
		descriptions = lineDropDescriptions
	}
	if text, ok := descriptions[reason]; ok {
		return text
	}
	return strings.ReplaceAll(reason, "_", " ")
}

// Lines is the Unit of an endpoint for logs.
const Lines = "lines"

var dropDescriptions = map[string]string{
	"too_old":    "older than sample_age_limit, or than the receiver accepts",
	"log_full":   "the queue on disk was full",
	"unreadable": "damaged on disk",

	"invalid_tenant":   "their __tenant_id__ cannot be sent in a header",
	"too_many_tenants": "their tenant exceeded max_tenants",
}

var lineDropDescriptions = map[string]string{
	"too_old":             "older than the receiver accepts",
	"too_new":             "timestamped in the future",
	"too_far_behind":      "too far behind the newest line of their stream",
	"line_too_long":       "longer than the receiver accepts",
	"labels":              "the receiver rejects their labels",
	"structured_metadata": "the receiver rejects their metadata",
	"log_full":            "the queue on disk was full",
	"unreadable":          "damaged on disk",
}
