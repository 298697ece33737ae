package queue

import (
	"cmp"
	"slices"
)

// inflightRecord is one record that Next has handed out.
type inflightRecord struct {
	h     recordHeader
	g     *recordGroup // holds the payload
	acked bool
}

// inflightList are the records that were handed out and are not acked, or wait for
// an older one to be acked, in order. Log.mu guards them.
type inflightList struct {
	list    []inflightRecord // list[head:] counts
	head    int
	unacked int // not acked
}

func (f *inflightList) records() []inflightRecord { return f.list[f.head:] }

// add appends a record, which has the highest sequence number of all.
func (f *inflightList) add(h recordHeader, g *recordGroup) {
	f.list = append(f.list, inflightRecord{h: h, g: g})
	f.unacked++
}

// findUnacked returns the record with seq that is not acked, or nil.
func (f *inflightList) findUnacked(seq uint64) *inflightRecord {
	live := f.records()
	i, ok := slices.BinarySearchFunc(live, seq, func(x inflightRecord, seq uint64) int {
		return cmp.Compare(x.h.seq, seq)
	})
	if !ok || live[i].acked {
		return nil
	}
	return &live[i]
}

// markAcked marks x, which find has returned, and forgets what is acked in front.
func (f *inflightList) markAcked(x *inflightRecord) {
	x.acked, x.g = true, nil
	f.unacked--
	for f.head < len(f.list) && f.list[f.head].acked {
		f.head++
	}
	if f.head*2 >= len(f.list) {
		n := copy(f.list, f.records())
		clear(f.list[n:])
		f.list, f.head = f.list[:n], 0
	}
}

// sumUnacked sums up the records from first to last that are not acked.
func (f *inflightList) sumUnacked(first, last uint64) (sum recordTotals) {
	for _, x := range f.records() {
		if !x.acked && x.h.seq >= first && x.h.seq <= last {
			sum.addRecord(x.h)
		}
	}
	return sum
}
