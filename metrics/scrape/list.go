package scrape

import (
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/keyindex"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/telemetry"
)

// A sharedIdentity is the part of an identity that every node needs. It is immutable.
type sharedIdentity struct {
	key, fetch owner.Key
	place      owner.Place
	interval   time.Duration
	isLocal    bool  // only this node can reach the target
	isPartial  bool  // it comes from shared discovery, or from a PodMonitor
	err        error // why the target cannot be scraped; the other fields are zero then
}

func newSummary(set *settings, found telemetry.Target) *sharedIdentity {
	id, err := newIdentity(set, found, 0)
	if err != nil {
		return &sharedIdentity{err: err}
	}

	return &sharedIdentity{
		key:       id.key,
		fetch:     id.fetch,
		place:     id.place,
		interval:  id.Interval,
		isLocal:   id.localNode != "",
		isPartial: found.Has(owner.PodHostLabel),
	}
}

// A listEntry is all that a pool keeps of a target that only other nodes scrape.
type listEntry struct {
	*sharedIdentity
	found   telemetry.Target
	foreign owner.Key
}

func (e listEntry) locator() owner.Locator {
	return owner.Locator{Key: e.key, Foreign: e.foreign, Fetch: e.fetch, Place: e.place}
}

func (e listEntry) toSchedule() schedule.Entry {
	return schedule.Entry{
		Key:      e.key,
		Foreign:  e.foreign,
		Fetch:    e.fetch,
		Place:    e.place,
		Labels:   e.found,
		Interval: e.interval,
		Here:     e.isLocal,
	}
}

// buildIdentity returns the identity of a target under the settings of its summary.
func (e listEntry) buildIdentity(set *settings) *identity {
	id, err := newIdentity(set, e.found, e.foreign)
	if err != nil {
		panic("BUG: identify a listed target: " + err.Error())
	}
	return id
}

// A targetList has the valid targets of a pool in their order, the first of each key. It does not change
// while it is the pool's current list, or is pinned.
type targetList struct {
	set       *settings // of the summaries
	entries   []listEntry
	positions keyindex.Index[owner.Key]
	pins      atomic.Int32 // readers that do not hold the pool's mu
}

// pin keeps the memory of l from being reused until unpin. The caller must hold the pool's mu.
func (l *targetList) pin() *targetList {
	l.pins.Add(1)
	return l
}

func (l *targetList) unpin() { l.pins.Add(-1) }

// recycle returns a list to fill, in the memory of l unless that is pinned.
func (l *targetList) recycle() *targetList {
	if l.pins.Load() > 0 {
		return &targetList{}
	}
	clear(l.entries)
	return &targetList{entries: l.entries, positions: l.positions}
}

// fill makes l the list of found, which has one summary each. foreign is as in Pool.SetMixed.
func (l *targetList) fill(set *settings, found []telemetry.Target, summaries []*sharedIdentity, foreign []owner.Key) {
	l.set = set
	l.entries = keyindex.ResetBuffer(l.entries, len(found))
	l.positions.Reset(len(found))

	for i, s := range summaries {
		if s.err != nil {
			continue
		}
		isFirst := l.positions.Add(s.key)
		if !isFirst {
			continue
		}

		e := listEntry{sharedIdentity: s, found: found[i]}
		if i < len(foreign) {
			e.foreign = foreign[i]
		}
		l.entries = append(l.entries, e)
	}
}

func (l *targetList) find(key owner.Key) (listEntry, bool) {
	if at, ok := l.positions.Find(key); ok {
		return l.entries[at], true
	}
	return listEntry{}, false
}

// compare returns the entries that were added or changed since before, and the removed entries.
func (l *targetList) compare(before *targetList) (changed, removed []listEntry) {
	isKept := make([]bool, len(before.entries))
	at := -1
	for _, e := range l.entries {
		// Most entries follow their predecessor, which saves a lookup.
		at++
		if at >= len(before.entries) || before.entries[at] != e {
			var ok bool
			at, ok = before.positions.Find(e.key)
			if !ok {
				changed = append(changed, e)
				continue
			}
		}

		isKept[at] = true
		if before.entries[at] != e {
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
