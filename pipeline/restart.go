package pipeline

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/succession"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/pipeline/component"
)

const (
	minRestartBackoff = 100 * time.Millisecond
	maxRestartBackoff = time.Minute

	// reportPanicFor is the time for which a panic makes a component unhealthy. A component that
	// has run for that long restarts with the shortest backoff.
	reportPanicFor = 2 * time.Minute
)

// A generation is the state of an instance from one build to the next. A component that has
// panicked is rebuilt, because its state may be inconsistent and its locks held.
type generation struct {
	registry   *registry
	supervisor *supervise.Supervisor
	ctx        context.Context // carries supervisor; done after a panic that needs a restart
}

// panicRecord describes the panics of an instance.
type panicRecord struct {
	count   int64
	last    time.Time
	message string
}

func (i *instance) newGeneration() *generation {
	log := i.host.env.Log.With("component", i.id)
	ctx := succession.NewContext(context.Background(), i.hasSuccessor.Load)
	ctx, cancel := context.WithCancel(accounting.NewContext(ctx, i.flow.Ledger()))
	s := supervise.New(log, func(p *supervise.Panic, restart bool) {
		i.recordPanic(p)
		if restart {
			cancel()
		}
	})

	r := newRegistry(i.host.collector, componentPath(i.id), localID(i.id), log)
	if i.sharesID {
		r.checker = prometheus.NewRegistry() // that of the process has the same descriptors
	}

	return &generation{
		registry:   r,
		supervisor: s,
		ctx:        supervise.NewContext(ctx, s),
	}
}

// recordPanic does not use store.mu, which the goroutine that has panicked may hold.
func (i *instance) recordPanic(p *supervise.Panic) {
	i.panicsMu.Lock()
	defer i.panicsMu.Unlock()
	i.panics = panicRecord{count: i.panics.count + 1, last: time.Now(), message: p.Error()}
}

func (i *instance) loadPanics() panicRecord {
	i.panicsMu.Lock()
	defer i.panicsMu.Unlock()
	return i.panics
}

// run runs the component until ctx is done or it exits, and restarts it after a panic.
func (i *instance) run(ctx context.Context) {
	var err error
	retry := backoff.Backoff{Min: minRestartBackoff, Max: maxRestartBackoff}
	for {
		g, running := i.loadGeneration()
		started := time.Now()
		done := g.start(ctx, running)
		select {
		case err = <-done:
		case <-g.ctx.Done():
		}

		if g.ctx.Err() == nil { // no panic needs a restart
			break
		}

		if time.Since(started) >= reportPanicFor {
			retry.Reset()
		}
		err = nil
		restarted := i.restart(ctx, done, &retry)
		if !restarted {
			break
		}
	}

	g, _ := i.loadGeneration()
	g.registry.clear()

	isCleanExit := err == nil || errors.Is(err, context.Canceled)
	switch {
	case ctx.Err() != nil && isCleanExit:
		i.setHealth(component.Exited, Stopped)
	case err != nil:
		i.markExitedEarly("exited: " + err.Error())
		i.host.env.Log.Error("component exited", "component", i.id, "err", err)
	default:
		i.markExitedEarly("exited")
	}
}

func (i *instance) loadGeneration() (*generation, component.Running) {
	i.host.store.mu.Lock()
	defer i.host.store.mu.Unlock()
	return i.generation, i.running
}

// start runs the component until ctx is done or it panics. The channel gets the result of Run, and
// is then closed.
func (g *generation) start(ctx context.Context, running component.Running) <-chan error {
	done := make(chan error, 1)
	go func() {
		defer close(done)

		runCtx, cancel := context.WithCancel(g.ctx)
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()

		defer g.supervisor.Recover()
		done <- running.Run(runCtx)
	}()
	return done
}

// restart replaces a component that has panicked, and reports whether the new one is to run. The
// new one is built first, so that its sources wait for it as they do at the start of the process.
func (i *instance) restart(ctx context.Context, done <-chan error, retry *backoff.Backoff) bool {
	due := time.After(retry.Next())
	built := i.rebuild(ctx, true)
	i.setHealth(component.Unhealthy, "restarting after a "+i.loadPanics().message)

	select {
	case <-done:
	case <-time.After(i.host.env.Drain + stopGracePeriod):
		i.host.env.Log.Error("the component has not stopped after its panic; restart divvy if it stays unhealthy",
			"component", i.id)
	}

	for {
		select {
		case <-due:
		case <-ctx.Done():
			return false
		}

		if built || i.rebuild(ctx, false) {
			i.setHealth(component.Healthy, "started")
			return true
		}
		due = time.After(retry.Next())
	}
}

// rebuild builds the component with its current arguments, and reports whether it is built. With
// discard it replaces one that is built.
func (i *instance) rebuild(ctx context.Context, discard bool) bool {
	select {
	case i.host.loadLock <- struct{}{}:
		defer i.host.loadLock.Unlock()
	case <-ctx.Done(): // the holder of loadLock may be waiting for this instance
		return false
	}

	isAlreadyRebuilt := i.built && !discard
	if ctx.Err() != nil || isAlreadyRebuilt {
		return ctx.Err() == nil
	}

	i.host.store.mu.Lock()
	i.built = false
	i.host.store.mu.Unlock()

	err := i.build(i.args)
	if err != nil {
		i.setEvalError(fmt.Sprintf("cannot restart after a %s: %v", i.loadPanics().message, err))
	}
	return err == nil
}

// addPanics makes a healthy component unhealthy for a while after a panic.
func addPanics(h component.Health, r panicRecord) component.Health {
	if h.State != component.Healthy || r.count == 0 || time.Since(r.last) >= reportPanicFor {
		return h
	}
	return component.Health{State: component.Unhealthy, Message: "recovered from a " + r.message, Since: r.last}
}

var panicsDesc = prometheus.NewDesc("divvy_component_panics_total", "Panics that were recovered.",
	[]string{"component_path", "component_id"}, nil)

// A panicCollector reports the components that have panicked.
type panicCollector struct{ store *store }

// Describe implements prometheus.Collector.
func (panicCollector) Describe(ch chan<- *prometheus.Desc) { ch <- panicsDesc }

// Collect implements prometheus.Collector.
func (c panicCollector) Collect(ch chan<- prometheus.Metric) {
	for _, n := range c.store.currentTree().listComponents() {
		if n.inst == nil {
			continue
		}
		if count := n.inst.loadPanics().count; count > 0 {
			ch <- prometheus.MustNewConstMetric(panicsDesc, prometheus.CounterValue, float64(count),
				componentPath(n.id), localID(n.id))
		}
	}
}

// Stopped is the health message of a component that has exited because the node stops.
const Stopped = "stopped"
