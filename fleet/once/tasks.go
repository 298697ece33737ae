package once

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/fleet/handover/post"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/schedule"
	"github.com/divvy-collector/divvy/internal/supervise"
)

// Config describes the cluster that shares the tasks.
type Config struct {
	Self        string                            // this node's name in View
	View        *cell.Cell[owner.View]            // the cluster's membership
	Lease       *schedule.Lease                   // how long View may be acted upon; nil: always
	SendMessage func(node string, payload []byte) // sends to the Tasks of the same name on node; nil drops messages
	Reaches     func(node string) bool            // reports whether node is reachable; nil: none is
	Log         *slog.Logger                      // nil discards

	// Deprecated: Use SendMessage.
	Tell func(node string, payload []byte)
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
	m, ok := view.Load().Owner(t.key, time.Now().Round(0)) // load after the lease check, to see the View of the last renewal
	return ok && m.Name == t.tasks.cfg.Self && !m.Peer
}

// Copy records a checkpoint from which a successor resumes if this node dies. A changed checkpoint
// is sent every few seconds. The caller must not modify state afterwards.
func (t *Turn) Copy(state []byte) { t.tasks.saveCheckpoint(t.key, state) }

// Tasks runs the tasks of a list that this node owns. It is safe for concurrent use.
type Tasks struct {
	cfg    Config
	outbox *post.Outbox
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
	cfg.applyDeprecated()
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	return &Tasks{
		cfg: cfg, outbox: post.New(cfg.SendMessage), wake: make(chan struct{}, 1),
		view: cfg.View, lease: cfg.Lease, agenda: NewAgenda(cfg.Self, cfg.Reaches),
		cancels: map[owner.Key]context.CancelCauseFunc{},
	}
}

// Set replaces the list. A task that stays on it keeps running, and uses its new Do from its next
// Turn.
func (s *Tasks) Set(do map[owner.Key]Do) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.do = maps.Clone(do)
	s.performLocked(s.agenda.Set(slices.Collect(maps.Keys(do))))
	s.wakeRun()
}

// Follow replaces the View and lease that decide ownership.
func (s *Tasks) Follow(view *cell.Cell[owner.View], lease *schedule.Lease) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.view, s.lease = view, lease
	s.wakeRun()
}

func (s *Tasks) viewAndLease() (*cell.Cell[owner.View], *schedule.Lease) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.view, s.lease
}

// Owner returns the name of a task's current owner, or "" if it has none.
func (s *Tasks) Owner(key owner.Key) string {
	view, _ := s.viewAndLease()
	m, _ := view.Load().Owner(key, time.Now().Round(0))
	return m.Name
}

// wakeRun makes Run check the agenda.
func (s *Tasks) wakeRun() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

const (
	leasePoll = 20 * time.Millisecond // how often a lapsed lease is checked
	maxSleep  = 5 * time.Second       // bounds the time to notice a step of the wall clock
)

// Run runs tasks until ctx is done, and then hands them over to their next owners. It must be
// called only once. When it returns, no Do is running.
func (s *Tasks) Run(ctx context.Context) {
	s.wg.Attach(ctx)
	s.mu.Lock()
	s.ctx = context.WithoutCancel(ctx)
	s.mu.Unlock()
	timer := time.NewTimer(0)
	defer timer.Stop()
	var lastUsed, changed <-chan struct{} // change channels of the View that was used last
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-s.wake:
		case <-changed:
		}
		wait := leasePoll
		changed = nil
		if cell, lease := s.viewAndLease(); lease.Use(time.Now()) {
			view, current := cell.Get() // load after the lease check, to see the View of the last renewal
			wait = s.advanceAgenda(view, current != lastUsed)
			lastUsed, changed = current, current
		}
		timer.Reset(wait)
	}
	s.close()
}

// advanceAgenda performs the actions that are due, and returns the time until the next call.
func (s *Tasks) advanceAgenda(view owner.View, changed bool) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now().Round(0)
	s.performLocked(s.agenda.Turn(now, view, changed))
	if at, ok := s.agenda.Next(); ok {
		return min(max(at.Sub(now), 0), maxSleep)
	}
	return maxSleep
}

// close ends all tasks, and hands them over.
func (s *Tasks) close() {
	s.mu.Lock()
	s.performLocked(s.agenda.Close(time.Now().Round(0)))
	s.ctx = nil
	s.mu.Unlock()
	s.wg.Wait()
	s.outbox.Flush()
}

// performLocked performs the agenda's actions. The caller must hold mu.
func (s *Tasks) performLocked(acts []Act) {
	for _, a := range acts {
		switch a.Do {
		case Begin:
			s.startTaskLocked(a)
		case End:
			s.cancels[a.Key](Moved{At: a.Since, To: a.Peer})
		case Send:
			s.outbox.Send(a.Peer, a.Word)
		}
	}
}

// startTaskLocked starts a task. The caller must hold mu.
func (s *Tasks) startTaskLocked(a Act) {
	if s.ctx == nil {
		return
	}
	do := s.do[a.Key]
	ctx, cancel := context.WithCancelCause(s.ctx)
	s.cancels[a.Key] = cancel
	s.wg.Go(func() {
		defer cancel(nil)
		s.finishTask(a.Key, do(ctx, &Turn{Since: a.Since, State: a.State, tasks: s, key: a.Key}))
	})
}

// finishTask records the final state of a task that has returned.
func (s *Tasks) finishTask(key owner.Key, state []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.performLocked(s.agenda.Ended(key, state))
	s.wakeRun()
}

func (s *Tasks) saveCheckpoint(key owner.Key, state []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.agenda.Copy(key, state) {
		s.wakeRun()
	}
}

// ReceiveMessage handles a payload from the Tasks of another node. It does not block.
func (s *Tasks) ReceiveMessage(from string, payload []byte) {
	messages := post.Decode(s.cfg.Log, from, payload)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range messages {
		s.performLocked(s.agenda.ReceiveMessage(m))
	}
	s.wakeRun()
}
