package owner

import (
	"iter"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
)

// This file decides which Kubernetes nodes' pods a node of divvy watches when discovery is
// shared. It does no I/O.
//
// While discovery is shared, owner.View assigns all pods of a host by the name of that host. A node
// watches a host if it is the owner or the successor, now or at the effective time of an announced
// change. The node that discovers a target therefore also scrapes it, and no targets are forwarded.
//
// Invariant: watching more hosts than necessary changes no owner.

// A HostWatcher is the cluster member on which a discoverer runs. Its functions are safe for concurrent
// use.
type HostWatcher struct {
	Name string
	View *cell.Cell[View] // signals changes of Preview

	// Preview returns the View with this node as a member, even before it joins. It reports false
	// until the node has discovered its peers and its zone.
	Preview func() (View, bool)

	// Linger returns how long a host stays watched after its targets have moved away, so that
	// their handover can finish.
	Linger func() time.Duration
}

// horizon is how far ahead announced changes are considered.
const horizon = time.Hour

// A HostSelection is the result of HostSelector.Select.
type HostSelection struct {
	IsShared bool     // false: the node needs all pods, and Hosts is empty
	Hosts    []string // in the order of the argument
}

// A HostSelector tracks when hosts were last needed. The zero value is ready to use.
type HostSelector struct {
	needed   map[string]time.Time
	unshared time.Time // when all pods were last needed
}

// A HostInput has the arguments of HostSelector.Select.
type HostInput struct {
	Self   string
	View   View // see HostWatcher.Preview
	Hosts  iter.Seq[string]
	Linger time.Duration
}

// Select returns the hosts to watch at now.
func (s *HostSelector) Select(now time.Time, in HostInput) HostSelection {
	instants := append([]time.Time{now}, in.View.EffectiveTimes(now, now.Add(horizon))...)
	for _, t := range instants {
		if !in.View.SharesDiscovery(t) {
			s.unshared = now
		}
	}
	if now.Sub(s.unshared) <= in.Linger {
		return HostSelection{}
	}

	selection := HostSelection{IsShared: true}
	needed := map[string]time.Time{}
	datesOf := in.View.EffectiveTimesByLocator(now, now.Add(horizon))
	for host := range in.Hosts {
		locator := HostLocator(host)
		last := s.needed[host]
		if needsHost(in, locator, now) || needsHost(in, locator, datesOf(locator)...) {
			last = now
		}
		if now.Sub(last) <= in.Linger {
			needed[host] = last
			selection.Hosts = append(selection.Hosts, host)
		}
	}

	s.needed = needed
	return selection
}

func needsHost(in HostInput, locator Locator, instants ...time.Time) bool {
	isSelf := func(m Member, ok bool) bool { return ok && m.Name == in.Self && !m.Peer }

	for _, t := range instants {
		if isSelf(in.View.OwnerOf(locator, t)) || isSelf(in.View.SuccessorOf(locator, t)) {
			return true
		}
	}
	return false
}

// A SharingStatus is the state of a shared discoverer. The zero value means healthy.
type SharingStatus struct {
	Err      error    // why pods may be missing, or why more than necessary are watched
	IsUnfit  bool     // it could not list the pods of further hosts, so the node must not get any
	Unlisted []string // the selected hosts whose pods it has not listed, sorted
}
