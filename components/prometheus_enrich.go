package components

import (
	"context"
	"reflect"
	"slices"
	"sync"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/metrics/relabel"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/enrich"
)

// enrichArguments are the arguments of prometheus.enrich.
type enrichArguments struct {
	Targets   []args.Target   `alloy:"targets,attr"`
	ForwardTo []args.Receiver `alloy:"forward_to,attr"`
	Copy      []string        `alloy:"labels_to_copy,attr,optional"` // empty: all but those that begin with __

	// Match has the label of series for each label of targets that must be equal to it. The
	// older arguments are one such pair, and have no effect beside it.
	Match        map[string]string `alloy:"target_to_metric_match,attr,optional"`
	TargetLabel  string            `alloy:"target_match_label,attr,optional"`
	MetricsLabel string            `alloy:"metrics_match_label,attr,optional"` // default: TargetLabel
}

// Validate reports labels without a name, and when there are none.
func (a *enrichArguments) Validate() error {
	_, err := args.MatchLabels(a.Match, a.TargetLabel, a.MetricsLabel)
	return err
}

// enrichExports are the exports of prometheus.enrich.
type enrichExports struct {
	Receiver args.Receiver `alloy:"receiver,attr"`
}

// prometheusEnrich is one prometheus.enrich. Labels are added once per series.
type prometheusEnrich struct {
	env   component.Env
	rules *relabel.Rules

	mu        sync.Mutex
	forwardTo []telemetry.Sink
	next      telemetry.Sink
	config    enrich.Config // of index
	index     *enrich.Index
}

// newEnrich exports a receiver that stays the same.
func newEnrich(env component.Env, a enrichArguments) (component.Instance[enrichArguments], error) {
	c := &prometheusEnrich{env: env}
	cfg := c.updateConfig(a)
	cfg.Registry, cfg.Live, cfg.Flow = env.Registry, env.Live, env.Flow
	c.rules = relabel.New(cfg)
	env.Export(enrichExports{Receiver: args.Receiver{Sink: c.rules}})
	return c, nil
}

// updateConfig returns what the engine is to do. What has not changed stays the same, so that
// series need not be resolved again.
func (c *prometheusEnrich) updateConfig(a enrichArguments) relabel.Config {
	c.mu.Lock()
	defer c.mu.Unlock()
	if sinks := args.Sinks(a.ForwardTo); c.next == nil || !slices.Equal(sinks, c.forwardTo) {
		c.forwardTo, c.next = sinks, telemetry.Fanout(sinks)
	}
	match, _ := args.MatchLabels(a.Match, a.TargetLabel, a.MetricsLabel) // was validated
	if cfg := (enrich.Config{Targets: args.Targets(a.Targets), Match: match, Copy: a.Copy, Visible: true}); c.index == nil || !reflect.DeepEqual(cfg, c.config) {
		c.config, c.index = cfg, enrich.New(cfg)
	}
	return relabel.Config{Labels: c.index, Next: c.next}
}

// Run waits for ctx: samples are passed on by those who append them.
func (c *prometheusEnrich) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Update replaces targets and receivers.
func (c *prometheusEnrich) Update(a enrichArguments) error {
	c.rules.Update(c.updateConfig(a))
	return nil
}
