package queue

import (
	"cmp"
	"slices"
)

// An inflightRecord is a record that Next has returned.
type inflightRecord struct {
	h     recordHeader
	g     *recordGroup // holds the payload
	acked bool
}

// An inflightList holds the records that Next has returned, in order, from the oldest unacked one
// on.
type inflightList struct {
	list    []inflightRecord // only list[head:] is in use
	head    int
	unacked int
}

func (f *inflightList) records() []inflightRecord { return f.list[f.head:] }

// add appends a record, which must have the highest sequence number so far.
func (f *inflightList) add(h recordHeader, g *recordGroup) {
	f.list = append(f.list, inflightRecord{h: h, g: g})
	f.unacked++
}

// findUnacked returns the unacked record with seq, or nil.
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

// markAcked marks x, a result of findUnacked, and removes the acked records at the front.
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

// sumUnacked sums the unacked records from first to last inclusive.
func (f *inflightList) sumUnacked(first, last uint64) (sum recordTotals) {
	for _, x := range f.records() {
		if !x.acked && x.h.seq >= first && x.h.seq <= last {
			sum.addRecord(x.h)
		}
	}
	return sum
}
