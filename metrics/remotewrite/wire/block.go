package wire

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/golang/snappy"
	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/model/exemplar"

	"github.com/divvy-collector/divvy/telemetry"
)

// Kinds of queue records.
const (
	KindWrite1    uint8 = 1 // samples as remote write 1.0
	KindWrite2    uint8 = 2 // samples as remote write 2.0
	KindMetadata1 uint8 = 3 // metadata as remote write 1.0
)

// A Block is a queue record under construction: an encoded write request of one lane. One series is
// appended per sample, in arrival order:
//
//	1.0:  | series | series | …                     each with its labels in full
//	2.0:  | symbols … | series | series | …         each with references to symbols
//
//	series 1.0:  | 0x0A | length | Label … | Sample, Histogram or Exemplar |
//	series 2.0:  | 0x2A | length | references | the same | Metadata |
//
// Receivers treat several series with equal labels in one request like one series with several
// samples. A Block is not safe for concurrent use.
type Block struct {
	Kind       uint8
	Lane       uint16
	Lanes      uint16
	Tenant     string         // empty: none
	series     []byte         // encoded TimeSeries
	compressed []byte         // snappy elements of the earlier pieces
	rawSize    int            // uncompressed length of the earlier pieces
	scratch    []byte         // buffer for compression
	sym        *symbolTable   // of a 2.0 block
	audit      *Audit         // nil: none
	pieceOpen  bool           // a piece is started and not yet compressed
	shadow     *shadowEncoder // of the open piece; nil: it is not verified
	encode     func(dst, raw []byte) []byte
	Counts
	Verdict
	MinTime, MaxTime int64 // Unix ms
}

// Counts holds the number of items of each type in a block.
type Counts struct {
	Samples, Histograms, Exemplars, Metadata int
}

// Plus returns the sum.
func (c Counts) Plus(d Counts) Counts {
	return Counts{
		Samples:    c.Samples + d.Samples,
		Histograms: c.Histograms + d.Histograms,
		Exemplars:  c.Exemplars + d.Exemplars,
		Metadata:   c.Metadata + d.Metadata,
	}
}

// Minus returns c without d.
func (c Counts) Minus(d Counts) Counts {
	return Counts{
		Samples:    c.Samples - d.Samples,
		Histograms: c.Histograms - d.Histograms,
		Exemplars:  c.Exemplars - d.Exemplars,
		Metadata:   c.Metadata - d.Metadata,
	}
}

// Items returns the count that max_samples_per_send limits.
func (c Counts) Items() int { return c.Samples + c.Histograms + c.Exemplars }

// MaxRequestBytes is the uncompressed size at which a request is full, whatever the number of its items.
// Long labels are repeated for each item, and dividing a request decompresses it. Receivers accept
// 32 MiB or more, and 2,000 usual samples have less than 1 MiB.
const MaxRequestBytes = 8 << 20

// IsFull reports whether b has maxItems items or MaxRequestBytes.
func (b *Block) IsFull(maxItems int) bool {
	size := b.rawSize
	if b.Kind == KindWrite2 {
		size += len(b.sym.bytes)
	}
	return b.Items() >= maxItems || size >= MaxRequestBytes
}

// Reset empties b and keeps its memory.
func (b *Block) Reset(kind uint8, lane, lanes uint16) {
	*b = Block{
		Kind:       kind,
		Lane:       lane,
		Lanes:      lanes,
		series:     b.series[:0],
		compressed: b.compressed[:0],
		scratch:    b.scratch,
		sym:        b.sym,
		encode:     s2.EncodeSnappy,
		MinTime:    math.MaxInt64,
		MaxTime:    math.MinInt64,
	}
	if kind != KindWrite2 {
		return
	}

	b.encode = snappy.Encode // a tenth faster for references, with the same output size
	if b.sym == nil {
		b.sym = newSymbolTable()
	}
	b.sym.reset()
}

// A Line is a series as it is written for one endpoint: its packed pairs, their table and the
// number of its metadata (0: none).
type Line struct {
	table   *Table
	pairs   []byte
	family  uint32
	number  uint32 // in table
	variant int
}

