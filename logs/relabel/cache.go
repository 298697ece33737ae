package relabel

import (
	"sync"

	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/logs"
)

// entryBytes is the average size that the cache allows for the labels of an entry.
const entryBytes = 4 << 10

// A resultCache holds the results of the rules, by the address of a stream. While a stream is
// cached, its address cannot be reused. It is safe for concurrent use.
type resultCache struct {
	mu      sync.Mutex
	results *cache.Cache[*logs.Stream, result]
}

// A result is the outcome of the rules for a stream.
type result struct {
	stream *logs.Stream // nil: its lines are dropped
	rule   int          // the last one that was applied
}

// newResultCache returns a cache for about size streams.
func newResultCache(size int) *resultCache {
	c := &resultCache{results: cache.New[*logs.Stream, result](size, min(size, 1<<30)*entryBytes)}
	c.results.WithExpiry(cache.Period, &c.mu)
	return c
}

// get returns the result for a stream, or false if that is not known.
func (c *resultCache) get(from *logs.Stream) (result, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.results.Get(from)
}

// put stores the result for a stream and returns it. If another goroutine has stored one first, put
// returns that instead.
func (c *resultCache) put(from *logs.Stream, to result) result {
	c.mu.Lock()
	defer c.mu.Unlock()

	if first, known := c.results.Get(from); known {
		return first
	}
	c.results.Put(from, to, 2*int(from.Labels.ByteSize()))
	return to
}

// size returns the number of streams.
func (c *resultCache) size() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.results.Len()
}
