package scrapecache

import (
	"bytes"
	"time"

	"github.com/divvy-collector/divvy/telemetry"
)

// processStartName is the metric in which client libraries expose the start of their process.
const processStartName = "process_start_time_seconds"

// maxHistoryAge is the age up to which a page or the start of a process shows that a series is new,
// unless the interval is longer. The first value would otherwise appear as a spike in a rate.
const maxHistoryAge = 5 * time.Minute

// A pageHistory is the state from which the telemetry.History of a target's batches is computed.
// Times are Unix milliseconds.
type pageHistory struct {
	since   int64 // no node has read a page after this time; 0: the target has not been scraped here
	hasPage bool  // the cached entries are those of the page at that time

	processStart  int64            // 0: unknown
	processSeries telemetry.Handle // may be Dropped
}

// begin prepares the first scrape of a target on this node. A previous owner may have served the
// last slot.
func (h *pageHistory) begin(v *Visit) {
	switch {
	case h.since != 0:
	case !v.UnscrapedSince.IsZero():
		h.since = v.UnscrapedSince.UnixMilli()
	default:
		h.since = v.Time.Add(-v.Target.Interval).UnixMilli()
	}
}

// observeSample records the start of the process. The caller may skip cached series.
func (h *pageHistory) observeSample(text []byte, handle telemetry.Handle, v float64) {
	rest, ok := bytes.CutPrefix(text, []byte(processStartName))
	hasLongerName := len(rest) > 0 && rest[0] == '_'
	if ok && !hasLongerName {
		h.processSeries = handle
		h.setProcessStart(v)
	}
}

func (h *pageHistory) setProcessStart(seconds float64) {
	const maxSeconds = 1e12 // the conversion of larger numbers may overflow

	h.processStart = 0
	if seconds > 0 && seconds < maxSeconds {
		h.processStart = int64(seconds * 1000)
	}
}

// refreshProcessStart finds the sample that a fast path has read.
func (h *pageHistory) refreshProcessStart(samples []telemetry.Sample) {
	if h.processSeries == telemetry.Dropped {
		return
	}

	for _, s := range samples {
		if s.Handle == h.processSeries {
			h.setProcessStart(s.V)
			return
		}
	}
}

// noteUncached records a series that the cache lacks.
func (w *Walk) noteUncached(e *entry) {
	if e != nil && e.handle != telemetry.Dropped && w.visit.Memory.history.hasPage {
		w.batch.History.Added = append(w.batch.History.Added, e.handle)
	}
}

// completeHistory finishes the history of the batch of a successful scrape.
func (w *Walk) completeHistory() {
	m := w.visit.Memory
	h := &m.history
	out := &w.batch.History
	if h.hasPage && len(out.Added) == 0 {
		return
	}

	// Three intervals allow for one failed scrape.
	oldest := w.now - max(maxHistoryAge, 3*w.visit.Target.Interval).Milliseconds()
	hasOtherRules := len(m.entries) > 0 && m.generation != w.visit.Generation
	h.refreshProcessStart(w.batch.Samples)

	switch {
	case !h.hasPage:
		out.Since = max(h.since, oldest)
		out.ProcessStart = h.processStart
	case h.since < oldest, hasOtherRules:
		out.Added = out.Added[:0]
	default:
		out.Since = h.since
		out.ProcessStart = h.processStart
	}
}
