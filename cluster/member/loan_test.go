package member

import (
	"fmt"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// Keys are lent and given back while each is served by one node at any time.
func TestKeysAreLentAndGivenBack(t *testing.T) {
	inBubble(t, func(b *bubble) {
		for i := range 3 {
			b.start(fmt.Sprint("node-", i), nil)
			b.advanceTime(time.Second)
		}
		b.awaitExactHandover(20*time.Second, "start", 3, b.listNodes()...)
		b.advanceTime(10 * time.Second)
		var keys []owner.Key
		for key := range owner.Key(50) { // the keys of countOwners
			keys = append(keys, key*0x9E3779B97F4A7C15)
		}
		borrower := b.peers[hostOf("node-1")]
		owned := func() (n int) {
			for _, name := range borrower.owners(keys) {
				if name == "node-1" {
					n++
				}
			}
			return n
		}
		before := owned()
		lend := func(take, giveUp []owner.Key) {
			t.Helper()
			if got := borrower.Lend(time.Now().Add(6*time.Second), take, giveUp); got != roster.Taken {
				t.Fatal(got)
			}
			for range 200 {
				b.awaitExactHandover(time.Second, "lending", 3, b.listNodes()...)
				b.advanceTime(50 * time.Millisecond)
			}
		}
		lend(keys, nil)
		if n := owned(); n != len(keys) {
			t.Errorf("it has %d of %d keys", n, len(keys))
		}
		b.start("node-3", nil)
		b.awaitExactHandover(20*time.Second, "a newcomer", 4, b.listNodes()...)
		b.leave(b.peers[hostOf("node-3")])
		b.awaitConverged(time.Second, "it left", 3, b.listNodes()...)
		lend(nil, keys)
		if n := owned(); n != before {
			t.Errorf("it has %d keys and had %d", n, before)
		}
	})
}
