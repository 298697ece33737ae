package cluster

import (
	"errors"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/internal/metrics/aggregate/wire"
)

const (
	maxRequestBytes = 960 << 10 // leaves room in the limit of the cluster's requests
	pieceBytes      = 256 << 10 // well below maxRequestBytes, so a piece of a state fits beside other parts

	// probesPerRound is the mean number of idle peers that a node probes in one interval, at most. The requests
	// of a cluster would otherwise grow with the square of its nodes.
	probesPerRound = 16
)

// ErrNoComponent is the error of a request to a node that has responded that it lacks the component.
var ErrNoComponent = errors.New("the node does not have the component")

// A Request is for the component on another node. The caller must pass its result to Complete.
type Request struct {
	Node string

	to        *peer
	placement wire.Placement
	parts     []wire.Part // the first is from wire.NewHello
	bytes     int
	pieces    map[int]*transfer // by the index of the part
}

func (n *Node) newRequest(to *peer) *Request {
	return &Request{Node: to.member.Name, to: to, placement: n.placement, parts: []wire.Part{wire.NewHello(n.placement)}}
}

// AppendBody appends the encoded request. It does not use the Node.
func (r *Request) AppendBody(b []byte) []byte { return wire.AppendRequest(b, r.parts) }

// sendRequests adds a request to the plan for each idle peer that has parts waiting, or whose
// component has not been checked for a while.
func (n *Node) sendRequests() {
	for _, p := range n.peers {
		p.hasMore = false
	}

	n.firstShard = (n.firstShard + 1) % len(n.shards)
	for i := range n.shards {
		s := n.findShard(n.firstShard + i)
		switch {
		case s.shard != nil && s.successor != nil:
			n.sendTransfer(s, s.transfer, s.successor)
		case s.owner != nil && len(s.fragments) > 0: // baselines must not follow their samples
			n.sendTransfer(s, s.fragments[0], s.owner)
		case s.owner != nil && n.sendQueue(s):
			// The state follows the samples, or the new owner could write without them.
			n.sendTransfer(s, s.transfer, s.owner)
		}
	}

	for _, p := range n.peers {
		n.finishRequest(p)
	}
}

// tryAddPart adds a part to the next request to p, if that is possible now.
func (n *Node) tryAddPart(p *peer, part wire.Part) bool {
	if p.lacks {
		return false
	}

	isFull := p.request != nil && p.request.bytes+part.Size() > maxRequestBytes
	isAvailable := p.isReady && !p.isBusy && n.now >= p.retryAt
	if !isAvailable || isFull {
		p.hasMore = true
		return false
	}

	if p.request == nil {
		p.request = n.newRequest(p)
	}
	p.request.parts = append(p.request.parts, part)
	p.request.bytes += part.Size()
	return true
}

// sendQueue moves the descriptors and segments of a shard to the request for its owner. It reports
// whether no segment is left.
func (n *Node) sendQueue(s *localShard) bool {
	q := &s.queue
	if len(q.Segments) == 0 {
		return true
	}

	// The descriptors go first, because the owner cannot write a group without its labels.
	for id, d := range q.Descriptors {
		if !n.tryAddPart(s.owner, wire.Part{Type: wire.DescriptorPart, Shard: s.index, Group: id, Data: []byte(d.Text)}) {
			return false
		}
		delete(q.Descriptors, id)
	}
	q.Descriptors = nil

	for i, segment := range q.Segments {
		if !n.tryAddPart(s.owner, s.newSegmentPart(segment)) {
			q.Segments = slices.Delete(q.Segments, 0, i)
			return false
		}
	}
	clear(q.Segments)
	q.Segments = q.Segments[:0]
	return true
}

func (s *localShard) newSegmentPart(segment wire.Segment) wire.Part {
	return wire.Part{
		Type:       wire.SegmentPart,
		Shard:      s.index,
		Count:      segment.Count,
		MinTime:    segment.MinTime,
		Data:       segment.Data,
		IsReusable: segment.IsReusable,
	}
}

// sendTransfer adds the next piece of a transfer to the request for a peer.
func (n *Node) sendTransfer(s *localShard, t *transfer, to *peer) {
	if t == nil || t.isInFlight || t.ticket > n.confirmed {
		return
	}

	// When all nodes stop together, each keeps its Finals. The recipient might exit before it responds.
	until := to.member.Until
	if t.kind == wire.Final && !until.IsZero() && until.UnixMilli() < n.now+maxClockSkew {
		return
	}

	t.redirect(to)
	if t.offset == len(t.data) {
		return
	}

	piece := t.data[t.offset:min(t.offset+pieceBytes, len(t.data))]
	if !n.tryAddPart(to, wire.Part{Type: t.kind, Shard: s.index, Offset: t.offset, Total: len(t.data), Data: piece}) {
		return
	}

	r := to.request
	if r.pieces == nil {
		r.pieces = map[int]*transfer{}
	}
	r.pieces[len(r.parts)-1] = t
	t.isInFlight = true
}

