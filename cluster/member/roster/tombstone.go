package roster

import (
	"slices"
	"time"
)

// Limits for tombstones. The retention is about as long as a machine may be suspended.
const (
	maxTombstones      = 4096
	tombstoneRetention = 24 * time.Hour
)

// A tombstone records an incarnation that has ended and was removed from the View. It prevents a
// node that was suspended or partitioned meanwhile from reviving the incarnation.
type tombstone struct {
	Entry
	createdAt time.Time
}

// A tombstoneList holds tombstones, the oldest first.
type tombstoneList []tombstone

// addAndExpire adds tombstones for ended, and drops the oldest ones that exceed the limits.
func (ts *tombstoneList) addAndExpire(now time.Time, ended []*peerState) {
	list := *ts
	for _, p := range ended {
		list = append(list, tombstone{Entry: p.Entry, createdAt: now})
	}

	list = slices.Delete(list, 0, max(len(list)-maxTombstones, 0))
	old := 0
	for old < len(list) && now.Sub(list[old].createdAt) > tombstoneRetention {
		old++
	}
	*ts = slices.Delete(list, 0, old)
}

// popEntry removes the tombstone of an incarnation and returns its entry.
func (ts *tombstoneList) popEntry(name string, instance Instance) (Entry, bool) {
	i := slices.IndexFunc(*ts, func(t tombstone) bool { return t.Instance == instance && t.Name == name })
	if i < 0 {
		return Entry{}, false
	}

	e := (*ts)[i].Entry
	*ts = slices.Delete(*ts, i, i+1)
	return e, true
}
