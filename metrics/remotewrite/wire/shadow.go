package wire

import (
	"encoding/binary"
	"hash/maphash"

	"github.com/prometheus/prometheus/model/exemplar"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/telemetry"
)

// A shadowEncoder builds the expected content of one piece of a block. It encodes series as in 1.0,
// or as in 2.0 with inline strings instead of references:
//
//	1.0, 0x0A:  | Label … | Sample, Histogram or Exemplar |
//	2.0, 0x2A:  | Label … | Sample or Histogram | Exemplar … | Metadata, with help and unit as strings |
//
// It uses no caches and no bulk copies.
type shadowEncoder struct {
	kind    uint8
	series  []byte
	table   *Table // of the last corrupt series
	omitted Counts // items of corrupt series
	value   []byte // memory for a Sample, Histogram or Exemplar
	fields  []byte // memory for a TimeSeries
}

// addSample adds one value with its exemplars.
func (se *shadowEncoder) addSample(l Line, s telemetry.Sample, start int64, exemplars ...exemplar.Exemplar) {
	msg := appendDouble(protowire.AppendTag(se.value[:0], 1, protowire.Fixed64Type), s.V)
	msg = protowire.AppendTag(msg, 2, protowire.VarintType)
	msg = protowire.AppendVarint(msg, uint64(s.T))
	if start != 0 && se.kind == KindWrite2 {
		msg = protowire.AppendTag(msg, 3, protowire.VarintType)
		msg = protowire.AppendVarint(msg, uint64(start))
	}

	se.value = msg
	se.addSeries(l, 2, msg, Counts{Samples: 1}, exemplars...)
}

// addHistogram adds one native histogram with its exemplars.
func (se *shadowEncoder) addHistogram(l Line, s telemetry.HistogramSample, exemplars ...exemplar.Exemplar) {
	_, field, _ := fieldNumbers(se.kind)
	se.addSeries(l, field, appendHistogram(nil, s, se.kind == KindWrite2), Counts{Histograms: 1}, exemplars...)
}

// addExemplar adds one exemplar by itself.
func (se *shadowEncoder) addExemplar(l Line, e exemplar.Exemplar) {
	_, _, field := fieldNumbers(se.kind)
	se.addSeries(l, field, encodeInlineExemplar(e), Counts{Exemplars: 1})
}

// encodeInlineExemplar returns an Exemplar message with inline labels.
func encodeInlineExemplar(e exemplar.Exemplar) (msg []byte) {
	e.Labels.Range(func(l label) { msg = appendLabel(msg, l.Name, l.Value) })
	return appendExemplarValue(msg, e)
}

// addSeries adds a series with its labels, one value field and exemplars. It omits the series if
// the labels differ from the labels passed to Resolve.
func (se *shadowEncoder) addSeries(l Line, field protowire.Number, body []byte, counts Counts, exemplars ...exemplar.Exemplar) {
	counts.Exemplars += len(exemplars)
	lset, ok := l.appendVerifiedLabels(se.fields[:0])
	if !ok {
		se.table = l.table
		se.omitted = se.omitted.Plus(counts)
		return
	}

	msg := protowire.AppendTag(lset, field, protowire.BytesType)
	msg = protowire.AppendBytes(msg, body)
	for _, e := range exemplars {
		_, _, field := fieldNumbers(se.kind)
		msg = protowire.AppendBytes(protowire.AppendTag(msg, field, protowire.BytesType), encodeInlineExemplar(e))
	}
	if se.kind == KindWrite2 && l.family != 0 {
		md := l.table.families.list[l.family]
		msg = appendInlineMetadata(msg, metricType(md.Type), md.Help, md.Unit)
	}

	se.series = protowire.AppendTag(se.series, seriesField(se.kind), protowire.BytesType)
	se.series = protowire.AppendBytes(se.series, msg)
	se.fields = msg
}

// seriesField is the number of the field of a request that holds its series.
func seriesField(kind uint8) protowire.Number {
	if kind == KindWrite2 {
		return 5
	}
	return 1
}

// appendVerifiedLabels appends the encoded labels of l. It returns false if a pair number is
// invalid or the labels do not match their stored hash.
func (l Line) appendVerifiedLabels(b []byte) (_ []byte, ok bool) {
	want, known := l.table.labelHashes[l.labelHashKey()]
	var h maphash.Hash
	h.SetSeed(l.table.pairs.seed)

	for list := l.pairs; len(list) > 0; {
		p, n := binary.Uvarint(list)
		if n <= 0 || p >= uint64(len(l.table.pairs.offsets)) {
			return b, false
		}

		name, value := l.table.pairs.decodeLabel(pair(p))
		if known {
			hashLabel(&h, name, value)
		}
		b = appendLabel(b, name, value)
		list = list[n:]
	}
	return b, !known || want == h.Sum64()
}

