package tail

import (
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/logs"
)

// A Circle connects the Tailers of a process. One may follow app.log while another decompresses
// its rotated files. If both have the same sinks, the second continues at the position of the
// first. The zero Circle is ready; nil has no members.
type Circle struct {
	mu      sync.Mutex
	members []*Tailer // the running Tailers
}

// startupDelay is how long a Tailer waits for the other members to start.
const startupDelay = time.Second

func (c *Circle) join(t *Tailer) {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.members = append(c.members, t)
	}
}

func (c *Circle) leave(t *Tailer) {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.members = slices.DeleteFunc(c.members, func(o *Tailer) bool { return o == t })
	}
}

// findPosition copies the position that another member has for the content of f to the store of t.
// wait is true if a member is still reading that content, or is busy.
func (c *Circle) findPosition(t *Tailer, f *file, now time.Time) (own *position, wait bool) {
	if base := trimRotation(f.path); c == nil || base == f.path || t.targets.byPath[base] != nil || f.size == 0 {
		return nil, false
	}
	if now.Sub(t.started) < startupDelay {
		return nil, true
	}
	c.mu.Lock()
	members := slices.Clone(c.members)
	c.mu.Unlock()
	for _, other := range members {
		if other == t {
			continue
		}
		if p, wait := other.lookUpContent(f, t.loadSink(), now); wait {
			return nil, true
		} else if p != nil {
			own = t.store.add(f.id, f.log.path, p.at)
			own.originID, own.off, own.final, own.head, own.headSize, own.tail = p.originID, p.off, p.final, p.head, p.headSize, p.tail
			return own, false
		}
	}
	return nil, false
}

// lookUpContent returns a copy of the position for a file of another Tailer. The caller holds that
// Tailer's lock, so waiting for this one's could deadlock.
func (t *Tailer) lookUpContent(f *file, sink logs.Sink, now time.Time) (found *position, wait bool) {
	if !logs.SameSinks(t.loadSink(), sink) {
		return nil, false
	}
	if !t.filesMu.TryLock() {
		return nil, true
	}
	defer t.filesMu.Unlock()
	if t.chars.newline == nil {
		return nil, true // it has not polled yet
	}
	for _, p := range slices.Backward(t.store.listOriginals(f)) {
		if !canRotateTo(p.path, f.path) || !f.hasContent(p) {
			continue
		}
		reader := t.findReader(p)
		if reader != nil && reader.target != nil && resolvesTo(reader.path, reader.id) && reader.id != f.id && reader.hasContent(p) {
			return nil, f.mayBeCopying(now) // the original still has the content
		}
		isRead := p.final || f.compressed == nil && p.off == f.size || f.compressed != nil && f.compressed.hasLength(p.off)
		l := t.logs[p.path]
		return new(*p), !isRead && (reader != nil || l != nil && l.polled == 0)
	}
	return nil, false
}
