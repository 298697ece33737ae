package tail

import (
	"slices"
	"time"
)

// resumeTime is how long after a start the stored offsets count for HasUnread. A search selects their files
// within that time, and a file that has been opened is read to its end.
const resumeTime = 10 * time.Minute

// startOffsets are the offsets of the unfinished logs at the start of a Tailer. They are immutable.
type startOffsets struct {
	started time.Time
	byPath  map[string]int64
}

// publishOffsets stores the startOffsets. The store must be open.
func (m *groupMember) publishOffsets() {
	offsets := &startOffsets{started: m.policy.started, byPath: map[string]int64{}}
	for _, p := range m.store.byKey {
		if !p.final && p == m.store.findLatest(p.path) {
			offsets.byPath[p.path] = p.off
		}
	}
	m.startOffsets.Store(offsets)
}

// HasUnread reports whether a member that has recently started must resume the file at path, which has this size.
// It never waits for a member.
func (c *PositionGroup) HasUnread(path string, size int64) bool {
	return slices.ContainsFunc(c.listMembers(), func(m *groupMember) bool {
		offsets := m.startOffsets.Load()
		off, isKnown := offsets.byPath[path]
		return isKnown && off != size && time.Since(offsets.started) < resumeTime
	})
}
