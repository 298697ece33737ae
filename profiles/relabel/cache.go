package relabel

import (
	"sync"

	"github.com/prometheus/prometheus/model/labels"

	generic "github.com/divvy-collector/divvy/internal/cache"
	"github.com/divvy-collector/divvy/telemetry"
)

// entryBytes is the average size that the cache allows for the labels of a pair.
const entryBytes = 4 << 10

// A cache has the results of the rules, by the hash of the labels. It is safe for concurrent use.
type cache struct {
	mu    sync.Mutex
	pairs *generic.Cache[uint64, pair]
}

// A pair is labels before and after the rules; after is empty if they drop them.
type pair struct {
	before, after telemetry.Labels
	rule          int // the last one that was applied
}

// newCache returns a cache of about size pairs.
func newCache(size int) *cache {
	return &cache{pairs: generic.New[uint64, pair](size, min(size, 1<<30)*entryBytes)}
}

// get returns the result for lset.
func (c *cache) get(lset telemetry.Labels) (pair, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p, known := c.pairs.Get(lset.Hash())
	return p, known && labels.Equal(p.before, lset)
}

// put stores a result.
func (c *cache) put(p pair) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pairs.Put(p.before.Hash(), p, int(p.before.ByteSize()+p.after.ByteSize()))
}

// size returns the number of pairs.
func (c *cache) size() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pairs.Len()
}
