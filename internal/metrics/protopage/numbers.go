package protopage

import (
	"encoding/binary"

	dto "github.com/prometheus/prometheus/prompb/io/prometheus/client"

	"github.com/divvy-collector/divvy/internal/base/protofield"
)

// ReadNumbers is a faster Next for counters, gauges and untyped metrics without timestamps and
// exemplars. It passes the next samples of the family to accept, without their start timestamps.
// It stops before the first sample that has another form or is not accepted.
func (p *Parser) ReadNumbers(accept func(key []byte, value float64) bool) {
	f := &p.family
	isCounter := f.kind == dto.MetricType_COUNTER
	isNumber := isCounter || f.kind == dto.MetricType_GAUGE || f.kind == dto.MetricType_UNTYPED
	if p.unusual || len(f.metadata) > 0 || !isNumber {
		return
	}

	const valueEnd = 11 // of tag, length, tag and double
	valueTag := byte(valueFields[f.kind]<<3 | protofield.Bytes)
	key := append(p.key[:len(f.name)], byte(noBound))
	for {
		tag, metric, rest := protofield.Next(f.rest)
		labels, b := cutLabels(metric)
		if tag != metricTag || len(b) < valueEnd {
			break
		}

		// The only field after the labels is the value's message, which begins with the number.
		if b[0] != valueTag || int(b[1]) != len(b)-2 || b[2] != 1<<3|protofield.Fixed64 {
			break
		}
		// Only a counter's start timestamp may follow the number.
		if len(b) > valueEnd && !(isCounter && isStartField(b[valueEnd:])) {
			break
		}

		key = append(key[:len(f.name)+1], labels...)
		if !accept(key, protofield.Float(b[3:])) {
			break
		}
		f.rest = rest
	}
	p.key = key
}

// isStartField reports whether b is a counter's start timestamp between the years 1979 and 3058.
func isStartField(b []byte) bool {
	const (
		mask    = 0x8080808080FF00FF // two tags, and the continuation bits of the seconds
		pattern = 0x0080808080080000 | 3<<3 | protofield.Bytes
	)
	if len(b) < 8 || int(b[1]) != len(b)-2 || binary.LittleEndian.Uint64(b)&mask != pattern {
		return false
	}
	if len(b) == 8 {
		return true
	}

	_, n := binary.Uvarint(b[9:])
	return b[8] == 2<<3|protofield.Varint && n > 0 && 9+n == len(b)
}
