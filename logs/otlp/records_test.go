package otlp

import (
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
)

func TestLinesWithLongLabelsAreSplit(t *testing.T) {
	f := func(labelBytes int, want ...int) {
		t.Helper()
		stream := &logs.Stream{Labels: labels.FromStrings("a", strings.Repeat("x", labelBytes))}

		var got []int
		for _, part := range SplitLines(slices.Repeat([]logs.Entry{{Stream: stream}}, 20)) {
			got = append(got, len(part))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%d bytes of labels: parts of %v lines; want %v", labelBytes, got, want)
		}
	}
	f(100, 20)
	f(1<<20, 8, 8, 4)
}

func TestMetadataDoesNotOverwriteALabel(t *testing.T) {
	e := logs.Entry{Stream: &logs.Stream{Labels: labels.FromStrings("a", "label")}, Meta: labels.FromStrings("a", "meta")}
	got := Records([]logs.Entry{e}, 1).ResourceLogs().At(0).ScopeLogs().At(0).LogRecords().At(0).Attributes().AsRaw()
	if got["a"] != "label" || got["exported_a"] != "meta" {
		t.Errorf("got %v; want both values", got)
	}
}
