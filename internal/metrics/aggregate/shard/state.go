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
//	groups  ID: 8 bytes   flags: byte   since: varint   descriptor: string   total
//	inputs  flags: byte   [varint: time − previous time]   [source: 8 bytes]   group: uvarint   baseline
//
// A total or baseline is a number, or in a native group a string with a histogram or nothing. The
// flags of an input say whether its time and source differ from those of the previous one.
const (
	hasTime inputFlags = 1 << (iota + 6)
	hasSource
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
	for i := range s.groups {
		g := &s.groups[i]
		b = binary.LittleEndian.AppendUint64(b, uint64(g.id))
		b = binary.AppendVarint(append(b, byte(g.flags)), g.since)
		b = wire.AppendString(b, g.descriptor)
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
		b = append(b, byte(in.flags))
		if in.t != previous.t {
			b[start] |= byte(hasTime)
			b = binary.AppendVarint(b, in.t-previous.t)
		}
		if in.source != previous.source {
			b[start] |= byte(hasSource)
			b = binary.LittleEndian.AppendUint64(b, in.source)
		}
		previous = in

		b = binary.AppendUvarint(b, uint64(in.group))
		if s.groups[in.group].id.Kind() == wire.Native {
			b = appendHistogram(b, s.histogramOf(i))
		} else {
			b = wire.AppendNumber(b, in.v)
		}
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

	const minGroupBytes = 12
	for range d.Count(minGroupBytes) {
		s.addGroup(decodeGroup(&d))
	}
	s.decodeInputs(&d)

	if err := d.Finish(); err != nil {
		return nil, err
	}
	if len(s.groupIndex) < len(s.groups) || !s.resizeInputs(len(s.inputs)) {
		return nil, wire.ErrMalformed
	}
	return s, nil
}

func decodeGroup(d *wire.Decoder) group {
	g := group{id: wire.GroupID(d.Uint64()), flags: groupFlags(d.Byte()), since: d.Varint()}
	g.setDescriptor(d.Text())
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
	const minInputBytes = 3
	s.inputs = make([]input, d.Count(minInputBytes))

	var in input
	for i := range s.inputs {
		flags := inputFlags(d.Byte())
		in.flags = flags &^ (hasTime | hasSource)
		if flags&hasTime != 0 {
			in.t += d.Varint()
		}
		if flags&hasSource != 0 {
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
			in.v = d.Number()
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
