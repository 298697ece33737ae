package accounting

import (
	"slices"
	"time"
)

// A Passage describes how far the items of one node have come since its start. It needs no earlier
// configuration for comparison, so it shows a signal that a restart has stopped.
type Passage struct {
	Passing  []Unit    `json:"passing,omitempty"`  // signals that have reached a writer, or may still do so
	DeadEnds []Finding `json:"deadEnds,omitempty"` // of the signals that have a writer
}

// A Station is a component on the way of items.
type Station struct {
	ID            string
	Ledger        *Ledger
	IsRelay       bool // it sends to the nodes of its own cluster
	IsUnconnected bool // it has forwarded to no component since its start

	MayDefer bool // it may forward its items later, or as part of other items
	UsesOTLP bool // it accepts or forwards OTLP
	Exit     Unit // its presence shows that this signal is meant to be delivered; may be empty
}

// TracePassage returns the Passage through all components of a node.
func TracePassage(stations []Station, now time.Time) *Passage {
	p := &Passage{}
	byID := map[string]Station{}
	for _, s := range stations {
		p.addStation(s, now)
		byID[s.ID] = s
	}

	slices.Sort(p.Passing)
	p.Passing = slices.Compact(p.Passing)
	p.DeadEnds = slices.DeleteFunc(p.DeadEnds, func(f Finding) bool {
		hasWriter := slices.ContainsFunc(stations, func(s Station) bool { return s.isExitFor(byID[f.Component], f.Unit) })
		return !hasWriter || slices.Contains(p.Passing, f.Unit.Signal())
	})
	return p
}

func (p *Passage) addStation(s Station, now time.Time) {
	l := s.Ledger
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, a := range l.totals {
		c := a.count()
		if !slices.Contains(signalUnits, a.unit.Signal()) || c.In() == 0 {
			continue
		}

		f := Finding{Kind: IsDeadEnd, Component: s.ID, Unit: a.unit, Count: c.In(), Since: a.firstItem}
		dropsAll := c.Dropped > 0 && c.Forwarded() <= 0 && c.Failed == 0
		switch {
		case s.passes(c):
			p.Passing = append(p.Passing, a.unit.Signal())
		case now.Sub(a.opened) >= dropReportSpan:
		case s.IsUnconnected:
			f.Reason = "it forwards to no component"
			p.DeadEnds = append(p.DeadEnds, f)
		case dropsAll:
			f.Step = l.findDroppingStepLocked()
			p.DeadEnds = append(p.DeadEnds, f)
		}
	}
}

// passes reports whether the counts show items that have reached a writer, or may reach it later or
// as part of other items.
func (s Station) passes(c Counts) bool {
	defers := s.MayDefer && !s.IsUnconnected && c.Held+c.Merged > 0
	return s.isWriter() || defers
}

func (s Station) isWriter() bool { return s.Ledger.Role() == RoleWriter && !s.IsRelay }

// isExitFor reports whether s could deliver the items of a dead end. An exporter of OpenTelemetry
// accepts any signal, but only from components of its own kind.
func (s Station) isExitFor(from Station, unit Unit) bool {
	shareOTLP := s.UsesOTLP && from.UsesOTLP
	return (shareOTLP && s.isWriter()) || s.Exit == unit.Signal()
}
