package scrape

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/fleet/handover"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/long"
)

// dropMessages drops the messages for which drop returns true. drop is called once
// per packet and target, with the messages about that target.
func (b *band) dropMessages(drop func(from, to string, words []handover.Message) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.filter = func(from, to string, note []byte) []byte {
		words, err := handover.Decode(note)
		if err != nil {
			b.t.Error(err)
		}
		byKey := map[owner.Key][]handover.Message{}
		for _, w := range words {
			byKey[w.Key] = append(byKey[w.Key], w)
		}
		maps.DeleteFunc(byKey, func(_ owner.Key, list []handover.Message) bool { return drop(from, to, list) })
		return handover.Encode(slices.Concat(slices.Collect(maps.Values(byKey))...))
	}
}

// dropFirstPacket drops the first packet about each target that a node sends.
func (b *band) dropFirstPacket(node string) {
	seen := map[owner.Key]bool{}
	b.dropMessages(func(from, _ string, words []handover.Message) bool {
		if from != node || seen[words[0].Key] {
			return false
		}
		seen[words[0].Key] = true
		return true
	})
}

// joinWith adds a node that lists only the given hosts, and lets the lead pass.
func (b *band) joinWith(name string, hosts ...string) {
	b.members[name] = owner.Member{Name: name, From: time.Now().Round(0).Add(lead)}
	b.startWith(name, hosts)
	b.agree()
	b.advance(lead)
	if !slices.ContainsFunc(b.hosts, func(h string) bool { return b.owner(h) == name }) {
		b.t.Errorf("no target moves to %s", name)
	}
}

// withdraw ends the membership of a node a lead ahead. Its pool keeps running.
func (b *band) withdraw(name string) {
	m := b.members[name]
	m.Until = time.Now().Round(0).Add(lead)
	b.members[name] = m
	b.agree()
}

// setTargets replaces the targets of the named nodes.
func (b *band) setTargets(hosts []string, names ...string) {
	for _, name := range names {
		b.player(name).pool.SetTargets(targets(hosts...))
	}
}

// expectMarkedOnce requires every series to end with its only marker, and every
// pool to be empty.
func (b *band) expectMarkedOnce() {
	b.t.Helper()
	for _, h := range b.hosts {
		for _, series := range []string{"x", "up"} {
			points, m := b.points(h, series), b.markers(h, series)
			if len(m) != 1 || points[len(points)-1] != m[0] || points[len(points)-2].ms == m[0].ms {
				b.t.Errorf("%s: %s has the markers %v and ends with %v", h, series, m, points[max(len(points)-3, 0):])
			}
		}
	}
	for name, p := range b.players {
		if held := p.sink.held(); len(held) > 0 || !p.pool.Idle() {
			b.t.Errorf("%s holds %d series; idle: %t", name, len(held), p.pool.Idle())
		}
	}
}

// A node joins after the targets were deleted. The old owners learn of the deletion
// only after the move.
func TestTargetUnknownToNewOwnerIsMarkedByOldOwner(t *testing.T) {
	for _, delay := range []time.Duration{0, 4 * time.Second, 15 * time.Second, 35 * time.Second, 5 * time.Minute} {
		t.Run(delay.String(), func(t *testing.T) {
			play(t, 24, func(b *band) {
				b.joinWith("d")
				b.advance(delay)
				b.expectNoMarkers()
				b.setTargets(nil, "a", "b", "c")
				b.advance(2*interval + time.Second)
				b.expectMarkedOnce()
			})
		})
	}
}

// The new owner discovers living targets late. The old owners release the series
// without markers, and leave the later removal to the new owner.
func TestTargetDiscoveredLateIsMarkedByNewOwner(t *testing.T) {
	for _, delay := range []time.Duration{4 * time.Second, time.Minute} {
		play(t, 24, func(b *band) {
			b.joinWith("d")
			b.advance(delay)
			b.setTargets(b.hosts, "d")
			b.advance(3 * interval)
			b.expectNoMarkers()
			held := 0
			for _, p := range b.players {
				held += len(p.sink.held())
			}
			if held != 24*7 {
				t.Errorf("%d series are held; want %d", held, 24*7)
			}
			b.setTargets(nil, "a", "b", "c", "d")
			b.advance(3 * interval)
			b.expectMarkedOnce()
		})
	}
}

