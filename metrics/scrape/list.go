package scrape

import (
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/schedule"
	"github.com/divvy-collector/divvy/internal/keyindex"
	"github.com/divvy-collector/divvy/internal/targetlist"
	"github.com/divvy-collector/divvy/telemetry"
)

// A summary is the part of an identity that every node needs. It is immutable.
type summary struct {
	key, fetch owner.Key
	place      owner.Place
	interval   time.Duration
	isLocal    bool  // only this node can reach the target
	isPartial  bool  // it comes from shared discovery, or from a PodMonitor
	err        error // why the target cannot be scraped; the other fields are zero then
}

func summarize(set *settings, found telemetry.Target) *summary {
	id, err := identify(set, found, 0)
	if err != nil {
		return &summary{err: err}
	}
	return &summary{
		key: id.key, fetch: id.fetch, place: id.place, interval: id.Interval, isLocal: id.here != "",
		isPartial: found.Has(owner.PodHostLabel),
	}
}

// An entry is all that a pool keeps of a target that only other nodes scrape.
type entry struct {
	*summary
	found   telemetry.Target
	foreign owner.Key
}

func (e entry) spot() owner.Spot {
	return owner.Spot{Key: e.key, Foreign: e.foreign, Fetch: e.fetch, Place: e.place}
}

func (e entry) toSchedule() schedule.Entry {
	return schedule.Entry{Key: e.key, Foreign: e.foreign, Fetch: e.fetch, Place: e.place, Labels: e.found, Interval: e.interval, Here: e.isLocal}
}

// identify returns the identity of a target under the settings of its summary.
func (e entry) identify(set *settings) *identity {
	id, err := identify(set, e.found, e.foreign)
	if err != nil {
		panic("BUG: identify a listed target: " + err.Error())
	}
	return id
}

// A list has the valid targets of a pool in their order, the first of each key. It does not change
// while it is the pool's current list, or is pinned.
type list struct {
	set       *settings // of the summaries
	entries   []entry
	positions keyindex.Index[owner.Key]
	pins      atomic.Int32 // readers that do not hold the pool's mu
}

// pin keeps the memory of l from being reused until unpin. It needs the pool's mu.
func (l *list) pin() *list {
	l.pins.Add(1)
	return l
}

func (l *list) unpin() { l.pins.Add(-1) }

// recycle returns a list to fill, in the memory of l unless that is pinned.
func (l *list) recycle() *list {
	if l.pins.Load() > 0 {
		return &list{}
	}
	clear(l.entries)
	return &list{entries: l.entries, positions: l.positions}
}

// fill makes l the list of found, which has one summary each. foreign is as in Pool.SetMixed.
func (l *list) fill(set *settings, found []telemetry.Target, summaries []*summary, foreign []owner.Key) {
	l.set, l.entries = set, targetlist.ResetBuffer(l.entries, len(found))
	l.positions.Reset(len(found))
	for i, s := range summaries {
		if s.err != nil || !l.positions.Add(s.key) {
			continue
		}
		e := entry{summary: s, found: found[i]}
		if i < len(foreign) {
			e.foreign = foreign[i]
		}
		l.entries = append(l.entries, e)
	}
}

func (l *list) find(key owner.Key) (entry, bool) {
	if at, ok := l.positions.Find(key); ok {
		return l.entries[at], true
	}
	return entry{}, false
}

// compare returns the entries that are new or differ from those of before, and those that only
// before has.
func (l *list) compare(before *list) (changed, removed []entry) {
	isKept := make([]bool, len(before.entries))
	at, ok := -1, false
	for _, e := range l.entries {
		// Most entries follow their predecessor, which saves a lookup.
		if at++; at >= len(before.entries) || before.entries[at] != e {
			if at, ok = before.positions.Find(e.key); !ok {
				changed = append(changed, e)
				continue
			}
		}
		if isKept[at] = true; before.entries[at] != e {
			changed = append(changed, e)
		}
	}
	for i, e := range before.entries {
		if !isKept[i] {
			removed = append(removed, e)
		}
	}
	return changed, removed
}
