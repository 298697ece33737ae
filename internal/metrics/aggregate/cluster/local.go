package cluster

import (
	"slices"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/internal/metrics/aggregate/wire"
)

// A localShard is the part of a node for one shard.
type localShard struct {
	index int
	key   owner.Key

	isOwned    bool
	ownedSince int64
	pausedFor  int64 // the time since then in which this node did not run
	owner      *peer // nil if this node or no node owns the shard
	successor  *peer // of an owned shard; may be nil

	describeUntil int64 // the owner may lack the descriptors that were sent until then
	queue         shard.Queue
	blockedSince  int64 // since when the owner has accepted no segment; 0: none is waiting

	shard            *shard.Shard // nil unless it is running here
	lacksDescriptors bool

	transfer  *transfer    // to the successor of a running shard, or else to the owner
	standby   *state       // for a new run
	incoming  wire.Part    // the pieces of a state so far
	lastFinal shard.Header // that this node has received

	mayBeMisplaced bool        // it may have inputs or samples of other shards
	fragments      []*transfer // baselines from other shards, for the owner
}

// A state is an encoded shard. It is immutable, except that the next write of a running shard may
// overwrite the data of its checkpoint.
type state struct {
	shard.Header
	kind      wire.PartType
	hasGroups bool
	data      []byte
}

func parseState(kind wire.PartType, data []byte) (*state, error) {
	header, hasGroups, err := shard.DecodeHeader(data)
	return &state{Header: header, kind: kind, hasGroups: hasGroups, data: data}, err
}

func encodeState(sh *shard.Shard, kind wire.PartType) *state {
	_, groups := sh.Size()
	return &state{Header: sh.Header, kind: kind, hasGroups: groups > 0, data: sh.State()}
}

// as returns the state with another kind.
func (st state) as(kind wire.PartType) *state {
	st.kind = kind
	return &st
}

// A transfer is a state on its way to a peer.
type transfer struct {
	*state
	ticket int // that must be confirmed first

	to          *peer
	offset      int  // the bytes that it has accepted
	isInFlight  bool // a piece is
	isUncertain bool // the last piece was sent without a response
}

func (t *transfer) mayHaveArrived() bool { return t.isUncertain || t.isInFlight }

// redirect sets the recipient. A Final that one node may have received must not continue its run on
// another.
func (t *transfer) redirect(to *peer) {
	if t.to == to {
		return
	}

	if t.kind == wire.Final && t.isUncertain {
		t.state = t.as(wire.Released)
	}
	t.to = to
	t.offset = 0
}

// setOwner applies a result of the View.
func (n *Node) setOwner(s *localShard, isOwned bool, remote *peer) {
	if isOwned == s.isOwned && remote == s.owner {
		return
	}

	wasOwned := s.isOwned
	s.isOwned = isOwned
	s.owner = remote

	// The new owner may never have received the descriptors.
	n.repeatDescriptors(s)
	s.blockedSince = 0

	switch {
	case isOwned:
		s.ownedSince = n.now
		s.pausedFor = 0
		if s.standby != nil {
			s.standby = s.standby.as(wire.Released)
		}
		return
	case wasOwned:
		n.release(s)
	case s.transfer == nil && s.standby != nil: // the former owner may have died
		s.transfer = &transfer{state: s.standby}
	}

	// A checkpoint stays the latest state for as long as no node writes.
	if remote == nil && s.transfer != nil && s.transfer.kind == wire.Checkpoint {
		s.transfer.state = s.transfer.as(wire.Released)
	}
}

// release prepares the handover of a shard that this node has owned.
func (n *Node) release(s *localShard) {
	// Only sealed segments are sent, and the samples must precede the state.
	s.queue.Seal()
	if s.shard == nil {
		if s.transfer == nil && s.standby != nil {
			s.transfer = &transfer{state: s.standby}
			s.standby = nil
		}
		return
	}

	// The Final waits for a ticket. Otherwise the new owner's points could overtake the last ones of this
	// node, which the receiver would then reject.
	if n.plan.Ticket == 0 {
		n.tickets++
		n.plan.Ticket = n.tickets
	}
	s.transfer = &transfer{state: s.transfer.as(wire.Final), ticket: n.plan.Ticket}
	n.stopRunning(s)
	if s.owner != nil {
		// An empty request first checks that the owner is still running: see peer.isReady.
		s.owner.isReady = false
	}
}

func (n *Node) stopRunning(s *localShard) {
	s.shard = nil
	s.lacksDescriptors = false
	n.plan.Released = append(n.plan.Released, s.index)
}

// makeCheckpoint must follow every change of a running shard.
func (n *Node) makeCheckpoint(s *localShard) {
	s.transfer = &transfer{state: encodeState(s.shard, wire.Checkpoint)}
	n.hasChanged = true
}

// expireStates drops the states that can no longer start a run. A waiting shard keeps its own.
func (n *Node) expireStates() {
	for i := range n.shards {
		s := &n.shards[i]
		isWaiting := s.isOwned && s.shard == nil
		if s.standby != nil && !isWaiting && !n.isUsable(s.standby) {
			s.standby = nil
		}
		if s.transfer != nil && !s.isOwned && !n.isUsable(s.transfer.state) {
			s.transfer = nil
		}
		s.fragments = slices.DeleteFunc(s.fragments, func(t *transfer) bool { return !n.isUsable(t.state) })
	}
}

// isUsable reports whether the baselines of a state may start a run. A checkpoint expires early, and if
// the next write was due in a pause of this node, because its owner has probably sent later ones to another
// successor.
func (n *Node) isUsable(st *state) bool {
	// A state from the future was made with a wrong clock. Its run would not write until that time.
	if st.Written > n.now+maxClockStep || st.Next > n.now+2*shard.Lookback {
		return false
	}
	if st.kind == wire.Checkpoint {
		return n.now <= st.Next+n.interval+gracePeriod && st.Next >= n.resumedAt
	}
	return n.now <= st.Next+shard.Lookback
}

// isOverdue reports whether it is too late for the write at the given time.
func (n *Node) isOverdue(write int64) bool { return n.now > write+max(n.interval, gracePeriod) }
