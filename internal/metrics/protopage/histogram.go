package protopage

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	dto "github.com/prometheus/prometheus/prompb/io/prometheus/client"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/internal/base/protofield"
)

// A layout is a set of the representations of a histogram.
type layout uint8

const (
	native layout = 1 << iota
	classic
)

func (p *Parser) readHistogram(b []byte) bool {
	h := &p.metric.histogram
	if !decodeHistogram(h, b) {
		return false
	}
	isFloat := h.SampleCountFloat != 0 || h.ZeroCountFloat != 0
	if isFloat {
		return false
	}
	p.metric.start = convertTime(h.StartTimestamp.GetSeconds(), h.StartTimestamp.GetNanos())

	l := classic
	if p.options.Native && isNative(h) {
		l = native
		if p.options.Classic && len(h.Bucket) > 0 {
			l |= classic
		}
	}
	p.family.layout = cmp.Or(p.family.layout, l)
	p.mixed = p.mixed || p.family.layout != l

	if l&native != 0 && !p.addNative(h) {
		return false
	}
	if l&classic != 0 {
		p.metric.addClassic(h)
	}
	return true
}

// isNative reports whether h has the buckets of a native histogram.
func isNative(h *dto.Histogram) bool {
	return len(h.PositiveSpan)+len(h.NegativeSpan) > 0 || h.ZeroThreshold > 0 || h.ZeroCount > 0
}

// decodeHistogram replaces the content of h, and reuses its memory.
func decodeHistogram(h *dto.Histogram, b []byte) bool {
	if h.StartTimestamp != nil {
		h.StartTimestamp.Reset()
	}

	*h = dto.Histogram{
		Bucket:         h.Bucket[:0],
		Exemplars:      h.Exemplars[:0],
		StartTimestamp: h.StartTimestamp,
		PositiveSpan:   h.PositiveSpan[:0],
		PositiveDelta:  h.PositiveDelta[:0],
		NegativeSpan:   h.NegativeSpan[:0],
		NegativeDelta:  h.NegativeDelta[:0],
	}
	return h.Unmarshal(decodeUsualFields(h, b)) == nil
}

// decodeUsualFields decodes the leading fields that most native histograms consist of, faster than
// the generated decoder. It returns the other fields.
func decodeUsualFields(h *dto.Histogram, b []byte) (rest []byte) {
	for len(b) > 0 {
		if b[0] == positiveDeltaTag {
			h.PositiveDelta, b = appendDeltas(h.PositiveDelta, b)
		}

		var first, second uint64
		tag, content, rest := protofield.Next(b)
		switch {
		case tag == 1<<3|protofield.Varint:
			h.SampleCount = protofield.Uint(content)
		case tag == 2<<3|protofield.Fixed64:
			h.SampleSum = protofield.Float(content)
		case tag == 5<<3|protofield.Varint:
			h.Schema = decodeSigned(protofield.Uint(content))
		case tag == 6<<3|protofield.Fixed64:
			h.ZeroThreshold = protofield.Float(content)
		case tag == 7<<3|protofield.Varint:
			h.ZeroCount = protofield.Uint(content)
		case tag == 12<<3|protofield.Bytes && readTwoVarints(content, &first, &second):
			h.PositiveSpan = append(h.PositiveSpan, dto.BucketSpan{Offset: decodeSigned(first), Length: uint32(second)})
		default:
			return b
		}
		b = rest
	}
	return nil
}

func decodeSigned(v uint64) int32 { return int32(protowire.DecodeZigZag(v & math.MaxUint32)) }

const positiveDeltaTag = 13<<3 | protofield.Varint

// appendDeltas decodes the bucket deltas at the start of b. One- and two-byte deltas alternate
// unpredictably, so they share a branchless path.
func appendDeltas(list []int64, b []byte) (_ []int64, rest []byte) {
	for len(b) > 2 && b[0] == positiveDeltaTag {
		more := uint64(b[1] >> 7)
		v := uint64(b[1]&0x7F) | more*uint64(b[2])<<7
		n := 1 + int(more)
		if b[1]&b[2] >= 0x80 { // three bytes or more
			v, n = binary.Uvarint(b[1:])
			if n <= 0 {
				break
			}
		}

		list = append(list, protowire.DecodeZigZag(v))
		b = b[1+n:]
	}
	return list, b
}

