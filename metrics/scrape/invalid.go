package scrape

import (
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// invalidTargets are the discovered targets that are left out because of invalid labels. They are
// guarded by Pool.mu.
type invalidTargets struct {
	list  []status.LeftOut    // the first maxInvalidShown
	all   map[uint64]struct{} // by the hash of their labels
	state faultState
	since time.Time // when state changed
}

// A faultState is the reason why discovered targets are not scraped.
type faultState int

const (
	noFault           faultState = iota
	hasInvalidTargets            // some targets have invalid labels
	overLimit                    // there are more than target_limit
)

const (
	maxInvalidShown  = 100 // returned by LeftOut
	maxInvalidLogged = 10  // logged individually in one sync
)

// addInvalidLocked adds an invalid target to next, and logs it unless the previous sync had it too.
// The caller must hold mu.
func (p *Pool) addInvalidLocked(next *invalidTargets, found telemetry.Target, err error) {
	hash := found.Hash()
	if _, twice := next.all[hash]; twice {
		return
	}
	if next.all == nil {
		next.all = map[uint64]struct{}{}
	}
	next.all[hash] = struct{}{}
	_, known := p.invalid.all[hash]
	if known && len(next.list) == maxInvalidShown {
		return
	}
	l := status.LeftOut{Labels: status.HideLabels(found), Reason: status.HidePasswords(err.Error())}
	if len(next.list) < maxInvalidShown {
		next.list = append(next.list, l)
	}
	if !known && len(next.all) <= maxInvalidLogged {
		p.set.log.Error("target is left out", "target", l.Labels.String(), "err", l.Reason)
	}
}

// setInvalidLocked replaces the targets that are left out. The caller must hold mu.
func (p *Pool) setInvalidLocked(next invalidTargets) {
	if n := len(next.all); n > maxInvalidLogged && n != len(p.invalid.all) {
		p.set.log.Error("many targets are left out", "targets", n)
	}
	next.state, next.since = p.invalid.state, p.invalid.since
	p.invalid = next
}

// updateFaultLocked updates the fault state and the time of its last change. The caller must hold
// mu.
func (p *Pool) updateFaultLocked(now time.Time) {
	state := noFault
	switch {
	case p.targetLimitErr != nil:
		state = overLimit
	case len(p.invalid.all) > 0:
		state = hasInvalidTargets
	}
	if invalid := &p.invalid; invalid.since.IsZero() || invalid.state != state {
		invalid.state, invalid.since = state, now
	}
}

// LeftOut returns the first hundred discovered targets that are not scraped because of invalid
// labels, their total number, and the start of that state. The caller sets Component.
func (p *Pool) LeftOut() (list []status.LeftOut, n int, since time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.invalid.list), len(p.invalid.all), p.invalid.since
}

// countInvalid returns how many targets are left out.
func (p *Pool) countInvalid() float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return float64(len(p.invalid.all))
}

// Fault returns the reason why discovered targets are not scraped, or nil, and the start of that
// state.
func (p *Pool) Fault() (since time.Time, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	invalid := &p.invalid
	switch n := len(invalid.all); {
	case p.targetLimitErr != nil:
		return invalid.since, fmt.Errorf("nothing is scraped: %w", p.targetLimitErr)
	case n == 1:
		return invalid.since, fmt.Errorf("1 target is left out: %s", invalid.list[0].Reason)
	case n > 1:
		return invalid.since, fmt.Errorf("%d targets are left out; the first: %s", n, invalid.list[0].Reason)
	}
	return invalid.since, nil
}
