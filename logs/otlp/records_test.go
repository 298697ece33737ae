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
