package walk

import (
	"fmt"
	"hash/maphash"
	"math"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/metrics/exposition"
	"github.com/divvy-collector/divvy/telemetry"
)

// A Walk turns one body into one batch, with the help of the target's memory
// of the body before. It reads the memory and changes none of its entries until
// commit; so a walk that fails is forgotten by not committing it.
//
// The body and the memory are walked side by side. As long as line after line
// is the one remembered, only numbers are parsed. The first line that is not
// begins a rebuild: from there on the walk writes a new memory, looks lines up
// ahead and in a table, and learns those that it does not find.
//
//	remembered ── other line ──► rebuilding ── end ──► commit replaces the memory
//	     └──────────── end ──────────────────────────► commit keeps the memory
//
// A Walk is used by one goroutine at a time, for one target after another: it
// holds the scratch space.
type Walk struct {
	seed    maphash.Seed
	line    exposition.Line
	builder labels.ScratchBuilder

	// The scrape that is being made:
	visit  *Visit
	rules  *Rules
	target *Target
	memory *Memory
	sink   telemetry.Sink
	epoch  telemetry.Epoch
	now    int64 // timestamp of the scrape, Unix ms
	maxT   int64 // beyond which timestamps are refused

	// What comes of it:
	batch telemetry.Batch
	Tally
	lost error // what was kept back and not taken

	// Where it stands:
	old          []entry // the memory; not changed
	pos          int     // index into old of the line that is expected next
	resolveAll   bool    // handles of old are not to be used: other rules, or they are wrong
	epochChanged bool    // there are other rules, and they are the sink's

	// The new memory, once one is being built:
	rebuilding bool
	next       []entry
	replaced   int                        // index in old of the line that is learnt anew, or -1
	continued  map[telemetry.Handle]bool  // handles of old whose series have another one now; used with other
	seen       []bool                     // per entry of old
	index      map[uint64]int32           // hash to index in old; built when needed
	handles    map[telemetry.Handle]bool  // of next; true: tracked
	stamped    map[telemetry.Handle]int64 // timestamps that series gave themselves
	resolved   []telemetry.Handle         // holds taken by this walk
	released   []telemetry.Handle         // holds given up by commit

	family family
	cursor lineCursor
	marked map[telemetry.Handle]exemplarID // exemplars that were appended

	example  exemplar.Exemplar // the parser's
	examples []exemplar.Exemplar

	auditor
	revisionFilter
	mask    uint64 // bits of hashes that count: all, but in tests
	damaged int    // entries that were found to be wrong

	scratch
	growthMeter
	limiter seriesLimiter
}

// maxAheadMillis is how far in the future a timestamp may be.
const maxAheadMillis = 10 * 60 * 1000

// lookAhead is the number of entries that findIndex scans before it uses the index.
const lookAhead = 8

// New returns a Walk that hashes lines with seed. Walks that share a Memory must use the same seed.
func New(seed maphash.Seed) *Walk {
	return &Walk{
		seed:      seed,
		mask:      math.MaxUint64,
		auditor:   auditor{every: auditEvery},
		builder:   labels.NewScratchBuilder(16),
		index:     map[uint64]int32{},
		handles:   map[telemetry.Handle]bool{},
		continued: map[telemetry.Handle]bool{},
		stamped:   map[telemetry.Handle]int64{},
		marked:    map[telemetry.Handle]exemplarID{},
	}
}

// startScrape prepares for w.visit. wall is the current time in Unix ms. Handles from an earlier
// epoch of the sink are resolved again, unless the revision filter finds them unaffected.
func (w *Walk) startScrape(wall int64) {
	w.maxT = wall + maxAheadMillis
	m := w.memory
	if m.sink != w.sink {
		w.settleHold()
		m.Forget()
		m.sink = w.sink
	}
	w.epoch = w.sink.Epoch()
	w.epochChanged = m.epoch != w.epoch
	w.resolveAll = m.generation != w.visit.Generation || m.isCorrupt || w.isOverLimit()
	w.limiter = seriesLimiter{quota: w.findSeriesLimit() - int(m.series), perMetric: math.MaxInt}
	if w.revision = nil; w.epochChanged && !w.resolveAll {
		w.resolveAll = !w.loadRevision(m.epoch)
	}
	w.old, w.damaged = m.entries, 0
	w.planAudits(m, w.target.Key)
	w.startPass()
}

// settleHold gives what is kept back to the sink that is about to be left.
func (w *Walk) settleHold() {
	if w.visit.Hold != nil {
		w.lost = w.visit.Hold.LetGo()
	}
}

// startPass starts or restarts reading the page.
func (w *Walk) startPass() {
	w.discardPass()
	w.resolveAll = w.resolveAll || w.failed
	if w.resolveAll {
		w.startRebuild()
		w.pos = len(w.old) // no line is expected
	}
}

