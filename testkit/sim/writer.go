package sim

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/deliver/order"
)

const (
	updateEvery     = time.Second
	busyUpdateEvery = 50 * time.Millisecond
	probeTimeout    = 4 * time.Second
	saveHeadsEvery  = 5 * time.Second
	messageAttempts = 5
)

// A writer delivers the queues of one process.
type writer struct {
	d       *Delivery
	node    *Node
	disk    *disk
	scraper *scraper

	stopping, closed bool

	barriers    order.Barriers
	viewChanges int // of the roster, when barriers saw the view; -1: never
	tracker     *order.Tracker
	contact     order.Contact
	probing     bool
	savedAt     time.Time // of disk.heads
	timer       int       // sequence number of the current update timer

	living   map[string]bool // the nodes that are not known to be dead
	livingAt int             // the changes of the roster for which that holds
	isWoken  bool            // an update for received messages is due

	takers     []string  // of the latest plan
	transfer   *transfer // nil: the queues send directly
	relayAfter time.Time

	waitingSince time.Time // zero: the process is not held back
	waited       time.Duration
	hangsUntil   time.Time // the timeout of its latest blocked request with samples
}

// handleRound passes a node's round to its scraper.
func (d *Delivery) handleRound(n *Node, round schedule.Round) {
	if d.writers[n] == nil {
		d.openWriter(n)
	}
	d.writers[n].followView()
	d.writers[n].scraper.scrapeRound(round)
}

// openWriter opens the queues on the disk of a new process.
func (d *Delivery) openWriter(n *Node) {
	if d.disks[n.Host] == nil {
		d.disks[n.Host] = &disk{main: &queue{}}
	}

	d.recordRestart(d.disks[n.Host])

	wr := &writer{
		d:           d,
		node:        n,
		disk:        d.disks[n.Host],
		viewChanges: -1,
		tracker:     order.NewTracker(n.Name, n.clock()),
	}
	if wr.disk.heads != nil {
		if err := wr.tracker.RestoreHeads(wr.disk.heads); err != nil {
			panic("BUG: " + err.Error())
		}
	}

	wr.barriers.MinInterval = d.w.cfg.Interval
	wr.scraper = &scraper{writer: wr, targets: make([]target, len(d.w.keys))}
	for _, q := range wr.listQueues() {
		q.sender = sender{}
	}

	d.writers[n] = wr
	wr.updatePlan()
}

// exists reports whether the process has not ended.
func (wr *writer) exists() bool {
	isShuttingDown := wr.node.departed && !wr.closed
	return wr.node.alive || isShuttingDown
}

// after runs f in the process after d, or when a pause ends.
func (wr *writer) after(d time.Duration, f func()) {
	wr.node.w.after(d, func() {
		switch {
		case !wr.exists():
		case wr.node.paused:
			wr.after(tickEvery, f)
		default:
			f()
		}
	})
}

// listQueues returns the main queue and the guest queues that have records.
func (wr *writer) listQueues() []*queue {
	queues := []*queue{wr.disk.main}
	for _, q := range wr.disk.guests {
		if len(q.records) > 0 {
			queues = append(queues, q)
		}
	}
	return queues
}

// listPeers returns the other members of the cluster that are not known to be dead.
func (wr *writer) listPeers() (names []string) {
	n := wr.node
	for _, m := range n.view.Members() {
		isMember := m.Until.IsZero() || m.Until.After(n.clock())
		if m.Name != n.Name && isMember {
			names = append(names, m.Name)
		}
	}

	if wr.livingAt != n.roster.Changes() || wr.living == nil {
		wr.living = map[string]bool{}
		wr.livingAt = n.roster.Changes()
		for _, e := range n.roster.Entries() {
			wr.living[e.Name] = wr.living[e.Name] || !e.Down
		}
	}
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return !wr.living[name] })
}

// followView passes the node's view to the barriers.
func (wr *writer) followView() {
	n := wr.node
	now := n.clock().Truncate(time.Millisecond)
	if wr.viewChanges != n.changes {
		wr.viewChanges = n.changes
		wr.barriers.SetView(n.view, now)
	}
	wr.barriers.Confirm(now)
}

// appendRecord writes samples to the main queue.
func (wr *writer) appendRecord(samples []*sample) {
	n := wr.node
	r := record{samples: samples, written: n.clock().Truncate(time.Millisecond)}
	wr.followView()
	if !wr.d.cfg.NoBarriers {
		r.barrier = wr.barriers.Next(r.written).Truncate(time.Millisecond)
	}

	for _, s := range samples {
		s.committed, s.written = true, r.written
		wr.barriers.RecordWrite(r.written.Add(s.scraped.Sub(n.w.now)), r.written)
	}

	wr.disk.main.records = append(wr.disk.main.records, r)
	wr.sendNext(wr.disk.main)
}

// localState returns the state of the queues.
func (wr *writer) localState() order.Local {
	l := order.Local{Policy: wr.d.cfg.Policy, Peers: wr.listPeers(), MayRelay: true, Contact: wr.contact}
	l.UsesDeputies = wr.d.cfg.Deputies
	for _, q := range wr.listQueues() {
		l.Items += int64(len(q.records))
		l.Bytes += int64(len(q.records))
		if isOlder(q.findHead(), l.Head) {
			l.Head = q.findHead()
			l.HeldBack = q.isHeldBack()
			l.Active = q.findActive(wr.node.clock())
		}
	}

	l.HasGuests = len(wr.listQueues()) > 1
	l.Changed, l.IsUnmoved = wr.barriers.FindChange(l.Head, wr.node.clock())

	l.Relaying = wr.transfer != nil && wr.transfer.relays
	l.HeldBack = l.HeldBack && !l.Relaying
	return l
}

