package pipeline

import (
	"context"
	"path"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/internal/runtime/memory"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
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
	p      *Pipeline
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

	panicsMu sync.Mutex
	panics   panicRecord

	// Pipeline.mu guards the following fields. The holder of Pipeline.loadLock may read generation,
	// built, running and args without it.
	generation *generation // nil before the first build
	built      bool
	running    component.Running
	args       any
	exports    any              // nil before the first export
	evalError  component.Health // Since is zero if the last evaluation succeeded
	defect     component.Health // Since is zero if the arguments have no defects
	health     component.Health // of Run
}

// newInstance returns an instance for n that is not built.
func (p *Pipeline) newInstance(n *node) *instance {
	return &instance{
		p: p, id: n.id, kind: n.Kind, done: make(chan struct{}), memory: p.cfg.Memory.NewAccount(), flow: live.NewFlow(),
		health: component.Health{State: component.Unknown, Message: "not evaluated yet", Since: time.Now()},
	}
}

// localID returns the part of a full ID after the module's.
func localID(id string) string { return path.Base(id) }

// moduleID returns the part of a full ID that names the module; "" for the root.
func moduleID(id string) string {
	if i := strings.LastIndexByte(id, '/'); i >= 0 {
		return id[:i]
	}
	return ""
}

// componentPath returns the value of the component_path label.
func componentPath(id string) string { return "/" + moduleID(id) }

// findReusableInstance returns the existing instance that n can reuse, or nil.
func (p *Pipeline) findReusableInstance(n *node) *instance {
	p.mu.Lock()
	defer p.mu.Unlock()
	old := p.tree.byID(n.id)
	if old == nil || old.inst == nil || !old.inst.built || old.Name != n.Name || old.inst.health.State == component.Exited {
		return nil
	}
	return old.inst
}

