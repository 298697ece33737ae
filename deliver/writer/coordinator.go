package writer

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/deliver/order"
)

const (
	// A head is announced at an age of 2 s, plus up to updateInterval. The sum must stay below the 5 s for
	// which a new owner holds its first samples.
	updateInterval = time.Second

	// Peers may wait for an update at each barrier, so a longer interval slows the delivery of a backlog.
	busyUpdateInterval = 50 * time.Millisecond

	// Short waits are normal after a cluster change, and are not worth a log line.
	logWaitAfter    = 5 * time.Second
	logWaitInterval = 10 * time.Minute

	// messageBurst is the number of messages before a pause. The cluster buffers a few hundred.
	messageBurst = 100

	// Each peer sends messages, and each plan examines all peers. With more than maxUnbatchedPeers, one
	// plan therefore serves the messages of batchInterval. That is well below order.FreshFailure.
	maxUnbatchedPeers = 15
	batchInterval     = 25 * time.Millisecond

	// With deputies, progress is reported only twice a second, and waking more often would nearly double
	// the CPU time of an idle node.
	largeBusyUpdateInterval = 250 * time.Millisecond
	largeBatchInterval      = 100 * time.Millisecond
)

// A coordinator executes the plans of an order.Tracker for one queue. The coordinator of the main
// queue also covers the guest queues. updatePlan and sendFinalMessage are no-ops on a nil
// coordinator.
type coordinator struct {
	set     *queueSet
	queue   *queueRunner
	started time.Time
	wake    chan struct{}
	heads   savedHeads

	peers atomic.Int64 // their number in the latest plan

	mu       sync.Mutex
	tracker  *order.Tracker
	plan     order.Plan      // the latest
	unsent   map[string]bool // recipients of plan.Message
	probe    bool            // a probe is due
	waitFrom time.Time       // start of the current wait
	logged   time.Time
	head     time.Time // of the latest plan
	moved    time.Time // when head last changed
}

// newCoordinator returns nil if there is no cluster.
func newCoordinator(qs *queueSet, r *queueRunner) *coordinator {
	if qs.cfg.Cluster == nil {
		return nil
	}

	now := time.Now()
	return &coordinator{
		set:     qs,
		queue:   r,
		started: now,
		wake:    make(chan struct{}, 1),
		tracker: order.NewTracker(qs.cfg.Cluster.Self, now),
		unsent:  map[string]bool{},
	}
}

// ReceiveMessage passes a message of the node from to the endpoint that find returns for a key.
// find may return nil. needed is true if the sender has a backlog for that endpoint.
func ReceiveMessage(from string, data []byte, find func(key string, needed bool) *Endpoint) error {
	for _, message := range order.SplitBundle(data) {
		err := receiveOneMessage(from, message, find)
		if err != nil {
			return err
		}
	}
	return nil
}

// receiveOneMessage is ReceiveMessage for a message that is not a bundle.
func receiveOneMessage(from string, data []byte, find func(key string, needed bool) *Endpoint) error {
	m, err := order.Decode(data)
	if err != nil {
		return err
	}

	var r *queueRunner
	key, tenant, ofTenant := strings.Cut(m.Queue, tenantInfix)
	hasBacklog := !m.Oldest.IsZero() || !m.Bound.IsZero() || m.Stalled
	if qs := findSet(m.Queue, !ofTenant && hasBacklog, find); qs != nil {
		r = qs.main
	} else if qs := findSet(key, false, find); qs != nil {
		qs.tenants.recordPeer(tenant, from, m)
		r = qs.side.findTenantQueue(tenant)
	}
	if r == nil || r.coordinator == nil {
		return nil
	}

	c := r.coordinator
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tracker.Receive(from, m, time.Now())
	syncs.Notify(c.wake)
	return nil
}

// run updates the plan and sends its messages until ctx is done.
func (c *coordinator) run(ctx context.Context) {
	probes := supervise.NewGroup(ctx)
	defer probes.Wait()

	timer := time.NewTimer(0)
	defer timer.Stop()

	for {
		select {
		case <-timer.C:
		case <-c.wake:
		case <-c.set.stamper.followView():
		case <-ctx.Done():
			return
		}

		c.set.stamper.followView()
		c.updatePlan()
		plan, recipients, probe := c.takePendingWork()

		c.sendMessage(plan.Message, recipients)
		if time.Since(c.heads.savedAt) >= saveHeadsInterval {
			c.saveHeads()
		}
		if probe {
			probes.Go(func() {
				c.set.route.sendProbe(ctx, c.set.probe)
				syncs.Notify(c.wake)
			})
		}

		busyInterval, pause := choosePace(c.peers.Load())
		if plan.Busy {
			timer.Reset(busyInterval)
		} else {
			timer.Reset(updateInterval)
		}

		if pause > 0 && !backoff.Sleep(ctx, pause) {
			return
		}
	}
}

