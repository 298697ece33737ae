package wire

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/divvy-collector/divvy/telemetry"
)

// A View is a Table as one endpoint sees it.
type View struct {
	Table   *Table
	ID      telemetry.SinkID // of the handles whose series are in Table
	Variant int
}

// AddSamplesLocked writes the values that list begins with, and returns how
// many it went through: up to the first that is not of v, or until b has limit
// items. Series that the rules drop are passed over. It is AddSample many times
// over, without start timestamps, at less than half of the cost. The table is
// locked for reading.
func (b *Block) AddSamplesLocked(v View, list []telemetry.Sample, limit int) (n int) {
	r := sampleRun{View: v}
	if b.Kind == KindWrite2 {
		b.sym.setTable(v.Table)
		b.sym.metadata = b.sym.metadata[:0]
	}
	for room := limit - b.Items(); room > 0 && n < len(list); room = limit - b.Items() {
		k, ours := v.ID.Index(list[n].Handle)
		if !ours {
			return n
		}
		pairs := v.Table.pairsLocked(k, v.Variant)
		if len(pairs) == 0 {
			n++
			continue
		}
		b.startPiece()
		next := list[n:min(len(list), n+room)]
		if b.shadow != nil {
			next = next[:1]
		}
		consumed := b.addRun(&r, next)
		switch {
		case consumed == 0:
			b.AddSample(v.Table.makeLine(k, v.Variant, pairs), list[n], 0)
			consumed = 1
		case b.shadow != nil:
			b.shadow.addSample(v.Table.makeLine(k, v.Variant, pairs), list[n], 0)
		}
		n += consumed
		if len(b.series) > pieceBytes {
			b.Pack()
		}
	}
	return n
}

// A sampleRun is what there is to know from one sample to the next. It has series of
// the usual form written without a look at every byte; others are left to
// AddSample:
//
//	1.0:  | 0x0A | length, 1 or 2 bytes | Label … | Sample |
//	2.0:  | 0x2A | length | 0x0A | length | references | Sample | Metadata |
//
//	Sample:  | 0x12 | 16 | 0x09 | value, 8 bytes | 0x10 | time, 6 bytes |
//
// What is written may reach beyond the end of what counts: moves of a fixed
// size cost less than one of the right size.
type sampleRun struct {
	View
	time      int64  // of the samples
	timeField uint64 // the field with that time; 0: there is none yet, or it has another length
	family    uint32 // that sym.about describes; 0: none
}

const (
	sampleSize  = 18
	sampleHead  = 2<<3 | wireBytes | (sampleSize-2)<<8 | (1<<3|wireFixed)<<16
	runHeadroom = 129 * maxLabel // free bytes with which a run goes on at least
)

// addRun writes the series that list begins with, as far as they are usual and
// have one time, and returns how many samples it went through: none if the first
// is not.
func (b *Block) addRun(r *sampleRun, list []telemetry.Sample) (consumed int) {
	if !r.setTime(list[0].T) {
		return 0
	}
	b.series = slices.Grow(b.series, runHeadroom)
	written := 0
	if b.Kind == KindWrite1 {
		consumed, written = b.addRun1(r, list)
	} else {
		consumed, written = b.addRun2(r, list)
	}
	if written > 0 {
		b.Samples += written
		b.MinTime, b.MaxTime = min(b.MinTime, r.time), max(b.MaxTime, r.time)
	}
	return consumed
}

// setTime makes t the time of what follows, and reports whether it has six bytes, as
// it has from 1971 to 2109.
func (r *sampleRun) setTime(t int64) bool {
	if t != r.time || r.timeField == 0 {
		r.time, r.timeField = t, 0
		if t < 1<<35 || t >= 1<<42 {
			return false
		}
		field := [8]byte{makeTag(2, wireVarint)}
		binary.PutUvarint(field[1:], uint64(t))
		r.timeField = binary.LittleEndian.Uint64(field[:])
	}
	return true
}

