package sharding

import (
	"cmp"
	"slices"

	"github.com/divvy-collector/divvy/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// Stored states may be placed by wire.ByID: release 0.4.0 uses no other placement, and 0.5.0 and 0.6.0
// write it to the state file at every clean stop. This file moves their contents to the right shards.

func (t *shardTable) newMover() *shard.Mover {
	return &shard.Mover{Place: func(id wire.GroupID, descriptor string) (int, bool) {
		index, ok := wire.FindShard(id, cmp.Or(descriptor, t.cfg.FindDescriptor(id)))
		return t.findShard(index).index, ok
	}}
}

// moveMisplaced moves baselines and samples to the shards of their groups.
func (ss *stateStore) moveMisplaced() (mayHaveMoved bool) {
	var mover *shard.Mover
	for i := range ss.table.shards {
		s := &ss.table.shards[i]
		if !s.mayBeMisplaced {
			continue
		}
		if mover == nil {
			mover = ss.table.newMover()
		}

		s.mayBeMisplaced = false
		ss.moveInputs(s, mover)
		mover.MoveSamples(i, func(index int) *shard.Queue { return &ss.table.shards[index].queue })
	}
	if mover == nil {
		return false
	}

	for i := range ss.table.shards {
		if fragment := mover.TakeFragment(i); fragment != nil {
			fragment.Run = ss.table.cfg.NewRun()
			s := &ss.table.shards[i]
			s.fragments = append(s.fragments, &transfer{state: encodeState(fragment, wire.Released)})
		}
	}
	return true
}

// moveInputs takes the misplaced inputs out of all states of a shard.
func (ss *stateStore) moveInputs(s *localShard, mover *shard.Mover) {
	if s.standby != nil {
		s.standby = ss.stripState(s, s.standby, mover)
	}

	transfers := slices.Clone(s.fragments)
	switch {
	case s.shard != nil:
		mover.MoveInputs(s.shard, s.index)
		ss.restartIfMisplaced(s, s.shard)
		ss.makeCheckpoint(s)
	case s.transfer != nil:
		transfers = append(transfers, s.transfer)
	}

	for _, t := range transfers {
		if !t.isInFlight { // otherwise its data is in use
			t.state = ss.stripState(s, t.state, mover)
			t.offset = 0
		}
	}
}

// stripState returns a state without its misplaced inputs.
func (ss *stateStore) stripState(s *localShard, st *state, mover *shard.Mover) *state {
	sh, err := shard.Decode(st.data)
	if err != nil {
		return st
	}

	mover.MoveInputs(sh, s.index)
	if st.kind == wire.Final {
		ss.restartIfMisplaced(s, sh)
	}
	return encodeState(sh, st.kind)
}

// restartIfMisplaced ends a run of the other placement, so that its groups cannot return to it.
func (ss *stateStore) restartIfMisplaced(s *localShard, sh *shard.Shard) {
	if wire.FindPlacement(sh.Run) == wire.ByID {
		ss.plan.addOutput(s, sh.Restart(ss.table.cfg.NewRun(), max(ss.clock.now, sh.Written+1)))
	}
}

// adoptFragments uses the baselines that have moved to a shard of this node.
func (ss *stateStore) adoptFragments(s *localShard) {
	for _, t := range s.fragments {
		ss.adoptState(s, t.state)
	}
	s.fragments = nil
}
