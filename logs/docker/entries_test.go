package docker

import (
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
)

// Lines of one second get distinct times, and the same ones after a restart at any line.
func TestLinesWithCoarseTimesStayDistinct(t *testing.T) {
	const second = int64(1767225600e9)
	lines := []batchLine{{time: second}, {time: second}, {time: second, stream: 1}, {time: second}, {time: second, stream: 1}, {time: second + 1e9}}
	f := func(stderrLabel string, want ...int64) {
		t.Helper()
		target := &Target{Streams: [numStreams]*logs.Stream{
			{Labels: labels.FromStrings("of", "stdout")}, {Labels: labels.FromStrings("of", stderrLabel)},
		}}
		for restart := range lines {
			before := newProgress("id", position{})
			before.markAccepted(&batch{lines: lines[:restart]})
			reader := &follower{progress: newProgress("id", before.safePosition())}
			reader.target.Store(target)
			var got []int64
			for _, e := range reader.appendEntries(&batch{lines: lines[restart:]}, nil) {
				got = append(got, e.Time-second)
			}
			if !slices.Equal(got, want[restart:]) {
				t.Errorf("restart at line %d: got offsets %d; want %d", restart, got, want[restart:])
			}
		}
	}
	f("stderr", 0, 1, 0, 2, 1, 1e9)
	f("stdout", 0, 2, 1, 4, 3, 1e9)

	// Precise times are not changed.
	lines = []batchLine{{time: second + 7}, {time: second + 7}, {time: second + 7, stream: 1}}
	f("stdout", 7, 7, 7)
}
