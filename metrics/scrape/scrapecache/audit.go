package scrapecache

import (
	"bytes"
	"errors"

	"github.com/divvy-collector/divvy/metrics/exposition"
	"github.com/divvy-collector/divvy/telemetry"
)

// A corrupt scrape cache would silently attribute samples to the wrong series. Two checks detect
// corruption:
//
//   - Each entry has a checksum, which is verified on every use. The line of a corrupt entry is
//     resolved again in the same scrape. Its handle is not released, because it may belong to
//     another series.
//   - A few lines of each scrape are audited, in rotation: they are resolved again from their
//     text and compared with the cache. That detects errors that a checksum cannot: two texts
//     with the same hash and length, or a handle that was wrong from the start. The page is then
//     read again without the cache.

// auditEvery is the number of lines read per audited line. Each line of a target whose lines keep
// their order is therefore audited once in that many scrapes. An audit costs about as much as
// reading ten lines.
const auditEvery = 1024

// errCorruptCache aborts a pass over a page after a failed audit.
var errCorruptCache = errors.New("the scrape cache of the target is corrupt")

// An auditor selects the lines of a scrape to audit, and records the results.
type auditor struct {
	every     int  // lines read per audited line
	lines     int  // in the cache
	due       int  // cache index of the next line to audit, or -1
	remaining int  // audits left in this scrape
	unaudited int  // lines read that count towards the next audit
	resumeAt  int  // cache index at which the next scrape continues
	failed    bool // an audit has failed
	damaged   int  // corrupt entries found in this scrape
}

// planAudits selects the audits of a scrape. key identifies the target.
func (a *auditor) planAudits(m *Cache, key uint64) {
	a.lines = len(m.entries)
	a.failed = false
	a.damaged = 0

	a.unaudited = int(m.unaudited) + a.lines
	if a.lines == 0 {
		a.unaudited = int(key % uint64(a.every)) // staggers the audits of different targets
	}
	a.remaining = a.unaudited / a.every
	a.unaudited %= a.every

	a.scheduleLine(int(m.auditPos))
}

// scheduleLine makes line i the next one to audit, wrapping around at the end.
func (a *auditor) scheduleLine(i int) {
	if i >= a.lines {
		i = 0
	}

	a.resumeAt = i
	a.due = -1
	if a.remaining > 0 {
		a.due = i
	}
}

// saveProgress stores the audit position in m. A due line that was missing from the page is
// skipped.
func (a *auditor) saveProgress(m *Cache) {
	if a.due >= 0 {
		a.resumeAt++
	}
	m.unaudited = int32(a.unaudited)
	m.auditPos = int32(a.resumeAt)
}

// advanceAudit schedules the next line. A scrape stops auditing when the position wraps around.
func (a *auditor) advanceAudit() {
	a.remaining--
	a.scheduleLine(a.due + 1)
	if a.resumeAt == 0 {
		a.due = -1
	}
}

// recordMismatch records a failed audit and returns false.
func (a *auditor) recordMismatch() bool {
	a.failed = true
	a.damaged++
	return false
}

// auditSeries resolves lset, the labels of a line that matched e, and reports whether e has the
// same handle.
func (w *Walk) auditSeries(e *entry, lset telemetry.Labels) bool {
	w.auditor.advanceAudit()

	// The type may select the rule of an aggregation, and thus the handle.
	hint := w.family.findTypeHint(lset)
	h := w.visit.Sink.Resolve(w.visit.Target.addLabels(lset, w.visit.Rules.HonorLabels), hint)
	w.matcher.releaseHandle(w.visit.Sink, h)

	// A limited entry has no handle, and handles of different epochs are not comparable.
	if h == e.handle || e.flags&limited != 0 || w.visit.Sink.Epoch() != w.epoch {
		return true
	}
	return w.auditor.recordMismatch()
}

// auditLine audits the line at the start of body, which matched e.
func (w *Walk) auditLine(e *entry, body []byte) bool {
	l := &w.line
	err := l.Parse(body)

	if e.flags&meta == 0 {
		if err != nil || l.Kind != exposition.Series || len(l.Text) != int(e.size) {
			return w.auditor.recordMismatch()
		}
		return w.auditSeries(e, l.Labels(w.family.metricType(), &w.builder))
	}

	w.auditor.advanceAudit()
	if err != nil { // OpenMetrics-only metadata, or the end of the page
		l.Size = bytes.IndexByte(body, '\n') + 1
		if l.Size == 0 {
			l.Size = len(body)
		}
	}
	if l.Kind == exposition.Series || l.Size != int(e.size) {
		return w.auditor.recordMismatch()
	}
	return true
}
