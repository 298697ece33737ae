package scrapecache

import (
	"maps"
	"slices"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Cache is the scrape cache of one target. The zero Cache represents a target that was never
// scraped. It is not safe for concurrent use.
type Cache struct {
	sink       telemetry.Sink  // issuer of the handles; nil: none yet
	epoch      telemetry.Epoch // in which the entries were resolved
	generation uint64          // of the Rules with which they were resolved
	entries    []entry         // in the order of the last exposition
	lastT      int64           // timestamp of the last scrape; 0: none

	history  pageHistory
	reports  reportCache
	previous *Cache // the cache for the previous sink, until the first commit

	pageBytes uint32 // of the last page, decompressed; see growthMeter
	drops     dropTable
	collision *Collision // of the last page
	cardinality

	unaudited int32 // lines read that count towards the next audit
	auditPos  int32 // index of the next entry to audit
	isCorrupt bool  // detected by a failed scrape, which could not replace the entries

	timestamps map[telemetry.Handle]int64      // latest explicit timestamp, by series
	exemplars  map[telemetry.Handle]exemplarID // latest exemplar, by series
}

// Forget releases all handles and empties the cache, without writing staleness markers.
func (m *Cache) Forget() {
	if m.sink != nil {
		m.sink.Release(m.Holds())
	}
	if m.previous != nil {
		m.previous.Forget()
	}
	*m = Cache{lastT: m.lastT, history: pageHistory{since: m.history.since}}
}

// switchSink empties the cache for another sink. The old handles stay held for endRenamed.
func (m *Cache) switchSink(sink telemetry.Sink) {
	if m.sink != nil && m.previous == nil {
		*m = Cache{lastT: m.lastT, history: pageHistory{since: m.history.since}, previous: new(*m)}
	} else {
		m.Forget()
	}
	m.sink = sink
}

// Holds lists the handles that m holds, once per reference.
func (m *Cache) Holds() []telemetry.Handle {
	list := m.listCurrent()
	for _, r := range m.reports.old {
		list = append(list, r.handle)
	}
	return list
}

// listCurrent returns the handles of the entries and of the report series.
func (m *Cache) listCurrent() []telemetry.Handle {
	list := slices.Clone(m.reports.handles)
	for _, e := range m.entries {
		if e.handle != telemetry.Dropped && e.isIntact() {
			list = append(list, e.handle)
		}
	}
	return list
}

// forEachTracked calls f for each series that would get a staleness marker.
func (m *Cache) forEachTracked(f func(telemetry.Handle)) {
	for _, e := range m.entries {
		if e.flags&(tracked|alias) == tracked && e.isIntact() {
			f(e.handle)
		}
	}
}

// replaceEntries stores a copy of entries, because the Walk reuses the slice for other targets. The
// copy has little spare capacity.
func (m *Cache) replaceEntries(entries []entry) {
	if n := len(entries); cap(m.entries) < n || cap(m.entries) > 2*n+64 {
		m.entries = make([]entry, 0, n)
	}
	m.entries = append(m.entries[:0], entries...)
	m.drops.countEntries(entries)
}

// Resume prepares for scraping a target that other nodes may have scraped in the meantime. If the
// previous owner is alive, it writes the staleness markers.
func (m *Cache) Resume(resetLastScrape, previousOwnerAlive bool) {
	if resetLastScrape {
		m.lastT = 0
		m.history.since = 0
		m.history.hasPage = false
	}
	if previousOwnerAlive {
		m.untrackAll()
	}
}

// untrackAll records that every series has been marked stale.
func (m *Cache) untrackAll() {
	for i := range m.entries {
		if e := &m.entries[i]; e.isIntact() {
			e.setFlags(e.flags &^ tracked)
		}
	}
}

// storeLatest merges the timestamps and exemplars of a scrape into the cache.
func (m *Cache) storeLatest(timestamps map[telemetry.Handle]int64, exemplars map[telemetry.Handle]exemplarID) {
	if m.timestamps == nil && len(timestamps) > 0 {
		m.timestamps = map[telemetry.Handle]int64{}
	}
	if m.exemplars == nil && len(exemplars) > 0 {
		m.exemplars = map[telemetry.Handle]exemplarID{}
	}

	maps.Copy(m.timestamps, timestamps)
	maps.Copy(m.exemplars, exemplars)
}

func (m *Cache) isLatestTimestamp(h telemetry.Handle, t int64) bool {
	latest, ok := m.timestamps[h]
	return ok && latest == t
}

// deleteLatest deletes the timestamp and exemplar of a released handle.
func (m *Cache) deleteLatest(h telemetry.Handle) {
	delete(m.timestamps, h)
	delete(m.exemplars, h)
}

// findLastWrite returns the latest time at which the series h may have been written: its last
// explicit timestamp, or else the target's last scrape, or else one interval ago or v.UnscrapedSince.
func (m *Cache) findLastWrite(h telemetry.Handle, now int64, v *Visit) int64 {
	if last, ok := m.timestamps[h]; ok {
		return last
	}
	if m.lastT != 0 {
		return m.lastT
	}

	last := now - v.Target.Interval.Milliseconds()
	if !v.UnscrapedSince.IsZero() {
		last = min(last, v.UnscrapedSince.UnixMilli())
	}
	return last
}
