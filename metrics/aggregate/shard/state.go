package shard

import (
	"encoding/binary"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// An encodedState has this format, whose version is that of the enclosing request or file. Each
// list begins with its length, and package wire defines numbers and strings.
//
//	offset     of the header: 8 bytes
//	layout     for each group:  ID: 8 bytes   descriptor
//	inputs     see appendInputs
//	header     run: string   handovers: uvarint   written, cut, next: varints
//	totals     for each group, without a length:  flags: byte   since − previous since: varint   total
//	baselines  for each native input that has one:  index: uvarint   histogram: string
//
// A total is a number, or in a native group a string with a histogram or nothing. A descriptor has
// the lengths of the prefix and the suffix that it shares with the previous one, in a byte each, and
// a string with the rest.
//
// The sections that change least come first, so that a change overwrites only the end of the state.
type encodedState struct {
	data                 []byte
	layoutEnd, inputsEnd int
	hasLayout            bool // the layout is up to date
	isShared             bool // a caller of State may still read data
}

const offsetBytes = 8

// maxTime bounds the times of a state, so that sums of times cannot overflow.
const maxTime = 1 << 60

// truncate returns the first size bytes, in a buffer that may be overwritten.
func (e *encodedState) truncate(size int) []byte {
	if e.isShared {
		e.data = slices.Clone(e.data)
		e.isShared = false
	}
	return e.data[:size]
}

// unpack sets s.inputs. It overwrites buf if that is large enough.
func (s *Shard) unpack(buf []input) {
	d := wire.NewDecoder(s.state.data[s.state.layoutEnd:s.state.inputsEnd])
	s.inputs = decodeInputs(&d, buf, len(s.groups))
}

// pack moves s.inputs to the state. The layout may change only between unpack and pack.
func (s *Shard) pack() {
	e := &s.state
	b := e.truncate(e.layoutEnd)
	if !e.hasLayout {
		b = s.appendLayout(append(b[:0], make([]byte, offsetBytes)...))
		e.layoutEnd = len(b)
		e.hasLayout = true
	}

	e.data = appendInputs(b, s.inputs)
	e.inputsEnd = len(e.data)
	binary.LittleEndian.PutUint64(e.data, uint64(e.inputsEnd))

	s.inputCount = len(s.inputs)
	s.inputs = nil
}

// State returns the encoded shard. The result does not change before ReuseState is called.
func (s *Shard) State() []byte {
	e := &s.state
	if e.data == nil {
		s.pack()
	}

	b := s.Header.appendTo(e.truncate(e.inputsEnd))
	b = s.appendBaselines(s.appendTotals(b))

	// The state stays in memory between writes, so a shard that has shrunk must release its buffer.
	if cap(b) > 2*len(b) {
		b = slices.Clone(b)
	}

	e.data = b
	e.isShared = true
	return slices.Clip(b)
}

// ReuseState lets s overwrite the latest result of State.
func (s *Shard) ReuseState() { s.state.isShared = false }

func (s *Shard) appendLayout(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(s.groups)))
	previous := ""
	for i := range s.groups {
		g := &s.groups[i]
		b = binary.LittleEndian.AppendUint64(b, uint64(g.id))
		b = appendDescriptor(b, g.descriptor, previous)
		previous = g.descriptor
	}
	return b
}

func (h *Header) appendTo(b []byte) []byte {
	b = wire.AppendString(b, h.Run)
	b = binary.AppendUvarint(b, h.Handovers)
	for _, t := range []int64{h.Written, h.Cut, h.Next} {
		b = binary.AppendVarint(b, t)
	}
	return b
}

func (s *Shard) appendTotals(b []byte) []byte {
	var since int64
	for i := range s.groups {
		g := &s.groups[i]
		flags := g.flags
		if g.hasSuffix {
			flags |= suffixFlag
		}
		b = binary.AppendVarint(append(b, byte(flags)), g.since-since)
		since = g.since

		if g.id.Kind() == wire.Native {
			b = appendHistogram(b, g.native)
		} else {
			b = wire.AppendNumber(b, g.total)
		}
	}
	return b
}

func (s *Shard) appendBaselines(b []byte) []byte {
	var count uint64
	for _, h := range s.histograms {
		if h != nil {
			count++
		}
	}

	b = binary.AppendUvarint(b, count)
	for i, h := range s.histograms {
		if h != nil {
			b = appendHistogram(binary.AppendUvarint(b, uint64(i)), h)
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
