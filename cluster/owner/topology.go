package owner

import (
	"cmp"
	"slices"
)

// A Topology has the zones of hosts. It is immutable, and the zero value is empty.
type Topology struct {
	zones  map[string]string
	digest SetDigest // of the hosts that exist
}

// NewTopology returns the Topology of zones, which maps host names to zones.
func NewTopology(zones map[string]string) Topology {
	t := Topology{zones: make(map[string]string, len(zones))}
	for host, zone := range zones {
		t.zones[host] = zone
		t.digest = t.digest.Add(StringKey(host + "\xff" + zone))
	}
	return t
}

// maxDeleted is the number of deleted hosts from which Follow forgets them. It bounds the memory in a cluster
// that keeps replacing its hosts.
const maxDeleted = 10_000

// Follow returns a successor of t with the hosts of zones. Deleted hosts keep their zones, so that
// their remaining pods do not move. They do not count for Equal and for the digest of a View,
// because a node that starts later does not know them.
func (t Topology) Follow(zones map[string]string) Topology {
	next := NewTopology(zones)
	for host, zone := range t.zones {
		if _, exists := zones[host]; !exists && len(t.zones) < len(zones)+maxDeleted {
			next.zones[host] = zone
		}
	}
	return next
}

// Equal reports whether both have the same hosts in the same zones.
func (t Topology) Equal(other Topology) bool { return t.digest == other.digest }

// Zone returns the zone that a location names, or else that of its host.
func (t Topology) Zone(l Location) string {
	if l.Zone != "" {
		return l.Zone
	}
	return t.zones[l.Host]
}

// WithTopology returns v with the topology t. The change applies at once, without an effective
// time.
func (v View) WithTopology(t Topology) View {
	v.topology = t
	return v
}

// Topology returns the argument of WithTopology.
func (v View) Topology() Topology { return v.topology }

// A Distance describes how far a target is from a member.
type Distance uint8

// Distances.
const (
	SameHost Distance = iota
	SameZone
	AcrossZones
	UnknownDistance // the target or the member has no zone
)

// String returns the distance as a label value.
func (d Distance) String() string { return [...]string{"host", "zone", "across", "unknown"}[d] }

// Distance returns how far a place is from the latest member with a name.
func (v View) Distance(name string, p Place) Distance {
	// Equal names compare as smaller, so the search ends after the last member with the name.
	after, _ := slices.BinarySearchFunc(v.members, name, func(m Member, name string) int {
		return cmp.Or(cmp.Compare(m.Name, name), -1)
	})
	if after == 0 || v.members[after-1].Name != name {
		return UnknownDistance
	}

	m := &v.members[after-1]
	l := p.Location()
	switch zone := v.topology.Zone(l); {
	case m.Host != 0 && m.Host == HostKey(l.Host):
		return SameHost
	case zone == "" || m.Zone == "":
		return UnknownDistance
	case zone == m.Zone:
		return SameZone
	}
	return AcrossZones
}
