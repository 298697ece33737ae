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

// Config says among which nodes tasks are shared.
type Config struct {
	Self        string                            // this node's name in View
	View        *cell.Cell[owner.View]            // who is in the cluster
	Lease       *schedule.Lease                   // how long View may be acted upon; nil: always
	SendMessage func(node string, payload []byte) // sends a note to the Tasks of the same name there; nil: nobody gets any
	Reaches     func(node string) bool            // whether notes may arrive there; nil: none may
	Log         *slog.Logger                      // nil discards

	// Deprecated: Use SendMessage.
	Tell func(node string, payload []byte)
}

// A Do does a task until ctx is done, and returns what the next owner goes on from; nil:
// there is nothing to know. The cause of ctx is a Moved. One that returns earlier is not
// begun again in the same Turn.
type Do func(ctx context.Context, t *Turn) (state []byte)

// Moved says whose a task is that ends here.
type Moved struct {
	At time.Time // since when: the same on both nodes
	To string    // "": nobody's that can be told; or this process ends
}

// Error returns who has the task since when.
func (m Moved) Error() string {
	return fmt.Sprintf("moved to %q at %s", m.To, m.At.Format(time.RFC3339Nano))
}

// A Turn is the time in which a task is this node's.
type Turn struct {
	Since time.Time // zero: nobody else is known to have had it
	State []byte    // what others have left, at least; nil: nothing. What was done here the task knows itself

	tasks *Tasks
	key   owner.Key
}

// Mine reports whether the task is this node's at this moment. It is asked before each act
// that must not be done by two nodes: a process that was stopped learns here that others
// went on.
func (t *Turn) Mine() bool {
	view, lease := t.tasks.viewAndLease()
	if !lease.Use(time.Now()) {
		return false
	}
	m, ok := view.Load().Owner(t.key, time.Now().Round(0)) // only now: what the lease was renewed for is in it
	return ok && m.Name == t.tasks.cfg.Self && !m.Peer
}

// Copy says what an heir could go on from if this node died now. It is sent every few
// seconds if it has changed, and must not be written to afterwards.
func (t *Turn) Copy(state []byte) { t.tasks.saveCheckpoint(t.key, state) }

// Tasks does those of a list that are this node's. Any number of goroutines may use it.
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
	cancels map[owner.Key]context.CancelCauseFunc // of what runs
	ctx     context.Context                       // of what runs; nil: Run has not begun, or ends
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

// Set replaces the list. A task that is on both goes on as it is, and is done by its new Do
// from its next Turn on.
func (s *Tasks) Set(do map[owner.Key]Do) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.do = maps.Clone(do)
	s.performLocked(s.agenda.Set(slices.Collect(maps.Keys(do))))
	s.wakeRun()
}

// Follow asks view for owners from now on, for as long as lease allows.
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

// Owner returns the name of the node that has a task now; "": none has.
func (s *Tasks) Owner(key owner.Key) string {
	view, _ := s.viewAndLease()
	m, _ := view.Load().Owner(key, time.Now().Round(0))
	return m.Name
}

// wakeRun has Run look at the agenda.
func (s *Tasks) wakeRun() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

const (
	leasePoll = 20 * time.Millisecond // how often a lapsed lease is asked for again
	maxSleep  = 5 * time.Second       // after that a step of the wall clock is noticed
)

// Run does tasks until ctx is done, and hands over what others have next. It is called
// once. When it returns, no Do runs.
func (s *Tasks) Run(ctx context.Context) {
	s.wg.Attach(ctx)
	s.mu.Lock()
	s.ctx = context.WithoutCancel(ctx)
	s.mu.Unlock()
	timer := time.NewTimer(0)
	defer timer.Stop()
	var lastUsed, changed <-chan struct{} // of the View that was asked last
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
			view, current := cell.Get() // only now: what the lease was renewed for is in it
			wait = s.advanceAgenda(view, current != lastUsed)
			lastUsed, changed = current, current
		}
		timer.Reset(wait)
	}
	s.close()
}

// advanceAgenda lets the agenda look, and returns when it wants to again.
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

// performLocked does what the agenda wants. It needs mu.
func (s *Tasks) performLocked(acts []Act) {
	for _, a := range acts {
		switch a.Do {
		case Begin:
			s.startTaskLocked(a)
		case End:
			s.cancels[a.Key](Moved{At: a.Since, To: a.Peer})
		case Send:
			s.outbox.Say(a.Peer, a.Word)
		}
	}
}

// startTaskLocked begins a task. It needs mu.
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

// finishTask takes what a task has left.
func (s *Tasks) finishTask(key owner.Key, state []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.performLocked(s.agenda.Ended(key, state))
	s.wakeRun()
}

// saveCheckpoint takes what an heir would go on from.
func (s *Tasks) saveCheckpoint(key owner.Key, state []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.agenda.Copy(key, state) {
		s.wakeRun()
	}
}

// ReceiveMessage takes a note from the Tasks of another node. It returns at once.
func (s *Tasks) ReceiveMessage(from string, payload []byte) {
	messages := post.Decode(s.cfg.Log, from, payload)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range messages {
		s.performLocked(s.agenda.ReceiveMessage(m))
	}
	s.wakeRun()
}
