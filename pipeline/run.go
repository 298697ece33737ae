package pipeline

import "context"

// Run runs the components of the current and later configurations until ctx is cancelled. It then
// stops each component after its dependants, and returns. Components that do not exit within
// Config.ShutdownDeadline are abandoned and listed in the error. Run may be called only once.
func (p *Pipeline) Run(ctx context.Context) error {
	if err := p.startRunning(); err != nil {
		return err
	}

	go p.followCredentials(ctx)

	for {
		select {
		case <-ctx.Done():
			return p.shutdown()
		case <-p.changes.wake:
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
	return p.runner.start(p.store.currentTree())
}

// propagateExports re-evaluates the dependants of changed exports, and applies structural changes
// last. The caller must hold loadLock.
func (p *Pipeline) propagateExports() {
	p.metrics.evaluating.Set(1)
	defer p.metrics.evaluating.Set(0)

	needsReload := p.propagator.propagate()
	if needsReload {
		p.reloadModules()
	}
}

// reloadModules reloads the current sources after a structural change. If that fails, the running
// components continue, and the import and foreach blocks become unhealthy with the error.
func (p *Pipeline) reloadModules() {
	if err := p.loadLocked(p.newStage(p.sources)); err != nil {
		p.log.Error("cannot reload the changed modules", "err", err)
		p.store.setReloadError(err)
	}
}

// shutdown stops all components and waits for them.
func (p *Pipeline) shutdown() error {
	p.loadLock.Lock()
	defer p.loadLock.Unlock()
	defer p.metrics.unregister()

	p.host.isShuttingDown.Store(true)

	return p.runner.shutdown(p.store.currentTree(), p.cfg.ShutdownDeadline)
}
