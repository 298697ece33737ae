package sharding

import (
	"bytes"
	"slices"

	"github.com/divvy-collector/divvy/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// A stateStore decides which states of the shards are kept, merged and saved.
type stateStore struct {
	clock *clock
	table *shardTable
	plan  *Plan

	hasChanged bool  // since the latest Plan.MustSave
	resumedAt  int64 // the end of the latest pause above takeoverPause
}

// makeCheckpoint must follow every change of a running shard.
func (ss *stateStore) makeCheckpoint(s *localShard) {
	s.transfer = &transfer{state: encodeState(s.shard, wire.Checkpoint)}
	ss.hasChanged = true
}

func (ss *stateStore) clearShard(s *localShard) {
	if s.shard != nil {
		s.stopRunning(ss.plan)
	}

	s.queue.Clear()
	s.transfer = nil
	s.standby = nil
	s.fragments = nil
	s.ownedSince = ss.clock.now
	s.pausedFor = 0
	ss.table.repeatDescriptors(s, ss.clock.now)
	ss.hasChanged = true
}

// expireStates drops the states that can no longer start a run. A waiting shard keeps its own.
func (ss *stateStore) expireStates() {
	for i := range ss.table.shards {
		s := &ss.table.shards[i]
		isWaiting := s.isOwned && s.shard == nil
		if s.standby != nil && !isWaiting && !ss.isUsable(s.standby) {
			s.standby = nil
		}
		if s.transfer != nil && !s.isOwned && !ss.isUsable(s.transfer.state) {
			s.transfer = nil
		}
		s.fragments = slices.DeleteFunc(s.fragments, func(t *transfer) bool { return !ss.isUsable(t.state) })
	}
}

func (ss *stateStore) expireAfterPause() {
	ss.resumedAt = ss.clock.now
	ss.expireStates()
}

// isUsable reports whether the baselines of a state may start a run. A checkpoint expires early, and if
// the next write was due in a pause of this node, because its owner has probably sent later ones to another
// successor.
func (ss *stateStore) isUsable(st *state) bool {
	// A state from the future was made with a wrong clock. Its run would not write until that time.
	if st.Written > ss.clock.now+maxClockStep || st.Next > ss.clock.now+2*shard.Lookback {
		return false
	}
	if st.kind == wire.Checkpoint {
		return ss.clock.now <= st.Next+ss.clock.interval+gracePeriod && st.Next >= ss.resumedAt
	}
	return ss.clock.now <= st.Next+shard.Lookback
}

func (ss *stateStore) completeHandover(s *localShard, t *transfer) {
	// The new owner may die before it has sent a checkpoint.
	s.transfer = nil
	ss.hasChanged = true
	ss.adoptState(s, t.as(wire.Checkpoint))
}

// adoptState uses a state from another node, or from an earlier time of this one.
func (ss *stateStore) adoptState(s *localShard, st *state) {
	isWaiting := s.isOwned && s.shard == nil
	switch {
	case !ss.isUsable(st):
		return
	case st.kind == wire.Checkpoint && !isWaiting:
		s.keepCheckpoint(st)
		return
	case !isWaiting:
		ss.mergeRunning(s, st)
	case ss.tryContinueRun(s, st):
	default:
		s.standby = ss.combineStates(s, s.standby, st.as(wire.Released))
	}

	ss.hasChanged = true
	ss.clock.wakeNow()
}

// keepCheckpoint replaces the standby state, unless that is newer.
func (s *localShard) keepCheckpoint(st *state) {
	if s.standby == nil || st.Written >= s.standby.Written {
		s.standby = st
	}
}

// tryContinueRun continues the run of a Final, unless it is old or another run has replaced it.
func (ss *stateStore) tryContinueRun(s *localShard, st *state) bool {
	isReplaced := s.standby != nil && s.standby.Written > st.Written
	if st.kind != wire.Final || isReplaced || ss.clock.isOverdue(st.Next) {
		return false
	}
	sh, err := shard.Decode(st.data)
	if err != nil {
		return false
	}

	// The count lets demoteRepeat distinguish a run that returns to a node from a repeated message.
	sh.Handovers++
	s.shard = sh
	if s.standby != nil && !bytes.Equal(s.standby.data, st.data) {
		ss.mergeState(s, sh, s.standby)
	}
	s.standby = nil
	ss.makeCheckpoint(s)
	return true
}

func (ss *stateStore) mergeRunning(s *localShard, st *state) {
	if ss.mergeState(s, s.shard, st) {
		// The other run may have written the gauges for the same time.
		s.shard.Next = max(s.shard.Next, ss.clock.findNextWrite(st.Written))
		ss.makeCheckpoint(s)
	}
}

// mergeState gives the newer baselines of a state to a shard, and ends the state's run if that is
// another one. A state of the same run may have newer ones too, from combineStates. It reports
// whether the state is valid.
func (ss *stateStore) mergeState(s *localShard, into *shard.Shard, st *state) bool {
	other, err := shard.Decode(st.data)
	if err != nil {
		return false
	}

	ss.plan.addOutput(s, into.Merge(other, ss.clock.now))
	return true
}

// combineStates returns the newer of two states, with the newer baselines of both. a may be nil.
func (ss *stateStore) combineStates(s *localShard, a, b *state) *state {
	if a == nil {
		return b
	}
	if a.Written < b.Written {
		a, b = b, a
	}
	if bytes.Equal(a.data, b.data) {
		return a
	}

	sh, err := shard.Decode(a.data)
	if err != nil {
		return b
	}
	ss.mergeState(s, sh, b)
	return encodeState(sh, wire.Released)
}

// ListStates returns the states that this node is responsible for, as parts for wire.EncodeFile.
// They are Released, because a file may be read twice or restored from a backup. The next Advance
// or End may overwrite their data, unless they are pinned.
func (ss *stateStore) ListStates() []wire.Part { return ss.listStates(false) }

func (ss *stateStore) listStates(keepsFinals bool) (parts []wire.Part) {
	for i := range ss.table.shards {
		s := &ss.table.shards[i]
		add := func(st *state, kind wire.PartType) {
			parts = append(parts, wire.Part{Type: kind, Shard: i, Total: len(st.data), Data: st.data})
		}
		for _, t := range s.fragments {
			add(t.state, wire.Released)
		}

		st := s.standby
		if s.transfer != nil {
			st = s.transfer.state
		}

		switch {
		case st == nil || !st.hasGroups:
		case keepsFinals && st.kind == wire.Final && !s.transfer.mayHaveArrived():
			add(st, wire.Final)
		case s.shard != nil || st.kind != wire.Checkpoint:
			// A checkpoint of another node's shard is left out, because its owner saves a newer state.
			add(st, wire.Released)
		}
	}
	return parts
}

func (ss *stateStore) loadParts(parts []wire.Part, mayContinue bool) {
	for i := range parts {
		p := &parts[i]
		s := ss.table.findShard(p.Shard)
		s.mayBeMisplaced = true
		if p.Type == wire.DescriptorPart || p.Type == wire.SegmentPart {
			s.enqueue(p)
			continue
		}

		st, err := parseState(wire.Released, p.Data)
		if err != nil {
			continue
		}
		if mayContinue && p.Type == wire.Final {
			st = st.as(wire.Final)
		}

		if s.transfer != nil {
			s.fragments = append(s.fragments, s.transfer)
		}
		s.transfer = &transfer{state: st}
	}
}

// skipDowntime postpones the next write of a saved run, unless the restart was so quick that the
// run can make all its writes, even if it has to move to another node first.
func (ss *stateStore) skipDowntime(st *state, downtime int64) *state {
	if downtime <= ss.clock.interval+ss.clock.delay && !ss.clock.isOverdue(st.Next-stateTimeout) {
		return st
	}

	sh, err := shard.Decode(st.data)
	if err != nil {
		return st
	}
	sh.Next = max(sh.Next, ss.clock.findWriteAfterGap(ss.clock.now))
	return encodeState(sh, st.kind)
}
