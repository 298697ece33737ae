package memory

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
)

// A Reservation is memory for one request, scrape or connection, until Release. It is not safe for concurrent
// use. The zero Reservation admits everything.
type Reservation struct {
	account *Account
	purpose purpose
	bytes   int64
}

// ReserveForRequest returns an empty Reservation, which counts its rejections.
func (a *Account) ReserveForRequest() Reservation { return a.reserve(forRequest, forRequest) }

// ReserveForScrape returns an empty Reservation. Its user calls NoteFailedScrape.
func (a *Account) ReserveForScrape() Reservation { return a.reserve(forScrape, forScrape) }

// ReserveForArrival returns an empty Reservation for the part of a request that has arrived.
// Unlike ReserveForRequest, it is unrestricted without a memory limit.
func (a *Account) ReserveForArrival() Reservation { return a.reserve(forArrival, forRequest) }

// ReserveForConnection returns an empty Reservation for the buffers of a connection.
func (a *Account) ReserveForConnection() Reservation { return a.reserve(forConnection, forRequest) }

// ReserveForFlush returns an empty Reservation for the copy of all series that a component makes
// periodically. Its rejections count as rejected series.
func (a *Account) ReserveForFlush() Reservation { return a.reserve(forFlush, forState) }

// reserve returns a Reservation whose rejections are counted under kind.
func (a *Account) reserve(u, kind purpose) Reservation {
	a.markUsed(kind)
	return Reservation{account: a, purpose: u}
}

// Grow adds bytes, or returns an *Error.
func (r *Reservation) Grow(bytes int) error {
	err := r.tryGrow(bytes)
	switch {
	case err == nil:
	case r.purpose == forConnection:
		r.account.recordRejection(&r.account.rejections.Requests, "connections wait", err)
	case r.purpose == forFlush:
		r.account.NoteRejectedSeries(err)
	case r.purpose != forScrape:
		r.account.recordRejection(&r.account.rejections.Requests, "requests are rejected", err)
	}
	return err
}

func (r *Reservation) tryGrow(bytes int) error {
	c := claim{purpose: r.purpose, bytes: int64(bytes), held: r.bytes}
	if r.purpose == forFlush {
		c.held = 0 // the error is about one series
	}

	err := r.account.admit(c)
	if err == nil {
		r.bytes += int64(bytes)
	}
	return err
}

// AdmitSeries charges the state of a new series, and adds the memory for its copy to r, which is
// from ReserveForFlush. A rejected series is not charged.
func (r *Reservation) AdmitSeries(stateBytes, copyBytes int) error {
	if err := r.Grow(copyBytes); err != nil {
		return err
	}

	err := r.account.AdmitSeries(stateBytes)
	if err != nil {
		r.Shrink(copyBytes)
	}
	return err
}

// maxBackoff is the longest time between two attempts of Wait.
const maxBackoff = 256 * time.Millisecond

// Wait is like Grow, and retries until ctx is done. A short wait does not count as a rejection.
func (r *Reservation) Wait(ctx context.Context, bytes int) error {
	retry := backoff.Backoff{Min: 2 * time.Millisecond, Max: maxBackoff}
	for {
		delay := retry.Next()
		grow := r.tryGrow
		if delay == maxBackoff || ctx.Err() != nil {
			grow = r.Grow
		}

		if err := grow(bytes); !IsExhausted(err) || ctx.Err() != nil {
			return err
		}
		backoff.Sleep(ctx, delay)
	}
}

// Force adds bytes without a check. It is for work that has needed as much before.
func (r *Reservation) Force(bytes int) {
	if r.account != nil && bytes != 0 {
		r.account.budget.add(r.purpose, int64(bytes))
	}
	r.bytes += int64(bytes)
}

// Shrink returns up to the given number of bytes to the budget.
func (r *Reservation) Shrink(bytes int) { r.Force(-int(min(int64(bytes), r.bytes))) }

// Move returns a Reservation that has the bytes of r, which becomes empty.
func (r *Reservation) Move() Reservation {
	moved := *r
	r.bytes = 0
	return moved
}

// Release returns all bytes to the budget. The Reservation may be used again.
func (r *Reservation) Release() { r.Shrink(int(r.bytes)) }

type copyKey struct{}

// AllowCopies returns a context in which ReserveCopy reserves as much again as r has now.
func (r *Reservation) AllowCopies(ctx context.Context) context.Context {
	return context.WithValue(ctx, copyKey{}, *r)
}

// ReserveCopy reserves the memory for a copy of the request that ctx belongs to, if any.
func ReserveCopy(ctx context.Context) (Reservation, error) {
	original, _ := ctx.Value(copyKey{}).(Reservation)
	both := original // the limits for one request apply to the sum
	err := both.Grow(int(original.bytes))
	both.bytes -= original.bytes
	return both, err
}
