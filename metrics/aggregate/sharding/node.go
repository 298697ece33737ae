package sharding

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// OrderTimeout is how long the caller waits for the order of the output: see Plan.Ticket. Barriers
// separate the writes of two owners after that time, as they do for scrapes.
const OrderTimeout = 5 * time.Second

// StartTime is the least time before the first write of a new component.
const StartTime = stateTimeout * time.Millisecond

// Durations in milliseconds. The times of this package are Unix milliseconds, too.
const (
	// stateTimeout must exceed OrderTimeout plus the time of a request, because the former owner may hold a
	// Final for that long. Otherwise a planned move during an outage would start new runs.
	stateTimeout = 12_000 // for which a new owner waits for a Final

	// pauseCheckInterval is the longest time between two calls of Advance in a cluster. With stateTimeout, it
	// must be less than the time from the start of a pause to the first write of a successor.
	pauseCheckInterval = 1_000

	// After a longer delay of that call, peers may have found this node dead, and chosen another successor.
	takeoverPause = 2_000

	// queueTimeout allows for several retries. It is short because it may delay the first write after any
	// move.
	queueTimeout = 2_000 // for which it waits for queued samples

	// gracePeriod must exceed stateTimeout, or the wait for a Final would cost a write.
	gracePeriod = 20_000 // after its time, in which a write is still made

	// maxClockSkew equals the distance from the median clock at which a node stops serving.
	maxClockSkew = 1_000

	// A run cannot write until the clock has passed its last point. maxClockStep is the longest such gap that
	// is preferred to a new run, which renames the counters.
	maxClockStep = 60_000 // backwards; a run does not survive a larger step

	// Samples must reach their owner within the delay, so a failed request is repeated soon.
	retryBackoff = 250

	// A node gains the component only through a reload or a restart, so it is polled less often.
	recheckLacking = 2_000 // between two requests to a node that lacks the component

	// deliveryTimeout is far longer than the detection of a crash, after which the shard has another owner.
	deliveryTimeout = 60_000 // for which any number of samples wait for an owner to accept them
)

// Config configures a Node.
type Config struct {
	Self      string // the name of this node
	Component string // the ID of the component, from which the keys of the shards are derived
	Shards    int    // 0: wire.Shards; a simulation uses fewer

	NewRun         func() string             // returns nine random characters
	FindDescriptor func(wire.GroupID) string // of any Input of the caller; otherwise empty
	Admit          func(bytes int) bool      // admits the memory of new inputs; may be nil
}

// A Plan is the work that Advance has decided on. The caller performs it in the order of the fields.
type Plan struct {
	Outputs  []Output
	Released []int // the shards that this node no longer writes

	// Ticket is not 0 if shards wait for ConfirmOrder. The caller calls that when the points of
	// other nodes cannot overtake those appended so far, or after OrderTimeout.
	Ticket int

	Requests []*Request
	MustSave bool // the result of ListStates has changed
	Counts   shard.Counts
	Lacking  []string // see Node.Lacking
}

func (p *Plan) addOutput(s *localShard, points []shard.Point) {
	if len(points) > 0 {
		p.Outputs = append(p.Outputs, Output{Shard: s.index, Points: points})
	}
}

// An Output has the points of one shard. They must stay in order with its other points.
type Output struct {
	Shard  int
	Points []shard.Point
}

// A Node is the state of the component on one node. It is not safe for concurrent use.
type Node struct {
	clock
	shardTable
	membership
	stateStore
	router
	runWriter
	exchange

	plan Plan // the work since the latest Advance
}

// New returns a Node that owns no shards before the first Advance. The caller must call SetTiming.
func New(cfg Config) *Node {
	n := &Node{}
	n.shardTable = shardTable{cfg: cfg, shards: make([]localShard, cmp.Or(cfg.Shards, wire.Shards))}
	for i := range n.shards {
		n.shards[i].index = i
		n.shards[i].key = ShardKey(cfg.Component, i)
	}

	clock, table := &n.clock, &n.shardTable
	n.membership = membership{clock: clock, table: table, plan: &n.plan}
	n.stateStore = stateStore{clock: clock, table: table, plan: &n.plan}
	n.router = router{clock: clock, table: table, members: &n.membership, counts: &n.plan.Counts}
	n.runWriter = runWriter{clock: clock, table: table, states: &n.stateStore, plan: &n.plan}
	n.exchange = exchange{clock: clock, table: table, members: &n.membership, states: &n.stateStore, plan: &n.plan}
	n.writer.Admit = cfg.Admit
	return n
}

