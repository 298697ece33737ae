package scrape

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// dropMessages drops the messages for which drop returns true. drop is called once
// per packet and target, with the messages about that target.
func (c *testCluster) dropMessages(drop func(from, to string, messages []handover.Message) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.filter = func(from, to string, payload []byte) []byte {
		messages, err := handover.Decode(payload)
		if err != nil {
			c.t.Error(err)
		}
		byKey := map[owner.Key][]handover.Message{}
		for _, w := range messages {
			byKey[w.Key] = append(byKey[w.Key], w)
		}
		maps.DeleteFunc(byKey, func(_ owner.Key, list []handover.Message) bool { return drop(from, to, list) })
		return handover.Encode(slices.Concat(slices.Collect(maps.Values(byKey))...))
	}
}

// dropFirstPacket drops the first packet about each target that a node sends.
func (c *testCluster) dropFirstPacket(node string) {
	seen := map[owner.Key]bool{}
	c.dropMessages(func(from, _ string, messages []handover.Message) bool {
		if from != node || seen[messages[0].Key] {
			return false
		}
		seen[messages[0].Key] = true
		return true
	})
}

// joinWith adds a node that lists only the given hosts, and waits for leadTime.
func (c *testCluster) joinWith(name string, hosts ...string) {
	c.members[name] = owner.Member{Name: name, From: time.Now().Round(0).Add(leadTime)}
	c.startWith(name, hosts)
	c.publishView()
	c.advance(leadTime)
	if !slices.ContainsFunc(c.hosts, func(h string) bool { return c.nextOwner(h) == name }) {
		c.t.Errorf("no target moves to %s", name)
	}
}

// withdraw ends the membership of a node after leadTime. Its pool keeps running.
func (c *testCluster) withdraw(name string) {
	m := c.members[name]
	m.Until = time.Now().Round(0).Add(leadTime)
	c.members[name] = m
	c.publishView()
}

// setTargets replaces the targets of the named nodes.
func (c *testCluster) setTargets(hosts []string, names ...string) {
	for _, name := range names {
		c.node(name).pool.SetTargets(makeTargets(hosts...))
	}
}

// expectMarkedOnce requires every series to end with its only marker, and every
// pool to be empty.
func (c *testCluster) expectMarkedOnce() {
	c.t.Helper()
	for _, h := range c.hosts {
		for _, series := range []string{"x", "up"} {
			points, m := c.points(h, series), c.markers(h, series)
			if len(m) != 1 || points[len(points)-1] != m[0] || points[len(points)-2].ms == m[0].ms {
				c.t.Errorf("%s: %s has the markers %v and ends with %v", h, series, m, points[max(len(points)-3, 0):])
			}
		}
	}
	for name, p := range c.nodes {
		if held := p.sink.heldSeries(); len(held) > 0 || !p.pool.Idle() {
			c.t.Errorf("%s holds %d series; idle: %t", name, len(held), p.pool.Idle())
		}
	}
}

// A node joins after the targets were deleted. The old owners learn of the deletion
// only after the move.
func TestTargetUnknownToNewOwnerIsMarkedByOldOwner(t *testing.T) {
	for _, delay := range []time.Duration{0, 4 * time.Second, 15 * time.Second, 35 * time.Second, 5 * time.Minute} {
		t.Run(delay.String(), func(t *testing.T) {
			runCluster(t, 24, func(c *testCluster) {
				c.joinWith("d")
				c.advance(delay)
				c.expectNoMarkers()
				c.setTargets(nil, "a", "b", "c")
				c.advance(2*interval + time.Second)
				c.expectMarkedOnce()
			})
		})
	}
}

// The new owner discovers living targets late. The old owners release the series
// without markers, and leave the later removal to the new owner.
func TestTargetDiscoveredLateIsMarkedByNewOwner(t *testing.T) {
	for _, delay := range []time.Duration{4 * time.Second, time.Minute} {
		runCluster(t, 24, func(c *testCluster) {
			c.joinWith("d")
			c.advance(delay)
			c.setTargets(c.hosts, "d")
			c.advance(3 * interval)
			c.expectNoMarkers()
			held := 0
			for _, p := range c.nodes {
				held += len(p.sink.heldSeries())
			}
			if held != 24*7 {
				t.Errorf("%d series are held; want %d", held, 24*7)
			}
			c.setTargets(nil, "a", "b", "c", "d")
			c.advance(3 * interval)
			c.expectMarkedOnce()
		})
	}
}

// The target returns to its old owner from a node that never listed it.
func TestTargetThatReturnsUnscrapedIsMarkedOnce(t *testing.T) {
	for _, fails := range []bool{false, true} {
		runCluster(t, 24, func(c *testCluster) {
			c.joinWith("d")
			c.advance(interval)
			c.withdraw("d")
			c.advance(leadTime)
			if fails {
				for _, h := range c.hosts {
					c.failHost(h)
				}
				c.advance(2 * interval)
			}
			c.setTargets(nil, "a", "b", "c")
			c.advance(3 * interval)
			c.expectMarkedOnce()
		})
	}
}

