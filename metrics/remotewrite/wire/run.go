package wire

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/divvy-collector/divvy/telemetry"
)

// A View selects the variant of a Table that one endpoint uses.
type View struct {
	Table   *Table
	ID      telemetry.SinkID // of the handles whose series are in Table
	Variant int
}

// AddSamplesLocked writes the leading samples of list and returns the number consumed. It stops at
// the first sample that does not belong to v, or when b is full for limit items, and skips series that the
// rules drop. It is equivalent to repeated AddSample calls without start timestamps, at less than
// half the cost. The caller must hold the table's read lock.
func (b *Block) AddSamplesLocked(v View, list []telemetry.Sample, limit int) (n int) {
	r := sampleRun{View: v}
	if b.Kind == KindWrite2 {
		b.sym.setTable(v.Table)
		b.sym.metadata = b.sym.metadata[:0]
	}

	for n < len(list) && !b.IsFull(limit) {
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
		next := list[n:min(len(list), n+limit-b.Items())]
		// The shadow encoder needs each sample by itself.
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

// A sampleRun holds the state that the fast path keeps between consecutive samples. The fast path
// handles series of the following forms and leaves the others to AddSample:
//
//	1.0:  | 0x0A | length, 1 or 2 bytes | Label … | Sample |
//	2.0:  | 0x2A | length | 0x0A | length | references | Sample | Metadata |
//
//	Sample:  | 0x12 | 16 | 0x09 | value, 8 bytes | 0x10 | time, 6 bytes |
//
// Writes may extend past the end of the valid data, because fixed-size copies are cheaper than
// exact ones.
type sampleRun struct {
	View
	time      int64  // of the samples
	timeField uint64 // encoded timestamp field; 0: not set, or the timestamp is not 6 bytes long
	family    uint32 // the family encoded in sym.metadata; 0: none
}

const (
	sampleSize  = 18
	sampleHead  = 2<<3 | wireBytes | (sampleSize-2)<<8 | (1<<3|wireFixed)<<16
	runHeadroom = 129 * maxLabel // minimum free bytes to continue a run
)

// addRun writes the leading samples of list that share a timestamp and suit the fast path. It
// returns the number consumed, which may be 0.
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
		b.MinTime = min(b.MinTime, r.time)
		b.MaxTime = max(b.MaxTime, r.time)
	}
	return consumed
}

// setTime sets the timestamp of the following samples. It reports whether t encodes to six bytes,
// which holds from 1971 to 2109.
func (r *sampleRun) setTime(t int64) bool {
	if t != r.time || r.timeField == 0 {
		r.time = t
		r.timeField = 0
		if t < 1<<35 || t >= 1<<42 {
			return false
		}

		field := [8]byte{makeTag(2, wireVarint)}
		binary.PutUvarint(field[1:], uint64(t))
		r.timeField = binary.LittleEndian.Uint64(field[:])
	}
	return true
}

// findPairs returns the slab offset and the count of the pairs of a sample's series, and the number
// of its metadata. count is 0 if the series is dropped, and -1 if the sample needs the slow path.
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
	count = int(slab[i])
	if count >= 0x80 || i+1+maxPair*count > len(slab) {
		return 0, -1, 0
	}
	return int(e.offset) + i + 1, count, r.Table.findFamily(k)
}

// addRun1 is addRun for 1.0.
func (b *Block) addRun1(r *sampleRun, list []telemetry.Sample) (consumed, written int) {
	out := b.series[:cap(b.series)]
	at := len(b.series)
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

		end := r.putSample(out, at+3+n, list[consumed].V)
		at = putSeriesHeader(out, at, end)
		written++
	}

	b.series = out[:at]
	return consumed, written
}

// putSeriesHeader writes the tag and length of the 1.0 series in out[at:end], which reserves 2
// bytes for the length. It returns the new end offset.
func putSeriesHeader(out []byte, at, end int) int {
	out[at] = makeTag(1, wireBytes)
	size := end - at - 3
	if size < 1<<7 {
		out[at+1] = byte(size)
		copy(out[at+2:], out[at+3:end])
		return end - 1
	}

	out[at+1] = byte(size) | 0x80
	out[at+2] = byte(size >> 7)
	return end
}

// putSample writes a Sample at out[n:] and returns its end offset.
func (r *sampleRun) putSample(out []byte, n int, v float64) int {
	b := out[n : n+sampleSize+1]
	binary.LittleEndian.PutUint32(b, sampleHead)
	binary.LittleEndian.PutUint64(b[3:], math.Float64bits(v))
	binary.LittleEndian.PutUint64(b[sampleSize-7:], r.timeField)
	return n + sampleSize
}

// addRun2 is addRun for 2.0.
func (b *Block) addRun2(r *sampleRun, list []telemetry.Sample) (consumed, written int) {
	out := b.series[:cap(b.series)]
	at := len(b.series)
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

		// The fast path reserves only one byte for the length of the series.
		if end-at-2 >= 1<<7 {
			break
		}
		out[at] = makeTag(5, wireBytes)
		out[at+1] = byte(end - at - 2)
		out[at+2] = makeTag(1, wireBytes)
		out[at+3] = byte(n)
		at = end
		written++
	}

	b.series = out[:at]
	return consumed, written
}
