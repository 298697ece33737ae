package queue

import (
	"cmp"
	"slices"
)

// An inflightRecord is a record that Next has returned.
type inflightRecord struct {
	h     recordHeader
	g     *recordGroup // holds the payload; nil: it is released
	acked bool
}

// An inflightList holds the records that Next has returned, in order, from the oldest unacked one
// on.
type inflightList struct {
	list    []inflightRecord // only list[head:] is in use
	head    int
	unacked int
}

func (l *inflightList) records() []inflightRecord { return l.list[l.head:] }

// add appends a record, which must have the highest sequence number so far.
func (l *inflightList) add(h recordHeader, g *recordGroup) {
	l.list = append(l.list, inflightRecord{h: h, g: g})
	l.unacked++
}

// findUnacked returns the unacked record with seq, or nil.
func (l *inflightList) findUnacked(seq uint64) *inflightRecord {
	live := l.records()
	i, ok := findInflight(live, seq)
	if !ok || live[i].acked {
		return nil
	}
	return &live[i]
}

// findInflight returns the index of seq in list. It searches only if the numbers have gaps.
func findInflight(list []inflightRecord, seq uint64) (i int, ok bool) {
	if len(list) == 0 {
		return 0, false
	}

	offset := seq - list[0].h.seq
	if offset < uint64(len(list)) && list[offset].h.seq == seq {
		return int(offset), true
	}

	return slices.BinarySearchFunc(list, seq, func(x inflightRecord, seq uint64) int {
		return cmp.Compare(x.h.seq, seq)
	})
}

// markAcked marks x, a result of findUnacked, and removes the acked records at the front.
func (l *inflightList) markAcked(x *inflightRecord) {
	x.acked = true
	l.unacked--
	for l.head < len(l.list) && l.list[l.head].acked {
		l.head++
	}

	// Compacting only when half of the list is unused keeps the cost per ack constant.
	if l.head*2 >= len(l.list) {
		n := copy(l.list, l.records())
		clear(l.list[n:])
		l.list = l.list[:n]
		l.head = 0
	}
}

// sumUnacked sums the unacked records from first to last inclusive.
func (l *inflightList) sumUnacked(first, last uint64) (sum recordTotals) {
	for _, x := range l.records() {
		if !x.acked && x.h.seq >= first && x.h.seq <= last {
			sum.addRecord(x.h)
		}
	}
	return sum
}
