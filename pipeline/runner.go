package pipeline

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/pipeline/cleanup"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/rename"
)

// stopGracePeriod is how long a load waits for removed components to exit before it starts new
// ones.
const stopGracePeriod = 5 * time.Second

// A phase is the lifecycle state of a Pipeline.
type phase uint8

const (
	idle phase = iota // Run has not been called
	running
	stopped
)

// errAlreadyRun is returned by a second Run.
var errAlreadyRun = errors.New("the pipeline has been run already")

// A runner starts and stops instances in an order that preserves in-flight data, and waits for
// their goroutines. Pipeline.loadLock guards it.
type runner struct {
	host     *instanceHost
	starts   *startTracker
	register *rename.Register

	phase    phase
	stopping map[string]*instance // removed components that may not have exited yet
	runs     sync.WaitGroup       // goroutines that run instances
}

func newRunner(host *instanceHost, starts *startTracker, kinds []component.Kind) *runner {
	listOnDisk := func() []string { return cleanup.ListComponents(host.env.Dir, kinds) }
	return &runner{
		host:     host,
		starts:   starts,
		register: rename.NewRegister(host.env.Dir, listOnDisk),
		stopping: map[string]*instance{},
	}
}

// start enters the running phase and starts the components of t, which may be nil.
func (r *runner) start(t *tree) error {
	if r.phase != idle {
		return errAlreadyRun
	}

	r.phase = running
	if t != nil {
		r.startComponents(t, func(n *node) bool { return len(t.dependants[n]) > 0 })
		r.startComponents(t, (*node).isComponent)
	}
	return nil
}

// startComponents starts the new components that shouldStart selects. A
// component with dependants may already receive data, so it starts before removed components stop.
// The others start afterwards, because they might use the same port or fetch the same data as a
// removed component.
func (r *runner) startComponents(t *tree, shouldStart func(*node) bool) {
	if r.phase != running {
		return
	}

	r.starts.recordStart()
	for _, n := range t.nodes {
		if n.inst != nil && shouldStart(n) {
			n.inst.start(&r.runs)
		}
	}
}

// startInstance starts one component. It may be called concurrently.
func (r *runner) startInstance(i *instance) {
	if r.phase == running {
		i.start(&r.runs)
	}
}

// stopRemoved stops the components of old that are not in current, and waits up to
// stopGracePeriod. Slower components, such as a draining sink, finish in the background. A later
// load that reuses the ID waits for them, and so does Run before it returns.
func (r *runner) stopRemoved(old, current *tree) {
	if old == nil {
		return
	}

	kept := map[*instance]bool{}
	for _, n := range current.nodes {
		kept[n.inst] = true
	}

	removed := map[*node]bool{}
	for _, n := range old.nodes {
		if n.inst != nil && !kept[n.inst] {
			removed[n] = true
			r.stopping[n.id] = n.inst
		}
	}
	if len(removed) > 0 {
		stopAll(old, func(n *node) bool { return removed[n] }, time.After(stopGracePeriod))
	}

	for id, inst := range r.stopping {
		if inst.waitForExit(0) {
			delete(r.stopping, id)
		}
	}
}

// waitForRemoved waits for the removed component with the given ID, if there is one. It returns false
// if that component is still stopping after the timeout.
func (r *runner) waitForRemoved(id string, timeout time.Duration) bool {
	removed := r.stopping[id]
	return removed == nil || removed.waitForExit(timeout)
}

// shutdown enters the stopped phase, stops the components of t, which may be nil, and waits for them
// and for the removed ones. The error lists the components that have exceeded the timeout.
func (r *runner) shutdown(t *tree, timeout time.Duration) error {
	r.phase = stopped

	end := time.Now().Add(timeout)
	deadline := time.NewTimer(timeout)
	defer deadline.Stop()

	var remaining []string
	if t != nil {
		remaining = stopAll(t, func(n *node) bool { return n.inst != nil }, deadline.C)
	}
	for id, inst := range r.stopping {
		if !inst.waitForExit(time.Until(end)) {
			remaining = append(remaining, id)
		}
	}
	if len(remaining) > 0 {
		return fmt.Errorf("stop: abandoned after %s: %s", timeout, strings.Join(remaining, ", "))
	}

	r.runs.Wait()
	return nil
}

// stopAll stops the nodes of t that shouldStop selects, each after its dependants, and waits for
// them. At the deadline it cancels the rest without waiting, and returns the IDs of the nodes that
// have not exited.
//
// Every node but the remaining components waits for the node's dependants. This
// preserves the order across modules, and lets independent components stop concurrently. All these
// goroutines exit before stopAll returns.
func stopAll(t *tree, shouldStop func(*node) bool, deadline <-chan time.Time) []string {
	expired := make(chan struct{})
	ended := make([]chan struct{}, len(t.nodes))
	for i := range ended {
		ended[i] = make(chan struct{})
	}

	var wg sync.WaitGroup
	for _, n := range t.nodes {
		wg.Go(func() {
			defer close(ended[n.order])
			if n.inst != nil && !shouldStop(n) {
				return // it stays, and no longer sends to the removed components
			}

			for _, d := range t.dependants[n] {
				<-ended[d.order]
			}

			if shouldStop(n) {
				n.inst.stop()
				select {
				case <-n.inst.done:
				case <-expired:
				}
			}
		})
	}

	all := make(chan struct{})
	go func() {
		wg.Wait()
		close(all)
	}()
	select {
	case <-all:
	case <-deadline:
		close(expired)
		<-all
	}

	var remaining []string
	for _, n := range t.nodes {
		if shouldStop(n) && !n.inst.waitForExit(0) {
			remaining = append(remaining, n.id)
		}
	}
	return remaining
}
