package writer

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/deliver"
)

const (
	// birthTTL covers the delay of a queue in an incident. Later, a search only takes a round more.
	birthTTL = 2 * time.Minute

	// maxBirths take 4 MiB.
	maxBirths = 1 << 20

	// birthStep is the precision of the times. It is well below any scrape interval.
	birthStep = 100 * time.Millisecond
)

// A BirthLog holds the series that were created recently. With it, a search sends the series that the
// receiver has accepted before first, although the healthy path keeps no record of these. It is safe for
// concurrent use.
type BirthLog struct {
	mu    sync.Mutex
	steps []births // in order
	count int
}

// births are the series that were created within one birthStep.
type births struct {
	first, last time.Time
	keys        []uint32 // the low bits of deliver.Piece.Series
}

// Add records a new series.
func (l *BirthLog) Add(series uint64, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if len(l.steps) == 0 || now.Sub(l.steps[len(l.steps)-1].first) >= birthStep {
		l.expireLocked(now)
		l.steps = append(l.steps, births{first: now})
	}

	step := &l.steps[len(l.steps)-1]
	step.last = now
	step.keys = append(step.keys, uint32(series))
	l.count++
}

// Expire frees the old entries of a log that gets no new ones.
func (l *BirthLog) Expire(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expireLocked(now)
}

func (l *BirthLog) expireLocked(now time.Time) {
	for len(l.steps) > 0 && (l.count > maxBirths || now.Sub(l.steps[0].last) > birthTTL) {
		l.count -= len(l.steps[0].keys)
		l.steps = slices.Delete(l.steps, 0, 1)
	}
}

// FindNew implements deliver.Config.FindNew. An item gets its timestamp before its series is created,
// so only the first item of a series is as old as the series.
func (l *BirthLog) FindNew(p []deliver.Piece) map[uint64]bool {
	oldest := map[uint32]deliver.Piece{}
	since := int64(math.MaxInt64)
	for _, q := range slices.Backward(p) {
		oldest[uint32(q.Series)] = q
		since = min(since, q.Time)
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	isNew := map[uint64]bool{}
	for _, step := range l.steps {
		created := step.last.UnixMilli()
		if created < since {
			continue
		}

		for _, key := range step.keys {
			if q, ok := oldest[key]; ok && q.Time <= created {
				isNew[q.Series] = true
			}
		}
	}
	return isNew
}
