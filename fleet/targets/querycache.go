package targets

import (
	"sync"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

// A queryCache caches results by query, so that concurrent identical queries share the work.
type queryCache[T any] struct {
	mu      sync.Mutex
	entries map[fleet.TargetQuery]*poll.Cached[T]
}

// maxCachedQueries is the size above which a queryCache is cleared.
const maxCachedQueries = 64

// entryFor returns the cache entry of q, and creates it if necessary.
func (c *queryCache[T]) entryFor(q fleet.TargetQuery) *poll.Cached[T] {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.entries == nil || len(c.entries) > maxCachedQueries {
		c.entries = map[fleet.TargetQuery]*poll.Cached[T]{}
	}
	if c.entries[q] == nil {
		c.entries[q] = new(poll.Cached[T])
	}
	return c.entries[q]
}
