package member

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/divvy-collector/divvy/fleet/member/roster"
)

func TestOnlyRetriesOfPendingMessagesAreDropped(t *testing.T) {
	newSend := func(addr string, entries ...roster.Entry) roster.Action {
		return roster.Action{Do: roster.Send, Addr: addr, Entries: entries}
	}
	entry := roster.Entry{Instance: 1, Seq: 1}
	messages := []roster.Action{
		{Do: roster.Sync, Addr: "a"},
		newSend("a", entry),
		newSend("b", entry),
		newSend("a", entry, roster.Entry{Instance: 2, Seq: 1}),
		newSend("a", roster.Entry{Instance: 1, Seq: 2}),
		newSend("a", roster.Entry{Instance: 1, Seq: 1, Down: true}),
		newSend("a", roster.Entry{Instance: 1, Seq: 1, Loans: roster.Loans{Seq: 1}}),
	}
	s := newSender()
	for round := range 2 {
		var wg sync.WaitGroup
		var sent atomic.Int32
		response := make(chan struct{})
		for range 3 {
			for _, a := range messages {
				s.send(t.Context(), &wg, a, func() { sent.Add(1); <-response })
			}
		}
		close(response)
		wg.Wait()
		if int(sent.Load()) != len(messages) {
			t.Errorf("round %d: %d messages were sent, want %d", round, sent.Load(), len(messages))
		}
	}
}
