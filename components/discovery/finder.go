package discovery

import (
	"context"
	"reflect"
	"strings"
	"sync/atomic"
	"time"

	sd "github.com/prometheus/prometheus/discovery"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/discovery"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A Finder is a discovery component with arguments of type A. These components differ only in how
// they convert their arguments to the configuration of a discoverer.
type Finder[A any] struct {
	source   func(A) sd.Config
	Provider *discovery.Provider
	refresh  atomic.Int64 // see RefreshInterval
}

// NewFinder returns the build function of a discovery component type.
func NewFinder[A any](source func(A) sd.Config) func(component.Env, A) (component.Instance[A], error) {
	return func(env component.Env, a A) (component.Instance[A], error) {
		f, err := BuildFinder(env, a, source, nil)
		if err != nil {
			return nil, err
		}
		return f, nil
	}
}

// BuildFinder makes a finder. access may be nil: see discovery.Config.
func BuildFinder[A any](env component.Env, a A, source func(A) sd.Config, access func() error) (*Finder[A], error) {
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

	f := &Finder[A]{source: source, Provider: p}
	f.refresh.Store(int64(findRefreshInterval(reflect.ValueOf(a))))
	return f, nil
}

// Run runs the discoverer until ctx is done.
func (f *Finder[A]) Run(ctx context.Context) error {
	f.Provider.Run(ctx)
	return nil
}

// Update replaces the discoverer. The old targets remain until the new discoverer has sent its
// first result.
func (f *Finder[A]) Update(a A) error {
	f.refresh.Store(int64(findRefreshInterval(reflect.ValueOf(a))))
	return f.Provider.Update(f.source(a))
}

// HasFoundAll reports whether the exported targets are the result of a successful discovery.
func (f *Finder[A]) HasFoundAll() bool {
	return f.Provider.HasAnswered() && !f.Provider.Problems().HasFailure()
}

// RefreshInterval returns how long a change may go unnoticed while the discovery works.
func (f *Finder[A]) RefreshInterval() time.Duration { return time.Duration(f.refresh.Load()) }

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
func (f *Finder[A]) Health() component.Health {
	p := f.Provider.Problems()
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
func (f *Finder[A]) DebugInfo() any { return finderDebug{Problems: f.Provider.Problems().List} }

// NewTargetsKind returns a component type that exports targets.
func NewTargetsKind[A any](name string, build func(component.Env, A) (component.Instance[A], error)) component.Kind {
	return component.Of[A, adapter.TargetsExport](name, build).
		As(accounting.RoleDiscovery, component.OnlyReads, component.Discovers).Shows(live.Targets)
}
