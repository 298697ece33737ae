package adapter

import (
	"fmt"
	"sync/atomic"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// ShowTargets returns a function that counts a list of discovered targets and sends it to the live
// debugging feed. A new watcher first receives the latest list.
func ShowTargets(env component.Env) func([]telemetry.Target) {
	var latest atomic.Pointer[[]telemetry.Target]
	env.Live.SetInitialState(func(emit func(string)) {
		if list := latest.Load(); list != nil {
			emitTargets(*list, func(line func() string) { emit(line()) })
		}
	})

	return func(list []telemetry.Target) {
		latest.Store(&list)
		env.Flow.Add(len(list))
		if env.Live.Watched() {
			emitTargets(list, env.Live.Publish)
		}
	}
}

// emitTargets emits the number of targets, followed by one line per target.
func emitTargets(list []telemetry.Target, emit func(line func() string)) {
	emit(func() string { return fmt.Sprintf("targets: %d found", len(list)) })
	for _, t := range list {
		emit(func() string { return "target: " + status.HideLabels(t).String() })
	}
}

// TargetsExport is the export of every component that discovers targets.
type TargetsExport struct {
	Targets []args.Target `alloy:"targets,attr"`
}
