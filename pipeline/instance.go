package pipeline

import (
	"context"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/filewatch"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// An instance is a component that is or will be built. It survives reloads as long as the
// configuration has a component with the same type and ID:
//
//	newInstance ─► build ─► start ─► update … ─► stop ─► done
//	     │           │
//	     └ waits     └ discarded without a stop if the load fails
//
// A component that panics is rebuilt and restarted: see restart. One that returns from Run is not;
// the next load replaces it with a new instance.
type instance struct {
	host   *instanceHost
	id     string
	kind   component.Kind
	memory *memory.Account
	live   live.Feed  // data for live debugging
	flow   *live.Flow // throughput counters

	cancel context.CancelFunc // ends Run; nil before start
	done   chan struct{}      // closed when Run has returned, and by a stop without a start

	// hasCurrentSecrets is true only if args are the latest arguments added to Config.Secrets for
	// this ID. A rejected update leaves other arguments there. Pipeline.loadLock guards it.
	hasCurrentSecrets bool

	// files is the version of the named files before the latest build or update. Pipeline.loadLock guards it.
	files filewatch.Version

	// credentials watches the files that the latest build or update has cached. It is nil if there are none.
	credentials atomic.Pointer[credentialWatch]

	// hasReachedWriter is true if its data has led to a writer in any configuration so far.
	// Pipeline.loadLock guards it.
	hasReachedWriter bool

	// hasSuccessor is true if a renamed component waits for its directory.
	hasSuccessor atomic.Bool

	// sharesID is true if it is built while another instance with its ID runs.
	sharesID bool

	// isUnconnected is true if it forwards to no component, and has never reached a writer.
	isUnconnected atomic.Bool

	panicsMu sync.Mutex
	panics   panicRecord

	// store.mu guards the following fields. The holder of Pipeline.loadLock may read generation,
	// built, running and args without it.
	generation *generation // nil before the first build
	built      bool
	running    component.Running
	args       any
	exports    any              // nil before the first export
	evalError  component.Health // Since is zero if the last evaluation succeeded
	defect     component.Health // Since is zero if the arguments have no defects
	health     component.Health // of Run

	unhealthySince time.Time // zero unless it was unhealthy at the last check
}

// localID returns the part of a full ID after the module's.
func localID(id string) string { return path.Base(id) }

// moduleID returns the part of a full ID that names the module; "" for the root.
func moduleID(id string) string {
	if module, _, ok := strings.CutLast(id, "/"); ok {
		return module
	}
	return ""
}

// componentPath returns the value of the component_path label.
func componentPath(id string) string { return "/" + moduleID(id) }

// build creates a new generation of the component.
func (i *instance) build(args any) error {
	i.unregisterMetrics()
	i.hasCurrentSecrets = false // a rejected load may have staged another instance with this ID
	i.files = filewatch.StatArguments(args)
	i.credentials.Store(i.newCredentialWatch(args))

	g := i.newGeneration()
	i.host.store.mu.Lock()
	i.generation = g
	i.host.store.mu.Unlock()

	var running component.Running
	err := g.supervisor.Call(func() (err error) {
		running, err = i.kind.Build(i.host.newEnv(i, g), args)
		return err
	})
	if err != nil {
		i.unregisterMetrics()
		return err
	}

	i.flow.Ledger().SetDeadEnds(listDeadEnds(args))

	i.host.store.mu.Lock()
	defer i.host.store.mu.Unlock()

	i.running = running
	i.args = args
	i.built = true
	i.evalError = component.Health{}
	i.health = component.Health{State: component.Unknown, Message: "built, and not started yet", Since: time.Now()}
	return nil
}

// unregisterMetrics removes the metrics of the component. The caller must hold Pipeline.loadLock.
func (i *instance) unregisterMetrics() {
	if i.generation != nil {
		i.generation.registry.clear()
	}
}

// setExports stores new exports and marks the instance dirty, so that the propagator re-evaluates
// its dependants. Components call it from any goroutine, including during build.
func (i *instance) setExports(g *generation, exports any) {
	i.host.store.mu.Lock()
	defer i.host.store.mu.Unlock()

	if g != i.generation { // the component has been rebuilt
		return
	}
	i.exports = exports
	i.host.changes.markDirty(i)
}

// update replaces the arguments of a component that is built.
func (i *instance) update(args any) error {
	if err := i.callUpdate(args); err != nil {
		return err
	}

	i.flow.Ledger().SetDeadEnds(listDeadEnds(args))

	i.host.store.mu.Lock()
	defer i.host.store.mu.Unlock()
	i.args = args
	i.evalError = component.Health{}
	return nil
}

// callUpdate passes args to the component, and records the versions of the files that they name.
func (i *instance) callUpdate(args any) error {
	// These come first, so that the next check notices a concurrent write.
	files := filewatch.StatArguments(args)
	credentials := i.newCredentialWatch(args)

	if err := i.generation.supervisor.Call(func() error { return i.running.Update(args) }); err != nil {
		return err
	}

	i.files = files
	i.credentials.Store(credentials)
	return nil
}

// start runs a component that is built but not started, in a goroutine of runs. Its context is
// independent of Run's, because stopAll controls the shutdown order. The caller must hold
// Pipeline.loadLock.
func (i *instance) start(runs *sync.WaitGroup) {
	if !i.built || i.cancel != nil {
		return
	}

	ctx, cancel := context.WithCancel(context.Background())
	i.cancel = cancel
	i.setHealth(component.Healthy, "started")

	runs.Go(func() {
		defer close(i.done)
		i.run(ctx)
	})
}

// stop cancels the component without waiting for it. The caller must hold Pipeline.loadLock.
func (i *instance) stop() {
	if i.cancel == nil { // it has never started
		i.cancel = func() {}
		i.unregisterMetrics()
		close(i.done)
		return
	}
	i.cancel()
}

// waitForExit reports whether the component exits within the timeout.
func (i *instance) waitForExit(timeout time.Duration) bool {
	select {
	case <-i.done:
		return true
	default:
	}

	t := time.NewTimer(timeout)
	defer t.Stop()
	select {
	case <-i.done:
		return true
	case <-t.C:
		return false
	}
}

// markExitedEarly records that Run has failed, or has returned before it was stopped.
func (i *instance) markExitedEarly(message string) {
	i.host.store.mu.Lock()
	defer i.host.store.mu.Unlock()
	i.health = component.Health{State: component.Exited, Code: condition.ComponentExited, Message: message, Since: time.Now()}
}

func (i *instance) setHealth(s component.HealthState, message string) {
	i.host.store.mu.Lock()
	defer i.host.store.mu.Unlock()
	i.health = component.Health{State: s, Message: message, Since: time.Now()}
}

// setEvalError records an evaluation error, and reports whether it differs from the previous one.
func (i *instance) setEvalError(message string) (isNew bool) {
	i.host.store.mu.Lock()
	defer i.host.store.mu.Unlock()

	isNew = i.evalError.Message != message
	if isNew {
		i.evalError = component.Health{State: component.Unhealthy, Message: message, Since: time.Now()}
	}
	return isNew
}

func (i *instance) clearEvalError() {
	i.host.store.mu.Lock()
	defer i.host.store.mu.Unlock()
	i.evalError = component.Health{}
}
