package owner

import (
	"cmp"
	"slices"
	"time"
)

// A View describes which nodes participate in the cluster, and when. It is immutable; a change
// returns a new View. The zero View has no members and no owners.
//
// A node that restarted under its name may have two members in a View, the old
// process and the new one; they have the same tokens and different windows.
type View struct {
	members     []Member      // by name, then From
	firstMember []int         // for each name, the index of its first member; then len(members)
	foreign     []int         // indexes of the members that are Foreign
	older       []int         // indexes of the members that lack KnowsFetchKeys
	loans       []indexedLoan // by At, then newest first
	ring        *ring
	quorum      Quorum
	sizeChanges []sizeChange // of the number of serving members; only with a quorum
	dates       []time.Time  // see listDates

	places   *localityIndex // nil: there are no members
	topology Topology
	cutOff   CutOff
}

// A Member is one incarnation of a node.
type Member struct {
	Name  string    // unique in the cluster
	From  time.Time // serves slots at or after From; zero: no lower bound
	Until time.Time // serves slots before Until; zero: no end is known
	Peer  bool      // not the process that holds this View, even if the name is the same

	Foreign bool // runs other software, which uses different keys for some targets

	HasWithdrawn bool // it has ended this window itself, and is not known to be dead

	KnowsFetchKeys bool   // it can place targets by Locator.Fetch
	Config         uint64 // hash of its configuration, which does not affect ownership

	Zone     string
	Host     Key // see HostKey
	Locality Locality
	Sharing  Period // in which its configuration shares discovery; a zero From means never
}

// Alone returns the View of a node that is a cluster of one.
func Alone(name string) View { return NewView(Member{Name: name}) }

// NewView returns the View of members, in any order. Its ring is the one
// that Grafana Alloy's nodes compute from the same names.
func NewView(members ...Member) View { return View{}.With(members...) }

// With returns the View of members, in any order, with v's quorum, topology and loans. If the names
// are unchanged it reuses v's ring, so a change of effective times is cheap. Otherwise it computes
// only the tokens of new names.
func (v View) With(members ...Member) View {
	w := View{members: slices.Clone(members), topology: v.topology}
	slices.SortFunc(w.members, func(a, b Member) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), a.From.Compare(b.From))
	})

	var names []string
	for i, m := range w.members {
		if len(names) == 0 || names[len(names)-1] != m.Name {
			names = append(names, m.Name)
			w.firstMember = append(w.firstMember, i)
		}
		if m.Foreign {
			w.foreign = append(w.foreign, i)
		}
		if !m.KnowsFetchKeys {
			w.older = append(w.older, i)
		}
	}
	w.firstMember = append(w.firstMember, len(w.members))

	if len(members) > 0 {
		w.places = newLocalityIndex(w.members)
	}

	w.ring = v.ring
	w.loans = v.loans
	if v.ring == nil || !slices.Equal(names, v.names()) {
		w.ring = v.ring.replaceNames(v.names(), names, tokensOf)
		if len(v.loans) > 0 {
			w.applyLoans(v.loans)
		}
	}

	w.applyQuorum(v.quorum)
	return w
}

// names returns the distinct names of the members.
func (v View) names() []string {
	var names []string
	for _, first := range v.firstMember[:max(len(v.firstMember)-1, 0)] {
		names = append(names, v.members[first].Name)
	}
	return names
}

// Members returns the members, by name and then by From. The caller must not modify the slice.
func (v View) Members() []Member { return v.members }

// Owner returns the member that serves key's slot at t, or false if there is none. It is the first
// member clockwise from key that has a token, its own or a loan, and whose window contains t. A
// join or leave therefore moves only the keys of that member.
func (v View) Owner(key Key, t time.Time) (Member, bool) {
	m, at := v.findOwner(ringPosition{key: key}, t, "")
	return m, at != noOwner
}

// Successor returns the successor: the member that would serve key's slot at t without its owner. It
// returns false if there is none.
func (v View) Successor(key Key, t time.Time) (Member, bool) {
	return v.SuccessorOf(Locator{Key: key}, t)
}

// Results of findOwner that are not token indexes.
const (
	noOwner = -1
	byHost  = -2
)

// findOwner returns the owner of p among the members that are not called except, and the index of
// its token.
func (v View) findOwner(p ringPosition, t time.Time, except string) (m Member, at int) {
	if len(v.members) == 0 || !v.Admits(t) {
		return Member{}, noOwner
	}

	if p.host != 0 {
		if m, ok := v.findOnHost(p, t, except); ok {
			return m, byHost
		}
	}

	// The targets of a zone without a serving member go to the whole ring, so that they keep an owner.
	isConfined := p.zone != "" && v.servesZone(p.zone, t, except)
	first := v.ring.findSuccessor(p.key)
	for i := range v.ring.tokens {
		if i == longWalk && !isConfined && !v.hasServingMember(t, except) {
			break
		}

		at := first + i
		if at >= len(v.ring.tokens) {
			at -= len(v.ring.tokens)
		}

		n := v.ring.names[at]
		isLent := n&loanFlag != 0
		if isLent {
			l := &v.loans[n-loanFlag]
			if l.Zone != p.zone || !l.Counts(t) {
				continue
			}
			n = uint32(l.nameIndex)
		}

		for i := v.firstMember[n]; i < v.firstMember[n+1]; i++ {
			m := &v.members[i]
			// The holder of a loan may be in any zone.
			isEligible := isLent || !isConfined || m.Zone == p.zone
			if isEligible && m.Serves(t) && m.Name != except {
				return *m, at
			}
		}
	}
	return Member{}, noOwner
}

// longWalk is the number of tokens after which a search checks that it can
// succeed, so that a View without a serving member does not cost a whole ring.
const longWalk = 16

// hasServingMember reports whether a member with another name than except serves at t.
func (v View) hasServingMember(t time.Time, except string) bool {
	return slices.ContainsFunc(v.members, func(m Member) bool { return m.Serves(t) && m.Name != except })
}

// Serves reports whether t is in the member's window.
func (m Member) Serves(t time.Time) bool {
	return !t.Before(m.From) && (m.Until.IsZero() || t.Before(m.Until))
}
