// Package relabel provides a Sink that rewrites, keeps and drops series by relabelling rules.
//
// The rules (rules.go) are applied once per series, in Resolve, which returns the handle of the
// next sink. Samples therefore pass through uninspected, and a chain of rules has no cost per
// sample.
//
//	Resolve(labels) ─► rules ─► next.Resolve(labels') ─► its handle, as it is
//	Append(batch)   ─────────► next.Append(batch)
//
// When the rules or the next sink change, so does the epoch, and callers resolve the affected
// series again (revision.go). Old handles that they still hold belong to the sink that issued them:
// they are released there, and their staleness markers go there.
//
// The package normally stores no labels. For each reader of live debugging the epoch changes, and the
// liveDisplay records the labels as the series are resolved again.
//
// Invariant: each sink gets one release for each hold that Resolve has acquired in it.
package relabel

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Config holds the rules and the next sink.
type Config struct {
	Labels   *telemetry.EnrichIndex // adds target labels to series, before the rules; may be nil
	Rules    []*relabel.Config      // applied in order; valid
	Next     telemetry.Sink         // nil: every series is dropped
	Registry prometheus.Registerer  // nil: no metrics; Update ignores it

	// Live receives the labels of the series, and Flow counts the forwarded samples. Both may be
	// nil; Update ignores them.
	Live *live.Feed
	Flow *live.Flow
}

// Rules is a telemetry.Sink. It is safe for concurrent use.
type Rules struct {
	metrics *metrics
	flow    *live.Flow
	display liveDisplay
	holds   holdTable

	builders sync.Pool // of *labels.Builder

	mu        sync.RWMutex
	labels    *telemetry.EnrichIndex
	rules     ruleList
	steps     *accounting.Steps // of rules
	next      telemetry.Sink
	epoch     telemetry.Epoch
	revisions revisionState
}

// New returns the sink that cfg describes.
func New(cfg Config) *Rules {
	r := &Rules{
		flow:    cfg.Flow,
		display: liveDisplay{feed: cfg.Live},
		epoch:   telemetry.NextEpoch(),
		labels:  cfg.Labels,
		rules:   compileRules(cfg.Rules, nil),
		next:    nextSink(cfg),
	}
	r.builders.New = func() any { return labels.NewBuilder(labels.EmptyLabels()) }
	r.steps = r.flow.Ledger().SetRules(accounting.Samples, cfg.Rules)

	r.metrics = newMetrics(r, cfg.Registry)
	return r
}

// nextSink returns the sink that cfg names, or one that drops everything.
func nextSink(cfg Config) telemetry.Sink {
	if cfg.Next == nil {
		return telemetry.Fanout(nil)
	}
	return cfg.Next
}

// Update replaces rules and next sink. The epoch changes if they do.
func (r *Rules) Update(cfg Config) {
	r.mu.Lock()
	defer r.mu.Unlock()

	rules := compileRules(cfg.Rules, r.rules)
	onlyRulesMayDiffer := cfg.Next == r.next && cfg.Labels == r.labels
	hasSameRules := rules.isEqual(r.rules)
	if onlyRulesMayDiffer && hasSameRules {
		return
	}

	r.revisions = revisionState{previousEpoch: r.epoch}
	if onlyRulesMayDiffer {
		r.revisions.own = r.rules.computeRevision(rules)
	}
	if !hasSameRules {
		r.steps = r.flow.Ledger().SetRules(accounting.Samples, cfg.Rules)
	}

	r.labels = cfg.Labels
	r.rules = rules
	r.next = nextSink(cfg)
	r.epoch = telemetry.NextEpoch()
}

// rulesKey returns a string that is equal for identical lists of rules.
func rulesKey(rules []*relabel.Config) string {
	var s strings.Builder
	for _, c := range rules {
		fmt.Fprintf(&s, "%q %q %q %d %q %q %q %d %t\n", c.SourceLabels, c.Separator, c.Regex.String(),
			c.Modulus, c.TargetLabel, c.Replacement, c.Action, c.NameValidationScheme,
			c.Regex == relabel.DefaultRelabelConfig.Regex) // the default expression is matched differently
	}
	return s.String()
}

// Resolve applies the rules and returns the next sink's handle, or Dropped if
// the rules drop the series or the next sink does.
func (r *Rules) Resolve(lset telemetry.Labels, md *telemetry.Metadata) telemetry.Handle {
	r.mu.RLock()
	enriched := r.labels
	rules := r.rules
	next := r.next
	r.mu.RUnlock()

	r.metrics.misses.Inc()
	before := lset
	if enriched != nil {
		lset, _ = enriched.Labels(lset)
	}

	if len(rules) > 0 {
		b := r.builders.Get().(*labels.Builder)
		defer r.builders.Put(b)

		b.Reset(lset)
		if !rules.apply(b) {
			return r.dropSeries(before)
		}
		lset = b.Labels()
	}

	if lset.IsEmpty() {
		return r.dropSeries(before)
	}

	h := next.Resolve(lset, md)
	if h == telemetry.Dropped {
		r.metrics.processed.Inc()
		r.display.publishDroppedLater(before, lset)
		return h
	}

	r.holds.addHold(h, next)
	r.display.recordSeries(h, before, lset)
	return h
}

