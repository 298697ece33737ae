package scrapecache

import (
	"bytes"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/base/protofield"
	"github.com/divvy-collector/divvy/metrics/exposition"
)

// Prometheus' parsers have no limits, so a page is measured before they get it.

const (
	// maxElements bounds the labels, buckets, quantiles, spans and exemplars of one metric together,
	// for some of which the parsers take quadratic time. It also bounds a run of empty families, for
	// each of which the parser calls itself.
	maxElements = exposition.MaxLabels

	// textFactor is the memory for each byte of the longest text, which an error quotes twice.
	textFactor = 16

	// positionBytes is the memory for the position of a metric in its family, in a growing slice.
	positionBytes = 48

	// copyFactor is the memory for each byte that is collected in a growing slice, as unknown fields are.
	copyFactor = 3
)

var (
	errManyElements  = fmt.Errorf("a metric has more than %d labels, buckets, quantiles, spans and exemplars", maxElements)
	errEmptyFamilies = fmt.Errorf("more than %d metric families in a row are empty", maxElements)
	errLongField     = fmt.Errorf("a metric, or the name or help of its family, is longer than %d MiB", exposition.MaxLineBytes>>20)
	errMalformed     = errors.New("a metric family has a malformed protobuf field")
)

// measureText returns the memory that parsing a page of lines takes. It measures from each newline, even
// in a quoted string, so it does not depend on where the parser ends a line.
func measureText(body []byte, meter *costMeter) (int, error) {
	longest := 0
	for rest, number := body, 1; len(rest) > 0; number++ {
		size, err := exposition.MeasureLine(rest)
		if err != nil {
			return 0, fmt.Errorf("line %d: %w", number, err)
		}
		if err := meter.countWork(size); err != nil {
			return 0, err
		}

		longest = max(longest, size)
		_, rest, _ = bytes.Cut(rest, []byte{'\n'})
	}
	return textFactor * longest, nil
}

// A messageType describes a message within a Metric.
type messageType struct {
	lastField  uint64                  // later ones are unknown
	batchBytes int                     // that it takes until the batch is appended
	fields     map[uint64]*messageType // the messages in it, by number
}

var (
	// Label pairs and timestamps have two fields, like quantiles and spans.
	pairType     = &messageType{lastField: 2}
	spanType     = &messageType{lastField: 2, batchBytes: 8}
	valueType    = &messageType{lastField: 1}
	exemplarType = &messageType{lastField: 3, batchBytes: 128, fields: map[uint64]*messageType{1: pairType, 3: pairType}}
	counterType  = &messageType{lastField: 3, fields: map[uint64]*messageType{2: exemplarType, 3: pairType}}
	summaryType  = &messageType{lastField: 4, fields: map[uint64]*messageType{3: pairType, 4: pairType}}
	bucketType   = &messageType{lastField: 4, fields: map[uint64]*messageType{3: exemplarType}}

	histogramType = &messageType{lastField: 16, batchBytes: 256, fields: map[uint64]*messageType{
		3: bucketType, 9: spanType, 12: spanType, 15: pairType, 16: exemplarType,
	}}
	metricType = &messageType{lastField: 7, fields: map[uint64]*messageType{
		1: pairType, 2: valueType, 3: counterType, 4: summaryType, 5: valueType, 7: histogramType,
	}}
)

// A protobufSize is the measure of a protobuf page.
type protobufSize struct {
	keptBytes    int // until the end of the page
	longestField int // of a family
	mostMetrics  int // in a family
	elements     int // of the current metric
}

// measureProtobuf returns the memory that parsing a protobuf page takes, besides that for its series.
func measureProtobuf(body []byte, meter *costMeter) (int, error) {
	var s protobufSize
	emptyFamilies := 0
	for len(body) > 0 {
		family, size := protowire.ConsumeBytes(body)
		if size < 0 {
			break // the parser reports it
		}
		body = body[size:]

		metrics, err := s.addFamily(family, meter)
		if err != nil {
			return 0, err
		}
		s.mostMetrics = max(s.mostMetrics, metrics)

		emptyFamilies++
		if metrics > 0 {
			emptyFamilies = 0
		}
		if emptyFamilies > maxElements {
			return 0, errEmptyFamilies
		}
	}
	return s.keptBytes + textFactor*s.longestField + positionBytes*s.mostMetrics, nil
}

// addFamily measures a MetricFamily, and returns the number of its metrics.
func (s *protobufSize) addFamily(family []byte, meter *costMeter) (metrics int, err error) {
	for tag, content := range protofield.All(family) {
		s.longestField = max(s.longestField, len(content))
		switch {
		case tag == 0:
			err = errMalformed
		case len(content) > exposition.MaxLineBytes:
			err = errLongField
		case tag == metricTag:
			metrics++
			s.elements = 0
			err = s.addMessage(content, metricType)
		default: // see readHistograms
			s.addCopy(tag, content)
		}

		if err == nil {
			err = meter.countWork(len(content))
		}
		if err != nil {
			return 0, err
		}
	}
	return metrics, nil
}

// addMessage measures a part of the current metric. No type contains itself, which bounds the recursion.
func (s *protobufSize) addMessage(message []byte, t *messageType) error {
	s.keptBytes += t.batchBytes
	for tag, content := range protofield.All(message) {
		number := tag >> 3
		switch {
		case tag == 0:
			return errMalformed
		case number > t.lastField:
			s.addCopy(tag, content)
		case tag&7 == protofield.Bytes && t.fields[number] != nil:
			s.elements++
			if err := s.addMessage(content, t.fields[number]); err != nil {
				return err
			}
		case t == histogramType:
			buckets := countNativeBuckets(number, content)
			s.elements += buckets
			s.keptBytes += 8 * buckets
		}

		if s.elements > maxElements {
			return errManyElements
		}
	}
	return nil
}

// addCopy counts a field that is copied.
func (s *protobufSize) addCopy(tag uint64, content []byte) {
	s.keptBytes += copyFactor * (protowire.SizeVarint(tag) + protowire.SizeBytes(len(content)))
}

// countNativeBuckets returns the number of buckets in a field of a Histogram, which may be packed.
func countNativeBuckets(number uint64, content []byte) (n int) {
	switch number {
	case 10, 13: // varints
		for _, b := range content {
			if b < 0x80 {
				n++
			}
		}
	case 11, 14: // doubles
		n = len(content) / 8
	}
	return n
}
