// Package receivers is what real receivers of Prometheus remote write do with a
// request, for tests of what sends them:
//
//	request ─► fault of a gateway ─► refusals, series limit ─► Store ─► answer of the Kind
//	   │                                                         │
//	   └──────────────► Book: offered, written, owed ◄───────────┘
//
// A Kind (kinds.go, the one place that knows texts and statuses) is Prometheus,
// Mimir, Cortex, Amazon's service or Thanos. A Receiver is one of them with its
// memory. It is used in three ways: Write takes decoded points, Answer does so
// for a test that has an HTTP server of its own, and Serve listens on loopback.
// Samples are kept in memory by the rules of Prometheus' database, or in that
// database itself: see the package prom, which is apart because it is heavy.
//
// A sender's test that has a server of its own uses it so:
//
//	m := receivers.New(receivers.Config{Kind: receivers.Mimir})
//	server.answer = func(w http.ResponseWriter, r request) { m.Answer(w, r.header, r.points) }
//	…
//	if missing := m.Missing(); len(missing) > 0 { … }
//
// Invariant: a sample is owed if the receiver would have taken it, had it come
// alone and in order. What else was in its request, what got lost on the way and
// what came before it never excuse that it is missing.
//
// It does not query, compact or forget, and it takes one request at a time.
package receivers

