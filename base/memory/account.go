package memory

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// An Error reports that an allocation does not fit in the budget.
type Error struct {
	Needed, Free int64 // bytes
	TooLarge     bool  // a request needs more than it can ever get, so a retry is useless

	isExpansion bool // see CheckExpansion
}

func (e *Error) Error() string {
	if e.isExpansion {
		return fmt.Sprintf("the request has more than %s once each item has its labels: send smaller requests",
			formatBytes(e.Free))
	}
	if e.TooLarge {
		return fmt.Sprintf("the request needs about %s of memory, and this node allows %s for one: "+
			"send smaller requests, or raise its memory limit",
			formatBytes(e.Needed), formatBytes(e.Free))
	}
	return fmt.Sprintf("not enough memory: it needs about %s, and this node has %s free",
		formatBytes(e.Needed), formatBytes(e.Free))
}

func formatBytes(n int64) string {
	if n < 10<<20 {
		return fmt.Sprintf("%d KiB", (n+1<<10-1)>>10)
	}
	return fmt.Sprintf("%d MiB", n>>20)
}

// IsExhausted reports whether err is a temporary Error, after which a retry may succeed.
func IsExhausted(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && !e.TooLarge
}

// IsTooLarge reports whether err is an Error that a retry cannot avoid.
func IsTooLarge(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.TooLarge
}

// An Account is one component's access to the Budget, and counts its rejections. It is safe for
// concurrent use. A nil Account admits everything.
type Account struct {
	budget *Budget
	used   [forState + 1]atomic.Bool // by purpose

	mu         sync.Mutex
	rejections Rejections
}

// Rejections counts the work that a component has rejected for lack of memory.
type Rejections struct {
	Requests, Scrapes, Series int64
	Since, Last               time.Time // of the latest run of rejections
	Message                   string    // about the last one
}

// recentWindow is the time for which a rejection counts as recent.
const recentWindow = 2 * time.Minute

// AreRecent reports whether the component still counts as short of memory.
func (r Rejections) AreRecent() bool { return !r.Last.IsZero() && time.Since(r.Last) < recentWindow }

// NewAccount returns an Account, or nil for a nil Budget.
func (b *Budget) NewAccount() *Account {
	if b == nil {
		return nil
	}
	return &Account{budget: b}
}

// A Provider passes an Account through the interface of a library.
type Provider interface{ MemoryAccount() *Account }

// Limit returns the limit of the budget, or Unlimited.
func (a *Account) Limit() int64 {
	if a == nil {
		return Unlimited
	}
	return a.budget.Limit()
}

// LoadRejections returns the component's rejections so far.
func (a *Account) LoadRejections() Rejections {
	if a == nil {
		return Rejections{}
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	return a.rejections
}

// CountRejections yields the number of rejections of each kind that the component can have. A
// counter that begins at 0 shows its first increase.
func (a *Account) CountRejections(yield func(kind string, count int64) bool) {
	if a == nil {
		return
	}

	r := a.LoadRejections()
	kinds := []struct {
		name  string
		use   purpose
		count int64
	}{
		{"request", forRequest, r.Requests},
		{"scrape", forScrape, r.Scrapes},
		{"series", forState, r.Series},
	}

	for _, kind := range kinds {
		isPossible := kind.count > 0 || a.used[kind.use].Load()
		if isPossible && !yield(kind.name, kind.count) {
			return
		}
	}
}

func (a *Account) markUsed(u purpose) {
	if a != nil && !a.used[u].Load() {
		a.used[u].Store(true)
	}
}

func (a *Account) recordRejection(counter *int64, summary string, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()

	r := &a.rejections
	now := time.Now()
	if !r.AreRecent() {
		r.Since = now
	}

	*counter++
	r.Last = now
	r.Message = summary + ": " + err.Error()
}

// NoteFailedScrape counts a scrape that has failed with an Error.
func (a *Account) NoteFailedScrape(target string, err error) {
	if a != nil {
		a.recordRejection(&a.rejections.Scrapes, "the scrape of "+target+" fails", err)
	}
}

// Throttle is for work that leaves about the given bytes of garbage. It rejects nothing, and waits
// for a garbage collection while the heap is at its limit.
func (a *Account) Throttle(bytes int) {
	if a.Limit() < Unlimited {
		a.budget.throttle(int64(bytes))
	}
}

// AdmitSeries charges a new series or trace, and counts a rejection.
func (a *Account) AdmitSeries(bytes int) error {
	a.markUsed(forState)
	err := a.Charge(bytes)
	if err != nil {
		a.NoteRejectedSeries(err)
	}
	return err
}

// NoteRejectedSeries counts a new series that exceeds the budget, or a fixed limit of its component.
func (a *Account) NoteRejectedSeries(err error) {
	if a != nil {
		a.recordRejection(&a.rejections.Series, "new series are rejected", err)
	}
}

// Charge admits long-lived state. A rejection is not counted.
func (a *Account) Charge(bytes int) error {
	return a.admit(claim{purpose: forState, bytes: int64(bytes)})
}

// ChargeTarget is like Charge for the series of a page with the given size.
func (a *Account) ChargeTarget(bytes, pageBytes int) error {
	if pageBytes > smallPageBytes {
		return a.admit(claim{purpose: forTarget, bytes: int64(bytes)})
	}
	return a.admit(claim{purpose: forSmallTarget, bytes: int64(bytes)})
}

// Check returns the error that ChargeTarget would return for a large page.
func (a *Account) Check(bytes int) error {
	return a.admit(claim{purpose: forTarget, bytes: int64(bytes), dryRun: true})
}

// HasRoom reports whether the given bytes are free for new series of targets. Unlike Check, it never
// waits for a garbage collection.
func (a *Account) HasRoom(bytes int64) bool { return a == nil || a.budget.CountFree() >= bytes }

func (a *Account) admit(c claim) error {
	if a == nil {
		return nil
	}
	return a.budget.admit(c)
}
