package discovery

import (
	"context"
	"reflect"
	"strings"
	"sync/atomic"
	"time"

	sd "github.com/prometheus/prometheus/discovery"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/discovery"
	"github.com/divvy-collector/divvy/internal/components/adapter"
	"github.com/divvy-collector/divvy/internal/runtime/condition"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
)

// A finder is a discovery component with arguments of type A. These components differ only in how
// they convert their arguments to the configuration of a discoverer.
type finder[A any] struct {
	source   func(A) sd.Config
	provider *discovery.Provider
	refresh  atomic.Int64 // see RefreshInterval
}

// newFinder returns the build function of a discovery component type.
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
	show := adapter.ShowTargets(env)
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
			env.Export(adapter.TargetsExport{Targets: targets})
		},
	})
	if err != nil {
		return nil, err
	}

	f := &finder[A]{source: source, provider: p}
	f.refresh.Store(int64(findRefreshInterval(reflect.ValueOf(a))))
	return f, nil
}

// Run runs the discoverer until ctx is done.
func (f *finder[A]) Run(ctx context.Context) error {
	f.provider.Run(ctx)
	return nil
}

// Update replaces the discoverer. The old targets remain until the new discoverer has sent its
// first result.
func (f *finder[A]) Update(a A) error {
	f.refresh.Store(int64(findRefreshInterval(reflect.ValueOf(a))))
	return f.provider.Update(f.source(a))
}

// HasFoundAll reports whether the exported targets are the result of a successful discovery.
func (f *finder[A]) HasFoundAll() bool {
	return f.provider.HasAnswered() && len(f.provider.Problems().List) == 0
}

// RefreshInterval returns how long a change may go unnoticed while the discovery works.
func (f *finder[A]) RefreshInterval() time.Duration { return time.Duration(f.refresh.Load()) }

// findRefreshInterval returns the argument refresh_interval, or 0 if changes are watched for.
func findRefreshInterval(arguments reflect.Value) (interval time.Duration) {
	if arguments.Kind() != reflect.Struct || arguments.Type() == reflect.TypeFor[fileSDArguments]() {
		return 0
	}

	for field, v := range arguments.Fields() {
		switch name, kind, _ := strings.Cut(field.Tag.Get("alloy"), ","); {
		case name == "refresh_interval":
			return time.Duration(v.Int())
		case kind == "squash":
			interval = max(interval, findRefreshInterval(v))
		}
	}
	return interval
}

// Health reports the problems that prevent the discovery of all targets.
func (f *finder[A]) Health() component.Health {
	p := f.provider.Problems()
	if len(p.List) > 0 {
		return component.Health{
			State:   component.Unhealthy,
			Message: "cannot find all targets: " + p.String(),
			Since:   p.Since,
			Extent:  condition.Extent{Local: len(p.List)},
		}
	}
	return component.Health{State: component.Healthy, Message: "discovery works", Since: p.Since}
}

// finderDebug is the debug information on the component's page.
type finderDebug struct {
	Problems []string `alloy:"problems,attr,optional"` // reasons why targets may be missing
}

// DebugInfo shows all problems.
func (f *finder[A]) DebugInfo() any { return finderDebug{Problems: f.provider.Problems().List} }
