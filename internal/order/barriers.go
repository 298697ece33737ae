package order

import (
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
)

// A new owner holds its first samples of a target for 5 s, unless the old owner has delivered its
// last ones. Barriers at shorter distances therefore separate the two, however long the last
// scrape takes. They lie on a grid that all nodes share, so that the nodes deliver the records
// between two barriers in parallel.
const (
	barrierStep = 4 * time.Second
	barrierSpan = 64 * time.Second // after a change; longer than the scrapes that cross it
)

// Barriers places the barriers of one queue. The zero value is ready to use.
type Barriers struct {
	view   owner.View
	viewed bool
	dates  []time.Time // future changes of ownership
	change time.Time   // the latest change so far
	last   time.Time   // the latest barrier
}

// SetView records the view of the cluster. It must be called before Next whenever the view
// has changed.
func (b *Barriers) SetView(view owner.View, now time.Time) {
	b.passDates(now)
	if !b.viewed || view.Digest(now) != b.view.Digest(now) {
		// The change may have taken effect already, as that after a crash does.
		b.change = now
	}
	b.view, b.viewed, b.dates = view, true, view.Dates(now, now.AddDate(1, 0, 0))
}

// Next returns the barrier of a record that is written now, or the zero time if it needs none.
func (b *Barriers) Next(now time.Time) time.Time {
	b.passDates(now)
	if b.change.IsZero() {
		return time.Time{}
	}
	barrier := now
	if end := b.change.Add(barrierSpan); end.Before(now) {
		barrier = end
	}
	if barrier = barrier.Truncate(barrierStep); barrier.Before(b.change) {
		barrier = b.change
	}
	if !barrier.After(b.last) {
		return time.Time{}
	}
	b.last = barrier
	return barrier
}

// Repeat makes Next return the latest barrier again, because its record was not stored.
func (b *Barriers) Repeat() { b.last = time.Time{} }

func (b *Barriers) passDates(now time.Time) {
	for len(b.dates) > 0 && !b.dates[0].After(now) {
		b.change, b.dates = b.dates[0], b.dates[1:]
	}
}
