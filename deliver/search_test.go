package deliver

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// A strictReceiver stores a request whole or not at all, and only in order.
type strictReceiver struct {
	isInvalid func(Piece) bool

	mu       sync.Mutex
	newest   map[uint64]int64
	stored   map[int]bool // by index
	requests int
}

func newStrictReceiver(isInvalid func(Piece) bool) *strictReceiver {
	return &strictReceiver{isInvalid: isInvalid, newest: map[uint64]int64{}, stored: map[int]bool{}}
}

const testLatency = 50 * time.Millisecond

func (r *strictReceiver) send(p []Piece, _ Answer) result {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.requests++
	sent := result{pieces: p, elapsed: testLatency}
	if slices.ContainsFunc(p, func(q Piece) bool { return r.isInvalid(q) || q.Time < r.newest[q.Series] }) {
		sent.Answer = Answer{Outcome: Refused, Blame: OutOfOrder}
		return sent
	}

	for _, q := range p {
		r.newest[q.Series] = q.Time
		r.stored[q.index] = true
	}
	return sent
}

// deliver sends p, and searches it within a full budget. It returns the valid pieces that are missing.
func (r *strictReceiver) deliver(p []Piece, j job, lost bool) (missing []Piece) {
	var b budget
	s := &search{
		mixed:   loadMixedState(vfs.NewMem(), mixedFile),
		send:    r.send,
		spend:   func(n int, p priority) int { return b.spend(n, p, maxBudget, time.Time{}) },
		latency: testLatency,
		resent:  j.resent,
		working: map[uint64]bool{},
		alone:   map[uint64]Blame{},
	}

	if first := r.send(p, Answer{}); !first.isAccepted() {
		s.run(rejection{pieces: p, response: first.Answer, lost: lost}, j)
	}
	missing, _ = partition(p, func(q Piece) bool { return !r.stored[q.index] && !r.isInvalid(q) })
	return missing
}

// newScrapes returns the pieces of some scrapes of several targets.
func newScrapes(scrapes, targets, series int) (p []Piece) {
	for at := range scrapes {
		for n := range targets * series {
			p = append(p, Piece{Series: uint64(n), Group: uint64(n / series), Family: uint64(n / 10), Time: int64(at), index: len(p)})
		}
	}
	return p
}

// A killed process has delivered the start of the request, and some series have a second writer.
func TestSearchDeliversAllValidPieces(t *testing.T) {
	for seed := range testenv.Pick[uint64](200, 5000) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		p := newScrapes(1+rnd.IntN(6), 1+rnd.IntN(4), 1+rnd.IntN(100))

		invalid := map[uint64]bool{}
		for range rnd.IntN(1 + countSeries(p)/5) {
			invalid[p[rnd.IntN(len(p))].Series] = true
		}
		r := newStrictReceiver(func(q Piece) bool { return invalid[q.Series] })

		j := job{resent: rnd.IntN(2) == 0}
		if j.resent {
			_, valid := partition(p[:rnd.IntN(len(p))], r.isInvalid)
			r.send(valid, Answer{})
		}

		if missing := r.deliver(p, j, false); len(missing) > 0 {
			t.Errorf("seed %d: %d of %d pieces are missing, the first is %+v", seed, len(missing), len(p), missing[0])
		}
	}
}

func TestSearchIsCheap(t *testing.T) {
	f := func(name string, p []Piece, lost bool, isInvalid func(Piece) bool, maxRequests int) {
		t.Helper()
		r := newStrictReceiver(isInvalid)
		if lost {
			r.send(p, Answer{})
		}

		if missing := r.deliver(p, job{}, lost); len(missing) > 0 || r.requests > maxRequests {
			t.Errorf("%s: %d pieces are missing after %d requests, want at most %d", name, len(missing), r.requests, maxRequests)
		}
	}

	f("one series", newScrapes(1, 2, 1000), false, func(q Piece) bool { return q.Series == 777 }, 33)
	f("one target", newScrapes(1, 2, 1000), false, func(q Piece) bool { return q.Group == 1 }, 45)
	f("a lost response", newScrapes(40, 5, 10), true, func(Piece) bool { return false }, 7)
}

func TestDoubtfulSearchesLeaveABudgetForOthers(t *testing.T) {
	var b budget
	now := time.Now()
	f := func(p priority, want int) {
		t.Helper()
		if got := b.spend(1000, p, 1000, now); got != want {
			t.Errorf("priority %d gets %d requests, want %d", p, got, want)
		}
	}

	f(doubtful, 250)
	f(doubtful, 0)
	f(promising, 150)
	f(mixed, 600)

	now = now.Add(time.Minute)
	f(doubtful, 0)
	f(mixed, 750)
}