// ShardKey returns the key that determines the owner of a shard.
func ShardKey(component string, index int) owner.Key {
	return owner.StringKey(component + "/" + strconv.Itoa(index))
}

// Next returns the time at which Advance is due. Every other method may make it earlier.
func (n *Node) Next() time.Time {
	if n.hasUnsent {
		return time.UnixMilli(min(n.wakeAt, n.sealAt))
	}
	return time.UnixMilli(n.wakeAt)
}

// Advance makes the decisions that are due. The caller must hold the lease of the View. The
// points of the previous Plan become invalid.
func (n *Node) Advance(at time.Time) Plan {
	n.setClock(at.UnixMilli())
	n.wakeAt = n.findNextWrite(n.now)
	n.points = slices.Delete(n.points, 0, len(n.points))
	n.queueStaged()
	n.allowForPause(len(n.view.Members()))

	// Owners are settled and misplaced inputs are moved before any write, so that no shard counts
	// another one's inputs.
	n.followView()
	n.holdResumedRuns(len(n.peers))
	if n.moveMisplaced() {
		n.sealAt = 0
	}

	// The requests and the save wait for the last write, so that they have the checkpoints of all shards.
	if n.writeShards() {
		n.expireStates()
		n.sealQueues()
		n.sendRequests()
		n.plan.MustSave = n.hasChanged
		n.hasChanged = false
	}
	return n.takePlan()
}

// followView updates the peers and the owners.
func (n *Node) followView() {
	now := time.UnixMilli(n.now)
	isOutdated := n.now >= n.viewUntil
	if isOutdated {
		n.updatePeers(now)
	}

	// The outputs end before their shards can move to a node that lacks the component.
	wasComplete := len(n.lacking) == 0
	n.lacking = n.listLacking(now)
	if wasComplete && len(n.lacking) > 0 {
		n.endShards()
	}

	if isOutdated {
		n.updateOwners(now)
	}
	n.wake(n.viewUntil)
}

// End ends the outputs of a component that is removed.
func (n *Node) End(at time.Time) Plan {
	n.setClock(at.UnixMilli())
	n.queueStaged()
	n.endShards()
	n.isStopping = true
	return n.takePlan()
}

func (n *Node) takePlan() Plan {
	plan := n.plan
	plan.Lacking = n.lacking
	n.plan = Plan{}
	return plan
}

// setClock restarts all waits if the clock has stepped back.
func (n *Node) setClock(now int64) {
	hasStepped := now < n.now
	n.now = now
	if !hasStepped {
		return
	}

	n.viewUntil = 0
	n.sealAt = 0
	n.heldUntil = min(n.heldUntil, now+stateTimeout)
	n.describeUntil = min(n.describeUntil, now)
	for _, p := range n.peers {
		p.retryAt = 0
		p.probeAt = 0
	}
	for i := range n.shards {
		s := &n.shards[i]
		s.ownedSince = min(s.ownedSince, now)
		s.blockedSince = min(s.blockedSince, now)
		s.describeUntil = min(s.describeUntil, now)
	}
}

// ListHandover returns the states and queues of a node that has stopped. A Final that no other
// node can have received remains one.
func (n *Node) ListHandover() []wire.Part { return append(n.listStates(true), n.ListQueued()...) }

// ListSaved is like ListHandover for a file that may be read more than once: it has no Final.
func (n *Node) ListSaved() []wire.Part { return append(n.ListStates(), n.ListQueued()...) }

// Restore loads the file of an earlier process, before the first Advance. Its contents then go to
// the owners of their shards. An old file has no effect.
func (n *Node) Restore(at time.Time, file []byte) error { return n.loadFile(at, file, false) }

// Resume is like Restore for the result of ListHandover, and continues its runs. The caller must
// ensure that no other process resumes from the same file, earlier or later.
func (n *Node) Resume(at time.Time, file []byte) error { return n.loadFile(at, file, true) }

func (n *Node) loadFile(at time.Time, file []byte, mayContinue bool) error {
	savedAt, parts, err := wire.DecodeFile(file)
	if err != nil {
		return fmt.Errorf("decode saved state: %w", err)
	}

	n.setClock(at.UnixMilli())

	// A later run may have counted the increases since an old file, and they would be a spike now.
	if savedAt < n.now-shard.Lookback || savedAt > n.now+maxClockStep {
		return nil
	}

	n.loadParts(parts, mayContinue)
	for i := range n.shards {
		if t := n.shards[i].transfer; t != nil && t.kind == wire.Final {
			t.state = n.skipDowntime(t.state, n.now-savedAt)
			n.isResuming = true
		}
	}
	return nil
}
