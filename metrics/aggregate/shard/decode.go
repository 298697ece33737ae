package shard

import (
	"slices"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// DecodeHeader decodes the header of a state, and reports whether the state has groups.
func DecodeHeader(state []byte) (h Header, hasGroups bool, err error) {
	d := wire.NewDecoder(state)
	offset := d.Uint64()
	hasGroups = d.Uvarint() > 0
	if d.Err() != nil || offset > uint64(len(state)) {
		return Header{}, false, wire.ErrMalformed
	}

	d = wire.NewDecoder(state[offset:])
	h = decodeHeader(&d)
	return h, hasGroups, d.Err()
}

func decodeHeader(d *wire.Decoder) Header {
	h := Header{Run: d.Text(), Handovers: d.Uvarint(), Written: d.Varint(), Cut: d.Varint(), Next: d.Varint()}

	const maxRunBytes = 64 // far above the nine bytes of a generated name
	hasValidTimes := h.Written >= 0 && h.Written < h.Next && h.Next < maxTime
	if !hasValidTimes || len(h.Run) > maxRunBytes {
		d.Fail()
	}
	return h
}

// Decode decodes the result of Shard.State. It does not retain the state.
func Decode(state []byte) (*Shard, error) {
	d := wire.NewDecoder(state)
	offset := d.Uint64()

	s := &Shard{}
	s.decodeLayout(&d)
	layoutEnd := len(state) - d.Len()
	s.inputs = decodeInputs(&d, nil, len(s.groups))
	inputsEnd := len(state) - d.Len()

	s.Header = decodeHeader(&d)
	s.decodeTotals(&d)
	s.decodeBaselines(&d)
	if d.Finish() != nil || offset != uint64(inputsEnd) {
		return nil, wire.ErrMalformed
	}

	s.capacity = len(s.inputs)
	var index inputIndex
	if len(s.groupIndex) < len(s.groups) || !index.build(s) {
		return nil, wire.ErrMalformed
	}

	s.state = encodedState{data: slices.Clone(state), layoutEnd: layoutEnd, inputsEnd: inputsEnd, hasLayout: true}
	s.inputCount = len(s.inputs)
	s.inputs = nil
	return s, nil
}

func (s *Shard) decodeLayout(d *wire.Decoder) {
	const minGroupBytes = 14 // the ID, and at least three bytes each for the descriptor and in decodeTotals
	previous := ""
	for range d.Count(minGroupBytes) {
		g := group{id: wire.GroupID(d.Uint64())}
		s.setDescriptor(&g, decodeDescriptor(d, previous))
		s.addGroup(g)
		previous = g.descriptor
	}
}

func (s *Shard) decodeTotals(d *wire.Decoder) {
	var since int64
	for i := range s.groups {
		g := &s.groups[i]
		flags := groupFlags(d.Byte())
		g.flags = flags &^ suffixFlag
		g.hasSuffix = flags&suffixFlag != 0
		since += d.Varint()
		g.since = since

		if g.id.Kind() == wire.Native {
			g.native = decodeHistogram(d)
		} else {
			g.total = d.Number()
		}
		if g.descriptor == "" && g.flags&isLive != 0 {
			d.Fail()
		}
	}
}

func (s *Shard) decodeBaselines(d *wire.Decoder) {
	const minBaselineBytes = 2 // an index and a length
	for range d.Count(minBaselineBytes) {
		index := d.Uvarint()
		if index >= uint64(len(s.inputs)) || d.Err() != nil || s.seriesOf(&s.inputs[index]).Group.Kind() != wire.Native {
			d.Fail()
			return
		}
		s.setHistogram(int(index), decodeHistogram(d))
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
