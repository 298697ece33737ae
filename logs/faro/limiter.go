package faro

import (
	"math"
	"net/http"
	"sync"

	"github.com/zeebo/xxh3"
	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/base/listener"
)

// A RateLimit is a token bucket for requests. The zero value allows all.
type RateLimit struct {
	Enabled   bool
	PerApp    bool // each pair of application and environment has a bucket
	PerSecond float64
	Burst     int
}

const maxApps = 10_000

// A limiter holds the buckets of a RateLimit. It is safe for concurrent use.
type limiter struct {
	RateLimit
	mu      sync.Mutex
	buckets *cache.Cache[uint64, *rate.Limiter]
}

func newLimiter(limit RateLimit) *limiter {
	l := &limiter{RateLimit: limit, buckets: cache.New[uint64, *rate.Limiter](maxApps, math.MaxInt32)}
	l.buckets.WithExpiry(cache.RefillPeriod(l.PerSecond, l.Burst), &l.mu)
	return l
}

// admitRequest removes a token from the bucket of a key.
func (l *limiter) admitRequest(key string) error {
	if !l.Enabled {
		return nil
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	hash := xxh3.HashString(key)
	bucket, ok := l.buckets.Get(hash)
	if !ok {
		bucket = rate.NewLimiter(rate.Limit(l.PerSecond), l.Burst)
		l.buckets.Put(hash, bucket, 0)
	}

	if !bucket.Allow() {
		return listener.RequestErrorf(http.StatusTooManyRequests,
			"more than %g requests per second; send fewer, or raise the rate in rate_limiting", l.PerSecond)
	}
	return nil
}
