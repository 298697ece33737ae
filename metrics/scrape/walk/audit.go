package walk

import (
	"bytes"
	"errors"
	"math/bits"

	"github.com/divvy-collector/divvy/metrics/exposition"
	"github.com/divvy-collector/divvy/telemetry"
)

// A memory that is wrong would give samples to the wrong series, and nobody
// would notice. Two checks notice it:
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

// auditEvery is how many lines are walked for each one that is audited. So each
// line of a target whose lines keep their order is audited once in as many
// scrapes. An audit costs about as much as ten lines.
const auditEvery = 1024

// errCorruptCache stops a walk whose memory was found to be wrong.
var errCorruptCache = errors.New("what is remembered of the target is wrong")

// An auditor says which lines of a scrape are audited.
type auditor struct {
	every     int  // lines walked for each that is audited
	due       int  // index in the memory of the line to audit next, or -1
	remaining int  // how many are to be audited in this scrape
	unaudited int  // lines walked that no audit was made for yet
	resumeAt  int  // where the next scrape goes on
	failed    bool // an audit has failed
	one       [1]telemetry.Handle
}

// planAudits begins the audits of a scrape.
func (a *auditor) planAudits(m *Memory, key uint64) {
	unaudited := int(m.unaudited) + len(m.entries)
	if len(m.entries) == 0 {
		unaudited = int(key % uint64(a.every)) // so that targets do not come all at once
	}
	a.remaining, a.unaudited = unaudited/a.every, unaudited%a.every
	a.failed = false
	a.scheduleLine(len(m.entries), int(m.auditPos))
}

// scheduleLine sets the line to audit, of so many: i, or the first.
func (a *auditor) scheduleLine(lines, i int) {
	if i >= lines {
		i = 0
	}
	a.due, a.resumeAt = -1, i
	if a.remaining > 0 {
		a.due = i
	}
}

// saveProgress remembers how far the audits have come. A line that did not come is
// left out.
func (a *auditor) saveProgress(m *Memory) {
	if a.due >= 0 {
		a.resumeAt++
	}
	m.unaudited, m.auditPos = int32(a.unaudited), int32(a.resumeAt)
}

// auditSeries resolves the series with these labels, those of a line that the memory
// knows as e, and reports whether e has the same handle.
func (w *Walk) auditSeries(e *entry, lset telemetry.Labels) bool {
	w.advanceAudit()
	h := w.sink.Resolve(addTargetLabels(lset, w.target.Labels, w.rules.HonorLabels), nil)
	w.one[0] = h
	w.sink.Release(w.one[:])
	return h == e.handle || e.flags&limited != 0 || w.sink.Epoch() != w.epoch || w.recordMismatch()
}

// auditLine audits the line at the start of body, which the memory takes for e.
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
	if err != nil { // metadata as only OpenMetrics has it, or the end
		if l.Size = bytes.IndexByte(body, '\n') + 1; l.Size == 0 {
			l.Size = len(body)
		}
	}
	return l.Kind != exposition.Series && l.Size == int(e.size) || w.recordMismatch()
}

// advanceAudit moves on to the next line. Once round is enough for one scrape.
func (w *Walk) advanceAudit() {
	w.remaining--
	w.scheduleLine(len(w.old), w.due+1)
	if w.resumeAt == 0 {
		w.due = -1
	}
}

// recordMismatch notes that the memory is wrong, and returns false.
func (w *Walk) recordMismatch() bool {
	w.failed = true
	w.damaged++
	return false
}

// computeChecksum returns the checksum of e. That of an entry of zeros is not zero. Every
// entry pays for it in every scrape, so it is one multiplication: a bit that has
// changed anywhere changes the upper 16 bits of the product.
func (e *entry) computeChecksum() uint16 {
	const odd = 0x9E3779B97F4A7C15 // 2^64 divided by the golden ratio
	x := e.hash ^ bits.RotateLeft64(uint64(e.handle), 40) ^ uint64(e.size)<<20 ^ uint64(e.flags)<<52
	return ^uint16(x * odd >> 48)
}

// isIntact reports whether nothing but the walk has changed e.
func (e *entry) isIntact() bool { return e.checksum == e.computeChecksum() }

// setFlags gives e other flags.
func (e *entry) setFlags(f entryFlags) {
	e.flags = f
	e.checksum = e.computeChecksum()
}
