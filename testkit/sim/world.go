// Package sim simulates a cluster in virtual time. Each node has a real roster.Roster and uses the
// real package owner, over a modelled network with delays, losses, partitions and skewed clocks.
// All randomness comes from one seed, so the seed reproduces a failure.
//
// Message delivery, lifelines and their failure detection are modelled. Of gossip, only
// announcements are modelled, and they may be lost. All decisions are made by the real roster and
// slot scheduler.
//
// A History is a Config and a list of Steps. It has a text form, so a failing one can be shrunk,
// printed and stored in testdata.
//
// The properties, and the tests that check them:
//
//	settled: each key has one serving owner        Play: Owners, after every settle
//	planned changes miss and double no slot        TestPlannedChanges…, TestARollingRestart…, TestScaling…
//	  five of 20 at a time, also short of CPU      TestRestartingFiveOfTwenty…, TestShortStarvation…
//	  a tenth of 100 at a time, also with logs     TestRestartingATenth…
//	  all nodes at once                            TestReplacingAllNodes…
//	  degraded network: Views agree within 10 s    TestDegradedNetworkConverges
//	a crash: interval + 5 s, its own keys          TestACrashLeaves…
//	  among 1,000: + 10 s                          TestACrashInALargeCluster…
//	a third of 500 vanishes: known in 5 s          TestVanishedThird…
//	idle traffic is constant beyond 16 nodes       TestIdleTraffic…
//	only keys of or to a changed node move         Play: findNeedlessMove; TestACrashInALargeCluster…
//	partitions: all is served, one view in 30 s    TestPartsOfAPartition…, TestAPartitionOfAnyShape…
//	pauses: successors take over, no stale slot    TestAPause…; Blame bounds the duplicates
//	no less than one node: one, most or all faulty TestPausedNodes…, TestStarvedNodes…, TestMostNodesServe…
//	  250 nodes with a budget of CPU time          TestALargeClusterRecovers…
//	wait-for-size                                  TestNoSlotIsServedBelowTheQuorum…, TestPlannedChangesWithAQuorum…
//	a crash in a lead time                         TestACrashDuringALeadTime…
//	a joiner that dies before its From             TestAJoinerThat…
//	a restart one second after kill -9             TestARestartInPlace…
//	two nodes with one name                        TestTheSecondOfTwoNodesWithOneName…
//	a clock 30 s off                               TestANodeWithAWrongClock…
//	any of these, one after the other              TestPropertiesHoldInRandomHistories
//	two nodes connected only through a third       TestIndirectlyConnectedNodes…
//	loans: all of the above while keys are lent    Test…Loan…
//	rollouts of labels: one slot in each interval  TestRolloutsOfLabels…
//	zones and hosts: rollouts and crashes          TestRolloutsOfALocality…, TestTheLossOfAZone…
//	shared discovery: the same, two watchers       TestSharedDiscovery…, TestAMillionTargets…
//	a faulty node: a working owner within 90 s     TestAFaultyNode…, TestAFlappingNode…
//	  a shared fault moves no target               TestAFaultOfAllNodes…, TestTargetsThatFailAtRandom…
//	  a third at most, and never the quorum        TestAtMostAThird…
//	  any mix of faults: all return                TestClusterRecoversFromAnyMixOfFaults
//	  restarts, rollouts and crashes meanwhile     TestChangesWhileANodeIsFaulty…
//	logs: planned changes lose and double no line  TestPlannedChangesLoseAndDoubleNoLine
//	  nor do bursts of changes, or rollouts        TestBurstsOfChanges…, TestRolloutsOfLabelsLose…
//	  a crash doubles seconds and loses none       TestAKilledNodeLosesNoLine
//	samples: changes during an outage lose none    TestChangesDuringAnOutageLoseNoSample
//	  nor do nodes that step aside and return      TestSteppingAsideDuringAnOutage…
//	  nor do changes while the nodes catch up      TestPlannedChangesAroundOutagesLoseNoSample
//	  but they do without barriers                 TestSamplesAreLostWithoutBarriers
//	  large clusters drain during restarts         TestBacklogsDrainInOrder…
//	  a healthy receiver: no queue waits           TestNoQueueWaitsWithAHealthyReceiver
//	  healthy samples are 10 s late at most        FindDelay in all of these; …WithAFlakyReceiver…
//	  a dead node: the age of its backlog at most  TestADeadNode…
//	  one faulty node: the timeout at most         TestOneFaultyNode…
//	  a node that is cut from the receiver relays  TestABlockedNode…
//	  any faults: no deadlock                      TestAllQueuesDrainAfterAnyFaults
//	a deadly target ends three processes at most   TestDeadlyTargets…
//	  other crashes set no target aside            TestCrashesForOtherReasons…
//	aggregates: exact counts and no spike          TestAggregatesObeyTheirLaws
//
// Staleness markers of scrapes are not modelled. Tests in metrics/scrape and e2e check that moves and
// partitions produce none.
package sim

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/schedule"
)

// Config describes the network and the targets of a World.
type Config struct {
	Seed     uint64
	Delay    time.Duration // greatest delay of a message; each draws its own
	Loss     float64       // fraction of the messages that is lost
	Skew     time.Duration // greatest offset of a node's clock
	Keys     int           // targets
	Interval time.Duration // between two slots of a target
	Quorum   owner.Quorum

	FetchKeys  bool // targets have fetch keys
	StandAside bool // the nodes look for their own faults

	Hosts int // the Kubernetes nodes that the targets run on, in three zones; 0: targets have no place

	// IsLarge makes a node join through five seeds instead of all nodes, and build its View at ticks
	// instead of after each message. A real node of a large cluster builds it sooner, within 50 ms.
	IsLarge bool
}

