package singleton

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/cluster/handover/batcher"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/schedule"
)

// Config describes the cluster that shares the tasks.
type Config struct {
	Self        string                            // this node's name in View
	View        *cell.Cell[owner.View]            // the cluster's membership
	Lease       *schedule.Lease                   // how long View may be acted upon; nil: always
	SendMessage func(node string, payload []byte) // sends to the Tasks of the same name on node; nil drops messages
	Reaches     func(node string) bool            // reports whether node is reachable; nil: none is
	Log         *slog.Logger                      // nil discards

	// Store gets each state that this node keeps for a task of another, so that the task can resume from it in
	// a later process. It must not call the Tasks, and may be nil.
	Store func(key owner.Key, state []byte)
}

// A Do runs a task until ctx is done, and returns the state for the next owner, or nil. The cause
// of ctx is a Moved. A Do that returns early is not restarted in the same Turn.
type Do func(ctx context.Context, t *Turn) (state []byte)

// Moved is the cancellation cause of a task. It names the new owner.
type Moved struct {
	At time.Time // the effective time, which is the same on both nodes
	To string    // empty if there is no reachable owner, or if this process is stopping
}

// Error describes the move.
func (m Moved) Error() string {
	return fmt.Sprintf("moved to %q at %s", m.To, m.At.Format(time.RFC3339Nano))
}

// A Turn is a period in which this node owns a task.
type Turn struct {
	Since time.Time // zero if no previous owner is known
	State []byte    // the state from previous owners, or nil; the task itself must track local progress

	tasks *Tasks
	key   owner.Key
}

// Mine reports whether this node owns the task now. Call it before each action that two nodes must
// not both perform, because another node may have taken over while the process was suspended.
func (t *Turn) Mine() bool {
	view, lease := t.tasks.viewAndLease()
	if !lease.Use(time.Now()) {
		return false
	}

	// Load after the lease check, to see the View of the last renewal.
	m, ok := view.Load().Owner(t.key, time.Now().Round(0))
	return ok && m.Name == t.tasks.cfg.Self && !m.Peer
}

// Copy records a checkpoint from which a successor resumes if this node dies. A changed checkpoint
// is sent every few seconds. The caller must not modify state afterwards.
func (t *Turn) Copy(state []byte) { t.tasks.saveCheckpoint(t.key, state) }

// Tasks runs the tasks of a list that this node owns. It is safe for concurrent use.
type Tasks struct {
	cfg    Config
	outbox *batcher.Outbox
	wake   chan struct{} // of capacity 1
	wg     supervise.Group

	mu      sync.Mutex
	view    *cell.Cell[owner.View]
	lease   *schedule.Lease
	agenda  *Agenda
	do      map[owner.Key]Do
	cancels map[owner.Key]context.CancelCauseFunc // of the running tasks
	ctx     context.Context                       // the parent of their contexts; nil before Run and during shutdown
}

// New returns Tasks with an empty list.
func New(cfg Config) *Tasks {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}

	agenda := NewAgenda(cfg.Self, cfg.Reaches)
	if cfg.Store != nil {
		agenda.table.Store = func(id uint64, state []byte, _ time.Time) { cfg.Store(owner.Key(id), state) }
	}

	return &Tasks{
		cfg:     cfg,
		outbox:  batcher.New(cfg.SendMessage),
		wake:    make(chan struct{}, 1),
		view:    cfg.View,
		lease:   cfg.Lease,
		agenda:  agenda,
		cancels: map[owner.Key]context.CancelCauseFunc{},
	}
}

// Set replaces the list. A task that stays on it keeps running, and uses its new Do from its next
// Turn.
func (t *Tasks) Set(do map[owner.Key]Do) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.do = maps.Clone(do)
	t.performLocked(t.agenda.Set(slices.Collect(maps.Keys(do))))
	t.wakeRun()
}

// Follow replaces the View and lease that decide ownership.
func (t *Tasks) Follow(view *cell.Cell[owner.View], lease *schedule.Lease) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.view = view
	t.lease = lease
	t.wakeRun()
}

func (t *Tasks) viewAndLease() (*cell.Cell[owner.View], *schedule.Lease) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.view, t.lease
}

