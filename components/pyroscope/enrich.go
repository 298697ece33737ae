package pyroscope

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Enrich returns the component type pyroscope.enrich.
func Enrich() component.Kind {
	return component.Of[enrichArguments, enrichExports]("pyroscope.enrich", newEnrich).
		As(accounting.RoleProcessor, component.RunsOffline).At(component.Experimental).Shows(live.Profiles)
}

type enrichArguments struct {
	Targets      []args.Target `alloy:"targets,attr"`
	TargetLabel  string        `alloy:"target_match_label,attr"`
	ProfileLabel string        `alloy:"profiles_match_label,attr,optional"` // empty: TargetLabel
	Copy         []string      `alloy:"labels_to_copy,attr,optional"`       // empty: all
	ForwardTo    []Receiver    `alloy:"forward_to,attr"`
}

// Validate reports an empty label name.
func (a *enrichArguments) Validate() error {
	if a.TargetLabel == "" {
		return errors.New("target_match_label must not be empty")
	}
	return nil
}

type enrichExports struct {
	Receiver Receiver `alloy:"receiver,attr"`
}

// An enricher adds the labels of a matching target to each profile.
type enricher struct {
	env   component.Env
	state atomic.Pointer[enrichState]
}

type enrichState struct {
	index *telemetry.EnrichIndex
	next  profiles.Sink
}

func newEnrich(env component.Env, a enrichArguments) (component.Instance[enrichArguments], error) {
	e := &enricher{env: env}
	err := e.Update(a)
	env.Export(enrichExports{Receiver{Sink: e}})
	return e, err
}

// Update implements component.Instance.
func (e *enricher) Update(a enrichArguments) error {
	match := map[string]string{a.TargetLabel: cmp.Or(a.ProfileLabel, a.TargetLabel)}
	index := telemetry.NewEnrichIndex(telemetry.EnrichConfig{Targets: args.Targets(a.Targets), Match: match, Copy: a.Copy})
	e.state.Store(&enrichState{index: index, next: profiles.Fanout(Sinks(a.ForwardTo))})
	return nil
}

// Run waits for ctx: the callers of Append do the work.
func (*enricher) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Append implements profiles.Sink.
func (e *enricher) Append(ctx context.Context, list []profiles.Profile) error {
	state := e.state.Load()
	enriched := slices.Clone(list)
	for i, p := range list {
		enriched[i].Labels, _ = state.index.Labels(p.Labels)
		e.env.Live.Publish(func() string { return p.Labels.String() + " => " + enriched[i].Labels.String() })
	}

	err := state.next.Append(ctx, enriched)
	e.env.Flow.AddForwarded(accounting.Profiles, len(list), err)
	return err
}
