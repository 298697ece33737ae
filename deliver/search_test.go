package deliver

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/divvy-collector/divvy/internal/testkit/long"
)

// A fakeReceiver follows Prometheus' rules: it rejects pieces that are out of order or too old, and
// some series entirely. It accepts a duplicate of the newest piece of a series.
type fakeReceiver struct {
	partial    bool             // stores the valid part of a rejected request
	omitsBlame bool             // gives no cause for a rejection
	wrongBlame Blame            // reported instead of OfSeries, unless 0
	bad        map[uint64]bool  // series that are rejected
	poison     map[uint64]bool  // series that make it fail
	oldest     int64            // older pieces are rejected
	newest     map[uint64]int64 // of each series
	stored     map[uint64]map[int64]bool
	requests   int
}

func newFakeReceiver() *fakeReceiver {
	return &fakeReceiver{bad: map[uint64]bool{}, poison: map[uint64]bool{}, newest: map[uint64]int64{}, stored: map[uint64]map[int64]bool{}}
}

func (r *fakeReceiver) clone() *fakeReceiver {
	c := *r
	c.newest, c.stored = maps.Clone(r.newest), map[uint64]map[int64]bool{}
	for s, times := range r.stored {
		c.stored[s] = maps.Clone(times)
	}
	return &c
}

// checkPiece returns the response to a single piece.
func (r *fakeReceiver) checkPiece(p Piece) Answer {
	a := Answer{Outcome: Refused}
	switch newest, known := r.newest[p.Series]; {
	case r.poison[p.Series]:
		return Answer{Outcome: Failed}
	case r.bad[p.Series]:
		a.Blame = OfSeries
		if r.wrongBlame != 0 {
			a.Blame = r.wrongBlame
		}
	case p.Time < r.oldest:
		a.Blame = TooOld
	case known && p.Time < newest:
		a.Blame = OutOfOrder
	default:
		return Answer{}
	}
	if r.omitsBlame {
		a.Blame = Unnamed
	}
	return a
}

func (r *fakeReceiver) handleRequest(list []Piece) Answer {
	r.requests++
	var first Answer
	var good []Piece
	for _, p := range list { // checked against the state before the request
		if a := r.checkPiece(p); a.Outcome == Taken {
			good = append(good, p)
		} else if first.Outcome == Taken {
			first = a
		}
	}
	if first.Outcome == Taken || (r.partial && first.Outcome == Refused) {
		for _, p := range good {
			r.store(p)
		}
	}
	return first
}

func (r *fakeReceiver) store(p Piece) {
	if r.stored[p.Series] == nil {
		r.stored[p.Series] = map[int64]bool{}
	}
	r.stored[p.Series][p.Time] = true
	r.newest[p.Series] = max(r.newest[p.Series], p.Time)
}

// makePieces returns the pieces of series at times 1 to n, in the order of time.
func makePieces(series, n int) (list []Piece) {
	for t := range n {
		for s := range series {
			list = append(list, Piece{Series: uint64(s + 1), Time: int64(t + 1)})
		}
	}
	return list
}

// sendAndSearch sends list and searches for the rejected pieces.
func sendAndSearch(r *fakeReceiver, list []Piece, requests int) *search {
	s := &search{now: 1 << 40, send: r.handleRequest,
		shouldStop: func() bool { return r.requests > requests }, trySpend: func() bool { return true }}
	if r.partial {
		s.recordPossibleEnds(list) // as after a rejection
	}
	s.tryPieces(list)
	return s
}

// countMissing returns the number of pieces that r lacks, although before would have accepted them
// singly and in order.
func countMissing(before, r *fakeReceiver, list []Piece) (n int) {
	alone := before.clone()
	for _, p := range list {
		alone.handleRequest([]Piece{p})
	}
	for s, times := range alone.stored {
		for t := range times {
			if !r.stored[s][t] {
				n++
			}
		}
	}
	return n
}

// Every piece that is acceptable alone arrives, whether or not the receiver gives a cause for its
// rejections.
func TestSearchDeliversAllValidPieces(t *testing.T) {
	seeds := uint64(1000)
	if long.IsShort(t) {
		seeds = 200
	}
	for seed := range seeds {
		rnd := rand.New(rand.NewPCG(seed, 1))
		series, times := 1+rnd.IntN(60), 1+rnd.IntN(12)
		list := makePieces(series, times)
		r := newFakeReceiver()
		r.partial = rnd.IntN(2) == 0
		share := rnd.Float64() / 2
		for s := range series {
			r.bad[uint64(s+1)] = rnd.Float64() < share
		}
		switch rnd.IntN(5) {
		case 0: // an outage has outlasted the receiver's time window
			r.oldest = int64(rnd.IntN(times + 2))
		case 1: // the receiver has stored the first part, but the response was lost
			before := list[:rnd.IntN(times+1)*series]
			for _, p := range before {
				r.handleRequest([]Piece{p})
			}
		case 2: // some targets have moved to another node, which is ahead
			for s := range series {
				if s/10%3 == 0 {
					r.newest[uint64(s+1)] = 1000
				}
			}
		case 3:
			r.omitsBlame = true
		case 4: // the error for an invalid series is misleading
			r.wrongBlame = [...]Blame{TooOld, OutOfOrder, OfValue}[rnd.IntN(3)]
		}
		before := r.clone()
		s := sendAndSearch(r, list, 1<<30)
		if n := countMissing(before, r, list); n > 0 {
			t.Errorf("seed %d: %d of %d pieces are lost", seed, n, len(list))
		}
		if len(s.unsettled)+len(s.failing) > 0 {
			t.Errorf("seed %d: %d pieces are not settled", seed, len(s.unsettled)+len(s.failing))
		}
	}
}

