package protopage

import (
	"encoding/binary"

	"github.com/prometheus/prometheus/model/histogram"
	dto "github.com/prometheus/prometheus/prompb/io/prometheus/client"

	"github.com/divvy-collector/divvy/internal/base/protofield"
)

// A metric is the decoded message Metric.
type metric struct {
	labels           []byte // still encoded
	samples          []sample
	exemplars        []*dto.Exemplar // of all samples
	timestamp, start int64
	summary          dto.Summary
	histogram        dto.Histogram
}

type sample struct {
	suffix    string
	kind      boundKind
	bound     float64
	value     float64
	native    *histogram.Histogram
	exemplars []*dto.Exemplar
}

// valueFields are the numbers of the fields that have the value, by the type of the family.
var valueFields = [...]uint64{
	dto.MetricType_GAUGE:           2,
	dto.MetricType_COUNTER:         3,
	dto.MetricType_SUMMARY:         4,
	dto.MetricType_UNTYPED:         5,
	dto.MetricType_HISTOGRAM:       7,
	dto.MetricType_GAUGE_HISTOGRAM: 7,
}

func (p *Parser) readMetric(b []byte) bool {
	m := &p.metric
	m.samples = m.samples[:0]
	m.exemplars = m.exemplars[:0]
	m.timestamp = 0
	m.start = 0
	p.next = 0

	kind := p.family.kind
	m.labels, b = cutLabels(b)
	var value []byte
	for tag, content := range protofield.All(b) {
		switch {
		case tag == valueFields[kind]<<3|protofield.Bytes && value == nil:
			value = content
		case tag == 6<<3|protofield.Varint:
			m.timestamp = int64(protofield.Uint(content))
		default:
			return false
		}
	}

	switch kind {
	case dto.MetricType_SUMMARY:
		return p.readSummary(value)
	case dto.MetricType_HISTOGRAM, dto.MetricType_GAUGE_HISTOGRAM:
		return p.readHistogram(value)
	case dto.MetricType_UNTYPED:
		return len(value) > 0 && m.readNumber(value, false) // Prometheus' parser would repeat the previous value
	}
	return m.readNumber(value, kind == dto.MetricType_COUNTER)
}

func (m *metric) readNumber(b []byte, isCounter bool) bool {
	s := sample{kind: noBound}
	var seconds, nanos uint64
	for tag, content := range protofield.All(b) {
		switch {
		case tag == 1<<3|protofield.Fixed64:
			s.value = protofield.Float(content)
		case tag == 2<<3|protofield.Bytes && isCounter && s.exemplars == nil:
			e := new(dto.Exemplar)
			s.exemplars = m.listExemplar(e)
			if e.Unmarshal(content) != nil {
				return false
			}
		case tag == 3<<3|protofield.Bytes && isCounter && readTwoVarints(content, &seconds, &nanos):
			m.start = convertTime(int64(seconds), int32(nanos))
		default:
			return false
		}
	}

	m.samples = append(m.samples, s)
	return true
}

// listExemplar returns a list with e, unless that is nil.
func (m *metric) listExemplar(e *dto.Exemplar) []*dto.Exemplar {
	if e == nil {
		return nil
	}
	m.exemplars = append(m.exemplars, e)
	return m.exemplars[len(m.exemplars)-1:]
}

// readTwoVarints reads a message such as Timestamp or BucketSpan.
func readTwoVarints(b []byte, first, second *uint64) bool {
	for len(b) > 0 {
		value, n := binary.Uvarint(b[1:])
		switch {
		case n > 0 && b[0] == 1<<3|protofield.Varint:
			*first = value
		case n > 0 && b[0] == 2<<3|protofield.Varint:
			*second = value
		default:
			return false
		}
		b = b[1+n:]
	}
	return true
}

func convertTime(seconds int64, nanos int32) int64 { return seconds*1000 + int64(nanos)/1e6 }

func (p *Parser) readSummary(b []byte) bool {
	m := &p.metric
	s := &m.summary
	*s = dto.Summary{Quantile: s.Quantile[:0]}
	if s.Unmarshal(b) != nil {
		return false
	}

	m.start = convertTime(s.StartTimestamp.GetSeconds(), s.StartTimestamp.GetNanos())
	m.addTotals(s.SampleCount, s.SampleSum)
	for _, q := range s.Quantile {
		m.samples = append(m.samples, sample{kind: quantileBound, bound: q.Quantile, value: q.Value})
	}
	return true
}

func (m *metric) addTotals(count uint64, sum float64) {
	m.samples = append(m.samples,
		sample{suffix: "_count", kind: noBound, value: float64(count)},
		sample{suffix: "_sum", kind: noBound, value: sum})
}
