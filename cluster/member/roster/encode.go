package roster

import (
	"errors"
	"math"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/base/protofield"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// Messages between nodes use the protobuf wire format, so that a node skips unknown fields and a
// newer version may add some:
//
//	Entry   = 1 name, 2 addr, 3 instance (fixed64), 4 seq, 5 from, 6 until,
//	          7 down, 8 down at, 9 version, 10 zone, 11 config (fixed64),
//	          12 former …: from, duration, 13 loans …, 14 loans' seq, 15 features,
//	          16 fault, 17 host (fixed64), 18 loans with a zone …, 19 sharing from,
//	          20 sharing until, 21 unconfirmed
//	Loan    = 1 at (fixed64), 2 from, 3 until, 4 since, if that is not from, 5 zone
//	Pulse   = 1 instance (fixed64), 2 clock, 3 digest (fixed64), 4 checksum (fixed64)
//	Message = 1 kind, 2 sender, 3 sender's instance (fixed64), 4 entries …,
//	          5 suspect, 6 suspect's instance (fixed64), 7 reachable,
//	          8 clock, 9 digest (fixed64), 10 component, 11 note
//
// Times are Unix milliseconds as varints. Metadata and pulses travel inside messages that other
// software uses too, so they begin with magic.
var magic = [2]byte{0xD1, 0x76}

// ErrStranger is returned for data that divvy has not encoded.
var ErrStranger = errors.New("not written by divvy")

// MaxMetadata is the maximum size of a node's gossip metadata, in bytes. It equals memberlist.MetaMaxSize.
const MaxMetadata = 512

// Maximum lengths in bytes. Longer strings are truncated, which bounds the size of an entry.
const (
	MaxName = 200           // of a node name or an address
	MaxZone = owner.MaxZone // of a zone or a version
)

// EncodeMetadata encodes e as gossip metadata. It omits the name and address, which the gossip
// carries itself. It replaces the loans by the initial empty list, from which a peer of 0.6.0
// concludes that the build supports loans.
func EncodeMetadata(e Entry) []byte {
	e.Name = ""
	e.Addr = ""
	e.Loans = Loans{Seq: min(e.Loans.Seq, 1)}
	return appendEntry(append([]byte(nil), magic[:]...), e)
}

// DecodeMetadata returns the entry of the node name at addr. It returns ErrStranger if the node
// does not run divvy.
func DecodeMetadata(b []byte, name, addr string) (Entry, error) {
	if len(b) < len(magic) || [2]byte(b) != magic {
		return Entry{}, ErrStranger
	}

	e, err := decodeEntry(b[len(magic):])
	e.Name = name
	e.Addr = addr
	return e, err
}

func appendEntry(b []byte, e Entry) []byte {
	b = appendText(b, 1, e.Name)
	b = appendText(b, 2, e.Addr)
	b = appendFixed(b, 3, uint64(e.Instance))
	b = appendNumber(b, 4, uint64(e.Seq))
	b = appendTime(b, 5, e.From)
	b = appendTime(b, 6, e.Until)
	b = appendFlag(b, 7, e.Down)
	b = appendTime(b, 8, e.DownAt)
	b = appendText(b, 9, e.Version[:min(len(e.Version), MaxZone)])
	b = appendText(b, 10, e.Zone[:min(len(e.Zone), MaxZone)])
	b = appendFixed(b, 11, e.Config)

	for _, w := range e.Former {
		if !w.From.IsZero() {
			span := protowire.AppendVarint(nil, uint64(w.From.UnixMilli()))
			span = protowire.AppendVarint(span, uint64(w.Until.Sub(w.From).Milliseconds()))
			b = protowire.AppendBytes(protowire.AppendTag(b, 12, protowire.BytesType), span)
		}
	}

	for _, l := range e.Loans.List {
		number := protowire.Number(13)
		if l.Zone != "" {
			number = 18
		}
		b = protowire.AppendBytes(protowire.AppendTag(b, number, protowire.BytesType), appendLoan(nil, l))
	}

	b = appendNumber(b, 14, uint64(e.Loans.Seq))
	b = appendNumber(b, 15, uint64(e.Features))
	b = appendNumber(b, 16, uint64(e.Aside))
	b = appendFixed(b, 17, uint64(e.Host))
	b = appendTime(b, 19, e.Sharing.From)
	b = appendTime(b, 20, e.Sharing.Until)
	return appendFlag(b, 21, e.IsUnconfirmed)
}

func appendLoan(b []byte, l Loan) []byte {
	b = appendFixed(b, 1, uint64(l.At))
	b = appendTime(b, 2, l.From)
	b = appendTime(b, 3, l.Until)
	b = appendText(b, 5, l.Zone)
	if l.Since.Equal(l.From) {
		return b
	}
	return appendTime(b, 4, l.Since)
}

func decodeLoan(b []byte) (l Loan, err error) {
	err = eachField(b, func(n protowire.Number, v fieldValue) {
		switch n {
		case 1:
			l.At = owner.Key(v.number)
		case 2:
			l.From = v.time()
		case 3:
			l.Until = v.time()
		case 4:
			l.Since = v.time()
		case 5:
			l.Zone = v.text()
		}
	})

	if l.Since.IsZero() {
		l.Since = l.From
	}
	return l, err
}

func decodeEntry(b []byte) (Entry, error) {
	var e Entry
	var nestedErr error
	former := 0
	err := eachField(b, func(n protowire.Number, v fieldValue) {
		switch n {
		case 1:
			e.Name = v.text()
		case 2:
			e.Addr = v.text()
		case 3:
			e.Instance = Instance(v.number)
		case 4:
			e.Seq = uint32(v.number)
		case 5:
			e.From = v.time()
		case 6:
			e.Until = v.time()
		case 7:
			e.Down = v.number != 0
		case 8:
			e.DownAt = v.time()
		case 9:
			e.Version = v.text()
		case 10:
			e.Zone = v.text()
		case 11:
			e.Config = v.number
		case 12:
			if w, ok := v.decodeWindow(); ok && former < maxFormer {
				e.Former[former] = w
				former++
			}
		case 13, 18:
			if len(e.Loans.List) < maxLoans {
				l, err := decodeLoan(v.bytes)
				nestedErr = errors.Join(nestedErr, err)
				e.Loans.List = append(e.Loans.List, l)
			}
		case 14:
			e.Loans.Seq = uint32(v.number)
		case 15:
			e.Features = Features(v.number)
		case 16:
			e.Aside = Fault(min(v.number, math.MaxUint8))
		case 17:
			e.Host = owner.Key(v.number)
		case 19:
			e.Sharing.From = v.time()
		case 20:
			e.Sharing.Until = v.time()
		case 21:
			e.IsUnconfirmed = v.number != 0
		}
	})

	// A list of loans cannot be newer than the entry that carries it.
	e.Loans.Seq = min(e.Loans.Seq, e.Seq)
	if e.Loans.Seq == 0 {
		e.Loans.List = nil
	}

	err = errors.Join(err, nestedErr)
	if err == nil && e.Instance == 0 {
		err = errors.New("entry has no instance")
	}
	return e, err
}

// EncodePulse encodes p for a lifeline or the response to a ping.
func EncodePulse(p Pulse) []byte {
	b := appendFixed(append([]byte(nil), magic[:]...), 1, uint64(p.Instance))
	b = appendTime(b, 2, p.Clock)
	b = appendFixed(b, 3, p.Digest)
	b = appendFixed(b, 4, p.Checksum)
	return appendFlag(b, 5, p.IsStarved)
}

// DecodePulse is the inverse of EncodePulse.
func DecodePulse(b []byte) (Pulse, error) {
	if len(b) < len(magic) || [2]byte(b) != magic {
		return Pulse{}, ErrStranger
	}

	var p Pulse
	err := eachField(b[len(magic):], func(n protowire.Number, v fieldValue) {
		switch n {
		case 1:
			p.Instance = Instance(v.number)
		case 2:
			p.Clock = v.time()
		case 3:
			p.Digest = v.number
		case 4:
			p.Checksum = v.number
		case 5:
			p.IsStarved = v.number != 0
		}
	})
	return p, err
}

// A Message is a direct request from one node to another, or the response.
type Message struct {
	Kind     ActionKind // Send, Sync, Ask, Note or Has
	Sender   string
	Instance Instance // of Sender

	Entries []Entry // Send and Sync, in both directions

	Suspect         string // Ask: the node to probe
	SuspectInstance Instance
	Reachable       bool // the result of Ask or Has

	Clock     time.Time // in responses: the sender's clock, as in a Pulse
	Digest    uint64    // in responses: the sender's digest
	IsStarved bool      // in responses: as in a Pulse

	Component string // Note and Has: the ID of a component on either node
	Note      []byte // Note: the payload
}

// Pulse returns the pulse that a response carries.
func (m *Message) Pulse() Pulse {
	return Pulse{Instance: m.Instance, Clock: m.Clock, Digest: m.Digest, IsStarved: m.IsStarved}
}

// EncodeMessage returns m in the wire format.
func EncodeMessage(m Message) []byte {
	b := appendNumber(nil, 1, uint64(m.Kind))
	b = appendText(b, 2, m.Sender)
	b = appendFixed(b, 3, uint64(m.Instance))

	for _, e := range m.Entries {
		b = protowire.AppendTag(b, 4, protowire.BytesType)
		b = protowire.AppendBytes(b, appendEntry(nil, e))
	}

	b = appendText(b, 5, m.Suspect)
	b = appendFixed(b, 6, uint64(m.SuspectInstance))
	b = appendFlag(b, 7, m.Reachable)
	b = appendTime(b, 8, m.Clock)
	b = appendFixed(b, 9, m.Digest)
	b = appendFlag(b, 12, m.IsStarved)

	if m.Kind == Note || m.Kind == Has {
		b = protowire.AppendString(protowire.AppendTag(b, 10, protowire.BytesType), m.Component)
		b = protowire.AppendBytes(protowire.AppendTag(b, 11, protowire.BytesType), m.Note)
	}
	return b
}

// DecodeMessage is the inverse of EncodeMessage.
func DecodeMessage(b []byte) (Message, error) {
	var m Message
	var nestedErr error
	err := eachField(b, func(n protowire.Number, v fieldValue) {
		switch n {
		case 1:
			m.Kind = ActionKind(v.number)
		case 2:
			m.Sender = v.text()
		case 3:
			m.Instance = Instance(v.number)
		case 4:
			e, err := decodeEntry(v.bytes)
			if err == nil && e.Name == "" {
				err = errors.New("entry has no name")
			}
			nestedErr = errors.Join(nestedErr, err)
			m.Entries = append(m.Entries, e)
		case 5:
			m.Suspect = v.text()
		case 6:
			m.SuspectInstance = Instance(v.number)
		case 7:
			m.Reachable = v.number != 0
		case 8:
			m.Clock = v.time()
		case 9:
			m.Digest = v.number
		case 10:
			m.Component = string(v.bytes)
		case 11:
			m.Note = v.bytes
		case 12:
			m.IsStarved = v.number != 0
		}
	})
	return m, errors.Join(err, nestedErr)
}

// A fieldValue is the value of one protobuf field: a number or bytes.
type fieldValue struct {
	number uint64
	bytes  []byte
}

func (f fieldValue) text() string    { return string(f.bytes[:min(len(f.bytes), MaxName)]) }
func (f fieldValue) time() time.Time { return time.UnixMilli(int64(f.number)) }

// decodeWindow reads two varints: a time, and a duration in milliseconds. It returns false if
// either is invalid.
func (f fieldValue) decodeWindow() (Window, bool) {
	from, size := protowire.ConsumeVarint(f.bytes)
	if size < 0 || from > maxMillis {
		return Window{}, false
	}

	millis, size := protowire.ConsumeVarint(f.bytes[size:])
	if size < 0 || millis > maxMillis {
		return Window{}, false
	}
	return Window{From: time.UnixMilli(int64(from)), Until: time.UnixMilli(int64(from + millis))}, true
}

// maxMillis is the greatest time or duration of a window: some 140 years, in
// milliseconds. A time.Duration holds twice as much.
const maxMillis = 1 << 42

// eachField calls f for every field of b of a known wire type.
func eachField(b []byte, f func(protowire.Number, fieldValue)) error {
	return protofield.Each(b, func(n protowire.Number, _ protowire.Type, number uint64, bytes []byte) {
		f(n, fieldValue{number, bytes})
	})
}

func appendText(b []byte, n protowire.Number, s string) []byte {
	if s == "" {
		return b
	}
	return protowire.AppendString(protowire.AppendTag(b, n, protowire.BytesType), s[:min(len(s), MaxName)])
}

func appendNumber(b []byte, n protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, n, protowire.VarintType), v)
}

func appendFixed(b []byte, n protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return protowire.AppendFixed64(protowire.AppendTag(b, n, protowire.Fixed64Type), v)
}

func appendFlag(b []byte, n protowire.Number, v bool) []byte {
	if !v {
		return b
	}
	return appendNumber(b, n, 1)
}

func appendTime(b []byte, n protowire.Number, t time.Time) []byte {
	if t.IsZero() {
		return b
	}
	return appendNumber(b, n, uint64(t.UnixMilli()))
}