// A stopped search keeps the unsettled pieces in order, and drops only rejected ones.
func TestStoppedSearchKeepsUnsettledPieces(t *testing.T) {
	for seed := range uint64(500) {
		rnd := rand.New(rand.NewPCG(seed, 2))
		list := makePieces(1+rnd.IntN(60), 1+rnd.IntN(8))
		r := newFakeReceiver()
		r.partial = seed%2 == 0
		for s := range 60 {
			r.bad[uint64(s+1)] = rnd.IntN(3) == 0
			r.poison[uint64(s+1)] = rnd.IntN(10) == 0
		}
		before := r.clone()
		left := list
		for round := 0; len(left) > 0 && round < 1000; round++ {
			s := sendAndSearch(r, left, r.requests+rnd.IntN(20))
			for _, q := range s.failing {
				if !r.poison[q.Series] {
					t.Fatalf("seed %d: series %d is wrongly marked as failing", seed, q.Series)
				}
			}
			left = s.unsettled
			if !slices.IsSortedFunc(left, func(a, b Piece) int {
				if a.Series != b.Series {
					return 0
				}
				return cmp.Compare(a.Time, b.Time)
			}) {
				t.Fatalf("seed %d: the unsettled pieces are out of order", seed)
			}
		}
		if n := countMissing(before, r, list); n > 0 || len(left) > 0 {
			t.Errorf("seed %d: %d pieces are lost and %d left", seed, n, len(left))
		}
	}
}

// A search costs few requests if few pieces are rejected, or all for the same reason.
func TestSearchIsCheap(t *testing.T) {
	f := func(name string, maxRequests int, list []Piece, edit func(r *fakeReceiver)) {
		t.Helper()
		r := newFakeReceiver()
		edit(r)
		sendAndSearch(r, list, 1<<30)
		t.Logf("%s: %d requests", name, r.requests)
		if r.requests > maxRequests {
			t.Errorf("%s: %d requests; want at most %d", name, r.requests, maxRequests)
		}
	}
	f("one bad series of 2,000", 25, makePieces(2000, 1), func(r *fakeReceiver) { r.bad[777] = true })
	f("one bad series in a backlog", 20, makePieces(50, 40), func(r *fakeReceiver) { r.bad[7] = true })
	f("a fifth of 1,000", 1100, makePieces(1000, 1), func(r *fakeReceiver) {
		for i := range 200 {
			r.bad[uint64(5*i+1)] = true
		}
	})
	f("half of a backlog is too old", 150, makePieces(50, 40), func(r *fakeReceiver) { r.oldest = 20 })
	f("all was stored before", 200, makePieces(50, 40), func(r *fakeReceiver) {
		for _, p := range makePieces(50, 40) {
			r.store(p)
		}
	})
	f("all was stored before, by a receiver that stores the good part", 300, makePieces(50, 40), func(r *fakeReceiver) {
		r.partial = true
		r.bad[7] = true
	})
}

// After lost responses, the stored data of a series ends with one of the affected requests. Finding
// that request is cheap, regardless of the backlog.
func TestPossibleEndsShortenSearchAfterLostResponses(t *testing.T) {
	for seed := range uint64(300) {
		rnd := rand.New(rand.NewPCG(seed, 3))
		series, times := 1+rnd.IntN(5), 300
		list, r := makePieces(series, times), newFakeReceiver()
		s := &search{now: 1 << 40, send: r.handleRequest, ends: map[uint64][]int64{},
			shouldStop: func() bool { return false }, trySpend: func() bool { return true }}
		for i := range series {
			of, end := uint64(i+1), int64(0)
			for n := rnd.IntN(4); len(s.ends[of]) < n; {
				end += 1 + rnd.Int64N(60)
				s.ends[of] = append(s.ends[of], end)
			}
			if reached := rnd.IntN(len(s.ends[of]) + 1); reached > 0 {
				for at := range s.ends[of][reached-1] {
					r.store(Piece{Series: of, Time: at + 1})
				}
			}
		}
		s.tryPieces(list)
		for of, has := range r.stored {
			if len(has) != times {
				t.Errorf("seed %d: series %d has %d of %d pieces", seed, of, len(has), times)
			}
		}
		if maxRequests := 20 * series; r.requests > maxRequests {
			t.Errorf("seed %d: %d requests for %d series; want at most %d", seed, r.requests, series, maxRequests)
		}
	}
}

// Series that the search cannot send stay unsettled, including their older pieces.
func TestSettleByNewestKeepsUnsentPieces(t *testing.T) {
	r := newFakeReceiver()
	s := &search{send: r.handleRequest, shouldStop: func() bool { return r.requests > 0 }, trySpend: func() bool { return true }}
	r.bad[1] = true
	list := makePieces(3, 4)
	s.settleByNewest(list)
	n := len(s.unsettled) + len(s.alreadyStored) + s.numAccepted
	for _, r := range s.rejected {
		n += len(r.pieces)
	}
	if n != len(list) || len(s.unsettled) == 0 {
		t.Errorf("%d of %d pieces are accounted for, %d are left", n, len(list), len(s.unsettled))
	}
	if !slices.IsSortedFunc(s.unsettled, func(a, b Piece) int { return cmp.Compare(a.Time, b.Time) }) {
		t.Error("the unsettled pieces are out of order")
	}
}
