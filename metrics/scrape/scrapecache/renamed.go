package scrapecache

import (
	"cmp"
	"slices"

	"github.com/divvy-collector/divvy/telemetry"
)

// endRenamed appends the markers for the series that a reload has renamed. The entries of the scrape must be
// committed, and the old handles still be held.
func (w *Walk) endRenamed(failed bool) {
	m := w.visit.Memory
	before := m.sink
	pairs := m.reports.listContinued()
	switch {
	case m.previous != nil:
		before = m.previous.sink
		pairs = pairHandles(m.previous, m)
	case !failed:
		pairs = append(pairs, w.matcher.listContinued()...)
	}
	if len(pairs) == 0 {
		return
	}

	var source batchBuilder
	source.setTarget(w.visit.Target)
	change := telemetry.Renaming{
		Before:  before,
		After:   m.sink,
		Pairs:   pairs,
		Current: m.listCurrent(),
		Source:  source.Batch,
		At:      w.now,
	}

	if w.visit.Hold != nil { // the markers must not overtake the delayed samples
		w.visit.Hold.calls = append(w.visit.Hold.calls, delayedCall{change: &change})
		return
	}
	w.lost = cmp.Or(w.lost, change.EndRenamed())
}

// pairHandles matches the series of two caches of a target, which have different sinks.
func pairHandles(before, after *Cache) (pairs []telemetry.RenamedPair) {
	byText := make(map[uint64]telemetry.Handle, len(after.entries))
	for _, e := range after.entries {
		byText[e.hash] = e.handle
	}

	for _, e := range before.entries {
		if e.flags&(tracked|alias) == tracked && e.isIntact() {
			pairs = append(pairs, telemetry.RenamedPair{Before: e.handle, After: byText[e.hash]})
		}
	}
	for i := range min(len(before.reports.handles), len(after.reports.handles)) {
		pairs = append(pairs, telemetry.RenamedPair{Before: before.reports.handles[i], After: after.reports.handles[i]})
	}
	return pairs
}

// listContinued returns the series of a finished page that continue under another handle.
func (m *matcher) listContinued() (pairs []telemetry.RenamedPair) {
	if !m.rebuilding {
		return nil
	}

	for before, after := range m.continued {
		if before != after {
			pairs = append(pairs, telemetry.RenamedPair{Before: before, After: after})
		}
	}
	return pairs
}

// listContinued returns the report series that continue under another handle.
func (c *reportCache) listContinued() (pairs []telemetry.RenamedPair) {
	for _, r := range c.old {
		isReplaced := r.handle != telemetry.Dropped && !slices.Contains(c.handles, r.handle)
		if isReplaced && !c.hasEnded(r) {
			pairs = append(pairs, telemetry.RenamedPair{Before: r.handle, After: c.handles[r.index]})
		}
	}
	return pairs
}

// releasePrevious releases the handles of the previous sink.
func (v *Visit) releasePrevious() {
	previous := v.Memory.previous
	v.Memory.previous = nil

	switch {
	case previous == nil:
	case v.Hold != nil:
		v.Hold.delayRelease(previous.sink, previous.Holds())
	default:
		previous.Forget()
	}
}