// findPairs returns where in the table's slab the pairs of a sample's series are,
// and how many it has: none if it is dropped, or less than none if the sample is
// no usual one. family is what describes the series.
func (r *sampleRun) findPairs(s *telemetry.Sample) (i, count int, family uint32) {
	k, ours := r.ID.Index(s.Handle)
	if !ours || s.T != r.time || k >= len(r.Table.entries) {
		return 0, -1, 0
	}
	e := &r.Table.entries[k]
	slab := r.Table.slab[e.offset:]
	if e.refCount == 0 || slab[0]|slab[1] >= 0x80 {
		return 0, -1, 0
	}
	i = 1
	for range r.Variant {
		i += len(firstVariant(slab[i:]))
	}
	if count = int(slab[i]); count >= 0x80 || i+1+maxPair*count > len(slab) {
		return 0, -1, 0
	}
	return int(e.offset) + i + 1, count, r.Table.findFamily(k)
}

// addRun1 is addRun for 1.0.
func (b *Block) addRun1(r *sampleRun, list []telemetry.Sample) (consumed, written int) {
	out, at := b.series[:cap(b.series)], len(b.series)
	for ; consumed < len(list) && at <= pieceBytes && at+runHeadroom <= len(out); consumed++ {
		i, count, _ := r.findPairs(&list[consumed])
		if count == 0 {
			continue
		}
		if count < 0 {
			break
		}
		n := r.Table.pairs.copyLabels(out[at+3:at+runHeadroom], r.Table.slab[i:], count)
		if n < 0 {
			break
		}
		at = putSeriesHeader(out, at, r.putSample(out, at+3+n, list[consumed].V))
		written++
	}
	b.series = out[:at]
	return consumed, written
}

// putSeriesHeader writes the head of a series of 1.0 that begins at the one place and
// ends at the other, with room for a length of 2 bytes, and returns where it ends.
func putSeriesHeader(out []byte, at, end int) int {
	out[at] = makeTag(1, wireBytes)
	size := end - at - 3
	if size < 1<<7 {
		out[at+1] = byte(size)
		copy(out[at+2:], out[at+3:end])
		return end - 1
	}
	out[at+1], out[at+2] = byte(size)|0x80, byte(size>>7)
	return end
}

// putSample writes a Sample into out from n on, and returns where it ends.
func (r *sampleRun) putSample(out []byte, n int, v float64) int {
	b := out[n : n+sampleSize+1]
	binary.LittleEndian.PutUint32(b, sampleHead)
	binary.LittleEndian.PutUint64(b[3:], math.Float64bits(v))
	binary.LittleEndian.PutUint64(b[sampleSize-7:], r.timeField)
	return n + sampleSize
}

// addRun2 is addRun for 2.0.
func (b *Block) addRun2(r *sampleRun, list []telemetry.Sample) (consumed, written int) {
	out, at := b.series[:cap(b.series)], len(b.series)
	for ; consumed < len(list) && at <= pieceBytes && at+runHeadroom <= len(out); consumed++ {
		i, count, family := r.findPairs(&list[consumed])
		if count == 0 {
			continue
		}
		if count < 0 {
			break
		}
		n := b.sym.copyRefs(out[at+4:at+runHeadroom], r.Table.slab[i:], count)
		if n < 0 {
			break
		}
		end := r.putSample(out, at+4+n, list[consumed].V)
		if family != r.family {
			r.family = family
			b.sym.cacheMetadata(r.Table, family)
		}
		if family != 0 {
			end += copy(out[end:], b.sym.metadata)
		}
		if end-at-2 >= 1<<7 {
			break
		}
		out[at], out[at+1] = makeTag(5, wireBytes), byte(end-at-2)
		out[at+2], out[at+3] = makeTag(1, wireBytes), byte(n)
		at = end
		written++
	}
	b.series = out[:at]
	return consumed, written
}