// The target returns to its old owner from a node that never listed it.
func TestTargetThatReturnsUnscrapedIsMarkedOnce(t *testing.T) {
	for _, fails := range []bool{false, true} {
		play(t, 24, func(b *band) {
			b.joinWith("d")
			b.advance(interval)
			b.withdraw("d")
			b.advance(lead)
			if fails {
				for _, h := range b.hosts {
					b.down(h)
				}
				b.advance(2 * interval)
			}
			b.setTargets(nil, "a", "b", "c")
			b.advance(3 * interval)
			b.expectMarkedOnce()
		})
	}
}

// The target returns after one slot, the response about that slot is lost, and the
// next scrape fails. The node in between has either scraped the target or not.
func TestTargetThatReturnsUnconfirmedAndFailsIsMarkedOnce(t *testing.T) {
	for _, listed := range []int{0, 24} {
		play(t, 24, func(b *band) {
			b.dropFirstPacket("d")
			b.joinWith("d", b.hosts[:listed]...)
			b.advance(interval - lead)
			b.withdraw("d")
			b.advance(lead)
			for _, h := range b.hosts {
				b.down(h)
			}
			b.advance(2 * interval)
			b.setTargets(nil, "a", "b", "c", "d")
			b.advance(3 * interval)
			b.expectMarkedOnce()
		})
	}
}

// The target moves twice and fails at its third owner. The second owner marks the
// series, although its responses to the first owner are lost for a while.
func TestTargetThatFailsAfterTwoMovesIsMarkedOnce(t *testing.T) {
	play(t, 60, func(b *band) {
		restored := time.Now().Add(lead + 2*interval)
		b.dropMessages(func(from, _ string, _ []handover.Message) bool { return from == "d" && time.Now().Before(restored) })
		b.joinWith("d", b.hosts...)
		b.advance(interval - lead)
		b.withdraw("d")
		b.joinWith("e", b.hosts...)
		for _, h := range b.hosts {
			b.down(h)
		}
		b.advance(3 * interval)
		b.setTargets(nil, "a", "b", "c", "d", "e")
		b.advance(3 * interval)
		b.expectMarkedOnce()
	})
}

// A node that stops marks the removed targets that their new owner never scraped.
func TestStoppingNodeMarksUnscrapedTargets(t *testing.T) {
	play(t, 24, func(b *band) {
		b.joinWith("d")
		b.advance(4 * interval)
		b.setTargets(nil, "a", "b", "c")
		b.advance(time.Millisecond)
		for _, name := range []string{"a", "b", "c"} {
			b.kill(name)
		}
		b.advance(time.Second) // for the messages in transit
		b.expectMarkedOnce()
	})
}

func TestLostResponseNeitherDropsNorDoublesMarkers(t *testing.T) {
	f := func(first, last []string) {
		t.Helper()
		play(t, 24, func(b *band) {
			b.dropFirstPacket("d")
			b.joinWith("d", b.hosts...)
			b.setTargets(nil, first...)
			b.advance(3 * interval)
			b.setTargets(nil, last...)
			b.advance(3 * interval)
			b.expectMarkedOnce()
		})
	}
	f([]string{"d"}, []string{"a", "b", "c"})
	f([]string{"a", "b", "c"}, []string{"d"})
}

// The new owner scrapes once, marks the series and deletes the target before one of
// its responses arrives.
func TestDeletedTargetIsStillReportedAsScraped(t *testing.T) {
	play(t, 24, func(b *band) {
		b.joinWith("d", b.hosts...)
		restored := time.Now().Add(2 * interval)
		b.dropMessages(func(from, _ string, _ []handover.Message) bool { return from == "d" && time.Now().Before(restored) })
		b.advance(interval)
		b.setTargets(nil, "d")
		b.advance(3 * interval)
		b.setTargets(nil, "a", "b", "c")
		b.advance(3 * interval)
		b.expectMarkedOnce()
	})
}

// A query that arrives during the first scrape gets the result of that scrape.
func TestSlowFirstScrapeIsNotReportedAsUnserved(t *testing.T) {
	play(t, 24, func(b *band) {
		for _, h := range b.hosts {
			b.serve(h, func(w http.ResponseWriter, _ *http.Request) {
				b.advance(2 * time.Second)
				_, _ = w.Write([]byte("x 1\n"))
			})
		}
		b.dropMessages(func(_, _ string, words []handover.Message) bool {
			if slices.ContainsFunc(words, func(w handover.Message) bool { return w.Kind == handover.Unserved }) {
				t.Errorf("got %v", words)
			}
			return false
		})
		b.joinWith("d", b.hosts...)
		b.advance(3 * interval)
	})
}

