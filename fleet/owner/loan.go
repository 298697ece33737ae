package owner

import (
	"cmp"
	"slices"
	"time"
)

// A Loan is a token that a member has beside those of its name, from one date
// to another: it serves the keys up to At, from the token before it on. If its
// holder does not serve, it is as if there were no loan.
type Loan struct {
	At          Key
	Holder      string    // name of the member that has it
	From, Until time.Time // it counts from From on and before Until; zero Until: no end is known
	Since       time.Time // first given; of equal tokens that count the youngest does
	Zone        string    // it serves only targets of this zone, wherever the holder is; "": only those without one
}

// A Token is a point on the ring for the targets of one zone, or for those without a zone.
type Token struct {
	At   Key
	Zone string
}

// Token returns the token that is lent.
func (l *Loan) Token() Token { return Token{l.At, l.Zone} }

// An indexedLoan is one as a View has it.
type indexedLoan struct {
	Loan
	nameIndex int // whose: the n-th name; -1: the holder is no member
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
	slices.SortFunc(list, func(a, b indexedLoan) int {
		return cmp.Or(cmp.Compare(a.At, b.At), b.Since.Compare(a.Since), cmp.Compare(a.Holder, b.Holder), a.From.Compare(b.From),
			cmp.Compare(a.Zone, b.Zone))
	})
	if !slices.EqualFunc(list, v.loans, func(a, b indexedLoan) bool { return a.Loan == b.Loan }) {
		v.applyLoans(list)
	}
	return v
}

// applyLoans puts the tokens of loans, which are in order, into v's ring, which is
// another one then.
func (v *View) applyLoans(loans []indexedLoan) {
	if v.loans = nil; len(loans) > 0 {
		names := v.names()
		v.loans = slices.Clone(loans)
		for i := range v.loans {
			l, found := &v.loans[i], false
			if l.nameIndex, found = slices.BinarySearch(names, l.Holder); !found {
				l.nameIndex = -1
			}
		}
	}
	if v.ring != nil {
		v.ring = v.ring.withLoans(v.loans)
	}
}

// Token returns the token by which key has its owner at t, and since when that is lent;
// zero: it is the owner's own. It returns 0 if there is no owner.
func (v View) Token(key Key, t time.Time) (token Key, lentSince time.Time) {
	a, _ := v.Assign(Spot{Key: key}, t)
	return a.Token.At, a.LentSince
}

// Loans returns the loans, by At; of equal ones the youngest first.
func (v View) Loans() []Loan {
	list := make([]Loan, len(v.loans))
	for i, l := range v.loans {
		list[i] = l.Loan
	}
	return list
}