// Owner returns the name of a task's current owner, or "" if it has none.
func (t *Tasks) Owner(key owner.Key) string {
	view, _ := t.viewAndLease()
	m, _ := view.Load().Owner(key, time.Now().Round(0))
	return m.Name
}

// wakeRun makes Run check the agenda.
func (t *Tasks) wakeRun() { syncs.Notify(t.wake) }

const (
	leasePoll = 20 * time.Millisecond // how often a lapsed lease is checked
	maxSleep  = 5 * time.Second       // bounds the time to notice a step of the wall clock
)

// Run runs tasks until ctx is done, and then hands them over to their next owners. It must be
// called only once. When it returns, no Do is running.
func (t *Tasks) Run(ctx context.Context) {
	t.wg.Attach(ctx)
	t.mu.Lock()

	// At shutdown, close cancels each task itself, so that the cause is a Moved.
	t.ctx = context.WithoutCancel(ctx)
	t.mu.Unlock()

	timer := time.NewTimer(0)
	defer timer.Stop()
	var lastUsed, changed <-chan struct{} // change channels of the View that was used last

	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-t.wake:
		case <-changed:
		}

		wait := leasePoll
		changed = nil
		cell, lease := t.viewAndLease()
		if lease.Use(time.Now()) {
			view, current := cell.Get() // load after the lease check, to see the View of the last renewal
			wait = t.advanceAgenda(view, current != lastUsed)
			lastUsed = current
			changed = current
		}
		timer.Reset(wait)
	}

	t.close()
}

// advanceAgenda performs the actions that are due, and returns the time until the next call.
func (t *Tasks) advanceAgenda(view owner.View, changed bool) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()

	now := time.Now().Round(0)
	t.performLocked(t.agenda.Turn(now, view, changed))

	if at, ok := t.agenda.Next(); ok {
		return min(max(at.Sub(now), 0), maxSleep)
	}
	return maxSleep
}

// close ends all tasks, and hands them over.
func (t *Tasks) close() {
	t.mu.Lock()
	t.performLocked(t.agenda.Close(time.Now().Round(0)))
	t.ctx = nil
	t.mu.Unlock()

	// A task queues its final state when it returns, so the flush must follow the wait.
	t.wg.Wait()
	t.outbox.Flush()
}

// performLocked performs the agenda's actions. The caller must hold mu.
func (t *Tasks) performLocked(acts []Act) {
	for _, a := range acts {
		switch a.Do {
		case Begin:
			t.startTaskLocked(a)
		case End:
			if cancel := t.cancels[a.Key]; cancel != nil { // nil if the task has returned early
				cancel(Moved{At: a.Since, To: a.Peer})
			}
		case Send:
			t.outbox.Send(a.Peer, a.Word)
		}
	}
}

// startTaskLocked starts a task. The caller must hold mu.
func (t *Tasks) startTaskLocked(a Act) {
	if t.ctx == nil {
		return
	}

	do := t.do[a.Key]
	ctx, cancel := context.WithCancelCause(t.ctx)
	t.cancels[a.Key] = cancel

	t.wg.Go(func() {
		defer cancel(nil)
		state := do(ctx, &Turn{Since: a.Since, State: a.State, tasks: t, key: a.Key})
		t.finishTask(a.Key, state)
	})
}

// finishTask records the final state of a task that has returned.
func (t *Tasks) finishTask(key owner.Key, state []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()

	delete(t.cancels, key) // first, because the agenda may begin the next turn
	t.performLocked(t.agenda.Ended(key, state))
	t.wakeRun()
}

func (t *Tasks) saveCheckpoint(key owner.Key, state []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.agenda.Copy(key, state) {
		t.wakeRun()
	}
}

// ReceiveMessage handles a payload from the Tasks of another node. It does not block.
func (t *Tasks) ReceiveMessage(from string, payload []byte) {
	messages := batcher.Decode(t.cfg.Log, from, payload)

	t.mu.Lock()
	defer t.mu.Unlock()

	for _, m := range messages {
		t.performLocked(t.agenda.ReceiveMessage(m))
	}
	t.wakeRun()
}
