package cluster

import (
	"cmp"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/internal/metrics/aggregate/shard"
)

// maxWrites limits the writes of one Advance, during which the caller cannot add samples.
const maxWrites = 16

// writeShards makes the writes that are due. It returns false if some are left.
func (n *Node) writeShards() bool {
	writes := 0
	for i := range n.shards {
		s := &n.shards[i]
		if !s.isOwned {
			continue
		}

		n.prepareWrite(s)
		for s.shard != nil && n.findWriteTime(s) <= n.now {
			if writes == maxWrites {
				n.wake(n.now)
				return false
			}
			writes++
			n.writeShard(s, s.shard.Next, n.findCut(s.shard.Next))
			if s.shard.NeedsRestart() {
				n.addOutput(s, s.shard.Restart(n.nameRun(), s.shard.Written+1))
			}
			n.makeCheckpoint(s)
		}

		if s.shard != nil {
			n.wake(n.findWriteTime(s))
		}
	}
	return true
}

// allowForPause delays the writes after a pause of this node. Another node may have written its shards, and
// the increases would count twice without that node's state. Such a state arrives only while this node runs.
func (n *Node) allowForPause() {
	pause := n.now - cmp.Or(n.pauseCheckAt, n.now)
	n.pauseCheckAt = 0
	if len(n.view.Members()) < 2 {
		return
	}

	n.pauseCheckAt = n.now + pauseCheckInterval
	n.wake(n.pauseCheckAt)
	if pause < pauseCheckInterval {
		return
	}

	for i := range n.shards {
		n.shards[i].pausedFor += pause
	}

	if pause > takeoverPause {
		n.resumedAt = n.now
		n.expireStates()
	}

	// A successor starts a run after stateTimeout at the earliest.
	if pause > stateTimeout {
		n.heldUntil = n.now + stateTimeout
	}
}

// findCut returns the time of the latest sample that counts in a write. It is just before the delay, which
// may be the slot of a target. A scrape that is slightly late would otherwise move to the next write.
func (n *Node) findCut(write int64) int64 { return write - n.delay - 1 }

// findWriteTime returns when the next write of a running shard is made. After two changes in quick
// succession, the state may arrive before the queue that the owner in between passes on.
func (n *Node) findWriteTime(s *localShard) int64 {
	return max(s.shard.Next, s.ownedSince+queueTimeout, n.heldUntil)
}

// prepareWrite starts a waiting shard if it is time, and handles a clock that has jumped.
func (n *Node) prepareWrite(s *localShard) {
	// The run could not write again until the clock has passed its last point.
	if s.shard != nil && s.shard.Written > n.now+maxClockStep {
		n.clearShard(s)
	}
	if s.shard == nil {
		n.reclaimTransfer(s)
	}
	n.adoptFragments(s)
	if s.shard == nil {
		n.tryStartRun(s)
	}

	if s.shard != nil && n.isOverdue(s.shard.Next) {
		s.shard.Next = n.findWriteAfterGap(n.now)
		n.makeCheckpoint(s)
	}
}

// findWriteAfterGap returns the first write that has a sample of every input from after t. After an
// earlier one, the increases of the whole gap would follow within one interval, as a spike.
func (n *Node) findWriteAfterGap(t int64) int64 { return n.findNextWrite(t + n.interval + n.delay - 1) }

// reclaimTransfer takes back a state that was on its way to a former owner.
func (n *Node) reclaimTransfer(s *localShard) {
	t := s.transfer
	if t == nil || t.isInFlight {
		return
	}

	t.redirect(nil)
	s.transfer = nil
	n.adoptState(s, t.state)
}

// tryStartRun starts a new run when its first write is due. Until then a better state may arrive,
// also from the disk of a node that starts later than this one.
func (n *Node) tryStartRun(s *localShard) {
	first := n.findWriteAfterGap(s.ownedSince)
	if st := s.standby; st != nil && s.ownedSince <= st.Next+gracePeriod {
		// The former owner may have made any earlier write.
		first = max(n.findNextWrite(s.ownedSince+maxClockSkew), st.Next)
	}

	// A new run renames the counters, so a Final gets stateTimeout to arrive even if the write is then late.
	if start := max(first, s.ownedSince+s.pausedFor+stateTimeout); n.now < start {
		n.wake(start)
		return
	}
	n.startRun(s, first)
}

func (n *Node) nameRun() string { return n.placement.NameRun(n.cfg.NewRun()) }

func (n *Node) startRun(s *localShard, first int64) {
	s.shard = &shard.Shard{EmptyAt: s.ownedSince}
	if s.standby != nil {
		if sh, err := shard.Decode(s.standby.data); err == nil {
			s.shard = sh
		}
		s.standby = nil
	}

	// The old run may still be written on the other side of a split, at multiples of the interval.
	// The markers are therefore a millisecond before the first write, and must be after the last one.
	s.shard.Next = max(first, s.shard.Written+2)
	n.addOutput(s, s.shard.Restart(n.nameRun(), s.shard.Next-1))
	n.makeCheckpoint(s)
}

// writeShard invalidates the checkpoint in s.transfer, which the caller must replace or remove.
func (n *Node) writeShard(s *localShard, at, cut int64) {
	// The write may overwrite the encoded state only if neither the file nor a request still reads it.
	if !n.arePinned && !s.transfer.isInFlight {
		s.shard.ReuseState()
	}

	start := len(n.points)
	window := shard.Window{At: at, Cut: cut, Interval: n.interval}
	n.points = n.writer.Write(n.points, s.shard, &s.queue, window, &n.plan.Counts)
	n.addOutput(s, slices.Clip(n.points[start:]))
	s.shard.Next = n.findNextWrite(at)

	s.lacksDescriptors = s.shard.LacksDescriptors()
	if s.lacksDescriptors {
		n.repeatDescriptors(s)
	}
}

func (n *Node) addOutput(s *localShard, points []shard.Point) {
	if len(points) > 0 {
		n.plan.Outputs = append(n.plan.Outputs, Output{Shard: s.index, Points: points})
	}
}

// End ends the outputs of a component that is removed.
func (n *Node) End(at time.Time) Plan {
	n.setClock(at.UnixMilli())
	n.queueStaged()
	n.endShards()
	n.isStopping = true
	return n.takePlan()
}

// endShards writes all queued samples, marks the outputs stale, and forgets all baselines, because
// the raw series have the increases from now on.
func (n *Node) endShards() {
	for i := range n.shards {
		s := &n.shards[i]

		// A waiting shard has queued samples too, whose increases would otherwise be lost.
		if s.isOwned && s.shard == nil {
			n.startRun(s, n.now)
		}

		if s.shard != nil {
			at := max(n.now, s.shard.Written+1)
			n.writeShard(s, at, at)
			n.addOutput(s, s.shard.End(at+1))
		}
		n.clearShard(s)
	}
}

func (n *Node) clearShard(s *localShard) {
	if s.shard != nil {
		n.stopRunning(s)
	}

	s.queue.Clear()
	s.transfer = nil
	s.standby = nil
	s.fragments = nil
	s.ownedSince = n.now
	s.pausedFor = 0
	n.repeatDescriptors(s)
	n.hasChanged = true
}
