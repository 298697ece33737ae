package wire

import (
	"bytes"
	"fmt"
	"math"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/base/protofield"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/telemetry"
)

// A Series is one TimeSeries of a split request, usually one sample with its labels.
type Series struct {
	Kind    uint8  // of the request
	encoded []byte // with its tag
	strs    []string
}

// Cut splits a snappy-compressed request into its series. A metadata request has none.
func Cut(kind uint8, body []byte) ([]Series, error) {
	request, err := s2.Decode(nil, body)
	if err != nil {
		return nil, fmt.Errorf("decode record: %w", err)
	}
	sym, series, err := splitRequest(request, kind)
	if err != nil {
		return nil, err
	}

	strs, err := parseSymbols(sym)
	list := make([]Series, len(series))
	for i, encoded := range series {
		list[i] = Series{Kind: kind, encoded: encoded, strs: strs}
	}
	return list, err
}

// splitRequest splits a write request into the encoded symbols and the encoded series, including
// their tags.
func splitRequest(request []byte, kind uint8) (sym []byte, series [][]byte, err error) {
	field := protowire.Number(1)
	if kind == KindWrite2 {
		field = 5
	}

	for len(request) > 0 {
		num, _, n := protowire.ConsumeField(request)
		if n < 0 {
			return nil, nil, fmt.Errorf("decode record: %w", protowire.ParseError(n))
		}

		switch {
		case num == field:
			series = append(series, request[:n:n])
		case num == 4 && kind == KindWrite2:
			sym = append(sym, request[:n]...)
		}
		request = request[n:]
	}
	return sym, series, nil
}

// Join is the inverse of Cut. It returns a queue record with all series of list, in the version of
// the last one.
func Join(list []Series) queue.Record {
	r := queue.Record{Kind: list[len(list)-1].Kind, MinTime: math.MaxInt64, MaxTime: math.MinInt64}
	var sum Counts
	var series []byte
	sym := newPlainSymbols()

	for _, s := range list {
		series = sym.appendAs(r.Kind, series, s)
		sum = sum.Plus(s.Counts())
		t := s.Newest()
		r.MinTime = min(r.MinTime, t)
		r.MaxTime = max(r.MaxTime, t)
	}
	if r.Kind == KindWrite2 {
		series = append(sym.encoded, series...)
	}

	r.Items = uint32(sum.Samples + sum.Histograms)
	r.Payload = append(appendCounts(nil, sum), s2.EncodeSnappy(nil, series)...)
	return r
}

// eachField calls f for each field of the message that the field b contains. value is the content
// of a length-delimited field, or the raw bytes of any other. Iteration stops at malformed data.
func eachField(b []byte, f func(num protowire.Number, value []byte)) {
	_, _, head := protowire.ConsumeTag(b)
	if head < 0 {
		return
	}

	msg, n := protowire.ConsumeBytes(b[head:])
	for n >= 0 && len(msg) > 0 {
		num, typ, head := protowire.ConsumeTag(msg)
		if head < 0 {
			return
		}
		size := protowire.ConsumeFieldValue(num, typ, msg[head:])
		if size < 0 {
			return
		}

		value := msg[head : head+size]
		if typ == protowire.BytesType {
			value, _ = protowire.ConsumeBytes(value)
		}
		f(num, value)
		msg = msg[head+size:]
	}
}

// fieldNumbers returns the field numbers of samples, histograms and exemplars in a TimeSeries.
func fieldNumbers(kind uint8) (samples, histograms, exemplars protowire.Number) {
	if kind == KindWrite2 {
		return 2, 3, 4
	}
	return 2, 4, 3
}

// Counts returns the number of items of each type in s.
func (s Series) Counts() (c Counts) {
	samples, histograms, exemplars := fieldNumbers(s.Kind)
	eachField(s.encoded, func(num protowire.Number, _ []byte) {
		switch num {
		case samples:
			c.Samples++
		case histograms:
			c.Histograms++
		case exemplars:
			c.Exemplars++
		}
	})
	return c
}

// Newest returns the time of the newest value, in Unix ms.
func (s Series) Newest() int64 {
	samples, histograms, exemplars := fieldNumbers(s.Kind)
	newest := int64(math.MinInt64)
	eachField(s.encoded, func(num protowire.Number, value []byte) {
		field := protowire.Number(0)
		switch num {
		case samples:
			field = 2
		case exemplars:
			field = 3
		case histograms:
			field = 15
		default:
			return
		}
		newest = max(newest, readVarintField(value, field))
	})
	return newest
}

