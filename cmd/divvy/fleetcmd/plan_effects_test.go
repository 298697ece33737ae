package fleetcmd

import (
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/try/plan"
)

func TestKnownRenamingIsNotCalledUnknown(t *testing.T) {
	var out strings.Builder
	showSeries(printer{w: &out}, plan.Plan{
		Renamed:    []plan.SeriesDrop{{}},
		Uncomputed: []plan.Uncomputed{{Units: []string{plan.Series}}},
	})

	if got := out.String(); strings.Count(got, "Series:") != 1 || !strings.Contains(got, "further effects") {
		t.Error(got)
	}
}

func TestReplacedStreamsAreAWarning(t *testing.T) {
	for lost, want := range []bool{false, true} {
		var out strings.Builder
		showItemEffect(printer{w: &out}, plan.ItemEffect{Modified: 9, Streams: &plan.StreamCounts{Lost: int64(lost)}})
		if strings.Contains(out.String(), "  ! ") != want {
			t.Error(out.String())
		}
	}
}
