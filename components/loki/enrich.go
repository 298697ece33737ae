package loki

import (
	"context"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/relabel"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Enrich returns the component type loki.enrich.
func Enrich() component.Kind {
	return component.Of[enrichArguments, enrichExports]("loki.enrich", newEnrich).
		As(accounting.RoleProcessor, component.RunsOffline).At(component.Experimental).Shows(live.Logs)
}

// enrichArguments are the arguments of loki.enrich.
type enrichArguments struct {
	Targets   []args.Target `alloy:"targets,attr"`
	ForwardTo []Receiver    `alloy:"forward_to,attr"`
	Copy      []string      `alloy:"labels_to_copy,attr,optional"` // empty: all

	// Match maps a target label to the log label that must have the same value. The two older
	// arguments form one such pair, and are ignored if Match is set.
	Match       map[string]string `alloy:"target_to_log_match,attr,optional"`
	TargetLabel string            `alloy:"target_match_label,attr,optional"`
	LogsLabel   string            `alloy:"logs_match_label,attr,optional"` // default: TargetLabel
}

// Validate reports missing match labels and empty label names.
func (a *enrichArguments) Validate() error {
	_, err := args.MatchLabels(a.Match, a.TargetLabel, a.LogsLabel)
	return err
}

// enrichExports are the exports of loki.enrich.
type enrichExports struct {
	Receiver Receiver `alloy:"receiver,attr"`
}

// enrichCacheSize is the approximate number of cached streams.
const enrichCacheSize = 10_000

// lokiEnrich implements loki.enrich.
type lokiEnrich struct {
	env   component.Env
	rules *relabel.Rules
}

// newEnrich exports a receiver that never changes.
func newEnrich(env component.Env, a enrichArguments) (component.Instance[enrichArguments], error) {
	c := &lokiEnrich{env: env}
	c.rules = relabel.New(c.buildConfig(a))
	env.Export(enrichExports{Receiver: Receiver{ID: env.ID, Sink: c.rules}})
	return c, nil
}

func (e *lokiEnrich) buildConfig(a enrichArguments) relabel.Config {
	match, _ := args.MatchLabels(a.Match, a.TargetLabel, a.LogsLabel) // already validated
	index := telemetry.NewEnrichIndex(telemetry.EnrichConfig{Targets: args.Targets(a.Targets), Match: match, Copy: a.Copy})
	return relabel.Config{
		Change:    index.Labels,
		Next:      logs.Fanout(Sinks(a.ForwardTo)),
		CacheSize: enrichCacheSize,
		Live:      e.env.Live,
		Flow:      e.env.Flow,
	}
}

// Run only waits for ctx: lines are forwarded during Append.
func (e *lokiEnrich) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Update replaces targets and receivers.
func (e *lokiEnrich) Update(a enrichArguments) error {
	e.rules.Update(e.buildConfig(a))
	return nil
}
