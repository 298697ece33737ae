package cluster

import (
	"cmp"
	"slices"

	"github.com/divvy-collector/divvy/internal/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/internal/metrics/aggregate/wire"
)

// This file can go when upgrades from release 0.4.0 and rollbacks to it are no longer supported.

// choosePlacement uses the placement of release 0.4.0 while a peer runs that release. With two
// placements, two shards would count the same input.
func (n *Node) choosePlacement() {
	placement := wire.ByLabels
	if slices.ContainsFunc(n.peers, func(p *peer) bool { return p.isOld }) {
		placement = wire.ByID
	}
	if placement == n.placement || n.isStopping {
		return
	}

	n.placement = placement
	n.heldUntil = n.now + stateTimeout // a baseline must arrive before the next sample is applied
	for i := range n.shards {
		n.shards[i].mayBeMisplaced = true
		n.repeatDescriptors(&n.shards[i], n.now)
	}
}

func (t *shardTable) newMover() *shard.Mover {
	return &shard.Mover{Place: func(id wire.GroupID, descriptor string) (int, bool) {
		index, ok := t.placement.FindShard(id, cmp.Or(descriptor, t.cfg.FindDescriptor(id)))
		return t.findShard(index).index, ok
	}}
}

// moveMisplaced moves baselines and samples to the shards that the placement assigns to them.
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
			fragment.Run = ss.table.nameRun()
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
		if !t.isInFlight { // otherwise Complete marks the shard again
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
	if wire.FindPlacement(sh.Run) != ss.table.placement {
		ss.plan.addOutput(s, sh.Restart(ss.table.nameRun(), max(ss.clock.now, sh.Written+1)))
	}
}

// adoptFragments uses the baselines that have moved to a shard of this node.
func (ss *stateStore) adoptFragments(s *localShard) {
	for _, t := range s.fragments {
		ss.adoptState(s, t.state)
	}
	s.fragments = nil
}

// ConvertForRollback returns the result of ListHandover as release 0.4.0 needs it: placed by ID, and
// with one Released state for each shard. It does not change the Node.
func (n *Node) ConvertForRollback(parts []wire.Part) []wire.Part {
	old := New(n.cfg)
	old.placement = wire.ByID
	old.loadParts(parts, false)
	old.moveMisplaced()

	for i := range old.shards {
		s := &old.shards[i]
		if s.transfer != nil {
			s.standby = s.transfer.state
		}
		for _, t := range s.fragments {
			s.standby = old.combineStates(s, s.standby, t.state)
		}
		s.transfer = nil
		s.fragments = nil
	}
	return append(old.ListStates(), old.ListQueued()...)
}
