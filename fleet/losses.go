package fleet

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	sampleInterval = time.Minute // of skipped scrapes; adding up all metrics takes milliseconds

	// An endpoint is a problem when its receiver has accepted no data for maxFailing, or when it is
	// behind by maxLag. Including the time for which responses are cached, an outage shows within
	// 15 seconds.
	maxFailing = 3 * time.Second
	maxLag     = 8 * time.Second
)

// A lossCounter finds the episodes in which a counter increases.
type lossCounter struct {
	accounting.Episode
	value    int64
	observed time.Time
}

// observe records the current value. began is the start of the failures, if it is known.
func (c *lossCounter) observe(value int64, began, now time.Time) {
	if now.Before(c.observed) && value <= c.value { // a concurrent caller has read the counter later
		return
	}

	if n := value - c.value; n > 0 {
		isNew := !c.IsRecent(now)
		c.Add(n, now)
		if isNew && began.After(c.observed) {
			c.Since = began
		}
	}
	c.value = value
	c.observed = now
}

// A dropKey identifies where and why items are lost.
type dropKey struct{ component, endpoint, reason string }

// A lossTracker records the losses of a node. It is safe for concurrent use.
type lossTracker struct {
	mu       sync.Mutex
	dropped  map[dropKey]lossCounter
	observed time.Time // of the last call of observeQueues

	missed        lossCounter // slots
	sampled       time.Time   // zero: there is no sample yet
	sampledMissed int64
	skipped       []string  // URLs of targets that were not scraped when they were due
	skippedAt     time.Time // when skipped was set
}

// observeQueues records the counters of all endpoints.
func (l *lossTracker) observeQueues(queues []status.Endpoint, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	dropped := map[dropKey]lossCounter{}
	for _, q := range queues {
		for reason, count := range q.Dropped {
			key := dropKey{q.Component, q.Name, reason}
			c, isKnown := l.dropped[key]
			if !isKnown {
				c.observed = l.observed
			}
			c.observe(count, q.FailingSince, now)
			dropped[key] = c
		}
	}

	l.dropped = dropped
	l.observed = now
}

// sampleCounters records the node's skipped scrapes, at most once per sampleInterval. It returns the
// number of scrapes skipped since the previous sample, and the time of that sample.
func (l *lossTracker) sampleCounters(now time.Time, describe func() Node) (skipped int, since time.Time) {
	l.mu.Lock()
	since = l.sampled
	l.mu.Unlock()
	if now.Sub(since) < sampleInterval {
		return 0, now
	}

	missed := describe().Load.SlotsMissed

	l.mu.Lock()
	defer l.mu.Unlock()

	if since.IsZero() {
		l.missed.value = missed
		l.sampledMissed = missed
	}
	l.missed.observe(missed, time.Time{}, now)

	skipped = int(missed - l.sampledMissed)
	l.sampled = now
	l.sampledMissed = missed
	return skipped, since
}

// setSkippedTargets records the URLs of the targets with skipped scrapes.
func (l *lossTracker) setSkippedTargets(urls []string, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.skipped = urls
	l.skippedAt = now
}

// listSkipProblems reports the scrapes that a node has recently skipped.
func (l *lossTracker) listSkipProblems(n *Node, now time.Time) []NodeProblem {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.sampled.IsZero() {
		return nil
	}
	l.missed.observe(n.Load.SlotsMissed, time.Time{}, now)

	// One skipped scrape is a gap of an interval; the timeline names its target.
	if l.missed.Count < 2 || !l.missed.IsRecent(now) {
		return nil
	}

	span := max(now.Sub(l.missed.Since), sampleInterval).Round(time.Second)
	text := fmt.Sprintf("%s skipped in the last %s", humanize.CountOf(int(l.missed.Count), "scrape"), span)
	if len(l.skipped) > 0 && !l.skippedAt.Before(l.missed.Since) {
		text += ": " + humanize.List(l.skipped)
	}
	return []NodeProblem{newSkipProblem(text, l.missed.Since)}
}

// listDiscarded returns the items that a node's endpoints have recently lost.
func (l *lossTracker) listDiscarded(n *Node, now time.Time) (list []accounting.Finding) {
	l.mu.Lock()
	defer l.mu.Unlock()

	queues := slices.SortedFunc(slices.Values(n.Queues), func(a, b status.Endpoint) int {
		return cmp.Or(cmp.Compare(a.Component, b.Component), cmp.Compare(a.Name, b.Name))
	})

	for _, q := range queues {
		for _, reason := range slices.Sorted(maps.Keys(q.Dropped)) {
			c := l.dropped[dropKey{q.Component, q.Name, reason}]
			if !c.IsRecent(now) {
				continue
			}

			sum := accounting.Finding{
				Kind:      accounting.Discards,
				Component: q.Component,
				Unit:      accounting.Unit(q.Units()),
				Count:     c.Count,
				Span:      max(now.Sub(c.Since), time.Second),
				Reason:    q.DropReason(reason),
				Endpoint:  q.URL,
				Status:    findRejectionStatus(reason),
				Response:  findRejectionText(q, reason),
				Since:     c.Since,
				Latest:    c.Latest,
			}

			isOther := func(r condition.Cause) bool {
				return r.Subject != reason || r.Latest.Before(c.Since.Add(-sampleInterval))
			}
			list = append(list, splitByRejection(sum, slices.DeleteFunc(slices.Clone(q.Rejections), isOther), now)...)
		}
	}
	return list
}

// splitByRejection returns a finding for each tenant and each reason that the receiver has given for the losses in sum.
func splitByRejection(sum accounting.Finding, all condition.Causes, now time.Time) (list []accounting.Finding) {
	if len(all) == 0 {
		return []accounting.Finding{sum}
	}

	// Series that the receiver has rejected are dropped for minutes without a further request.
	causes := all.ListRecent(now)
	if len(causes) == 0 {
		causes = all
	}

	for _, c := range causes {
		f := sum
		f.Response = formatResponse(c.Failure)
		f.Example = c.Example
		f.Cause = c.Reason
		f.Tenant = c.Tenant

		if len(all) > 1 {
			f.Count = min(c.Count, sum.Count) // each response stands for at least one item
			f.Since = c.Since
			f.Span = max(now.Sub(c.Since), time.Second)
		}
		list = append(list, f)
	}
	return list
}
