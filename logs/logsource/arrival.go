package logsource

import (
	"strings"
	"sync"
	"sync/atomic"

	"github.com/prometheus/prometheus/model/labels"
	promrelabel "github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/relabel"
	"github.com/divvy-collector/divvy/telemetry"
)

// This file assigns streams and arrival times to lines, for servers that receive logs.
//
//	text of labels ─► Table: was it seen before? ─► Labels: rules ─► logs.Stream
//
// Senders repeat their labels with each request or line. A StreamTable caches streams by the received
// bytes, so labels are computed once. Requests and connections are concurrent, while a stream
// belongs to one goroutine, so each borrows its own StreamTable from StreamTables and returns it when done.
//
// Invariant: the size of a StreamTable and the number of idle tables are bounded, however many label sets
// arrive.

// RelabelStream applies rules to lset and removes the names that begin with "__". It returns false if the
// rules drop the lines.
func RelabelStream(rules []*promrelabel.Config, lset telemetry.Labels) (telemetry.Labels, bool) {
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

// FoundStream is the cached result for a label set.
type FoundStream struct {
	Stream *logs.Stream // nil: lines with these labels are not forwarded
	Err    error        // why not; nil: rules drop them
}

// The limits of a StreamTable.
const (
	tableSize  = 2000 // label sets, approximately
	tableBytes = 4 << 20
	maxKey     = 8 << 10 // bytes; longer keys are not cached
)

// A StreamTable caches streams by a byte key. It is not safe for concurrent use. The zero value is ready
// to use.
type StreamTable struct {
	known *cache.Cache[string, FoundStream]
}

// Find returns the cached result for key, or else calls compute.
func (t *StreamTable) Find(key []byte, compute func() FoundStream) FoundStream {
	if t.known == nil {
		t.known = cache.New[string, FoundStream](tableSize, tableBytes).WithExpiry(cache.Period, nil)
		t.known.OnPromote = t.keepStream
	}

	f, known := cache.GetBytes(t.known, key)
	if !known {
		t.known.Expire()
		f = compute()
		if len(key) <= maxKey {
			t.known.Put(string(key), f, 2*len(key))
		}
	}
	return f
}

// Stream returns the stream with these labels, which stays the same while it is cached. Different
// inputs, such as two process IDs, may result in the same labels.
func (t *StreamTable) Stream(lset telemetry.Labels) *logs.Stream {
	key := buildStreamKey(lset)
	return t.Find(key, func() FoundStream { return FoundStream{Stream: &logs.Stream{Labels: lset}} }).Stream
}

// keepStream marks the entry of Stream as used, so that it does not expire before the keys that
// resulted in it.
func (t *StreamTable) keepStream(f FoundStream) {
	if f.Stream != nil {
		cache.GetBytes(t.known, buildStreamKey(f.Stream.Labels))
	}
}

func buildStreamKey(lset telemetry.Labels) []byte {
	return append([]byte(streamKeyPrefix), lset.Bytes(nil)...)
}

// streamKeyPrefix starts the keys of Stream. Other keys must not start with it.
const streamKeyPrefix = "\xff\xff"

// StreamTables is a pool of tables. It is safe for concurrent use. The zero value is ready to use.
type StreamTables struct {
	mu          sync.Mutex
	free        []*StreamTable
	isScheduled bool // expireStreams will be called
}

// maxFree limits the number of idle tables.
const maxFree = 16

// Take returns a table for exclusive use until Give. It picks the most recently used one, so that a
// single sender always gets the same streams.
func (t *StreamTables) Take() *StreamTable {
	t.mu.Lock()
	defer t.mu.Unlock()

	n := len(t.free)
	if n == 0 {
		return &StreamTable{}
	}
	last := t.free[n-1]
	t.free = t.free[:n-1]
	return last
}

// Give returns a table to the pool.
func (t *StreamTables) Give(table *StreamTable) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.free) < maxFree {
		t.free = append(t.free, table)
	}

	if !t.isScheduled {
		t.isScheduled = true
		cache.Schedule(t, cache.Period, (*StreamTables).expireStreams)
	}
}

// expireStreams expires the streams of the idle tables. A table in use does that after a miss.
func (t *StreamTables) expireStreams() {
	t.mu.Lock()
	defer t.mu.Unlock()

	remaining := 0
	for _, table := range t.free {
		if table.known != nil {
			table.known.Expire()
			remaining += table.known.Len()
		}
	}

	t.isScheduled = remaining > 0
	if t.isScheduled {
		cache.Schedule(t, cache.Period, (*StreamTables).expireStreams)
	}
}

// An ArrivalClock assigns unique timestamps, because receivers deduplicate lines with equal labels, time
// and text. It is safe for concurrent use. The zero value is ready to use.
type ArrivalClock struct{ last atomic.Int64 }

// Take reserves n consecutive timestamps and returns the first, in Unix ns: now, or the next unused
// one.
func (c *ArrivalClock) Take(now int64, n int) int64 {
	for {
		last := c.last.Load()
		begin := max(now, last+1)
		if c.last.CompareAndSwap(last, begin+int64(n)-1) {
			return begin
		}
	}
}
