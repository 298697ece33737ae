package wire

import (
	"encoding/binary"
	"slices"
)

// A Segment is a sequence of samples of one shard. A sample omits the time and the source
// if they equal those of the previous one, as they do within a scrape:
//
//	flags  [varint: time − previous time]  [source: 8 bytes]  group: 8 bytes  [float | string]
//
// The low bits of the flags are the size of the float. The string is a histogram. A withdrawal has
// no value. A Hint precedes its sample as a withdrawal with the negated hint as its time.
// Count and MinTime exclude it.
type Segment struct {
	Count   int
	MinTime int64 // Unix ms, like all times of this package
	Data    []byte

	IsReusable bool // nothing else refers to Data, so its queue may overwrite it once it is applied or delivered
}

// The flags of a sample.
const (
	hasTime = (FloatSizeMask + 1) << iota
	hasSource
	isHistogram
	isWithdrawal
)

// A Sample is one value of an input.
type Sample struct {
	Series
	T         int64
	V         float64 // may be a staleness marker, also for a native histogram
	Hint      Hint
	Histogram []byte // from AppendHistogram; nil for a float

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
	if s.Hint > 0 {
		e.addHint(s)
	}

	start := len(e.data)
	switch {
	case s.IsWithdrawal:
		e.AddFloat(s.Series, s.T, 0) // a zero has no bytes
		e.data[start] |= isWithdrawal
	case s.Histogram != nil:
		e.AddFloat(s.Series, s.T, 0)
		e.data[start] |= isHistogram
		e.data = AppendString(e.data, s.Histogram)
	default:
		e.AddFloat(s.Series, s.T, s.V)
	}
}

func (e *Encoder) addHint(s *Sample) {
	count, minTime := e.count, e.minTime
	e.Add(&Sample{Series: s.Series, T: -int64(s.Hint), IsWithdrawal: true})
	e.count, e.minTime = count, minTime
}

// AddFloat is like Add for a float.
func (e *Encoder) AddFloat(series Series, t int64, v float64) {
	start := len(e.data)
	b := append(e.data, 0)

	var flags byte
	if t != e.time || e.count == 0 {
		flags |= hasTime
		b = binary.AppendVarint(b, t-e.time)
		e.setTime(t)
	}
	if series.Source != e.source {
		flags |= hasSource
		b = binary.LittleEndian.AppendUint64(b, series.Source)
		e.source = series.Source
	}

	b = binary.LittleEndian.AppendUint64(b, uint64(series.Group))
	b, size := AppendFloat(b, v)
	b[start] = flags | size
	e.data = b
	e.count++
}

func (e *Encoder) setTime(t int64) {
	e.time = t
	if e.count == 0 || t < e.minTime {
		e.minTime = t
	}
}

// Seal returns the open segment, and starts the next one in buf.
func (e *Encoder) Seal(buf []byte) Segment {
	s := Segment{Count: e.count, MinTime: e.minTime, Data: e.data}
	*e = Encoder{data: buf[:0]}
	return s
}

// SealCopy is like Seal, but returns a copy and keeps the buffer.
func (e *Encoder) SealCopy() Segment {
	s := e.Seal(e.data)
	s.Data = slices.Clone(s.Data)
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
	r.Hint = 0
	for d.Len() > 0 {
		flags := d.Byte()
		if flags&hasTime != 0 {
			r.T += d.Varint()
		}
		if flags&hasSource != 0 {
			r.Source = d.Uint64()
		}
		r.Group = GroupID(d.Uint64())
		r.V = d.Float(flags & FloatSizeMask)
		r.IsWithdrawal = flags&isWithdrawal != 0
		r.Histogram = nil
		if flags&isHistogram != 0 {
			r.Histogram = d.Bytes()
		}

		if !r.IsWithdrawal || r.T >= 0 {
			return !d.hasFailed
		}
		r.Hint = Hint(-r.T)
	}
	return false
}
