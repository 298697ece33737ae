package memory

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// An Error says that the budget has no room for an allocation.
type Error struct {
	Needed, Free int64 // bytes
	TooLarge     bool  // a request needs more than it can ever get, so a retry is useless
}

func (e *Error) Error() string {
	if e.TooLarge {
		return fmt.Sprintf("the request needs about %s of memory, and this node allows %s for one: send smaller requests, or raise its memory limit",
			formatBytes(e.Needed), formatBytes(e.Free))
	}
	return fmt.Sprintf("not enough memory: it needs about %s, and this node has %s free", formatBytes(e.Needed), formatBytes(e.Free))
}

func formatBytes(n int64) string {
	if n < 10<<20 {
		return fmt.Sprintf("%d KiB", (n+1<<10-1)>>10)
	}
	return fmt.Sprintf("%d MiB", n>>20)
}

// IsExhausted reports whether err is an Error that may pass.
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
	used   [forState + 1]atomic.Bool // by use

	mu         sync.Mutex
	rejections Rejections
}

// Rejections describes what a component has rejected for lack of memory.
type Rejections struct {
	Requests, Scrapes, Series int64
	Since, Last               time.Time // of the latest run of rejections
	Message                   string    // about the last one
}

// reportFor is the time for which a rejection counts as recent.
const reportFor = 2 * time.Minute

// AreRecent reports whether the component still counts as short of memory.
func (r Rejections) AreRecent() bool { return !r.Last.IsZero() && time.Since(r.Last) < reportFor }

// NewAccount returns an Account, or nil for a nil Budget.
func (b *Budget) NewAccount() *Account {
	if b == nil {
		return nil
	}
	return &Account{budget: b}
}

// A Provider passes an Account through the interface of a library.
type Provider interface{ MemoryAccount() *Account }

// LoadRejections returns what the component has rejected so far.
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
	r := a.LoadRejections()
	kinds := [...]string{forRequest: "request", forScrape: "scrape", forState: "series"}
	for u, count := range [...]int64{forRequest: r.Requests, forScrape: r.Scrapes, forState: r.Series} {
		if a != nil && (count > 0 || a.used[u].Load()) && !yield(kinds[u], count) {
			return
		}
	}
}

func (a *Account) noteUse(u use) {
	if a != nil && !a.used[u].Load() {
		a.used[u].Store(true)
	}
}

func (a *Account) noteRejection(counter *int64, what string, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r, now := &a.rejections, time.Now()
	if !r.AreRecent() {
		r.Since = now
	}
	*counter++
	r.Last, r.Message = now, what+": "+err.Error()
}

// NoteFailedScrape counts a scrape that has failed with an Error.
func (a *Account) NoteFailedScrape(target string, err error) {
	if a != nil {
		a.noteRejection(&a.rejections.Scrapes, "the scrape of "+target+" fails", err)
	}
}

// AdmitSeries charges a new series or trace, and counts a rejection.
func (a *Account) AdmitSeries(bytes int) error {
	a.noteUse(forState)
	err := a.Charge(bytes)
	if err != nil {
		a.noteRejection(&a.rejections.Series, "new series are rejected", err)
	}
	return err
}

// Charge admits state that stays. A rejection is not counted.
func (a *Account) Charge(bytes int) error { return a.admit(claim{use: forState, bytes: int64(bytes)}) }

// Check returns the error that Charge would return.
func (a *Account) Check(bytes int) error {
	return a.admit(claim{use: forState, bytes: int64(bytes), dry: true})
}

func (a *Account) admit(c claim) error {
	if a == nil {
		return nil
	}
	return a.budget.admit(c)
}

// A Reservation is memory for one request or scrape, until Release. It is not safe for concurrent
// use. The zero Reservation admits everything.
type Reservation struct {
	account *Account
	use     use
	bytes   int64
}

// ReserveForRequest returns an empty Reservation, which counts its rejections.
func (a *Account) ReserveForRequest() Reservation { return a.reserve(forRequest) }

// ReserveForScrape returns an empty Reservation. Its user calls NoteFailedScrape.
func (a *Account) ReserveForScrape() Reservation { return a.reserve(forScrape) }

func (a *Account) reserve(u use) Reservation {
	a.noteUse(u)
	return Reservation{account: a, use: u}
}

// Grow adds bytes, or returns an *Error.
func (r *Reservation) Grow(bytes int) error {
	err := r.account.admit(claim{use: r.use, bytes: int64(bytes), own: r.bytes})
	switch {
	case err == nil:
		r.bytes += int64(bytes)
	case r.use == forRequest:
		r.account.noteRejection(&r.account.rejections.Requests, "requests are rejected", err)
	}
	return err
}

// Force adds bytes without a check. It is for work that has needed as much before.
func (r *Reservation) Force(bytes int) {
	if r.account != nil && bytes != 0 {
		r.account.budget.add(r.use, int64(bytes))
	}
	r.bytes += int64(bytes)
}

// Shrink returns up to the given number of bytes to the budget.
func (r *Reservation) Shrink(bytes int) { r.Force(-int(min(int64(bytes), r.bytes))) }

// Release returns all bytes to the budget. The Reservation may be used again.
func (r *Reservation) Release() { r.Shrink(int(r.bytes)) }
