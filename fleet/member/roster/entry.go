package roster

import (
	"cmp"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
)

// An Instance identifies an incarnation of a node: a process from its start to its end. Later
// starts have greater numbers.
type Instance uint64

// NewInstance returns the instance that started at start. random distinguishes instances of the
// same millisecond.
func NewInstance(start time.Time, random uint16) Instance {
	return Instance(uint64(start.UnixMilli())<<16 | uint64(random))
}

// Started returns when the instance started, to the millisecond.
func (i Instance) Started() time.Time { return time.UnixMilli(int64(i >> 16)) }

// maxFormer is the number of former windows that an Entry keeps. Each takes at least a lead, so
// together they reach back further than any slot that is caught up.
const maxFormer = 3

// A Window is a period in which an incarnation served: slots at or after From and before Until. It
// is empty if they are equal.
type Window struct{ From, Until time.Time }

// An Entry is the replicated state of one incarnation. Times have millisecond precision.
type Entry struct {
	Name     string
	Addr     string // host:port of its listener
	Instance Instance
	Seq      uint32    // rises with every announcement of this instance
	From     time.Time // serves slots at or after From; zero: does not take part yet
	Until    time.Time // serves slots before Until; zero: no end announced
	Down     bool      // found dead
	DownAt   time.Time // the last proof of life that the reporting node had, less storeLag

	// Former holds the windows that have ended or were cancelled, the latest first: the node was
	// fenced, or moved its From. They let all nodes agree on the owner of a past slot.
	Former [maxFormer]Window

	// Aside is the reason why the node ends Former[0] and has no From. Older builds pass entries
	// on without it.
	Aside Fault

	Loans Loans

	Version string
	Zone    string
	Config  uint64 // hash of its configuration

	// Older builds pass entries on without the fields below.
	Features Features
	Host     owner.Key    // see owner.HostKey
	Sharing  owner.Period // the latest period in which it shares discovery; see owner.Member
}

// Features are the abilities of a node's build. Older builds pass entries on without them, so an
// instance has all features that any of its entries had.
type Features uint64

// The features.
const (
	FetchKeys    Features = 1 << iota // it can place targets by owner.Spot.Fetch
	Places                            // it supports owner.Spot.Place, and announces when it shares discovery
	ZoneLocality                      // it runs with owner.LocalityZone
	HostLocality                      // it runs with owner.LocalityHost
)

// NewFeatures returns the features of this build with a locality.
func NewFeatures(l owner.Locality) Features {
	return FetchKeys | Places | [...]Features{owner.LocalityZone: ZoneLocality, owner.LocalityHost: HostLocality}[l]
}

func (f Features) locality() owner.Locality {
	switch {
	case f&HostLocality != 0:
		return owner.LocalityHost
	case f&ZoneLocality != 0:
		return owner.LocalityZone
	}
	return owner.LocalityOff
}

// mergeExtensions merges the fields that older builds omit from b, an entry of the same instance.
// It reports whether the receiver has changed.
func (a *Entry) mergeExtensions(b *Entry) bool {
	loans, sharing := latestLoans(a.Loans, b.Loans), latestPeriod(a.Sharing, b.Sharing)
	isChanged := loans.supersedes(a.Loans) || sharing != a.Sharing || b.Features&^a.Features != 0 || a.Host == 0 && b.Host != 0
	a.Loans, a.Sharing, a.Features, a.Host = loans, sharing, a.Features|b.Features, cmp.Or(a.Host, b.Host)
	return isChanged
}

// supersedes reports whether a is newer than b, of the same instance.
func (a *Entry) supersedes(b *Entry) bool {
	if a.Seq != b.Seq {
		return a.Seq > b.Seq
	}
	if a.Down != b.Down {
		return a.Down
	}
	return a.Down && a.DownAt.After(b.DownAt)
}

// endTime returns when the entry stops serving, or the zero time.
func (a *Entry) endTime() time.Time {
	end := a.Until
	if a.Down && (end.IsZero() || a.DownAt.Before(end)) {
		end = a.DownAt
	}
	return end
}

// appendWindows appends the entry's windows to list as members. If the node died or left before its
// From, the window is empty, which shows late recipients that it served no slot.
func (a *Entry) appendWindows(list []owner.Member) []owner.Member {
	for i, w := range a.Former {
		if i == 0 && a.Down && a.Aside != NoFault { // the node may have died before it stepped aside
			w.Until = minNonZeroTime(w.Until, maxTime(a.DownAt, w.From))
		}
		if !w.From.IsZero() {
			list = append(list, a.toMember(w.From, w.Until))
		}
	}
	if a.From.IsZero() {
		return list
	}
	end := a.endTime()
	if !end.IsZero() {
		end = maxTime(end, a.From)
	}
	return append(list, a.toMember(a.From, end))
}

func (a *Entry) toMember(from, until time.Time) owner.Member {
	return owner.Member{
		Name: a.Name, From: from, Until: until, KnowsFetchKeys: a.Features&FetchKeys != 0,
		Zone: a.Zone, Host: a.Host, Locality: a.Features.locality(), Sharing: a.Sharing,
	}
}

// closeWindow ends the current window at end and moves it to Former.
func (a *Entry) closeWindow(end time.Time) {
	copy(a.Former[1:], a.Former[:])
	a.Former[0] = Window{From: a.From, Until: maxTime(end, a.From)}
	a.From, a.Until = time.Time{}, time.Time{}
}

// hasDeparted reports whether the incarnation has died or left by now.
func (a *Entry) hasDeparted(now time.Time) bool {
	return a.Down || !a.Until.IsZero() && !now.Before(a.Until)
}

// claimsName reports whether the incarnation is alive and has announced no end.
func (a *Entry) claimsName() bool { return !a.Down && a.Until.IsZero() }

// hasPriorityOver orders two incarnations that claim the same name: the earlier From wins, then the
// earlier start.
func (a *Entry) hasPriorityOver(b *Entry) bool {
	if a.From.IsZero() != b.From.IsZero() {
		return b.From.IsZero()
	}
	return cmp.Or(a.From.Compare(b.From), cmp.Compare(a.Instance, b.Instance)) < 0
}

// reopenWindow undoes the changes of StepAside to the entry.
func (a *Entry) reopenWindow() {
	a.From, a.Aside = a.Former[0].From, NoFault
	copy(a.Former[:], a.Former[1:])
	a.Former[maxFormer-1] = Window{}
}

// hasJoined reports whether the incarnation has ever announced a window.
func (a *Entry) hasJoined() bool { return !a.From.IsZero() || !a.Former[0].From.IsZero() }
