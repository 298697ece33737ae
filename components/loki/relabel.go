package loki

import (
	"context"
	"errors"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/relabel"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Relabel returns the component type loki.relabel.
func Relabel() component.Kind {
	return component.Of[relabelArguments, relabelExports]("loki.relabel", newRelabel).Shows(live.Logs)
}

// relabelArguments are the arguments of loki.relabel.
type relabelArguments struct {
	ForwardTo []Receiver   `alloy:"forward_to,attr"`
	Rules     []*args.Rule `alloy:"rule,block,optional"`

	// MaxCacheSize is the approximate number of streams whose labels are cached.
	MaxCacheSize int `alloy:"max_cache_size,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *relabelArguments) SetToDefault() { *a = relabelArguments{MaxCacheSize: 10_000} }

// Validate reports an invalid cache size.
func (a *relabelArguments) Validate() error {
	if a.MaxCacheSize <= 0 {
		return errors.New("max_cache_size must be greater than 0")
	}
	return nil
}

// relabelExports are the exports of loki.relabel.
type relabelExports struct {
	Receiver Receiver     `alloy:"receiver,attr"`
	Rules    args.RuleSet `alloy:"rules,attr"`
}

// lokiRelabel implements loki.relabel.
type lokiRelabel struct {
	env   component.Env
	rules *relabel.Rules
}

func newRelabel(env component.Env, a relabelArguments) (component.Instance[relabelArguments], error) {
	c := &lokiRelabel{env: env}
	c.rules = relabel.New(c.buildConfig(a))
	c.updateExports(a)
	return c, nil
}

func (r *lokiRelabel) buildConfig(a relabelArguments) relabel.Config {
	return relabel.Config{
		Rules: args.Rules(a.Rules), Next: logs.Fanout(Sinks(a.ForwardTo)),
		CacheSize: a.MaxCacheSize, Registry: r.env.Registry, Live: r.env.Live, Flow: r.env.Flow,
	}
}

// Run only waits for ctx: lines are forwarded during Append.
func (r *lokiRelabel) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Update replaces rules and receivers.
func (r *lokiRelabel) Update(a relabelArguments) error {
	r.rules.Update(r.buildConfig(a))
	r.updateExports(a)
	return nil
}

func (r *lokiRelabel) updateExports(a relabelArguments) {
	r.env.Export(relabelExports{Receiver: Receiver{ID: r.env.ID, Sink: r.rules}, Rules: a.Rules})
}
