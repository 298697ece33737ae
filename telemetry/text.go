package telemetry

import "strings"

// MaxLabelBytes is the limit of a label's name or value. Prometheus' labels panic at 16 MiB.
const MaxLabelBytes = 8 << 20

// Text returns s as the value of a label: invalid UTF-8 is replaced by U+FFFD, and s is cut at
// MaxLabelBytes. Names of files, hosts and jobs may be any bytes, while receivers reject a series
// with such a label, and the metrics library panics. So every text from outside passes here before
// it becomes a label, of a target or of a metric.
func Text(s string) string {
	if s = strings.ToValidUTF8(s, "\uFFFD"); len(s) > MaxLabelBytes {
		return strings.ToValidUTF8(s[:MaxLabelBytes], "")
	}
	return s
}
