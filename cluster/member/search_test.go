package member

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
)

// withPeers sets the addresses that a node looks up.
func withPeers(addrs ...string) func(*Config) {
	return func(c *Config) { c.Peers = func(context.Context) ([]string, error) { return addrs, nil } }
}

// A peer that has left rejects requests until its process exits. Its successor
// listens a moment later.
func TestNewNodeWaitsForAPeerThatIsTemporarilyUnavailable(t *testing.T) {
	inBubble(t, func(b *bubble) {
		seed, other := b.start("node-0", nil), b.start("node-1", nil)
		b.awaitConverged(20*time.Second, "the cluster", 2, seed, other)
		if err := seed.Leave(b.t.Context()); err != nil {
			b.t.Fatal(err)
		}
		joiner := b.start("node-2", withPeers(seed.addr))
		b.advanceTime(time.Second)
		if _, most := countOwners(other, joiner); most > 1 {
			b.t.Fatalf("the new node serves alone\n%s", b.formatViews())
		}
		b.leave(seed)
		b.start("node-0", withPeers(other.addr))
		b.awaitExactHandover(15*time.Second, "the join", 3, b.listNodes()...)
	})
}

// Most addresses belong to nodes that have just started and know no cluster.
func TestNewNodeTriesMorePeersUntilItFindsAParticipant(t *testing.T) {
	for range 5 { // the order of the addresses is random
		inBubble(t, func(b *bubble) {
			serving := b.start("node-0", nil)
			b.awaitConverged(time.Second, "the cluster", 1, serving)
			addrs := []string{serving.addr}
			for i := 1; i <= 8; i++ {
				addrs = append(addrs, b.start(fmt.Sprint("node-", i), func(c *Config) {
					c.Peers = func(ctx context.Context) ([]string, error) { <-ctx.Done(); return nil, ctx.Err() }
				}).addr)
			}
			joiner := b.start("node-9", func(c *Config) { withPeers(addrs...)(c); c.MaxPeers = 1 })
			b.awaitExactHandover(15*time.Second, "the join", 2, serving, joiner)
		})
	}
}

// The only peer has just started, and finds the cluster a moment later.
func TestNewNodeWaitsForAPeerThatIsStillSearching(t *testing.T) {
	inBubble(t, func(b *bubble) {
		serving := b.start("node-0", nil)
		b.awaitConverged(time.Second, "the cluster", 1, serving)
		slow := b.start("node-1", func(c *Config) {
			c.Peers = func(ctx context.Context) ([]string, error) {
				backoff.Sleep(ctx, 300*time.Millisecond)
				return []string{serving.addr}, nil
			}
		})
		b.start("node-2", withPeers(slow.addr))
		b.awaitExactHandover(15*time.Second, "the join", 3, b.listNodes()...)
	})
}

// The first node has no address of a running peer, except in its directory.
func TestRestartedNodeJoinsRememberedPeersBeforeItServes(t *testing.T) {
	f := func(desc string, peers func(*Config)) {
		t.Helper()
		dir := t.TempDir()
		config := func(c *Config) { peers(c); c.Dir = dir }
		inBubble(t, func(b *bubble) {
			first := b.start("node-0", config)
			b.awaitConverged(5*time.Second, desc, 1, first)
			other := b.start("node-1", nil)
			b.awaitConverged(20*time.Second, desc, 2, first, other)
			b.advanceTime(healInterval)
			b.leave(first)

			first = b.start("node-0", config)
			b.awaitExactHandover(15*time.Second, desc, 2, first, other)

			b.leave(other)
			b.leave(first)
			b.awaitConverged(joinGracePeriod+time.Second, desc+", and no remembered peer runs", 1, b.start("node-0", config))
		})
	}
	f("no addresses", func(c *Config) { c.Peers = nil })
	f("only its own address", withPeers("10.0.0.1:80"))
}
