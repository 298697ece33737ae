// Package relabel rewrites, keeps and drops profiles by rules on their labels.
//
// The rules are applied once per series, and a bounded cache stores the result. The profile data is
// not changed.
//
// Invariant: a profile that the rules drop is counted, and is not an error.
package relabel

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Config holds the rules and the next sink.
type Config struct {
	Rules     []*relabel.Config     // applied in order; valid
	Next      profiles.Sink         // nil: every profile is dropped
	CacheSize int                   // approximate number of cached series; at least 1
	Registry  prometheus.Registerer // nil: no metrics; Update ignores it

	// Live receives a line for each profile, and Flow counts the forwarded profiles. Both may be
	// nil; Update ignores them.
	Live *live.Feed
	Flow *live.Flow
}

// Rules is a profiles.Sink. It is safe for concurrent use.
type Rules struct {
	metrics *metrics
	live    *live.Feed
	flow    *live.Flow
	active  atomic.Pointer[activeConfig]
}

// An activeConfig is the configuration that Append uses. It is immutable except for its cache;
// Update replaces it.
type activeConfig struct {
	rules []*relabel.Config
	next  profiles.Sink
	cache *cache
	steps *accounting.Steps
}

// New returns the sink that cfg describes.
func New(cfg Config) *Rules {
	r := &Rules{live: cfg.Live, flow: cfg.Flow}
	r.metrics = newMetrics(func() float64 { return float64(r.active.Load().cache.size()) })
	r.Update(cfg)
	accounting.RegisterMetrics(cfg.Registry, r.metrics.all...)
	return r
}

// Update replaces the rules and the next sink, and clears the cache.
func (r *Rules) Update(cfg Config) {
	next := cfg.Next
	if next == nil {
		next = profiles.Fanout(nil)
	}
	steps := r.flow.Ledger().SetRules(accounting.Profiles, cfg.Rules)
	r.active.Store(&activeConfig{rules: cfg.Rules, steps: steps, next: next, cache: newCache(cfg.CacheSize)})
}

// Append forwards the profiles that the rules keep, and returns the error of the next sink.
func (r *Rules) Append(ctx context.Context, list []profiles.Profile) error {
	active := r.active.Load()
	kept := make([]profiles.Profile, 0, len(list))
	for _, p := range list {
		result := r.applyRules(active, p.Labels)
		lset := result.after
		keep := !lset.IsEmpty() || p.Labels.IsEmpty()
		r.live.Publish(func() string { return formatResult(p.Labels, lset, keep) })
		if !keep {
			active.steps.AddDropped(result.rule, 1)
			continue
		}
		p.Labels = lset
		kept = append(kept, p)
	}

	r.metrics.processed.Add(float64(len(list)))
	r.metrics.dropped.Add(float64(len(list) - len(kept)))
	if len(kept) == 0 {
		return nil
	}

	start := time.Now()
	err := active.next.Append(ctx, kept)
	r.metrics.latency.Observe(time.Since(start).Seconds())
	active.steps.AddForwarded(len(kept), err)
	if err == nil {
		r.metrics.written.Add(float64(len(kept)))
		r.flow.Add(len(kept))
	}
	return err
}

// formatResult returns the live debugging line for one profile.
func formatResult(before, after telemetry.Labels, keep bool) string {
	if !keep {
		return before.String() + " => dropped"
	}
	return before.String() + " => " + after.String()
}

// applyRules returns the result for lset. Rules do not apply to a profile without labels.
func (r *Rules) applyRules(active *activeConfig, lset telemetry.Labels) cacheEntry {
	if len(active.rules) == 0 || lset.IsEmpty() {
		return cacheEntry{before: lset, after: lset}
	}

	if cached, ok := active.cache.get(lset); ok {
		r.metrics.hits.Inc()
		return cached
	}
	r.metrics.misses.Inc()

	b := labels.NewBuilder(lset)
	rule, keep := accounting.ApplyRules(b, active.rules)
	result := cacheEntry{before: lset, rule: rule}
	if keep {
		result.after = b.Labels()
	}

	active.cache.put(result)
	return result
}
