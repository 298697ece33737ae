package protopage

import (
	"bytes"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/internal/protofield"
)

type pair struct{ name, value []byte }

var (
	nameLabel     = []byte(model.MetricNameLabel)
	bucketLabel   = []byte(model.BucketLabel)
	quantileLabel = []byte(model.QuantileLabel)
)

const maxBounds = 4096

// A series has the labels of the current sample.
type series struct {
	pairs   []pair // sorted; with the name, and for histograms and summaries the bound
	name    int    // index in pairs
	bound   int    // the same; negative: none
	text    []byte
	encoded []byte // labels that are in text and not yet in pairs
	builder labels.ScratchBuilder
	bounds  map[uint64][]byte // formatted, by their bits
}

func (s *series) reset() {
	s.encoded = nil

	s.pairs, s.name, s.bound = append(s.pairs[:0], pair{name: nameLabel}), 0, -1
}

// formatSorted is a shortcut for a metric with one sample, whose labels come first, in order and
// with short texts. It sets the text, and returns the fields after the labels, or all.
func (s *series) formatSorted(family, metric []byte) (rest []byte) {
	text, previous := append(s.text[:0], family...), nameLabel
	for rest = metric; len(rest) > 6 && rest[0] == labelTag; {
		nameEnd, end := 4+int(rest[3]), 2+int(rest[1])
		if rest[1] >= 0x80 || rest[2] != labelTag || nameEnd == 4 || nameEnd+2 > end || end > len(rest) ||
			rest[nameEnd] != 2<<3|protofield.Bytes || int(rest[nameEnd+1]) != end-nameEnd-2 {
			return metric
		}
		name := rest[4:nameEnd]
		if previous[0] >= name[0] && bytes.Compare(previous, name) >= 0 {
			return metric
		}
		text = append(append(text, model.SeparatorByte), name...)
		text = append(append(text, model.SeparatorByte), rest[nameEnd+2:end]...)
		previous, rest = name, rest[end:]
	}
	s.text, s.encoded, s.pairs[0].value = text, metric[:len(metric)-len(rest)], family
	return rest
}

const labelTag = 1<<3 | protofield.Bytes

// addLabel adds an encoded LabelPair.
func (s *series) addLabel(b []byte) bool {
	tag, name, b := protofield.Next(b)
	if tag != 1<<3|protofield.Bytes || len(name) == 0 {
		return false
	}
	var value []byte
	if len(b) > 0 {
		if tag, value, b = protofield.Next(b); tag != 2<<3|protofield.Bytes || len(b) > 0 {
			return false
		}
	}
	return s.insertPair(pair{name, value}) >= 0
}

// maxPairs bounds the time for sorting by insertion.
const maxPairs = 256

// insertPair returns the index of the new pair, or -1 if its name exists.
func (s *series) insertPair(p pair) int {
	if n := len(s.pairs); s.pairs[n-1].name[0] < p.name[0] || bytes.Compare(s.pairs[n-1].name, p.name) < 0 {
		s.pairs = append(s.pairs, p)
		return n
	}
	i, exists := slices.BinarySearchFunc(s.pairs, p, func(a, b pair) int { return bytes.Compare(a.name, b.name) })
	if exists || len(s.pairs) >= maxPairs {
		return -1
	}
	if s.pairs = slices.Insert(s.pairs, i, p); i <= s.name {
		s.name++
	}
	return i
}

// addBound adds the label le or quantile after all others.
func (s *series) addBound(name []byte) bool {
	s.bound = s.insertPair(pair{name: name})
	return s.bound >= 0
}

func (s *series) formatBound(bound float64) []byte {
	text, ok := s.bounds[math.Float64bits(bound)]
	if !ok {
		if s.bounds == nil || len(s.bounds) >= maxBounds {
			s.bounds = map[uint64][]byte{}
		}
		text = []byte(labels.FormatOpenMetricsFloat(bound))
		s.bounds[math.Float64bits(bound)] = text
	}
	return text
}

// formatText completes the pairs for a sample, and joins them as Prometheus' parser does.
func (s *series) formatText(family []byte, of *sample) {
	if s.encoded != nil {
		return
	}
	b := s.text[:0]
	for i := range s.pairs {
		p := &s.pairs[i]
		switch i {
		case s.name:
			start := len(b)
			b = append(append(b, family...), of.suffix...)
			p.value = b[start:]
			continue
		case s.bound:
			if p.value = of.bound; p.value == nil {
				continue
			}
		}
		b = append(append(b, model.SeparatorByte), p.name...)
		b = append(append(b, model.SeparatorByte), p.value...)
	}
	s.text = b
}

// buildLabels returns no labels if one is not valid UTF-8.
func (s *series) buildLabels() labels.Labels {
	for _, label := range protofield.All(s.encoded) {
		s.addLabel(label)
	}
	s.encoded = nil
	s.builder.Reset()
	for i, p := range s.pairs {
		if !utf8.Valid(p.name) || !utf8.Valid(p.value) {
			return labels.EmptyLabels()
		}
		if i != s.bound || p.value != nil {
			s.builder.Add(string(p.name), string(p.value))
		}
	}
	return s.builder.Labels()
}
