package components

import (
	"fmt"
	"sync/atomic"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// showTargets returns what tells those who watch an instance about each list of
// targets that it has found: how many there are, and each of them. Who begins to
// watch is told the latest list first.
func showTargets(env component.Env) func([]telemetry.Target) {
	var latest atomic.Pointer[[]telemetry.Target]
	env.Live.Greet(func(emit func(string)) {
		if list := latest.Load(); list != nil {
			emitTargets(*list, func(line func() string) { emit(line()) })
		}
	})
	return func(list []telemetry.Target) {
		latest.Store(&list)
		env.Flow.Add(len(list))
		if env.Live.Watched() {
			emitTargets(list, env.Live.Say)
		}
	}
}

// emitTargets says a list of targets.
func emitTargets(list []telemetry.Target, emit func(line func() string)) {
	emit(func() string { return fmt.Sprintf("targets: %d found", len(list)) })
	for _, t := range list {
		emit(func() string { return "target: " + status.HideLabels(t).String() })
	}
}
