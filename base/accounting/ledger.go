package accounting

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
)

// A Ledger holds the accounts of one component. It is safe for concurrent use, and a nil Ledger
// counts nothing.
type Ledger struct {
	started     time.Time
	role        Role
	isIrregular bool // see SetIrregular
	conditions  condition.Set

	mu       sync.Mutex
	totals   []*account
	steps    []*account
	recorded time.Time     // of the last call of Record
	reloaded time.Time     // of the last call of NoteReload
	marked   time.Time     // of the last staleness marker after that
	interval time.Duration // see SetInterval
	notices  []notice
	cutOff   cutOff
	creates  Unit   // see MarkCreated
	deadEnds []Unit // see SetDeadEnds
}

type account struct {
	step    string // empty for a total
	unit    Unit
	opened  time.Time
	added   Counts
	copied  Counts // see SetCopies
	isCopy  bool   // the step exists only through SetCopies
	last    Failure
	history history
	reload  baseline

	isExplicit bool // of a step: see Finding.IsExplicit

	in, out  meter     // only of a total
	expected time.Time // see ExpectItems

	firstItem time.Time // of the first reading with items
	losses    Episode
	causes    condition.Causes // of the losses
	faults    Episode          // returned items and errors
}

func (a *account) add(c Counts) {
	a.added = a.added.Plus(c)
	a.recordFailures(c)
}

// recordFailures extends the episodes by the failures in a change of the counts.
func (a *account) recordFailures(change Counts) {
	if n := change.Lost(); n > 0 {
		a.losses.Add(n, time.Now().Round(0))
	}
	if n := change.Returned + change.Errors; n > 0 {
		a.faults.Add(n, time.Now().Round(0))
	}
}

func (a *account) count() Counts { return a.added.Plus(a.copied) }

func (a *account) setFailure(f Failure) {
	if f.Error != "" {
		a.last = Failure{
			At:      time.Now().Round(0),
			Error:   truncateText(f.Error),
			Example: truncateText(f.Example),
			Content: truncateText(f.Content),
		}
	}
}

// NewLedger returns a Ledger without accounts.
func NewLedger() *Ledger { return &Ledger{started: time.Now()} }

// SetRole records the role of the component. It must be called before l is shared.
func (l *Ledger) SetRole(r Role) { l.role = r }

// Role returns the role of the component. It is empty if l is nil.
func (l *Ledger) Role() Role {
	if l == nil {
		return ""
	}
	return l.role
}

// Conditions returns the faults that the component reports itself. It is nil if l is nil.
func (l *Ledger) Conditions() *condition.Set {
	if l == nil {
		return nil
	}
	return &l.conditions
}

type contextKey struct{}

// NewContext returns a context that carries the Ledger of a component to its servers.
func NewContext(ctx context.Context, l *Ledger) context.Context {
	return context.WithValue(ctx, contextKey{}, l)
}

// FromContext returns the Ledger of ctx, or nil.
func FromContext(ctx context.Context) *Ledger {
	l, _ := ctx.Value(contextKey{}).(*Ledger)
	return l
}

// An Entry is a change of one account.
type Entry struct {
	Step string // empty for a total; it must come from the configuration, which bounds the accounts
	Unit Unit
	Counts
	Failure Failure // zero if there is none
}

// Add applies an entry.
func (l *Ledger) Add(e Entry) {
	if l == nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	a := l.openAccountLocked(e.Step, e.Unit)
	if e.Unit == l.creates {
		e.Created = e.In()
	}
	l.addLocked(a, e.Counts)
	if e.Unit != Scrapes { // targets have a health
		a.recordCause(e.Failure, e.Failed-e.Returned)
	}
	a.setFailure(e.Failure)
}

