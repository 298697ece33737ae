package httpauth

import (
	"sync"
	"time"
)

// minRenewalInterval limits the tokens that a client fetches while a server rejects all of them.
const minRenewalInterval = time.Minute

// A Renewable holds a client that cannot be made to forget its OAuth2 token, and replaces it when
// the token is rejected. It is safe for concurrent use.
type Renewable[T any] struct {
	replace func(old T) (T, error)

	mu        sync.Mutex
	current   T
	renewals  int
	renewedAt time.Time
}

// NewRenewable returns a Renewable that starts with first.
func NewRenewable[T any](first T, replace func(old T) (T, error)) *Renewable[T] {
	return &Renewable[T]{current: first, replace: replace}
}

// Load returns the current client, and the number of renewals before it.
func (r *Renewable[T]) Load() (client T, renewals int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.current, r.renewals
}

// Renew replaces the client that has followed the given number of renewals, and reports whether
// there is a newer one.
func (r *Renewable[T]) Renew(renewals int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.renewals > renewals {
		return true
	}
	if r.renewals > 0 && time.Since(r.renewedAt) < minRenewalInterval {
		return false
	}

	next, err := r.replace(r.current)
	if err != nil {
		return false
	}

	r.current = next
	r.renewals++
	r.renewedAt = time.Now()
	return true
}
