package wire

import (
	"encoding/binary"
	"slices"
)

// A Segment is a sequence of samples of one shard. It is immutable. A sample omits the time and the
// source if they equal those of the previous one, as they do within a scrape:
//
//	flags  [varint: time − previous time]  [source: 8 bytes]  group: 8 bytes  [number | string]
//
// The string is a histogram. A withdrawal has no value.
type Segment struct {
	Count   int
	MinTime int64 // Unix ms, like all times of this package
	Data    []byte
}

// The flags of a sample.
const (
	hasTime = 1 << iota
	hasSource
	isHistogram
	isWithdrawal
)

// A Sample is one value of an input.
type Sample struct {
	Series
	T         int64
	V         float64 // may be a staleness marker, also for a native histogram
	Histogram []byte  // from AppendHistogram; nil for a float

	// IsWithdrawal says that no rule takes the input any more. Its further increases are in the raw
	// series, so its baseline is void.
	IsWithdrawal bool
}

// An Encoder builds segments. The zero value is empty.
type Encoder struct {
	data    []byte
	count   int
	minTime int64
	time    int64 // of the previous sample
	source  uint64
}

// Len returns the size of the open segment in bytes.
func (e *Encoder) Len() int { return len(e.data) }

// Add appends a sample.
func (e *Encoder) Add(s *Sample) {
	if e.count == 0 || s.T < e.minTime {
		e.minTime = s.T
	}
	e.count++

	start := len(e.data)
	b := append(e.data, 0)
	if s.T != e.time {
		b[start] |= hasTime
		b = binary.AppendVarint(b, s.T-e.time)
		e.time = s.T
	}
	if s.Source != e.source {
		b[start] |= hasSource
		b = binary.LittleEndian.AppendUint64(b, s.Source)
		e.source = s.Source
	}
	b = binary.LittleEndian.AppendUint64(b, uint64(s.Group))

	switch {
	case s.IsWithdrawal:
		b[start] |= isWithdrawal
	case s.Histogram != nil:
		b[start] |= isHistogram
		b = AppendString(b, s.Histogram)
	default:
		b = AppendNumber(b, s.V)
	}
	e.data = b
}

// Seal returns the open segment, and starts the next one.
func (e *Encoder) Seal() Segment {
	s := Segment{Count: e.count, MinTime: e.minTime, Data: slices.Clone(e.data)}
	*e = Encoder{data: e.data[:0]}
	return s
}

// A Reader reads the samples of a segment.
type Reader struct {
	Sample // the current one
	d      Decoder
}

// NewReader returns a Reader before the first sample.
func NewReader(s Segment) Reader { return Reader{d: NewDecoder(s.Data)} }

// Next advances to the next sample. It returns false at the end, and at malformed data.
func (r *Reader) Next() bool {
	d := &r.d
	if d.Len() == 0 {
		return false
	}

	flags := d.Byte()
	if flags&hasTime != 0 {
		r.T += d.Varint()
	}
	if flags&hasSource != 0 {
		r.Source = d.Uint64()
	}
	r.Group = GroupID(d.Uint64())

	r.V = 0
	r.Histogram = nil
	r.IsWithdrawal = flags&isWithdrawal != 0
	switch {
	case r.IsWithdrawal:
	case flags&isHistogram != 0:
		r.Histogram = d.Bytes()
	default:
		r.V = d.Number()
	}
	return !d.hasFailed
}
