package cluster

import (
	"errors"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/internal/metrics/aggregate/wire"
)

const (
	maxRequestBytes = 960 << 10 // leaves room in the limit of the cluster's requests
	pieceBytes      = 256 << 10
)

// ErrNoComponent is the error of a request to a node that has responded that it lacks the component.
var ErrNoComponent = errors.New("the node does not have the component")

// A Request is for the component on another node. The caller must pass its result to Complete.
type Request struct {
	Node string

	to     *peer
	parts  []wire.Part
	bytes  int
	pieces map[int]*transfer // by the index of the part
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
			n.sendTransfer(s, s.successor)
		case s.owner != nil && n.sendQueue(s):
			n.sendTransfer(s, s.owner)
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
	if p.isBusy || n.now < p.retryAt || isFull {
		p.hasMore = true
		return false
	}

	if p.request == nil {
		p.request = &Request{Node: p.member.Name, to: p}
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

// sendTransfer adds the next piece of a shard's transfer to the request for a peer.
func (n *Node) sendTransfer(s *localShard, to *peer) {
	t := s.transfer
	if t == nil || t.isInFlight || t.ticket > n.confirmed {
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
		r = &Request{Node: p.member.Name, to: p}
	}

	p.isBusy = true
	n.partsInFlight += len(r.parts)
	n.plan.Requests = append(n.plan.Requests, r)
}

// Complete handles the response to a request, or its error.
func (n *Node) Complete(at time.Time, r *Request, response []byte, err error) {
	n.setClock(at.UnixMilli())
	n.partsInFlight -= len(r.parts)

	var verdicts []wire.Verdict
	if err == nil {
		verdicts, err = wire.DecodeResponse(response, len(r.parts))
	}
	if err != nil {
		verdicts = make([]wire.Verdict, len(r.parts)) // Rejected
	}

	lacks := errors.Is(err, ErrNoComponent)
	hasResponse := err == nil || lacks
	for i := range r.parts {
		if t := r.pieces[i]; t != nil {
			n.completePiece(&r.parts[i], t, verdicts[i], hasResponse)
		} else {
			n.completeSamples(&r.parts[i], verdicts[i])
		}
	}

	p := r.to
	hasFailed := !hasResponse || slices.Contains(verdicts, wire.Rejected)
	hasNews := !p.wasAsked || (hasResponse && lacks != p.lacks)
	if hasFailed || hasNews || p.hasMore || len(r.pieces) > 0 || n.isStopping {
		n.wakeAt = 0
	}
	n.updatePeer(p, hasResponse, lacks, hasFailed)
}

func (n *Node) updatePeer(p *peer, hasResponse, lacks, hasFailed bool) {
	p.isBusy = false
	p.wasAsked = true
	if hasFailed {
		p.retryAt = n.now + retryBackoff
	}
	if hasResponse {
		p.lacks = lacks
	}

	p.probeAt = n.findNextWrite(n.now)
	if p.lacks || !hasResponse {
		p.probeAt = n.now + recheckLacking
	}
	n.wake(p.probeAt)
}

// completeSamples queues a rejected descriptor or segment again.
func (n *Node) completeSamples(p *wire.Part, v wire.Verdict) {
	s := &n.shards[p.Shard]
	switch v {
	case wire.Rejected:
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
		t.isUncertain = t.isUncertain || (isLast && !hasResponse)
		t.offset = 0
		return
	}

	t.offset += len(p.Data)
	s := &n.shards[p.Shard]
	if !isLast || s.transfer != t || s.shard != nil {
		return
	}

	// The new owner may die before it has sent a checkpoint.
	s.transfer = nil
	n.hasChanged = true
	n.adoptState(s, t.as(wire.Checkpoint))
}
