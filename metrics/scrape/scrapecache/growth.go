package scrapecache

import (
	"bytes"
	"errors"

	"github.com/divvy-collector/divvy/base/memory"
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
	forecastEvery  = 4096
	forecastFactor = 8
)

// A growthMeter measures the memory that one scrape adds to its target, and charges it to the
// budget.
type growthMeter struct {
	budget             *memory.Account // may be nil
	page               []byte
	pageLines          int // 0: not counted yet
	oldLines, oldBytes int // of the target's last page
	newLines, newBytes int // of the lines that are not cached
	old                []entry
	oldTextBytes       int // of old; 0: not counted yet
	newTextBytes       int // of the new series
	charged            int // bytes, over all passes
	rejected           bool
}

// setBaseline makes the page cached in m the base of the measurement.
func (g *growthMeter) setBaseline(m *Cache) {
	g.old = m.entries
	g.oldLines = len(m.entries)
	g.oldBytes = int(m.pageBytes)
}

// discardPass resets the count of new lines. The next pass is not charged for them again.
func (g *growthMeter) discardPass() {
	g.newLines = 0
	g.newBytes = 0
	g.newTextBytes = 0
}

// hasPageGrown reports whether the page is clearly larger than the last one that was charged.
func (g *growthMeter) hasPageGrown() bool {
	return len(g.page) > g.oldBytes+g.oldBytes/8
}

// addLine counts a line that was not cached. size is the length of its series text.
func (g *growthMeter) addLine(size int, h telemetry.Handle) {
	g.newLines++
	g.newBytes += lineBytes
	if h != telemetry.Dropped {
		g.newBytes += seriesBytes + size
		g.newTextBytes += size
	}
}

// chargeBudget charges the growth so far, and returns a *memory.Error if the page does not fit.
// lines is the number of lines read, and samplesLeft the remainder of the sample limit.
func (g *growthMeter) chargeBudget(lines, samplesLeft int) error {
	for g.oldLines+g.newLines < lines { // a cached line is repeated, and gets another entry
		g.addLine(0, telemetry.Dropped)
	}

	due := g.newBytes
	if due > 0 && !g.hasPageGrown() { // as many new lines as have vanished are free
		due = g.newBytes / g.newLines * min(lines-g.oldLines, g.newLines)
		due = max(due, g.measureLongerTexts())
	}
	if due <= g.charged {
		return nil
	}

	err := g.budget.ChargeTarget(due-g.charged, len(g.page))
	if err == nil {
		g.charged = due
		if g.newLines%forecastEvery != 0 {
			return nil
		}
		err = g.budget.Check(min(g.forecastRest(samplesLeft), forecastFactor*due))
	}

	if e, ok := errors.AsType[*memory.Error](err); ok {
		g.rejected = true
		return &memory.Error{Needed: int64(due + g.forecastRest(samplesLeft)), Free: e.Free + int64(g.charged)}
	}
	return nil
}

// measureLongerTexts returns the bytes by which the texts of the new series clearly exceed those of all
// cached lines. In protobuf they can grow while the page does not, since series share names and labels.
func (g *growthMeter) measureLongerTexts() int {
	if g.newTextBytes <= len(g.page) {
		return 0
	}

	if g.oldTextBytes == 0 {
		for _, e := range g.old {
			g.oldTextBytes += int(e.size)
		}
	}
	return g.newTextBytes - 2*g.oldTextBytes
}

// forecastRest returns the bytes that the new lines in the rest of the page will probably take.
func (g *growthMeter) forecastRest(samplesLeft int) int {
	if g.pageLines == 0 {
		g.pageLines = 1 + bytes.Count(g.page, []byte{'\n'})
	}
	rest := min(g.pageLines-g.oldLines-g.newLines, samplesLeft)
	return max(rest, 0) * (g.newBytes / g.newLines)
}

// commit records the size of an accepted page.
func (g *growthMeter) commit(m *Cache) {
	if size := len(g.page); size < g.oldBytes || g.hasPageGrown() {
		m.pageBytes = uint32(min(size, 1<<31))
	}
}
