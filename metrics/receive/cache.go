package receive

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/telemetry"
)

// lanes is the number of batch keys over which series are spread. It determines the order on disk:
// if it changed, new samples could overtake queued ones.
const lanes = 16

// laneOf returns the lane of a series, the same in every process.
func laneOf(lset telemetry.Labels, buf *[]byte) int {
	*buf = lset.Bytes(*buf)
	return int(xxhash.Sum64(*buf) % lanes)
}

// A handleCache caches the handles of series in one sink. It is safe for concurrent use.
type handleCache struct {
	sink       telemetry.Sink
	maxEntries int64
	entries    atomic.Int64
	excess     atomic.Int64 // bytes of their labels beyond usualLabelBytes each
	bytes      atomic.Int64 // of the entries: see estimateEntry
	memory     *memory.Account
	shards     [lanes]shard
}

// A series that is not cached is resolved for each request, which costs time but no samples.
const (
	entryBytes      = 400 // here and in the sink, besides the labels
	usualLabelBytes = 1 << 10
	maxExcessBytes  = 16 << 20
)

func countExcess(lset telemetry.Labels) int64 { return max(0, int64(lset.ByteSize())-usualLabelBytes) }

func estimateEntry(lset telemetry.Labels) int64 { return entryBytes + 2*int64(lset.ByteSize()) }

// admitSeries counts a new entry, unless the cache or the memory is full. The cache gets only a third of
// the memory, because the sink copies all labels at once when its table grows.
func (c *handleCache) admitSeries(lset telemetry.Labels) bool {
	excess := countExcess(lset)
	bytes := estimateEntry(lset)

	hasTooManySeries := c.entries.Load() >= c.maxEntries
	hasTooMuchExcess := excess > 0 && c.excess.Load()+excess > maxExcessBytes
	if hasTooManySeries || hasTooMuchExcess || c.bytes.Load()+bytes > c.memory.Limit()/3 {
		return false
	}
	if c.memory.Charge(int(bytes)) != nil {
		return false
	}

	c.bytes.Add(bytes)
	c.entries.Add(1)
	c.excess.Add(excess)
	return true
}

// A shard holds the series of one lane, so that lanes do not block each other. Its mutex is not
// held while the sink is called.
type shard struct {
	mu     sync.Mutex
	series map[telemetry.Labels]*cacheEntry
	closed bool // no more entries are cached
}

// A cacheEntry is one hold on one handle:
//
//	Resolve ─► pinned ─► cached, pins 0 ◄─► pinned … ─► removed ─► Release
//
// A request pins the entry for as long as it may append with its handle. An entry that is replaced
// or evicted while pinned is released by the last request that uses it, so that no sample is
// appended with a released handle. The shard's mutex guards the fields.
type cacheEntry struct {
	handle   telemetry.Handle // may be Dropped
	epoch    telemetry.Epoch  // when it was resolved
	shard    *shard           // never changes, so it may be read without a mutex
	lastUsed time.Time        // start of the last request that used it
	sampled  int64            // Unix ms of the last sample in that request; 0: it had none
	pins     int32            // requests that are using it
	isCached bool             // is in shard.series; otherwise the last unpin releases it

	// Most samples do not need these fields, so they are in other cache lines.
	drop   accounting.Drop // for a handle that is Dropped
	md     telemetry.Metadata
	latest int64 // Unix ms of the last sample; only with Config.StartZeros
}

// newCache returns a cache for at most limit series.
func newCache(sink telemetry.Sink, limit int, account *memory.Account) *handleCache {
	c := &handleCache{sink: sink, maxEntries: int64(limit), memory: account}
	for i := range c.shards {
		c.shards[i].series = map[telemetry.Labels]*cacheEntry{}
	}
	return c
}

// A handleQuery describes the series for which a handle is needed.
type handleQuery struct {
	labels telemetry.Labels
	known  *Series             // may be nil
	md     *telemetry.Metadata // nil: no metadata to forward
	epoch  telemetry.Epoch     // the handle must be of this epoch
	now    time.Time

	sampled int64 // see cacheEntry
}

