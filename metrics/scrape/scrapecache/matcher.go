package scrapecache

import (
	"hash/maphash"
	"math"
	"slices"

	"github.com/divvy-collector/divvy/telemetry"
)

// A matcher matches the lines of a page with the cached entries of the previous page, and accounts
// for the handles that the difference adds and removes.
//
// While each line is the expected one, the matcher only advances its position. The first other line
// starts a rebuild: from there on the matcher writes a new list of entries, and finds old entries
// by scanning ahead or through an index.
//
//	in order ── other line ──► rebuilding ── end ──► commit replaces the entries
//	    └─────────── end ──────────────────────────► commit keeps the entries
//
// Invariant: the old entries do not change before commit, so a pass can always be discarded.
type matcher struct {
	seed maphash.Seed
	mask uint64 // hash bits in use: all, except in tests

	old          []entry // the cached entries
	pos          int     // index in old of the expected line; the fast paths advance it directly
	resolveAll   bool    // the handles in old are outdated or corrupt, and must not be reused
	epochChanged bool    // the sink's rules have changed since old was resolved

	// State of a rebuild:
	rebuilding bool
	next       []entry                               // the new entries
	replaced   int                                   // index in old of the line being resolved again, or -1
	seen       []bool                                // per entry of old
	index      map[uint64]int32                      // hash to index in old; built on demand
	handles    map[telemetry.Handle]bool             // of next; true: tracked
	continued  map[telemetry.Handle]telemetry.Handle // from old to new, for series that continue in a new epoch

	resolved []telemetry.Handle  // references acquired in this pass
	released []telemetry.Handle  // references to release after commit
	one      [1]telemetry.Handle // buffer of releaseHandle
}

// lookAhead is the number of entries that findIndex scans before it uses the index.
const lookAhead = 8

func newMatcher(seed maphash.Seed) matcher {
	return matcher{
		seed:      seed,
		mask:      math.MaxUint64,
		index:     map[uint64]int32{},
		handles:   map[telemetry.Handle]bool{},
		continued: map[telemetry.Handle]telemetry.Handle{},
	}
}

// load sets the cached entries for the following passes.
func (m *matcher) load(old []entry, epochChanged, resolveAll bool) {
	m.old = old
	m.epochChanged = epochChanged
	m.resolveAll = resolveAll
}

// unload drops the reference to the cached entries.
func (m *matcher) unload() { m.old = nil }

// freeBuffers frees the buffers that grow with the new series of a page.
func (m *matcher) freeBuffers() {
	m.next = nil
	m.resolved = nil
	m.handles = map[telemetry.Handle]bool{}
}

// invalidateHandles makes the following passes resolve all series again.
func (m *matcher) invalidateHandles() { m.resolveAll = true }

// startPass starts matching a page. The caller must call discardPass first.
func (m *matcher) startPass() {
	if m.resolveAll {
		m.startRebuild()
		m.pos = len(m.old) // no line is expected
	}
}

// discardPass rewinds to the first line and releases the uncommitted handles.
func (m *matcher) discardPass(sink telemetry.Sink) {
	if len(m.resolved) > 0 {
		sink.Release(m.resolved)
	}

	m.resolved = m.resolved[:0]
	m.released = m.released[:0]
	m.pos = 0
	m.rebuilding = false
}

// holdHandle takes ownership of a newly resolved handle until commit or discardPass.
func (m *matcher) holdHandle(h telemetry.Handle) { m.resolved = append(m.resolved, h) }

// releaseHandle releases a newly resolved handle that gets no entry, without allocating.
func (m *matcher) releaseHandle(sink telemetry.Sink, h telemetry.Handle) {
	m.one[0] = h
	sink.Release(m.one[:])
}

// isExpectedEntryUsed reports whether an earlier line has already matched the expected entry.
func (m *matcher) isExpectedEntryUsed() bool { return m.rebuilding && m.seen[m.pos] }

// replacedEntry returns the old entry of the line for which findEntry has just returned nil, or nil
// if the line was not cached.
func (m *matcher) replacedEntry() *entry {
	if m.replaced < 0 {
		return nil
	}
	return &m.old[m.replaced]
}

// countLines returns the number of lines matched so far.
func (m *matcher) countLines() int {
	if m.rebuilding {
		return len(m.next)
	}
	return m.pos
}

// hashText returns the hash of a series text or line.
func (m *matcher) hashText(b []byte) uint64 { return maphash.Bytes(m.seed, b) & m.mask }

// startRebuild starts a new list of entries with the lines matched so far.
func (m *matcher) startRebuild() {
	m.rebuilding = true
	m.next = append(m.next[:0], m.old[:m.pos]...)
	m.seen = slices.Grow(m.seen[:0], len(m.old))[:len(m.old)]
	m.continued = resetMap(m.continued, len(m.old))
	m.index = resetMap(m.index, len(m.old))
	m.handles = resetMap(m.handles, len(m.old))

	for i := range m.seen {
		m.seen[i] = i < m.pos
	}
	for _, e := range m.next {
		m.handles[e.handle] = m.handles[e.handle] || e.flags&tracked != 0
	}
}

