package sharding

import (
	"slices"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/divvy-collector/divvy/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// describeAfterGap is the time between two samples after which the owner may have forgotten a group.
const describeAfterGap = shard.Lookback / 2

// maxBlockedBytes limits the queue of a shard after deliveryTimeout, to 32 MiB for all shards.
const maxBlockedBytes = 128 << 10

// maxStaged floats fit in the cache of a core.
// Their indexes must fit in a uint16.
const maxStaged = 16 << 10

// An Input is the state that the caller keeps for each series that it adds.
type Input struct {
	wire.Series
	Last int64 // the time of its last sample; 0: none

	shard uint8 // the index of its shard; set by the first sample
}

// A router puts samples into the queues of their shards, and seals the queues for sending.
type router struct {
	clock   *clock
	table   *shardTable
	members *membership
	counts  *shard.Counts

	// Floats are staged before they go to the queues. A scrape has few samples for each shard, so
	// queueing them at once would miss the CPU's cache for most of them.
	staged []stagedFloat
	order  []uint16 // scratch space of sortByShard

	scratch   []byte
	sealAt    int64 // when unsent samples are sent next
	hasUnsent bool
}

type stagedFloat struct {
	wire.Series
	t     int64
	v     float64
	shard uint8
}

// Add queues a float, or the staleness marker of any input.
func (r *router) Add(in *Input, t int64, v float64) {
	r.noteSample(in, t)
	index := in.shard
	r.staged = append(r.staged, stagedFloat{Series: in.Series, t: t, v: v, shard: index})
	if len(r.staged) == maxStaged {
		r.queueStaged()
	}
}

// AddHinted is like Add with a hint.
func (r *router) AddHinted(in *Input, t int64, v float64, hint wire.Hint) {
	if hint == 0 {
		r.Add(in, t, v)
		return
	}
	r.addSample(in, &wire.Sample{Series: in.Series, T: t, V: v, Hint: hint})
}

// AddHistogram queues a sample of an input whose group is from GroupID.ForHistogram.
func (r *router) AddHistogram(in *Input, t int64, h *histogram.FloatHistogram) {
	r.AddHintedHistogram(in, t, h, 0)
}

// AddHintedHistogram is like AddHistogram with a hint.
func (r *router) AddHintedHistogram(in *Input, t int64, h *histogram.FloatHistogram, hint wire.Hint) {
	r.scratch = wire.AppendHistogram(r.scratch[:0], h)
	if len(r.scratch) > wire.MaxHistogramBytes {
		r.scratch = nil
		r.counts.Invalid++
		return
	}
	r.addSample(in, &wire.Sample{Series: in.Series, T: t, Histogram: r.scratch, Hint: hint})
}

// Withdraw ends an input that no rule takes any more. It has no effect if another node has added a
// later sample.
func (r *router) Withdraw(in *Input) {
	if in.Last != 0 {
		// A shard ignores a sample that is not newer than its input. One millisecond more is enough, and
		// stays before the next sample from any node.
		r.addSample(in, &wire.Sample{Series: in.Series, T: in.Last + 1, IsWithdrawal: true})
	}
}

// Rebase makes the value of a counter at time t its baseline, without counting its increase.
func (r *router) Rebase(in *Input, t int64) {
	// A withdrawal removes the baseline. It must be earlier than the value, which would be ignored otherwise.
	r.addSample(in, &wire.Sample{Series: in.Series, T: t - 1, IsWithdrawal: true})
}

func (r *router) addSample(in *Input, sample *wire.Sample) {
	r.noteSample(in, sample.T)
	r.table.findShard(int(in.shard)).queue.Add(sample)
}

// noteSample must precede the input's sample at time t.
func (r *router) noteSample(in *Input, t int64) {
	if in.Last == 0 {
		index, _ := wire.FindShard(in.Group, r.table.cfg.FindDescriptor(in.Group))
		in.shard = uint8(index)
	}

	mayBeLost := in.Last <= r.table.describeUntil && in.Last <= r.table.findShard(int(in.shard)).describeUntil
	if in.Last == 0 || mayBeLost || t-in.Last > describeAfterGap {
		r.table.findShard(int(in.shard)).queue.Describe(in.Group, r.table.cfg.FindDescriptor(in.Group))
	}

	in.Last = t
	r.hasUnsent = r.hasUnsent || !r.members.ownsAll
}

// Describe queues the descriptor of a group. The caller must call it when the descriptor of a group
// with earlier samples changes.
func (r *router) Describe(id wire.GroupID) {
	text := r.table.cfg.FindDescriptor(id)
	index, _ := wire.FindShard(id, text)
	r.table.findShard(index).queue.Describe(id, text)
}

// queueStaged must precede any use of the samples in the queues.
func (r *router) queueStaged() {
	for _, i := range r.sortByShard() {
		f := &r.staged[i]
		r.table.findShard(int(f.shard)).queue.AddFloat(f.Series, f.t, f.v)
	}
	r.staged = r.staged[:0]
}

// sortByShard returns the indexes of the staged floats, after a stable counting sort.
func (r *router) sortByShard() []uint16 {
	if len(r.staged) == 0 {
		return nil
	}

	var next [wire.Shards + 1]int32 // the position of each shard's next float
	for i := range r.staged {
		next[int(r.staged[i].shard)+1]++
	}
	for index := range wire.Shards {
		next[index+1] += next[index]
	}

	order := slices.Grow(r.order[:0], len(r.staged))[:len(r.staged)]
	for i := range r.staged {
		index := r.staged[i].shard
		order[next[index]] = uint16(i)
		next[index]++
	}
	r.order = order
	return order
}

// sealQueues periodically prepares the samples of other nodes' shards for sending, and drops those
// that cannot be delivered.
func (r *router) sealQueues() {
	isDue := r.clock.now >= r.sealAt || r.members.isStopping
	if isDue {
		period := r.chooseSendPeriod()
		r.sealAt = (r.clock.now/period + 1) * period
		r.hasUnsent = false
	}

	for i := range r.table.shards {
		s := &r.table.shards[i]
		if s.isOwned {
			continue
		}
		if isDue {
			s.queue.Seal()
		}
		r.dropUndeliverable(s)
	}
}

// chooseSendPeriod returns the time between two requests to a peer. It is a second, or longer with
// a long delay or in a large cluster, but always leaves time for retries within the delay.
func (r *router) chooseSendPeriod() int64 {
	// perPeer limits a node to about 50 requests a second, as far as the delay allows.
	const perPeer, shortest = 20, 50

	// Fewer and larger requests cost less CPU time. A quarter of the delay leaves three quarters for retries.
	wanted := max(1000, r.clock.delay/6, perPeer*int64(len(r.members.peers)))
	return min(wanted, max(r.clock.delay/4, shortest))
}

func (r *router) dropUndeliverable(s *localShard) {
	switch {
	case s.owner != nil && s.owner.lacks: // the raw series pass from now on
		s.queue.Clear()
		s.transfer = nil
		s.fragments = nil
	case len(s.queue.Segments) == 0:
		return
	case s.blockedSince == 0:
		s.blockedSince = r.clock.now
		return
	case r.clock.now-s.blockedSince > deliveryTimeout && s.queue.Size() > maxBlockedBytes:
		// Counters are cumulative, so later samples make up for the dropped ones.
		r.counts.Undeliverable += s.queue.Clear()
	default:
		return
	}

	s.blockedSince = 0
	r.table.repeatDescriptors(s, r.clock.now)
}

// ListQueued is like ListStates for the queues.
func (r *router) ListQueued() (parts []wire.Part) {
	r.queueStaged()
	for i := range r.table.shards {
		s := &r.table.shards[i]
		s.queue.Seal()
		for id, d := range s.queue.Descriptors {
			parts = append(parts, wire.Part{Type: wire.DescriptorPart, Shard: i, Group: id, Data: []byte(d.Text)})
		}
		for _, segment := range s.queue.Segments {
			parts = append(parts, s.newSegmentPart(segment))
		}
	}
	return parts
}