// A World is a cluster in virtual time.
type World struct {
	cfg      Config
	rnd      *rand.Rand
	start    time.Time
	now      time.Time
	events   eventHeap
	serial   int
	requests int                    // the number that nodes have sent
	nodes    []*Node                // all incarnations, including ended ones
	byAddr   map[string]*Node       // the latest incarnation at an address
	cut      func(a, b string) bool // reports whether messages from a to b are lost
	offline  map[string]bool        // hosts that have vanished or are disconnected
	keys     []owner.Key
	index    map[owner.Key]int // of keys
	entries  []schedule.Entry
	served   [][]slotRecord // by key, then slot
	rollout  rollout
	faults   hostFaults
	places   hostLayout
	logs     *Logs // nil: there are none

	delivery *Delivery // nil: there is none

	interruptions []interruption              // crashes and pauses
	watchers      map[roster.Instance][]*Node // the nodes that keep a lifeline to an incarnation
	rings         map[uint64]owner.View       // one View for each set of names

	serveSlot func(*Node, schedule.Due) // recordServed, unless a test models the scrape

	trace func(string) // receives the trace; may be nil

	agreed time.Time     // when all nodes had the same digest
	split  time.Duration // longest time for which the digests differed
}

// An interruption is a pause or crash of a process.
type interruption struct {
	node     *Node
	at, woke time.Time // woke is in the far future after a crash
}

// A slotRecord counts how often a slot was served, with the first few nodes and times.
type slotRecord struct {
	count int
	by    [4]*Node
	at    [4]time.Time
}

// countDetailed returns the number of valid elements in by and at.
func (s *slotRecord) countDetailed() int { return min(s.count, len(s.by)) }

// filterNodes returns the record restricted to the nodes for which ok returns true.
func (s *slotRecord) filterNodes(ok func(*Node) bool) slotRecord {
	var some slotRecord
	for i, n := range s.by[:s.countDetailed()] {
		if ok(n) {
			some.by[some.count] = n
			some.at[some.count] = s.at[i]
			some.count++
		}
	}
	return some
}

// New returns a world without nodes.
func New(cfg Config) *World {
	w := &World{
		cfg:      cfg,
		rnd:      rand.New(rand.NewPCG(cfg.Seed, 1)),
		start:    time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC),
		byAddr:   map[string]*Node{},
		offline:  map[string]bool{},
		faults:   newFaults(),
		cut:      func(a, b string) bool { return false },
		watchers: map[roster.Instance][]*Node{},
		rings:    map[uint64]owner.View{},
		index:    map[owner.Key]int{},
	}
	w.now = w.start
	w.agreed = w.start
	w.serveSlot = w.recordServed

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

// traceEvent adds a line to the trace, if there is one.
func (w *World) traceEvent(text string) {
	if w.trace != nil {
		w.trace(text)
	}
}

// Now returns the world's time since its start.
func (w *World) Now() time.Duration { return w.now.Sub(w.start) }

// send runs f on the receiving node after a delay, unless the message is lost.
func (w *World) send(from, to *Node, f func()) {
	if to == nil || w.isBlocked(from.Host, to.Host) || w.rnd.Float64() < w.cfg.Loss {
		return
	}
	w.after(w.drawDelay(), func() { to.deliverInput(f) })
}

// sendRequest is send over a connection that from opens. A response uses send.
func (w *World) sendRequest(from, to *Node, f func()) {
	w.requests++
	from.cpu.spent += requestCost
	if to == nil || w.faults.firewalled[to.Host] {
		return
	}
	w.send(from, to, func() {
		to.cpu.spent += requestCost
		to.roster.RecordRequest(to.clock())
		f()
	})
}

// isBlocked reports whether messages from host a to host b are lost.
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

// Node returns the latest incarnation on a host, or nil.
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

// viewOf returns the View of a node. Views with the same names share a ring, except for loans.
func (w *World) viewOf(r *roster.Roster) owner.View {
	return w.ringOf(r.Members()).WithLoans(r.Loans()).WithTopology(w.places.topology)
}

// ringOf returns the View of members.
func (w *World) ringOf(members []owner.Member) owner.View {
	slices.SortFunc(members, func(a, b owner.Member) int { return cmp.Compare(a.Name, b.Name) })
	names := xxhash.New()
	for i, m := range members {
		if i == 0 || m.Name != members[i-1].Name {
			names.WriteString(m.Name + " ")
		}
	}

	ring, ok := w.rings[names.Sum64()]
	if !ok {
		ring = owner.NewView(members...)
		w.rings[names.Sum64()] = ring
	}
	return ring.With(members...).WithQuorum(w.cfg.Quorum)
}

// slotIndex returns the number of intervals from the start to s.
func (w *World) slotIndex(s time.Time) int { return int(s.Sub(w.start) / w.cfg.Interval) }

// recordServed records that n serves a slot now.
func (w *World) recordServed(n *Node, d schedule.Due) {
	key := w.index[d.Key]
	if d.Slot.Before(w.start) || !n.hasDiscovered(key) {
		return
	}

	isReached := n.monitor.recordScrape(key)
	if !isReached {
		return
	}

	at := w.slotIndex(d.Slot)
	w.rollout.recordSlot(key, d.Slot)

	for len(w.served[key]) <= at {
		w.served[key] = append(w.served[key], slotRecord{})
	}
	slot := &w.served[key][at]
	if slot.count < len(slot.by) {
		slot.by[slot.count] = n
		slot.at[slot.count] = w.now
	}
	slot.count++
}

// compareDigests periodically checks whether all running nodes have the same digest.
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

// Split returns the longest time for which the digests of running nodes differed, since its
// previous call.
func (w *World) Split() time.Duration {
	d := w.split
	w.agreed = w.now
	w.split = 0
	return d
}
