package sharding

import (
	"cmp"
	"slices"

	"github.com/divvy-collector/divvy/metrics/aggregate/shard"
)

// maxWrites limits the writes of one Advance, during which the caller cannot add samples.
const maxWrites = 16

// A runWriter starts, writes and ends the runs of the owned shards.
type runWriter struct {
	clock  *clock
	table  *shardTable
	states *stateStore
	plan   *Plan

	writer    shard.Writer
	points    []shard.Point // of the writes since the start of the latest Advance
	arePinned bool          // see PinStates

	heldUntil    int64 // no shard is written earlier
	isResuming   bool  // from Resume until the next Advance
	pauseCheckAt int64 // a later Advance follows a pause; 0: there are no peers
}

// PinStates sets whether the caller is still reading a result of ListStates.
func (w *runWriter) PinStates(arePinned bool) { w.arePinned = arePinned }

// writeShards makes the writes that are due. It returns false if some are left.
func (w *runWriter) writeShards() bool {
	writes := 0
	for i := range w.table.shards {
		s := &w.table.shards[i]
		if !s.isOwned {
			continue
		}

		w.prepareWrite(s)
		for s.shard != nil && w.findWriteTime(s) <= w.clock.now {
			if writes == maxWrites {
				w.clock.wake(w.clock.now)
				return false
			}
			writes++
			w.writeShard(s, s.shard.Next, w.clock.findCut(s.shard.Next))
			if s.shard.NeedsRestart() {
				w.plan.addOutput(s, s.shard.Restart(w.table.cfg.NewRun(), s.shard.Written+1))
			}
			w.states.makeCheckpoint(s)
		}

		if s.shard != nil {
			w.clock.wake(w.findWriteTime(s))
		}
	}
	return true
}

// allowForPause delays the writes after a pause of this node. Another node may have written its shards, and
// the increases would count twice without that node's state. Such a state arrives only while this node runs.
func (w *runWriter) allowForPause(members int) {
	pause := w.clock.now - cmp.Or(w.pauseCheckAt, w.clock.now)
	w.pauseCheckAt = 0
	if members < 2 {
		return
	}

	w.pauseCheckAt = w.clock.now + pauseCheckInterval
	w.clock.wake(w.pauseCheckAt)
	if pause < pauseCheckInterval {
		return
	}

	for i := range w.table.shards {
		w.table.shards[i].pausedFor += pause
	}

	if pause > takeoverPause {
		w.states.expireAfterPause()
	}

	// A successor starts a run after stateTimeout at the earliest.
	if pause > stateTimeout {
		w.heldUntil = w.clock.now + stateTimeout
	}
}

// holdResumedRuns waits for the states of the peers, which may have counted the same increases in
// new runs while this node was down.
func (w *runWriter) holdResumedRuns(peers int) {
	if w.isResuming && peers > 0 {
		w.heldUntil = w.clock.now + stateTimeout
	}
	w.isResuming = false
}

// findWriteTime returns when the next write of a running shard is made. After two changes in quick
// succession, the state may arrive before the queue that the owner in between passes on.
func (w *runWriter) findWriteTime(s *localShard) int64 {
	return max(s.shard.Next, s.ownedSince+queueTimeout, w.heldUntil)
}

// prepareWrite starts a waiting shard if it is time, and handles a clock that has jumped.
func (w *runWriter) prepareWrite(s *localShard) {
	// The run could not write again until the clock has passed its last point.
	if s.shard != nil && s.shard.Written > w.clock.now+maxClockStep {
		w.states.clearShard(s)
	}
	if s.shard == nil {
		w.reclaimTransfer(s)
	}
	w.states.adoptFragments(s)
	if s.shard == nil {
		w.tryStartRun(s)
	}

	if s.shard != nil && w.clock.isOverdue(s.shard.Next) {
		s.shard.Next = w.clock.findWriteAfterGap(w.clock.now)
		w.states.makeCheckpoint(s)
	}
}

// reclaimTransfer takes back a state that was on its way to a former owner.
func (w *runWriter) reclaimTransfer(s *localShard) {
	t := s.transfer
	if t == nil || t.isInFlight {
		return
	}

	t.redirect(nil)
	s.transfer = nil
	w.states.adoptState(s, t.state)
}

// tryStartRun starts a new run when its first write is due. Until then a better state may arrive,
// also from the disk of a node that starts later than this one.
func (w *runWriter) tryStartRun(s *localShard) {
	first := w.clock.findWriteAfterGap(s.ownedSince)
	if st := s.standby; st != nil && s.ownedSince <= st.Next+gracePeriod {
		// The former owner may have made any earlier write.
		first = max(w.clock.findNextWrite(s.ownedSince+maxClockSkew), st.Next)
	}

	// A new run renames the counters, so a Final gets stateTimeout to arrive even if the write is then late.
	if start := max(first, s.ownedSince+s.pausedFor+stateTimeout); w.clock.now < start {
		w.clock.wake(start)
		return
	}
	w.startRun(s, first)
}

func (w *runWriter) startRun(s *localShard, first int64) {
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
	w.plan.addOutput(s, s.shard.Restart(w.table.cfg.NewRun(), s.shard.Next-1))
	w.states.makeCheckpoint(s)
}

// writeShard invalidates the checkpoint in s.transfer, which the caller must replace or remove.
func (w *runWriter) writeShard(s *localShard, at, cut int64) {
	// The write may overwrite the encoded state only if neither the file nor a request still reads it.
	if !w.arePinned && !s.transfer.isInFlight {
		s.shard.ReuseState()
	}

	start := len(w.points)
	window := shard.Window{At: at, Cut: cut, Interval: w.clock.interval}
	w.points = w.writer.Write(w.points, s.shard, &s.queue, window, &w.plan.Counts)
	w.plan.addOutput(s, slices.Clip(w.points[start:]))
	s.shard.Next = w.clock.findNextWrite(at)

	s.lacksDescriptors = s.shard.LacksDescriptors()
	if s.lacksDescriptors {
		w.table.repeatDescriptors(s, w.clock.now)
	}
}

// endShards writes all queued samples, marks the outputs stale, and forgets all baselines, because
// the raw series have the increases from now on.
func (w *runWriter) endShards() {
	for i := range w.table.shards {
		s := &w.table.shards[i]

		// A waiting shard has queued samples too, whose increases would otherwise be lost.
		if s.isOwned && s.shard == nil {
			w.startRun(s, w.clock.now)
		}

		if s.shard != nil {
			at := max(w.clock.now, s.shard.Written+1)
			w.writeShard(s, at, at)
			w.plan.addOutput(s, s.shard.End(at+1))
		}
		w.states.clearShard(s)
	}
}