// appendLabel appends a Label as field 1.
func appendLabel[S string | []byte](b []byte, name, value S) []byte {
	b = protowire.AppendTag(b, 1, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(1+protowire.SizeBytes(len(name))+1+protowire.SizeBytes(len(value))))

	b = protowire.AppendTag(b, 1, protowire.BytesType)
	b = append(protowire.AppendVarint(b, uint64(len(name))), name...)

	b = protowire.AppendTag(b, 2, protowire.BytesType)
	return append(protowire.AppendVarint(b, uint64(len(value))), value...)
}

// appendInlineMetadata appends a Metadata with strings as field 5.
func appendInlineMetadata(b []byte, kind uint64, help, unit string) []byte {
	size := 1 + protowire.SizeVarint(kind) + 1 + protowire.SizeBytes(len(help)) + 1 + protowire.SizeBytes(len(unit))
	b = protowire.AppendTag(b, 5, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(size))

	b = protowire.AppendTag(b, 1, protowire.VarintType)
	b = protowire.AppendVarint(b, kind)
	b = protowire.AppendTag(b, 3, protowire.BytesType)
	b = protowire.AppendString(b, help)
	b = protowire.AppendTag(b, 4, protowire.BytesType)
	return protowire.AppendString(b, unit)
}

// encodeRequest returns the series in wire format. For 2.0 it calls lookup to get the mapping from
// strings to symbols.
func (se *shadowEncoder) encodeRequest(lookup func() (ref func(str []byte) uint64)) (out []byte) {
	if se.kind != KindWrite2 {
		return se.series
	}

	ref := lookup()
	_, list, err := splitRequest(se.series, se.kind)
	if err != nil {
		panic("BUG: split a shadow encoding: " + err.Error())
	}

	var refs, rest []byte
	for _, s := range list {
		refs, rest = symbolizeSeries(refs[:0], rest[:0], s, ref)
		size := 1 + protowire.SizeBytes(len(refs)) + len(rest)
		out = appendVarint(protowire.AppendTag(out, 5, protowire.BytesType), uint64(size))
		out = append(appendMessage(out, 1, refs), rest...)
	}
	return out
}

// symbolizeSeries appends the references to the labels of a TimeSeries to refs, and
// the other fields to rest.
func symbolizeSeries(refs, rest, s []byte, ref func([]byte) uint64) (_, _ []byte) {
	eachField(s, func(num protowire.Number, value []byte) {
		switch num {
		case 1:
			refs = appendLabelRefs(refs, value, ref)
		case 2, 3:
			rest = appendMessage(rest, byte(num), value)
		case 4:
			appendRefs := func(refs, label []byte) []byte { return appendLabelRefs(refs, label, ref) }
			rest = appendMessage(rest, 4, symbolizeExemplar(value, appendRefs))
		case 5:
			rest = appendMessage(rest, 5, symbolizeMetadata(value, ref))
		}
	})
	return refs, rest
}

// appendLabelRefs appends the references of a Label.
func appendLabelRefs(refs, msg []byte, ref func([]byte) uint64) []byte {
	name, rest := cutString(msg)
	value, _ := cutString(rest)
	return protowire.AppendVarint(protowire.AppendVarint(refs, ref(name)), ref(value))
}

// symbolizeExemplar converts a 1.0 exemplar to 2.0. Only the labels differ.
func symbolizeExemplar(msg []byte, appendRefs func(refs, label []byte) []byte) []byte {
	var refs, rest []byte
	for len(msg) > 0 {
		num, _, n := protowire.ConsumeField(msg)
		if n < 0 {
			break
		}

		if num == 1 {
			_, _, head := protowire.ConsumeTag(msg)
			label, _ := protowire.ConsumeBytes(msg[head:n])
			refs = appendRefs(refs, label)
		} else {
			rest = append(rest, msg[:n]...)
		}
		msg = msg[n:]
	}
	return append(appendMessage(nil, 1, refs), rest...)
}

// symbolizeMetadata returns a Metadata with references.
func symbolizeMetadata(msg []byte, ref func([]byte) uint64) (out []byte) {
	kind := uint64(readVarintField(msg, 1))
	_, _, head := protowire.ConsumeField(msg)
	help, rest := cutString(msg[head:])
	unit, _ := cutString(rest)

	out = appendVarint(protowire.AppendTag(out, 1, protowire.VarintType), kind)
	out = appendVarint(protowire.AppendTag(out, 3, protowire.VarintType), ref(help))
	return appendVarint(protowire.AppendTag(out, 4, protowire.VarintType), ref(unit))
}
