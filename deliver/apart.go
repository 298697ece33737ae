package deliver

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/queue"
)

// apart holds series that the receiver refuses again and again, or that make it fail,
// so that they do not hold up the others. What comes of them is kept in a log of its
// own, beside the endpoint's, and asked for now and then, as far as the budget goes.
//
//	lane ─divert─► log ─► held ─ask─► taken: the series is well again
//	                                  refused alone: given up; the series stays here
//
// The log's own cursor cannot pass a series that waits for long. So what is settled
// behind it is written down as well: the next process does not ask for it again.
//
// Invariant: while anything of a series is here, nothing of it is sent by a lane, except
// to find the end of a conflict (conflicts_series.go).
type apart struct {
	marks
	e      *Endpoint
	budget budget

	dir     string
	opening sync.Mutex
	log     atomic.Pointer[queue.Log] // nil until it is needed
	opened  chan struct{}             // closed when log is set

	diverting sync.RWMutex // held for reading while pieces are on their way to the log
	dropped   int64        // records that the log has lost to its cap, as far as marks know it

	free    int           // requests that series may take now that were never refused
	compact time.Time     // when the log was last written anew
	retry   time.Time     // when to ask again although nobody answers
	held    held          // what was read from log and is not settled; run's alone
	arrived chan struct{} // signal: pieces were set apart that may be of a suspected series
	last    chan struct{} // closed when everything is to be asked for once more
	asked   chan struct{} // closed when that is done

	ctx            context.Context // of run
	stop           func()
	beginLastRound func() // closes last
}

const (
	apartBytes  = 64 << 20 // cap of the log
	maxHeld     = 50_000   // pieces that are in memory at a time
	apartBudget = 30       // requests

	// apartPerTaken is the requests that come back for each accepted one. With the refunds, series
	// that are always rejected add less than half to the number of requests.
	apartPerTaken = 0.2

	// perInherited is how many requests there are in addition for each series that an earlier
	// process has left here: it takes some to find out how far it has sent them.
	perInherited = 4

	// While draining everything is asked for once more.
	lastBudget  = 500 // requests
	lastTimeout = 10 * time.Second

	// apartSuffix is that of the log's directory. No endpoint has a name with a dot.
	apartSuffix = ".apart"
)

// Lanes of the log say why a series is here, so that the next process knows it.
const (
	struckLane   = 1 << iota // the receiver has refused something of it
	unsureLane               // the receiver may have more of it than we know
	rivalLane                // somebody else writes it, too: much of it was out of order
	noteLane                 // the piece is no piece to send, but a note
	conflictLane             // it may be in conflict: see conflicts_examine.go
	suspectLane              // the examination has shown a second writer

	settledLane = noteLane              // what there is of the series up to this piece is settled
	askedLane   = noteLane | struckLane // the series was sent up to this piece
)

func (x *apart) init(e *Endpoint) {
	x.e, x.dir = e, e.cfg.Dir(e.cfg.Root)+apartSuffix
	x.of, x.started = map[uint64]*mark{}, time.Now().UnixMilli()
	x.last, x.asked, x.opened = make(chan struct{}), make(chan struct{}), make(chan struct{})
	x.arrived = make(chan struct{}, 1)
	x.budget.full = apartBudget
	x.ctx, x.stop = context.WithCancel(context.Background())
	x.beginLastRound = sync.OnceFunc(func() { close(x.last) })
}

// take sets the series of p apart, with p, which s has not settled.
func (x *apart) take(p []Piece, s *search) {
	if len(p) > 0 {
		x.set(p, s, time.Now())
		x.divert(p)
		x.noteEnds(p, s.ends)
	}
}

// divert keeps the pieces of p whose series are set apart, and returns the others.
func (x *apart) divert(p []Piece) (others []Piece) { return x.divertTried(p, false) }

// divertTried is like divert. tried is true if p was rejected with a conflict.
func (x *apart) divertTried(p []Piece, tried bool) (others []Piece) {
	x.diverting.RLock()
	defer x.diverting.RUnlock()
	mine, others := x.divide(p, tried)
	if x.keep(mine); len(mine) > 0 && x.mayHaveSuspects() {
		signal(x.arrived)
	}
	return others
}