// choosePace returns the longest time between two plans of a busy queue, and the shortest between any two.
func choosePace(peers int64) (busyInterval, pause time.Duration) {
	switch {
	case peers > order.MaxDirectPeers:
		return largeBusyUpdateInterval, largeBatchInterval
	case peers > maxUnbatchedPeers:
		return busyUpdateInterval, batchInterval
	}
	return busyUpdateInterval, 0
}

// takePendingWork returns the latest plan, the recipients of its message, and whether a probe is due.
// The caller must send the message and the probe.
func (c *coordinator) takePendingWork() (plan order.Plan, recipients []string, probe bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	plan = c.plan
	recipients = slices.Sorted(maps.Keys(c.unsent))
	probe = c.probe

	c.plan.Message.Successor = ""
	clear(c.unsent)
	c.probe = false
	return plan, recipients, probe
}

// listQueues returns the open queues that the coordinator covers.
func (c *coordinator) listQueues() []*queueRunner {
	isExcluded := func(r *queueRunner) bool {
		return !r.isReady() || r.unordered || r.tenantHash != c.queue.tenantHash
	}

	if c.queue.role != mainRole {
		isNoGuest := func(r *queueRunner) bool { return r.role != guestRole || isExcluded(r) }
		guests := slices.DeleteFunc(c.set.side.listByTenant(c.queue), isNoGuest)
		return append(guests, c.queue)
	}
	return slices.DeleteFunc(c.set.listRunnersOf(mainRole, guestRole), isExcluded)
}

// collectState returns the combined state of the queues and the head of each, which is zero for a
// stuck queue. The caller must hold c.mu.
func (c *coordinator) collectState(queues []*queueRunner) (l order.Local, heads []time.Time) {
	qs := c.set
	l = order.Local{
		Policy:   qs.settings.Load().Order,
		Peers:    qs.cfg.Cluster.Peers(),
		MayRelay: c.queue.role == mainRole,
	}
	l.IsOverloaded = qs.cfg.Cluster.IsOverloaded != nil && qs.cfg.Cluster.IsOverloaded()
	l.UsesDeputies = len(l.Peers) > order.MaxDirectPeers && c.queue.role == mainRole
	if qs.cfg.Cluster.ListStarved != nil {
		l.Starved = qs.cfg.Cluster.ListStarved()
	}
	if l.PeerTimeout > 0 {
		l.PeerTimeout = cmp.Or(qs.cfg.Cluster.OrderTimeout, l.PeerTimeout)
	}

	contact, relaying := qs.route.loadContact()
	l.Contact = contact
	l.Relaying = l.MayRelay && relaying
	l.IsCutOff = l.MayRelay && qs.route.isCutOff() && slices.ContainsFunc(qs.side.list(), (*queueRunner).hasTenantBacklog)

	for _, r := range queues {
		head := r.Head()
		stats := r.Stats()
		if updateBypass(r, head, queues, l, time.Now()) {
			head = time.Time{}
		}

		heads = append(heads, head)
		l.HasGuests = l.HasGuests || (r.role == guestRole && !head.IsZero())
		if latest := r.progress.latest.Load(); latest != nil && latest.Start.After(l.Latest.Start) {
			l.Latest = *latest
		}

		l.Items += stats.Items
		l.Bytes += stats.Bytes
		if isOlderHead(head, l.Head) && !qs.isOnlyBatching(r, head) {
			l.Head = head
			l.HeldBack = r.IsHeldBack()
			l.Active = r.progress.findActive(time.Now())
		}
	}

	// The records of an earlier process or of another node may be of a source that has moved.
	predatesProcess := !l.Head.IsZero() && l.Head.Before(c.started)
	inherited := len(queues) > 1 || predatesProcess
	if isShared := qs.protocol.IsShared; isShared != nil && !isShared() && !inherited {
		l.Window = 0
	}

	l.Changed, l.IsUnmoved = qs.stamper.findChange(l.Head)
	l.HeldBack = l.HeldBack && !l.Relaying
	return l, heads
}

// isOlderHead reports whether head is older than other. The zero time stands for an empty queue.
func isOlderHead(head, other time.Time) bool {
	return !head.IsZero() && (other.IsZero() || head.Before(other))
}

// updatePlan makes a plan and applies it to the queues. Messages and probes are left to run.
func (c *coordinator) updatePlan() {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	queues := c.listQueues()
	now := time.Now()
	local, heads := c.collectState(queues)
	plan := c.tracker.Update(local, now)
	applyLimits(&plan, local, queues, heads)
	c.limitUpdates(&plan, local.Head, now)
	c.peers.Store(int64(len(local.Peers)))

	// The successor in the last message may not have been sent yet.
	if plan.Message.Successor == "" {
		plan.Message.Successor = c.plan.Message.Successor
		plan.Message.SuccessorHead = c.plan.Message.SuccessorHead
	}

	// Several plans may be made before run sends a message, and the tracker lists each recipient only once.
	for _, node := range plan.SendTo {
		c.unsent[node] = true
	}
	c.plan = plan
	c.probe = c.probe || plan.Probe

	c.logWait(now)
	c.logLosses()

	if c.queue.role == mainRole && c.set.cfg.Cluster.Call != nil {
		c.set.route.setSuccessors(plan.Relay)
	}
	if len(plan.Yield) > 0 && c.set.cfg.Cluster.Call != nil {
		syncs.Notify(c.set.route.relayWanted)
	}
}

