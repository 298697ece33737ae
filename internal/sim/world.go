// Package sim plays histories of a cluster: many nodes, each with a real
// roster.Roster and real owner arithmetic, over a modelled network with delays,
// losses, partitions and skewed clocks, in virtual time. Everything is drawn
// from one seed, so a failure is repeated by its seed.
//
// What is modelled: delivery of messages, and lifelines and what they tell of a
// failure. Gossip is left out but for announcements, which it loses as it likes.
// What is real: every decision, of the roster as of the clock of slots.
//
// A History is a Config and a list of Steps. Its text can be read back, so one
// that fails is shrunk, printed and kept as a file of testdata.
//
// The promises about slots, and what proves each:
//
//	settled: one owner of each key, who serves     Play: Owners, after every settle
//	planned changes miss and double nothing        TestPlannedChanges…, TestARollingRestart…, TestScaling…
//	  five of 20 at a time, also short of CPU      TestRestartingFiveOfTwenty…, TestShortStarvation…
//	  all nodes at once                            TestReplacingAllNodes…
//	  in storms two views last 10 s at most        TestDegradedNetworkConverges
//	a crash: interval + 5 s, its own keys          TestACrashLeaves…
//	  among 1,000: + 10 s                          TestACrashAmongAThousand…
//	a third of 500 vanishes: known in 5 s          TestVanishedThird…
//	idle traffic is constant beyond 16 nodes       TestIdleTraffic…
//	only keys of or to a changed node move         Play: moved; TestACrashAmongAThousand…
//	partitions: all is served, one view in 30 s    TestPartsOfAPartition…, TestAPartitionOfAnyShape…
//	pauses: heirs, nothing stale                   TestAPause…, and Blame says what may be doubled
//	wait-for-size                                  TestNoSlotIsServedBelowTheQuorum…, TestPlannedChangesWithAQuorum…
//	a crash in a lead time                         TestACrashDuringALeadTime…
//	a joiner that dies before its From             TestAJoinerThat…
//	a restart one second after kill -9             TestARestartInPlace…
//	two nodes with one name                        TestTheSecondOfTwoNodesWithOneName…
//	a clock 30 s off                               TestANodeWithAWrongClock…
//	any of these, one after the other              TestPropertiesHoldInRandomHistories
//	two that cannot talk, and one between them     TestTwoThatCannotTalk…
//	loans: all of the above while keys are lent    Test…Loan…
//	  and beside nodes that know none
//	rollouts of labels: one slot in each interval  TestRolloutsOfLabels…
//	  upgrades and rollbacks keep every slot       TestUpgradeAndRollback…
//	zones and hosts: rollouts and crashes          TestRolloutsOfALocality…, TestTheLossOfAZone…
//	shared discovery: the same, two watchers       TestSharedDiscovery…, TestAMillionTargets…
//	a sick node: a working owner within 90 s       TestASickNode…, TestAFlappingNode…
//	  a shared fault moves nothing                 TestAFaultOfAllNodes…, TestTargetsThatFailAtRandom…
//	  a third at most, and never the quorum        TestAtMostAThird…
//	  any mix of faults: all return                TestClusterRecoversFromAnyMixOfFaults
//	  restarts, rollouts and crashes meanwhile     TestChangesWhileANodeIsSick…
//	logs: planned changes lose and double no line  TestPlannedChangesLoseAndDoubleNoLine
//	  nor do bursts of changes, or rollouts        TestBurstsOfChanges…, TestRolloutsOfLabelsLose…
//	  a crash doubles seconds and loses none       TestAKilledNodeLosesNoLine
//	samples: changes during an outage lose none    TestChangesDuringAnOutageLoseNoSample
//	  nor do nodes that step aside and return      TestSteppingAsideDuringAnOutage…
//	  nor do changes while the nodes catch up      TestPlannedChangesAroundOutagesLoseNoSample
//	  but they do without barriers                 TestSamplesAreLostWithoutBarriers
//	  large clusters drain during restarts         TestBacklogsDrainInOrder…
//	  a healthy receiver: no queue waits           TestNoQueueWaitsWithAHealthyReceiver
//	  one sick node: 30 s of delay at most         TestOneSickNode…
//	  a node that is cut from the receiver relays  TestABlockedNode…
//	  any faults: no deadlock                      TestAllQueuesDrainAfterAnyFaults
//
// Staleness markers are not modelled: that moves and partitions mark nothing is
// proven in metrics/scrape and by real processes (e2e).
package sim

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/fleet/member/roster"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/schedule"
)

