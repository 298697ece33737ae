package telemetry

import "strings"

// MaxLabelBytes is the limit of a label's name or value. Prometheus' labels panic at 16 MiB.
const MaxLabelBytes = 8 << 20

// Text returns s as a valid label value: invalid UTF-8 is replaced by U+FFFD, and s is truncated to
// MaxLabelBytes. Names of files, hosts and jobs may contain any bytes, but invalid labels make
// receivers reject the series and the metrics library panic. So all external text must pass through
// Text before it becomes a label of a target or a metric.
func Text(s string) string {
	s = strings.ToValidUTF8(s, "\uFFFD")
	if len(s) > MaxLabelBytes {
		return strings.ToValidUTF8(s[:MaxLabelBytes], "")
	}
	return s
}