// The target returns after one slot, the response about that slot is lost, and the
// next scrape fails. The node in between has either scraped the target or not.
func TestTargetThatReturnsUnconfirmedAndFailsIsMarkedOnce(t *testing.T) {
	for _, listed := range []int{0, 24} {
		runCluster(t, 24, func(c *testCluster) {
			c.dropFirstPacket("d")
			c.joinWith("d", c.hosts[:listed]...)
			c.advance(interval - leadTime)
			c.withdraw("d")
			c.advance(leadTime)
			for _, h := range c.hosts {
				c.failHost(h)
			}
			c.advance(2 * interval)
			c.setTargets(nil, "a", "b", "c", "d")
			c.advance(3 * interval)
			c.expectMarkedOnce()
		})
	}
}

// The target moves twice and fails at its third owner. The second owner marks the
// series, although its responses to the first owner are lost for a while.
func TestTargetThatFailsAfterTwoMovesIsMarkedOnce(t *testing.T) {
	runCluster(t, 60, func(c *testCluster) {
		restored := time.Now().Add(leadTime + 2*interval)
		c.dropMessages(func(from, _ string, _ []handover.Message) bool { return from == "d" && time.Now().Before(restored) })
		c.joinWith("d", c.hosts...)
		c.advance(interval - leadTime)
		c.withdraw("d")
		c.joinWith("e", c.hosts...)
		for _, h := range c.hosts {
			c.failHost(h)
		}
		c.advance(3 * interval)
		c.setTargets(nil, "a", "b", "c", "d", "e")
		c.advance(3 * interval)
		c.expectMarkedOnce()
	})
}

// A node that stops marks the removed targets that their new owner never scraped.
func TestStoppingNodeMarksUnscrapedTargets(t *testing.T) {
	runCluster(t, 24, func(c *testCluster) {
		c.joinWith("d")
		c.advance(4 * interval)
		c.setTargets(nil, "a", "b", "c")
		c.advance(time.Millisecond)
		for _, name := range []string{"a", "b", "c"} {
			c.kill(name)
		}
		c.advance(time.Second) // for the messages in transit
		c.expectMarkedOnce()
	})
}

func TestLostResponseNeitherDropsNorDoublesMarkers(t *testing.T) {
	f := func(first, last []string) {
		t.Helper()
		runCluster(t, 24, func(c *testCluster) {
			c.dropFirstPacket("d")
			c.joinWith("d", c.hosts...)
			c.setTargets(nil, first...)
			c.advance(3 * interval)
			c.setTargets(nil, last...)
			c.advance(3 * interval)
			c.expectMarkedOnce()
		})
	}
	f([]string{"d"}, []string{"a", "b", "c"})
	f([]string{"a", "b", "c"}, []string{"d"})
}

// The new owner scrapes once, marks the series and deletes the target before one of
// its responses arrives.
func TestDeletedTargetIsStillReportedAsScraped(t *testing.T) {
	runCluster(t, 24, func(c *testCluster) {
		c.joinWith("d", c.hosts...)
		restored := time.Now().Add(2 * interval)
		c.dropMessages(func(from, _ string, _ []handover.Message) bool { return from == "d" && time.Now().Before(restored) })
		c.advance(interval)
		c.setTargets(nil, "d")
		c.advance(3 * interval)
		c.setTargets(nil, "a", "b", "c")
		c.advance(3 * interval)
		c.expectMarkedOnce()
	})
}

// A query that arrives during the first scrape gets the result of that scrape.
func TestSlowFirstScrapeIsNotReportedAsUnserved(t *testing.T) {
	runCluster(t, 24, func(c *testCluster) {
		for _, h := range c.hosts {
			c.serve(h, func(w http.ResponseWriter, _ *http.Request) {
				c.advance(2 * time.Second)
				_, _ = w.Write([]byte("x 1\n"))
			})
		}
		c.dropMessages(func(_, _ string, messages []handover.Message) bool {
			if slices.ContainsFunc(messages, func(w handover.Message) bool { return w.Kind == handover.Unserved }) {
				t.Errorf("got %v", messages)
			}
			return false
		})
		c.joinWith("d", c.hosts...)
		c.advance(3 * interval)
	})
}

// All queries to and from the new owner are lost. Its silence causes no marker, and
// the old owner does not keep the series forever.
func TestNewOwnerThatGetsNoQueriesMarksAlone(t *testing.T) {
	runCluster(t, 24, func(c *testCluster) {
		c.filter = func(from, to string, payload []byte) []byte {
			messages, _ := handover.Decode(payload)
			return handover.Encode(slices.DeleteFunc(messages, func(w handover.Message) bool {
				return w.Kind > handover.Copied && (from == "d" || to == "d")
			}))
		}
		c.joinWith("d")
		c.advance(interval)
		c.setTargets(c.hosts, "d")
		c.advance(interval)
		c.setTargets(nil, "a", "b", "c")
		c.advance(4 * interval)
		c.setTargets(nil, "d")
		c.advance(3 * interval)
		c.expectMarkedOnce()
	})
}