// Config describes the weather of a World and the work that is shared out.
type Config struct {
	Seed     uint64
	Delay    time.Duration // greatest delay of a message; each draws its own
	Loss     float64       // part of the messages that is lost
	Skew     time.Duration // greatest offset of a node's clock
	Keys     int           // targets
	Interval time.Duration // between two slots of a target
	Quorum   owner.Quorum

	FetchKeys  bool // targets have fetch keys, which all but the old nodes know
	StandAside bool // all but the old nodes look for their own faults

	Hosts int // the Kubernetes nodes that the targets run on, in three zones; 0: targets have no place
}

// A World is a cluster in virtual time.
type World struct {
	cfg      Config
	rnd      *rand.Rand
	start    time.Time
	now      time.Time
	events   eventHeap
	serial   int
	requests int                    // requests that nodes have sent
	nodes    []*Node                // every life that there was
	byAddr   map[string]*Node       // the youngest life at an address
	cut      func(a, b string) bool // whether b does not hear a
	offline  map[string]bool        // hosts that are gone
	keys     []owner.Key
	index    map[owner.Key]int // of keys
	entries  []schedule.Entry
	served   [][]slotRecord // by key, then slot
	rollout  rollout
	faults   hostFaults
	places   hostLayout
	logs     *Logs // nil: there are none

	delivery *Delivery // nil: there is none

	interruptions []interruption              // of processes, without notice
	watchers      map[roster.Instance][]*Node // who keeps a lifeline to a life
	rings         map[uint64]owner.View       // one View for each set of names

	old   map[string]bool // names of nodes whose build knows no loans
	trace func(string)    // takes what happens; nil: nobody listens

	agreed time.Time     // when all nodes had the same digest
	split  time.Duration // longest time that they had not
}

// An interruption is when a process was stopped or killed.
type interruption struct {
	node     *Node
	at, woke time.Time // woke is far away if it never did
}

// slotRecord is how often a slot was served, and by whom the first few times, and
// when.
type slotRecord struct {
	count int
	by    [4]*Node
	at    [4]time.Time
}

// countDetailed returns how many of the serves are known in full.
func (s *slotRecord) countDetailed() int { return min(s.count, len(s.by)) }

// filterNodes returns those by nodes that ok accepts.
func (s *slotRecord) filterNodes(ok func(*Node) bool) slotRecord {
	var some slotRecord
	for i, n := range s.by[:s.countDetailed()] {
		if ok(n) {
			some.by[some.count], some.at[some.count] = n, s.at[i]
			some.count++
		}
	}
	return some
}

// New returns a world without nodes.
func New(cfg Config) *World {
	w := &World{
		cfg: cfg, rnd: rand.New(rand.NewPCG(cfg.Seed, 1)),
		start:    time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC),
		byAddr:   map[string]*Node{},
		offline:  map[string]bool{},
		faults:   newFaults(),
		cut:      func(a, b string) bool { return false },
		watchers: map[roster.Instance][]*Node{},
		rings:    map[uint64]owner.View{},
		index:    map[owner.Key]int{},
	}
	w.now, w.agreed = w.start, w.start
	for i := range cfg.Keys {
		key := owner.Key(w.rnd.Uint64())
		w.keys = append(w.keys, key)
		w.index[key] = i
		w.entries = append(w.entries, schedule.Entry{Key: key, Interval: cfg.Interval})
		if cfg.FetchKeys {
			w.entries[i].Fetch = owner.Key(w.rnd.Uint64())
		}
	}
	w.placeTargets()
	w.served = make([][]slotRecord, len(w.keys))
	w.compareDigests()
	return w
}

// traceEvent tells what happens to who listens.
func (w *World) traceEvent(text string) {
	if w.trace != nil {
		w.trace(text)
	}
}

// Now returns the world's time since its start.
func (w *World) Now() time.Duration { return w.now.Sub(w.start) }

