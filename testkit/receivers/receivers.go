// Package receivers models real Prometheus remote write receivers, for testing senders:
//
//	request ─► gateway fault ─► rejection rules, series limit ─► Store ─► response of the Kind
//	   │                                                         │
//	   └───────────► ledger: offered, written, expected ◄────────┘
//
// A Kind is Prometheus, Mimir, Cortex, Amazon's service or Thanos; all their texts and statuses are
// in kinds.go. A Receiver is a stateful instance of a Kind. A test can pass it decoded points
// (Write), call it from its own HTTP handler, or serve it on loopback (Serve). Samples are stored
// in memory by the rules of the Prometheus TSDB, or in the TSDB itself: see package prom, which is
// separate because of its large dependencies.
//
// A test with its own server uses a Receiver like this:
//
//	m := receivers.New(receivers.Config{Kind: receivers.Mimir})
//	server.answer = func(w http.ResponseWriter, r request) { m.Respond(w, r.header, r.points) }
//	…
//	if missing := m.Missing(); len(missing) > 0 { … }
//
// Invariant: a sample is expected if the receiver would have accepted it alone and in order. Other
// points in its request, failures in transit and earlier requests never excuse its loss.
//
// A Receiver has no queries, compaction or retention, and writes one request at a time.
package receivers

import (
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// A Point is a sample, a histogram or an exemplar of a series.
type Point = sinktest.Point

// Config configures a Receiver. The zero value is a Prometheus that rejects only samples that
// violate its ordering rules or its window.
type Config struct {
	Kind        Kind          // zero: Prometheus
	Store       Store         // zero: memory, with Window
	Window      time.Duration // maximum age of a sample relative to the newest one; 0: an hour
	Busy        bool          // simulate other senders, so that the newest sample always has the current time
	Series      int           // series limit; 0: none
	OnlyVersion int           // the only supported version of remote write; 0: both
	Rejections  []Rejection   // initial rejection rules
}

// A Rejection is a rule that rejects a set of series.
type Rejection struct {
	Series func(series string) bool // selects series by their formatted labels
	Cause  Cause                    // zero: the default of the Kind; see also Crash
	From   time.Time                // start, by the receiver's clock; zero: active from the beginning
	Until  time.Time                // end; zero: never

	// Recovery is the time after Until in which the samples of the series are not yet expected.
	Recovery time.Duration
}

// A Request is a decoded remote write request.
type Request struct {
	Points  []Point
	Version int // of remote write: 1 or 2
	Bytes   int // length of the body; 0: unknown, and never too large
}

// A Reply is the response to a Request.
type Reply struct {
	Status     int // 0: the connection is aborted without a response
	Text       string
	RetryAfter time.Duration // 0: no Retry-After header
	Written    Written       // reported only in version 2
}

// Written counts the written points of a request.
type Written struct{ Samples, Histograms, Exemplars int }

// OK reports whether the whole request was accepted.
func (r Reply) OK() bool { return r.Status/100 == 2 }

// A Receiver handles requests according to its Kind and records them. It is safe for concurrent
// use.
type Receiver struct {
	cfg Config

	mu            sync.Mutex // guards the fields below; held while a request is written
	fault         Fault
	faultRequests int // requests since fault was set
	rejections    []*rejectionState
	ledger        ledger
}

// New returns an empty receiver. The caller remains responsible for closing cfg.Store.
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
	for _, f := range cfg.Rejections {
		r.Reject(f)
	}
	return r
}

// Reject adds a rejection rule.
func (r *Receiver) Reject(f Rejection) {
	if f.Cause == "" {
		f.Cause = r.cfg.Kind.defaultCause
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.rejections = append(r.rejections, &rejectionState{Rejection: f})
}

// SetSeriesLimit replaces Config.Series.
func (r *Receiver) SetSeriesLimit(series int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cfg.Series = series
}

// SetFault replaces the fault of the gateway in front of the receiver.
func (r *Receiver) SetFault(f Fault) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fault = f
	r.faultRequests = 0
}

// Write stores the acceptable points of a request and returns the response.
func (r *Receiver) Write(req Request) Reply {
	f := r.startRequest(req)
	time.Sleep(f.Delay)

	switch {
	case r.cfg.OnlyVersion != 0 && r.cfg.OnlyVersion != req.Version:
		return r.countResponse(unsupportedVersion[r.cfg.OnlyVersion])
	case f.MaxBytes > 0 && req.Bytes > f.MaxBytes:
		return r.countResponse(tooLarge)
	case f.overridesResponse() && !f.LoseResponse:
		return r.countResponse(f.reply())
	}

	reply := r.writePoints(req)
	if f.LoseResponse {
		reply = f.reply()
	}
	return r.countResponse(reply)
}

// startRequest records a request and returns the fault that applies to it.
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

// writePoints appends the acceptable points of a request to the store, then commits or rolls back.
func (r *Receiver) writePoints(req Request) Reply {
	r.mu.Lock()
	defer r.mu.Unlock()

	now := time.Now()
	r.advanceTime(now)

	if r.isTenantLimited(now) {
		response := r.cfg.Kind.responses[SeriesLimit]
		return Reply{Status: response.status, Text: response.text}
	}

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
			continue
		}

		result.rejectPoint(p, err)
		if result.needsRollback() {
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

// advanceTime runs before each write. It activates the rejection rules that are due, and simulates
// the other senders of Config.Busy.
func (r *Receiver) advanceTime(now time.Time) {
	for _, f := range r.rejections {
		hasEnded := !f.Until.IsZero() && !now.Before(f.Until)
		if !f.started && !now.Before(f.From) && !hasEnded {
			f.started = true
			f.newestAtStart = r.ledger.newestTimes(f.Series)
		}
	}

	if r.cfg.Busy {
		r.cfg.Store.Append(Point{Series: `{__name__="up", job="receiver"}`, T: now.UnixMilli(), V: 1})
		r.cfg.Store.Commit()
		r.ledger.setMinTime(now.Add(-r.cfg.Window).UnixMilli())
	}
}

// checkPoint returns a Cause if a rejection rule or the series limit excludes p.
func (r *Receiver) checkPoint(p Point, now time.Time) error {
	for _, f := range r.rejections {
		if f.isActive(now) && f.Series(p.Series) {
			return f.Cause
		}
	}
	if r.isOverSeriesLimit(p.Series) {
		return SeriesLimit
	}
	return nil
}

// isTenantLimited reports whether the series limit, or a rule with that cause, excludes all requests.
func (r *Receiver) isTenantLimited(now time.Time) bool {
	isLimit := func(f *rejectionState) bool { return f.Cause == SeriesLimit && f.isActive(now) }
	return r.cfg.Kind.limitsTenant && (r.isAtSeriesLimit() || slices.ContainsFunc(r.rejections, isLimit))
}

// isOverSeriesLimit reports whether the series limit excludes a series while others are accepted.
func (r *Receiver) isOverSeriesLimit(series string) bool {
	return !r.cfg.Kind.limitsTenant && r.isAtSeriesLimit() && !r.ledger.admitted[series]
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
