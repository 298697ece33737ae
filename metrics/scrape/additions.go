package scrape

import (
	"maps"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// initialDiscovery is the time after its first target in which a pool receives the rest of those that
// existed at its start. A pool that stays empty for emptyDiscovery had none.
const (
	initialDiscovery = 6 * time.Second
	emptyDiscovery   = time.Minute
)

// additions are the targets that discovery has just added. Their series count as growth, unlike those
// of a target that existed at the start or comes from another node.
type additions struct {
	since time.Time               // earlier targets existed at the start
	until map[owner.Key]time.Time // if this node is the first owner, it has a slot before then
}

// recordChanges adds the changed entries that before lacks.
func (a *additions) recordChanges(before *targetList, changed []listEntry, now time.Time) {
	if a.since.IsZero() {
		a.since = now.Add(emptyDiscovery)
		a.until = map[owner.Key]time.Time{}
	}
	if end := now.Add(initialDiscovery); len(changed) > 0 && end.Before(a.since) {
		a.since = end
	}
	if now.Before(a.since) {
		return
	}

	maps.DeleteFunc(a.until, func(_ owner.Key, until time.Time) bool { return now.After(until) })
	for _, e := range changed {
		if _, wasListed := before.find(e.key); !wasListed {
			a.until[e.key] = now.Add(2 * e.interval)
		}
	}
}

func (a *additions) isRecent(key owner.Key, now time.Time) bool { return now.Before(a.until[key]) }

// removalMemory, plus three intervals, is longer than the age up to which package scrapecache regards a
// process as new.
const removalMemory = 5 * time.Minute

// removals has the recently removed targets, by their fetch keys. A target that returns, possibly with
// other labels, has been scraped until then.
type removals map[owner.Key]removal

type removal struct{ at, expires time.Time }

// record returns r with the given entries, and without the expired ones.
func (r removals) record(removed []listEntry, now time.Time) removals {
	if len(removed) == 0 {
		return r
	}
	if r == nil {
		r = removals{}
	}

	maps.DeleteFunc(r, func(_ owner.Key, old removal) bool { return now.After(old.expires) })
	for _, e := range removed {
		r[e.fetch] = removal{at: now, expires: now.Add(removalMemory + 3*e.interval)}
	}
	return r
}
