package sharding

import (
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// Receive handles the request of the named node, and returns the response. It retains the request.
func (n *Node) Receive(at time.Time, from string, request []byte) ([]byte, error) {
	parts, err := wire.DecodeRequest(request)
	if err != nil {
		return nil, fmt.Errorf("decode request: %w", err)
	}
	n.setClock(at.UnixMilli())

	return wire.EncodeResponse(n.receiveParts(from, parts)), nil
}

func (e *exchange) receiveParts(from string, parts []wire.Part) []wire.Verdict {
	// A node that has left no longer learns of changes, so its parts are passed on to the owners.
	mayForward := true
	for _, p := range e.members.peers {
		if p.member.Name != from {
			continue
		}

		mayForward = false
		if p.lacks { // it has probably loaded the component
			p.probeAt = 0
			e.clock.wakeNow()
		}
	}

	placement, hasHello := wire.ParseHello(parts)
	verdicts := make([]wire.Verdict, len(parts))
	for i := range parts {
		isHello := hasHello && i == 0
		switch {
		case isHello && e.members.isStopping:
			verdicts[i] = wire.Stopping
		case isHello:
			verdicts[i] = wire.Accepted
		case placement == wire.ByLabels:
			verdicts[i] = e.receivePart(&parts[i], mayForward)
		case mayForward:
			verdicts[i] = e.receivePart(&parts[i], mayForward)
			e.table.findShard(parts[i].Shard).mayBeMisplaced = true
			e.clock.wakeNow()
		default: // the two members would move the part back and forth
			verdicts[i] = wire.Rejected
		}
	}
	return verdicts
}

func (e *exchange) receivePart(p *wire.Part, mayForward bool) wire.Verdict {
	s := e.table.findShard(p.Shard)

	// A checkpoint is for the successor. Other parts are rejected while the Views differ, and their sender
	// keeps them and retries.
	isForOwner := p.Type != wire.Checkpoint && !s.isOwned
	if e.members.isStopping || (isForOwner && (!mayForward || s.owner == nil)) {
		return wire.Rejected
	}
	if isForOwner {
		e.clock.wakeNow()
	}

	if p.Type != wire.DescriptorPart && p.Type != wire.SegmentPart {
		return e.receivePiece(s, p)
	}

	s.enqueue(p)
	if s.lacksDescriptors {
		return wire.LacksDescriptors
	}
	return wire.Accepted
}

// enqueue adds a descriptor or a segment to the queue.
func (s *localShard) enqueue(p *wire.Part) {
	if p.Type == wire.DescriptorPart {
		s.queue.Describe(p.Group, string(p.Data))
		return
	}
	s.queue.Segments = append(s.queue.Segments, wire.Segment{Count: p.Count, MinTime: p.MinTime, Data: p.Data})
}

// receivePiece adds a piece to the incoming state, which has no effect before it is complete.
func (e *exchange) receivePiece(s *localShard, p *wire.Part) wire.Verdict {
	in := &s.incoming
	switch {
	case p.Offset == 0:
		*in = wire.Part{Type: p.Type, Total: p.Total}
	case p.Type != in.Type || p.Total != in.Total || p.Offset != len(in.Data):
		return wire.Rejected
	}

	if p.Offset == 0 {
		in.Data = slices.Clip(p.Data) // most states have one piece, and need no copy
	} else {
		in.Data = append(in.Data, p.Data...)
	}
	if len(in.Data) < in.Total {
		return wire.Accepted
	}

	st, err := parseState(in.Type, in.Data)
	*in = wire.Part{}
	if err != nil {
		return wire.Rejected
	}

	isForOwner := st.kind != wire.Checkpoint && !s.isOwned
	switch {
	case !isForOwner:
		e.states.adoptState(s, s.demoteRepeat(st))
	case s.transfer == nil:
		s.transfer = &transfer{state: s.demoteRepeat(st)}
	default: // the sender retries when this node has sent its own
		return wire.Rejected
	}
	return wire.Accepted
}

// demoteRepeat returns a Final as Released if this node has accepted it before.
func (s *localShard) demoteRepeat(st *state) *state {
	if st.kind != wire.Final {
		return st
	}

	// A sender repeats a Final if the response is lost. The run may have continued or moved on since, so a
	// second use would make its counters fall, or give them two writers.
	if st.Run == s.lastFinal.Run && st.Handovers <= s.lastFinal.Handovers {
		return st.as(wire.Released)
	}

	s.lastFinal = st.Header
	return st
}