// isValidFor reports whether e has the epoch and metadata that q requires.
func (e *cacheEntry) isValidFor(q handleQuery) bool {
	if e == nil || e.epoch != q.epoch {
		return false
	}
	return q.md == nil || *q.md == e.md
}

// pin returns an entry whose handle stays valid until it is unpinned.
func (c *handleCache) pin(lane int, q handleQuery) *cacheEntry {
	s := &c.shards[lane]
	s.mu.Lock()
	e := s.findLocked(q)
	if e.isValidFor(q) {
		e.pins++
		e.lastUsed, e.sampled = q.now, q.sampled
		s.mu.Unlock()
		return e
	}
	s.mu.Unlock()

	fresh := &cacheEntry{handle: c.sink.Resolve(q.labels, q.md), epoch: q.epoch, shard: s, pins: 1}
	fresh.lastUsed, fresh.sampled = q.now, q.sampled
	if fresh.handle == telemetry.Dropped {
		fresh.drop = accounting.FindDrop(c.sink, q.labels)
	}
	if q.md != nil {
		fresh.md = *q.md
	}

	s.mu.Lock()
	kept, old := c.insertLocked(s, q, fresh)
	s.mu.Unlock()

	c.releaseHandles(old)
	return kept
}

// insertLocked caches fresh, unless another request has cached the series first or is using the
// existing entry, or the cache is full or closed. It returns the entry to use and the one to
// release. The caller must hold s.mu.
func (c *handleCache) insertLocked(s *shard, q handleQuery, fresh *cacheEntry) (use, drop *cacheEntry) {
	old := s.series[q.labels]
	if old != nil {
		fresh.latest = old.latest
	}

	switch {
	case old.isValidFor(q):
		old.pins++
		old.lastUsed, old.sampled = q.now, q.sampled
		return old, fresh
	case s.closed, old != nil && old.pins > 0, old == nil && !c.admitSeries(q.labels):
		return fresh, nil
	}

	if old != nil {
		old.isCached = false
	}
	fresh.isCached = true
	s.series[q.labels] = fresh
	return fresh, old
}

// unpin ends the use of the entries of a lane.
func (c *handleCache) unpin(lane int, list []*cacheEntry) {
	var unused []*cacheEntry
	s := &c.shards[lane]
	s.mu.Lock()
	for _, e := range list {
		e.pins--
		if e.pins == 0 && !e.isCached {
			unused = append(unused, e)
		}
	}
	s.mu.Unlock()

	c.releaseHandles(unused...)
}

// evictIdle releases the series that were last used before the given time.
func (c *handleCache) evictIdle(before time.Time) {
	isIdle := func(e *cacheEntry) bool { return e.pins == 0 && e.lastUsed.Before(before) }
	for i := range c.shards {
		c.releaseHandles(c.removeEntries(&c.shards[i], isIdle)...)
	}
}

// close releases every series and disables caching. Pinned series are released when their requests
// finish.
func (c *handleCache) close() {
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		s.closed = true
		s.mu.Unlock()

		c.releaseHandles(c.removeEntries(s, func(*cacheEntry) bool { return true })...)
	}
}

// removeEntries removes the matching entries from s and returns the unpinned ones.
func (c *handleCache) removeEntries(s *shard, shouldRemove func(*cacheEntry) bool) []*cacheEntry {
	var unused []*cacheEntry
	s.mu.Lock()
	defer s.mu.Unlock()

	for lset, e := range s.series {
		if !shouldRemove(e) {
			continue
		}

		delete(s.series, lset)
		c.entries.Add(-1)
		c.excess.Add(-countExcess(lset))
		c.bytes.Add(-estimateEntry(lset))

		e.isCached = false
		if e.pins == 0 {
			unused = append(unused, e)
		}
	}
	return unused
}

// releaseHandles releases the handles of entries that are neither cached nor pinned.
func (c *handleCache) releaseHandles(unused ...*cacheEntry) {
	var handles []telemetry.Handle
	for _, e := range unused {
		if e != nil && e.handle != telemetry.Dropped {
			handles = append(handles, e.handle)
		}
	}
	if len(handles) > 0 {
		c.sink.Release(handles)
	}
}