// Older versions skip queries and send none. Their silence causes no marker, and
// the old owner does not keep the series forever.
func TestNewOwnerOfOlderVersionMarksAlone(t *testing.T) {
	play(t, 24, func(b *band) {
		b.filter = func(from, to string, note []byte) []byte {
			words, _ := handover.Decode(note)
			return handover.Encode(slices.DeleteFunc(words, func(w handover.Message) bool {
				return w.Kind > handover.Copied && (from == "d" || to == "d")
			}))
		}
		b.joinWith("d")
		b.advance(interval)
		b.setTargets(b.hosts, "d")
		b.advance(interval)
		b.setTargets(nil, "a", "b", "c")
		b.advance(4 * interval)
		b.setTargets(nil, "d")
		b.advance(3 * interval)
		b.expectMarkedOnce()
	})
}

// Nodes join and withdraw while each node discovers and removes each target at its
// own time, or never lists it. Odd seeds lose one packet per target.
func TestRandomRemovalsDuringMovesAreMarkedOnce(t *testing.T) {
	for seed := range long.Pick[uint64](40, 2000) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			play(t, 24, func(b *band) {
				r := rand.New(rand.NewPCG(seed, 8))
				if seed%2 == 1 {
					b.dropOnePacketPerTarget(r)
				}
				living := b.hosts[:4]
				b.playRemovals(r, living)
				for _, h := range b.hosts {
					for _, series := range []string{"x", "up"} {
						if err := checkMarkers(b.points(h, series), slices.Contains(living, h)); err != nil {
							t.Errorf("%s of %s: %v: %v", series, h, err, b.points(h, series))
						}
					}
				}
				for name, p := range b.players {
					if n := len(p.sink.held()); n > 7*len(living) {
						t.Errorf("%s holds %d series", name, n)
					}
				}
			})
		})
	}
}

// dropOnePacketPerTarget drops one of the first packets about each target.
func (b *band) dropOnePacketPerTarget(r *rand.Rand) {
	left := map[owner.Key]int{}
	for _, target := range targets(b.hosts...) {
		left[owner.TargetKey(target)] = 1 + r.IntN(6)
	}
	b.dropMessages(func(_, _ string, words []handover.Message) bool {
		left[words[0].Key]--
		return left[words[0].Key] == 0
	})
}

// playRemovals changes the cluster up to three times within a minute. Meanwhile all
// hosts but the living ones are removed from all nodes, and half of them stop
// responding.
func (b *band) playRemovals(r *rand.Rand, living []string) {
	const steps, step = 120, 500 * time.Millisecond
	type listing struct{ from, until int } // in steps
	names := []string{"a", "b", "c", "d", "e"}
	listed, downAt := map[[2]string]listing{}, map[int][]string{}
	for _, h := range b.hosts {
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
	b.startWith("d", nil)
	b.startWith("e", nil)
	current := map[string][]string{"a": b.hosts, "b": b.hosts, "c": b.hosts}
	joins := map[int]string{r.IntN(steps): "e", r.IntN(steps / 2): "d"}
	withdrawal, leaver := r.IntN(2*steps), names[r.IntN(len(names))]
	b.advance(time.Duration(1+r.IntN(249)) * time.Millisecond)
	for i := range steps {
		for _, h := range downAt[i] {
			b.down(h)
		}
		if name, ok := joins[i]; ok {
			b.members[name] = owner.Member{Name: name, From: time.Now().Round(0).Add(lead)}
			b.agree()
		}
		if _, ok := b.members[leaver]; ok && i == withdrawal {
			b.withdraw(leaver)
		}
		for _, name := range names {
			hosts := slices.DeleteFunc(slices.Clone(b.hosts), func(h string) bool {
				l := listed[[2]string{name, h}]
				return i < l.from || i >= l.until
			})
			if !slices.Equal(hosts, current[name]) {
				b.setTargets(hosts, name)
				current[name] = hosts
			}
		}
		b.advance(step)
	}
	b.advance(6 * interval)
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
