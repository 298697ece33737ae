package deliver

import (
	"testing"
	"time"
)

// A series has two waiting pieces, and the first is rejected in a request with other series. If the
// receiver has stored the valid part, a new piece that overtook the second one would make it obsolete.
func TestNewPieceWaitsForUntriedOnesAfterAPartialWrite(t *testing.T) {
	f := func(isPartial bool, wantUntried, wantOvertaking int) {
		t.Helper()
		tracker := seriesTracker{states: map[uint64]*seriesState{
			1: {diverted: true, waiting: 2, conflict: seriesConflict{suspected: true, untried: true, rejected: 15}},
		}}
		first, response := []Piece{{Series: 1, Time: 10}}, Answer{Outcome: Refused, Blame: OutOfOrder, Conflict: true, Partial: isPartial}
		tracker.settleExamined(first, &search{rejected: []rejection{{first, response}}}, seriesOf(first), time.UnixMilli(25))
		var buffer pieceBuffer
		buffer.add([]Piece{{Series: 1, Time: 20}})
		_, untried := tracker.listUntried(buffer, 10)
		overtaking, _ := tracker.partitionSuspected([]Piece{{Series: 1, Time: 30}})
		if len(untried) != wantUntried || len(overtaking) != wantOvertaking {
			t.Errorf("partial %t: %d pieces are still tried and %d overtake them; want %d and %d",
				isPartial, len(untried), len(overtaking), wantUntried, wantOvertaking)
		}
	}
	f(true, 1, 0)
	f(false, 0, 1)
}
