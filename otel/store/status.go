package store

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Status returns the state of all queues, combined into one endpoint.
func (s *Store) Status() []deliver.Status { return []deliver.Status{s.sumStatus(time.Now())} }

func (s *Store) sumStatus(now time.Time) deliver.Status {
	sum := s.primary.loadStatus(now)
	totals := s.counters.counter.Totals()
	parts := []deliver.Status{sum}

	for _, q := range s.listQueues() {
		if q == s.primary {
			continue
		}

		other := q.loadStatus(now)
		if q.isQuarantine() {
			other.Apart += other.Backlog
			other.Backlog = 0
			other.Bytes = 0
			other.Behind = 0
			other.Err = ""
			other.FailingSince = time.Time{}
		}
		sum = sum.Plus(other)
		parts = append(parts, other)
	}

	// The failing tenants of one signal must not hide the outage of another.
	for _, part := range parts {
		isFailing := !part.FailingSince.IsZero() && !part.Refused && part.Backlog > 0
		if isFailing && part.FailingTenants == nil && !sum.FailingTenants.Has(part.Failure.Tenant) {
			sum.FailingTenants = nil
		}
	}

	sum.Signals = s.countSignals()
	counted := status.Endpoint{Sent: totals.Sent, SentBytes: totals.SentBytes, Dropped: totals.Dropped}
	return sum.Plus(deliver.Status{Endpoint: counted})
}

// loadStatus returns the state of one queue, with its signal in the backlogs of other nodes.
func (q *signalQueue) loadStatus(now time.Time) deliver.Status {
	s := q.endpoint.Status(now)
	if q.isQuarantine() {
		return s
	}

	for _, backlogs := range [][]status.Backlog{s.Held, s.Stranded, s.Lost} {
		for i := range backlogs {
			backlogs[i].SignalUnit = string(otel.FindUnit(q.signal))
		}
	}
	return s
}

// countSignals returns the counts of the signals that have any. The quarantine mixes signals, so
// its unit is "items".
func (s *Store) countSignals() (list []status.SignalCounts) {
	byUnit := map[string]status.SignalCounts{}
	for unit, counts := range s.counters.counter.ByTenant() {
		c := status.SignalCounts{Sent: counts.Sent.Items}
		for _, dropped := range counts.Dropped {
			c.Dropped += dropped.Items
		}
		byUnit[unit] = c
	}

	for _, q := range s.listQueues() {
		unit := string(otel.FindUnit(q.signal))
		if q.isQuarantine() {
			unit = ""
		}

		stats := q.endpoint.Stats()
		c := byUnit[unit]
		c.Backlog += stats.Items + q.endpoint.Status(time.Now()).Apart
		c.Dropped += stats.DroppedItems
		byUnit[unit] = c
	}

	for _, unit := range slices.Sorted(maps.Keys(byUnit)) {
		if c := byUnit[unit]; c != (status.SignalCounts{}) {
			c.Unit = cmp.Or(unit, "items")
			list = append(list, c)
		}
	}
	return list
}

// History returns the delivery history of the last hour.
func (s *Store) History(name string) []status.Point {
	return deliver.Endpoints{s.primary.endpoint.Main()}.History(name)
}

// Opened reports whether all queues are open, so that accepted data survives a crash and Status is
// complete.
func (s *Store) Opened() bool {
	isClosed := func(q *signalQueue) bool { return !q.endpoint.IsOpen() }
	return s.primary.endpoint.IsOpen() && !slices.ContainsFunc(s.listQueues(), isClosed)
}

// Health returns the error that blocks delivery, or nil, and the time since which that state holds.
func (s *Store) Health() (since time.Time, err error) {
	for _, q := range s.listQueues() {
		at, side, reason := q.endpoint.Fault()
		switch {
		case reason == nil && at.After(since):
			since = at
		case reason == nil:
		case q.dir == selectDir(q.signal, ""):
			return at, fmt.Errorf("%s: %w", q.signal, reason)
		case !side && q.endpoint.IsOpen() && q.endpoint.Stats().Records == 0:
			// An empty queue may never get a request that clears its error.
		case q.isQuarantine():
			return at, fmt.Errorf("quarantined requests: %w", reason)
		default:
			return at, fmt.Errorf("%s of a tenant: %w", q.signal, reason)
		}
	}
	return since, nil
}