// beginSeries begins a TimeSeries with the labels of l. It returns the offset of the 2-byte length,
// for endSeries.
func (b *Block) beginSeries(l Line) (at int) {
	b.startPiece()
	if b.Kind == KindWrite2 {
		return b.beginSeries2(l)
	}

	out, at := beginField(b.series, makeTag(1, wireBytes), 2)
	for list := l.pairs; len(list) > 0; {
		p, n := binary.Uvarint(list)
		list = list[n:]
		out = append(out, l.table.pairs.encodedLabel(pair(p))...)
	}

	b.series = out
	return at
}

// beginSeries2 is beginSeries for 2.0. The labels are packed symbol references, alternating between
// name and value.
func (b *Block) beginSeries2(l Line) (at int) {
	out, at := beginField(b.series, makeTag(5, wireBytes), 2)
	out, refs := beginField(out, makeTag(1, wireBytes), 1)

	b.sym.setTable(l.table)
	for list := l.pairs; len(list) > 0; {
		p, n := binary.Uvarint(list)
		list = list[n:]
		out = b.sym.appendRefs(out, pair(p))
	}

	b.series = endField(out, refs, 1)
	return at
}

// endSeries completes the TimeSeries started by beginSeries.
func (b *Block) endSeries(at int, l Line, t int64) {
	if b.Kind == KindWrite2 && l.family != 0 {
		b.series = b.sym.appendMetadata2(b.series, &l.table.families.list[l.family])
	}
	b.series = endField(b.series, at, 2)

	b.MinTime = min(b.MinTime, t)
	b.MaxTime = max(b.MaxTime, t)
	if len(b.series) > pieceBytes {
		b.Pack()
	}
}

// pieceBytes is the length at which the encoded series are compressed. It fits in a core's cache
// and is four times the snappy window.
const pieceBytes = 256 << 10

// Pack compresses the series encoded so far. This reduces their memory to a tenth, and lets the
// next series reuse a buffer that is in the CPU cache. Snappy elements only refer backwards, so
// compressed pieces can be concatenated.
func (b *Block) Pack() {
	if len(b.series) == 0 {
		return
	}

	at := len(b.compressed)
	size := len(b.series)
	b.compressed = b.appendElements(b.compressed, b.series)
	if b.shadow != nil {
		size = b.verifyPiece(at)
	}

	b.rawSize += size
	b.series = b.series[:0]
	b.pieceOpen = false
	b.shadow = nil
}

// appendElements appends the snappy encoding of raw without its length prefix.
func (b *Block) appendElements(dst, raw []byte) []byte {
	b.scratch = slices.Grow(b.scratch[:0], snappy.MaxEncodedLen(len(raw)))
	out := b.encode(b.scratch[:cap(b.scratch)], raw)
	_, head := binary.Uvarint(out)
	return append(dst, out[head:]...)
}

// Follow makes b, which must be empty, reuse the buffers of last, on which Pack must have been
// called.
func (b *Block) Follow(last *Block) {
	b.series, last.series = last.series[:0], b.series
	b.scratch, last.scratch = last.scratch, b.scratch
}

// PackWith is like Pack, and uses the compression buffer of spare, so that b needs none.
func (b *Block) PackWith(spare *Block) {
	b.scratch, spare.scratch = spare.scratch, b.scratch
	b.Pack()
	b.scratch, spare.scratch = spare.scratch, b.scratch
}

// CountUnpacked returns the bytes that Pack would compress.
func (b *Block) CountUnpacked() int { return len(b.series) }

// AddSample writes one sample. start is its start timestamp, or 0 if unknown. Both start and
// exemplars are for 2.0 only.
func (b *Block) AddSample(l Line, s telemetry.Sample, start int64, exemplars ...exemplar.Exemplar) {
	at := b.beginSeries(l)

	out, body := beginField(b.series, makeTag(2, wireBytes), 1)
	out = append(out, makeTag(1, wireFixed), 0, 0, 0, 0, 0, 0, 0, 0, makeTag(2, wireVarint))
	binary.LittleEndian.PutUint64(out[len(out)-9:], math.Float64bits(s.V))
	out = appendVarint(out, uint64(s.T))
	if start != 0 && b.Kind == KindWrite2 {
		out = appendVarint(append(out, makeTag(3, wireVarint)), uint64(start))
	}
	b.series = endField(out, body, 1)
	b.Samples++

	b.appendExemplars2(exemplars)
	if b.shadow != nil {
		b.shadow.addSample(l, s, start, exemplars...)
	}
	b.endSeries(at, l, s.T)
}