// dropSeries counts and publishes a dropped series, and returns Dropped.
func (r *Rules) dropSeries(before telemetry.Labels) telemetry.Handle {
	r.metrics.processed.Inc()
	r.display.publishDropped(before)
	return telemetry.Dropped
}

// Epoch changes with the rules, the next sink and the next sink's epoch.
func (r *Rules) Epoch() telemetry.Epoch {
	r.mu.RLock()
	epoch := r.epoch
	next := r.next
	r.mu.RUnlock()

	return max(epoch, next.Epoch())
}

// Append forwards b to the next sink, and to the former sinks that have issued some of its handles.
func (r *Rules) Append(b *telemetry.Batch) error {
	end, err := r.forwardBatch(b)
	if errors.Is(err, telemetry.ErrEpoch) {
		return telemetry.ErrEpoch
	}

	// Handles of former sinks are used only for staleness markers. Errors are ignored: such a
	// sink may have stopped, which is no reason to fail or retry a batch that end has accepted.
	for _, sink := range r.holds.listOtherIssuers(b, end) {
		part := *b
		part.Epoch = sink.Epoch()
		_ = sink.Append(&part)
	}
	return err
}

// forwardBatch passes b along a chain of Rules, and returns the sink at its end. It leaves former
// sinks to the head of the chain, so that they get b once.
func (r *Rules) forwardBatch(b *telemetry.Batch) (end telemetry.Sink, err error) {
	start := time.Now()
	hasNewWatcher := r.display.feed.TakeNewWatcher()
	r.display.syncWatched()
	if hasNewWatcher {
		r.invalidateHandles()
	}

	r.mu.RLock()
	epoch := r.epoch
	next := r.next
	steps := r.steps
	r.mu.RUnlock()

	part := *b
	part.Epoch = next.Epoch()
	if b.Epoch != max(epoch, part.Epoch) {
		return nil, telemetry.ErrEpoch
	}

	if rules, ok := next.(*Rules); ok {
		end, err = rules.forwardBatch(&part)
	} else {
		end = next
		err = next.Append(&part)
	}
	if errors.Is(err, telemetry.ErrEpoch) {
		return nil, err
	}

	n := len(b.Samples) + len(b.Histograms)
	steps.AddForwarded(n, err)
	if err == nil {
		r.metrics.observeAppend(n, time.Since(start))
		r.flow.Add(n)
		r.flow.Ledger().ExcludeMarkers(b.CountMarkers)
		r.display.publishBatch(b)
	}
	return end, err
}

func (r *Rules) loadNext() telemetry.Sink {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.next
}

// invalidateHandles makes callers resolve every series again, so that the display records them.
func (r *Rules) invalidateHandles() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.revisions = revisionState{previousEpoch: r.epoch}
	r.epoch = telemetry.NextEpoch()
}

// Route implements telemetry.RenameRouter.
func (r *Rules) Route(h telemetry.Handle, visit func(telemetry.Sink, telemetry.Handle)) bool {
	sink := r.holds.findIssuer(h)
	if sink != nil {
		visit(sink, h)
	}
	return sink != nil
}

// ListRules returns the rules and the ledger of their component, so that a scrape can name the rule
// that makes its series collide.
func (r *Rules) ListRules() (list []*relabel.Config, ledger *accounting.Ledger) {
	r.mu.RLock()
	defer r.mu.RUnlock()

	for _, rule := range r.rules {
		list = append(list, rule.Config)
	}
	return list, r.flow.Ledger()
}

// Flush flushes the next sink.
func (r *Rules) Flush(ctx context.Context) error {
	return r.loadNext().Flush(ctx)
}

// CommitSoon implements telemetry.Committer.
func (r *Rules) CommitSoon() {
	telemetry.CommitSoon(r.loadNext())
}

// Delivered waits for the next sink.
func (r *Rules) Delivered(ctx context.Context) error {
	return telemetry.Delivered(ctx, r.loadNext())
}

// SaveCopy implements telemetry.Saver.
func (r *Rules) SaveCopy(b *telemetry.Batch) (discard func()) {
	return telemetry.SaveCopy(r.loadNext(), b)
}

// Release releases the handles in the current or former next sinks that returned them.
func (r *Rules) Release(handles []telemetry.Handle) {
	for sink, list := range r.holds.removeHolds(handles) {
		r.metrics.deletes.Add(float64(len(list)))
		sink.Release(list)
	}
}
