package otel

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Status returns the state of the Store: people see all backlogs as one endpoint.
func (s *Store) Status() []deliver.Status { return []deliver.Status{s.status(time.Now())} }

func (s *Store) status(now time.Time) deliver.Status {
	sum, totals := s.first.endpoint.Status(now), s.tally.counter.Totals()
	for _, b := range s.all() {
		if b == s.first {
			continue
		}
		other := b.endpoint.Status(now)
		if b.isAside() {
			other.Apart, other.Backlog, other.Bytes, other.Behind = other.Apart+other.Backlog, 0, 0, 0
			other.Err, other.FailingSince = "", time.Time{}
		}
		sum = sum.Plus(other)
	}
	sum.Signals = s.countSignals()
	return sum.Plus(deliver.Status{Endpoint: status.Endpoint{Sent: totals.Sent, SentBytes: totals.SentBytes, Dropped: totals.Dropped}})
}

// countSignals returns the counts of the signals that have any. The queue of requests that keep
// failing mixes signals, so it counts items.
func (s *Store) countSignals() (list []status.SignalCounts) {
	byUnit := map[string]status.SignalCounts{}
	for unit, counts := range s.tally.counter.ByTenant() {
		c := status.SignalCounts{Sent: counts.Sent.Items}
		for _, dropped := range counts.Dropped {
			c.Dropped += dropped.Items
		}
		byUnit[unit] = c
	}
	for _, b := range s.all() {
		unit, stats := string(units[b.signal]), b.endpoint.Stats()
		if b.isAside() {
			unit = ""
		}
		c := byUnit[unit]
		c.Backlog, c.Dropped = c.Backlog+stats.Items, c.Dropped+stats.DroppedItems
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

// History returns the last hour.
func (s *Store) History(name string) []status.Point {
	return deliver.Endpoints{s.first.endpoint.Main()}.History(name)
}

// Opened reports whether what is taken survives a crash, and Status knows all that waits.
func (s *Store) Opened() bool {
	return s.first.endpoint.IsOpen() && !slices.ContainsFunc(s.all(), func(b *backlog) bool { return !b.endpoint.IsOpen() })
}

// Health returns the reason why something is not delivered, or nil, and since when.
func (s *Store) Health() (since time.Time, err error) {
	for _, b := range s.all() {
		why, at, side := b.endpoint.Trouble()
		switch {
		case why == "" && at.After(since):
			since = at
		case why == "":
		case b.folder == folderOf(b.signal, ""):
			return at, fmt.Errorf("%s: %s", b.signal, why)
		case !side && b.endpoint.IsOpen() && b.endpoint.Stats().Records == 0: // it may never get anything again
		case b.isAside():
			return at, fmt.Errorf("requests that were put aside: %s", why)
		default:
			return at, fmt.Errorf("%s of a tenant: %s", b.signal, why)
		}
	}
	return since, nil
}
