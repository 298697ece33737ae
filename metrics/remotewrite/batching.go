package remotewrite

import (
	"sync"
	"time"

	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
)

// frequentFlushes is the number of flushes within commitAfter from which records wait for others.
const frequentFlushes = 8

// flushTimes holds the times of the latest calls of Writer.Flush. It is safe for concurrent use.
type flushTimes struct {
	mu     sync.Mutex
	ring   [frequentFlushes]time.Time
	oldest int // index in ring
}

func (f *flushTimes) add(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.ring[f.oldest] = now
	f.oldest = (f.oldest + 1) % len(f.ring)
}

func (f *flushTimes) isFrequent(now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return now.Sub(f.ring[f.oldest]) < commitAfter
}

// chooseWait returns how long a record may wait for others to fill its request. Each request of a
// sender is committed by itself, so frequent senders would cause as many requests to the receiver.
// Their samples wait on disk for as long as scraped samples wait in memory.
func (e *endpoint) chooseWait(r queue.Record) time.Duration {
	q := e.config.Load().Queue
	canFill := r.Kind == wire.KindWrite1 && q.Capacity >= q.MaxSamples
	if canFill && e.flushes.isFrequent(time.Now()) {
		return commitAfter
	}
	return 0
}