// IsStale reports whether the last float sample of s is a staleness marker.
func (s Series) IsStale() (isStale bool) {
	marker := appendDouble([]byte{makeTag(1, wireFixed)}, math.Float64frombits(value.StaleNaN))
	samples, _, _ := fieldNumbers(s.Kind)

	eachField(s.encoded, func(num protowire.Number, sample []byte) {
		if num == samples {
			isStale = bytes.Contains(sample, marker)
		}
	})
	return isStale
}

// readVarintField returns the value of an integer field of msg, or 0 if it is absent.
func readVarintField(msg []byte, field protowire.Number) (t int64) {
	for len(msg) > 0 {
		num, typ, n := protowire.ConsumeField(msg)
		if n < 0 {
			return t
		}

		if num == field && typ == protowire.VarintType {
			_, _, head := protowire.ConsumeTag(msg)
			v, _ := protowire.ConsumeVarint(msg[head:])
			t = int64(v)
		}
		msg = msg[n:]
	}
	return t
}

// exemplarKeyMask gives exemplars a different Key from their series, because receivers reject them
// for different reasons.
const exemplarKeyMask = 0x9E3779B97F4A7C15

// Key returns a hash that identifies the series across requests.
func (s Series) Key() uint64 {
	key := xxhash.Sum64(s.encodeLabels())
	if s.Kind == KindWrite1 && s.Counts() == (Counts{Exemplars: 1}) {
		key ^= exemplarKeyMask
	}
	return key
}

// Target returns a nonzero hash of the job and instance labels, and the metric name.
func (s Series) Target() (target uint64, name []byte) {
	for list := s.encodeLabels(); len(list) > 0; {
		_, _, n := protowire.ConsumeField(list)
		if n < 0 {
			break
		}
		label := list[:n]
		list = list[n:]

		var pair [2][]byte
		eachField(label, func(num protowire.Number, text []byte) { pair[(num-1)&1] = text })
		switch string(pair[0]) {
		case "job", "instance":
			target ^= xxhash.Sum64(label)
		case "__name__":
			name = pair[1]
		}
	}
	return target | 1, name
}

// encodeLabels returns the labels as 1.0 encodes them, one message after the other.
func (s Series) encodeLabels() (out []byte) {
	eachField(s.encoded, func(num protowire.Number, value []byte) {
		switch {
		case num != 1:
		case s.Kind == KindWrite2:
			out, _ = appendLabels1(out, value, s.strs)
		default:
			out = appendMessage(out, 1, value)
		}
	})
	return out
}

// String returns the labels in PromQL notation.
func (s Series) String() string {
	var b []byte
	for list := s.encodeLabels(); len(list) > 0; {
		_, _, n := protowire.ConsumeField(list)
		if n < 0 {
			break
		}

		var pair [2]string
		eachField(list[:n], func(num protowire.Number, v []byte) { pair[(num-1)&1] = string(v) })
		if len(b) > 0 {
			b = append(b, ',')
		}
		b = fmt.Appendf(b, "%s=%q", pair[0], pair[1])
		list = list[n:]
	}
	return "{" + string(b) + "}"
}

// FindLabel returns the value of a label, or "".
func (s Series) FindLabel(name string) string {
	_, list, _ := protofield.Next(s.encoded)
	if s.Kind == KindWrite2 {
		list = s.encodeLabels()
	}

	for tag, label := range protofield.All(list) {
		_, key, rest := protofield.Next(label)
		if tag == labelTag1 && string(key) == name {
			_, value, _ := protofield.Next(rest)
			return string(value)
		}
	}
	return ""
}

// HashLabels returns the Series.Key of the samples with the given labels.
func HashLabels(lset telemetry.Labels) uint64 {
	var buffer [512]byte
	b := buffer[:0]

	lset.Range(func(l labels.Label) {
		size := 2 + protowire.SizeBytes(len(l.Name)) + protowire.SizeBytes(len(l.Value))
		b = appendVarint(append(b, labelTag1), uint64(size))
		b = protowire.AppendString(append(b, makeTag(1, wireBytes)), l.Name)
		b = protowire.AppendString(append(b, makeTag(2, wireBytes)), l.Value)
	})
	return xxhash.Sum64(b)
}
