package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// takeover is the time within which the targets of a faulty node get a working owner.
const takeover = 90 * time.Second

// A faultType breaks hosts, while all targets continue to exist.
type faultType struct {
	name   string
	inject func(w *World, hosts ...string)
}

func forEachHost(f func(w *World, host string)) func(*World, ...string) {
	return func(w *World, hosts ...string) {
		for _, host := range hosts {
			f(w, host)
		}
	}
}

var faultTypes = []faultType{
	{"stale discovery", func(w *World, hosts ...string) {
		w.SetTargetCount(len(w.keys) / 2)
		w.Run(10 * time.Second)
		for _, host := range hosts {
			w.FreezeDiscovery(host, len(w.keys)/2)
		}
		w.SetTargetCount(len(w.keys))
	}},
	{"empty discovery", forEachHost(func(w *World, host string) { w.FreezeDiscovery(host, 0) })},
	{"unreachable targets", forEachHost(func(w *World, host string) { w.BlockTargets(host, 1) })},
	{"one-way link", forEachHost((*World).BlockInbound)},
}

// newWatchedWorld returns a settled cluster of 3 to 6 nodes that may stand aside.
func newWatchedWorld(seed uint64, adjust func(c *Config, nodes int)) (*World, *rand.Rand) {
	rnd, c := rand.New(rand.NewPCG(seed, 30)), healthyConfig(seed)
	c.StandAside = true
	c.FetchKeys = true
	c.Keys = 40
	nodes := 3 + rnd.IntN(4)
	if adjust != nil {
		adjust(&c, nodes)
	}
	w := New(c)
	w.startCluster(nodes)
	w.Run(time.Duration(rnd.Int64N(int64(5 * time.Second))))
	return w, rnd
}

func (w *World) listHosts() (hosts []string) {
	for _, n := range w.Alive() {
		hosts = append(hosts, n.Host)
	}
	return hosts
}

func (w *World) countSteps() (steps int) {
	for _, n := range w.nodes {
		steps += n.monitor.steps
	}
	return steps
}

func (w *World) countFalseDeaths() (deaths int) {
	for _, n := range w.nodes {
		deaths += n.roster.Counts(n.clock()).FalseDeaths
	}
	return deaths
}

// checkRecovery repairs all hosts. All nodes must serve again after wait, with no slot missed or doubled since from.
func (w *World) checkRecovery(from, wait time.Duration) string {
	w.Repair()
	w.Run(wait)
	if aside := w.ListAside(); len(aside) > 0 {
		return fmt.Sprintf("%v still stand aside", aside)
	}
	return w.checkExactlyOnce(from)
}

func TestAFaultyNodeStandsAsideUntilItRecovers(t *testing.T) {
	t.Parallel()
	for _, fault := range faultTypes {
		t.Run(fault.name, func(t *testing.T) {
			forEachSeed(t, 10, func(seed uint64) string {
				w, rnd := newWatchedWorld(seed, nil)
				faulty := nodeName(rnd.IntN(len(w.nodes)))
				fault.inject(w, faulty)
				w.Run(takeover - w.cfg.Interval)
				from, deaths := w.Now(), w.countFalseDeaths()
				w.Run(70 * time.Second)
				switch {
				case !slices.Equal(w.ListAside(), []string{faulty}) || w.countSteps() != 1:
					return fmt.Sprintf("%s is faulty; %v stand aside after %d steps", faulty, w.ListAside(), w.countSteps())
				case !w.Node(faulty).roster.IsReady():
					return "the faulty node is not ready"
				case w.countFalseDeaths() > deaths:
					return "the faulty node is still found dead"
				}
				return w.checkRecovery(from, 45*time.Second)
			})
		})
	}
}

func TestSlotsAreLostWithoutStandingAside(t *testing.T) {
	for _, fault := range faultTypes[:3] {
		w, _ := newWatchedWorld(1, func(c *Config, _ int) { c.StandAside = false })
		fault.inject(w, nodeName(0))
		w.Run(2 * takeover)
		if got := w.Tally(w.Now()-takeover, w.Now()-w.cfg.Interval); got.Missed == 0 {
			t.Errorf("%s causes no missed slot: %s", fault.name, got)
		}
	}
}

