package member

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/divvy-collector/divvy/cluster/member/roster"
)

func TestASlowPeerGetsOnlyTheNewestAnnouncement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSender()
		response := make(chan struct{})

		var wg sync.WaitGroup
		var sent []uint32
		for seq := range uint32(5) {
			a := roster.Action{Do: roster.Send, Addr: "a", Entries: []roster.Entry{{Instance: 1, Seq: seq}}}
			s.send(t.Context(), &wg, a, func() {
				sent = append(sent, seq)
				<-response
			})
			synctest.Wait()
		}

		close(response)
		wg.Wait()
		if !slices.Equal(sent, []uint32{0, 4}) {
			t.Errorf("sent the versions %v; want the first and the last", sent)
		}
	})
}

func TestRetriesOfPendingMessagesAreDropped(t *testing.T) {
	newSend := func(addr string, entries ...roster.Entry) roster.Action {
		return roster.Action{Do: roster.Send, Addr: addr, Entries: entries}
	}
	entry := roster.Entry{Instance: 1, Seq: 1}
	messages := []roster.Action{
		{Do: roster.Sync, Addr: "a"},
		newSend("a", entry),
		newSend("b", entry),
		newSend("a", entry, roster.Entry{Instance: 2, Seq: 1}),
		newSend("a", roster.Entry{Instance: 2, Seq: 1, Down: true}),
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
