package push

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/queue"
)

// A dedupIndex is what a log knows of the lines that it was given last by a process before.
//
// Who reads lines saves its position after they are in the log. If the process is killed
// between the two, or in the middle of a write, or while a stage holds a line before them,
// they are read again. They come with the same position in the same origin, and those that
// are in the log are left out: each log by itself, since another may not have them.
//
// What was left out is noted once more, in the next record: the files that have the old notes
// are deleted, while a stage may still hold a line before them when the process ends again.
//
// Any number of goroutines may use it; nil knows nothing.
type dedupIndex struct {
	mu       sync.Mutex
	byOrigin map[uint64][]queuedLine // by Origin.ID, in the order of their positions
	refs     lineRefs                // of lines that were left out and are in no record since
}

// A queuedLine line is in the log.
type queuedLine struct {
	at      int64
	length  int
	matched bool // again; it is left out once for each time that it is there
}

const (
	maxDedupBytes = 16 << 20         // bytes of records that are remembered: the last ones of each source are among them
	dedupLifetime = 10 * time.Minute // after that nothing comes again
)

// loadDedupIndex returns what a log was given last. What cannot be read is not known.
func loadDedupIndex(log *queue.Log) *dedupIndex {
	d := &dedupIndex{byOrigin: map[uint64][]queuedLine{}}
	log.Last(maxDedupBytes, func(rec queue.Record) {
		if b, err := readBlock(rec); err == nil {
			_ = readLineRefs(b.refs, func(origin uint64, at int64, length int) {
				d.byOrigin[origin] = append(d.byOrigin[origin], queuedLine{at: at, length: length})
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

// A dedupResult is what a past has made of some lines.
type dedupResult struct {
	fresh      []logs.Entry  // that are not in the log
	duplicates []*queuedLine // the others
	refs       []byte        // to go with the next record
}

// needsReencoding reports whether the lines go to the log in another way than those that sift was given.
func (res dedupResult) needsReencoding() bool { return len(res.duplicates)+len(res.refs) > 0 }

// filterDuplicates finds out which lines of list are new. If they do not get into the log, forgive must be
// told.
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
			candidates, last = nil, e.Origin
			if last != nil && last.ID != 0 {
				candidates = d.byOrigin[last.ID]
			}
		}
		k := findUnmatched(candidates, e.At, len(e.Line))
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
	if d.refs.endRun(); len(res.fresh) > 0 {
		res.refs, d.refs.buf = d.refs.buf, nil
	}
	return res
}

// findUnmatched returns the line at a position that has not come again yet, or nil.
func findUnmatched(list []queuedLine, at int64, length int) *queuedLine {
	if n := len(list); n == 0 || list[n-1].at < at {
		return nil
	}
	i, _ := slices.BinarySearchFunc(list, at, func(k queuedLine, at int64) int { return cmp.Compare(k.at, at) })
	for ; i < len(list) && list[i].at == at; i++ {
		if k := &list[i]; !k.matched && (k.length == length || k.length == anyLength) {
			return k
		}
	}
	return nil
}

// undoFilter notes that what sift was given will come once more.
func (d *dedupIndex) undoFilter(res dedupResult) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, k := range res.duplicates {
		k.matched = false
	}
	d.refs.buf = append(d.refs.buf, res.refs...)
}
