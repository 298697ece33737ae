package cluster

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/internal/metrics/aggregate/wire"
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

// An Output has the points of one shard. They must stay in order with its other points.
type Output struct {
	Shard  int
	Points []shard.Point
}

// A Node is the state of the component on one node. It is not safe for concurrent use.
type Node struct {
	cfg             Config
	interval, delay int64

	shards        []localShard
	stage         stage
	describeUntil int64 // not earlier than that of any shard, which most samples therefore need not read
	ownsAll       bool
	arePinned     bool // see PinStates

	placement  wire.Placement
	heldUntil  int64 // no shard is written earlier
	isResuming bool  // from Resume until the next Advance

	writer  shard.Writer
	points  []shard.Point // of the writes since the start of the latest Advance
	scratch []byte

	view       owner.View
	viewUntil  int64 // when owners may change next; 0: they are out of date
	peers      []*peer
	lacking    []string
	isStopping bool

	tickets, confirmed int // see Plan.Ticket
	partsInFlight      int

	now          int64 // of the latest Advance
	pauseCheckAt int64 // a later Advance follows a pause; 0: there are no peers
	resumedAt    int64 // the end of the latest pause above takeoverPause
	wakeAt       int64
	sealAt       int64 // when unsent samples are sent next
	hasUnsent    bool
	firstShard   int // of the next request; it rotates, so that no shard starves
	hasChanged   bool
	plan         Plan
}

// New returns a Node that owns no shards before the first Advance. The caller must call SetTiming.
func New(cfg Config) *Node {
	n := &Node{
		cfg:    cfg,
		shards: make([]localShard, cmp.Or(cfg.Shards, wire.Shards)),
		writer: shard.Writer{Admit: cfg.Admit},
	}

	for i := range n.shards {
		n.shards[i].index = i
		n.shards[i].key = ShardKey(cfg.Component, i)
	}
	return n
}

// ShardKey returns the key that determines the owner of a shard.
func ShardKey(component string, index int) owner.Key {
	return owner.StringKey(component + "/" + strconv.Itoa(index))
}

// SetTiming sets the time between two writes, and how long a write waits for samples.
func (n *Node) SetTiming(interval, delay time.Duration) {
	n.interval = interval.Milliseconds()
	n.delay = delay.Milliseconds()
	n.wakeAt = 0
}

// SetView replaces the View.
func (n *Node) SetView(view owner.View) {
	n.view = view
	n.viewUntil = 0
	n.wakeAt = 0
}

// Next returns the time at which Advance is due. Every other method may make it earlier.
func (n *Node) Next() time.Time {
	if n.hasUnsent {
		return time.UnixMilli(min(n.wakeAt, n.sealAt))
	}
	return time.UnixMilli(n.wakeAt)
}

func (n *Node) wake(at int64) { n.wakeAt = min(n.wakeAt, at) }

// Advance makes the decisions that are due. The caller must hold the lease of the View. The
// points of the previous Plan become invalid.
func (n *Node) Advance(at time.Time) Plan {
	n.setClock(at.UnixMilli())
	n.wakeAt = n.findNextWrite(n.now)
	n.points = slices.Delete(n.points, 0, len(n.points))
	n.queueStaged()
	n.allowForPause()

	// The owners and the placement are settled before any write, so that no shard counts
	// another one's inputs.
	n.followView()
	n.holdResumedRuns()
	n.choosePlacement()
	n.moveMisplaced()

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

// findNextWrite returns the first multiple of the interval after t.
func (n *Node) findNextWrite(t int64) int64 { return (t/n.interval + 1) * n.interval }

// ConfirmOrder releases the shards of a ticket and of all earlier ones.
func (n *Node) ConfirmOrder(ticket int) {
	n.confirmed = max(n.confirmed, ticket)
	n.wakeAt = 0
}

// Stop gives up all shards, whatever the View says. The caller continues until IsDone, and then
// saves ListHandover.
func (n *Node) Stop() {
	n.isStopping = true
	n.viewUntil = 0
	n.wakeAt = 0
}

// IsDone reports whether a node has passed everything to the owners, as of the last Advance.
func (n *Node) IsDone() bool {
	if n.partsInFlight > 0 || slices.ContainsFunc(n.peers, func(p *peer) bool { return p.hasMore }) {
		return false
	}

	for i := range n.shards {
		s := &n.shards[i]
		if hasState := s.transfer != nil || len(s.fragments) > 0; s.owner != nil && hasState {
			return false
		}
	}
	return true
}

// Status describes the shards that a node runs.
type Status struct {
	Running, Waiting int // shards
	Inputs, Groups   int
}

// Status returns the current status.
func (n *Node) Status() (status Status) {
	for i := range n.shards {
		switch s := &n.shards[i]; {
		case s.shard != nil:
			inputs, groups := s.shard.Size()
			status.Running++
			status.Inputs += inputs
			status.Groups += groups
		case s.isOwned:
			status.Waiting++
		}
	}
	return status
}
