package scrape

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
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

// update replaces the targets by the invalid ones of found, which has one summary each. It returns
// their number, including duplicates.
func (inv *invalidTargets) update(log *slog.Logger, found []telemetry.Target, summaries []*sharedIdentity) (failed int) {
	next := invalidTargets{state: inv.state, since: inv.since}
	for i, s := range summaries {
		if s.err != nil {
			failed++
			next.add(log, inv, found[i], s.err)
		}
	}

	if n := len(next.all); n > maxInvalidLogged && n != len(inv.all) {
		log.Error("many targets are left out", "targets", n)
	}
	*inv = next
	return failed
}

// add adds an invalid target, and logs it unless the previous sync had it too.
func (inv *invalidTargets) add(log *slog.Logger, previous *invalidTargets, found telemetry.Target, err error) {
	hash := found.Hash()
	if _, twice := inv.all[hash]; twice {
		return
	}
	if inv.all == nil {
		inv.all = map[uint64]struct{}{}
	}
	inv.all[hash] = struct{}{}

	_, known := previous.all[hash]
	if known && len(inv.list) == maxInvalidShown {
		return
	}

	l := status.LeftOut{Labels: status.HideLabels(found), Reason: status.HidePasswords(err.Error())}
	if len(inv.list) < maxInvalidShown {
		inv.list = append(inv.list, l)
	}
	if !known && len(inv.all) <= maxInvalidLogged {
		log.Error("target is left out", "target", l.Labels.String(), "err", l.Reason)
	}
}

// updateFault updates the fault state and the time of its last change.
func (inv *invalidTargets) updateFault(isOverLimit bool, now time.Time) {
	state := noFault
	switch {
	case isOverLimit:
		state = overLimit
	case len(inv.all) > 0:
		state = hasInvalidTargets
	}

	if inv.since.IsZero() || inv.state != state {
		inv.state = state
		inv.since = now
	}
}

// LeftOut returns the first hundred discovered targets that are not scraped because of invalid
// labels, their total number, and the start of that state. The caller sets Component.
func (p *Pool) LeftOut() (list []status.LeftOut, n int, since time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	invalid := &p.inventory.invalid
	return slices.Clone(invalid.list), len(invalid.all), invalid.since
}

// countInvalid returns how many targets are left out.
func (p *Pool) countInvalid() float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return float64(len(p.inventory.invalid.all))
}

// Fault returns the reason why discovered targets are not scraped, or nil, and the start of that
// state.
func (p *Pool) Fault() (since time.Time, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	invalid := &p.inventory.invalid
	switch n := len(invalid.all); {
	case p.inventory.limitErr != nil:
		return invalid.since, fmt.Errorf("nothing is scraped: %w", p.inventory.limitErr)
	case n == 1:
		err = fmt.Errorf("1 target is left out: %s", invalid.list[0].Reason)
	case n > 1:
		err = fmt.Errorf("%d targets are left out; the first: %s", n, invalid.list[0].Reason)
	}

	extent := condition.Extent{Local: len(invalid.all)} // an invalid target has no owner
	return invalid.since, condition.Wrap(err, condition.Condition{Extent: extent})
}
