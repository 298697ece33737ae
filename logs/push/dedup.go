package push

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/logs"
)

// A dedupIndex holds the last lines that the previous process wrote to a queue.
//
// A reader saves its position after its lines are queued. The lines are read again if the process
// is killed between the two steps, during a write, or while a stage holds an earlier line. They
// then have the same origin, position and branch, and are skipped if they are already queued. Each
// queue decides separately, because another may lack them.
//
// Skipped lines are referenced again in the next record. The segments with the old references get
// deleted, but a stage may still hold an earlier line when the process next exits.
//
// A dedupIndex is safe for concurrent use. A nil index is empty.
type dedupIndex struct {
	mu       sync.Mutex
	byOrigin map[uint64][]queuedLine // by Origin.ID, sorted by position
	refs     lineRefs                // skipped lines that no new record references yet
}

// A queuedLine identifies a line in the queue.
type queuedLine struct {
	lineRef
	matched bool // each queued line cancels only one duplicate
}

const (
	maxDedupBytes = 16 << 20         // bytes of records to index, enough for the last lines of each source
	dedupLifetime = 10 * time.Minute // no duplicates are expected after this time
)

// loadDedupIndex indexes the last records of a queue, skipping unreadable ones.
func loadDedupIndex(log *queue.Queue) *dedupIndex {
	d := &dedupIndex{byOrigin: map[uint64][]queuedLine{}}
	log.Last(maxDedupBytes, func(rec queue.Record) {
		if b, err := readBlock(rec); err == nil {
			_ = readLineRefs(b.refs, func(origin uint64, ref lineRef) {
				d.byOrigin[origin] = append(d.byOrigin[origin], queuedLine{lineRef: ref})
			})
		}
	})

	for _, list := range d.byOrigin {
		slices.SortStableFunc(list, func(a, b queuedLine) int { return cmp.Compare(a.at, b.at) })
	}

	if len(d.byOrigin) == 0 {
		return nil
	}
	return d
}

// A dedupResult is the result of filterDuplicates.
type dedupResult struct {
	fresh      []logs.Entry  // lines that are not yet queued
	duplicates []*queuedLine // the queued lines that matched
	refs       []byte        // lineRefs to add to the next record
}

// needsReencoding reports whether lines were skipped or references must be added.
func (res dedupResult) needsReencoding() bool { return len(res.duplicates)+len(res.refs) > 0 }

// filterDuplicates selects the new lines of list. If queueing them fails, the caller must call
// undoFilter.
func (d *dedupIndex) filterDuplicates(list []logs.Entry) dedupResult {
	if d == nil {
		return dedupResult{fresh: list}
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	res := dedupResult{fresh: list}
	var last *logs.Origin
	var candidates []queuedLine
	for i, e := range list {
		if e.Origin != last {
			last = e.Origin
			candidates = nil
			if last != nil && last.ID != 0 {
				candidates = d.byOrigin[last.ID]
			}
		}

		k := findUnmatched(candidates, &list[i])
		switch {
		case k == nil && res.duplicates != nil:
			res.fresh = append(res.fresh, e)
		case k != nil:
			if res.duplicates == nil {
				res.fresh = slices.Clone(list[:i])
			}
			k.matched = true
			res.duplicates = append(res.duplicates, k)
			d.refs.add(&e)
		}
	}

	d.refs.endRun()
	if len(res.fresh) > 0 {
		res.refs = d.refs.buf
		d.refs = lineRefs{}
	}
	return res
}

// findUnmatched returns an unmatched line that is the same as e, or nil.
func findUnmatched(list []queuedLine, e *logs.Entry) *queuedLine {
	at := e.At
	if n := len(list); n == 0 || list[n-1].at < at {
		return nil
	}

	i, _ := slices.BinarySearchFunc(list, at, func(k queuedLine, at int64) int { return cmp.Compare(k.at, at) })
	for ; i < len(list) && list[i].at == at; i++ {
		if k := &list[i]; !k.matched && k.matches(e) {
			return k
		}
	}
	return nil
}

// undoFilter reverts filterDuplicates, because its lines will be appended again.
func (d *dedupIndex) undoFilter(res dedupResult) {
	if d == nil {
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	for _, k := range res.duplicates {
		k.matched = false
	}
	d.refs = lineRefs{buf: append(d.refs.buf, res.refs...)}
}
