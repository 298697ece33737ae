package sharding

import (
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// A shardTable has the shards of a node.
type shardTable struct {
	cfg           Config
	shards        []localShard
	describeUntil int64 // not earlier than that of any shard, which most samples therefore need not read
}

func (t *shardTable) findShard(index int) *localShard {
	if index >= len(t.shards) {
		index %= len(t.shards)
	}
	return &t.shards[index]
}

// repeatDescriptors makes the next sample of each input of a shard queue its descriptor.
func (t *shardTable) repeatDescriptors(s *localShard, now int64) {
	s.describeUntil = now
	t.describeUntil = max(t.describeUntil, now)
}

// Status describes the shards that a node runs.
type Status struct {
	Running, Waiting int // shards
	Inputs, Groups   int
}

// Status returns the current status.
func (t *shardTable) Status() (status Status) {
	for i := range t.shards {
		switch s := &t.shards[i]; {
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

func (s *localShard) stopRunning(plan *Plan) {
	s.shard = nil
	s.lacksDescriptors = false
	plan.Released = append(plan.Released, s.index)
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
