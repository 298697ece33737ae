package walk

import (
	"bytes"
	"errors"
	"math/bits"

	"github.com/divvy-collector/divvy/metrics/exposition"
	"github.com/divvy-collector/divvy/telemetry"
)

// A corrupt scrape cache would silently attribute samples to the wrong series. Two checks detect
// corruption:
//
//   - Each entry bears a seal, a checksum of itself. It is checked whenever the
//     entry is used, so an entry that anything but the walk has changed is not
//     used: its line is learnt anew, in the same scrape. Its handle is not
//     released, for it may be another series'.
//   - A few lines of each scrape are audited: resolved once more from their
//     text, as if they were new, and compared with what the memory says. The
//     audit goes round the lines of a target. It notices what no seal can: that
//     two texts have the same hash and length, or that the memory or the sink was
//     filled wrongly. Then nothing of the memory is trusted, and the scrape
//     is read again without.

// auditEvery is the number of lines read per audited line. Each line of a target whose lines keep
// their order is therefore audited once in that many scrapes. An audit costs about as much as
// reading ten lines.
const auditEvery = 1024

// errCorruptCache aborts a pass over a page after a failed audit.
var errCorruptCache = errors.New("the scrape cache of the target is corrupt")

// An auditor selects the lines of a scrape to audit, and records the results.
type auditor struct {
	every     int  // lines read per audited line
	due       int  // cache index of the next line to audit, or -1
	remaining int  // audits left in this scrape
	unaudited int  // lines read that count towards the next audit
	resumeAt  int  // cache index at which the next scrape continues
	failed    bool // an audit has failed
	one       [1]telemetry.Handle
}

// planAudits selects the audits of a scrape. key identifies the target.
func (a *auditor) planAudits(m *Memory, key uint64) {
	unaudited := int(m.unaudited) + len(m.entries)
	if len(m.entries) == 0 {
		unaudited = int(key % uint64(a.every)) // staggers the audits of different targets
	}
	a.remaining, a.unaudited = unaudited/a.every, unaudited%a.every
	a.failed = false
	a.scheduleLine(len(m.entries), int(m.auditPos))
}

// scheduleLine makes line i the next one to audit, wrapping around at lines.
func (a *auditor) scheduleLine(lines, i int) {
	if i >= lines {
		i = 0
	}
	a.due, a.resumeAt = -1, i
	if a.remaining > 0 {
		a.due = i
	}
}

// saveProgress stores the audit position in m. A due line that was missing from the page is
// skipped.
func (a *auditor) saveProgress(m *Memory) {
	if a.due >= 0 {
		a.resumeAt++
	}
	m.unaudited, m.auditPos = int32(a.unaudited), int32(a.resumeAt)
}

// auditSeries resolves lset, the labels of a line that matched e, and reports whether e has the
// same handle.
func (w *Walk) auditSeries(e *entry, lset telemetry.Labels) bool {
	w.advanceAudit()
	h := w.sink.Resolve(addTargetLabels(lset, w.target.Labels, w.rules.HonorLabels), nil)
	w.one[0] = h
	w.sink.Release(w.one[:])
	return h == e.handle || e.flags&limited != 0 || w.sink.Epoch() != w.epoch || w.recordMismatch()
}

// auditLine audits the line at the start of body, which matched e.
func (w *Walk) auditLine(e *entry, body []byte) bool {
	l := &w.line
	err := l.Parse(body)
	if e.flags&meta == 0 {
		if err != nil || l.Kind != exposition.Series || len(l.Text) != int(e.size) {
			return w.recordMismatch()
		}
		return w.auditSeries(e, l.Labels(w.family.metricType(), &w.builder))
	}
	w.advanceAudit()
	if err != nil { // OpenMetrics-only metadata, or the end of the page
		if l.Size = bytes.IndexByte(body, '\n') + 1; l.Size == 0 {
			l.Size = len(body)
		}
	}
	return l.Kind != exposition.Series && l.Size == int(e.size) || w.recordMismatch()
}

// advanceAudit schedules the next line. A scrape stops auditing when the position wraps around.
func (w *Walk) advanceAudit() {
	w.remaining--
	w.scheduleLine(len(w.old), w.due+1)
	if w.resumeAt == 0 {
		w.due = -1
	}
}

// recordMismatch records a failed audit and returns false.
func (w *Walk) recordMismatch() bool {
	w.failed = true
	w.damaged++
	return false
}

// computeChecksum returns the checksum of e, which is not zero for a zeroed entry. It runs for
// every entry in every scrape, so it uses a single multiplication: a bit flip anywhere changes the
// upper 16 bits of the product.
func (e *entry) computeChecksum() uint16 {
	const odd = 0x9E3779B97F4A7C15 // 2^64 divided by the golden ratio
	x := e.hash ^ bits.RotateLeft64(uint64(e.handle), 40) ^ uint64(e.size)<<20 ^ uint64(e.flags)<<52
	return ^uint16(x * odd >> 48)
}

// isIntact reports whether e matches its checksum.
func (e *entry) isIntact() bool { return e.checksum == e.computeChecksum() }

// setFlags replaces the flags and updates the checksum.
func (e *entry) setFlags(f entryFlags) {
	e.flags = f
	e.checksum = e.computeChecksum()
}