// Only the first two flaps cost slots; later ones and the return do not.
// checkFlapping disconnects one node five times. It must step aside once, after the second time,
// and the later interruptions must not affect any slot.
func (w *World) checkFlapping(rnd *rand.Rand) string {
	faulty, from := nodeName(rnd.IntN(len(w.nodes))), time.Duration(0)
	for flap := range 5 {
		if flap == 2 {
			from = w.Now()
		}
		w.Disconnect(time.Duration(5+rnd.IntN(10))*time.Second, faulty)
		w.Run(time.Duration(22+rnd.IntN(15)) * time.Second)
	}
	if !slices.Equal(w.ListAside(), []string{faulty}) || w.countSteps() != 1 {
		return fmt.Sprintf("%s flaps; %v stand aside after %d steps", faulty, w.ListAside(), w.countSteps())
	}
	return w.checkRecovery(from, 70*time.Second)
}

func TestAFlappingNodeStandsAside(t *testing.T) {
	forEachSeed(t, 20, func(seed uint64) string {
		w, rnd := newWatchedWorld(seed, nil)
		return w.checkFlapping(rnd)
	}, 184)
}

// The node learns one by one that its peers are alive, so it briefly sees fewer than the quorum.
func TestAFlappingNodeStaysAsideWithAQuorum(t *testing.T) {
	playSeeds(t, budget{seeds: 10, divisor: 4}, func(seed uint64) string {
		w, rnd := newWatchedWorld(seed, func(c *Config, nodes int) { c.Quorum.Size = nodes - 1 })
		return w.checkFlapping(rnd)
	})
}

// The node reports the deaths of its peers to nodes that have no lifeline to them.
func TestAFlappingNodeOfALargeClusterDoublesNoSlot(t *testing.T) {
	playSeeds(t, budget{seeds: 2, divisor: 40}, func(seed uint64) string {
		rnd, c := rand.New(rand.NewPCG(seed, 30)), healthyConfig(seed)
		c.StandAside = true
		c.FetchKeys = true
		c.Keys = 200
		w := New(c)
		w.StartSettled(20 + rnd.IntN(20))
		w.Run(10 * time.Second)
		return w.checkFlapping(rnd)
	})
}

// No death has a witness while the whole network is down, and only some nodes notice the real one.
func TestACrashDuringANetworkOutageIsDetectedAfterwards(t *testing.T) {
	playSeeds(t, budget{seeds: 2, divisor: 40}, func(seed uint64) string {
		rnd, c := rand.New(rand.NewPCG(seed, 30)), healthyConfig(seed)
		w := New(c)
		w.StartSettled(20 + rnd.IntN(20))
		w.Run(10 * time.Second)
		w.nodes[rnd.IntN(len(w.nodes))].Vanish()
		w.Disconnect(time.Duration(5+rnd.IntN(10))*time.Second, w.listHosts()...)
		w.Run(15 * time.Second)
		if failure := w.checkAgreement(); failure != "" {
			return failure
		}
		return w.checkRecovery(w.Now(), 20*time.Second)
	})
}

func TestAFaultOfAllNodesMovesNothing(t *testing.T) {
	forEachSeed(t, 20, func(seed uint64) string {
		w, rnd := newWatchedWorld(seed, nil)
		if i := rnd.IntN(4); i < 3 {
			faultTypes[i].inject(w, w.listHosts()...)
			w.Run(2 * takeover)
		} else {
			for range 4 {
				w.Disconnect(time.Duration(3+rnd.IntN(10))*time.Second, w.listHosts()...)
				w.Run(time.Duration(5+rnd.IntN(30)) * time.Second)
			}
		}
		w.Repair()
		w.Run(takeover)
		if w.countSteps() > 0 {
			return fmt.Sprintf("%d steps aside", w.countSteps())
		}
		return w.checkExactlyOnce(w.Now() - 30*time.Second)
	})
}

func TestTargetsThatFailAtRandomMoveNothing(t *testing.T) {
	forEachSeed(t, 10, func(seed uint64) string {
		w, _ := newWatchedWorld(seed, nil)
		for _, host := range w.listHosts() {
			w.BlockTargets(host, 0.5)
		}
		w.Run(3 * time.Minute)
		if w.countSteps() > 0 {
			return fmt.Sprintf("%d steps aside", w.countSteps())
		}
		return ""
	})
}