// resetMap clears and returns m, or returns a new map if m is far larger than n elements need.
func resetMap[K comparable, V any](m map[K]V, n int) map[K]V {
	if len(m) > 8*n+4096 {
		return map[K]V{}
	}
	clear(m)
	return m
}

// keepEntry advances past the expected entry e, which has matched. The returned entry may be
// modified only during a rebuild: the old entries must stay unchanged in case the scrape fails.
func (m *matcher) keepEntry(e *entry) *entry {
	m.replaced = -1
	if m.rebuilding {
		m.seen[m.pos] = true
		m.pos++
		return m.addEntry(*e)
	}

	m.pos++
	return e
}

// addEntry appends e to the new entries. A series whose handle is already there becomes an alias:
// it holds a reference too, but gets no staleness marker of its own.
func (m *matcher) addEntry(e entry) *entry {
	if e.flags&meta == 0 && e.handle != telemetry.Dropped {
		e.flags &^= alias
		on, twice := m.handles[e.handle]
		if twice {
			e.flags = e.flags&^tracked | alias
		}
		m.handles[e.handle] = on || e.flags&tracked != 0
	}

	e.checksum = e.computeChecksum()
	m.next = append(m.next, e)
	return &m.next[len(m.next)-1]
}

// findEntry looks up a line and keeps its entry. It returns nil if the line is not cached, the
// entry is unusable, or mustResolve is set. During a rebuild, hasNewMetadata has the same effect.
// known reports whether the line is cached.
func (m *matcher) findEntry(hash uint64, size int, mustResolve, hasNewMetadata bool) (e *entry, known bool) {
	if !m.rebuilding {
		if !mustResolve && m.pos < len(m.old) {
			expected := &m.old[m.pos]
			if expected.hasText(hash, size) && expected.isIntact() {
				return m.keepEntry(expected), true
			}
		}
		m.startRebuild()
	}

	i := m.findIndex(hash, size)
	m.replaced = i
	if i < 0 {
		return nil, false
	}
	isOutdated := m.resolveAll || mustResolve || hasNewMetadata
	if isOutdated || m.seen[i] || !m.old[i].isIntact() {
		return nil, true
	}

	m.pos = i
	return m.keepEntry(&m.old[i]), true
}

// findIndex returns the index of a line in the old entries, or -1.
func (m *matcher) findIndex(hash uint64, size int) int {
	for i := m.pos; i < min(m.pos+lookAhead, len(m.old)); i++ {
		if m.old[i].hasText(hash, size) {
			return i
		}
	}

	if len(m.index) == 0 {
		for i, e := range m.old {
			m.index[e.hash] = int32(i)
		}
	}
	if i, ok := m.index[hash]; ok && m.old[i].hasText(hash, size) {
		return int(i)
	}
	return -1
}

// setTracked sets whether the series of the latest entry e gets a staleness marker when it ends. A
// series that stops being tracked has ended, and the caller must append its marker.
func (m *matcher) setTracked(e *entry, on bool) (ended bool) {
	if on == (e.flags&tracked != 0) {
		return false
	}

	if !m.rebuilding {
		m.startRebuild()
		e = &m.next[len(m.next)-1]
	}

	e.setFlags(e.flags ^ tracked)
	m.handles[e.handle] = on

	old := m.replacedEntry()
	wasTracked := old != nil && old.flags&(tracked|alias) != 0 && old.isIntact()
	if on && m.epochChanged && wasTracked {
		m.continued[old.handle] = e.handle
	}
	return !on && e.flags&alias == 0
}

// skipMarker keeps finishPage from marking a series that has been resolved again.
func (m *matcher) skipMarker(h telemetry.Handle) {
	if m.rebuilding {
		m.handles[h] = true
	}
}

// finishPage appends staleness markers for the cached series that the page did not have. A handle
// from before a change of the sink's rules is left to endRenamed if its series continues under
// another handle. finishPage returns the number of corrupt entries.
func (m *matcher) finishPage(b *batchBuilder, now int64) (damaged int) {
	if !m.rebuilding && m.pos < len(m.old) {
		m.startRebuild()
	}
	if !m.rebuilding {
		return 0
	}

	for i, e := range m.old {
		if !m.seen[i] && !e.isIntact() {
			damaged++
			continue
		}
		if m.seen[i] || e.handle == telemetry.Dropped {
			continue
		}

		m.released = append(m.released, e.handle)
		_, continues := m.continued[e.handle]
		if e.flags&(tracked|alias) == tracked && !m.handles[e.handle] && !continues {
			b.appendStale(e.handle, now)
		}
	}
	return damaged
}

// commit stores the entries of a finished page in cache, which takes over their handles. It returns
// the handles that the caller must release; the slice is valid until the next pass.
func (m *matcher) commit(cache *Cache) []telemetry.Handle {
	if m.rebuilding {
		cache.replaceEntries(m.next)
	}

	for _, h := range m.released {
		if _, isHeld := m.handles[h]; !isHeld {
			cache.deleteLatest(h)
		}
	}

	m.resolved = m.resolved[:0]
	return m.released
}
