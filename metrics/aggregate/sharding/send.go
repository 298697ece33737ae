package sharding

import (
	"errors"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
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

	to     *peer
	parts  []wire.Part // the first is from wire.NewHello
	bytes  int
	pieces map[int]*transfer // by the index of the part
}

// AppendBody appends the encoded request. It does not use the Node.
func (r *Request) AppendBody(b []byte) []byte { return wire.AppendRequest(b, r.parts) }

// An exchange sends queues and states to the peers, and receives theirs.
type exchange struct {
	clock   *clock
	table   *shardTable
	members *membership
	states  *stateStore
	plan    *Plan

	partsInFlight int
	firstShard    int // of the next request; it rotates, so that no shard starves
}

func newRequest(to *peer) *Request {
	return &Request{Node: to.member.Name, to: to, parts: []wire.Part{wire.NewHello()}}
}

// sendRequests adds a request to the plan for each idle peer that has parts waiting, or whose
// component has not been checked for a while.
func (e *exchange) sendRequests() {
	for _, p := range e.members.peers {
		p.hasMore = false
	}

	e.firstShard = (e.firstShard + 1) % len(e.table.shards)
	for i := range e.table.shards {
		s := e.table.findShard(e.firstShard + i)
		switch {
		case s.shard != nil && s.successor != nil:
			e.sendTransfer(s, s.transfer, s.successor)
		case s.owner != nil && len(s.fragments) > 0: // baselines must not follow their samples
			e.sendTransfer(s, s.fragments[0], s.owner)
		case s.owner != nil && e.sendQueue(s):
			// The state follows the samples, or the new owner could write without them.
			e.sendTransfer(s, s.transfer, s.owner)
		}
	}

	for _, p := range e.members.peers {
		e.finishRequest(p)
	}
}

// tryAddPart adds a part to the next request to p, if that is possible now.
func (e *exchange) tryAddPart(p *peer, part wire.Part) bool {
	if p.lacks {
		return false
	}

	isFull := p.request != nil && p.request.bytes+part.Size() > maxRequestBytes
	isAvailable := p.isReady && !p.isBusy && e.clock.now >= p.retryAt
	if !isAvailable || isFull {
		p.hasMore = true
		return false
	}

	if p.request == nil {
		p.request = newRequest(p)
	}
	p.request.parts = append(p.request.parts, part)
	p.request.bytes += part.Size()
	return true
}

