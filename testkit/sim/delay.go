package sim

import (
	"fmt"
	"slices"
	"time"
)

// This file checks the first law of delivery: while the receiver is up, the samples of a healthy node
// are at most maxDelay late. The order of a backlog is the exception, so time does not count while older
// samples are on a node that
//
//	delivers, or is told to wait               however long that takes
//	has crashed, is paused or is partitioned   for as long as its backlog was old, up to the timeout
//	delivers nothing, or has stopped cleanly   for the timeout
//	  or together with the waiting node
//
// It reads only the queues and the faults, so it does not depend on the decisions of package order.

const (
	maxDelay = 10 * time.Second

	// roundTime is the time after a response in which the nodes agree on the next one to send. It
	// covers two messages and the retry of one.
	roundTime = time.Second
)

// A diskState records why other nodes may wait for the backlog on a disk.
type diskState struct {
	delivered time.Time // write time of the latest accepted request
	roundEnds time.Time // of that request

	seen    time.Time     // when all peers could last reach its node
	head    time.Time     // at that time
	maxWait time.Duration // for that head
	awaited time.Duration // since its node has failed, without outages
}

// FindDelay describes the sample with the longest delay if that breaks the first law, or returns "".
func (d *Delivery) FindDelay() string { return d.findDelayAbove(maxDelay) }

func (d *Delivery) findDelayAbove(limit time.Duration) string {
	if d.longestDelay <= limit {
		return ""
	}
	return fmt.Sprintf("%s was delayed by %s, apart from the order of backlogs", d.describeSample(d.mostDelayed), d.longestDelay)
}

// measureDelays adds one tick to the delay of the samples that wait without a reason, and schedules
// itself again.
func (d *Delivery) measureDelays() {
	d.w.after(tickEvery, d.measureDelays)

	var healthy []*writer
	var ordered time.Time // records from this write time on may wait
	for _, n := range d.w.nodes {
		wr := d.writers[n]
		if wr == nil || d.w.Node(n.Host) != n {
			continue
		}

		if wr.isHealthy() {
			healthy = append(healthy, wr)
		}
		if head := wr.reviewBacklog(); isOlder(head, ordered) {
			ordered = head
		}
	}

	if d.outage != NoOutage {
		return
	}
	for _, wr := range healthy {
		for _, q := range wr.listQueues() {
			d.addDelay(q, ordered)
		}
	}
}

func (wr *writer) isRunning() bool { return wr.exists() && !wr.node.paused }

// isHealthy reports whether the process runs and has a route to the receiver.
func (wr *writer) isHealthy() bool {
	isCutOff := wr.d.blocked[wr.node.Host] || wr.d.failing[wr.node.Host]
	isHanging := wr.node.w.now.Before(wr.hangsUntil)
	return wr.isRunning() && !isCutOff && !isHanging
}

// isSilent reports whether some peer gets no messages from the process.
func (wr *writer) isSilent() bool {
	w := wr.node.w
	isPartitioned := func(peer *Node) bool { return peer.isRunning() && w.isPartitioned(wr.node.Host, peer.Host) }
	return !wr.isRunning() || slices.ContainsFunc(w.nodes, isPartitioned)
}

// reviewBacklog advances the state of the disk by one tick. It returns the write time of its samples
// for which later ones may wait now, or the zero time.
func (wr *writer) reviewBacklog() time.Time {
	state := &wr.disk.diskState
	now := wr.node.w.now
	timeout := wr.d.cfg.Policy.PeerTimeout
	oldest := wr.findOldestQueue()

	isSilent := wr.isSilent()
	if !isSilent {
		state.seen = now
		state.head = oldest.findHead()
		state.maxWait = min(timeout, now.Sub(state.head))
	}

	isFaulty := isSilent || !wr.isHealthy()
	if !isFaulty {
		state.awaited = 0
	} else if wr.d.outage == NoOutage {
		state.awaited += tickEvery
	}

	maxWait := state.maxWait
	if !isSilent || wr.node.departed {
		maxWait = timeout
	}

	switch {
	case isFaulty && !state.head.IsZero() && state.awaited <= maxWait:
		return state.head
	case now.Before(state.roundEnds):
		return state.delivered
	case wr.isRunning() && oldest.throttled:
		return oldest.findHead()
	}
	return time.Time{}
}

// recordRestart allows the full timeout for the nodes that the previous process on a disk had not
// found dead.
func (d *Delivery) recordRestart(own *disk) {
	if own.seen.IsZero() {
		return
	}

	for _, other := range d.disks {
		if own.seen.Sub(other.seen) < maxDelay+saveHeadsEvery {
			other.maxWait = d.cfg.Policy.PeerTimeout
			other.awaited = 0
		}
	}
}

// addDelay adds one tick to the samples of q that are older than ordered, or to all if that is zero.
func (d *Delivery) addDelay(q *queue, ordered time.Time) {
	for _, r := range q.records {
		if !isOlder(r.written, ordered) {
			return
		}

		for _, s := range r.samples {
			s.delay += tickEvery
			if s.delay > d.longestDelay {
				d.longestDelay = s.delay
				d.mostDelayed = s
			}
		}
	}
}

// resetDelays begins the count again, because the law applies to each failure by itself.
func (d *Delivery) resetDelays() {
	for _, s := range d.samples {
		s.delay = 0
	}
}
