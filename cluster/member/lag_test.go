package member

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

const testLag = 35 * time.Second

// withCachedLookup gives a node a lookup that returns cached until the cache expires, and current
// afterwards. An empty result is an error.
func withCachedLookup(ttl time.Duration, cached, current []string) func(*Config) {
	expiry := time.Now().Add(ttl)
	return func(c *Config) {
		c.LookupLag = testLag
		c.ListsSelf = true
		c.Peers = func(context.Context) ([]string, error) {
			peers := current
			if time.Now().Before(expiry) {
				peers = cached
			}
			if len(peers) == 0 {
				return nil, errors.New("no such host")
			}
			return peers, nil
		}
	}
}

func TestNodesBehindCachedDNSServeNothingTwice(t *testing.T) {
	all := []string{"10.0.0.1:80", "10.0.0.2:80", "10.0.0.3:80"}
	f := func(desc string, cached []string, saved map[string]string) {
		t.Helper()
		inBubble(t, func(b *bubble) {
			begin := time.Now()
			lookup := withCachedLookup(30*time.Second, cached, all)
			for i := range all {
				dir := b.t.TempDir()
				peerFile{dir: dir}.savePeers(saved)
				b.start(fmt.Sprint("node-", i), func(c *Config) {
					lookup(c)
					c.Dir = dir
				})
				b.advanceTime(300 * time.Millisecond)
			}

			for !agreeOnSize(len(all), b.listNodes()...)() {
				_, most := countOwners(b.listNodes()...)
				if most > 1 || time.Since(begin) > 45*time.Second {
					b.t.Fatalf("%s: after %s, a key has %d owners\n%s", desc, time.Since(begin), most, b.formatViews())
				}
				b.advanceTime(50 * time.Millisecond)
			}
		})
	}

	f("no such host", nil, nil)
	f("only dead pods", []string{"10.0.0.8:80", "10.0.0.9:80"}, nil)
	f("only the first pod", all[:1], nil)
	f("dead saved peers", nil, map[string]string{"node-8": "10.0.0.9:80"})
	f("one live saved peer", nil, map[string]string{"node-0": all[0]})
}

func TestWaitForTheLookupEnds(t *testing.T) {
	f := func(desc string, current []string, want time.Duration) {
		t.Helper()
		inBubble(t, func(b *bubble) {
			node := b.start("node-0", withCachedLookup(2*time.Second, nil, current))

			b.advanceTime(want - 100*time.Millisecond)
			if _, most := countOwners(node); most != 0 {
				b.t.Fatalf("%s: the node serves before %s", desc, want)
			}
			b.awaitConverged(2*time.Second, desc, 1, node)
		})
	}

	f("a single node is listed", []string{"10.0.0.1:80"}, 2*time.Second)
	f("the name never resolves", nil, testLag)
	f("the node is never listed", []string{"10.0.0.9:80"}, testLag)
}

func TestParticipantEndsTheWaitForTheLookup(t *testing.T) {
	inBubble(t, func(b *bubble) {
		serving := b.start("node-0", nil)
		b.awaitConverged(time.Second, "the cluster", 1, serving)

		joiner := b.start("node-1", withCachedLookup(time.Hour, []string{serving.addr}, nil))
		b.awaitExactHandover(15*time.Second, "the join", 2, serving, joiner)
	})
}
