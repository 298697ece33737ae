package roster

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
)

// Loans are the tokens that a life has beside those of its name. They have a Seq
// of their own, since an Entry may come without them: the gossip has no room for
// the list, and older builds pass Entries on without what they do not know. So of
// two Loans the later ones count, whatever the rest of their Entries says.
//
//	announced ──► From ──held──► Until ──► over, kept until the next change
//	    └── called off: somebody had not heard of it in time
//
// A node that knows no loans serves by the ring alone. From its From on no loan
// that began before counts, for anybody, and the holders end theirs for good.
type Loans struct {
	Seq  uint32 // of the Entry when List last changed; 0: this build knows no loans
	List []Loan // is replaced and never changed
}

// A Loan is one token. It counts while the life that has it serves.
type Loan struct {
	At          owner.Key
	From, Until time.Time // zero Until: no end is known
	Since       time.Time // first given, maybe to a former life; of equal tokens the youngest counts
	Zone        string    // see owner.Loan
}

func (l Loan) token() owner.Token { return owner.Token{At: l.At, Zone: l.Zone} }

const (
	maxLoans    = 512     // of a node
	maxAllLoans = 100_000 // of all nodes together

	// minUptimeToInherit is how long a life must have lasted for the next one to take its
	// loans again after a crash: they may have been the cause.
	minUptimeToInherit = 10 * time.Minute
)

// latestLoans returns the Loans that were changed last.
func latestLoans(a, b Loans) Loans {
	if b.supersedes(a) {
		return b
	}
	return a
}

// supersedes reports whether l is later than other, or more complete: older builds pass a list on
// without the loans that have a zone.
func (l Loans) supersedes(other Loans) bool {
	return l.Seq > other.Seq || l.Seq == other.Seq && len(l.List) > len(other.List)
}

// pendingTime returns the date of a change that is announced; zero: there is none.
func (l Loans) pendingTime(now time.Time) (effective time.Time) {
	for _, x := range l.List {
		for _, d := range []time.Time{x.From, x.Until} {
			if d.After(now) {
				effective = minNonZeroTime(effective, d)
			}
		}
	}
	return effective
}

// supportsLoans reports whether the entry's build knows loans.
func (a *Entry) supportsLoans() bool { return a.Loans.Seq > 0 }

// Loans returns the loans that View has: those of all lives, none for longer than
// its life, or than all nodes that serve know loans.
func (r *Roster) Loans() []owner.Loan {
	var list []owner.Loan
	unaware := r.listLoanUnaware()
	add := func(e *Entry) {
		for _, l := range e.Loans.List {
			until := minNonZeroTime(minNonZeroTime(l.Until, e.endTime()), findVoidTime(l, unaware))
			if until.IsZero() || until.After(l.From) {
				list = append(list, owner.Loan{At: l.At, Holder: e.Name, From: l.From, Until: until, Since: l.Since, Zone: l.Zone})
			}
		}
	}
	if r.stage != Displaced && !r.isOutranked(&r.self) {
		add(&r.self)
	}
	for _, l := range r.peers {
		if len(l.Loans.List) > 0 && !r.isOutranked(&l.Entry) {
			add(&l.Entry)
		}
	}
	return list
}

// listLoanUnaware returns the windows of the nodes that know no loans. Of lives that were
// over when we heard of them first nothing is certain: who told of them may have left
// their loans out. Loans that they made void were ended by then.
func (r *Roster) listLoanUnaware() (list []owner.Member) {
	for _, l := range r.peers {
		end := l.endTime()
		if wasOver := !end.IsZero() && !l.discoveredAt.Before(end); !wasOver && !l.supportsLoans() && !r.isOutranked(&l.Entry) {
			list = l.appendWindows(list)
		}
	}
	for _, m := range r.foreign {
		list = append(list, m)
	}
	return list
}

// findVoidTime returns from when on l counts for nobody because of strangers; zero: it
// does count.
func findVoidTime(l Loan, unaware []owner.Member) (from time.Time) {
	for _, m := range unaware {
		if both := maxTime(l.From, m.From); m.Until.IsZero() || both.Before(m.Until) {
			from = minNonZeroTime(from, both)
		}
	}
	return from
}

// A Reply is what a node says to a change of its loans that it is asked for.
type Reply uint8

// Replies.
const (
	Refused Reply = iota // it did not understand
	Taken                // it is announced
	Busy                 // another change is announced
	Full                 // it has as many as it may have
	Late                 // less than a lead is left
	Unfit                // it does not serve, cannot reach somebody, or knows of a node that knows no loans
)

// String returns the reply in one word.
func (a Reply) String() string {
	return [...]string{"refused", "taken", "busy", "full", "late", "unfit"}[a]
}

