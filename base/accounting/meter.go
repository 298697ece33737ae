package accounting

import (
	"cmp"
	"slices"
	"time"
)

const (
	// volumeFactor is the change at which a rate has collapsed or multiplied. It allows for a change of
	// the scrape interval between 15 seconds and a minute.
	volumeFactor = 5

	// minMultipliedRate is in items per second. A quiet log multiplies with every stack trace.
	minMultipliedRate = 10

	// A rate is measured over several of the longest pauses between items, so that chance does not
	// empty the window. Scrapes are periodic, and need fewer.
	minWindow          = 30 * time.Second
	pausesPerWindow    = 4
	intervalsPerWindow = 2

	// A known rate is replaced only from a history in which a fault that is too short to be noticed cannot
	// be the median.
	minRelearnSpan = 4 * minWindow

	// A change is reported for this multiple of the time for which the rate was known, up to
	// dropReportSpan. The end of a backlog that is read at the start is thus soon forgotten.
	reportFactor = 10
)

// HasCollapsed reports whether a rate has fallen far enough to be reported.
func HasCollapsed(before, after float64) bool { return after*volumeFactor < before }

// HasMultiplied reports whether a rate has risen far enough to be reported. A rate of 0 cannot multiply.
func HasMultiplied(before, after float64) bool {
	return before > 0 && after > before*volumeFactor && after >= minMultipliedRate
}

// A counter returns the number of items up to a time.
type counter func(time.Time) int64

// computeRate returns the items per second between two times.
func (c counter) computeRate(from, to time.Time) float64 {
	return float64(max(c(to)-c(from), 0)) / max(to.Sub(from), time.Second).Seconds()
}

// listRates returns the rate in each whole step between two times, the latest first.
func (c counter) listRates(from, to time.Time, step time.Duration) (rates []float64) {
	for end := to; end.Sub(from) >= step; end = end.Add(-step) {
		rates = append(rates, c.computeRate(end.Add(-step), end))
	}
	return rates
}

// findMedian returns the lower median, so that a burst in one of two steps does not count. It sorts
// rates, which must not be empty.
func findMedian(rates []float64) float64 {
	slices.Sort(rates)
	return rates[(len(rates)-1)/2]
}

func roundUp(d, unit time.Duration) time.Duration { return (d + unit - 1).Truncate(unit) }

func findLatest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// A meter learns the usual rate of a counter, and notices when the rate collapses or multiplies.
//
//	from ─── steps, whose median is the usual rate ───► │ ─── window ───► now
//
// It learns nothing while the rate deviates.
type meter struct {
	interval time.Duration // of the scrapes that bring the items; 0: they are not scraped

	count   int64
	last    time.Time     // of the latest reading with new items
	pause   time.Duration // the longest recent time between such readings
	pauseAt time.Time

	from      time.Time // start of the history that describes the usual rate; zero: there are no items yet
	usual     float64   // 0: the rate is not steady
	usualStep time.Duration
	since     time.Time // start of the deviation; zero: there is none
}

// setInterval sets the scrape interval. Another interval explains another rate, so the meter starts
// again. The interval 0 does not, because a scrape that loses its targets has it.
func (m *meter) setInterval(interval time.Duration) {
	if m.interval > 0 && interval > 0 && interval != m.interval {
		*m = meter{count: m.count}
	}
	m.interval = interval
}

// step returns the shortest time in which items can be expected.
func (m *meter) step() time.Duration {
	return roundUp(cmp.Or(m.interval, m.pause, RecordEvery), RecordEvery)
}

// window returns the time over which the current rate is measured. Half of the history remains for
// the usual rate.
func (m *meter) window() time.Duration {
	window := pausesPerWindow * m.step()
	if m.interval > 0 {
		window = intervalsPerWindow * m.step()
	}
	return min(max(window, minWindow), historySpan/2)
}

// update must follow each reading. reloaded is the time of the last reload.
func (m *meter) update(c counter, now, reloaded time.Time) {
	if now.Before(m.last) { // the clock was set back
		*m = meter{interval: m.interval, count: m.count}
	}

	if c(now) > m.count {
		m.recordItems(now, reloaded)
	}
	m.count = c(now)

	switch deviates := m.deviates(c, now); {
	case deviates && m.since.IsZero():
		m.since = now.Add(-m.window())
	case deviates && m.hasExpired(now):
		m.restart(now)
		m.usual = 0
	case deviates:
	case !m.since.IsZero():
		m.restart(now)
	case !m.from.IsZero():
		m.learnUsual(c, now)
	}
}

// recordItems records a reading with new items.
func (m *meter) recordItems(now, reloaded time.Time) {
	pause := now.Sub(m.last)
	followsReload := reloaded.After(m.last.Add(-settleTime))
	wasSteady := m.usual > 0 || pause > MaxWindow // by then, the deviation may have expired

	switch {
	case m.last.IsZero():
		m.from = now
	case followsReload && wasSteady && pause > m.step(): // a fault and its rollback
		m.from = now
	case pause >= m.pause || now.Sub(m.pauseAt) > historySpan:
		m.setPause(pause, now)
	}
	m.last = now
}

func (m *meter) setPause(pause time.Duration, now time.Time) {
	if m.interval == 0 && pause > MaxStep { // the usual rate may be that of a burst
		m.usual = 0
	}

	m.pause = pause
	m.pauseAt = now
}

// deviates reports whether the rate in the window has collapsed, or has multiplied in each step.
func (m *meter) deviates(c counter, now time.Time) bool {
	start := now.Add(-m.window())
	rates := c.listRates(start, now, m.step())
	isYoung := m.since.IsZero() && start.Before(m.from)
	if m.usual == 0 || isYoung || len(rates) < intervalsPerWindow {
		return false
	}

	// The median includes bursts that occur in every second of its steps, so the rate must too.
	rate := c.computeRate(start, now)
	if rate > 0 {
		rate = max(rate, c.computeRate(now.Add(-2*m.usualStep), now))
	}
	return HasCollapsed(m.usual, rate) || HasMultiplied(m.usual, slices.Min(rates))
}

// hasExpired reports whether the deviation has lasted for so long that it is the usual rate.
func (m *meter) hasExpired(now time.Time) bool {
	span := max(reportFactor*m.since.Sub(m.from), MaxWindow)
	return now.Sub(m.since) >= min(span, dropReportSpan)
}

func (m *meter) restart(now time.Time) {
	m.since = time.Time{}
	m.from = now
}

// learnUsual sets the usual rate from the history before the window. A first estimate does not wait
// for that, so that a node is judged soon after its start.
func (m *meter) learnUsual(c counter, now time.Time) {
	step := m.step()
	start := findLatest(m.from, now.Add(-historySpan))
	end := now.Add(-m.window())
	if m.usual == 0 {
		end = now
	} else if end.Sub(start) < minRelearnSpan {
		return
	}

	if now.Sub(start) > MaxWindow { // older readings are a minute apart
		step = roundUp(step, time.Minute)
		end = end.Truncate(time.Minute)
	}
	if rates := c.listRates(start, end, step); len(rates) >= 2 {
		m.usual = findMedian(rates)
		m.usualStep = step
	}
}