// AddHistogram writes one native histogram. The exemplars are for 2.0 only.
func (b *Block) AddHistogram(l Line, s telemetry.HistogramSample, exemplars ...exemplar.Exemplar) {
	field := byte(4)
	if b.Kind == KindWrite2 {
		field = 3
	}

	at := b.beginSeries(l)
	out, body := beginField(b.series, makeTag(field, wireBytes), 2)
	out = appendHistogram(out, s, b.Kind == KindWrite2)
	b.series = endField(out, body, 2)
	b.Histograms++

	b.appendExemplars2(exemplars)
	if b.shadow != nil {
		b.shadow.addHistogram(l, s, exemplars...)
	}
	b.endSeries(at, l, s.T)
}

// AddExemplar writes one exemplar as a separate series without samples. It is for 1.0 only, because
// 2.0 receivers reject such a series.
func (b *Block) AddExemplar(l Line, e exemplar.Exemplar) {
	at := b.beginSeries(l)
	b.appendExemplar1(e)
	b.Exemplars++

	if b.shadow != nil {
		b.shadow.addExemplar(l, e)
	}
	b.endSeries(at, l, e.Ts)
}

// appendExemplar1 appends an exemplar with inline labels.
func (b *Block) appendExemplar1(e exemplar.Exemplar) {
	out, body := beginField(b.series, makeTag(3, wireBytes), 2)
	e.Labels.Range(func(l label) {
		var at int
		out, at = beginField(out, makeTag(1, wireBytes), 1)
		out = appendString(appendString(out, 1, l.Name), 2, l.Value)
		out = endField(out, at, 1)
	})
	b.series = endField(appendExemplarValue(out, e), body, 2)

}

// appendExemplars2 appends exemplars to the series that is open.
func (b *Block) appendExemplars2(list []exemplar.Exemplar) {
	for _, e := range list {
		b.appendExemplar2(e)
	}
	b.Exemplars += len(list)
}

// appendExemplar2 appends an exemplar whose labels are references to symbols.
func (b *Block) appendExemplar2(e exemplar.Exemplar) {
	out, body := beginField(b.series, makeTag(4, wireBytes), 2)
	out, refs := beginField(out, makeTag(1, wireBytes), 1)
	e.Labels.Range(func(l label) {
		out = appendVarint(out, uint64(b.sym.intern([]byte(l.Name))))
		out = appendVarint(out, uint64(b.sym.intern([]byte(l.Value))))
	})

	out = endField(out, refs, 1)
	b.series = endField(appendExemplarValue(out, e), body, 2)
}

// appendExemplarValue appends the value and timestamp, which both versions encode alike.
func appendExemplarValue(b []byte, e exemplar.Exemplar) []byte {
	b = appendDouble(append(b, makeTag(2, wireFixed)), e.Value)
	return appendVarint(append(b, makeTag(3, wireVarint)), uint64(e.Ts))
}

// AddMetadata writes the metadata of one family; now is in Unix ms. The block must be of
// KindMetadata1.
func (b *Block) AddMetadata(md telemetry.Metadata, now int64) {
	b.series = appendMetadata1(b.series, md)
	b.Metadata++
	b.MinTime = now
	b.MaxTime = now
}

// Size returns the bytes that the block's request currently occupies.
func (b *Block) Size() int {
	size := len(b.series) + len(b.compressed)
	if b.Kind == KindWrite2 {
		size += len(b.sym.bytes)
	}
	return size
}

// Compress appends the payload of the block's record to dst:
//
//	| histograms | exemplars | metadata | snappy block |     the numbers are varints
//
// The snappy block is the body that is sent, unless several are merged.
func (b *Block) Compress(dst []byte) (payload []byte) {
	b.Pack()
	dst = appendCounts(dst, b.Counts)
	if b.Kind != KindWrite2 {
		return append(appendVarint(dst, uint64(b.rawSize)), b.compressed...)
	}

	dst = appendVarint(dst, uint64(len(b.sym.bytes)+b.rawSize))
	return append(b.appendVerifiedSymbols(dst), b.compressed...)
}

// appendCounts appends the payload header that precedes the snappy block.
func appendCounts(dst []byte, c Counts) []byte {
	dst = appendVarint(dst, uint64(c.Histograms))
	dst = appendVarint(dst, uint64(c.Exemplars))
	return appendVarint(dst, uint64(c.Metadata))
}