// run sends the waiting pieces until stop or beginLastRound is called.
func (x *apart) run(s *supervise.Supervisor) {
	ctx := supervise.NewContext(x.ctx, s)
	defer close(x.asked)
	look := time.NewTicker(firstAsk)
	defer look.Stop()
	for {
		select {
		case now := <-look.C:
			if x.any() {
				x.resolveConflicts(ctx)
				x.ask(ctx, time.Now())
				x.renew(now)
				x.forget(now)
			}
			x.read() // notes would count as waiting items until they are read
		case <-x.arrived:
			if x.resolveConflicts(ctx) {
				x.ask(ctx, time.Now())
			}
		case <-x.last:
			x.read()
			x.budget.renew(lastBudget)
			ctx, cancel := context.WithTimeout(ctx, lastTimeout)
			defer cancel()
			x.ask(ctx, time.Now().Add(lastAsk))
			return
		case <-ctx.Done():
			return
		}
	}
}

// resolveConflicts settles the waiting pieces of series with a second writer, as far as that is
// possible without the budget. It reports whether some series may be due now.
func (x *apart) resolveConflicts(ctx context.Context) bool {
	for x.read(); x.evictConflicts(); {
		x.read()
	}
	examined := x.examineConflicts(ctx)
	return x.probeSuspects(ctx) || examined
}

// maintain syncs the log from its creation until ctx is done.
func (x *apart) maintain(ctx context.Context) {
	select {
	case <-x.opened:
		x.log.Load().Run(ctx)
	case <-ctx.Done():
	}
}

// ask sends what is held and due at a time, as far as the budget goes: one series, and
// more at a time as long as they are taken, for what was refused for one reason is often
// taken again at one time.
func (x *apart) ask(ctx context.Context, now time.Time) {
	if x.e.Failures() > 0 && now.Before(x.retry) {
		return // the lanes notice first when the receiver is back
	}
	x.free, x.candidates = freeAsks, nil
	for series := 1; ; {
		switch x.askFor(ctx, series, now) {
		case nil:
			series *= 2
		case errSomeLeft:
			series = max(1, series/4)
		default:
			return
		}
	}
}

var (
	errNothingDue = errors.New("nothing is due, or the budget is spent")
	errAway       = errors.New("nobody answers")
	errSomeLeft   = errors.New("some of it was not taken")
)

// mayAsk takes a request for p from what there is for series that were never refused, or
// from the budget.
func (x *apart) mayAsk(p []Piece) bool {
	if x.free > 0 && x.innocent(p) {
		x.free--
		return true
	}
	return x.budget.spend(time.Now())
}

// askFor sends what is due at a time, of so many series.
func (x *apart) askFor(ctx context.Context, series int, now time.Time) error {
	p := x.due(x.held, series, x.e.limit(), now)
	if len(p) == 0 || ctx.Err() != nil || !x.mayAsk(p) {
		return errNothingDue
	}
	s, err := x.resolve(ctx, p)
	if len(s.good) > 0 || len(p)-len(s.left)-len(s.failing) >= worthwhile {
		x.budget.refund()
	}
	x.settle(p, s, time.Now())
	x.held.drop(p)
	x.giveBack(p, append(s.left, s.failing...))
	for _, r := range s.refused {
		if r.answer.Conflict { // the budget alone cannot keep up with its new pieces
			x.requestExamination(r.pieces)
		}
	}
	if err == nil && len(s.left)+len(s.failing)+len(s.refused) > 0 {
		return errSomeLeft
	}
	return err
}

const (
	freeAsks   = 200 // requests at a time for series that were never refused
	turn       = 8   // requests that a series may take before it is the turn of the next
	worthwhile = 100 // pieces that make up for a request if it settles them, taken or not
)

// resolve sends p. If that is refused, and p is of a single series, it finds out what of it
// the receiver takes.
func (x *apart) resolve(ctx context.Context, p []Piece) (*search, error) {
	s := &search{now: time.Now().UnixMilli(), behind: x.behind(p), ends: x.ends(p), isolate: x.e.newIsolator()}
	spent := 0
	s.ask = func(q []Piece) Answer {
		x.noteAsked(q)
		return x.e.insist(ctx, s, q)
	}
	s.stop = func() bool { return ctx.Err() != nil || spent >= turn }
	s.spend = func() bool {
		spent++
		return x.budget.spend(time.Now())
	}
	a, one := s.ask(p), oneSeries(p)
	mute := a.Outcome == Failed || a.Outcome == TooLarge // about p, or about everything
	switch {
	case a.Unheard, a.RetryAfter > 0, a.Outcome == Barred, mute && one && !x.e.health.takes() && !(a.Broken && s.isolate != nil):
		s.left = p
		x.retry = time.Now().Add(longestProbe)
		return s, errAway
	case a.Outcome != Taken && !one:
		s.left, s.unasked = p, p
	default:
		if a.Outcome == Refused {
			s.mayHave(p) // it may have stored the good part
		}
		s.settle(p, a)
	}
	x.e.giveUp(s)
	return s, nil
}
