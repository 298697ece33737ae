package scrapecache

import (
	"errors"
	"fmt"
	"hash/maphash"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/metrics/exposition"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
	"github.com/divvy-collector/divvy/telemetry"
)

// A Walk converts pages to batches, using each target's Cache of its previous page. It may read a
// page in several passes, and changes the cached entries only after the sink has accepted the batch.
//
// A Walk holds scratch space and is reused for one target after another. It is not safe for
// concurrent use.
type Walk struct {
	// The current scrape:
	visit *Visit
	epoch telemetry.Epoch
	now   int64 // timestamp of the scrape, Unix ms

	// Its results:
	batch batchBuilder
	Tally
	lost error // from passing delayed batches to the previous sink

	// Parser state:
	line    exposition.Line
	builder labels.ScratchBuilder
	family  family
	cursor  lineCursor

	inflater   inflater
	matcher    matcher
	auditor    auditor
	filter     revisionFilter
	limiter    seriesLimiter
	growth     growthMeter
	cost       costMeter
	timestamps timestampChecker
	exemplars  exemplarFilter
}

// New returns a Walk that hashes lines with seed. Walks that share a Cache must use the same seed.
func New(seed maphash.Seed) *Walk {
	return &Walk{
		builder:    labels.NewScratchBuilder(16),
		matcher:    newMatcher(seed),
		auditor:    auditor{every: auditEvery},
		timestamps: newTimestampChecker(),
		exemplars:  newExemplarFilter(),
	}
}

var errRulesKeepChanging = errors.New("the receivers' rules kept changing")

// maxAttempts bounds the attempts to append a scrape while the sink's rules keep changing.
const maxAttempts = 5

// AppendPage converts a page, or a fetch error, into one batch that includes the report series, and
// appends it. It retries if the sink's rules change meanwhile.
func (w *Walk) AppendPage(v *Visit) Result {
	w.visit = v
	w.now = v.Time.UnixMilli()
	defer w.detachTarget()

	r := Result{Err: v.Err}
	body := v.Page.Body
	if r.Err == nil {
		body, r.Err = w.inflater.decodeBody(v)
	}
	switch {
	case r.Err == nil:
		r.Bytes = len(body)
	case errors.Is(r.Err, fetch.ErrBodyLimit):
		r.Bytes = -1
		r.Err = v.Rules.Limits.bodyLimitError()
	}

	w.growth = growthMeter{budget: v.Budget, page: body}
	w.cost = v.newCostMeter(v.Deadline)
	reason := r.Err
	for range maxAttempts {
		r.Err = reason
		retry := w.attemptScrape(body, &r)
		if !retry {
			return r
		}
	}
	r.Lost = errRulesKeepChanging
	return r
}

// attemptScrape reads body and appends the batch. It returns true if the sink's rules changed
// meanwhile.
func (w *Walk) attemptScrape(body []byte, r *Result) (retry bool) {
	v := w.visit
	w.startScrape(time.Now().UnixMilli())
	if r.Err == nil {
		r.Err = w.readPage(body, v.Page.ContentType)
	}

	if v.CanRepeat && v.Err == nil && errors.Is(r.Err, ErrSlow) {
		w.discardPass()
		return false
	}

	// An empty body also ends every series, but is not a failure.
	r.Ended = r.Err != nil || len(body) == 0
	if r.Ended {
		w.failScrape()
	} else {
		w.completeHistory()
	}

	r.Took = time.Since(v.Start) - v.Page.Waited
	r.Tally = w.Tally
	r.Damaged = w.auditor.damaged
	w.appendReports(r.Err == nil, r.Took, r.Bytes)

	if err := v.Check(); err != nil {
		w.discardPass()
		r.Err = err
		return false
	}

	err := v.sendBatch(&w.batch, w.epoch, r)
	if err != nil {
		w.discardPass()
		if errors.Is(err, telemetry.ErrEpoch) {
			return true
		}
		r.Lost = err
		return false
	}

	w.commit(r.Ended)
	if r.Err == nil {
		v.Memory.history.since = w.now
		v.Memory.history.hasPage = true
	}

	v.Memory.drops.countDrops(r)
	v.explainDuplicates(body, r)
	if !r.Ended {
		v.Memory.commitCardinality(r, w.now, w.limiter.byMetric)
	}

	r.Kept = true
	r.Lost = w.lost
	v.publishLive(body, r)
	return false
}