import (
	"sync"
	"time"

	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// A Point is a sample, a histogram or an exemplar of a series.
type Point = sinktest.Point

// Config says what a Receiver is. The zero Config is a Prometheus that refuses
// nothing but what its order and its window forbid.
type Config struct {
	Kind     Kind          // zero: Prometheus
	Store    Store         // zero: memory, with Window
	Window   time.Duration // a sample that is older than the newest one by more is refused; 0: an hour
	Busy     bool          // others write too: the newest sample is always of now
	Series   int           // how many series there is room for; 0: any number
	Speaks   int           // the only version of remote write that it knows; 0: both
	Refusals []Refusal     // see Refuse
}

// A Refusal is a set of series that the receiver does not take.
type Refusal struct {
	Series func(series string) bool // which ones, by the text of their labels
	Cause  Cause                    // zero: what is usual for the Kind; see also Crash
	From   time.Time                // when it begins, by the receiver's clock; zero: it always was
	Until  time.Time                // when it ends; zero: never
}

// A Request is what a receiver decodes.
type Request struct {
	Points  []Point
	Version int // of remote write: 1 or 2
	Bytes   int // length of the body; 0: unknown, and never too large
}

// A Reply is the answer to a Request.
type Reply struct {
	Status     int // 0: the connection breaks without an answer
	Text       string
	RetryAfter time.Duration // 0: not said
	Written    Written       // told to a sender of version 2
}

// Written says how much of a request was written.
type Written struct{ Samples, Histograms, Exemplars int }

// OK reports whether all of the request was taken.
func (r Reply) OK() bool { return r.Status/100 == 2 }

// A Receiver takes requests as its Kind does, and books them. Any number of
// goroutines may use it at the same time.
type Receiver struct {
	cfg Config

	mu            sync.Mutex // guards what follows; held while a request is written
	fault         Fault
	faultRequests int // requests that came while fault was set
	rejections    []*rejectionState
	ledger        ledger
}

// New returns a receiver that has nothing yet. Its store, if cfg has one, stays the
// caller's to close.
func New(cfg Config) *Receiver {
	if cfg.Kind.Name == "" {
		cfg.Kind = Prometheus
	}
	if cfg.Window == 0 {
		cfg.Window = time.Hour
	}
	if cfg.Store == nil {
		cfg.Store = newHead(cfg.Window)
	}
	r := &Receiver{cfg: cfg, ledger: newLedger()}
	for _, f := range cfg.Refusals {
		r.Refuse(f)
	}
	return r
}

// Refuse adds a refusal.
func (r *Receiver) Refuse(f Refusal) {
	if f.Cause == "" {
		f.Cause = r.cfg.Kind.defaultCause
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rejections = append(r.rejections, &rejectionState{Refusal: f})
}

// SetFault replaces what the gateway before the receiver does.
func (r *Receiver) SetFault(f Fault) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fault, r.faultRequests = f, 0
}

// Write takes a request, or what of it the receiver takes, and answers.
func (r *Receiver) Write(req Request) Reply {
	f := r.startRequest(req)
	time.Sleep(f.Delay)
	switch {
	case r.cfg.Speaks != 0 && r.cfg.Speaks != req.Version:
		return r.countResponse(unsupportedVersion[r.cfg.Speaks])
	case f.MaxBytes > 0 && req.Bytes > f.MaxBytes:
		return r.countResponse(tooLarge)
	case f.overridesResponse() && !f.Lost:
		return r.countResponse(f.reply())
	}
	reply := r.writePoints(req)
	if f.Lost {
		reply = f.reply()
	}
	return r.countResponse(reply)
}

// startRequest books what is offered and returns the fault that the request meets.
func (r *Receiver) startRequest(req Request) Fault {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ledger.recordRequest(time.Now(), req.Points)
	r.faultRequests++
	if r.fault.Every > 1 && r.faultRequests%r.fault.Every != 0 {
		return Fault{Delay: r.fault.Delay, MaxBytes: r.fault.MaxBytes}
	}
	return r.fault
}

func (r *Receiver) countResponse(reply Reply) Reply {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ledger.responses[reply.Status]++
	return reply
}

// writePoints writes what the receiver takes of a request.
func (r *Receiver) writePoints(req Request) Reply {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	r.advanceTime(now)
	result := writeResult{kind: r.cfg.Kind, version: req.Version}
	var accepted []Point
	for _, p := range req.Points {
		err := r.checkPoint(p, now)
		if err == nil {
			err = r.cfg.Store.Append(p)
		}
		if err == nil {
			accepted = append(accepted, p)
			result.written.countPoint(p)
			r.ledger.admitSeries(p.Series)
		} else if result.rejectPoint(p, err); result.needsRollback() {
			r.cfg.Store.Rollback()
			return result.buildReply()
		}
	}
	if err := r.cfg.Store.Commit(); err != nil {
		return Reply{Status: 500, Text: err.Error()}
	}
	r.ledger.recordCommit(accepted)
	return result.buildReply()
}

// advanceTime does what time asks for before a request is written: refusals begin, and
// others write, too.
func (r *Receiver) advanceTime(now time.Time) {
	for _, f := range r.rejections {
		if !f.started && !now.Before(f.From) && (f.Until.IsZero() || now.Before(f.Until)) {
			f.started, f.newestAtStart = true, r.ledger.newestTimes(f.Series)
		}
	}
	if r.cfg.Busy {
		r.cfg.Store.Append(Point{Series: `{__name__="up", job="receiver"}`, T: now.UnixMilli(), V: 1})
		r.cfg.Store.Commit()
		r.ledger.setMinTime(now.Add(-r.cfg.Window).UnixMilli())
	}
}

// checkPoint returns why a point is refused before the store sees it, or nil.
func (r *Receiver) checkPoint(p Point, now time.Time) error {
	for _, f := range r.rejections {
		if f.isActive(now) && f.Series(p.Series) {
			return f.Cause
		}
	}
	if r.isAtSeriesLimit() && !r.ledger.admitted[p.Series] {
		return NoRoom
	}
	return nil
}

func (r *Receiver) isAtSeriesLimit() bool {
	return r.cfg.Series > 0 && len(r.ledger.admitted) >= r.cfg.Series
}

func (w *Written) countPoint(p Point) {
	switch {
	case p.Exemplar != "":
		w.Exemplars++
	case p.H != nil || p.FH != nil:
		w.Histograms++
	default:
		w.Samples++
	}
}
