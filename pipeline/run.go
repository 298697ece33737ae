package pipeline

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/grafana/alloy/syntax/diag"
)

// errAlreadyRun is returned by a second Run.
var errAlreadyRun = errors.New("the pipeline has been run already")

// Run runs the components of the current and later configurations until ctx is cancelled. It then
// stops each component after its dependants, and returns. Components that do not exit within
// Config.ShutdownDeadline are abandoned and listed in the error. Run may be called only once.
func (p *Pipeline) Run(ctx context.Context) error {
	if err := p.startRunning(); err != nil {
		return err
	}
	for {
		select {
		case <-ctx.Done():
			return p.shutdown()
		case <-p.wake:
			p.loadLock.Lock()
			p.propagateExports()
			p.loadLock.Unlock()
		}
	}
}

// startRunning enters the running phase and starts the loaded components.
func (p *Pipeline) startRunning() error {
	p.loadLock.Lock()
	defer p.loadLock.Unlock()
	if p.phase != idle {
		return errAlreadyRun
	}
	p.phase = running
	if p.tree != nil {
		p.startComponents(true)
		p.startComponents(false)
	}
	return nil
}

// shutdown stops all components and waits for them.
func (p *Pipeline) shutdown() error {
	p.loadLock.Lock()
	defer p.loadLock.Unlock()
	p.phase = stopped
	defer p.metrics.unregister()
	deadline := time.NewTimer(p.cfg.ShutdownDeadline)
	defer deadline.Stop()
	var remaining []string
	if p.tree != nil {
		remaining = p.stopAll(p.tree, func(n *node) bool { return n.inst != nil }, deadline.C)
	}
	for id, inst := range p.stopping {
		if !inst.waitForExit(p.cfg.ShutdownDeadline) {
			remaining = append(remaining, id)
		}
	}
	if len(remaining) > 0 {
		return fmt.Errorf("stop: abandoned after %s: %s", p.cfg.ShutdownDeadline, strings.Join(remaining, ", "))
	}
	p.runs.Wait()
	return nil
}

// stopAll stops the nodes of t that shouldStop selects, each after its dependants, and waits for
// them. At the deadline it cancels the rest without waiting, and returns the IDs of the nodes that
// have not exited.
//
// Every node, selected or not, gets a goroutine that waits for the node's dependants. This
// preserves the order across modules, and lets independent components stop concurrently. All these
// goroutines exit before stopAll returns.
func (p *Pipeline) stopAll(t *tree, shouldStop func(*node) bool, deadline <-chan time.Time) []string {
	expired := make(chan struct{})
	ended := make([]chan struct{}, len(t.nodes))
	for i := range ended {
		ended[i] = make(chan struct{})
	}
	var wg sync.WaitGroup
	for _, n := range t.nodes {
		wg.Go(func() {
			defer close(ended[n.order])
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
	go func() { wg.Wait(); close(all) }()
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

// newDiagnostic returns an error without a position.
func newDiagnostic(message string) diag.Diagnostic {
	return diag.Diagnostic{Severity: diag.SeverityLevelError, Message: message}
}
