package deliver

import (
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/internal/testkit/long"
)

var stateNames = []string{"healthy", "warned", "queued", "unsure", "rejected", "contested"}

func TestPackageCommentHasTheTransitions(t *testing.T) {
	comment, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Join(strings.Fields(string(comment)), " ")

	for state, row := range transitions {
		want := []string{"//", stateNames[state]}
		for _, next := range row {
			if int(next) == state {
				want = append(want, "-")
			} else {
				want = append(want, stateNames[next])
			}
		}
		if !strings.Contains(text, strings.Join(want, " ")) {
			t.Errorf("doc.go lacks the row %q", want)
		}
	}
}

func TestDivertedStatesSurviveTheDisk(t *testing.T) {
	for state := queued; state < numSeriesStates; state++ {
		if lane := encodeState(state); decodeState(lane) != state || isMarker(lane) {
			t.Errorf("%s is stored as %d, which is read as %s", stateNames[state], lane, stateNames[decodeState(lane)])
		}
	}
}

// A trackerModel drives a seriesTracker as the lanes and the side queue do.
type trackerModel struct {
	seriesTracker
	buffer pieceBuffer
	random *rand.Rand
	now    time.Time
}

var modelRejections = []Answer{{Outcome: Refused}, {Outcome: Refused, Blame: OfSeries}, {Outcome: Refused, Blame: TooOld},
	{Outcome: Refused, Blame: OutOfOrder, Conflict: true}, {Outcome: Refused, Conflict: true}}

// sendNewPiece passes a piece of a random series through its lane.
func (m *trackerModel) sendNewPiece() {
	p := []Piece{{Series: m.random.Uint64N(5), Time: m.now.UnixMilli()}}
	s := &search{certain: m.random.IntN(2) == 0, uneven: m.random.IntN(2) == 0}

	switch diverted, _ := m.partitionDiverted(p); {
	case len(diverted) > 0:
		m.buffer.add(p)
	case m.random.IntN(3) == 0:
		m.deferPieces(p, s, m.now)
		m.buffer.add(p)
	case m.random.IntN(2) == 0:
		m.recordRejection(p[0].Series, modelRejections[m.random.IntN(len(modelRejections))], s, m.now)
	}
}

// retryOnce sends the due pieces, or the oldest piece of a contested series. A healthy receiver
// accepts them.
func (m *trackerModel) retryOnce(isHealthy bool) {
	p := m.listDue(m.buffer, 1, 100, m.now)
	if contested := m.listContested(m.buffer); len(p) == 0 && len(contested) > 0 {
		p = slices.Clone(contested[0][:1])
	}
	if len(p) == 0 {
		return
	}

	s := &search{certain: m.random.IntN(2) == 0}
	switch kind := m.random.IntN(4); {
	case isHealthy || kind == 0:
		s.accepted = [][]Piece{p}
	case kind == 1:
		s.rejected = []rejection{{p, modelRejections[m.random.IntN(len(modelRejections))]}}
	case kind == 2:
		s.failing = p
	default:
		s.unsettled = p
	}

	m.applySearch(p, s, m.now)
	if len(s.failing)+len(s.unsettled) == 0 {
		m.buffer.removeOldest(p)
	}
}

func (m *trackerModel) checkInvariants(t *testing.T, seed uint64) {
	t.Helper()
	diverted := 0
	for series, s := range m.series {
		if s.state.isDiverted() {
			diverted++
		}

		overtakes := s.waiting > 0 && !s.state.isDiverted()
		if s.waiting != len(m.buffer.series[series]) || overtakes || s.retryAt.Sub(m.now) > maxSeriesBackoff {
			t.Fatalf("seed %d: series %d has %d buffered pieces and the state %+v", seed, series, len(m.buffer.series[series]), *s)
		}
	}
	if diverted != m.numDiverted {
		t.Fatalf("seed %d: %d series are diverted, but %d are counted", seed, diverted, m.numDiverted)
	}
}

// After any results, no lane overtakes a waiting piece. Once the receiver is healthy, every series
// returns to its lane.
func TestSeriesStatesKeepTheOrderAndRecover(t *testing.T) {
	for seed := range long.Pick[uint64](200, 20_000) {
		m := &trackerModel{random: rand.New(rand.NewPCG(seed, 53)), now: time.Unix(1e9, 0)}
		m.series = map[uint64]*trackedSeries{}

		for range 200 {
			m.now = m.now.Add(time.Duration(1+m.random.IntN(5000)) * time.Millisecond)
			if m.random.IntN(2) == 0 {
				m.sendNewPiece()
			} else {
				m.retryOnce(false)
			}
			m.checkInvariants(t, seed)
		}

		m.now = m.now.Add(maxSeriesBackoff)
		for series := range uint64(5) {
			diverted, _ := m.partitionDiverted([]Piece{{Series: series, Time: m.now.UnixMilli()}})
			m.buffer.add(diverted)
		}
		for range 15 {
			m.retryOnce(true)
			m.checkInvariants(t, seed)
		}
		if m.hasDiverted() {
			t.Fatalf("seed %d: %d series stay diverted", seed, m.numDiverted)
		}
	}
}
