// Package cache provides a map that is bounded in entries and in bytes, and keeps recently used
// entries. Unused entries can also expire.
package cache

import (
	"maps"
	"slices"
	"time"
)

// A Cache has two generations. New and used entries go to the young one. When that is full, it
// replaces the old one. A Cache is not safe for concurrent use.
type Cache[K comparable, V any] struct {
	OnEvict     func(K) // is called for each evicted entry; may be nil
	OnPromote   func(V) // is called before a used entry returns to the young generation; may be nil
	AfterExpiry func()  // is called after each rotation by time, with the lock held; may be nil

	maxEntries, maxBytes int // of one generation
	young, old           map[K]entry[V]
	bytes                int     // of young
	expiry               *expiry // nil: entries do not expire
}

type entry[V any] struct {
	value V
	bytes int
}

// New returns a Cache of at most maxEntries entries and about maxBytes bytes.
func New[K comparable, V any](maxEntries, maxBytes int) *Cache[K, V] {
	return &Cache[K, V]{maxEntries: max(1, maxEntries/2), maxBytes: maxBytes / 2, young: map[K]entry[V]{}}
}

// Get returns the value of a key.
func (c *Cache[K, V]) Get(key K) (V, bool) {
	e, ok := c.young[key]
	if !ok {
		if e, ok = c.old[key]; ok {
			delete(c.old, key) // Put must not report it as evicted
			if c.OnPromote != nil {
				c.OnPromote(e.value)
			}
			c.Put(key, e.value, e.bytes)
		}
	}
	return e.value, ok
}

// GetBytes is like Get, and allocates no string for a key that is in use.
func GetBytes[V any](c *Cache[string, V], key []byte) (V, bool) {
	if e, ok := c.young[string(key)]; ok || len(c.old) == 0 {
		return e.value, ok
	}
	return c.Get(string(key))
}

// Put stores a value. bytes is the memory that key and value keep alive. The result reports
// whether other entries were evicted.
func (c *Cache[K, V]) Put(key K, value V, bytes int) (evicted bool) {
	hasMaxBytes := c.bytes >= c.maxBytes && c.bytes > 0
	if len(c.young) >= c.maxEntries || hasMaxBytes {
		evicted = len(c.old) > 0
		c.Rotate()
	}

	delete(c.old, key)
	c.young[key] = entry[V]{value, bytes}
	c.bytes += bytes

	c.ensureTimer()
	return evicted
}

// Rotate evicts the entries that were not used since the last rotation.
func (c *Cache[K, V]) Rotate() {
	if c.OnEvict != nil {
		for key := range c.old {
			c.OnEvict(key)
		}
	}

	c.old = c.young
	c.young = map[K]entry[V]{}
	c.bytes = 0
	if c.expiry != nil {
		c.expiry.rotatedAt = time.Now()
	}
}

// Len returns the number of entries.
func (c *Cache[K, V]) Len() int { return len(c.young) + len(c.old) }

// Keys returns the keys of all entries, in no order.
func (c *Cache[K, V]) Keys() []K {
	return slices.AppendSeq(slices.Collect(maps.Keys(c.young)), maps.Keys(c.old))
}

// Values yields the values of all entries, in no order.
func (c *Cache[K, V]) Values(yield func(V) bool) {
	for _, generation := range []map[K]entry[V]{c.young, c.old} {
		for _, e := range generation {
			if !yield(e.value) {
				return
			}
		}
	}
}