// Lend is LendTokens for tokens without a zone.
func (r *Roster) Lend(now, effective time.Time, acquire, release []owner.Key) Reply {
	toTokens := func(keys []owner.Key) (tokens []owner.Token) {
		for _, key := range keys {
			tokens = append(tokens, owner.Token{At: key})
		}
		return tokens
	}
	return r.LendTokens(now, effective, toTokens(acquire), toTokens(release))
}

// LendTokens announces that from date on this node has more tokens, and others no longer.
func (r *Roster) LendTokens(now, effective time.Time, acquire, release []owner.Token) Reply {
	effective = truncateMillis(effective)
	switch {
	case r.stage != Serving || len(r.listLoanUnaware()) > 0 || r.hasSuspects(now):
		return Unfit
	case !r.self.Loans.pendingTime(now).IsZero():
		return Busy
	case effective.Sub(truncateMillis(now)) < r.cfg.Lead:
		return Late
	}
	var list []Loan
	held := map[owner.Token]bool{}
	for _, l := range r.self.Loans.List {
		if !l.Until.IsZero() && now.Sub(l.Until) > r.cfg.Retain {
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
	if len(list) > min(maxLoans, maxAllLoans/(len(r.listAlive(now))+1)) {
		return Full
	}
	r.announceLoans(now, list)
	return Taken
}

// hasSuspects reports whether somebody who may live does not talk to this node. Others would
// have to pass a date on, which takes as long as a lead.
func (r *Roster) hasSuspects(now time.Time) bool {
	return slices.ContainsFunc(r.listAlive(now), func(l *peerState) bool { return !l.suspicion.since.IsZero() })
}

// announceLoans makes another list of this node's loans known.
func (r *Roster) announceLoans(now time.Time, list []Loan) {
	r.self.Loans = Loans{Seq: r.self.Seq + 1, List: list}
	r.announce(now)
}

// cancelUnackedLoans takes the announced change of loans back if its date is close and
// somebody alive has not heard of it. Nothing depends on it, so it is not moved.
func (r *Roster) cancelUnackedLoans(now time.Time) {
	effective := r.self.Loans.pendingTime(now)
	if effective.IsZero() || r.stage == Joining || !r.isImminent(effective, now) {
		return
	}
	isOverdue := func(l *peerState) bool { return r.isAckOverdue(l, r.self.Loans.Seq, now) && l.suspicion.since.IsZero() }
	if !slices.ContainsFunc(r.peers, isOverdue) {
		return
	}
	var list []Loan
	for _, l := range r.self.Loans.List {
		if l.Until.Equal(effective) {
			l.Until = time.Time{}
		}
		if !l.From.Equal(effective) {
			list = append(list, l)
		}
	}
	r.announceLoans(now, list)
}

// endVoidLoans ends for good the loans that count no longer because of a node that knows
// none, before View forgets that node.
func (r *Roster) endVoidLoans(now time.Time) {
	if len(r.self.Loans.List) == 0 {
		return
	}
	unaware, changed := r.listLoanUnaware(), false
	list := slices.Clone(r.self.Loans.List)
	for i := range list {
		l := &list[i]
		end := findVoidTime(*l, unaware)
		if !end.IsZero() && !now.Before(end) && (l.Until.IsZero() || l.Until.After(end)) {
			l.Until, changed = end, true
		}
	}
	if changed {
		r.announceLoans(now, list)
	}
}

// inheritLoans lets a life that joins for the first time have the loans that its
// node's former life had at its end. So a restart moves keys away and back, and
// no others. Peers remember that life for a minute, and tell of it in the first exchange. If
// that is lost with every peer, the node begins without loans, and a plan lends it new ones.
func (r *Roster) inheritLoans() {
	if list := r.listInherited(r.self.From); len(list) > 0 {
		r.self.Loans = Loans{Seq: r.self.Seq + 1, List: list}
	}
}

// listInherited returns the loans that inheritLoans takes for a life that joins at from.
func (r *Roster) listInherited(from time.Time) (list []Loan) {
	namesakes := r.listNamed(r.cfg.Name)
	if len(namesakes) == 0 || r.self.Loans.Seq > 1 || len(r.listLoanUnaware()) > 0 {
		return nil
	}
	former := namesakes[len(namesakes)-1]
	if former.claimsName() || former.Down && former.DownAt.Sub(former.Instance.Started()) < minUptimeToInherit {
		return nil
	}
	for _, l := range former.Loans.List {
		if l.Until.IsZero() {
			list = append(list, Loan{At: l.At, From: from, Since: l.Since, Zone: l.Zone})
		}
	}
	return list
}