func (m *metric) addClassic(h *dto.Histogram) {
	m.addTotals(h.SampleCount, h.SampleSum)

	// The loop ends at the first bucket for +Inf, so this one counts only if the page has none.
	h.Bucket = append(h.Bucket, dto.Bucket{UpperBound: math.Inf(1), CumulativeCount: h.SampleCount})
	for i := range h.Bucket {
		b := &h.Bucket[i]
		m.samples = append(m.samples, sample{
			suffix:    "_bucket",
			kind:      bucketBound,
			bound:     b.UpperBound,
			value:     cmp.Or(b.CumulativeCountFloat, float64(b.CumulativeCount)),
			exemplars: m.listExemplar(b.Exemplar),
		})
		if math.IsInf(b.UpperBound, 1) {
			break
		}
	}
}

func (p *Parser) addNative(from *dto.Histogram) bool {
	if countBuckets(from.PositiveSpan) != len(from.PositiveDelta) ||
		countBuckets(from.NegativeSpan) != len(from.NegativeDelta) {
		return false
	}

	if p.used == len(p.histograms) {
		p.histograms = append(p.histograms, new(histogram.Histogram))
	}
	h := p.histograms[p.used]
	p.used++

	*h = histogram.Histogram{
		Schema:          from.Schema,
		Count:           from.SampleCount,
		Sum:             from.SampleSum,
		ZeroThreshold:   from.ZeroThreshold,
		ZeroCount:       from.ZeroCount,
		PositiveSpans:   appendSpans(h.PositiveSpans[:0], from.PositiveSpan),
		PositiveBuckets: append(h.PositiveBuckets[:0], from.PositiveDelta...),
		NegativeSpans:   appendSpans(h.NegativeSpans[:0], from.NegativeSpan),
		NegativeBuckets: append(h.NegativeBuckets[:0], from.NegativeDelta...),
	}
	if p.family.kind == dto.MetricType_GAUGE_HISTOGRAM {
		h.CounterResetHint = histogram.GaugeType
	}
	if !isCompact(h.PositiveSpans, h.PositiveBuckets) || !isCompact(h.NegativeSpans, h.NegativeBuckets) {
		h.Compact(0)
	}

	p.metric.samples = append(p.metric.samples, sample{kind: noBound, native: h, exemplars: listNativeExemplars(from)})
	return true
}

// isCompact reports whether there are no empty buckets, and no empty or adjacent spans.
func isCompact(spans []histogram.Span, deltas []int64) bool {
	var count int64
	for _, delta := range deltas {
		count += delta
		if count == 0 {
			return false
		}
	}

	for i, s := range spans {
		isAdjacent := i > 0 && s.Offset <= 0
		if s.Length == 0 || isAdjacent {
			return false
		}
	}
	return true
}

// listNativeExemplars returns the exemplars of h that have a timestamp. It falls back to the
// classic buckets if h has no exemplars of its own.
func listNativeExemplars(h *dto.Histogram) []*dto.Exemplar {
	if len(h.Exemplars) == 0 {
		for i := range h.Bucket {
			h.Exemplars = append(h.Exemplars, h.Bucket[i].Exemplar)
		}
	}
	return slices.DeleteFunc(h.Exemplars, func(e *dto.Exemplar) bool { return e.GetTimestamp() == nil })
}

func countBuckets(spans []dto.BucketSpan) (n int) {
	for _, s := range spans {
		n += int(s.Length)
	}
	return n
}

func appendSpans(to []histogram.Span, from []dto.BucketSpan) []histogram.Span {
	for _, s := range from {
		to = append(to, histogram.Span{Offset: s.Offset, Length: s.Length})
	}
	return to
}
