package roster

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
)

// Loans are the tokens that an incarnation holds in addition to the ones derived from its name.
// They have their own Seq, because an Entry may arrive without them: the gossip has no room for the
// list, and older builds drop unknown fields when they relay an entry. So the later of two Loans
// wins, regardless of the rest of their entries.
//
//	announced ──► From ──held──► Until ──► over, kept until the next change
//	    └── cancelled: a peer did not acknowledge it in time
//
// A node without support for loans serves by the ring alone. From its From on, all earlier loans
// are void on all nodes, and their holders end them permanently.
type Loans struct {
	Seq  uint32 // of the Entry when List last changed; 0: the build does not support loans
	List []Loan // is replaced, never modified
}

// A Loan is one token. It applies while its holder serves.
type Loan struct {
	At          owner.Key
	From, Until time.Time // zero Until: no end is known
	Since       time.Time // first granted, possibly to a previous incarnation; the latest of equal tokens wins
	Zone        string    // see owner.Loan
}

func (l Loan) token() owner.Token { return owner.Token{At: l.At, Zone: l.Zone} }

const (
	maxLoans    = 512     // of a node
	maxAllLoans = 100_000 // of all nodes together

	// minUptimeToInherit is how long a crashed incarnation must have run for the next one to
	// inherit its loans. They may have caused an earlier crash.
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

// pendingTime returns the effective time of the announced change, or zero if there is none.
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

func (a *Entry) supportsLoans() bool { return a.Loans.Seq > 0 }

// Loans returns the loans of all incarnations, as in the View. A loan ends at the latest when its
// holder does, or when a node without support for loans starts to serve.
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

// listLoanUnaware returns the windows of the nodes that do not support loans. It skips incarnations
// that had already ended when they were discovered, because a relay may have dropped their loans.
// Any loans that they voided had been ended by then.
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

// findVoidTime returns the time from which the unaware members make l void, or zero if they do not.
func findVoidTime(l Loan, unaware []owner.Member) (from time.Time) {
	for _, m := range unaware {
		if both := maxTime(l.From, m.From); m.Until.IsZero() || both.Before(m.Until) {
			from = minNonZeroTime(from, both)
		}
	}
	return from
}

// A Reply is the result of a request to change a node's loans.
type Reply uint8

// Replies.
const (
	Refused Reply = iota // the request was not understood
	Taken                // the change is announced
	Busy                 // another change is pending
	Full                 // the node would have too many loans
	Late                 // less than a lead is left
	Unfit                // the node is not serving, suspects a peer, or has a peer without support for loans
)

// String returns the name of the reply.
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

// LendTokens announces that this node acquires some tokens and releases others at the effective
// time.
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

// hasSuspects reports whether a live peer is suspected. Other nodes would have to relay a change to
// it, which takes as long as a lead.
func (r *Roster) hasSuspects(now time.Time) bool {
	return slices.ContainsFunc(r.listAlive(now), func(l *peerState) bool { return !l.suspicion.since.IsZero() })
}

// announceLoans replaces this node's loans and announces them.
func (r *Roster) announceLoans(now time.Time, list []Loan) {
	r.self.Loans = Loans{Seq: r.self.Seq + 1, List: list}
	r.announce(now)
}

// cancelUnackedLoans cancels an imminent change of loans that a live peer has not acknowledged. The
// change is optional, so it is not postponed.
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

// endVoidLoans permanently ends the loans that are void because of a node without support for
// loans, before that node expires from the View.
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

// inheritLoans gives an incarnation that joins for the first time the final loans of its
// predecessor, so that a restart moves only the node's own keys. Peers keep the predecessor's entry
// for a minute, and send it in the first exchange. If all these exchanges fail, the node starts
// without loans, and a later plan assigns new ones.
func (r *Roster) inheritLoans() {
	if list := r.listInherited(r.self.From); len(list) > 0 {
		r.self.Loans = Loans{Seq: r.self.Seq + 1, List: list}
	}
}

// listInherited returns the loans that this node inherits if it joins at from.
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