// Nodes join and withdraw while each node discovers and removes each target at its
// own time, or never lists it. Odd seeds lose one packet per target.
func TestRandomRemovalsDuringMovesAreMarkedOnce(t *testing.T) {
	for seed := range testenv.Pick[uint64](40, 2000) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			runCluster(t, 24, func(c *testCluster) {
				r := rand.New(rand.NewPCG(seed, 8))
				if seed%2 == 1 {
					c.dropOnePacketPerTarget(r)
				}
				living := c.hosts[:4]
				c.simulateRemovals(r, living)
				for _, h := range c.hosts {
					for _, series := range []string{"x", "up"} {
						if err := checkMarkers(c.points(h, series), slices.Contains(living, h)); err != nil {
							t.Errorf("%s of %s: %v: %v", series, h, err, c.points(h, series))
						}
					}
				}
				for name, p := range c.nodes {
					if n := len(p.sink.heldSeries()); n > 7*len(living) {
						t.Errorf("%s holds %d series", name, n)
					}
				}
			})
		})
	}
}

// dropOnePacketPerTarget drops one of the first packets about each target.
func (c *testCluster) dropOnePacketPerTarget(r *rand.Rand) {
	left := map[owner.Key]int{}
	for _, target := range makeTargets(c.hosts...) {
		left[owner.TargetKey(target)] = 1 + r.IntN(6)
	}
	c.dropMessages(func(_, _ string, messages []handover.Message) bool {
		left[messages[0].Key]--
		return left[messages[0].Key] == 0
	})
}

// simulateRemovals changes the cluster up to three times within a minute. Meanwhile all
// hosts but the living ones are removed from all nodes, and half of them stop
// responding.
func (c *testCluster) simulateRemovals(r *rand.Rand, living []string) {
	const steps, step = 120, 500 * time.Millisecond
	type listing struct{ from, until int } // in steps
	names := []string{"a", "b", "c", "d", "e"}
	listed, downAt := map[[2]string]listing{}, map[int][]string{}
	for _, h := range c.hosts {
		deleted, spread := r.IntN(steps/2), []int{2, 20, steps / 2}[r.IntN(3)]
		if !slices.Contains(living, h) && r.IntN(2) == 0 {
			downAt[deleted] = append(downAt[deleted], h)
		}
		for i, name := range names {
			l := listing{until: deleted + r.IntN(spread)}
			if slices.Contains(living, h) {
				l.until = steps
			}
			if i >= 3 && r.IntN(2) == 0 {
				l.from = r.IntN(steps) // after until: the node never lists the host
			}
			listed[[2]string{name, h}] = l
		}
	}
	c.startWith("d", nil)
	c.startWith("e", nil)
	current := map[string][]string{"a": c.hosts, "b": c.hosts, "c": c.hosts}
	joins := map[int]string{r.IntN(steps): "e", r.IntN(steps / 2): "d"}
	withdrawal, leaver := r.IntN(2*steps), names[r.IntN(len(names))]
	c.advance(time.Duration(1+r.IntN(249)) * time.Millisecond)
	for i := range steps {
		for _, h := range downAt[i] {
			c.failHost(h)
		}
		if name, ok := joins[i]; ok {
			c.members[name] = owner.Member{Name: name, From: time.Now().Round(0).Add(leadTime)}
			c.publishView()
		}
		if _, ok := c.members[leaver]; ok && i == withdrawal {
			c.withdraw(leaver)
		}
		for _, name := range names {
			hosts := slices.DeleteFunc(slices.Clone(c.hosts), func(h string) bool {
				l := listed[[2]string{name, h}]
				return i < l.from || i >= l.until
			})
			if !slices.Equal(hosts, current[name]) {
				c.setTargets(hosts, name)
				current[name] = hosts
			}
		}
		c.advance(step)
	}
	c.advance(6 * interval)
}

// checkMarkers checks the points of a series. A removed series ends with one marker.
// An earlier marker is valid only in a slot that no node scraped, between two
// samples: a node that still listed the target has then resumed the series.
func checkMarkers(points []point, living bool) error {
	for i, p := range points {
		switch {
		case i > 0 && p.ms == points[i-1].ms:
			return fmt.Errorf("two points at %d", p.ms)
		case p.value != "stale":
		case living:
			return fmt.Errorf("living series is marked at %d", p.ms)
		case points[i-1].value == "stale":
			return fmt.Errorf("second marker at %d", p.ms)
		}
	}
	if last := points[len(points)-1]; !living && last.value != "stale" {
		return fmt.Errorf("no marker after %d", last.ms)
	}
	return nil
}
