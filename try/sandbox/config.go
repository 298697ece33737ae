// Package sandbox runs single components of a configuration on given input, for divvy test,
// divvy try and the page Try rules.
//
//	files ─► Load ─► arguments ─► Run: input ─► component ─► … ─► recorder ─► one line per item
//
// Load builds no component that uses the network. Run builds new instances of the real components
// for each input and stops them afterwards, so that they flush their buffers.
//
// The output has sorted samples and masked secrets. Tests compare numbers, the labels le and quantile,
// and the times of lines by value, and treat a sample's empty label as absent.
//
// Invariant: the output contains no timestamp that depends on the time of the run.
package sandbox

import (
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A Config is an evaluated configuration.
type Config struct {
	Components []Component // receivers of data come before their sources
	kinds      []component.Kind
	byID       map[string]int
	byInput    map[any]string // the ID for the placeholder that a component exports
}

// A Component has arguments in which placeholders stand for the components that it sends to.
type Component struct {
	pipeline.Evaluated
	Exports any
}

// Fetched is the data that a running component has fetched from the network and exports.
type Fetched struct {
	Targets []telemetry.Target `json:"targets,omitempty"`
	Values  map[string]string  `json:"values,omitempty"` // a single value has the key ""
}

// Load evaluates a configuration. fetched holds the exports of components by ID; other components
// that need the network get empty exports. Load returns the same errors as pipeline.Validate.
func Load(cfg pipeline.Config, sources map[string][]byte, fetched map[string]Fetched) (*Config, error) {
	c := &Config{kinds: cfg.Kinds, byID: map[string]int{}, byInput: map[any]string{}}
	err := pipeline.Evaluate(cfg, sources, func(e pipeline.Evaluated) any {
		exports := c.makeExports(e, fetched[e.ID])
		if e.Arguments == nil && !canRun(e.Kind) {
			e.Arguments = e.Wiring // a replay needs no more of a source
		}

		c.byID[e.ID] = len(c.Components)
		c.Components = append(c.Components, Component{e, exports})
		return exports
	})
	return c, err
}

func (c *Config) makeExports(e pipeline.Evaluated, fetched Fetched) (exports any) {
	if e.Kind.Exports == nil {
		return nil
	}

	if e.Arguments != nil && e.Kind.Traits.Has(component.ExportsOnBuild) {
		// A missing file leaves the exports empty.
		_, _ = e.Kind.Build(newEnv(e.ID, &exports), e.Arguments)
		return exports
	}

	value := reflect.New(e.Kind.Exports).Elem()
	for _, field := range value.Fields() {
		if input := new(recorder).newInput(field.Type()); input != nil {
			c.byInput[input] = e.ID
			field.Set(reflect.ValueOf(input))
		}

		switch export := field.Addr().Interface().(type) {
		case *[]args.Target:
			*export = args.FromTargets(fetched.Targets)
		case *alloytypes.OptionalSecret:
			export.Value = fetched.Values[""]
		case *map[string]alloytypes.OptionalSecret:
			*export = map[string]alloytypes.OptionalSecret{}
			for key, text := range fetched.Values {
				(*export)[key] = alloytypes.OptionalSecret{Value: text}
			}
		}
	}
	return value.Interface()
}

// newEnv returns an environment without network or cluster.
func newEnv(id string, exports *any) component.Env {
	return component.Env{
		ID:       id,
		Log:      slog.New(slog.DiscardHandler),
		Registry: prometheus.NewRegistry(),
		Export:   func(e any) { *exports = e },
		View:     cell.New(owner.Alone("")),
		Live:     new(live.Feed),
		Flow:     live.NewFlow(),
		Drain:    10 * time.Second,
		IsTrial:  true,
	}
}

// canRun reports whether a component type transforms data without the network.
func canRun(k component.Kind) bool { return k.Traits.Has(component.RunsOffline) }

// FindKind returns the component type with a name, whether or not c uses it. The result is zero if
// there is none, or if c is nil.
func (c *Config) FindKind(name string) component.Kind {
	if c == nil {
		return component.Kind{}
	}

	for _, k := range c.kinds {
		if k.Name == name {
			return k
		}
	}
	return component.Kind{}
}

// findRunnable returns a component that can run here, or explains why it cannot.
func (c *Config) findRunnable(id string) (Component, error) {
	i, ok := c.byID[id]
	if !ok {
		return Component{}, fmt.Errorf("there is no component %q; %s", id, c.suggestRunnable())
	}

	switch found := c.Components[i]; {
	case !canRun(found.Kind):
		return found, fmt.Errorf("%s reads or sends data itself, so it cannot run here; %s", id, c.suggestRunnable())
	case found.Arguments == nil:
		return found, fmt.Errorf("the arguments of %s need a value that is missing here: %s", id, found.Missing)
	default:
		return found, nil
	}
}

// ListRunnable returns the IDs of the components that can run here.
func (c *Config) ListRunnable() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.byID)), func(id string) bool {
		return !canRun(c.Components[c.byID[id]].Kind)
	})
}

func (c *Config) suggestRunnable() string {
	ids := c.ListRunnable()
	if len(ids) == 0 {
		return "the configuration has no component that transforms data"
	}
	return "use one of " + strings.Join(ids, ", ")
}

// leadsTo reports whether data can get from one component to another.
func (c *Config) leadsTo(from, to string) bool {
	reached := map[string]bool{to: true}
	for _, source := range c.Components {
		for _, input := range ListInputs(source.Arguments) {
			reached[source.ID] = reached[source.ID] || reached[c.byInput[input]]
		}
	}
	return reached[from]
}
