package prometheus

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/metrics/relabel"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Relabel returns the component type prometheus.relabel.
func Relabel() component.Kind {
	kind := component.Of[relabelArguments, relabelExports]("prometheus.relabel", newPrometheusRelabel).
		As(accounting.RoleProcessor, component.RunsOffline, component.HasRules).Shows(live.Metrics)

	listRules := func(a relabelArguments) [][]*args.Rule { return [][]*args.Rule{a.Rules} }
	kind.LintUsage = adapter.LintRemovedLabels("series", listRules, "labels_to_copy")
	return kind
}

// relabelArguments are the arguments of prometheus.relabel.
type relabelArguments struct {
	ForwardTo []args.Receiver `alloy:"forward_to,attr"`
	Rules     []*args.Rule    `alloy:"rule,block,optional"`

	// MaxCacheSize and CacheTTL are accepted and have no effect. No cache is needed, because labels
	// are computed once per series and kept for its lifetime.
	MaxCacheSize int           `alloy:"max_cache_size,attr,optional"`
	CacheTTL     time.Duration `alloy:"cache_ttl,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *relabelArguments) SetToDefault() { *a = relabelArguments{MaxCacheSize: 100_000} }

// Validate reports invalid cache settings.
func (a *relabelArguments) Validate() error {
	switch {
	case a.MaxCacheSize < 0:
		return errors.New("max_cache_size must not be negative")
	case a.CacheTTL < 0:
		return errors.New("cache_ttl must not be negative")
	case a.MaxCacheSize == 0 && a.CacheTTL == 0:
		return errors.New("max_cache_size or cache_ttl must be set")
	}
	return nil
}

// relabelExports are the exports of prometheus.relabel.
type relabelExports struct {
	Receiver args.Receiver `alloy:"receiver,attr"`
	Rules    args.RuleSet  `alloy:"rules,attr"`
}

// prometheusRelabel is one prometheus.relabel.
type prometheusRelabel struct {
	env   component.Env
	rules *relabel.Rules

	mu        sync.Mutex
	forwardTo []telemetry.Sink
	next      telemetry.Sink
}

func newPrometheusRelabel(env component.Env, a relabelArguments) (component.Instance[relabelArguments], error) {
	sinks := args.Sinks(a.ForwardTo)
	c := &prometheusRelabel{env: env, forwardTo: sinks, next: telemetry.Fanout(sinks)}
	c.rules = relabel.New(relabel.Config{
		Rules:    args.Rules(a.Rules),
		Next:     c.next,
		Registry: env.Registry,
		Live:     env.Live,
		Flow:     env.Flow,
	})

	c.export(a)
	return c, nil
}

// Run blocks until ctx is done. Samples are forwarded in the goroutine that appends them.
func (r *prometheusRelabel) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Update replaces the rules and receivers. Series are resolved again if either has changed.
func (r *prometheusRelabel) Update(a relabelArguments) error {
	r.mu.Lock()
	if sinks := args.Sinks(a.ForwardTo); !slices.Equal(sinks, r.forwardTo) {
		r.forwardTo = sinks
		r.next = telemetry.Fanout(sinks)
	}
	next := r.next
	r.mu.Unlock()

	r.rules.Update(relabel.Config{Rules: args.Rules(a.Rules), Next: next})
	r.export(a)
	return nil
}

func (r *prometheusRelabel) export(a relabelArguments) {
	r.env.Export(relabelExports{Receiver: args.Receiver{Sink: r.rules}, Rules: a.Rules})
}