func (n *Node) finishRequest(p *peer) {
	if p.isBusy || p.member.Foreign {
		return
	}

	r := p.request
	p.request = nil
	if r == nil {
		due := max(p.probeAt, p.retryAt)
		if p.hasMore {
			due = p.retryAt
		}
		if n.now < due {
			n.wake(due)
			return
		}
		r = n.newRequest(p)
	}

	p.isBusy = true
	n.partsInFlight += len(r.parts[1:])
	n.plan.Requests = append(n.plan.Requests, r)
}

// Complete handles the response to a request, or its error.
func (n *Node) Complete(at time.Time, r *Request, response []byte, err error) {
	n.setClock(at.UnixMilli())
	n.partsInFlight -= len(r.parts[1:])

	var verdicts []wire.Verdict
	if err == nil {
		verdicts, err = wire.DecodeResponse(response, len(r.parts))
	}
	if err != nil {
		verdicts = make([]wire.Verdict, len(r.parts)) // Rejected
	}

	lacks := errors.Is(err, ErrNoComponent)
	hasResponse := err == nil || lacks
	for i := 1; i < len(r.parts); i++ {
		if r.placement != n.placement {
			n.shards[r.parts[i].Shard].mayBeMisplaced = true
		}
		if t := r.pieces[i]; t != nil {
			n.completePiece(&r.parts[i], t, verdicts[i], hasResponse)
		} else {
			n.completeSamples(&r.parts[i], verdicts[i])
		}
	}

	p := r.to
	if err == nil {
		// Release 0.4.0 rejects the hello, and later ones never do.
		p.isOld = verdicts[0] == wire.Rejected
	}

	hasFailed := !hasResponse || verdicts[0] == wire.Stopping || slices.Contains(verdicts[1:], wire.Rejected)
	hasNews := !p.isReady || (hasResponse && lacks != p.lacks)
	if hasFailed || hasNews || p.hasMore || len(r.pieces) > 0 || n.isStopping {
		n.wakeAt = 0
	}
	n.updatePeer(p, hasResponse, lacks, hasFailed)
}

func (n *Node) updatePeer(p *peer, hasResponse, lacks, hasFailed bool) {
	p.isBusy = false
	p.wasAsked = true
	p.isReady = !hasFailed
	if hasFailed {
		p.retryAt = n.now + retryBackoff
	}

	// Only a response shows whether the peer has the component. A timeout must not switch
	// between outputs and raw series.
	if hasResponse {
		p.lacks = lacks
	}

	// The View shows restarts and reloads, so these probes only have to find a changed module.
	rounds := int64(len(n.peers) / probesPerRound)
	p.probeAt = n.findNextWrite(n.now) + rounds*n.interval
	if p.lacks || !hasResponse {
		p.probeAt = n.now + (1+rounds)*recheckLacking
	}
	n.wake(p.probeAt)
}

// completeSamples queues a rejected descriptor or segment again.
func (n *Node) completeSamples(p *wire.Part, v wire.Verdict) {
	s := &n.shards[p.Shard]
	switch v {
	case wire.Rejected:
		// The part may have arrived if only the response was lost. A shard ignores repeated samples.
		s.enqueue(p)
		return
	case wire.LacksDescriptors:
		n.repeatDescriptors(s)
	}

	s.blockedSince = 0
	if p.IsReusable {
		s.queue.Recycle(p.Data)
	}
}

func (n *Node) completePiece(p *wire.Part, t *transfer, v wire.Verdict, hasResponse bool) {
	t.isInFlight = false
	isLast := p.Offset+len(p.Data) == p.Total
	if v == wire.Rejected {
		// Only the last piece completes a state, so only its lost response leaves open whether
		// the peer has continued the run.
		t.isUncertain = t.isUncertain || (isLast && !hasResponse)
		t.offset = 0
		return
	}

	t.offset += len(p.Data)
	s := &n.shards[p.Shard]
	if isLast {
		s.fragments = slices.DeleteFunc(s.fragments, func(fragment *transfer) bool { return fragment == t })
	}
	if !isLast || s.transfer != t || s.shard != nil {
		return
	}

	// The new owner may die before it has sent a checkpoint.
	s.transfer = nil
	n.hasChanged = true
	n.adoptState(s, t.as(wire.Checkpoint))
}
