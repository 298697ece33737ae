package walk

import (
	"bytes"
	"errors"

	"github.com/divvy-collector/divvy/internal/memory"
	"github.com/divvy-collector/divvy/telemetry"
)

// A page is charged to the memory budget only for its growth since the target's last page. A target
// that has not grown is therefore never rejected, even if all its series are new.
const (
	lineBytes   = 100 // of an entry and its scratch space
	seriesBytes = 150 // of a series in the sinks, besides its text

	// After forecastEvery new lines the rest of the page is estimated, since sinks keep the
	// capacity for the series of a failed scrape. Rules may drop most of the rest, so the
	// forecast is at most forecastFactor times the measured part.
	forecastEvery, forecastFactor = 4096, 8
)

// A growthMeter measures the memory that one scrape adds to its target, and charges it to the
// budget.
type growthMeter struct {
	page               []byte
	pageLines          int // 0: not counted yet
	newLines, newBytes int // of the lines that are not cached
	charged            int
	rejected           bool
	reserved           memory.Reservation // for the decompressed page
}

// hasPageGrown reports whether the page is clearly larger than the last one that was charged.
func (w *Walk) hasPageGrown() bool {
	last := int(w.memory.pageBytes)
	return len(w.page) > last+last/8
}

// addLine counts a line that was not cached. size is the length of its series text.
func (w *Walk) addLine(size int, h telemetry.Handle) {
	if w.replaced >= 0 {
		return
	}
	if w.newLines, w.newBytes = w.newLines+1, w.newBytes+lineBytes; h != telemetry.Dropped {
		w.newBytes += seriesBytes + size
	}
}

// chargeGrowth charges the growth so far, and returns a *memory.Error if the page does not fit.
func (w *Walk) chargeGrowth() error {
	due := w.newBytes
	if due > 0 && !w.hasPageGrown() { // as many new lines as have vanished are free
		due = w.newBytes / w.newLines * min(len(w.next)-len(w.old), w.newLines)
	}
	if due <= w.charged {
		return nil
	}
	err := w.visit.Budget.ChargeTarget(due-w.charged, len(w.page))
	if err == nil {
		if w.charged = due; w.newLines%forecastEvery != 0 {
			return nil
		}
		err = w.visit.Budget.Check(min(w.forecastRest(), forecastFactor*due))
	}
	if e, ok := errors.AsType[*memory.Error](err); ok {
		w.rejected = true
		return &memory.Error{Needed: int64(due + w.forecastRest()), Free: e.Free + int64(w.charged)}
	}
	return nil
}

// forecastRest returns the bytes that the new lines in the rest of the page will probably take.
func (w *Walk) forecastRest() int {
	if w.pageLines == 0 {
		w.pageLines = 1 + bytes.Count(w.page, []byte{'\n'})
	}
	rest := w.pageLines - len(w.old) - w.newLines
	if limit := int(w.rules.Limits.Samples); limit > 0 {
		rest = min(rest, limit-w.Appended)
	}
	return max(rest, 0) * (w.newBytes / w.newLines)
}

// commitGrowth records the size of an accepted page.
func (w *Walk) commitGrowth() {
	if size := len(w.page); size < int(w.memory.pageBytes) || w.hasPageGrown() {
		w.memory.pageBytes = uint32(min(size, 1<<31))
	}
}

// releaseGrowth ends the scrape. After a rejection it also frees the scratch space.
func (w *Walk) releaseGrowth() {
	if w.reserved.Release(); w.rejected {
		w.next, w.resolved, w.inflated = nil, nil, nil
		w.batch, w.handles = telemetry.Batch{}, map[telemetry.Handle]bool{}
	}
	w.growthMeter, w.limiter = growthMeter{}, seriesLimiter{}
}
