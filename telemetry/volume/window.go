package volume

import (
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/cache"
)

const (
	bucketSpan = 10 * time.Minute
	windowSpan = time.Hour

	// Further keys of a bucket count only for the total.
	maxBucketBytes = 2 << 20
	entryBytes     = 100
)

// A slidingWindow sums amounts by key over the last 50 to 60 minutes. The zero value is ready, and is safe
// for concurrent use.
type slidingWindow[K comparable] struct {
	mu      sync.Mutex
	buckets []bucket[K] // the oldest first
}

type bucket[K comparable] struct {
	start time.Time
	sums  map[K]Amount
	total Amount
	bytes int
}

func (w *slidingWindow[K]) add(now time.Time, key K, keyBytes int, a Amount) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if n := len(w.buckets); n == 0 || now.Sub(w.buckets[n-1].start) >= bucketSpan {
		w.expireLocked(now)
		w.buckets = append(w.buckets, bucket[K]{start: now, sums: map[K]Amount{}})
		cache.Schedule(w, windowSpan, (*slidingWindow[K]).expire)
	}

	b := &w.buckets[len(w.buckets)-1]
	b.total = b.total.plus(a)

	sum, isKnown := b.sums[key]
	if !isKnown {
		b.bytes += keyBytes + entryBytes
		if b.bytes > maxBucketBytes {
			return
		}
	}
	b.sums[key] = sum.plus(a)
}

// expire frees the old buckets of a window that is neither written nor read.
func (w *slidingWindow[K]) expire() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.expireLocked(time.Now())
}

func (w *slidingWindow[K]) expireLocked(now time.Time) {
	w.buckets = slices.DeleteFunc(w.buckets, func(b bucket[K]) bool { return now.Sub(b.start) >= windowSpan })
}

// readSums returns the sums and their total, and extends the span of b.
func (w *slidingWindow[K]) readSums(b *Builder) (sums map[K]Amount, total Amount) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.expireLocked(time.Now())
	sums = map[K]Amount{}
	for _, bucket := range w.buckets {
		total = total.plus(bucket.total)
		b.span = max(b.span, time.Since(bucket.start).Round(time.Second))
		for key, a := range bucket.sums {
			sums[key] = sums[key].plus(a)
		}
	}
	return sums, total
}
