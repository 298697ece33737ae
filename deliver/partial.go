package deliver

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// partialTexts occur in errors after which the receiver has stored the rest of the request. Each was
// checked against the source of the named version.
var partialTexts = []string{
	// Mimir 3.0. Its IDs for whole requests begin with "distributor-", "tenant-" or "ingester-".
	"err-mimir-max-", "err-mimir-sample-", "err-mimir-label", "err-mimir-duplicate-label", "err-mimir-metric-name",
	"err-mimir-missing-metric-name", "err-mimir-too-far-", "err-mimir-exemplar-", "err-mimir-native-histogram",
	"err-mimir-invalid-native-histogram", "err-mimir-not-reducible",

	// The same, if a long text is cut before its ID.
	"received a series", "received a native histogram", "failed pushing to ingester",

	// The distributor of Cortex 1.21.
	"label name too long", "label value too long for metric", "series has too many labels", "labels size bytes exceeded",
	"sample invalid label", "duplicate label name: ", "sample missing metric name", "sample invalid metric name",
	"labels not sorted", "timestamp too old: ", "timestamp too new: ", "native histogram bucket count exceeded",
	"native histogram sample size bytes exceeded", "invalid native histogram", "exemplar missing ", "exemplar combined labelset",

	// The ingester of Cortex 1.21.
	"per-user series limit", "per-metric series limit", "per-labelset series limit", "native histogram series limit",
	". timestamp=", ". series=",
}

// partialThanos matches the texts with which Thanos 0.32 to 0.42 rejects a part of a request.
var partialThanos = regexp.MustCompile(`add \d+ (samples|series|exemplars): |remote write: data already exists`)

// HasStoredValidSamples reports whether a rejection of metrics, in any protocol, shows that the receiver
// has stored the rest of the request.
func HasStoredValidSamples(status int, text string) bool {
	isThanos := status == http.StatusConflict && partialThanos.MatchString(text)
	return isThanos || slices.ContainsFunc(partialTexts, func(part string) bool { return strings.Contains(text, part) })
}
