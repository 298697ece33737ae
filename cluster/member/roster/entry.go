package roster

import (
	"cmp"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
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

	// IsUnconfirmed is set if the reporter of the death could reach no witness, and may have been
	// cut off itself.
	IsUnconfirmed bool

	// Former holds the windows that have ended or were cancelled, the latest first: the node was
	// fenced, or moved its From. They let all nodes agree on the owner of a past slot.
	Former [maxFormer]Window

	// Aside is the reason why the node ends Former[0] and has no From.
	Aside Fault

	Loans Loans

	Version string
	Zone    string
	Config  uint64 // hash of its configuration

	Features Features
	Host     owner.Key    // see owner.HostKey
	Sharing  owner.Period // the latest period in which it shares discovery; see owner.Member
}

// Features are the abilities of a node's build.
type Features uint64

// The features.
const (
	FetchKeys    Features = 1 << iota // it can place targets by owner.Locator.Fetch
	Places                            // it supports owner.Locator.Place; only peers of 0.6.0 read this
	ZoneLocality                      // it runs with owner.LocalityZone
	HostLocality                      // it runs with owner.LocalityHost
	Encrypts                          // it encrypts its requests with the secret, which 0.6.0 cannot
)

// NewFeatures returns the features of this build with a locality.
func NewFeatures(l owner.Locality) Features {
	return FetchKeys | Places | Encrypts | [...]Features{owner.LocalityZone: ZoneLocality, owner.LocalityHost: HostLocality}[l]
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

// mergeExtensions merges the fields whose order does not depend on Seq from b, an entry of the same
// instance. It reports whether the receiver has changed.
func (e *Entry) mergeExtensions(b *Entry) bool {
	loans := latestLoans(e.Loans, b.Loans)
	sharing := latestPeriod(e.Sharing, b.Sharing)
	host := cmp.Or(e.Host, b.Host)
	hasNewTimes := loans.supersedes(e.Loans) || sharing != e.Sharing
	isChanged := hasNewTimes || host != e.Host

	e.Loans = loans
	e.Sharing = sharing
	e.Host = host
	return isChanged
}

// supersedes reports whether e is newer than b, of the same instance.
func (e *Entry) supersedes(b *Entry) bool {
	if e.Seq != b.Seq {
		return e.Seq > b.Seq
	}

	// A reporter cannot raise the Seq of another node, so its report must win at the same Seq.
	if e.Down != b.Down {
		return e.Down
	}

	// Several nodes may report one death. The latest proof of life repeats the fewest slots.
	return e.Down && e.DownAt.After(b.DownAt)
}

// endTime returns when the entry stops serving, or the zero time.
func (e *Entry) endTime() time.Time {
	end := e.Until
	if e.Down && (end.IsZero() || e.DownAt.Before(end)) {
		end = e.DownAt
	}
	return end
}

// appendWindows appends the entry's windows to list as members. If the node died or left before its
// From, the window is empty, which shows late recipients that it served no slot.
func (e *Entry) appendWindows(list []owner.Member) []owner.Member {
	for i, w := range e.Former {
		if i == 0 && e.Down && e.Aside != NoFault { // the node may have died before it stepped aside
			w.Until = minNonZeroTime(w.Until, maxTime(e.DownAt, w.From))
		}
		if !w.From.IsZero() {
			m := e.toMember(w.From, w.Until)
			m.HasWithdrawn = !e.Down
			list = append(list, m)
		}
	}

	if e.From.IsZero() {
		return list
	}
	end := e.endTime()
	if !end.IsZero() {
		end = maxTime(end, e.From)
	}
	return append(list, e.toMember(e.From, end))
}

func (e *Entry) toMember(from, until time.Time) owner.Member {
	return owner.Member{
		Name:           e.Name,
		From:           from,
		Until:          until,
		KnowsFetchKeys: e.Features&FetchKeys != 0,
		Config:         e.Config,
		Zone:           e.Zone,
		Host:           e.Host,
		Locality:       e.Features.locality(),
		Sharing:        e.Sharing,
	}
}

// closeWindow ends the current window at end and moves it to Former.
func (e *Entry) closeWindow(end time.Time) {
	copy(e.Former[1:], e.Former[:])
	e.Former[0] = Window{From: e.From, Until: maxTime(end, e.From)}
	e.From = time.Time{}
	e.Until = time.Time{}
}

// hasDeparted reports whether the incarnation has died or left by now.
func (e *Entry) hasDeparted(now time.Time) bool {
	if e.Down {
		return true
	}
	return !e.Until.IsZero() && !now.Before(e.Until)
}

// claimsName reports whether the incarnation is alive and has announced no end.
func (e *Entry) claimsName() bool { return !e.Down && e.Until.IsZero() }

// hasPriorityOver orders two incarnations that claim the same name: the earlier From wins, then the
// earlier start.
func (e *Entry) hasPriorityOver(b *Entry) bool {
	if e.From.IsZero() != b.From.IsZero() {
		return b.From.IsZero()
	}
	return cmp.Or(e.From.Compare(b.From), cmp.Compare(e.Instance, b.Instance)) < 0
}

// reopenWindow undoes the changes of StepAside to the entry.
func (e *Entry) reopenWindow() {
	e.From = e.Former[0].From
	e.Aside = NoFault
	copy(e.Former[:], e.Former[1:])
	e.Former[maxFormer-1] = Window{}
}

// hasJoined reports whether the incarnation has ever announced a window.
func (e *Entry) hasJoined() bool { return !e.From.IsZero() || !e.Former[0].From.IsZero() }
