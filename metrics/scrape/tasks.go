package scrape

import "github.com/divvy-collector/divvy/base/supervise"

// A taskGroup runs the background work of a pool, which Run waits for. The tasks of one target run
// one after another.
type taskGroup struct {
	supervise.Group
}

// enqueueLocked runs work in a goroutine, after all earlier tasks of t. Two slots that are due
// together after a delay are thus served in order, which a mutex would not guarantee. The caller
// must hold the pool's mu.
func (g *taskGroup) enqueueLocked(t *target, work func()) {
	before := t.lastTask
	done := make(chan struct{})
	t.lastTask = done

	g.Go(func() {
		defer t.finishTask(done)
		if before != nil {
			<-before
		}
		work()
	})
}

// beginRequestLocked makes j the latest task of its target, until finishRequest. The result is
// closed when the previous task has ended, and may be nil. The caller must hold the pool's mu.
func (g *taskGroup) beginRequestLocked(j *job) (before <-chan struct{}) {
	before = j.t.lastTask
	j.taskDone = make(chan struct{})
	j.t.lastTask = j.taskDone

	g.Add(1)
	return before
}

// finishRequest ends the task that beginRequestLocked has begun.
func (g *taskGroup) finishRequest(j *job) {
	j.t.finishTask(j.taskDone)
	g.Done()
}