// build creates a new generation of the component.
func (i *instance) build(args any) error {
	i.unregisterMetrics()
	i.hasCurrentSecrets = false // a rejected load may have staged another instance with this ID
	g := i.newGeneration()
	i.p.mu.Lock()
	i.generation = g
	i.p.mu.Unlock()
	var running component.Running
	err := g.supervisor.Call(func() (err error) {
		running, err = i.kind.Build(i.newEnv(g), args)
		return err
	})
	if err != nil {
		i.unregisterMetrics()
		return err
	}
	i.p.mu.Lock()
	defer i.p.mu.Unlock()
	i.running, i.args, i.built = running, args, true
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

// newEnv returns the environment of one generation.
func (i *instance) newEnv(g *generation) component.Env {
	env := i.p.cfg.Env
	env.ID = i.id
	env.Log = env.Log.With("component", i.id)
	env.Dir = filepath.Join(env.Dir, filepath.FromSlash(i.id))
	env.Registry, env.Memory, env.Supervisor = g.registry, i.memory, g.supervisor
	env.HTTPPath = "/api/v0/component/" + i.id + "/"
	env.Export = func(exports any) { i.setExports(g, exports) }
	env.Live, env.Flow = &i.live, i.flow
	env.Stamps = i.p.listAddedLabels
	env.SendMessage = func(node string, message []byte) {
		if send := i.p.cfg.SendMessage; send != nil {
			send(node, i.id, message)
		}
	}
	if handOver := i.p.cfg.HandOver; handOver != nil {
		env.HandOver = func(ctx context.Context, node string, request []byte) error {
			return handOver(ctx, node, i.id, request)
		}
	}
	return env
}

// setExports stores new exports and marks the instance dirty, so that propagateExports re-evaluates
// its dependants. Components call it from any goroutine, including during build.
func (i *instance) setExports(g *generation, exports any) {
	p := i.p
	p.mu.Lock()
	if g != i.generation {
		p.mu.Unlock()
		return
	}
	i.exports = exports
	if _, isDirty := p.dirty[i]; !isDirty {
		p.dirty[i] = time.Now()
	}
	p.mu.Unlock()
	p.wakeUp()
}

// wakeUp makes Run call propagateExports.
func (p *Pipeline) wakeUp() {
	select {
	case p.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// update replaces the arguments of a component that is built.
func (i *instance) update(args any) error {
	if err := i.generation.supervisor.Call(func() error { return i.running.Update(args) }); err != nil {
		return err
	}
	i.p.mu.Lock()
	defer i.p.mu.Unlock()
	i.args = args
	i.evalError = component.Health{}
	return nil
}

// start runs a component that is built but not started. Its context is independent of Run's,
// because stopAll controls the shutdown order. The caller must hold Pipeline.loadLock.
func (i *instance) start() {
	if !i.built || i.cancel != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	i.cancel = cancel
	i.setHealth(component.Healthy, "started")
	i.p.runs.Go(func() {
		defer close(i.done)
		i.run(ctx)
	})
}

// stop cancels the component without waiting for it. The caller must hold Pipeline.loadLock.
func (i *instance) stop() {
	if i.cancel == nil {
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

func (i *instance) setHealth(s component.HealthState, message string) {
	i.p.mu.Lock()
	defer i.p.mu.Unlock()
	i.health = component.Health{State: s, Message: message, Since: time.Now()}
}

// setEvalError records an evaluation error, and reports whether it differs from the previous one.
func (i *instance) setEvalError(message string) (isNew bool) {
	i.p.mu.Lock()
	defer i.p.mu.Unlock()
	if isNew = i.evalError.Message != message; isNew {
		i.evalError = component.Health{State: component.Unhealthy, Message: message, Since: time.Now()}
	}
	return isNew
}

func (i *instance) clearEvalError() {
	i.p.mu.Lock()
	defer i.p.mu.Unlock()
	i.evalError = component.Health{}
}

// loadExports returns the value that references to n evaluate to.
func (p *Pipeline) loadExports(n *node) any {
	switch n.Role {
	case graph.Argument:
		return map[string]any{"value": p.loadValue(n)}
	case graph.Custom:
		out := map[string]any{}
		for name, e := range n.exportNodes() {
			out[name] = p.loadValue(e)
		}
		return out
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if n.inst != nil && n.inst.exports != nil {
		return n.inst.exports
	}
	return zeroExports(n.Kind.Exports)
}

// zeroExports returns the zero value of t, which is used until a component's first export.
func zeroExports(t reflect.Type) any {
	if t == nil {
		return nil
	}
	return reflect.Zero(t).Interface()
}

// sampleExports returns exports for type checking: the zero value of t with one element in each
// list, because an empty list converts to any list type.
func sampleExports(t reflect.Type) any {
	if t == nil || t.Kind() != reflect.Struct {
		return zeroExports(t)
	}
	v := reflect.New(t).Elem()
	for i := range v.NumField() {
		if f := v.Field(i); f.CanSet() && f.Kind() == reflect.Slice {
			f.Set(reflect.MakeSlice(f.Type(), 1, 1))
		}
	}
	return v.Interface()
}

// loadValue reads n.value under mu.
func (p *Pipeline) loadValue(n *node) any {
	p.mu.Lock()
	defer p.mu.Unlock()
	return n.value
}

// findMissingExport returns the ID of a component that n reads, directly or through modules, and
// that has not exported yet, or "" if there is none. In a dry run, all exports count as missing.
func (p *Pipeline) findMissingExport(n *node, dryRun bool) string {
	for _, r := range n.dependencies {
		switch {
		case r.pending != "":
			return r.id
		case r.Role != graph.Component && r.Role != graph.Import:
			if id := p.findMissingExport(r, dryRun); id != "" {
				return id
			}
		case dryRun || !p.hasExported(r.inst):
			return r.id
		}
	}
	return ""
}

func (p *Pipeline) hasExported(i *instance) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return i.exports != nil
}
