package scrapecache

import (
	"fmt"
	"math"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/metrics/exposition"
	"github.com/divvy-collector/divvy/telemetry"
)

// findOrResolve returns the entry of the series with this text, either from the cache or resolved
// from readLabels. isNew reports that it was not cached. For a series beyond the sample limit, both
// e and err are nil.
func (w *Walk) findOrResolve(text []byte, readLabels func() telemetry.Labels) (e *entry, isNew bool, err error) {
	if len(text) > telemetry.MaxLabelBytes {
		return nil, false, fmt.Errorf("the labels of a series have %d bytes; the limit is %d",
			len(text), telemetry.MaxLabelBytes)
	}

	hash := w.matcher.hashText(text)
	isAffected := w.filter.affectsLine(&w.line, &w.family)
	e, known := w.matcher.findEntry(hash, len(text), isAffected, w.family.changed != "")
	switch {
	case e == nil:
		e, err = w.resolveSeries(hash, len(text), readLabels())
	case w.matcher.pos == w.auditor.due+1 && !w.auditSeries(e, readLabels()):
		return nil, false, errCorruptCache
	}

	if !known {
		w.noteUncached(e)
	}
	return e, !known, err
}

// resolveSeries resolves a series in the sink and adds its entry. It returns nil, nil if the sample
// limit is already exceeded, since the scrape will fail anyway.
func (w *Walk) resolveSeries(hash uint64, size int, lset telemetry.Labels) (*entry, error) {
	// The sink's rules may take any time for a series.
	if err := w.cost.checkDeadline(); err != nil {
		return nil, err
	}

	v := w.visit
	if limit := int(v.Rules.Limits.Samples); limit > 0 && w.Appended > limit {
		w.Added++
		return nil, nil
	}

	lset, err := v.Rules.completeLabels(lset, v.Target)
	if err != nil {
		return nil, err
	}
	if err := v.Rules.Limits.checkLabels(lset); err != nil {
		w.LabelLimit = true
		return nil, err
	}

	added := entry{hash: hash, size: uint32(size)}
	h := v.Sink.Resolve(lset, w.findMetadata(lset))
	switch {
	case h == telemetry.Dropped:
		added.drop = v.Memory.drops.findRow(v.Sink, lset)
	case w.bypassesLimiter() || w.limiter.admitSeries(lset):
		added.handle = h
		w.matcher.holdHandle(h)
	default:
		added.flags = limited
		w.matcher.releaseHandle(v.Sink, h)
	}

	e := w.matcher.addEntry(added)
	if w.matcher.replacedEntry() == nil {
		w.growth.addLine(size, e.handle)
	}
	if err := w.chargeGrowth(); err != nil {
		return nil, err
	}
	return e, nil
}

// findMetadata returns the metadata with which a series of the current family is resolved, or nil.
func (w *Walk) findMetadata(lset telemetry.Labels) *telemetry.Metadata {
	if w.visit.Rules.HonorMetadata {
		return w.family.findMetadata(lset.Get(model.MetricNameLabel))
	}
	return w.family.findTypeHint(lset)
}

// bypassesLimiter reports whether the series being resolved was already forwarded by the last
// scrape, or belongs to the first page of a target without a series limit.
func (w *Walk) bypassesLimiter() bool {
	old := w.matcher.replacedEntry()
	limits := &w.visit.Rules.Limits

	isKnown := old != nil && old.handle != telemetry.Dropped && !w.visit.Memory.isOverLimit(limits)
	isFirstUnlimitedPage := len(w.matcher.old) == 0 && limits.Series == 0
	return isKnown || isFirstUnlimitedPage
}

// chargeGrowth charges the lines read so far to the memory budget.
func (w *Walk) chargeGrowth() error {
	samplesLeft := math.MaxInt
	if limit := int(w.visit.Rules.Limits.Samples); limit > 0 {
		samplesLeft = limit - w.Appended
	}
	return w.growth.chargeBudget(w.matcher.countLines(), samplesLeft)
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
	explicit := t != exposition.NoTime && w.visit.Rules.HonorTimestamps
	if explicit {
		w.Timed++
	} else {
		t = w.now
		if e.flags&alias != 0 {
			w.Duplicates++
			return 0, false
		}
	}

	w.Appended++
	if explicit && w.visit.Rules.TrackTimestamps && w.visit.Memory.isLatestTimestamp(e.handle, t) {
		// cAdvisor repeats its samples for up to 20 seconds. A marker would hide the series, and
		// put its next sample out of order.
		w.matcher.setTracked(e, true)
		return t, false
	}

	ok := true
	switch {
	case w.timestamps.isTooFarAhead(t):
		w.OutOfBounds++
		ok = false
	case explicit && !w.timestamps.tryAdvance(w.visit.Memory, e, t):
		w.OutOfOrder++
		ok = false
	}

	mayGoStale := !explicit || w.visit.Rules.TrackTimestamps
	ended := w.matcher.setTracked(e, ok && mayGoStale)
	if ended {
		w.batch.appendStale(e.handle, w.now)
	}

	// A reload that turns TrackTimestamps off does not end the series.
	if !mayGoStale && w.visit.Memory.generation != w.visit.Generation {
		w.matcher.skipMarker(e.handle)
	}
	return t, ok
}
