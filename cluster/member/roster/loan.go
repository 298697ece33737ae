package roster

import (
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// Loans are the tokens that an incarnation holds in addition to the ones derived from its name.
// They have their own Seq, because an Entry may arrive without them: the gossip has no room for the
// list. So the later of two Loans wins, regardless of the rest of their entries.
//
//	announced ──► From ──held──► Until ──► over, kept until the next change
//	    └── cancelled: a peer did not acknowledge it in time
//
// A foreign node does not support loans, and serves by the ring alone. From its From on, all
// earlier loans are void on all nodes, and their holders end them permanently.
type Loans struct {
	Seq  uint32 // of the Entry when List last changed; never 0, which means no support to 0.6.0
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
	// Loans enlarge the ring and each exchange of entries. With maxLoans, a node at most doubles its tokens.
	maxLoans = 512 // of a node

	// maxLoanBytes limits the encoded loans of all nodes together. It is half of the 4 MiB that a message may
	// have, because nodes keep their loans while the cluster grows.
	maxLoanBytes = 2 << 20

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

// supersedes reports whether l is later than other.
func (l Loans) supersedes(other Loans) bool { return l.Seq > other.Seq }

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

// Loans returns the loans of all incarnations, as in the View. A loan ends at the latest when its
// holder does, or when a foreign node starts to serve.
func (r *Roster) Loans() []owner.Loan { return r.table.listLoans() }

// findVoidTime returns the time from which the foreign nodes make l void, or zero if they do not.
func (t *table) findVoidTime(l Loan) (from time.Time) {
	for _, m := range t.foreign {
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
	Unfit                // the node is not serving, suspects a peer, or has a foreign peer
)

// String returns the name of the reply.
func (r Reply) String() string {
	return [...]string{"refused", "taken", "busy", "full", "late", "unfit"}[r]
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
	if r.lifecycle.stage != Serving {
		return Unfit
	}
	return r.lender.lendTokens(now, effective, acquire, release)
}

// inheritLoans gives an incarnation that joins for the first time the final loans of its
// predecessor, so that a restart moves only the node's own keys. Peers keep the predecessor's entry
// for a minute, and send it in the first exchange. If all these exchanges fail, the node starts
// without loans, and a later plan assigns new ones.
func (t *table) inheritLoans() {
	if list := t.listInherited(t.self.From); len(list) > 0 {
		// The caller's announcement raises the entry to this Seq.
		t.self.Loans = Loans{Seq: t.self.Seq + 1, List: list}
	}
}

// listInherited returns the loans that this node inherits if it joins at from.
func (t *table) listInherited(from time.Time) (list []Loan) {
	namesakes := t.peers.listNamed(t.cfg.Name)

	// A new entry has loans with Seq 1. A higher one means that this incarnation has set its own.
	if len(namesakes) == 0 || t.self.Loans.Seq > 1 || len(t.foreign) > 0 {
		return nil
	}

	former := namesakes[len(namesakes)-1]
	hasCrashedEarly := former.Down && former.DownAt.Sub(former.Instance.Started()) < minUptimeToInherit
	if former.claimsName() || hasCrashedEarly {
		return nil
	}

	for _, l := range former.Loans.List {
		if l.Until.IsZero() {
			list = append(list, Loan{At: l.At, From: from, Since: l.Since, Zone: l.Zone})
		}
	}
	return list
}
