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

// Kinds of records in the log.
const (
	KindWrite1    uint8 = 1 // samples as remote write 1.0
	KindWrite2    uint8 = 2 // samples as remote write 2.0
	KindMetadata1 uint8 = 3 // metadata as remote write 1.0
)

// A Block is one record of the log while it is being built: an encoded write
// request of one lane. Its series are appended as they come, one per sample:
//
//	1.0:  | series | series | …                     each with its labels in full
//	2.0:  | symbols … | series | series | …         each with references to symbols
//
//	series 1.0:  | 0x0A | length | Label … | Sample, Histogram or Exemplar |
//	series 2.0:  | 0x2A | length | references | the same | Metadata |
//
// Receivers take several series with equal labels in one request as well as
// one series with several samples. One goroutine at a time may use a Block.
type Block struct {
	Kind       uint8
	Lane       uint16
	Lanes      uint16
	series     []byte         // encoded TimeSeries
	compressed []byte         // elements of a snappy block with the series before
	rawSize    int            // length of what is in packed
	scratch    []byte         // memory for packing
	sym        *symbolTable   // of a 2.0 block
	audit      *Audit         // nil: none
	pieceOpen  bool           // there is a piece that is not packed yet
	shadow     *shadowEncoder // of that piece; nil: it is not checked
	encode     func(dst, raw []byte) []byte
	Counts
	Verdict
	MinTime, MaxTime int64 // Unix ms
}

// Counts says what a block holds.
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

// Items is what max_samples_per_send limits.
func (c Counts) Items() int { return c.Samples + c.Histograms + c.Exemplars }

// Reset makes b an empty block that uses the memory of what it was.
func (b *Block) Reset(kind uint8, lane, lanes uint16) {
	*b = Block{
		Kind: kind, Lane: lane, Lanes: lanes, series: b.series[:0], compressed: b.compressed[:0], scratch: b.scratch, sym: b.sym,
		MinTime: math.MaxInt64, MaxTime: math.MinInt64, encode: s2.EncodeSnappy,
	}
	if kind != KindWrite2 {
		return
	}
	b.encode = snappy.Encode // takes a tenth less time for references, and as many bytes
	if b.sym == nil {
		b.sym = newSymbolTable()
	}
	b.sym.reset()
}

// A Line is a series at one endpoint, about to be written: its packed pairs,
// the table that they are in, and what describes it (0: nothing).
type Line struct {
	table   *Table
	pairs   []byte
	family  uint32
	number  uint32 // in table
	variant int
}

// beginSeries begins a TimeSeries with the labels of l. at is for end, with 2 bytes.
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

// beginSeries2 is open for 2.0: the labels are packed references to symbols, name and
// value in turn.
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

// endSeries ends the TimeSeries that open began.
func (b *Block) endSeries(at int, l Line, t int64) {
	if b.Kind == KindWrite2 && l.family != 0 {
		b.series = b.sym.appendMetadata2(b.series, &l.table.families.list[l.family])
	}
	b.series = endField(b.series, at, 2)
	b.MinTime, b.MaxTime = min(b.MinTime, t), max(b.MaxTime, t)
	if len(b.series) > pieceBytes {
		b.Pack()
	}
}

// pieceBytes is the length of series at which they are compressed. It is small
// enough for the cache of a core, and four times as far as a snappy block looks back.
const pieceBytes = 256 << 10

// Pack compresses the series that the block has so far. They take a tenth of
// the memory then, and the next ones are written where the cache is warm.
// Elements of a snappy block refer backwards only, so that blocks can be put
// one behind the other.
func (b *Block) Pack() {
	if len(b.series) == 0 {
		return
	}
	at, size := len(b.compressed), len(b.series)
	b.compressed = b.appendElements(b.compressed, b.series)
	if b.shadow != nil {
		size = b.verifyPiece(at)
	}
	b.rawSize += size
	b.series = b.series[:0]
	b.pieceOpen, b.shadow = false, nil
}

// appendElements appends what a snappy block of raw has behind its length.
func (b *Block) appendElements(dst, raw []byte) []byte {
	b.scratch = slices.Grow(b.scratch[:0], snappy.MaxEncodedLen(len(raw)))
	out := b.encode(b.scratch[:cap(b.scratch)], raw)
	_, head := binary.Uvarint(out)
	return append(dst, out[head:]...)
}

// Follow lets b, which is empty, work in the memory that a packed block has left.
func (b *Block) Follow(last *Block) {
	b.series, last.series = last.series[:0], b.series
	b.scratch, last.scratch = last.scratch, b.scratch
}

// AddSample writes one value. start is its start timestamp, 0 if unknown, and with
// are its exemplars: both are for 2.0 only.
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

// AddHistogram writes one native histogram; with is as in AddSample.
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

// AddExemplar writes one exemplar, as a series of its own without samples. It is
// for 1.0 only: receivers of 2.0 refuse such a series.
func (b *Block) AddExemplar(l Line, e exemplar.Exemplar) {
	at := b.beginSeries(l)
	b.appendExemplar1(e)
	b.Exemplars++
	if b.shadow != nil {
		b.shadow.addExemplar(l, e)
	}
	b.endSeries(at, l, e.Ts)
}

// appendExemplar1 appends an exemplar with its labels spelled out.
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

// appendExemplarValue appends what both versions have in common.
func appendExemplarValue(b []byte, e exemplar.Exemplar) []byte {
	b = appendDouble(append(b, makeTag(2, wireFixed)), e.Value)
	return appendVarint(append(b, makeTag(3, wireVarint)), uint64(e.Ts))
}

// AddMetadata writes what describes one family; now is Unix ms. Only blocks of
// KindMetadata1 have room for it.
func (b *Block) AddMetadata(md telemetry.Metadata, now int64) {
	b.series = appendMetadata1(b.series, md)
	b.Metadata++
	b.MinTime, b.MaxTime = now, now
}

// Size is the memory that the block's request takes so far.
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

// appendCounts appends what comes before the snappy block.
func appendCounts(dst []byte, c Counts) []byte {
	dst = appendVarint(dst, uint64(c.Histograms))
	dst = appendVarint(dst, uint64(c.Exemplars))
	return appendVarint(dst, uint64(c.Metadata))
}
