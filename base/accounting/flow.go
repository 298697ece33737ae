package accounting

import (
	"math"
	"time"
)

const (
	// effectDelay is the time after which a changed configuration determines the items. Discovery holds
	// back removed targets for five seconds, and a new node waits as long before it serves.
	effectDelay = 7 * time.Second

	// MaxStep is the longest pause of items that count as steady. It is the default scrape interval,
	// and bounds the time until a Flow is settled.
	MaxStep = time.Minute

	// settledSpan is the part of the history that is certain not to be thinned.
	settledSpan = MaxWindow - time.Minute
)

// A Flow has the rates of one unit of a component, on one node or summed over several. Rates are in
// items per second.
type Flow struct {
	Component string `json:"component"`
	Role      Role   `json:"role"`
	Unit      Unit   `json:"unit,omitempty"` // empty: the component has had no items

	In   Level   `json:"in,omitzero"`
	Out  Level   `json:"out,omitzero"`   // the items that no rule drops; the scrapes that succeed
	Lost float64 `json:"lost,omitempty"` // the mean in the time of Level.Settled

	// IsSettling is true until the items of the current configuration have been measured.
	IsSettling bool `json:"settling,omitempty"`

	IsIrregular bool `json:"irregular,omitempty"` // see Ledger.SetIrregular
}

// A Level describes the input or the output of a component.
type Level struct {
	Rate    float64   `json:"rate"`           // the recent mean
	Usual   float64   `json:"usual"`          // the median before that; 0: the rate is not steady
	Settled float64   `json:"settled"`        // the median of the last minutes with the current configuration
	Since   time.Time `json:"since,omitzero"` // since when Rate deviates from Usual on a node

	Pause time.Duration `json:"pause,omitempty"` // the longest one, if items come in bursts and are not scraped
}

// SetInterval sets the interval of the scrapes that bring the component's samples or profiles, or 0.
func (l *Ledger) SetInterval(interval time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.interval = interval
}

// SetIrregular records whether the items come only when something happens. They then have no usual rate, and
// are never expected. It must be called before l is shared.
func (l *Ledger) SetIrregular(isIrregular bool) { l.isIrregular = isIrregular }

func (a *account) countInput(t time.Time) int64 { return a.history.findCounts(t).In() }

func (a *account) countLost(t time.Time) int64 { return a.history.findCounts(t).Lost() }

// newOutputCounter returns the counter of the items that no rule drops. Failures and outages have
// their own problems, so they do not lower it.
func (a *account) newOutputCounter(role Role) counter {
	return func(t time.Time) int64 {
		c := a.history.findCounts(t)
		switch {
		case a.unit == Scrapes:
			return c.Out
		case role == RoleWriter:
			return c.In() - c.Dropped
		}
		return c.Out + c.Failed // a sampler may still drop the held items
	}
}

// updateMetersLocked passes the latest reading of a total to its meters. The caller must hold mu.
func (l *Ledger) updateMetersLocked(a *account) {
	if a.unit == Targets {
		return
	}

	if a.unit == Samples || a.unit == Profiles || a.unit == Scrapes {
		a.in.setInterval(l.interval)
		a.out.setInterval(l.interval)
	}
	a.in.update(a.countInput, l.recorded, findLatest(l.reloaded, a.expected))
	a.out.update(a.newOutputCounter(l.role), l.recorded, l.reloaded)

	if l.isIrregular {
		a.in.usual, a.out.usual = 0, 0
	}
}

// ListFlows returns the rates of the component with the given ID. changed is when the node started or
// last changed its configuration.
func (l *Ledger) ListFlows(id string, changed time.Time) (list []Flow) {
	l.mu.Lock()
	defer l.mu.Unlock()

	start := l.findSettledStartLocked(changed)
	isSettling := func(interval time.Duration) bool {
		return l.recorded.Sub(start) < max(min(interval, MaxStep), RecordEvery)
	}

	// Until there is a later reading, the losses before the change are the best estimate.
	lossStart := start
	if !start.Before(l.recorded) {
		lossStart = findLatest(l.started, l.recorded.Add(-LossPeriod))
	}

	for _, a := range l.totals {
		if a.unit != Targets {
			list = append(list, Flow{
				Component:   id,
				Role:        l.role,
				Unit:        a.unit,
				In:          a.in.describe(a.countInput, start, l.recorded),
				Out:         a.out.describe(a.newOutputCounter(l.role), start, l.recorded),
				Lost:        roundRate(counter(a.countLost).computeRate(lossStart, l.recorded)),
				IsSettling:  isSettling(a.in.interval),
				IsIrregular: l.isIrregular,
			})
		}
	}

	if len(list) == 0 {
		isAwaited := l.role.IsSource() && isSettling(l.interval)
		return []Flow{{Component: id, Role: l.role, IsSettling: isAwaited, IsIrregular: l.isIrregular}}
	}
	return list
}

// findSettledStartLocked returns the first reading after which all items result from the current
// configuration. The caller must hold mu.
func (l *Ledger) findSettledStartLocked(changed time.Time) time.Time {
	// A new rule causes a staleness marker for each series that it drops, at the next scrape.
	markerSpan := min(l.marked.Sub(changed), min(l.interval, MaxStep)+time.Second)

	start := changed.Add(max(effectDelay, markerSpan) + RecordEvery).Truncate(RecordEvery)
	return findLatest(start, l.recorded.Add(-settledSpan))
}

// describe returns the Level of the meter. The current configuration is in effect from start.
func (m *meter) describe(c counter, start, now time.Time) Level {
	step := min(m.step(), MaxStep)
	settled := c.computeRate(start, now)

	// The time before the first items, or before a deviation, does not describe the present.
	present := findLatest(m.from, m.since)
	if now.Sub(present) < step {
		present = now.Add(-step)
	}
	if rates := c.listRates(findLatest(start, present), now, step); len(rates) > 0 {
		settled = findMedian(rates)
	}

	// The first items have arrived in the period before the reading at from.
	span := min(m.window(), max(now.Sub(m.from.Add(-RecordEvery)), m.step()))
	level := Level{
		Rate:    roundRate(c.computeRate(now.Add(-span), now)),
		Usual:   roundRate(m.usual),
		Settled: roundRate(settled),
		Since:   m.since,
	}
	if m.interval == 0 && m.pause > RecordEvery {
		level.Pause = m.pause
	}
	return level
}

// roundRate keeps the status short. One item in the longest window stays above 0.
func roundRate(rate float64) float64 { return math.Round(rate*1e4) / 1e4 }
