package loki

import (
	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/relabel"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Relabel returns the component type loki.relabel.
func Relabel() component.Kind {
	kind := component.Of[relabelArguments, relabelExports]("loki.relabel", newRelabel).
		As(accounting.RoleProcessor, component.RunsOffline, component.HasRules).Shows(live.Logs)
	kind.LintUsage = adapter.LintRemovedLabels("lines", relabelArguments.ListRules, "loki.enrich", "preserve_discovered_labels")
	return kind
}

type (
	relabelArguments = adapter.RelabelArguments[Receiver]
	relabelExports   = adapter.RelabelExports[Receiver]
)

// lokiRelabel implements loki.relabel.
type lokiRelabel struct {
	*adapter.Relabel[Receiver]
	rules *relabel.Rules
}

func newRelabel(env component.Env, a relabelArguments) (component.Instance[relabelArguments], error) {
	rules := relabel.New(buildRelabelConfig(env, a))
	update := func(a relabelArguments) { rules.Update(buildRelabelConfig(env, a)) }

	shared := adapter.NewRelabel(env, a, Receiver{ID: env.ID, Sink: rules}, update)
	return &lokiRelabel{Relabel: shared, rules: rules}, nil
}

func buildRelabelConfig(env component.Env, a relabelArguments) relabel.Config {
	return relabel.Config{
		Rules:     args.Rules(a.Rules),
		Next:      logs.Fanout(Sinks(a.ForwardTo)),
		CacheSize: a.MaxCacheSize,
		Registry:  env.Registry,
		Live:      env.Live,
		Flow:      env.Flow,
	}
}
