package wire

import (
	"encoding/binary"

	"github.com/prometheus/prometheus/model/histogram"
)

// MaxHistogramBytes limits the encoded histogram of a sample. A sample is never divided, so it must fit into
// one request.
const MaxHistogramBytes = 256 << 10

// maxBucketIndex is beyond the bucket of any float in the finest schema.
const maxBucketIndex = 1 << 20

// AppendHistogram appends a native histogram:
//
//	reset hint: byte   schema: varint   zero threshold, zero count, count, sum: numbers
//	positive spans   positive buckets   negative spans   negative buckets   custom bounds
//
// Each list begins with its length. A span is a varint offset and a uvarint length.
func AppendHistogram(b []byte, h *histogram.FloatHistogram) []byte {
	b = append(b, byte(h.CounterResetHint))
	b = binary.AppendVarint(b, int64(h.Schema))
	for _, v := range []float64{h.ZeroThreshold, h.ZeroCount, h.Count, h.Sum} {
		b = AppendNumber(b, v)
	}

	b = appendNumbers(appendSpans(b, h.PositiveSpans), h.PositiveBuckets)
	b = appendNumbers(appendSpans(b, h.NegativeSpans), h.NegativeBuckets)
	return appendNumbers(b, h.CustomValues)
}

func appendSpans(b []byte, spans []histogram.Span) []byte {
	b = binary.AppendUvarint(b, uint64(len(spans)))
	for _, s := range spans {
		b = binary.AppendVarint(b, int64(s.Offset))
		b = binary.AppendUvarint(b, uint64(s.Length))
	}
	return b
}

func appendNumbers(b []byte, list []float64) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, v := range list {
		b = AppendNumber(b, v)
	}
	return b
}

// DecodeHistogram decodes the result of AppendHistogram. It rejects layouts with which the
// arithmetic of package histogram would panic or not end.
func DecodeHistogram(data []byte) (*histogram.FloatHistogram, error) {
	d := NewDecoder(data)
	h := &histogram.FloatHistogram{
		CounterResetHint: histogram.CounterResetHint(d.Byte()),
		Schema:           int32(d.Varint()),
		ZeroThreshold:    d.Number(),
		ZeroCount:        d.Number(),
		Count:            d.Number(),
		Sum:              d.Number(),
		PositiveSpans:    decodeSpans(&d),
		PositiveBuckets:  decodeNumbers(&d),
		NegativeSpans:    decodeSpans(&d),
		NegativeBuckets:  decodeNumbers(&d),
		CustomValues:     decodeNumbers(&d),
	}

	hasThreshold := h.ZeroThreshold >= 0 // false for NaN
	if d.Finish() != nil || !hasThreshold || h.Validate() != nil {
		return nil, ErrMalformed
	}
	return h.Compact(0), nil
}

// decodeSpans omits empty spans.
func decodeSpans(d *Decoder) (spans []histogram.Span) {
	var index, end int64   // of the next bucket, and after the last span in the result
	for range d.Count(2) { // a span has an offset and a length
		offset := d.Varint()
		length := d.Uvarint()
		isInRange := offset >= -maxBucketIndex && offset <= maxBucketIndex && length <= maxBucketIndex
		index += offset
		if !isInRange || index < -maxBucketIndex || index > maxBucketIndex {
			d.Fail()
			return nil
		}

		if length > 0 {
			spans = append(spans, histogram.Span{Offset: int32(index - end), Length: uint32(length)})
			index += int64(length)
			end = index
		}
	}
	return spans
}

func decodeNumbers(d *Decoder) []float64 {
	n := d.Count(1)
	if n == 0 {
		return nil
	}

	list := make([]float64, n)
	for i := range list {
		list[i] = d.Number()
	}
	return list
}
