package roster

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// A lender changes the loans in this node's entry.
//
// Invariant: at most one requested change is pending.
type lender struct {
	cfg    *Config
	table  *table
	outbox *outbox
}

// lendTokens implements [Roster.LendTokens] for a node that is serving.
func (ln *lender) lendTokens(now, effective time.Time, acquire, release []owner.Token) Reply {
	effective = truncateMillis(effective)
	switch {
	case len(ln.table.foreign) > 0 || ln.table.peers.hasSuspects(now):
		return Unfit
	case !ln.table.self.Loans.pendingTime(now).IsZero():
		return Busy
	case effective.Sub(truncateMillis(now)) < ln.cfg.Lead:
		// Like a join, the change needs a whole lead to be acknowledged, or else to be cancelled in time.
		return Late
	}

	list := ln.planLoans(now, effective, acquire, release)
	nodes := len(ln.table.peers.listAlive(now)) + 1
	if len(acquire) > 0 && !fitsShare(list, nodes) {
		return Full
	}

	ln.outbox.announceLoans(now, list)
	return Taken
}

// fitsShare reports whether each of that many nodes may have these loans.
func fitsShare(list []Loan, nodes int) bool {
	size := len(appendEntry(nil, Entry{Loans: Loans{List: list}}))
	return len(list) <= maxLoans && size <= maxLoanBytes/nodes
}

// planLoans returns this node's loans after a change, without the ones that have expired.
func (ln *lender) planLoans(now, effective time.Time, acquire, release []owner.Token) []Loan {
	var list []Loan
	held := map[owner.Token]bool{}
	for _, l := range ln.table.self.Loans.List {
		// A loan that has just ended still determines the owners of past slots.
		if !l.Until.IsZero() && now.Sub(l.Until) > ln.cfg.Retain {
			continue
		}

		if l.Until.IsZero() && slices.Contains(release, l.token()) {
			l.Until = effective
		}
		held[l.token()] = held[l.token()] || l.Until.IsZero()
		list = append(list, l)
	}

	for _, token := range acquire {
		if !held[token] {
			held[token] = true
			list = append(list, Loan{At: token.At, From: effective, Since: effective, Zone: token.Zone})
		}
	}
	return list
}

// cancelUnackedLoans cancels an imminent change of loans that a live peer has not acknowledged. The
// change is optional, so it is not postponed.
func (ln *lender) cancelUnackedLoans(now time.Time) {
	effective := ln.table.self.Loans.pendingTime(now)
	if effective.IsZero() || !ln.outbox.isImminent(effective, now) {
		return
	}

	isOverdue := func(p *peerState) bool {
		return ln.outbox.isAckOverdue(p, ln.table.self.Loans.Seq, now) && p.suspicion.since.IsZero()
	}
	if !slices.ContainsFunc(ln.table.peers, isOverdue) {
		return
	}

	var list []Loan
	for _, l := range ln.table.self.Loans.List {
		if l.Until.Equal(effective) {
			l.Until = time.Time{}
		}
		if !l.From.Equal(effective) {
			list = append(list, l)
		}
	}
	ln.outbox.announceLoans(now, list)
}

// endVoidLoans permanently ends the loans that are void because of a foreign node,
// before that node expires from the View.
func (ln *lender) endVoidLoans(now time.Time) {
	if len(ln.table.self.Loans.List) == 0 {
		return
	}

	changed := false
	list := slices.Clone(ln.table.self.Loans.List)
	for i := range list {
		l := &list[i]
		end := ln.table.findVoidTime(*l)
		isVoid := !end.IsZero() && !now.Before(end)
		endsLater := l.Until.IsZero() || l.Until.After(end)
		if isVoid && endsLater {
			l.Until = end
			changed = true
		}
	}

	if changed {
		ln.outbox.announceLoans(now, list)
	}
}
