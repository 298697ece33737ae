package accounting

import (
	"cmp"
	"slices"
	"time"
)

// A Finding is a fault that the accounts of a component show.
type Finding struct {
	Kind      Kind          `json:"kind"`
	Component string        `json:"component"`
	Step      string        `json:"step,omitempty"`
	Unit      Unit          `json:"unit"`
	Count     int64         `json:"count"`           // of the affected items
	Total     int64         `json:"total,omitempty"` // of all items in the same time
	Span      time.Duration `json:"span,omitempty"`  // in which they were counted
	Reason    string        `json:"reason,omitempty"`
	Response  string        `json:"response,omitempty"` // with Discards: the text of the receiver's latest rejection
	Endpoint  string        `json:"endpoint,omitempty"` // with Discards: the receiver's URL; with Fails: see Failure.Subject
	Status    int           `json:"status,omitempty"`   // of the rejection; 0: the loss has another reason
	Cause     string        `json:"cause,omitempty"`    // see condition.FindReason; empty: the other fields identify the fault
	Example   string        `json:"example,omitempty"`  // an affected series, target or sender
	Tenant    string        `json:"tenant,omitempty"`   // with Discards: whose items the receiver rejects
	Job       string        `json:"job,omitempty"`      // with Grows: of the target
	App       string        `json:"app,omitempty"`      // with Grows: its namespace and application, as far as its labels tell

	Since  time.Time `json:"since,omitzero"`  // zero: since Reloaded, or not known
	Latest time.Time `json:"latest,omitzero"` // of the last failure or notice; zero: not known

	Reloaded    time.Time `json:"reloaded,omitzero"`     // with DropsAll, IsCutOff and IsSilent
	ShareBefore float64   `json:"shareBefore,omitempty"` // dropped before Reloaded, from 0 to 1
	IsExplicit  bool      `json:"explicit,omitempty"`    // with DropsAll: the rule lists the values that it drops
}

// A Kind classifies a Finding.
type Kind string

// The kinds.
const (
	Fails     Kind = "fails"       // the component loses or rejects items
	DropsAll  Kind = "drops-all"   // it drops nearly everything since a reload
	IsCutOff  Kind = "is-cut-off"  // its items reach no writer since a reload
	IsSilent  Kind = "is-silent"   // a source has had no items since a reload that changed it
	IsDeadEnd Kind = "is-dead-end" // it has forwarded no item since its start; only a Passage has it
	HasErrors Kind = "has-errors"  // a step fails for most items, which continue
	Returns   Kind = "returns"     // it cannot forward most items
	Grows     Kind = "grows"       // a target has many more series than before
	IsDown    Kind = "is-down"     // an exporter cannot query its server
	IsLate    Kind = "is-late"     // samples reach an aggregation after their interval
	Resets    Kind = "resets"      // the inputs of an aggregation keep falling
	Discards  Kind = "discards"    // a queue has lost items; Diagnose leaves that to the status of endpoints
)

const (
	findingSpan = LossPeriod // holds two scrapes at the default interval

	// Some errors are normal, such as a plain line among JSON, or a retry during a reload.
	minErrors     = 3
	minErrorShare = 0.5

	// After a reload, the kept share must have fallen by minKeptFactor and, except for samples, be
	// under maxKeptShare.
	// The finding ends after dropReportSpan, since the drop may be intended.
	minDropped     = 10
	maxKeptShare   = 0.02
	minKeptFactor  = 10
	dropReportSpan = time.Hour
)

// A baseline is the state of a total at the last reload.
type baseline struct {
	at     time.Time // zero: there is no baseline
	counts Counts
	share  float64 // fraction of items dropped before the reload
}

func computeDropShare(c Counts) float64 {
	return float64(c.Dropped) / float64(max(c.In()-c.Merged, c.Dropped, 1))
}

func (a *account) countSinceReload() Counts {
	if a.unit == Targets {
		return a.count()
	}
	return a.count().minus(a.reload.counts)
}

// dropsAll reports whether the dropped share has jumped to nearly 100 % at a recent reload.
func (a *account) dropsAll(now time.Time) bool {
	c := a.countSinceReload()
	kept := 1 - computeDropShare(c)
	keptBefore := 1 - a.reload.share
	if a.unit != Targets && float64(c.Dropped)*keptBefore < minDropped { // too few to expect that some are kept
		return false
	}

	isRecent := !a.reload.at.IsZero() && now.Sub(a.reload.at) < dropReportSpan
	return isRecent && isSteepDrop(a.unit, kept, keptBefore)
}

// NoteReload must precede a reload. An account that drops everything since an earlier reload keeps
// the share before that one.
func (l *Ledger) NoteReload(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.reloaded = now
	for _, a := range l.totals {
		if c := a.countSinceReload(); !a.dropsAll(now) {
			a.reload.at = now
			if c.Dropped+c.Out > 0 || a.unit == Targets {
				a.reload.share = 1 - float64(max(c.In()-c.Merged-c.Dropped, 0))/float64(max(c.In()-c.Merged, 1))
			}

			// At night, a log may have only the health checks that a stage drops.
			latest := a.count().minus(a.history.findCounts(now.Add(-RecordEvery)))
			if a.unit != Targets && a.unit != Samples {
				a.reload.share = max(a.reload.share, computeDropShare(latest))
			}
		}
		a.reload.counts = a.count()
	}
}

