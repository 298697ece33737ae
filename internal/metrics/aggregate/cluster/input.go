package cluster

import (
	"github.com/prometheus/prometheus/model/histogram"

	"github.com/divvy-collector/divvy/internal/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/internal/metrics/aggregate/wire"
)

// describeAfterGap is the time between two samples after which the owner may have forgotten a group.
const describeAfterGap = shard.Lookback / 2

// maxBlockedBytes limits the queue of a shard after deliveryTimeout, to 32 MiB for all shards.
const maxBlockedBytes = 128 << 10

// An Input is the state that the caller keeps for each series that it adds.
type Input struct {
	wire.Series
	Last int64 // the time of its last sample; 0: none

	labelShard uint8 // its shard in the placement ByLabels; set by the first sample
}

// placeInput returns the index of an input's shard.
func (n *Node) placeInput(in *Input) int {
	if n.placement == wire.ByID {
		return in.Group.Shard()
	}
	return int(in.labelShard)
}

// Add queues a float, or the staleness marker of any input.
func (n *Node) Add(in *Input, t int64, v float64) {
	n.noteSample(in, t)
	n.stage.add(in.Series, uint8(n.placeInput(in)), t, v)
	if n.stage.isFull() {
		n.queueStaged()
	}
}

// AddHinted is like Add with a hint.
func (n *Node) AddHinted(in *Input, t int64, v float64, hint wire.Hint) {
	if hint == 0 {
		n.Add(in, t, v)
		return
	}
	n.addSample(in, &wire.Sample{Series: in.Series, T: t, V: v, Hint: hint})
}

// AddHistogram queues a sample of an input whose group is from GroupID.ForHistogram.
func (n *Node) AddHistogram(in *Input, t int64, h *histogram.FloatHistogram) {
	n.AddHintedHistogram(in, t, h, 0)
}

// AddHintedHistogram is like AddHistogram with a hint.
func (n *Node) AddHintedHistogram(in *Input, t int64, h *histogram.FloatHistogram, hint wire.Hint) {
	n.scratch = wire.AppendHistogram(n.scratch[:0], h)
	if len(n.scratch) > wire.MaxHistogramBytes {
		n.scratch = nil
		n.plan.Counts.Invalid++
		return
	}
	n.addSample(in, &wire.Sample{Series: in.Series, T: t, Histogram: n.scratch, Hint: hint})
}

// Withdraw ends an input that no rule takes any more. It has no effect if another node has added a
// later sample.
func (n *Node) Withdraw(in *Input) {
	if in.Last != 0 {
		// A shard ignores a sample that is not newer than its input. One millisecond more is enough, and
		// stays before the next sample from any node.
		n.addSample(in, &wire.Sample{Series: in.Series, T: in.Last + 1, IsWithdrawal: true})
	}
}

// Rebase makes the value of a counter at time t its baseline, without counting its increase.
func (n *Node) Rebase(in *Input, t int64) {
	// A withdrawal removes the baseline. It must be earlier than the value, which would be ignored otherwise.
	n.addSample(in, &wire.Sample{Series: in.Series, T: t - 1, IsWithdrawal: true})
}

func (n *Node) addSample(in *Input, sample *wire.Sample) {
	n.noteSample(in, sample.T)
	n.findShard(n.placeInput(in)).queue.Add(sample)
}

// noteSample must precede the input's sample at time t.
func (n *Node) noteSample(in *Input, t int64) {
	if in.Last == 0 {
		index, _ := wire.ByLabels.FindShard(in.Group, n.cfg.FindDescriptor(in.Group))
		in.labelShard = uint8(index)
	}

	mayBeLost := in.Last <= n.describeUntil && in.Last <= n.findShard(n.placeInput(in)).describeUntil
	if in.Last == 0 || mayBeLost || t-in.Last > describeAfterGap {
		n.findShard(n.placeInput(in)).queue.Describe(in.Group, n.cfg.FindDescriptor(in.Group))
	}

	in.Last = t
	n.hasUnsent = n.hasUnsent || !n.ownsAll
}

// Describe queues the descriptor of a group. The caller must call it when the descriptor of a group
// with earlier samples changes.
func (n *Node) Describe(id wire.GroupID) {
	text := n.cfg.FindDescriptor(id)
	index, _ := n.placement.FindShard(id, text)
	n.findShard(index).queue.Describe(id, text)
}

// repeatDescriptors makes the next sample of each input of a shard queue its descriptor.
func (n *Node) repeatDescriptors(s *localShard) {
	s.describeUntil = n.now
	n.describeUntil = max(n.describeUntil, n.now)
}

// queueStaged must precede any use of the samples in the queues.
func (n *Node) queueStaged() {
	for _, i := range n.stage.sortByShard() {
		f := &n.stage.floats[i]
		n.findShard(int(f.shard)).queue.AddFloat(f.Series, f.t, f.v)
	}
	n.stage.floats = n.stage.floats[:0]
}

func (n *Node) findShard(index int) *localShard {
	if index >= len(n.shards) {
		index %= len(n.shards)
	}
	return &n.shards[index]
}

// sealQueues periodically prepares the samples of other nodes' shards for sending, and drops those
// that cannot be delivered.
func (n *Node) sealQueues() {
	isDue := n.now >= n.sealAt || n.isStopping
	if isDue {
		period := n.chooseSendPeriod()
		n.sealAt = (n.now/period + 1) * period
		n.hasUnsent = false
	}

	for i := range n.shards {
		s := &n.shards[i]
		if s.isOwned {
			continue
		}
		if isDue {
			s.queue.Seal()
		}
		n.dropUndeliverable(s)
	}
}

// chooseSendPeriod returns the time between two requests to a peer. It is a second, or longer with
// a long delay or in a large cluster, but always leaves time for retries within the delay.
func (n *Node) chooseSendPeriod() int64 {
	// perPeer limits a node to about 50 requests a second, as far as the delay allows.
	const perPeer, shortest = 20, 50

	// Fewer and larger requests cost less CPU time. A quarter of the delay leaves three quarters for retries.
	wanted := max(1000, n.delay/6, perPeer*int64(len(n.peers)))
	return min(wanted, max(n.delay/4, shortest))
}

func (n *Node) dropUndeliverable(s *localShard) {
	switch {
	case s.owner != nil && s.owner.lacks: // the raw series pass from now on
		s.queue.Clear()
		s.transfer = nil
		s.fragments = nil
	case len(s.queue.Segments) == 0:
		return
	case s.blockedSince == 0:
		s.blockedSince = n.now
		return
	case n.now-s.blockedSince > deliveryTimeout && s.queue.Size() > maxBlockedBytes:
		// Counters are cumulative, so later samples make up for the dropped ones.
		n.plan.Counts.Undeliverable += s.queue.Clear()
	default:
		return
	}

	s.blockedSince = 0
	n.repeatDescriptors(s)
}