// listHelpers returns Plan.Yield.
func (c *coordinator) listHelpers() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.plan.Yield
}

// limitUpdates clears plan.Busy for a tenant whose head does not move. There may be a thousand of
// them, throttled for hours. The caller must hold c.mu.
func (c *coordinator) limitUpdates(plan *order.Plan, head, now time.Time) {
	if !head.Equal(c.head) {
		c.head = head
		c.moved = now
	}

	if c.queue.tenantHash != "" && now.Sub(c.moved) >= updateInterval {
		plan.Busy = false
	}
}

// applyLimits makes each queue wait for the oldest head among the peers and the other queues. It
// sets plan.Busy if a queue waits for a local one. heads has the head of each queue.
func applyLimits(plan *order.Plan, local order.Local, queues []*queueRunner, heads []time.Time) {
	for i, r := range queues {
		oldest := plan.Head
		for k, head := range heads {
			if k != i && isOlderHead(head, oldest) {
				oldest = head
			}
		}

		barrier, written := local.ComputeLimits(oldest)
		if plan.Listening {
			// The zero time would mean no limit. The epoch holds back every record with a write time.
			written = time.UnixMilli(0)
		}
		r.OpenBarriers(barrier)
		r.Until(written)

		// Another local queue sends no message when it has advanced.
		mayWaitLocally := local.Strict && len(queues) > 1 && r.IsHeldBack()
		if mayWaitLocally && !plan.Message.Stalled {
			plan.Busy = true
		}

		if plan.Retry {
			r.RetryNow()
		}
	}
}

// logWait periodically logs that the queue waits for a peer. The caller must hold c.mu.
func (c *coordinator) logWait(now time.Time) {
	qs := c.set
	if c.plan.Bypassed != "" {
		qs.log.Warn("no longer waiting for a node that does not deliver its backlog in time; "+
			"the receiver may reject its older "+qs.cfg.Items, "node", c.plan.Bypassed)
	}

	if c.plan.WaitsFor == "" || c.head.IsZero() {
		c.waitFrom = now
	} else if now.Sub(c.waitFrom) >= logWaitAfter && now.Sub(c.logged) >= logWaitInterval {
		c.logged = now
		qs.log.Info(qs.cfg.Items+" wait on disk for older ones of another node, which have to arrive first",
			"node", c.plan.WaitsFor)
	}
}

// logLosses logs the lost backlogs of the latest plan. The caller must hold c.mu.
func (c *coordinator) logLosses() {
	items := c.set.cfg.Items
	for _, b := range c.plan.Lost {
		c.set.log.Error(items+" are lost: a node has returned without its backlog; keep --storage.path on a persistent volume",
			"node", b.Node, items, b.Items)
	}
}

func (c *coordinator) sendMessage(m order.Message, nodes []string) {
	if len(nodes) == 0 {
		return
	}

	m.Queue = c.set.qualify(c.queue.name)
	data := m.Encode()

	cluster := c.set.cfg.Cluster
	send := cluster.Send
	switch {
	case c.queue.role == tenantRole:
		send = c.set.bundler.send
	case m.IsReplaceable() && cluster.SendUpdate != nil:
		send = func(node string, data []byte) { cluster.SendUpdate(node, m.Queue, data) }
	}

	for i, node := range nodes {
		if i > 0 && i%messageBurst == 0 {
			time.Sleep(100 * time.Millisecond)
		}
		send(node, data)
	}
}

// announceChange applies a change of the queues to the plan, and has its message sent. c may be nil.
func (c *coordinator) announceChange() {
	if c != nil {
		c.updatePlan()
		syncs.Notify(c.wake)
	}
}

// recordHandover makes the next message name the peer that has stored records.
func (c *coordinator) recordHandover(successor string, oldest time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tracker.RecordHandover(successor, oldest)
}

// rankSuccessors returns the peers in the order in which they are offered a backlog.
func (c *coordinator) rankSuccessors() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tracker.RankSuccessors(c.set.cfg.Cluster.Peers())
}

// listSilent returns the backlogs of the peers that have stopped reporting them. c may be nil.
func (c *coordinator) listSilent(now time.Time) []order.Backlog {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tracker.ListSilent(now)
}

// sendFinalMessage announces the remaining backlog to the peers after delivery has stopped.
func (c *coordinator) sendFinalMessage() {
	if c == nil || !c.queue.isReady() {
		return
	}

	c.mu.Lock()
	local, _ := c.collectState(c.listQueues())
	m, recipients := c.tracker.Finish(local, time.Now())
	c.mu.Unlock()

	c.sendMessage(m, recipients)
	c.saveHeads()
}
