package owner

import (
	"fmt"
	"slices"
	"time"
)

// A Locality specifies how close to a target its owner must be, if a member serves there.
type Locality uint8

// Localities, the weakest first.
const (
	LocalityOff  Locality = iota // anywhere
	LocalityZone                 // in its zone
	LocalityHost                 // on its host, or else in its zone
)

// String returns the value of the flag --cluster.locality.
func (l Locality) String() string { return [...]string{"off", "zone", "host"}[l] }

// MarshalText returns the same as String.
func (l Locality) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// UnmarshalText is the inverse of MarshalText. An empty text means LocalityOff.
func (l *Locality) UnmarshalText(text []byte) error {
	*l = LocalityHost
	for *l > LocalityOff && l.String() != string(text) {
		*l--
	}

	if len(text) > 0 && l.String() != string(text) {
		return fmt.Errorf("%q is none of off, zone and host", text)
	}
	return nil
}

// A Period is the time from From until before Until. A zero Until means that no end is known.
type Period struct{ From, Until time.Time }

func (p Period) contains(t time.Time) bool {
	return !t.Before(p.From) && (p.Until.IsZero() || t.Before(p.Until))
}

type periodSet []Period

func (list periodSet) contains(t time.Time) bool {
	for _, p := range list {
		if p.contains(t) {
			return true
		}
	}
	return false
}

// add adds a period. Of the open-ended periods, only the earliest is kept, as the first element.
func (list periodSet) add(p Period) periodSet {
	switch {
	case !p.Until.IsZero():
		return append(list, p)
	case len(list) == 0 || !list[0].Until.IsZero():
		return slices.Insert(list, 0, p)
	case p.From.Before(list[0].From):
		list[0] = p
	}
	return list
}

// A localityIndex indexes the members by location and capability.
type localityIndex struct {
	onHost map[Key][]int    // indexes of the members with LocalityHost
	inZone map[string][]int // indexes of the members with any locality

	// The periods in which a serving member prevents a way of placing targets.
	withoutZones, withoutHosts, withoutSharing periodSet
}

func newLocalityIndex(members []Member) *localityIndex {
	p := &localityIndex{onHost: map[Key][]int{}, inZone: map[string][]int{}}
	for i, m := range members {
		window := Period{m.From, m.Until}
		if m.Locality == LocalityOff {
			p.withoutZones = p.withoutZones.add(window)
		} else {
			p.inZone[m.Zone] = append(p.inZone[m.Zone], i)
		}

		if m.Locality == LocalityHost {
			p.onHost[m.Host] = append(p.onHost[m.Host], i)
		} else {
			p.withoutHosts = p.withoutHosts.add(window)
		}

		p.withoutSharing = p.withoutSharing.addUnshared(&m)
	}
	return p
}

// addUnshared adds the parts of m's window in which it does not share discovery.
func (list periodSet) addUnshared(m *Member) periodSet {
	if m.Sharing.From.IsZero() {
		return list.add(Period{m.From, m.Until})
	}

	if m.Sharing.From.After(m.From) {
		until := m.Sharing.From
		if !m.Until.IsZero() && m.Until.Before(until) {
			until = m.Until
		}
		list = list.add(Period{m.From, until})
	}

	if from := m.Sharing.Until; !from.IsZero() {
		if from.Before(m.From) {
			from = m.From
		}
		list = list.add(Period{from, m.Until})
	}
	return list
}

// Locality returns the weakest locality of the members that serve at t.
func (v View) Locality(t time.Time) Locality {
	switch {
	case v.places == nil || len(v.places.inZone) == 0 || v.places.withoutZones.contains(t):
		return LocalityOff
	case v.places.withoutHosts.contains(t):
		return LocalityZone
	}
	return LocalityHost
}

// SharesDiscovery reports whether all members that serve at t share discovery. The targets of pods
// are then placed by the names of their hosts, so that a node needs only the pods of some hosts.
func (v View) SharesDiscovery(t time.Time) bool {
	return v.places != nil && !v.places.withoutSharing.contains(t)
}

// A ringPosition is a Locator resolved under the rules of one instant.
type ringPosition struct {
	key  Key
	zone string // only members in this zone and its loans count; "": all members, and loans without a zone
	host Key    // a member on this host comes first; zero: none does
}

func (v View) resolveLocator(s Locator, t time.Time) ringPosition {
	p := ringPosition{key: v.Locate(s, t)}
	if s.Place == (Place{}) {
		return p
	}

	locality := v.Locality(t)
	if locality == LocalityOff {
		return p
	}

	l := s.Place.Location()
	if l.IsPod && v.SharesDiscovery(t) {
		l.Zone = "" // all pods of a host need the same owner, regardless of their labels
	}
	p.zone = v.topology.Zone(l)
	if locality == LocalityHost {
		p.host = HostKey(l.Host)
	}
	return p
}

// findOnHost returns the member on p's host that serves at t and is not called except. Several
// members on one host divide its keys by rendezvous hashing.
func (v View) findOnHost(p ringPosition, t time.Time, except string) (best Member, ok bool) {
	score := func(m Member) SetDigest { return SetDigest(0).Add(p.key ^ StringKey(m.Name)) }

	for _, i := range v.places.onHost[p.host] {
		m := v.members[i]
		if !m.Serves(t) || m.Name == except {
			continue
		}
		if !ok || score(best) < score(m) {
			best, ok = m, true
		}
	}
	return best, ok
}

// servesZone reports whether a member that is not called except serves in a zone at t.
func (v View) servesZone(zone string, t time.Time, except string) bool {
	for _, i := range v.places.inZone[zone] {
		if m := &v.members[i]; m.Serves(t) && m.Name != except {
			return true
		}
	}
	return false
}

// Rules are the inputs of placement that a crash or a new Topology can change without an effective
// time.
type Rules struct {
	fetchKeys, sharing bool
	locality           Locality
	topology           SetDigest
}

// Rules returns the rules that hold at t. Under equal rules, a target changes its owner only with
// the window of a member or a loan.
func (v View) Rules(t time.Time) Rules {
	r := Rules{fetchKeys: v.UsesFetchKeys(t), sharing: v.SharesDiscovery(t), locality: v.Locality(t)}
	if r.locality != LocalityOff {
		r.topology = v.topology.digest
	}
	return r
}