// sendQueue moves the descriptors and segments of a shard to the request for its owner. It reports
// whether no segment is left.
func (e *exchange) sendQueue(s *localShard) bool {
	q := &s.queue
	if len(q.Segments) == 0 {
		return true
	}

	// The descriptors go first, because the owner cannot write a group without its labels.
	for id, d := range q.Descriptors {
		if !e.tryAddPart(s.owner, wire.Part{Type: wire.DescriptorPart, Shard: s.index, Group: id, Data: []byte(d.Text)}) {
			return false
		}
		delete(q.Descriptors, id)
	}
	q.Descriptors = nil

	for i, segment := range q.Segments {
		if !e.tryAddPart(s.owner, s.newSegmentPart(segment)) {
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
func (e *exchange) sendTransfer(s *localShard, t *transfer, to *peer) {
	if t == nil || t.isInFlight || t.ticket > e.members.confirmed {
		return
	}

	// When all nodes stop together, each keeps its Finals. The recipient might exit before it responds.
	until := to.member.Until
	if t.kind == wire.Final && !until.IsZero() && until.UnixMilli() < e.clock.now+maxClockSkew {
		return
	}

	t.redirect(to)
	if t.offset == len(t.data) {
		return
	}

	piece := t.data[t.offset:min(t.offset+pieceBytes, len(t.data))]
	if !e.tryAddPart(to, wire.Part{Type: t.kind, Shard: s.index, Offset: t.offset, Total: len(t.data), Data: piece}) {
		return
	}

	r := to.request
	if r.pieces == nil {
		r.pieces = map[int]*transfer{}
	}
	r.pieces[len(r.parts)-1] = t
	t.isInFlight = true
}

func (e *exchange) finishRequest(p *peer) {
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
		if e.clock.now < due {
			e.clock.wake(due)
			return
		}
		r = newRequest(p)
	}

	p.isBusy = true
	e.partsInFlight += len(r.parts[1:])
	e.plan.Requests = append(e.plan.Requests, r)
}

// Complete handles the response to a request, or its error.
func (n *Node) Complete(at time.Time, r *Request, response []byte, err error) {
	n.setClock(at.UnixMilli())
	n.completeRequest(r, response, err)
}

func (e *exchange) completeRequest(r *Request, response []byte, err error) {
	e.partsInFlight -= len(r.parts[1:])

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
		if t := r.pieces[i]; t != nil {
			e.completePiece(&r.parts[i], t, verdicts[i], hasResponse)
		} else {
			e.completeSamples(&r.parts[i], verdicts[i])
		}
	}

	// A peer that rejects the hello has another placement. It gets no parts, which it would count in the
	// wrong shards.
	isUnavailable := err == nil && verdicts[0] != wire.Accepted

	p := r.to
	hasFailed := !hasResponse || isUnavailable || slices.Contains(verdicts[1:], wire.Rejected)
	hasNews := !p.isReady || (hasResponse && lacks != p.lacks)
	if hasFailed || hasNews || p.hasMore || len(r.pieces) > 0 || e.members.isStopping {
		e.clock.wakeNow()
	}
	e.updatePeer(p, hasResponse, lacks, hasFailed)
}

func (e *exchange) updatePeer(p *peer, hasResponse, lacks, hasFailed bool) {
	p.isBusy = false
	p.wasAsked = true
	p.isReady = !hasFailed
	if hasFailed {
		p.retryAt = e.clock.now + retryBackoff
	}

	// Only a response shows whether the peer has the component. A timeout must not switch
	// between outputs and raw series.
	if hasResponse {
		p.lacks = lacks
	}

	// The View shows restarts and reloads, so these probes only have to find a changed module.
	rounds := int64(len(e.members.peers) / probesPerRound)
	p.probeAt = e.clock.findNextWrite(e.clock.now) + rounds*e.clock.interval
	if p.lacks || !hasResponse {
		p.probeAt = e.clock.now + (1+rounds)*recheckLacking
	}
	e.clock.wake(p.probeAt)
}

// completeSamples queues a rejected descriptor or segment again.
func (e *exchange) completeSamples(p *wire.Part, v wire.Verdict) {
	s := &e.table.shards[p.Shard]
	switch v {
	case wire.Rejected:
		// The part may have arrived if only the response was lost. A shard ignores repeated samples.
		s.enqueue(p)
		return
	case wire.LacksDescriptors:
		e.table.repeatDescriptors(s, e.clock.now)
	}

	s.blockedSince = 0
	if p.IsReusable {
		s.queue.Recycle(p.Data)
	}
}

func (e *exchange) completePiece(p *wire.Part, t *transfer, v wire.Verdict, hasResponse bool) {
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
	s := &e.table.shards[p.Shard]
	if isLast {
		s.fragments = slices.DeleteFunc(s.fragments, func(fragment *transfer) bool { return fragment == t })
	}
	if !isLast || s.transfer != t || s.shard != nil {
		return
	}

	e.states.completeHandover(s, t)
}

// IsDone reports whether a node has passed everything to the owners, as of the last Advance.
func (e *exchange) IsDone() bool {
	if e.partsInFlight > 0 || slices.ContainsFunc(e.members.peers, func(p *peer) bool { return p.hasMore }) {
		return false
	}

	for i := range e.table.shards {
		s := &e.table.shards[i]
		if hasState := s.transfer != nil || len(s.fragments) > 0; s.owner != nil && hasState {
			return false
		}
	}
	return true
}
