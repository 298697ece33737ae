package shard

import (
	"encoding/binary"
	"slices"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

const (
	hasDetails = 1 << 7 // in the flags of an input
	flagsShift = 4
	hasScrape  = 1 << 7 // in its details
)

// appendInputs appends the number of inputs, and for each:
//
//	flags: byte   [details: byte   group: uvarint   [time − previous time: varint   source: 8 bytes]]   float
//
//	flags    hasDetails (1 bit) │ inputFlags (3) │ the size of the float (4)
//	details  hasScrape (1) │ the score of resets (7)
//
// An input without details has the next group after that of the previous one, and otherwise the same
// details. That is usual, because groups and inputs are added in the order of a scrape.
func appendInputs(b []byte, inputs []input) []byte {
	b = binary.AppendUvarint(b, uint64(len(inputs)))

	previous := &input{}
	for i := range inputs {
		in := &inputs[i]
		start := len(b)
		b = append(b, 0)

		flags := in.flags.encode() << flagsShift
		isSameScrape := in.t == previous.t && in.source == previous.source
		if !isSameScrape || in.group != previous.group+1 || in.resets != previous.resets {
			flags |= hasDetails
			b = appendDetails(b, in, previous)
		}
		previous = in

		var size byte
		b, size = wire.AppendFloat(b, in.v)
		b[start] = flags | size
	}
	return b
}

// encode returns three bits. It writes isSparse as isFirst without hasBaseline, which version 0.4.0
// reads as an input without a baseline.
func (f inputFlags) encode() byte {
	if f&isSparse != 0 {
		return byte(f&isActive | isFirst)
	}
	return byte(f)
}

func decodeInputFlags(bits byte) inputFlags {
	f := inputFlags(bits)
	if f&(hasBaseline|isFirst) == isFirst {
		return f&isActive | hasBaseline | isSparse
	}
	return f
}

func appendDetails(b []byte, in, previous *input) []byte {
	if in.t == previous.t && in.source == previous.source {
		return binary.AppendUvarint(append(b, in.resets), uint64(in.group))
	}

	b = binary.AppendUvarint(append(b, hasScrape|in.resets), uint64(in.group))
	b = binary.AppendVarint(b, in.t-previous.t)
	return binary.LittleEndian.AppendUint64(b, in.source)
}

// decodeInputs reads the result of appendInputs for a shard with the given number of groups. It
// overwrites buf if that is large enough.
func decodeInputs(d *wire.Decoder, buf []input, groups int) []input {
	count := d.Count(1)
	inputs := slices.Grow(buf[:0], count)[:count]

	var source, group uint64
	var t int64
	var details byte
	for i := range inputs {
		flags := d.Byte()
		group++
		if flags&hasDetails != 0 {
			details = d.Byte()
			group = d.Uvarint()
			if details&hasScrape != 0 {
				t += d.Varint()
				source = d.Uint64()
			}
		}
		if group >= uint64(groups) {
			d.Fail()
			return nil
		}

		in := &inputs[i]
		in.source = source
		in.t = t
		in.group = int32(group)
		in.flags = decodeInputFlags((flags &^ hasDetails) >> flagsShift)
		in.resets = details &^ hasScrape
		in.v = d.Float(flags & wire.FloatSizeMask)
	}
	return inputs
}
