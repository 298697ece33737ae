package secretfilter

import (
	"math"
	"sync"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

// maxStreams bounds each cache of streams. An evicted stream only costs another search.
const maxStreams = 10_000

// A streamCache holds the secrets in the labels of streams, and the streams with changed labels. It
// is safe for concurrent use.
type streamCache struct {
	mu      sync.Mutex
	secrets *cache.Cache[searchedStream, []secret]
	changed *cache.Cache[changedStream, *logs.Stream]
}

type searchedStream struct {
	rules  *RuleSet
	stream *logs.Stream
}

type changedStream struct {
	from   *logs.Stream
	labels string
}

func newStreamCache() *streamCache {
	c := &streamCache{}
	c.secrets = cache.New[searchedStream, []secret](maxStreams, math.MaxInt).WithExpiry(cache.Period, &c.mu)
	c.changed = cache.New[changedStream, *logs.Stream](maxStreams, math.MaxInt).WithExpiry(cache.Period, &c.mu)
	return c
}

// findSecrets returns the secrets in the labels of s. The search has no timeout, because its result is kept.
func (c *streamCache) findSecrets(rules *RuleSet, s *logs.Stream) []secret {
	c.mu.Lock()
	defer c.mu.Unlock()

	key := searchedStream{rules, s}
	if known, ok := c.secrets.Get(key); ok {
		return known
	}

	var w workspace
	w.searchLabels(rules, s.Labels, func() bool { return false })
	c.secrets.Put(key, w.secrets, 0)
	return w.secrets
}

// relabel returns s with the labels lset. The result is cached, so that lines stay in order.
func (c *streamCache) relabel(s *logs.Stream, lset telemetry.Labels) *logs.Stream {
	if labels.Equal(s.Labels, lset) {
		return s
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	key := changedStream{s, string(lset.Bytes(nil))}
	if known, ok := c.changed.Get(key); ok {
		return known
	}

	out := &logs.Stream{Labels: lset}
	c.changed.Put(key, out, 0)
	return out
}
