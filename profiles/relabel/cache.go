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
type pair struct{ before, after telemetry.Labels }

// newCache returns a cache of about size pairs.
func newCache(size int) *cache {
	return &cache{pairs: generic.New[uint64, pair](size, min(size, 1<<30)*entryBytes)}
}

// get returns the result for lset.
func (c *cache) get(lset telemetry.Labels) (telemetry.Labels, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p, known := c.pairs.Get(lset.Hash())
	if !known || !labels.Equal(p.before, lset) {
		return labels.EmptyLabels(), false
	}
	return p.after, true
}

// put stores the result for before.
func (c *cache) put(before, after telemetry.Labels) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pairs.Put(before.Hash(), pair{before, after}, int(before.ByteSize()+after.ByteSize()))
}

// size returns the number of pairs.
func (c *cache) size() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pairs.Len()
}
