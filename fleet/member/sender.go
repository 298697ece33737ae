package member

import (
	"context"
	"fmt"
	"sync"

	"github.com/divvy-collector/divvy/fleet/member/roster"
)

// A sender limits the messages of the roster that are in flight. It drops a retry while the first
// attempt still waits for its response: both would use one connection, and retries to slow peers
// would make an overloaded cluster slower still.
type sender struct {
	slots    chan struct{} // has an item for each message in flight
	inFlight sync.Map      // of messageID
}

// A messageID is equal for a message and its retries.
type messageID struct {
	addr    string
	entries string // their versions; empty for a Sync
}

func newSender() *sender { return &sender{slots: make(chan struct{}, maxSending)} }

// send calls deliver in a goroutine of wg once a slot is free, unless an equal message is pending.
func (s *sender) send(ctx context.Context, wg *sync.WaitGroup, a roster.Action, deliver func()) {
	var versions []byte
	for i := range a.Entries {
		e := &a.Entries[i]
		versions = fmt.Appendln(versions, uint64(e.Instance), e.Seq, e.Loans.Seq, e.Down)
	}

	id := messageID{addr: a.Addr, entries: string(versions)}
	_, isPending := s.inFlight.LoadOrStore(id, nil)
	if isPending {
		return
	}

	wg.Go(func() {
		defer s.inFlight.Delete(id)
		select {
		case s.slots <- struct{}{}:
			defer func() { <-s.slots }()
			deliver()
		case <-ctx.Done():
		}
	})
}