// isOlder compares two heads. The zero time is that of an empty queue.
func isOlder(a, b time.Time) bool {
	if a.IsZero() {
		return false
	}
	return b.IsZero() || a.Before(b)
}

// updatePlan makes a plan and carries it out.
func (wr *writer) updatePlan() {
	wr.followView()
	local := wr.localState()
	queues := wr.listQueues()
	plan := wr.tracker.Update(local, wr.node.clock())

	for _, q := range queues {
		oldest := plan.Head
		for _, other := range queues {
			if other != q && isOlder(other.findHead(), oldest) {
				oldest = other.findHead()
			}
		}

		q.barrierLimit, q.writtenLimit = local.ComputeLimits(oldest)
		if plan.Listening {
			q.writtenLimit = time.UnixMilli(0)
		}
		if plan.Retry && !q.mustWait {
			q.inBackoff = false
		}
	}

	for _, q := range queues {
		wr.sendNext(q)
	}

	wr.sendOrderMessage(plan.Message, plan.SendTo)
	if now := wr.node.w.now; now.Sub(wr.savedAt) >= saveHeadsEvery {
		wr.savedAt = now
		wr.disk.heads = wr.tracker.SaveHeads()
	}

	if plan.Probe {
		wr.sendProbe()
	}
	wr.takers = plan.Relay
	wr.startRelay()

	wr.timer++
	timer := wr.timer
	next := updateEvery
	if plan.Busy {
		next = busyUpdateEvery
	}
	wr.after(next, func() {
		if timer == wr.timer {
			wr.updatePlan()
		}
	})
}

// measureWait adds up the time for which the oldest record is held back from a healthy receiver.
func (wr *writer) measureWait() {
	now := wr.node.w.now
	if !wr.waitingSince.IsZero() {
		wr.waited += now.Sub(wr.waitingSince)
		wr.waitingSince = time.Time{}
	}

	if wr.d.outage == NoOutage && wr.findOldestQueue().isHeldBack() {
		wr.waitingSince = now
	}
}

// findOldestQueue returns the queue with the oldest record, or the main queue if all are empty.
func (wr *writer) findOldestQueue() *queue {
	oldest := wr.disk.main
	for _, q := range wr.disk.guests {
		if isOlder(q.findHead(), oldest.findHead()) {
			oldest = q
		}
	}
	return oldest
}

// sendOrderMessage sends an order message to some nodes.
func (wr *writer) sendOrderMessage(m order.Message, nodes []string) {
	if len(nodes) == 0 {
		return
	}

	if wr.node.w.trace != nil {
		wr.d.tracef("%s to %s: head %s, waits for %q, taker %q, stalled %t, failing %t, query %t",
			wr.node.Name, nodes, wr.d.formatTime(m.Head), m.WaitsFor, m.Successor, m.Stalled, m.Failing, m.Query)
	}

	data := m.Encode()
	for _, node := range nodes {
		if wr.node.w.rnd.Float64() < wr.d.cfg.Drop {
			continue
		}
		wr.sendMessage(node, 0, func(to *writer) {
			received, err := order.Decode(data)
			if err != nil {
				panic("BUG: " + err.Error())
			}
			to.tracker.Receive(wr.node.Name, received, to.node.clock())
			to.scheduleUpdate()
		})
	}
}

// manyNodes is the size of a cluster from which one update covers the messages of busyUpdateEvery.
// A real coordinator also combines the messages that arrive during an update.
const manyNodes = 17

// scheduleUpdate updates the plan after a message.
func (wr *writer) scheduleUpdate() {
	switch {
	case len(wr.node.view.Members()) < manyNodes:
		wr.updatePlan()
	case !wr.isWoken:
		wr.isWoken = true
		wr.after(busyUpdateEvery, func() {
			wr.isWoken = false
			wr.updatePlan()
		})
	}
}

// sendMessage runs receive in the process of a node. Like member.Node.SendMessage it retries with
// backoff, so messages may overtake each other.
func (wr *writer) sendMessage(node string, attempt int, receive func(to *writer)) {
	w := wr.node.w
	w.after(w.drawDelay(), func() {
		if to := wr.connectPeer(node); to != nil && w.rnd.Float64() >= w.cfg.Loss {
			receive(to)
		} else if attempt+1 < messageAttempts {
			wr.after(tickEvery<<attempt, func() { wr.sendMessage(node, attempt+1, receive) })
		}
	})
}

// connectPeer returns the writer of a node, or nil if that cannot respond.
func (wr *writer) connectPeer(node string) *writer {
	w := wr.node.w
	to := wr.d.writers[w.Node(node)]
	isRunning := to != nil && to.exists() && !to.node.paused
	if !isRunning || w.isPartitioned(wr.node.Host, to.node.Host) {
		return nil
	}
	return to
}

// sendProbe sends an empty request, unless one is in progress.
func (wr *writer) sendProbe() {
	if wr.probing {
		return
	}

	wr.probing = true
	begin := wr.node.clock()
	wr.d.postSamples(wr, nil, probeTimeout, func(r response) {
		wr.probing = false
		wr.contact.RecordProbe(r.toProbeResult(), begin, wr.node.clock())
		wr.updatePlan()
	})
}