// ExcludeMarkers removes staleness markers from the share that is kept since a reload. A new rule
// causes one for each series that it drops. count is called only after a recent reload.
func (l *Ledger) ExcludeMarkers(count func() int) {
	if l == nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reloaded.IsZero() || time.Since(l.reloaded) >= MaxWindow {
		return
	}

	n := count()
	l.openAccountLocked("", Samples).reload.counts.Out += int64(n)
	if n > 0 {
		l.marked = time.Now()
	}
}

// countRecent returns the counts of the last findingSpan.
func (a *account) countRecent(now time.Time) Counts {
	return a.count().minus(a.history.findCounts(now.Add(-findingSpan)))
}

// Diagnose returns the faults of the component with the given ID.
func (l *Ledger) Diagnose(id string, now time.Time) (list []Finding) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if f, ok := l.findCutOffLocked(id, now); ok {
		return []Finding{f} // its drops and failures are effects
	}

	add := func(kind Kind, a *account, count, total int64) {
		list = append(list, a.describeFailures(kind, id, count, total, now))
	}

	var all Counts
	for _, a := range l.totals {
		if a.unit.IsData() {
			all = all.Plus(a.countRecent(now))
		}
	}

	for _, a := range l.totals {
		c := a.countRecent(now)
		for _, step := range l.steps {
			if step.isCopy && step.unit == a.unit {
				c.Failed -= step.countRecent(now).Failed // see Discards
			}
		}

		// The accounts of the items explain the requests that were decoded.
		isExplained := func(f Finding) bool {
			wasDecoded := !f.IsSendersError() || f.Status == InvalidInput
			return a.unit == Requests && c.Failed <= all.Failed && wasDecoded
		}

		switch {
		case a.unit == Scrapes: // targets have a health, and exporters set a notice
		case c.Failed > c.Returned:
			sum := a.describeFailures(Fails, id, c.Failed-c.Returned, c.In(), now)
			list = append(list, slices.DeleteFunc(a.splitByCause(sum, now), isExplained)...)
		case isMajority(c.Returned, c.In()):
			add(Returns, a, c.Returned, c.In())
		}

		if a.dropsAll(now) && !slices.Contains(l.deadEnds, a.unit.Signal()) { // no rule drops those
			list = append(list, l.describeDropLocked(id, a))
		}
	}

	for _, a := range slices.Concat(l.steps, l.totals) {
		c := a.countRecent(now)
		if total := cmp.Or(c.In(), all.In()); a.last.Error != "" && isMajority(c.Errors, total) {
			add(HasErrors, a, c.Errors, total)
			break // later steps usually fail because they lack its results
		}
	}

	for _, n := range l.notices {
		if now.Before(n.until) {
			n.Component = id
			list = append(list, n.Finding)
		}
	}

	// Another finding, such as rejected requests, explains the silence better.
	if f, ok := l.findSilenceLocked(id, now); ok && len(list) == 0 {
		list = append(list, f)
	}
	return list
}

// describeFailures returns a finding about count of total recent items.
func (a *account) describeFailures(kind Kind, id string, count, total int64, now time.Time) Finding {
	episode := a.faults
	if kind == Fails {
		episode = a.losses
	}

	return Finding{
		Kind:      kind,
		Component: id,
		Step:      a.step,
		Unit:      a.unit,
		Count:     count,
		Total:     max(total, count),
		Span:      max(min(now.Sub(a.opened), findingSpan), time.Second),
		Reason:    a.last.Error,
		Since:     episode.Since,
		Latest:    episode.Latest,
	}
}

func isMajority(n, total int64) bool {
	return n >= minErrors && float64(n) >= minErrorShare*float64(total)
}

// describeDropLocked returns a DropsAll finding for the step that drops the highest share of its
// input. The caller must hold mu.
func (l *Ledger) describeDropLocked(id string, total *account) Finding {
	c := total.countSinceReload()
	step := l.findDroppingStepLocked()
	return Finding{
		Kind:        DropsAll,
		Component:   id,
		Step:        step,
		Unit:        total.unit,
		Count:       c.Dropped,
		Total:       max(c.In()-c.Merged, c.Dropped),
		Reloaded:    total.reload.at,
		ShareBefore: total.reload.share,
		IsExplicit:  slices.ContainsFunc(l.steps, func(a *account) bool { return a.step == step && a.isExplicit }),
	}
}

// findDroppingStepLocked returns the step that drops the highest share of its input, if any. The
// caller must hold mu.
func (l *Ledger) findDroppingStepLocked() (step string) {
	highest := 0.0
	for _, a := range l.steps {
		if share := computeDropShare(a.count()); share > highest {
			step = a.step
			highest = share
		}
	}
	return step
}

// RemoveEffects removes the findings of a node's components that only pass on another's failure.
func RemoveEffects(list []Finding) []Finding {
	hasCause := slices.ContainsFunc(list, func(f Finding) bool {
		return (f.Kind == Fails && !f.IsSendersError()) || f.Kind == IsCutOff
	})
	dropsTargets := slices.ContainsFunc(list, func(f Finding) bool { return f.Kind == DropsAll && f.Unit == Targets })

	return slices.DeleteFunc(list, func(f Finding) bool {
		isEffect := (f.Kind == Returns && hasCause) || (f.Kind == IsSilent && dropsTargets)
		hasCause = hasCause || f.Kind == Returns // receivers of data come before their sources
		return isEffect
	})
}
