package relabel

import (
	"sync"

	"github.com/prometheus/prometheus/model/labels"

	generic "github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/telemetry"
)

// entryBytes is the average size that the cache allows for the labels of an entry.
const entryBytes = 4 << 10

// A cache stores the results of the rules by label hash. It is safe for concurrent use.
type cache struct {
	mu      sync.Mutex
	entries *generic.Cache[uint64, cacheEntry]
}

// A cacheEntry holds the labels before and after the rules; after is empty if the series is
// dropped.
type cacheEntry struct {
	before, after telemetry.Labels
	rule          int // index of the last rule applied
}

// newCache returns a cache of about size entries.
func newCache(size int) *cache {
	return &cache{entries: generic.New[uint64, cacheEntry](size, min(size, 1<<30)*entryBytes)}
}

// get returns the result for lset.
func (c *cache) get(lset telemetry.Labels) (cacheEntry, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, known := c.entries.Get(lset.Hash())
	return e, known && labels.Equal(e.before, lset)
}

// put stores a result.
func (c *cache) put(e cacheEntry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries.Put(e.before.Hash(), e, int(e.before.ByteSize()+e.after.ByteSize()))
}

// size returns the number of entries.
func (c *cache) size() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entries.Len()
}
