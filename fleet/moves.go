package fleet

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// maxCountedAge is the age of a join beyond which its moves are not counted. The View has dropped the
// former owners by then, and a starting node learns of such a join for each of its peers.
const maxCountedAge = time.Minute

// A moveCounter counts the targets that events move to or from their nodes.
type moveCounter struct {
	before, after owner.View // the Views without and with the events
	locators      []owner.Locator
}

// countMoved sets Moved in the events, except for joins before oldest.
func (c moveCounter) countMoved(events []*Event, oldest time.Time) {
	var dated []*Event
	for _, e := range events {
		if e.Kind == EventJoined && e.Date.Before(oldest) {
			continue
		}
		e.Moved = 0

		// A death that findDeathTime has postponed may have a Date at which the node owned no keys.
		isPostponedDeath := e.Kind == EventDied && e.At.After(e.Date)
		if e.Date.IsZero() || isPostponedDeath {
			c.countBetweenViews(e)
		} else {
			dated = append(dated, e)
		}
	}

	if len(dated) > 0 {
		c.countAtDates(dated)
	}
}

// countBetweenViews counts the moves of an event without an effective time.
func (c moveCounter) countBetweenViews(e *Event) {
	for _, locator := range c.locators {
		from, _ := c.before.OwnerOf(locator, e.At)
		to, _ := c.after.OwnerOf(locator, e.At)
		e.addMove(from.Name, to.Name)
	}
}

// countAtDates counts the moves of events with effective times, in one pass over the targets.
func (c moveCounter) countAtDates(events []*Event) {
	byDate := map[int64][]*Event{}
	for _, e := range events {
		byDate[e.Date.UnixNano()] = append(byDate[e.Date.UnixNano()], e)
	}

	slices.SortFunc(events, func(a, b *Event) int { return a.Date.Compare(b.Date) })
	datesOf := c.after.EffectiveTimesByLocator(events[0].Date.Add(-1), events[len(events)-1].Date)

	for _, locator := range c.locators {
		for _, date := range datesOf(locator) {
			for _, e := range byDate[date.UnixNano()] {
				from, _ := c.after.OwnerOf(locator, date.Add(-1))
				to, _ := c.after.OwnerOf(locator, date)
				e.addMove(from.Name, to.Name)
			}
		}
	}
}

// addMove counts a target with these two owners if e has moved it.
func (e *Event) addMove(from, to string) {
	involvesNode := from == e.Node || to == e.Node
	involvesObserver := e.Seen != e.Node && (from == e.Seen || to == e.Seen)
	isCounted := !e.IsPartial || involvesObserver
	if from != to && involvesNode && isCounted {
		e.Moved++
	}
}