// discardPass undoes the current pass and releases the handles that it resolved.
func (w *Walk) discardPass() {
	if len(w.resolved) > 0 {
		w.sink.Release(w.resolved)
	}
	w.batch.Reset()
	w.Tally, w.limiter.admitted, w.limiter.byMetric = Tally{}, 0, nil
	w.family, w.cursor = family{}, lineCursor{}
	w.resolved, w.released = w.resolved[:0], w.released[:0]
	w.pos, w.rebuilding, w.newLines, w.newBytes = 0, false, 0, 0
	clear(w.stamped)
	clear(w.marked)
}

// hashText returns the hash of a series text or line.
func (w *Walk) hashText(b []byte) uint64 { return maphash.Bytes(w.seed, b) & w.mask }

// startRebuild starts a new list of entries with the lines matched so far.
func (w *Walk) startRebuild() {
	w.rebuilding = true
	w.next = append(w.next[:0], w.old[:w.pos]...)
	w.seen = slices.Grow(w.seen[:0], len(w.old))[:len(w.old)]
	w.continued = resetMap(w.continued, len(w.old))
	w.index = resetMap(w.index, len(w.old))
	w.handles = resetMap(w.handles, len(w.old))
	for i := range w.seen {
		w.seen[i] = i < w.pos
	}
	for _, e := range w.next {
		w.handles[e.handle] = w.handles[e.handle] || e.flags&tracked != 0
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
func (w *Walk) keepEntry(e *entry) *entry {
	w.replaced = -1
	if w.rebuilding {
		w.seen[w.pos] = true
		w.pos++
		return w.addEntry(*e)
	}
	w.pos++
	return e
}

// addEntry appends e to the new entries. A series whose handle is already there becomes an alias:
// it holds a reference too, but gets no staleness marker of its own.
func (w *Walk) addEntry(e entry) *entry {
	if e.flags&meta == 0 && e.handle != telemetry.Dropped {
		e.flags &^= alias
		on, twice := w.handles[e.handle]
		if twice {
			e.flags = e.flags&^tracked | alias
		}
		w.handles[e.handle] = on || e.flags&tracked != 0
	}
	e.checksum = e.computeChecksum()
	w.next = append(w.next, e)
	return &w.next[len(w.next)-1]
}

// findEntry looks up a line and keeps its entry. It returns nil if the line is not cached, the
// entry is unusable, or mustResolve is set. known reports whether the line is cached.
func (w *Walk) findEntry(hash uint64, size int, mustResolve bool) (e *entry, known bool) {
	if !w.rebuilding {
		if w.pos < len(w.old) && w.old[w.pos].hasText(hash, size) && w.old[w.pos].isIntact() && !mustResolve {
			return w.keepEntry(&w.old[w.pos]), true
		}
		w.startRebuild()
	}
	i := w.findIndex(hash, size)
	w.replaced = i
	if i < 0 {
		return nil, false
	}
	if w.resolveAll || mustResolve || w.seen[i] || w.family.changed != "" || !w.old[i].isIntact() {
		return nil, true
	}
	w.pos = i
	return w.keepEntry(&w.old[i]), true
}

// findIndex returns the index of a line in the old entries, or -1.
func (w *Walk) findIndex(hash uint64, size int) int {
	for i := w.pos; i < min(w.pos+lookAhead, len(w.old)); i++ {
		if w.old[i].hasText(hash, size) {
			return i
		}
	}
	if len(w.index) == 0 {
		for i, e := range w.old {
			w.index[e.hash] = int32(i)
		}
	}
	if i, ok := w.index[hash]; ok && w.old[i].hasText(hash, size) {
		return int(i)
	}
	return -1
}

func (e *entry) hasText(hash uint64, size int) bool {
	return e.hash == hash && int(e.size) == size
}

// findOrResolve returns the entry of the series with this text, either from the cache or resolved
// from readLabels. isNew reports that it was not cached. For a series beyond the sample limit, both
// e and err are nil.
func (w *Walk) findOrResolve(text []byte, readLabels func() telemetry.Labels) (e *entry, isNew bool, err error) {
	if len(text) > telemetry.MaxLabelBytes {
		return nil, false, fmt.Errorf("the labels of a series have %d bytes; the limit is %d", len(text), telemetry.MaxLabelBytes)
	}
	hash := w.hashText(text)
	e, known := w.findEntry(hash, len(text), w.affectsLine(&w.line))
	switch {
	case e == nil:
		e, err = w.resolveSeries(hash, len(text), readLabels())
	case w.pos == w.due+1 && !w.auditSeries(e, readLabels()):
		return nil, false, errCorruptCache
	}
	return e, !known, err
}

// resolveSeries resolves a series in the sink and adds its entry. It returns nil, nil if the sample
// limit is already exceeded, since the scrape will fail anyway.
func (w *Walk) resolveSeries(hash uint64, size int, lset telemetry.Labels) (*entry, error) {
	if limit := int(w.rules.Limits.Samples); limit > 0 && w.Appended > limit {
		w.Added++
		return nil, nil
	}
	lset, err := w.completeLabels(lset)
	if err != nil {
		return nil, err
	}
	added := entry{hash: hash, size: uint32(size)}
	switch h := w.sink.Resolve(lset, w.findMetadata(lset.Get(model.MetricNameLabel))); {
	case h == telemetry.Dropped:
		added.drop = w.memory.drops.findRow(w.sink, lset)
	case w.admitSeries(lset):
		added.handle, w.resolved = h, append(w.resolved, h)
	default:
		added.flags, w.one[0] = limited, h
		w.sink.Release(w.one[:])
	}
	e := w.addEntry(added)
	w.addLine(size, e.handle)
	if err := w.chargeGrowth(); err != nil {
		return nil, err
	}
	return e, nil
}

// admitSample returns the timestamp for a sample of the latest entry e, and whether to append it. t
// is the exposed timestamp, or exposition.NoTime. It also updates the counters and the staleness
// tracking.
func (w *Walk) admitSample(e *entry, t int64) (int64, bool) {
	if e.handle == telemetry.Dropped {
		if e.flags&limited != 0 {
			w.Limited++
		}
		return 0, false
	}
	w.Added++
	explicit := t != exposition.NoTime && w.rules.HonorTimestamps
	if !explicit {
		t = w.now
		if e.flags&alias != 0 {
			w.Duplicates++
			return 0, false
		}
	}
	w.Appended++
	ok := true
	switch {
	case t > w.maxT:
		w.OutOfBounds++
		ok = false
	case explicit && !w.tryAdvance(e, t):
		w.OutOfOrder++
		ok = false
	}
	w.setTracked(e, ok && (!explicit || w.rules.TrackTimestamps))
	return t, ok
}

// tryAdvance records the explicit timestamp t for the series of e. It returns false if t is not
// later than the previous sample.
func (w *Walk) tryAdvance(e *entry, t int64) bool {
	last, known := w.stamped[e.handle]
	if !known {
		last, known = w.memory.timestamps[e.handle]
	}
	if !known && e.flags&tracked != 0 {
		last, known = w.memory.lastT, true
	}
	if known && t <= last {
		return false
	}
	w.stamped[e.handle] = t
	return true
}

// setTracked sets whether the series of the latest entry e gets a staleness marker when it ends. A
// series that stops being tracked gets its marker now.
func (w *Walk) setTracked(e *entry, on bool) {
	if on == (e.flags&tracked != 0) {
		return
	}
	if !w.rebuilding {
		w.startRebuild()
		e = &w.next[len(w.next)-1]
	}
	e.setFlags(e.flags ^ tracked)
	w.handles[e.handle] = on
	if on && w.epochChanged && w.replaced >= 0 {
		w.continued[w.old[w.replaced].handle] = true
	}
	if !on && e.flags&alias == 0 {
		w.appendStale(e.handle, w.now)
	}
}

// appendStale appends a staleness marker.
func (w *Walk) appendStale(h telemetry.Handle, t int64) {
	w.batch.Samples = append(w.batch.Samples,
		telemetry.Sample{Handle: h, T: t, V: math.Float64frombits(value.StaleNaN)})
}

// finishPage appends staleness markers for the cached series that the page did not have. A handle
// from before a change of the sink's rules gets none if its series continues under another handle,
// because a series must not have a marker and a sample with the same timestamp.
func (w *Walk) finishPage() {
	if !w.rebuilding && w.pos < len(w.old) {
		w.startRebuild()
	}
	if !w.rebuilding {
		return
	}
	for i, e := range w.old {
		if !w.seen[i] && !e.isIntact() {
			w.damaged++
			continue
		}
		if w.seen[i] || e.handle == telemetry.Dropped {
			continue
		}
		w.released = append(w.released, e.handle)
		if e.flags&(tracked|alias) == tracked && !w.handles[e.handle] && !w.continued[e.handle] {
			w.appendStale(e.handle, w.now)
		}
	}
}

// failScrape replaces the batch with staleness markers for all series.
func (w *Walk) failScrape() {
	counts := w.Tally
	w.discardPass()
	w.Tally = counts
	w.memory.forEachTracked(func(h telemetry.Handle) { w.appendStale(h, w.now) })
}

// commit updates the target's cache after the sink has accepted the batch.
func (w *Walk) commit(failed bool) {
	m := w.memory
	m.lastT = w.now
	w.saveProgress(m)
	if failed {
		m.untrackAll()
		m.isCorrupt = m.isCorrupt || w.failed
	} else {
		w.commitEntries()
		w.commitGrowth()
	}
	for _, r := range m.oldReports {
		w.releaseHandles([]telemetry.Handle{r.handle})
	}
	m.oldReports = nil
	w.resolved = w.resolved[:0]
}

// commitEntries stores the entries of a successful scrape in the cache.
func (w *Walk) commitEntries() {
	m := w.memory
	if w.rebuilding {
		m.replaceEntries(w.next)
	}
	m.epoch, m.generation, m.isCorrupt = w.epoch, w.visit.Generation, false
	m.storeLatest(w.stamped, w.marked)
	for _, h := range w.released {
		if _, isHeld := w.handles[h]; !isHeld {
			m.deleteLatest(h)
		}
	}
	w.releaseHandles(w.released)
}
