package components

import (
	"context"
	"fmt"
	"time"

	sd "github.com/prometheus/prometheus/discovery"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/discovery"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
)

// targetsExport is what every component that finds targets exports.
type targetsExport struct {
	Targets []args.Target `alloy:"targets,attr"`
}

// A finder is an instance of a discovery kind with arguments of type A. All of
// them are the same but for how arguments become the set-up of a discoverer.
type finder[A any] struct {
	source   func(A) sd.Config
	provider *discovery.Provider
}

// newFinder returns the build function of a discovery kind.
func newFinder[A any](source func(A) sd.Config) func(component.Env, A) (component.Instance[A], error) {
	return func(env component.Env, a A) (component.Instance[A], error) {
		f, err := buildFinder(env, a, source, nil)
		if err != nil {
			return nil, err
		}
		return f, nil
	}
}

// buildFinder makes a finder. access may be nil: see discovery.Config.
func buildFinder[A any](env component.Env, a A, source func(A) sd.Config, access func() error) (*finder[A], error) {
	show := showTargets(env)
	p, err := discovery.New(discovery.Config{
		Source:   source(a),
		Name:     env.ID,
		Log:      env.Log,
		Registry: env.Registry,
		Access:   access,
		Publish: func(list []telemetry.Target) {
			show(list)
			targets := make([]args.Target, len(list)) // the provider has validated the labels
			for i, t := range list {
				targets[i].Target = t
			}
			env.Export(targetsExport{Targets: targets})
		},
	})
	if err != nil {
		return nil, err
	}
	return &finder[A]{source: source, provider: p}, nil
}

// Run follows the discoverer until ctx is done.
func (f *finder[A]) Run(ctx context.Context) error {
	f.provider.Run(ctx)
	return nil
}

// Update replaces the discoverer; its list stays until the new one has
// answered.
func (f *finder[A]) Update(a A) error { return f.provider.Update(f.source(a)) }

// Health names what keeps the component from finding all of its targets.
func (f *finder[A]) Health() component.Health {
	p := f.provider.Problems()
	if len(p.List) > 0 {
		return component.Health{State: component.Unhealthy, Message: "cannot find all targets: " + p.String(), Since: p.Since}
	}
	return component.Health{State: component.Healthy, Message: "discovery works", Since: p.Since}
}

// finderDebug is what the component's page shows.
type finderDebug struct {
	Problems []string `alloy:"problems,attr,optional"` // what keeps it from finding all targets
}

// DebugInfo shows all problems.
func (f *finder[A]) DebugInfo() any { return finderDebug{Problems: f.provider.Problems().List} }

// positive is the rule of every interval, frequency and timeout.
func positive(name string, d time.Duration) error {
	if d <= 0 {
		return fmt.Errorf("%s must be greater than 0, for instance \"30s\"", name)
	}
	return nil
}
