package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/fleet/report/words"
	"github.com/divvy-collector/divvy/internal/runtime/accounting"
	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	sampleInterval = time.Minute     // adding up all metrics takes milliseconds
	lossWindow     = 5 * time.Minute // how long a loss is reported

	// An endpoint is a problem when its receiver has accepted no data for maxFailing, or when it is
	// behind by maxLag. Including the time for which responses are cached, an outage shows within
	// 15 seconds.
	maxFailing = 3 * time.Second
	maxLag     = 8 * time.Second
)

// lossCounters is a snapshot of the counters that do not increase on a healthy node.
type lossCounters struct {
	at      time.Time
	missed  int64 // slots
	dropped map[dropKey]int64
}

// A dropKey identifies where and why items are dropped.
type dropKey struct{ component, endpoint, reason string }

// A lossTracker keeps the lossCounters of the last lossWindow. It is safe for concurrent use.
type lossTracker struct {
	mu        sync.Mutex
	samples   []lossCounters // oldest first
	skipped   []string       // URLs of targets that were not scraped when they were due
	skippedAt time.Time      // when skipped was set
}

func readLossCounters(n *Node, at time.Time) lossCounters {
	t := lossCounters{at: at, missed: n.Load.SlotsMissed, dropped: map[dropKey]int64{}}
	for _, q := range n.Queues {
		for reason, count := range q.Dropped {
			t.dropped[dropKey{q.Component, q.Name, reason}] = count
		}
	}
	return t
}

// sampleCounters records the node's counters, at most once per sampleInterval. It returns the
// number of scrapes skipped since the previous sample, and the time of that sample.
func (l *lossTracker) sampleCounters(now time.Time, describe func() Node) (skipped int, since time.Time) {
	l.mu.Lock()
	due := len(l.samples) == 0 || now.Sub(l.samples[len(l.samples)-1].at) >= sampleInterval
	l.mu.Unlock()
	if !due {
		return 0, now
	}

	n := describe()

	l.mu.Lock()
	defer l.mu.Unlock()

	latest := readLossCounters(&n, now)
	if len(l.samples) > 0 {
		before := l.samples[len(l.samples)-1]
		skipped = int(latest.missed - before.missed)
		since = before.at
	}

	l.samples = append(l.samples, latest)
	l.samples = slices.DeleteFunc(l.samples, func(t lossCounters) bool { return now.Sub(t.at) > lossWindow })
	return skipped, since
}

// setSkippedTargets records the URLs of the targets with skipped scrapes.
func (l *lossTracker) setSkippedTargets(urls []string, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.skipped = urls
	l.skippedAt = now
}

// listSkipProblems reports the scrapes that a node has skipped in the last minutes.
func (l *lossTracker) listSkipProblems(n *Node, now time.Time) (list []NodeProblem) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if len(l.samples) == 0 {
		return nil
	}

	before := l.samples[0]
	span := now.Sub(before.at).Round(time.Second)
	// One skipped scrape is a gap of an interval; the timeline names its target.
	if d := n.Load.SlotsMissed - before.missed; d > 1 {
		text := fmt.Sprintf("%s skipped in the last %s", words.Count(int(d), "scrape"), span)
		if len(l.skipped) > 0 && now.Sub(l.skippedAt) <= lossWindow {
			text += ": " + words.List(l.skipped)
		}

		since := l.findLastSampleLocked(func(c lossCounters) bool { return c.missed == before.missed })
		list = append(list, newSkipProblem(text, since))
	}
	return list
}

// findLastSampleLocked returns the time of the last sample that matches. The caller must hold mu.
func (l *lossTracker) findLastSampleLocked(matches func(lossCounters) bool) (at time.Time) {
	for _, c := range l.samples {
		if matches(c) {
			at = c.at
		}
	}
	return at
}

// listDiscarded returns the items that a node's endpoints have lost in the last minutes.
func (l *lossTracker) listDiscarded(n *Node, now time.Time) (list []accounting.Finding) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if len(l.samples) == 0 {
		return nil
	}

	before := l.samples[0]
	queues := slices.SortedFunc(slices.Values(n.Queues), func(a, b status.Endpoint) int {
		return cmp.Or(cmp.Compare(a.Component, b.Component), cmp.Compare(a.Name, b.Name))
	})

	for _, q := range queues {
		for _, reason := range slices.Sorted(maps.Keys(q.Dropped)) {
			key := dropKey{q.Component, q.Name, reason}
			isUnchanged := func(c lossCounters) bool { return c.dropped[key] == before.dropped[key] }
			if d := q.Dropped[reason] - before.dropped[key]; d > 0 {
				list = append(list, accounting.Finding{
					Kind:      accounting.Discards,
					Component: q.Component,
					Unit:      accounting.Unit(q.Units()),
					Count:     d,
					Span:      now.Sub(before.at),
					Reason:    q.DropReason(reason),
					Since:     l.findLastSampleLocked(isUnchanged),
				})
			}
		}
	}
	return list
}
