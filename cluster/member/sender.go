package member

import (
	"context"
	"fmt"
	"sync"

	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// A sender limits the messages of the roster that are in flight. A peer gets one message about a subject at
// a time, and then only the newest one. Retries and obsolete messages to slow peers would make an overloaded
// cluster slower still.
type sender struct {
	slots chan struct{} // has an item for each message in flight

	mu      sync.Mutex
	pending map[messageID]pendingMessage // the newest of each subject that waits or is in flight
}

// A messageID is equal for messages that supersede each other.
type messageID struct {
	addr    string
	subject string // the instances of the entries; empty for a Sync
}

type pendingMessage struct {
	versions string // of the entries; equal for a retry
	deliver  func()
}

func newSender() *sender {
	return &sender{slots: make(chan struct{}, maxSending), pending: map[messageID]pendingMessage{}}
}

// send calls deliver in a goroutine of wg, unless a later message supersedes it or an equal one is pending.
func (s *sender) send(ctx context.Context, wg *sync.WaitGroup, a roster.Action, deliver func()) {
	var subject, versions []byte
	for i := range a.Entries {
		e := &a.Entries[i]
		subject = fmt.Appendln(subject, uint64(e.Instance))
		versions = fmt.Appendln(versions, e.Seq, e.Loans.Seq, e.Down)
	}
	id := messageID{addr: a.Addr, subject: string(subject)}

	s.mu.Lock()
	defer s.mu.Unlock()

	_, isPending := s.pending[id]
	s.pending[id] = pendingMessage{versions: string(versions), deliver: deliver}
	if !isPending {
		wg.Go(func() { s.deliverPending(ctx, id) })
	}
}

// deliverPending waits for a slot, and sends the newest message until there is no newer one.
func (s *sender) deliverPending(ctx context.Context, id messageID) {
	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
	case <-ctx.Done():
		return
	}

	for msg := s.takeNewer(id, nil); msg != nil; msg = s.takeNewer(id, msg) {
		msg.deliver()
	}
}

// takeNewer returns the pending message. If that equals the one that was sent, it removes it and returns nil.
func (s *sender) takeNewer(id messageID, sent *pendingMessage) *pendingMessage {
	s.mu.Lock()
	defer s.mu.Unlock()

	msg := s.pending[id]
	if sent != nil && sent.versions == msg.versions {
		delete(s.pending, id)
		return nil
	}
	return &msg
}
