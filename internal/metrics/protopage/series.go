package protopage

import (
	"encoding/binary"
	"math"
	"unicode/utf8"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/internal/base/protofield"
)

// A key identifies a series without decoding its labels:
//
//	| name | boundKind | bound, 8 bytes or none | labels as on the page |

// A boundKind selects the label that has the bound of a sample. Its values do not occur in UTF-8.
type boundKind byte

const (
	noBound boundKind = 0xFC + iota
	bucketBound
	quantileBound
)

// appendKey appends the key of a sample to the name of its family.
func appendKey(name []byte, s *sample, encodedLabels []byte) []byte {
	key := append(append(name, s.suffix...), byte(s.kind))
	if s.kind != noBound {
		key = binary.LittleEndian.AppendUint64(key, math.Float64bits(s.bound))
	}
	return append(key, encodedLabels...)
}

const labelTag = 1<<3 | protofield.Bytes

// cutLabels returns the labels with which a metric begins, and its other fields.
func cutLabels(metric []byte) (encoded, rest []byte) {
	end := 0
	for end+1 < len(metric) && metric[end] == labelTag {
		if size := int(metric[end+1]); size < 0x80 && end+2+size <= len(metric) {
			end += 2 + size
		} else if tag, _, rest := protofield.Next(metric[end:]); tag != 0 {
			end = len(metric) - len(rest)
		} else {
			break
		}
	}
	return metric[:end], metric[end:]
}

// buildLabels returns the labels of the current sample, or none if one is invalid or repeated.
func (p *Parser) buildLabels() labels.Labels {
	b := &p.builder
	s := p.sample
	b.Reset()
	b.Add(model.MetricNameLabel, string(p.family.name)+s.suffix)

	for _, pair := range protofield.All(p.metric.labels) {
		name, value, ok := readLabel(pair)
		if !ok {
			return labels.EmptyLabels()
		}
		b.Add(string(name), string(value))
	}

	switch s.kind {
	case bucketBound:
		b.Add(model.BucketLabel, labels.FormatOpenMetricsFloat(s.bound))
	case quantileBound:
		b.Add(model.QuantileLabel, labels.FormatOpenMetricsFloat(s.bound))
	}

	b.Sort()
	if _, isRepeated := b.Labels().HasDuplicateLabelNames(); isRepeated {
		return labels.EmptyLabels()
	}
	return b.Labels()
}

func readLabel(b []byte) (name, value []byte, ok bool) {
	tag, name, b := protofield.Next(b)
	if tag != 1<<3|protofield.Bytes || len(name) == 0 {
		return nil, nil, false
	}

	if len(b) > 0 { // an empty value may be omitted
		tag, value, b = protofield.Next(b)
		if tag != 2<<3|protofield.Bytes || len(b) > 0 {
			return nil, nil, false
		}
	}
	return name, value, utf8.Valid(name) && utf8.Valid(value)
}