// startScrape prepares for w.visit. wall is the current time in Unix ms. Handles from an earlier
// epoch of the sink are resolved again, unless the revision filter finds them unaffected.
func (w *Walk) startScrape(wall int64) {
	v := w.visit
	m := v.Memory
	if m.sink != v.Sink {
		if v.Hold != nil { // the delayed batches belong to the previous sink
			w.lost = v.Hold.LetGo()
		}
		m.switchSink(v.Sink)
	}

	m.history.begin(v)

	w.epoch = v.Sink.Epoch()
	epochChanged := m.epoch != w.epoch
	resolveAll := m.generation != v.Generation || m.isCorrupt || m.isOverLimit(&v.Rules.Limits)
	w.filter.deactivate()
	if epochChanged && !resolveAll {
		resolveAll = !w.filter.loadRevision(v, m.epoch)
	}

	w.matcher.load(m.entries, epochChanged, resolveAll)
	w.auditor.planAudits(m, v.Target.Key)
	w.limiter = seriesLimiter{quota: v.Rules.Limits.maxSeries() - int(m.series)}
	w.growth.setBaseline(m)
	w.timestamps.setClock(wall)
	w.startPass()
}

// startPass starts or restarts reading the page.
func (w *Walk) startPass() {
	w.discardPass()
	if w.auditor.failed {
		w.matcher.invalidateHandles()
	}
	w.matcher.startPass()
}

// restartUnfiltered restarts the pass for a parser, which provides no lines to the revision filter.
// If the filter was active, all series are resolved again.
func (w *Walk) restartUnfiltered() {
	if w.filter.isActive() {
		w.matcher.invalidateHandles()
		w.filter.deactivate()
	}
	w.startPass()
}

// discardPass undoes the current pass and releases the handles that it resolved.
func (w *Walk) discardPass() {
	w.matcher.discardPass(w.visit.Sink)
	w.limiter.discardPass()
	w.growth.discardPass()
	w.timestamps.discardPass()
	w.exemplars.discardPass()

	w.batch.Reset()
	w.Tally = Tally{}
	w.family = family{typeName: w.family.typeName[:0]}
	w.cursor = lineCursor{}
}

// failScrape replaces the batch with staleness markers for all series.
func (w *Walk) failScrape() {
	counts := w.Tally
	w.discardPass()
	w.Tally = counts
	w.visit.Memory.forEachTracked(func(h telemetry.Handle) { w.batch.appendStale(h, w.now) })
}

// commit updates the target's cache after the sink has accepted the batch.
func (w *Walk) commit(failed bool) {
	m := w.visit.Memory
	wasScraped := m.lastT != 0
	m.lastT = w.now
	w.auditor.saveProgress(m)

	var released []telemetry.Handle
	if failed {
		m.untrackAll()
		m.isCorrupt = m.isCorrupt || w.auditor.failed
	} else {
		m.epoch = w.epoch
		m.generation = w.visit.Generation
		m.isCorrupt = false
		m.storeLatest(w.timestamps.latest, w.exemplars.latest)
		released = w.matcher.commit(m)
		w.growth.commit(m)
	}

	if wasScraped {
		w.endRenamed(failed)
	}
	w.visit.releaseHandles(released)
	w.visit.releasePrevious()

	for _, r := range m.reports.old {
		w.visit.releaseHandles([]telemetry.Handle{r.handle})
	}
	m.reports.old = nil
}

// detachTarget clears the state of the scrape, and frees oversized buffers.
func (w *Walk) detachTarget() {
	overBudget := w.growth.rejected || w.inflater.rejected
	w.inflater.release(overBudget)
	if overBudget {
		w.matcher.freeBuffers()
		w.batch = batchBuilder{}
	}

	w.matcher.unload()
	w.filter.deactivate()
	w.visit = nil
	w.growth = growthMeter{}
	w.cost.reserved.Release()
	w.cost = costMeter{}
	w.limiter = seriesLimiter{}
	w.family = family{typeName: w.family.typeName[:0]}
	w.cursor = lineCursor{}
	w.lost = nil
	w.batch.Reset()
}

// An Ending selects the series of a target to mark stale.
type Ending struct {
	Target  *Target
	At      int64                     // timestamp of the markers, Unix ms
	Reports bool                      // include the report series
	GoesOn  map[telemetry.Handle]bool // series to exclude
}

// End marks the series in m stale and empties m. It returns the number of staleness markers
// appended.
func (w *Walk) End(m *Cache, e Ending) (n int, err error) {
	if m.sink == nil {
		return 0, nil
	}
	defer w.detachTarget()
	defer m.Forget()

	w.batch.Reset()
	w.batch.appendFinalMarkers(m, e)
	w.batch.setTarget(e.Target)

	if err := appendInCurrentEpoch(m.sink, &w.batch.Batch); err != nil {
		return 0, fmt.Errorf("append the markers: %w", err)
	}
	return len(w.batch.Samples), nil
}
