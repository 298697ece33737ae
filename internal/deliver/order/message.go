package order

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// A Message is the state of one queue of a node, for its peers.
type Message struct {
	Queue string    // the same on all nodes
	Head  time.Time // zero: no peer needs to wait for this queue
	Sent  time.Time // orders the messages of one sender

	// The backlog; zero if the queue is not behind.
	Oldest       time.Time
	Items, Bytes int64

	WaitsFor string // a peer, or empty
	Stalled  bool   // the sender makes no progress; peers reply with whether they reach the receiver
	Query    bool   // the sender requests a reply
	Failing  bool   // the sender reaches the receiver, which fails its requests
	Stopped  bool   // the sender has stopped cleanly, and keeps its backlog on disk

	Probe ProbeResult // of the sender's latest probe

	// Reached is the time of the latest contact with the receiver, if that was successful.
	Reached time.Time

	// Quick is the start of the latest request with data, unless that has failed or was slow. It is long ago
	// if there was none.
	Quick time.Time

	Active time.Time // see Local.Active
	Failed time.Time // of the latest failed request, if Failing is set

	Started time.Time // when the sender's process opened the queue
	IsNew   bool      // the queue did not exist before that

	// ClusterStarted is the time since which some node has always been running, as far as the sender
	// knows.
	ClusterStarted time.Time

	// Successor is a peer that has just received records from the sender. The next field is the write
	// time of the oldest of them. The peer's own message about them may still be in flight.
	Successor     string
	SuccessorHead time.Time

	KnowsDeputies bool                // the sender follows bounds, and can be a deputy
	Deputies      [deputyCount]string // the only nodes that keep hearing of the backlog; none: all do
	Bound         time.Time           // the oldest head that the sender knows as a deputy
	BoundBy       string              // its node
}

// The encoding is protobuf, so readers skip unknown fields. Version 0.2.0 reads and writes
// fields 1 and 2 for loki.write. Times are Unix ms, except Sent, which is Unix µs.
const (
	fieldQueue = iota + 1
	fieldHead
	fieldSent
	fieldOldest
	fieldItems
	fieldBytes
	fieldWaitsFor
	fieldStalled
	fieldQuery
	fieldFailing
	fieldReached
	fieldSuccessor
	fieldSuccessorHead
	fieldProbe
	fieldActive
	fieldFailed
	fieldStarted
	fieldIsNew
	fieldClusterStarted
	fieldStopped
	fieldQuick
	fieldKnowsDeputies
	fieldDeputy
	fieldBound
	fieldBoundBy
)

// Encode returns the bytes of m.
func (m Message) Encode() (b []byte) {
	putText := func(field protowire.Number, s string) {
		if s != "" {
			b = protowire.AppendString(protowire.AppendTag(b, field, protowire.BytesType), s)
		}
	}
	putNumber := func(field protowire.Number, n int64) {
		if n != 0 {
			b = protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), uint64(n))
		}
	}
	putTime := func(field protowire.Number, t time.Time) {
		if !t.IsZero() {
			putNumber(field, t.UnixMilli())
		}
	}

	putText(fieldQueue, m.Queue)
	putTime(fieldHead, m.Head)
	if !m.Sent.IsZero() {
		putNumber(fieldSent, m.Sent.UnixMicro())
	}

	putTime(fieldOldest, m.Oldest)
	putNumber(fieldItems, m.Items)
	putNumber(fieldBytes, m.Bytes)

	putText(fieldWaitsFor, m.WaitsFor)
	putNumber(fieldStalled, int64(protowire.EncodeBool(m.Stalled)))
	putNumber(fieldQuery, int64(protowire.EncodeBool(m.Query)))
	putNumber(fieldFailing, int64(protowire.EncodeBool(m.Failing)))

	putTime(fieldReached, m.Reached)
	putTime(fieldQuick, m.Quick)
	putText(fieldSuccessor, m.Successor)
	putTime(fieldSuccessorHead, m.SuccessorHead)
	putNumber(fieldProbe, int64(m.Probe))
	putTime(fieldActive, m.Active)
	putTime(fieldFailed, m.Failed)
	putTime(fieldStarted, m.Started)
	putTime(fieldClusterStarted, m.ClusterStarted)
	putNumber(fieldIsNew, int64(protowire.EncodeBool(m.IsNew)))
	putNumber(fieldStopped, int64(protowire.EncodeBool(m.Stopped)))

	putNumber(fieldKnowsDeputies, int64(protowire.EncodeBool(m.KnowsDeputies)))
	putTime(fieldBound, m.Bound)
	putText(fieldBoundBy, m.BoundBy)
	for _, name := range m.Deputies {
		putText(fieldDeputy, name)
	}
	return b
}

// Decode is the inverse of Encode.
func Decode(b []byte) (m Message, err error) {
	for len(b) > 0 {
		field, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return Message{}, fmt.Errorf("decode a queue's state: %w", protowire.ParseError(n))
		}
		b = b[n:]

		switch kind {
		case protowire.BytesType:
			var s string
			s, n = protowire.ConsumeString(b)
			m.setText(field, s)
		case protowire.VarintType:
			var v uint64
			v, n = protowire.ConsumeVarint(b)
			m.setNumber(field, int64(v))
		default:
			n = protowire.ConsumeFieldValue(field, kind, b)
		}
		if n < 0 {
			return Message{}, fmt.Errorf("decode a queue's state: %w", protowire.ParseError(n))
		}
		b = b[n:]
	}
	return m, nil
}

func (m *Message) setText(field protowire.Number, s string) {
	switch field {
	case fieldQueue:
		m.Queue = s
	case fieldWaitsFor:
		m.WaitsFor = s
	case fieldSuccessor:
		m.Successor = s
	case fieldBoundBy:
		m.BoundBy = s
	case fieldDeputy:
		if free := slices.Index(m.Deputies[:], ""); free >= 0 {
			m.Deputies[free] = s
		}
	}
}

func (m *Message) setNumber(field protowire.Number, n int64) {
	if n <= 0 {
		return
	}

	switch field {
	case fieldHead:
		m.Head = time.UnixMilli(n)
	case fieldSent:
		m.Sent = time.UnixMicro(n)
	case fieldOldest:
		m.Oldest = time.UnixMilli(n)
	case fieldItems:
		m.Items = n
	case fieldBytes:
		m.Bytes = n
	case fieldStalled:
		m.Stalled = true
	case fieldQuery:
		m.Query = true
	case fieldFailing:
		m.Failing = true
	case fieldKnowsDeputies:
		m.KnowsDeputies = true
	case fieldBound:
		m.Bound = time.UnixMilli(n)
	case fieldQuick:
		m.Quick = time.UnixMilli(n)
	case fieldReached:
		m.Reached = time.UnixMilli(n)
	case fieldSuccessorHead:
		m.SuccessorHead = time.UnixMilli(n)
	case fieldActive:
		m.Active = time.UnixMilli(n)
	case fieldFailed:
		m.Failed = time.UnixMilli(n)
	case fieldStarted:
		m.Started = time.UnixMilli(n)
	case fieldClusterStarted:
		m.ClusterStarted = time.UnixMilli(n)
	case fieldIsNew:
		m.IsNew = true
	case fieldStopped:
		m.Stopped = true
	case fieldProbe:
		if n <= int64(ProbeRejected) {
			m.Probe = ProbeResult(n)
		}
	}
}
