package deliver

import (
	"context"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
)

// logDrainAfter is the duration from which a drain is logged.
const logDrainAfter = time.Second

// A drainState is the state of the final delivery at shutdown.
type drainState struct {
	once      sync.Once
	started   chan struct{} // closed when the first drain starts
	abandoned chan struct{} // signal: the receiver keeps failing
}

func newDrainState() *drainState {
	return &drainState{started: make(chan struct{}), abandoned: make(chan struct{}, 1)}
}

// Drain waits until all records are delivered, for limit at most. It returns early if ctx ends or
// the receiver keeps failing. It calls flush before each check, and may be called again.
func (e *Endpoint) Drain(ctx context.Context, limit time.Duration, flush func() error) {
	e.drain.once.Do(func() {
		e.health.resetStreak() // earlier failures do not count against the drain
		close(e.drain.started)
	})

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	slow := time.After(logDrainAfter)
	for {
		if err := flush(); err != nil {
			return
		}
		if e.backlog.queue.Stats().Records == 0 {
			return
		}

		select {
		case <-e.backlog.acked:
		case <-slow:
			e.cfg.Log.Info("draining the queue before stopping; "+
				"data that the receiver does not accept in time goes to a peer or stays on disk",
				e.cfg.Items, e.backlog.queue.Stats().Items,
				"until", time.Now().Add(limit-logDrainAfter).Round(time.Second))
		case <-e.drain.abandoned:
			syncs.Notify(e.drain.abandoned) // for a further drain
			return
		case <-ctx.Done():
			return
		}
	}
}
