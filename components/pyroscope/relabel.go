package pyroscope

import (
	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/profiles/relabel"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Relabel returns the component type pyroscope.relabel.
func Relabel() component.Kind {
	kind := component.Of[relabelArguments, relabelExports]("pyroscope.relabel", newRelabel).
		As(accounting.RoleProcessor, component.RunsOffline, component.HasRules).Shows(live.Profiles)
	kind.LintUsage = adapter.LintRemovedLabels("profiles", relabelArguments.ListRules, "pyroscope.scrape")
	return kind
}

type (
	relabelArguments = adapter.RelabelArguments[Receiver]
	relabelExports   = adapter.RelabelExports[Receiver]
)

func newRelabel(env component.Env, a relabelArguments) (component.Instance[relabelArguments], error) {
	rules := relabel.New(buildRelabelConfig(env, a))
	update := func(a relabelArguments) { rules.Update(buildRelabelConfig(env, a)) }
	return adapter.NewRelabel(env, a, Receiver{Sink: rules}, update), nil
}

func buildRelabelConfig(env component.Env, a relabelArguments) relabel.Config {
	return relabel.Config{
		Rules:     args.Rules(a.Rules),
		Next:      profiles.Fanout(Sinks(a.ForwardTo)),
		CacheSize: a.MaxCacheSize,
		Registry:  env.Registry,
		Live:      env.Live,
		Flow:      env.Flow,
	}
}
