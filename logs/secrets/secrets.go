// Package secrets takes secrets such as tokens, passwords and private keys out of lines, by
// the rules of package rules.
//
//	token=ghp_aB3dE5gH7jK9mN1pQ3sT5vW7yZ9bC1dE3fG5  ─►  token=ghp_aB3d...
//
// Only lines are searched, not labels or metadata. Most lines have no secret: they pass as
// they are, and are not copied.
//
// Invariant: a secret that was found in a line is replaced everywhere in it.
// Invariant: a line that goes on without having been searched to its end is counted: by chance
// it was left out, or it took too long.
package secrets

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/internal/accounting"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/secrets/rules"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Config says what is replaced by what, and where lines go then.
type Config struct {
	Rules   *rules.Set
	With    string  // what secrets are replaced by: see mask; "": Percent counts
	Percent int     // how much of a secret is hidden, from 1 to 100
	Rate    float64 // the share of lines that are searched; 1: all

	Timeout     time.Duration // how long a line may take; 0: any time
	DropLate    bool          // lines that take longer are dropped; else they go on with what was found
	LabelLate   bool          // … and get the label LabelLate
	OriginLabel string        // its value is a label of a metric; "": none

	Next logs.Sink // nil: lines are dropped

	// What follows is ignored by Update.

	Registry prometheus.Registerer // nil: no metrics
	Log      *slog.Logger          // nil: nothing is logged
	Live     *live.Feed            // is told of the lines as they go on; may be nil
	Flow     *live.Flow            // is told how many do; may be nil
}

// Lines that took too long have this label, if it is wanted.
const (
	LabelLate     = "secretfilter"
	valueTimedOut = "timed-out"
)

// A Filter is a logs.Sink. Any number of goroutines may use it at the same time.
type Filter struct {
	log         *slog.Logger
	live        *live.Feed
	flow        *live.Flow
	metrics     *metrics
	state       atomic.Pointer[Config]
	lastWarning atomic.Int64 // when a line that took too long was last reported, Unix ns
	pool        sync.Pool    // of *work

	mu              sync.Mutex
	timedOutStreams map[*logs.Stream]*logs.Stream // streams with LabelLate
}

// New returns the filter that cfg describes.
func New(cfg Config) *Filter {
	f := &Filter{log: cfg.Log, live: cfg.Live, flow: cfg.Flow, metrics: newMetrics(), timedOutStreams: map[*logs.Stream]*logs.Stream{}}
	if f.log == nil {
		f.log = slog.New(slog.DiscardHandler)
	}
	f.pool.New = func() any { return &workspace{} }
	f.Update(cfg)
	f.metrics.register(cfg.Registry)
	return f
}

// Update replaces everything but what it ignores.
func (f *Filter) Update(cfg Config) {
	if cfg.Next == nil {
		cfg.Next = logs.Fanout(nil)
	}
	f.state.Store(&cfg)
}

// Delivered waits for the next sink.
func (f *Filter) Delivered(ctx context.Context) error {
	return logs.Delivered(ctx, f.state.Load().Next)
}

// workspace is what one Append needs. It is used again by others.
type workspace struct {
	out        []logs.Entry
	mem        []byte // lines without their secrets
	found      []rules.Finding
	redactions []redaction
}

// maxMemory is how much memory of a work is kept, at most.
const maxMemory = 4 << 20

// Append passes on list without the secrets in it.
func (f *Filter) Append(ctx context.Context, list []logs.Entry) error {
	cfg, w, began := f.state.Load(), f.pool.Get().(*workspace), time.Now()
	for i := range list {
		w.out = append(w.out, list[i])
		f.redactLastEntry(cfg, w)
	}
	f.metrics.duration.add(len(list), time.Since(began))
	var err error
	if len(w.out) > 0 {
		err = cfg.Next.Append(ctx, w.out)
		f.flow.AddForwarded(accounting.Lines, len(w.out), err)
	}
	f.flow.Ledger().AddFailed(accounting.Lines, len(list)-len(w.out), accounting.Failure{Error: "the search for secrets took longer than processing_timeout"})
	clear(w.out)
	w.out, w.mem = w.out[:0], w.mem[:0]
	if cap(w.mem) <= maxMemory {
		f.pool.Put(w)
	}
	return err
}

// redactLastEntry takes the secrets out of the last line of w.
func (f *Filter) redactLastEntry(cfg *Config, w *workspace) {
	e := &w.out[len(w.out)-1]
	if cfg.Rate < 1 && rand.Float64() >= cfg.Rate {
		f.metrics.bypassed.Inc()
		f.publishLive(e, nil)
		return
	}
	isExpired := func() bool { return false }
	if cfg.Timeout > 0 {
		deadline := time.Now().Add(cfg.Timeout)
		isExpired = func() bool { return time.Now().After(deadline) }
	}
	var inTime bool
	w.found, inTime = cfg.Rules.Find(w.found[:0], e.Line, isExpired)
	if !inTime && f.handleTimeout(cfg, e) {
		w.out = w.out[:len(w.out)-1]
		return
	}
	if len(w.found) > 0 {
		origin := e.Stream.Labels.Get(cfg.OriginLabel)
		for _, finding := range w.found {
			f.metrics.countSecret(finding.Rule, origin)
		}
		e.Line = w.redactLine(cfg, e.Line)
	}
	f.publishLive(e, w.found)
}

// handleTimeout counts a line that took too long, and reports whether it is to be dropped.
func (f *Filter) handleTimeout(cfg *Config, e *logs.Entry) bool {
	f.metrics.timedOut.Inc()
	if cfg.DropLate {
		f.metrics.dropped.Inc()
		return true
	}
	now := time.Now().UnixNano()
	if last := f.lastWarning.Load(); now-last >= int64(time.Minute) && f.lastWarning.CompareAndSwap(last, now) {
		f.log.Warn("a line took longer than processing_timeout and goes on although there may be secrets in it; drop_on_timeout = true drops such lines",
			"bytes", len(e.Line), "labels", e.Stream.Labels.String())
	}
	if cfg.LabelLate {
		e.Stream = f.getTimedOutStream(e.Stream)
	}
	return false
}

// maxStreams is how many streams with LabelLate are remembered.
const maxStreams = 10_000

// getTimedOutStream returns a stream with LabelLate: always the same one, so that lines stay in order.
func (f *Filter) getTimedOutStream(s *logs.Stream) *logs.Stream {
	f.mu.Lock()
	defer f.mu.Unlock()
	if known := f.timedOutStreams[s]; known != nil {
		return known
	}
	if len(f.timedOutStreams) >= maxStreams {
		clear(f.timedOutStreams)
	}
	out := &logs.Stream{Labels: labels.NewBuilder(s.Labels).Set(LabelLate, valueTimedOut).Labels()}
	f.timedOutStreams[s] = out
	return out
}

// publishLive tells those who watch of a line as it goes on, and of the rules that found something.
func (f *Filter) publishLive(e *logs.Entry, found []rules.Finding) {
	f.live.Say(func() string {
		text := e.Stream.Labels.String() + " " + string(e.Line)
		for i, finding := range found {
			if i == 0 {
				text += " <= without "
			} else {
				text += ", "
			}
			text += finding.Rule
		}
		return text
	})
}
