package order

import (
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/base/protofield"
)

// A Message is the state of one queue of a node, for its peers.
type Message struct {
	Queue string    // the same on all nodes
	Head  time.Time // zero: no peer needs to wait for this queue
	Sent  time.Time // orders the messages of one sender

	// The backlog; zero if the queue is not behind.
	Oldest       time.Time
	Items, Bytes int64

	IsUnmoved bool // no source of the backlog has moved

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

// listFields returns pointers to the fields of m, by their numbers. The encoding is protobuf, so readers skip
// unknown fields. Times are Unix ms.
func (m *Message) listFields() []any {
	return []any{
		1:  &m.Queue,
		2:  &m.Head,
		3:  inMicroseconds{&m.Sent},
		4:  &m.Oldest,
		5:  &m.Items,
		6:  &m.Bytes,
		7:  &m.WaitsFor,
		8:  &m.Stalled,
		9:  &m.Query,
		10: &m.Failing,
		11: &m.Reached,
		12: &m.Successor,
		13: &m.SuccessorHead,
		14: &m.Probe,
		15: &m.Active,
		16: &m.Failed,
		17: &m.Started,
		18: &m.IsNew,
		19: &m.ClusterStarted,
		20: &m.Stopped,
		21: &m.Quick,
		22: &m.KnowsDeputies,
		23: &m.Deputies,
		24: &m.Bound,
		25: &m.BoundBy,
		26: &m.IsUnmoved,
	}
}

// inMicroseconds is a time that is encoded as Unix µs.
type inMicroseconds struct{ *time.Time }

// Encode returns the bytes of m.
func (m Message) Encode() (b []byte) {
	for i, field := range m.listFields() {
		number := protowire.Number(i)
		for _, s := range listTexts(field) {
			if s != "" {
				b = protowire.AppendString(protowire.AppendTag(b, number, protowire.BytesType), s)
			}
		}

		if n := getNumber(field); n > 0 {
			b = protowire.AppendVarint(protowire.AppendTag(b, number, protowire.VarintType), uint64(n))
		}
	}
	return b
}

// Decode is the inverse of Encode.
func Decode(b []byte) (m Message, err error) {
	fields := m.listFields()
	for tag, content := range protofield.All(b) {
		switch number, kind := tag>>3, tag&7; {
		case tag == 0:
			return Message{}, errors.New("decode a queue's state: a field is malformed")
		case number >= uint64(len(fields)):
		case kind == protofield.Bytes:
			setText(fields[number], string(content))
		case kind == protofield.Varint:
			setNumber(fields[number], int64(protofield.Uint(content)))
		}
	}
	return m, nil
}

func listTexts(field any) []string {
	switch f := field.(type) {
	case *string:
		return []string{*f}
	case *[deputyCount]string:
		return f[:]
	}
	return nil
}

func setText(field any, s string) {
	switch f := field.(type) {
	case *string:
		*f = s
	case *[deputyCount]string:
		if free := slices.Index(f[:], ""); free >= 0 {
			f[free] = s
		}
	}
}

// getNumber returns the value of a field that is no text. It is not positive for the zero value.
func getNumber(field any) int64 {
	switch f := field.(type) {
	case *int64:
		return *f
	case *bool:
		return int64(protowire.EncodeBool(*f))
	case *time.Time:
		return f.UnixMilli()
	case inMicroseconds:
		return f.UnixMicro()
	case *ProbeResult:
		return int64(*f)
	}
	return 0
}

func setNumber(field any, n int64) {
	if n <= 0 {
		return
	}

	switch f := field.(type) {
	case *int64:
		*f = n
	case *bool:
		*f = true
	case *time.Time:
		*f = time.UnixMilli(n)
	case inMicroseconds:
		*f.Time = time.UnixMicro(n)
	case *ProbeResult:
		if n <= int64(ProbeRejected) {
			*f = ProbeResult(n)
		}
	}
}