// addLocked adds c to an account. The caller must hold mu.
func (l *Ledger) addLocked(a *account, c Counts) {
	a.add(c)

	if a.step == "" && slices.Contains(l.deadEnds, a.unit.Signal()) {
		correction := Counts{Out: -c.Forwarded(), Dropped: c.Forwarded()}
		a.added = a.added.Plus(correction)
		a.reload.counts = a.reload.counts.Plus(correction) // the finding for these is IsCutOff, not DropsAll
	}
}

// SetDeadEnds names the signals for which the component has no receiver. The items that it forwards
// then count as dropped.
func (l *Ledger) SetDeadEnds(signals []Unit) {
	if l != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.deadEnds = signals
	}
}

// MarkCreated makes all later items of a unit count as created. It is for a component that converts
// other items to them.
func (l *Ledger) MarkCreated(unit Unit) {
	if l != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.creates = unit
	}
}

// AddForwarded counts n items for which the next component has returned err.
func (l *Ledger) AddForwarded(unit Unit, n int, err error) {
	if err != nil {
		l.AddReturned(unit, n, err)
		return
	}
	l.Add(Entry{Unit: unit, Out: int64(n)})
}

// AddReturned counts n items that go back to the caller with err.
func (l *Ledger) AddReturned(unit Unit, n int, err error) {
	l.Add(Entry{Unit: unit, Failed: int64(n), Returned: int64(n), Failure: Failure{Error: err.Error()}})
}

// AddFailed counts n items that have failed in this component.
func (l *Ledger) AddFailed(unit Unit, n int, f Failure) {
	if n > 0 {
		l.Add(Entry{Unit: unit, Failed: int64(n), Failure: f})
	}
}

// AddDropped counts n items that were dropped on purpose.
func (l *Ledger) AddDropped(unit Unit, n int) {
	l.Add(Entry{Unit: unit, Dropped: int64(n)})
}

// SetCopies replaces the counts that the component keeps elsewhere, for example in its queues. An
// account shows them in addition to its entries. The list has at most one element per account.
func (l *Ledger) SetCopies(list []Entry) {
	if l == nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	l.steps = slices.DeleteFunc(l.steps, func(a *account) bool {
		return a.isCopy && !slices.ContainsFunc(list, a.matches)
	})
	for _, a := range l.totals {
		if !slices.ContainsFunc(list, a.matches) {
			a.copied = Counts{}
		}
	}

	for _, e := range list {
		a := l.openAccountLocked(e.Step, e.Unit)
		hasMoreFailures := e.Failed > a.copied.Failed || e.Errors > a.copied.Errors
		if hasMoreFailures || truncateText(e.Failure.Error) != a.last.Error {
			a.setFailure(e.Failure)
		}
		a.recordFailures(e.Counts.minus(a.copied))
		a.copied = e.Counts
		a.isCopy = true
	}
}

// CountAdded returns the sum of the entries for a total, without copies.
func (l *Ledger) CountAdded(unit Unit) Counts {
	if l == nil {
		return Counts{}
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	return l.openAccountLocked("", unit).added
}

// ListFailing returns the counts of the accounts that have had failures or errors.
func (l *Ledger) ListFailing() (list []Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, a := range slices.Concat(l.totals, l.steps) {
		if c := a.count(); c.Failed+c.Errors > 0 {
			list = append(list, Entry{Step: a.step, Unit: a.unit, Counts: c})
		}
	}
	return list
}

func (a *account) matches(e Entry) bool { return a.step == e.Step && a.unit == e.Unit }

// openAccountLocked returns an account, which it creates if necessary. The caller must hold mu.
func (l *Ledger) openAccountLocked(step string, unit Unit) *account {
	list := &l.totals
	if step != "" {
		list = &l.steps
	}

	for _, a := range *list {
		if a.step == step && a.unit == unit {
			return a
		}
	}

	a := &account{step: step, unit: unit, opened: l.started}
	if unit != Targets { // a new component may not have found any targets yet
		a.reload.at = l.reloaded
	}
	*list = append(*list, a)
	return a
}