// send does f at node to unless the message is lost on the way from node from.
func (w *World) send(from, to *Node, f func()) {
	if to == nil || w.isBlocked(from.Host, to.Host) || w.rnd.Float64() < w.cfg.Loss {
		return
	}
	w.after(w.drawDelay(), func() { to.deliverInput(f) })
}

// sendRequest is send over a connection that from opens. A response uses send.
func (w *World) sendRequest(from, to *Node, f func()) {
	w.requests++
	if to == nil || w.faults.firewalled[to.Host] {
		return
	}
	w.send(from, to, func() {
		to.roster.RecordRequest(to.clock())
		f()
	})
}

// isBlocked reports whether host b does not hear host a.
func (w *World) isBlocked(a, b string) bool { return w.offline[a] || w.offline[b] || w.cut(a, b) }

// isPartitioned reports whether no connection between two hosts can work.
func (w *World) isPartitioned(a, b string) bool { return w.isBlocked(a, b) || w.isBlocked(b, a) }

func (w *World) drawDelay() time.Duration {
	if w.cfg.Delay <= 0 {
		return 0
	}
	return time.Duration(w.rnd.Int64N(int64(w.cfg.Delay)))
}

// Cut loses every message from host a to host b for which f is true; nil
// heals.
func (w *World) Cut(f func(a, b string) bool) {
	if f == nil {
		f = func(a, b string) bool { return false }
	}
	w.cut = f
}

// Node returns the youngest life at a host, or nil.
func (w *World) Node(host string) *Node { return w.byAddr[addrOf(host)] }

// Alive returns the nodes whose process exists, in the order of their start.
func (w *World) Alive() []*Node {
	var list []*Node
	for _, n := range w.nodes {
		if n.alive {
			list = append(list, n)
		}
	}
	return list
}

// viewOf returns the View of a node. Views with the same names share a ring, but
// for its loans.
func (w *World) viewOf(r *roster.Roster) owner.View {
	return w.ringOf(r.Members()).WithLoans(r.Loans()).WithTopology(w.places.topology)
}

// ringOf returns the View of members.
func (w *World) ringOf(members []owner.Member) owner.View {
	slices.SortFunc(members, func(a, b owner.Member) int { return cmp.Compare(a.Name, b.Name) })
	names := xxhash.New()
	for _, m := range members {
		names.WriteString(m.Name + " ")
	}
	ring, ok := w.rings[names.Sum64()]
	if !ok {
		ring = owner.NewView(members...)
		w.rings[names.Sum64()] = ring
	}
	return ring.With(members...).WithQuorum(w.cfg.Quorum)
}

// slotIndex returns the number of the slot that a time is, counted from the start.
func (w *World) slotIndex(s time.Time) int { return int(s.Sub(w.start) / w.cfg.Interval) }

// recordServed notes that n serves a slot now.
func (w *World) recordServed(n *Node, d schedule.Due) {
	if d.Slot.Before(w.start) || !n.hasDiscovered(w.index[d.Key]) || !n.monitor.recordScrape(w.index[d.Key]) {
		return
	}
	at, key := w.slotIndex(d.Slot), w.index[d.Key]
	w.rollout.recordSlot(key, d.Slot)
	for len(w.served[key]) <= at {
		w.served[key] = append(w.served[key], slotRecord{})
	}
	slot := &w.served[key][at]
	if slot.count < len(slot.by) {
		slot.by[slot.count], slot.at[slot.count] = n, w.now
	}
	slot.count++
}

// compareDigests notes now and then whether all nodes that run see the same cluster.
func (w *World) compareDigests() {
	var first *Node
	same := !slices.ContainsFunc(w.nodes, func(n *Node) bool {
		if !n.isRunning() {
			return false
		}
		if first == nil {
			first = n
		}
		return n.roster.Digest(n.clock()) != first.roster.Digest(first.clock())
	})
	if same {
		w.agreed = w.now
	}
	w.split = max(w.split, w.now.Sub(w.agreed))
	w.after(tickEvery, w.compareDigests)
}

// Split returns the longest time, since it was last asked, in which not all
// running nodes saw the same cluster.
func (w *World) Split() time.Duration {
	d := w.split
	w.agreed, w.split = w.now, 0
	return d
}
