package owner

import (
	"cmp"
	"slices"
	"time"
)

// A Loan gives a member an additional token for a period. The holder serves the keys after the
// preceding token, up to At. A loan is ignored while its holder does not serve.
type Loan struct {
	At          Key
	Holder      string    // the member's name
	From, Until time.Time // the loan applies in [From, Until); a zero Until means no known end

	// Since is when the loan was first granted. The newest of several active loans of a token wins.
	Since time.Time

	// Zone limits the loan to the targets of this zone, wherever the holder is. "" means the targets
	// without a zone.
	Zone string
}

// A Token is a point on the ring for the targets of one zone, or for targets without a zone.
type Token struct {
	At   Key
	Zone string
}

// Token returns the token that is lent.
func (l *Loan) Token() Token { return Token{l.At, l.Zone} }

// An indexedLoan is a Loan whose holder has been looked up in a View.
type indexedLoan struct {
	Loan
	nameIndex int // of the holder; -1 if the holder is not a member
}

// Counts reports whether t is in the loan's window.
func (l *Loan) Counts(t time.Time) bool {
	return !t.Before(l.From) && (l.Until.IsZero() || t.Before(l.Until))
}

// WithLoans returns v with these loans, in any order, instead of its own.
func (v View) WithLoans(loans []Loan) View {
	if len(loans) == 0 && len(v.loans) == 0 {
		return v
	}

	list := make([]indexedLoan, len(loans))
	for i, l := range loans {
		list[i].Loan = l
	}

	// findOwner takes the first loan that applies, so the newest must come first. The other fields make the
	// order the same on all nodes.
	slices.SortFunc(list, func(a, b indexedLoan) int {
		return cmp.Or(
			cmp.Compare(a.At, b.At),
			b.Since.Compare(a.Since),
			cmp.Compare(a.Holder, b.Holder),
			a.From.Compare(b.From),
			cmp.Compare(a.Zone, b.Zone),
		)
	})

	if !slices.EqualFunc(list, v.loans, func(a, b indexedLoan) bool { return a.Loan == b.Loan }) {
		v.applyLoans(list)
		v.dates = v.listDates()
	}
	return v
}

// applyLoans replaces v's ring by a copy with the tokens of loans, which must be sorted.
func (v *View) applyLoans(loans []indexedLoan) {
	v.loans = nil
	if len(loans) > 0 {
		names := v.names()
		v.loans = slices.Clone(loans)
		for i := range v.loans {
			index, isMember := slices.BinarySearch(names, v.loans[i].Holder)
			if !isMember {
				index = -1
			}
			v.loans[i].nameIndex = index
		}
	}

	if v.ring != nil {
		v.ring = v.ring.withLoans(v.loans)
	}
}

// Token returns the token that decides the owner of key at t, or 0 if there is no owner. lentSince
// is zero unless the token is a loan.
func (v View) Token(key Key, t time.Time) (token Key, lentSince time.Time) {
	a, _ := v.Assign(Locator{Key: key}, t)
	return a.Token.At, a.LentSince
}

// Loans returns the loans, sorted by At and then newest first.
func (v View) Loans() []Loan {
	list := make([]Loan, len(v.loans))
	for i, l := range v.loans {
		list[i] = l.Loan
	}
	return list
}
