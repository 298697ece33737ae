package tail

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/logs"
)

// A PositionGroup connects the Tailers of a process. One may follow app.log while another decompresses
// its rotated files. If both have the same sinks, the second continues at the position of the
// first. The zero PositionGroup is ready; nil has no members.
type PositionGroup struct {
	mu      sync.Mutex
	members []*groupMember // the running Tailers
}

// A groupMember is the view of a Tailer that the other members of its PositionGroup use.
type groupMember struct {
	positionGroup *PositionGroup // may be nil
	inbox         *inbox
	startOffsets  atomic.Pointer[startOffsets] // set by join

	filesMu *sync.Mutex // guards the parts below
	opener  *fileOpener
	store   *positionStore
	targets *targetSet
	logs    *logSet
	files   *fileTable
	policy  *startPolicy
}

// startupDelay is how long a Tailer waits for the other members to start.
const startupDelay = time.Second

func (c *PositionGroup) join(m *groupMember) {
	if c != nil {
		m.publishOffsets()

		c.mu.Lock()
		defer c.mu.Unlock()
		c.members = append(c.members, m)
	}
}

func (c *PositionGroup) leave(m *groupMember) {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.members = slices.DeleteFunc(c.members, func(o *groupMember) bool { return o == m })
	}
}

func (c *PositionGroup) listMembers() []*groupMember {
	if c == nil {
		return nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.members)
}

// findPosition copies the position that another member has for the content of f to the store of m.
// wait is true if a member is still reading that content, or is busy.
func (m *groupMember) findPosition(f *file, now time.Time) (own *position, wait bool) {
	c := m.positionGroup
	if c == nil || f.size == 0 {
		return nil, false
	}
	if base := trimRotation(f.path); base == f.path || m.targets.byPath[base] != nil {
		return nil, false
	}
	if now.Sub(m.policy.started) < startupDelay {
		return nil, true
	}

	for _, other := range c.listMembers() {
		if other == m {
			continue
		}

		p, wait := other.lookUpContent(f, m.inbox.loadSink(), now)
		if wait {
			return nil, true
		}
		if p != nil {
			return m.copyPosition(p, f), false
		}
	}
	return nil, false
}

// isSelectedElsewhere reports whether another member with the same sinks has a target for path.
func (m *groupMember) isSelectedElsewhere(path string) bool {
	return slices.ContainsFunc(m.positionGroup.listMembers(), func(other *groupMember) bool {
		return other != m && logs.SameSinks(m.inbox.loadSink(), other.inbox.loadSink()) && other.inbox.hasTarget(path)
	})
}

// copyPosition adds a position for f that continues p, the position of another member.
func (m *groupMember) copyPosition(p *position, f *file) *position {
	own := m.store.add(f.id, f.log.path, p.at)
	own.originID = p.originID
	own.off = p.off
	own.final = p.final
	own.head = p.head
	own.headSize = p.headSize
	own.tail = p.tail
	return own
}

// lookUpContent returns a copy of the position for a file of another Tailer. The caller holds that
// Tailer's lock, so waiting for this one's could deadlock.
func (m *groupMember) lookUpContent(f *file, sink logs.Sink, now time.Time) (found *position, wait bool) {
	if !logs.SameSinks(m.inbox.loadSink(), sink) {
		return nil, false
	}

	if !m.filesMu.TryLock() {
		return nil, true
	}
	defer m.filesMu.Unlock()
	if !m.opener.isConfigured() {
		return nil, true // it has not polled yet
	}

	for _, p := range slices.Backward(m.store.listOriginals(f)) {
		if !canRotateTo(p.path, f.path) || !f.hasContent(p) {
			continue
		}

		reader := m.files.findReader(p)
		isAtTarget := reader != nil && reader.target != nil && resolvesTo(reader.path, reader.id)
		if isAtTarget && reader.id != f.id && reader.hasContent(p) {
			return nil, f.mayBeCopying(now) // the original still has the content
		}

		isRead := p.final || f.endsAt(p.off)
		l := m.logs.byPath[p.path]
		awaitsFirstPoll := l != nil && l.polled == 0
		mayAdvance := reader != nil || awaitsFirstPoll
		return new(*p), !isRead && mayAdvance
	}
	return nil, false
}

// endsAt reports whether the content of f is known to have the length off.
func (f *file) endsAt(off int64) bool {
	if f.compressed != nil {
		return f.compressed.hasLength(off)
	}
	return off == f.size
}
