package shard

import (
	"encoding/binary"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/divvy-collector/divvy/internal/metrics/aggregate/wire"
)

// The state of a shard has this format, whose version is that of the enclosing request or file.
// Each list begins with its length, and package wire defines numbers and strings.
//
//	header  run: string   handovers: uvarint   written, cut, next: varints
//	groups  ID: 8 bytes   flags: byte   since: varint   descriptor   total
//	inputs  flags: byte   [varint: time − previous time   source: 8 bytes]   group: uvarint   baseline
//
// A total is a number, and a baseline a float. In a native group, both are a string with a histogram
// or nothing. A descriptor has the lengths of the prefix and the suffix that it shares with the
// previous one, in a byte each, and a string with the rest. The flags of an input are these bits:
//
//	hasScrape (1) │ inputFlags (3) │ the size of the float (4)
const (
	hasScrape  = 1 << 7 // the time or the source differs from that of the previous input
	flagsShift = 4
)

// maxTime bounds the times of a state, so that sums of times cannot overflow.
const maxTime = 1 << 60

// AppendState appends the encoded state.
func (s *Shard) AppendState(b []byte) []byte {
	b = wire.AppendString(b, s.Run)
	b = binary.AppendUvarint(b, s.Handovers)
	for _, t := range []int64{s.Written, s.Cut, s.Next} {
		b = binary.AppendVarint(b, t)
	}

	b = binary.AppendUvarint(b, uint64(len(s.groups)))
	previous := ""
	for i := range s.groups {
		g := &s.groups[i]
		b = binary.LittleEndian.AppendUint64(b, uint64(g.id))
		b = binary.AppendVarint(append(b, byte(g.flags)), g.since)
		b = appendDescriptor(b, g.descriptor, previous)
		previous = g.descriptor

		if g.id.Kind() == wire.Native {
			b = appendHistogram(b, g.native)
		} else {
			b = wire.AppendNumber(b, g.total)
		}
	}
	return s.appendInputs(b)
}

func (s *Shard) appendInputs(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(s.inputs)))

	previous := &input{}
	for i := range s.inputs {
		in := &s.inputs[i]
		start := len(b)
		b = append(b, 0)

		flags := byte(in.flags) << flagsShift
		if in.t != previous.t || in.source != previous.source {
			flags |= hasScrape
			b = binary.AppendVarint(b, in.t-previous.t)
			b = binary.LittleEndian.AppendUint64(b, in.source)
		}
		previous = in

		var size byte
		b = binary.AppendUvarint(b, uint64(in.group))
		if s.groups[in.group].id.Kind() == wire.Native {
			b = appendHistogram(b, s.histogramOf(i))
		} else {
			b, size = wire.AppendFloat(b, in.v)
		}
		b[start] = flags | size
	}
	return b
}

func appendHistogram(b []byte, h *histogram.FloatHistogram) []byte {
	if h == nil {
		return wire.AppendString(b, "")
	}
	var buf [512]byte
	return wire.AppendString(b, wire.AppendHistogram(buf[:0], h))
}

// DecodeHeader decodes the start of a state, and reports whether the state has groups.
func DecodeHeader(state []byte) (h Header, hasGroups bool, err error) {
	d := wire.NewDecoder(state)
	h = decodeHeader(&d)
	hasGroups = d.Uvarint() > 0
	return h, hasGroups, d.Err()
}

func decodeHeader(d *wire.Decoder) Header {
	h := Header{Run: d.Text(), Handovers: d.Uvarint(), Written: d.Varint(), Cut: d.Varint(), Next: d.Varint()}

	const maxRunBytes = 64
	hasValidTimes := h.Written >= 0 && h.Written < h.Next && h.Next < maxTime
	if !hasValidTimes || len(h.Run) > maxRunBytes {
		d.Fail()
	}
	return h
}

// Decode decodes the result of AppendState.
func Decode(state []byte) (*Shard, error) {
	d := wire.NewDecoder(state)
	s := &Shard{Header: decodeHeader(&d)}

	const minGroupBytes = 14
	previous := ""
	for range d.Count(minGroupBytes) {
		g := decodeGroup(&d, previous)
		s.addGroup(g)
		previous = g.descriptor
	}
	s.decodeInputs(&d)

	if err := d.Finish(); err != nil {
		return nil, err
	}
	var index inputIndex
	if len(s.groupIndex) < len(s.groups) || !index.build(s) {
		return nil, wire.ErrMalformed
	}
	return s, nil
}

func decodeGroup(d *wire.Decoder, previousDescriptor string) group {
	g := group{id: wire.GroupID(d.Uint64()), flags: groupFlags(d.Byte()), since: d.Varint()}
	g.setDescriptor(decodeDescriptor(d, previousDescriptor))
	if g.id.Kind() == wire.Native {
		g.native = decodeHistogram(d)
	} else {
		g.total = d.Number()
	}

	if g.descriptor == "" && g.flags&isLive != 0 {
		d.Fail()
	}
	return g
}

func (s *Shard) decodeInputs(d *wire.Decoder) {
	const minInputBytes = 2
	s.inputs = make([]input, d.Count(minInputBytes))

	var in input
	for i := range s.inputs {
		flags := d.Byte()
		in.flags = inputFlags((flags &^ hasScrape) >> flagsShift)
		if flags&hasScrape != 0 {
			in.t += d.Varint()
			in.source = d.Uint64()
		}

		g := d.Uvarint()
		if g >= uint64(len(s.groups)) {
			d.Fail()
			return
		}
		in.group = int32(g)

		if s.groups[g].id.Kind() == wire.Native {
			s.setHistogram(i, decodeHistogram(d))
		} else {
			in.v = d.Float(flags & wire.FloatSizeMask)
		}
		s.inputs[i] = in
	}
}

func decodeHistogram(d *wire.Decoder) *histogram.FloatHistogram {
	data := d.Bytes()
	if len(data) == 0 {
		return nil
	}

	h, err := wire.DecodeHistogram(data)
	if err != nil {
		d.Fail()
	}
	return h
}
