package prometheus

import (
	"context"
	"reflect"
	"slices"
	"sync"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/metrics/relabel"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Enrich returns the component type prometheus.enrich.
func Enrich() component.Kind {
	return component.Of[enrichArguments, enrichExports]("prometheus.enrich", newEnrich).
		As(accounting.RoleProcessor, component.RunsOffline).At(component.Experimental).Shows(live.Metrics)
}

// enrichArguments are the arguments of prometheus.enrich.
type enrichArguments struct {
	Targets   []args.Target   `alloy:"targets,attr"`
	ForwardTo []args.Receiver `alloy:"forward_to,attr"`
	Copy      []string        `alloy:"labels_to_copy,attr,optional"` // empty: all labels without the prefix __

	// Match maps each target label to the series label that must equal it. The two older arguments
	// name a single pair, and are ignored if Match is set.
	Match        map[string]string `alloy:"target_to_metric_match,attr,optional"`
	TargetLabel  string            `alloy:"target_match_label,attr,optional"`
	MetricsLabel string            `alloy:"metrics_match_label,attr,optional"` // default: TargetLabel
}

// Validate requires at least one pair of labels to match, with non-empty names.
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
	config    telemetry.EnrichConfig // of index
	index     *telemetry.EnrichIndex
}

// newEnrich exports a receiver that remains valid across updates.
func newEnrich(env component.Env, a enrichArguments) (component.Instance[enrichArguments], error) {
	c := &prometheusEnrich{env: env}
	cfg := c.updateConfig(a)
	cfg.Registry = env.Registry
	cfg.Live = env.Live
	cfg.Flow = env.Flow
	c.rules = relabel.New(cfg)

	env.Export(enrichExports{Receiver: args.Receiver{Sink: c.rules}})
	return c, nil
}

// updateConfig returns the engine's configuration for a. It reuses an unchanged index and sink, so
// that series need not be resolved again.
func (e *prometheusEnrich) updateConfig(a enrichArguments) relabel.Config {
	e.mu.Lock()
	defer e.mu.Unlock()

	if sinks := args.Sinks(a.ForwardTo); e.next == nil || !slices.Equal(sinks, e.forwardTo) {
		e.forwardTo = sinks
		e.next = telemetry.Fanout(sinks)
	}

	match, _ := args.MatchLabels(a.Match, a.TargetLabel, a.MetricsLabel) // was validated
	cfg := telemetry.EnrichConfig{Targets: args.Targets(a.Targets), Match: match, Copy: a.Copy, Visible: true}
	if e.index == nil || !reflect.DeepEqual(cfg, e.config) {
		e.config = cfg
		e.index = telemetry.NewEnrichIndex(cfg)
	}
	return relabel.Config{Labels: e.index, Next: e.next}
}

// Run blocks until ctx is done. Samples are forwarded in the goroutine that appends them.
func (e *prometheusEnrich) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Update replaces targets and receivers.
func (e *prometheusEnrich) Update(a enrichArguments) error {
	e.rules.Update(e.updateConfig(a))
	return nil
}
