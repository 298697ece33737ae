// Package secretfilter redacts secrets such as tokens, passwords and private keys in lines, using
// package rules.
//
//	token=ghp_aB3dE5gH7jK9mN1pQ3sT5vW7yZ9bC1dE3fG5  ─►  token=ghp_aB3d...
//
// The line, the structured metadata and the labels of an entry are searched; labels once for each
// stream. Most entries have no secret: they pass as they are, and are not copied.
//
// Invariant: a secret that was found in an entry is replaced everywhere in it, except in its tenant.
//
// Invariant: a line that is forwarded without a complete search, because of sampling or a timeout,
// is counted.
package secretfilter

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Config configures a Filter.
type Config struct {
	Rules   *RuleSet
	With    string  // the replacement, see maskSecret; "": use Percent
	Percent int     // how much of a secret is hidden, from 1 to 100
	Rate    float64 // the share of lines that are searched; 1: all

	Timeout     time.Duration // for each line; 0: none
	DropLate    bool          // drop lines that time out, instead of forwarding them partly redacted
	LabelLate   bool          // set the label LabelLate on lines that time out
	OriginLabel string        // its value is a label of a metric; "": none

	Next logs.Sink // nil: lines are dropped

	// Update ignores the following fields.

	Registry prometheus.Registerer // nil: no metrics
	Log      *slog.Logger          // nil: no logging
	Live     *live.Feed            // receives redacted lines for live debugging; may be nil
	Flow     *live.Flow            // counts lines; may be nil
}

// The label of lines that timed out, if Config.LabelLate is set.
const (
	LabelLate     = "secretfilter"
	valueTimedOut = "timed-out"
)

// A Filter is a logs.Sink that redacts secrets. It is safe for concurrent use.
type Filter struct {
	log         *slog.Logger
	live        *live.Feed
	flow        *live.Flow
	metrics     *metrics
	state       atomic.Pointer[Config]
	lastWarning syncs.AtomicTime // about a timeout
	pool        sync.Pool        // of *workspace

	streams *streamCache
}

// New returns the filter that cfg describes.
func New(cfg Config) *Filter {
	f := &Filter{
		log:     cfg.Log,
		live:    cfg.Live,
		flow:    cfg.Flow,
		metrics: newMetrics(),
		streams: newStreamCache(),
	}
	if f.log == nil {
		f.log = slog.New(slog.DiscardHandler)
	}
	f.pool.New = func() any { return &workspace{} }

	f.Update(cfg)
	m := f.metrics
	accounting.RegisterMetrics(cfg.Registry, m.redacted, m.bypassed, m.timedOut, m.dropped, m.byCategory, m.duration)
	return f
}

// Update replaces the configuration, except for the fields noted in Config.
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

// Sync implements logs.Syncer.
func (f *Filter) Sync() error { return logs.Sync(f.state.Load().Next) }

// FindDemand implements logs.Demander.
func (f *Filter) FindDemand() telemetry.Demand { return logs.FindDemand(f.state.Load().Next) }

// A workspace holds the buffers of one Append. Workspaces are pooled.
type workspace struct {
	out        []logs.Entry
	mem        []byte   // redacted lines
	secrets    []secret // of the current entry
	found      []Finding
	pair       []byte // a label as name=value
	redactions []redaction

	stream       *logs.Stream // of the previous entry
	labelSecrets []secret     // of stream
}

// maxMemory is the largest workspace.mem that is returned to the pool.
const maxMemory = 4 << 20

// Append forwards list with its secrets redacted.
func (f *Filter) Append(ctx context.Context, list []logs.Entry) error {
	cfg := f.state.Load()
	w := f.pool.Get().(*workspace)

	began := time.Now()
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
	f.flow.Ledger().AddFailed(accounting.Lines, len(list)-len(w.out),
		accounting.Failure{Error: "the search for secrets took longer than processing_timeout"})

	clear(w.out)
	w.stream = nil
	w.out = w.out[:0]
	w.mem = w.mem[:0]
	if cap(w.mem) <= maxMemory {
		f.pool.Put(w)
	}
	return err
}

// redactLastEntry redacts the last entry of w.out. It may remove the entry after a timeout.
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

	if e.Stream != w.stream {
		w.stream = e.Stream
		w.labelSecrets = f.streams.findSecrets(cfg.Rules, e.Stream)
	}
	w.secrets = append(w.secrets[:0], w.labelSecrets...)
	inTime := w.searchText(cfg.Rules, e.Line, 0, isExpired) && w.searchLabels(cfg.Rules, e.Meta, isExpired)

	if len(w.secrets) > 0 {
		e.Line = w.redactText(cfg, e.Line)
		e.Meta = w.redactLabels(cfg, e.Meta)
		e.Stream = f.streams.relabel(e.Stream, w.redactLabels(cfg, e.Stream.Labels))
	}

	if !inTime && f.handleTimeout(cfg, e) {
		w.out = w.out[:len(w.out)-1]
		return
	}

	for _, s := range w.secrets {
		f.metrics.countSecret(s.rule, e.Stream.Labels.Get(cfg.OriginLabel))
	}
	f.publishLive(e, w.secrets)
}

// handleTimeout counts a line that timed out, and reports whether to drop it.
func (f *Filter) handleTimeout(cfg *Config, e *logs.Entry) bool {
	f.metrics.timedOut.Inc()
	if cfg.DropLate {
		f.metrics.dropped.Inc()
		return true
	}

	if f.lastWarning.StoreIfOlder(time.Minute) {
		f.log.Warn("a line took longer than processing_timeout and is forwarded although it may contain secrets; "+
			"drop_on_timeout = true drops such lines",
			"bytes", len(e.Line), "labels", e.Stream.Labels.String())
	}
	if cfg.LabelLate {
		e.Stream = f.streams.relabel(e.Stream, labels.NewBuilder(e.Stream.Labels).Set(LabelLate, valueTimedOut).Labels())
	}
	return false
}

// publishLive sends a redacted line and the rules that matched to live debugging.
func (f *Filter) publishLive(e *logs.Entry, found []secret) {
	f.live.Publish(func() string {
		var text strings.Builder
		text.WriteString(e.Stream.Labels.String() + " " + string(e.Line))
		for i, s := range found {
			if i == 0 {
				text.WriteString(" <= without ")
			} else {
				text.WriteString(", ")
			}
			text.WriteString(s.rule)
		}
		return text.String()
	})
}
