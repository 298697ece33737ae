// Package arrival is what servers for logs have in common: the streams that lines from
// others belong to, and the times at which lines arrive.
//
//	text of labels ─► Table: was it seen before? ─► Labels: rules ─► logs.Stream
//
// Senders repeat their labels with each request or line. A Table finds the stream again by
// the bytes that were sent, so labels are worked out once. Requests and connections come
// at the same time, while a stream belongs to one goroutine: each takes a Table of its own
// out of Tables and gives it back at its end.
//
// Invariant: a Table has a bound, however many labels are made up, and so has what is kept
// of Tables.
package arrival

import (
	"strings"
	"sync"
	"sync/atomic"

	"github.com/prometheus/prometheus/model/labels"
	promrelabel "github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/internal/cache"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/relabel"
	"github.com/divvy-collector/divvy/telemetry"
)

// Labels returns what rules leave of lset, without the names that begin with "__", or false
// if they drop the lines.
func Labels(rules []*promrelabel.Config, lset telemetry.Labels) (telemetry.Labels, bool) {
	after, keep := relabel.Apply(rules, lset)
	if !keep {
		return after, false
	}
	b := labels.NewBuilder(after)
	after.Range(func(l labels.Label) {
		if strings.HasPrefix(l.Name, "__") {
			b.Del(l.Name)
		}
	})
	return b.Labels(), true
}

// Found is what a Table knows of labels.
type Found struct {
	Stream *logs.Stream // nil: lines with these labels are not passed on
	Err    error        // why not; nil: rules drop them
}

// What a Table keeps.
const (
	tableSize  = 2000 // label sets, about
	tableBytes = 4 << 20
	maxKey     = 8 << 10 // bytes of one; longer ones are worked out each time
)

// A Table finds streams by bytes. One goroutine at a time uses it. The zero Table is ready.
type Table struct{ known *cache.Cache[string, Found] }

// Find returns what is known of key, or what work makes of it.
func (t *Table) Find(key []byte, compute func() Found) Found {
	if t.known == nil {
		t.known = cache.New[string, Found](tableSize, tableBytes)
	}
	f, known := cache.GetBytes(t.known, key)
	if !known {
		if f = compute(); len(key) <= maxKey {
			t.known.Put(string(key), f, 2*len(key))
		}
	}
	return f
}

// Stream returns the stream that has these labels, the same one as long as the table knows
// it. Different texts, such as two process numbers, may end as the same labels.
func (t *Table) Stream(lset telemetry.Labels) *logs.Stream {
	key := append([]byte(streamKeyPrefix), lset.Bytes(nil)...)
	return t.Find(key, func() Found { return Found{Stream: &logs.Stream{Labels: lset}} }).Stream
}

// streamKeyPrefix begins the keys of Stream. Other keys must not begin with it.
const streamKeyPrefix = "\xff\xff"

// Tables lends tables. Any number of goroutines may use it. The zero Tables is ready.
type Tables struct {
	mu   sync.Mutex
	free []*Table
}

// maxFree is how many tables are kept for later.
const maxFree = 16

// Take returns a table that nobody else has until it is given back: the one that was used
// last, so that a single sender always meets its own streams.
func (t *Tables) Take() *Table {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := len(t.free)
	if n == 0 {
		return &Table{}
	}
	last := t.free[n-1]
	t.free = t.free[:n-1]
	return last
}

// Give takes a table back.
func (t *Tables) Give(table *Table) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.free) < maxFree {
		t.free = append(t.free, table)
	}
}

// A Clock gives each line a time of its own. Receivers store lines only once that are equal
// in labels, time and text. Any number of goroutines may use it. The zero Clock is ready.
type Clock struct{ last atomic.Int64 }

// Take returns the first of n times in a row, in Unix ns, that nobody else gets: now, or as
// soon after it as there are so many.
func (c *Clock) Take(now int64, n int) int64 {
	for {
		last := c.last.Load()
		begin := max(now, last+1)
		if c.last.CompareAndSwap(last, begin+int64(n)-1) {
			return begin
		}
	}
}
