package pipeline

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// startTimeout limits the wait for a component whose start hangs.
const startTimeout = 5 * time.Second

// moduleTimeout limits the wait for modules, which may or may not have listeners.
const moduleTimeout = 20 * time.Second

// startPollInterval is short, because a port usually opens within milliseconds.
const startPollInterval = 5 * time.Millisecond

// HasStarted reports whether the components of the first configuration have tried to open their
// ports. That includes those that still wait for a value, however long that takes. Once it is true,
// it stays true.
func (p *Pipeline) HasStarted() bool { return p.starts.hasStarted() }

// WaitForListeners waits until new components have tried to open their ports, for at most five
// seconds or until ctx is done. It does not wait for components that still lack a value.
func (p *Pipeline) WaitForListeners(ctx context.Context) {
	if p.starts.since.Load() == nil { // no component runs yet
		return
	}

	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()

	for slices.ContainsFunc(p.store.currentTree().listComponents(), p.starts.isStarting) {
		select {
		case <-ctx.Done():
			return
		case <-time.After(startPollInterval):
		}
	}
}

// A startTracker decides when the first components have started. It is safe for concurrent use.
type startTracker struct {
	store *store

	since atomic.Pointer[time.Time] // the start of the timeouts; nil before the first components start
	done  atomic.Bool
}

// recordStart starts the timeouts. Only the first call has an effect.
func (t *startTracker) recordStart() { t.since.CompareAndSwap(nil, new(time.Now())) }

// hasStarted implements Pipeline.HasStarted.
func (t *startTracker) hasStarted() bool {
	if t.done.Load() {
		return true
	}
	since := t.since.Load()
	if since == nil {
		return false
	}

	components := t.store.currentTree().listComponents()
	if slices.ContainsFunc(components, t.isWaitingListener) {
		t.since.Store(new(time.Now())) // its own start has not begun
		return false
	}
	if time.Since(*since) < moduleTimeout && slices.ContainsFunc(t.store.currentTree().nodes, t.isWaitingModule) {
		return false
	}
	if time.Since(*since) < startTimeout && slices.ContainsFunc(components, t.isStarting) {
		return false
	}

	t.done.Store(true)
	return true
}

// isWaitingListener reports whether n will open ports once it has its arguments.
func (t *startTracker) isWaitingListener(n *node) bool {
	t.store.mu.Lock()
	defer t.store.mu.Unlock()

	isListener := n.inst != nil && n.Kind.OpensPorts
	isValid := len(n.defects) == 0 && n.itemError == ""
	return isListener && isValid && !n.inst.built
}

// isWaitingModule reports whether n is a module or a foreach whose content is still being fetched.
func (t *startTracker) isWaitingModule(n *node) bool {
	t.store.mu.Lock()
	defer t.store.mu.Unlock()

	isModule := n.From != nil || n.Role == graph.Foreach
	return isModule && n.pending != "" && len(n.children) == 0
}

// isStarting reports whether n is about to open its ports.
func (t *startTracker) isStarting(n *node) bool {
	r, _, built := t.store.findRunning(n.id)
	return built && !r.HasStarted()
}

// haveReceiversListened implements component.Env.HaveReceiversListened.
func (st *store) haveReceiversListened() bool {
	for _, n := range st.currentTree().listComponents() {
		isReceiver := n.Kind.OpensPorts && n.Kind.Role.IsSource() && n.Kind.Data == live.OpenTelemetry
		if !isReceiver || n.itemError != "" {
			continue
		}

		r, _, isBuilt := st.findRunning(n.id)
		if !isBuilt {
			return false
		}
		if l, ok := r.As[interface{ HasListened() bool }](); ok && !l.HasListened() {
			return false
		}
	}
	return true
}