// Several nodes fail at the same instant, so their announcements cross.
func TestAtMostAThirdStandAsideAndTheQuorumHolds(t *testing.T) {
	forEachSeed(t, 20, func(seed uint64) string {
		w, rnd := newWatchedWorld(seed, func(c *Config, nodes int) { c.Quorum.Size = nodes - int(seed%3) })
		hosts := w.listHosts()
		faulty := hosts[:len(hosts)/2+rnd.IntN(2)]
		faultTypes[2].inject(w, faulty...)
		want := min(len(hosts)/3, len(hosts)-w.cfg.Quorum.Size, len(faulty))
		for range 2 * takeover / time.Second {
			w.Run(time.Second)
			if len(w.ListAside()) > want {
				return fmt.Sprintf("%v of %d nodes stand aside, with a quorum of %d", w.ListAside(), len(hosts), w.cfg.Quorum.Size)
			}
		}
		if len(w.ListAside()) != want {
			return fmt.Sprintf("%v stand aside, want %d", w.ListAside(), want)
		}
		return w.checkRecovery(w.Now()+time.Second, 5*time.Minute)
	})
}

func TestChangesWhileANodeIsFaultyCostNoExtraSlots(t *testing.T) {
	forEachSeed(t, 30, func(seed uint64) string {
		w, rnd := newWatchedWorld(seed, nil)
		hosts := w.listHosts()
		rnd.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
		faultTypes[rnd.IntN(len(faultTypes))].inject(w, hosts[0])
		w.Run(takeover)
		from := w.Now()
		switch rnd.IntN(4) {
		case 0: // a rolling restart, which ends with the faulty node
			for _, host := range slices.Backward(hosts) {
				w.Node(host).Leave()
				w.Run(12 * time.Second)
				if host == hosts[0] {
					w.Repair()
				}
				w.Start(host)
				w.Run(15 * time.Second)
			}
		case 1: // a rollout of labels
			w.ChangeLabels()
			w.Run(2 * w.cfg.Interval)
			for _, host := range hosts {
				w.Node(host).Reload()
				w.Run(time.Duration(rnd.IntN(15)) * time.Second)
			}
			if _, longest := w.MeasureGaps(); longest > w.cfg.Interval*3/2 {
				return fmt.Sprintf("a rollout pauses a target for %s", longest)
			}
			return ""
		case 2:
			w.Node(hosts[rnd.IntN(len(hosts))]).Kill()
			w.Run(40 * time.Second)
			return w.checkCrashBounds(from, detectionTime)
		case 3: // the node has recovered but not yet returned, and all others leave
			w.Repair()
			w.Run(2 * time.Second)
			for _, host := range hosts[1:] {
				w.Node(host).Leave()
			}
			w.Run(30 * time.Second)
		}
		return w.checkExactlyOnce(from)
	})
}

// Host faults, flaps, pauses, partitions, crashes and planned changes follow each other in any
// order.
func TestClusterRecoversFromAnyMixOfFaults(t *testing.T) {
	forEachSeed(t, 15, func(seed uint64) string {
		w, rnd := newWatchedWorld(seed, nil)
		for range 3 + rnd.IntN(8) {
			w.causeRandomFault(rnd)
			w.Run(time.Duration(rnd.IntN(40)) * time.Second)
		}
		w.Cut(nil)
		w.Repair()
		w.Run(settleTime)
		from := w.Now()
		w.Run(time.Minute) // a flap counts for that long
		for end := from + 10*time.Minute; len(w.ListAside()) > 0 && w.Now() < end; w.Run(10 * time.Second) {
			if 3*len(w.ListAside()) > len(w.Alive()) {
				return fmt.Sprintf("too many stand aside: %s", w.describeStages())
			}
		}
		return w.checkRecovery(from, 20*time.Second)
	}, 989)
}

func (w *World) causeRandomFault(rnd *rand.Rand) {
	hosts := w.listHosts()
	host, seconds := hosts[rnd.IntN(len(hosts))], time.Duration(2+rnd.IntN(10))*time.Second
	switch n := w.Node(host); rnd.IntN(9) {
	case 0, 1, 2:
		faultTypes[rnd.IntN(len(faultTypes))].inject(w, host)
	case 3:
		w.Disconnect(seconds, host)
		w.Run(seconds)
		w.Disconnect(seconds, host)
	case 4:
		n.Pause(seconds)
		w.Run(seconds)
	case 5:
		w.Cut(func(a, b string) bool { return a < host != (b < host) })
		w.Run(seconds)
		w.Cut(nil)
	case 6:
		n.Kill()
		w.Run(seconds)
		w.Start(host)
	case 7:
		if len(w.listServing()) > 2 {
			n.Leave()
		}
	case 8:
		w.Start(nodeName(len(w.nodes)))
	}
}
