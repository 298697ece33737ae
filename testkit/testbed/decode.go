package testbed

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/prometheus/prometheus/model/value"
)

// errMalformed means that a request is not a protobuf message of the expected type.
var errMalformed = errors.New("read a remote write request: malformed protobuf")

// A series is one entry of a remote write request of either version. It is reused for the next
// entry, so callers must not retain any part of it.
type series struct {
	labels     [][2][]byte // name, value
	points     []Point
	histograms int
	exemplars  int
}

// A Point is one sample as it arrived.
type Point struct {
	T         int64 // Unix ms
	V         float64
	Histogram bool // V is the sum of a native histogram
}

// Stale reports whether p is a staleness marker.
func (p Point) Stale() bool { return value.IsStaleNaN(p.V) }

// labelValue returns the value of the named label, or nil.
func (s *series) labelValue(name string) []byte {
	for _, l := range s.labels {
		if string(l[0]) == name {
			return l[1]
		}
	}
	return nil
}

func (s *series) reset() {
	*s = series{labels: s.labels[:0], points: s.points[:0]}
}

// A field is one field of a protobuf message. num holds varint and fixed-size values, and bytes
// holds length-delimited values.
type field struct {
	id    int
	num   uint64
	bytes []byte
}

// forEachField calls visit for every field of msg.
func forEachField(msg []byte, visit func(field) error) error {
	for len(msg) > 0 {
		tag, n := binary.Uvarint(msg)
		if n <= 0 {
			return errMalformed
		}
		msg = msg[n:]

		f, size := readField(field{id: int(tag >> 3)}, tag&7, msg)
		if size < 0 {
			return errMalformed
		}
		msg = msg[size:]

		if err := visit(f); err != nil {
			return err
		}
	}
	return nil
}

// readField fills f from the start of msg and returns the number of bytes consumed, or -1.
func readField(f field, wireType uint64, msg []byte) (field, int) {
	switch {
	case wireType == 0:
		var n int
		f.num, n = binary.Uvarint(msg)
		if n > 0 {
			return f, n
		}
	case wireType == 1 && len(msg) >= 8:
		f.num = binary.LittleEndian.Uint64(msg)
		return f, 8
	case wireType == 5 && len(msg) >= 4:
		f.num = uint64(binary.LittleEndian.Uint32(msg))
		return f, 4
	case wireType == 2:
		size, n := binary.Uvarint(msg)
		if n > 0 && size <= uint64(len(msg)-n) {
			f.bytes = msg[n : n+int(size)]
			return f, n + int(size)
		}
	}
	return f, -1
}

// decodeV1 calls visit for every series of a prometheus.WriteRequest and
// returns the number of metadata entries.
//
//	WriteRequest {1 TimeSeries, 3 MetricMetadata}
//	TimeSeries   {1 Label {1 name, 2 value}, 2 Sample {1 value, 2 timestamp}, 3 Exemplar, 4 Histogram}
func decodeV1(msg []byte, visit func(*series) error) (metadata int, err error) {
	s := &series{}
	err = forEachField(msg, func(f field) error {
		switch f.id {
		case 1:
			s.reset()
			if err := forEachField(f.bytes, s.decodeFieldV1); err != nil {
				return err
			}
			return visit(s)
		case 3:
			metadata++
		}
		return nil
	})
	return metadata, err
}

func (s *series) decodeFieldV1(f field) error {
	switch f.id {
	case 1:
		var pair [2][]byte
		err := forEachField(f.bytes, func(f field) error {
			if f.id == 1 || f.id == 2 {
				pair[f.id-1] = f.bytes
			}
			return nil
		})
		s.labels = append(s.labels, pair)
		return err
	case 2:
		return s.decodeSample(f.bytes)
	case 3:
		s.exemplars++
	case 4:
		return s.decodeHistogram(f.bytes)
	}
	return nil
}

// decodeV2 calls visit for every series of an io.prometheus.write.v2.Request.
// Labels are references into the table of symbols, which comes first.
//
//	Request    {4 symbols, 5 TimeSeries}
//	TimeSeries {1 labels_refs, 2 Sample {1 value, 2 timestamp}, 3 Histogram, 4 Exemplar, 5 Metadata}
func decodeV2(msg []byte, visit func(*series) error) (metadata int, err error) {
	s := &series{}
	var symbols [][]byte
	err = forEachField(msg, func(f field) error {
		switch f.id {
		case 4:
			symbols = append(symbols, f.bytes)
		case 5:
			s.reset()
			decodeField := func(f field) error { return s.decodeFieldV2(f, symbols, &metadata) }
			if err := forEachField(f.bytes, decodeField); err != nil {
				return err
			}
			return visit(s)
		}
		return nil
	})
	return metadata, err
}

func (s *series) decodeFieldV2(f field, symbols [][]byte, metadata *int) error {
	switch f.id {
	case 1:
		return s.decodeLabelRefs(f.bytes, symbols)
	case 2:
		return s.decodeSample(f.bytes)
	case 3:
		return s.decodeHistogram(f.bytes)
	case 4:
		s.exemplars++
	case 5:
		if len(f.bytes) > 0 {
			*metadata++
		}
	}
	return nil
}

// decodeLabelRefs resolves packed pairs of symbol references and appends the labels.
func (s *series) decodeLabelRefs(refs []byte, symbols [][]byte) error {
	var pair [2][]byte
	for i := 0; len(refs) > 0; i++ {
		ref, n := binary.Uvarint(refs)
		if n <= 0 || ref >= uint64(len(symbols)) {
			return errMalformed
		}
		refs = refs[n:]

		pair[i%2] = symbols[ref]
		if i%2 == 1 {
			s.labels = append(s.labels, pair)
		}
	}
	return nil
}

func (s *series) decodeSample(msg []byte) error {
	var p Point
	err := forEachField(msg, func(f field) error {
		switch f.id {
		case 1:
			p.V = math.Float64frombits(f.num)
		case 2:
			p.T = int64(f.num)
		}
		return nil
	})
	s.points = append(s.points, p)
	return err
}

// decodeHistogram reads the sum and the time of a native histogram, which both
// versions encode alike.
func (s *series) decodeHistogram(msg []byte) error {
	p := Point{Histogram: true}
	err := forEachField(msg, func(f field) error {
		switch f.id {
		case 3:
			p.V = math.Float64frombits(f.num)
		case 15:
			p.T = int64(f.num)
		}
		return nil
	})
	s.points = append(s.points, p)
	s.histograms++
	return err
}
