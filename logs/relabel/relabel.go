// Package relabel rewrites, keeps and drops lines by rules on the labels of their stream.
//
//	Entry.Stream ─► cache ─► rules, on a miss ─► another Stream, or none
//
// Rules see all labels, including labels with the prefix "__". The result for a stream is computed
// once and cached by the stream's address.
//
// A Change implements transformations that rules cannot express, such as label lookups.
//
// Invariant: a line that the rules drop is counted, and is not an error. A line without labels
// after the rules is dropped too, because receivers reject it.
//
// Invariant: each input stream has its own output stream, so the lines of a stream stay in order.
package relabel

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Config holds the rules and the destination of lines.
type Config struct {
	Rules     []*relabel.Config     // applied in order; valid
	Change    Change                // applied in place of Rules, if it is set
	Next      logs.Sink             // nil: every line is dropped
	CacheSize int                   // approximate number of cached streams; at least 1
	Registry  prometheus.Registerer // nil: no metrics; Update ignores it

	// Live receives lines for live debugging, and Flow counts them. Both may be nil; Update ignores
	// them.
	Live *live.Feed
	Flow *live.Flow
}

// A Change returns the new labels of a stream, or false to drop its lines. It must be
// deterministic.
type Change func(telemetry.Labels) (telemetry.Labels, bool)

// Rules is a logs.Sink that relabels lines. It is safe for concurrent use.
type Rules struct {
	metrics *metrics
	live    *live.Feed
	flow    *live.Flow
	state   atomic.Pointer[rulesState]
	lists   sync.Pool // of *[]logs.Entry, for the output
}

// A rulesState is the configuration that Append uses. It is immutable, except for its cache.
type rulesState struct {
	rules  []*relabel.Config
	change Change
	steps  *accounting.Steps
	next   logs.Sink
	cache  *resultCache
}

// New returns the sink that cfg describes.
func New(cfg Config) *Rules {
	r := &Rules{live: cfg.Live, flow: cfg.Flow}
	r.lists.New = func() any { return new([]logs.Entry) }
	r.metrics = newMetrics(func() float64 { return float64(r.state.Load().cache.size()) })

	r.Update(cfg)
	accounting.RegisterMetrics(cfg.Registry, r.metrics.all...)
	return r
}

// Update replaces the rules and the next sink, and clears the cache.
func (r *Rules) Update(cfg Config) {
	next := cfg.Next
	if next == nil {
		next = logs.Fanout(nil)
	}

	steps := r.flow.Ledger().SetRules(accounting.Lines, cfg.Rules)
	r.state.Store(&rulesState{
		rules:  cfg.Rules,
		change: cfg.Change,
		steps:  steps,
		next:   next,
		cache:  newResultCache(cfg.CacheSize),
	})
}

// Delivered waits for the next sink.
func (r *Rules) Delivered(ctx context.Context) error { return logs.Delivered(ctx, r.state.Load().next) }

// Sync implements logs.Syncer.
func (r *Rules) Sync() error { return logs.Sync(r.state.Load().next) }

// FindDemand implements logs.Demander.
func (r *Rules) FindDemand() telemetry.Demand { return logs.FindDemand(r.state.Load().next) }

// Append forwards the entries that the rules keep, and returns the error of the next sink.
func (r *Rules) Append(ctx context.Context, list []logs.Entry) error {
	st := r.state.Load()
	pooled := r.lists.Get().(*[]logs.Entry)
	kept := r.relabelEntries(st, (*pooled)[:0], list)
	defer func() {
		clear(kept) // the caller owns the lines
		*pooled = kept
		r.lists.Put(pooled)
	}()

	r.metrics.processed.Add(float64(len(list)))
	r.metrics.dropped.Add(float64(len(list) - len(kept)))
	if len(kept) == 0 {
		return nil
	}

	err := st.next.Append(ctx, kept)
	st.steps.AddForwarded(len(kept), err)
	if err != nil {
		return err
	}

	r.metrics.written.Add(float64(len(kept)))
	r.flow.Add(len(kept))
	return nil
}

// relabelEntries appends the entries that the rules keep to kept. Consecutive entries usually share
// a stream, which is looked up once.
func (r *Rules) relabelEntries(st *rulesState, kept, list []logs.Entry) []logs.Entry {
	watched := r.live.Watched()
	misses := 0
	var from *logs.Stream
	var to result
	dropped := 0

	for i := range list {
		e := &list[i]
		if e.Stream != from || i == 0 {
			st.steps.AddDropped(to.rule, dropped)
			from = e.Stream
			dropped = 0

			var known bool
			to, known = st.findResult(from)
			if !known {
				misses++
			}
		}

		if watched {
			r.live.Publish(func() string { return describeResult(e, to.stream) })
		}

		if to.stream == nil {
			dropped++
			continue
		}
		kept = append(kept, *e)
		kept[len(kept)-1].Stream = to.stream
	}

	st.steps.AddDropped(to.rule, dropped)
	r.metrics.misses.Add(float64(misses))
	r.metrics.hits.Add(float64(len(list) - misses))
	return kept
}

// describeResult formats a line with its old and new labels, for live debugging.
func describeResult(e *logs.Entry, to *logs.Stream) string {
	after := "dropped"
	if to != nil {
		after = to.Labels.String()
	}
	return fmt.Sprintf("entry: %s, labels: %s => %s", e.Line, e.Stream.Labels, after)
}

// findResult returns the result for a stream, and whether it was cached.
func (st *rulesState) findResult(from *logs.Stream) (result, bool) {
	if to, known := st.cache.get(from); known {
		return to, true
	}

	after, rule, keep := st.applyRules(from.Labels)
	to := result{rule: rule}
	switch {
	case !keep:
	case labels.Equal(after, from.Labels):
		to.stream = from
	default:
		to.stream = &logs.Stream{Labels: after}
	}
	return st.cache.put(from, to), false
}

func (st *rulesState) applyRules(lset telemetry.Labels) (after telemetry.Labels, lastRule int, keep bool) {
	if st.change != nil {
		after, keep = st.change(lset)
		return after, -1, keep
	}

	b := labels.NewBuilder(lset)
	lastRule, keep = accounting.ApplyRules(b, st.rules)
	after = b.Labels()
	return after, lastRule, keep && !after.IsEmpty()
}

// Apply returns the relabeled set, or false if a rule drops it. The rules also run on an
// empty set, because they can add labels.
func Apply(rules []*relabel.Config, lset telemetry.Labels) (telemetry.Labels, bool) {
	if len(rules) == 0 {
		return lset, true
	}

	b := labels.NewBuilder(lset)
	if !relabel.ProcessBuilder(b, rules...) {
		return labels.EmptyLabels(), false
	}
	return b.Labels(), true
}
