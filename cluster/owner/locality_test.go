package owner

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
)

var placedAt = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// placeMembers returns n members. Member i runs on host i, which is in zone i mod 3.
func placeMembers(n int, l Locality) (members []Member) {
	for i := range n {
		members = append(members, Member{
			Name: fmt.Sprint("n", i), KnowsFetchKeys: true, Locality: l, Zone: fmt.Sprint("z", i%3), Host: HostKey(fmt.Sprint("h", i)),
		})
	}
	return members
}

// placePods returns the locators of pods on 30 hosts that name no zone, and the zones of these hosts.
func placePods(seed uint64) (locators []Locator, t Topology) {
	random, zones := rand.New(rand.NewPCG(seed, 1)), map[string]string{}
	for i := range 900 {
		host := fmt.Sprint("h", i%30)
		zones[host] = fmt.Sprint("z", i%3)
		locators = append(locators, Locator{Key: Key(random.Uint64()), Place: NewPlace(Location{Host: host, IsPod: true})})
	}
	return locators, NewTopology(zones)
}

func TestTargetsGetClosestServingMember(t *testing.T) {
	f := func(l Locality, members int, want map[Distance]int) {
		t.Helper()
		locators, topology := placePods(1)
		view, got := NewView(placeMembers(members, l)...).WithTopology(topology), map[Distance]int{}
		for _, s := range locators {
			m, _ := view.OwnerOf(s, placedAt)
			d := view.Distance(m.Name, s.Place)
			if l == LocalityZone {
				d = max(d, SameZone)
			}
			got[d]++
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s with %d members: %v; want %v", l, members, got, want)
		}
	}
	f(LocalityZone, 9, map[Distance]int{SameZone: 900})
	f(LocalityZone, 2, map[Distance]int{SameZone: 600, AcrossZones: 300})
	f(LocalityHost, 30, map[Distance]int{SameHost: 900})
	f(LocalityHost, 6, map[Distance]int{SameHost: 180, SameZone: 720})
	f(LocalityHost, 1, map[Distance]int{SameHost: 30, SameZone: 270, AcrossZones: 600})
}

func TestPlacesCountOnlyWhileAllServingMembersUseThem(t *testing.T) {
	locators, topology := placePods(2)
	members := placeMembers(6, LocalityHost)
	members[4].Locality, members[4].Until = LocalityOff, placedAt
	members[5].Locality, members[5].Until = LocalityZone, placedAt.Add(time.Minute)
	view := NewView(members...).WithTopology(topology)
	for i, want := range []Locality{LocalityOff, LocalityZone, LocalityHost} {
		if got := view.Locality(placedAt.Add(time.Duration(i)*time.Minute - 1)); got != want {
			t.Errorf("locality %d is %s; want %s", i, got, want)
		}
	}
	before := placedAt.Add(-1)
	for _, s := range locators {
		got, _ := view.OwnerOf(s, before)
		if want, _ := view.Owner(s.Key, before); got != want {
			t.Fatalf("the owner is %s; want %s, as without a place", got.Name, want.Name)
		}
	}
	for i := range members {
		members[i].Zone = ""
		members[i].Host = 0
		members[i].Locality = LocalityOff
	}
	zoned := view.WithLoans([]Loan{{At: 1, Holder: "n0", Zone: "z1"}})
	if zoned.Digest(before) != NewView(members...).Digest(before) {
		t.Error("the digest differs from that of 0.6.0")
	}
	if view.Digest(placedAt) == view.WithTopology(Topology{}).Digest(placedAt) || view.Digest(placedAt) == zoned.Digest(placedAt) {
		t.Error("the digest ignores the zones of hosts or loans")
	}
}

// The targets of a leaving member move to their successors, and no other target moves. The
// exception is the first or last member of a zone.
func TestLeaveMovesOnlyOwnTargetsToSuccessors(t *testing.T) {
	for seed := range uint64(24) {
		random := rand.New(rand.NewPCG(seed, 2))
		locators, topology := placePods(seed)
		members := placeMembers(2+random.IntN(12), Locality(seed%3))
		members[0].Host = members[len(members)-1].Host
		var loans []Loan
		for i := range members {
			if seed%2 == 0 {
				members[i].Sharing.From = placedAt.Add(-time.Hour)
			}
			loans = append(loans, Loan{At: locators[i].Key, Holder: members[i].Name, Zone: []string{"", "z0", "z1"}[random.IntN(3)]})
		}
		leaving := &members[random.IntN(len(members))]
		leaving.Until = placedAt
		for i := range members {
			members[i].From = placedAt.Add(-time.Minute)
		}
		view := NewView(members...).WithTopology(topology).WithLoans(loans)
		for _, s := range locators {
			want, _ := view.OwnerOf(s, placedAt.Add(-1))
			if want.Name == leaving.Name {
				want, _ = view.SuccessorOf(s, placedAt.Add(-1))
			}
			if got, ok := view.OwnerOf(s, placedAt); !ok || got.Name != want.Name {
				t.Fatalf("seed %d: %s leaves, and %q has a target; want %s", seed, leaving.Name, got.Name, want.Name)
			}
		}
	}
}

func TestALoanServesOnlyTheTargetsOfItsZone(t *testing.T) {
	view := NewView(placeMembers(3, LocalityZone)...).WithLoans([]Loan{{At: 7, Holder: "n2", Zone: "z0"}, {At: 7, Holder: "n0"}})
	for zone, want := range map[string]string{"z0": "n2", "z1": "n1", "": "n0"} {
		if got, _ := view.OwnerOf(Locator{Key: 7, Place: NewPlace(Location{Zone: zone})}, placedAt); got.Name != want {
			t.Errorf("zone %q: the owner is %s; want %s", zone, got.Name, want)
		}
	}
}

func TestSharedDiscoveryGivesAllPodsOfAHostOneOwner(t *testing.T) {
	members := placeMembers(6, LocalityZone)
	from := placedAt
	until := placedAt.Add(time.Minute)
	for i := range members {
		members[i].From = placedAt.Add(-time.Hour)
		members[i].Sharing.From = placedAt.Add(-2 * time.Hour)
	}
	members[1].Sharing.From, members[2].Sharing.Until = from, until
	_, topology := placePods(3)
	view := NewView(members...).WithTopology(topology)
	if effectiveTimes := view.EffectiveTimes(placedAt.Add(-time.Minute), until); !slices.Equal(effectiveTimes, []time.Time{from, until}) {
		t.Errorf("the effective times are %v", effectiveTimes)
	}
	for at, isShared := range map[time.Time]bool{from.Add(-1): false, from: true, until.Add(-1): true, until: false} {
		owners := map[string]bool{}
		for i := range 50 {
			place := NewPlace(Location{Host: "h7", IsPod: true, Zone: fmt.Sprint("z", i%2)})
			m, _ := view.OwnerOf(Locator{Key: StringKey(fmt.Sprint(i)), Place: place}, at)
			owners[m.Name] = true
		}
		if view.SharesDiscovery(at) != isShared || len(owners) == 1 != isShared {
			t.Errorf("at %s: the owners are %v; want sharing %t", at, owners, isShared)
		}
	}
}

func TestLabelsStateTheLocation(t *testing.T) {
	f := func(want Location, pairs ...string) {
		t.Helper()
		place := PlaceOf(labels.FromStrings(pairs...))
		if got := place.Location(); got != want {
			t.Errorf("%v: %+v; want %+v", pairs, got, want)
		}
		b := labels.NewBuilder(labels.EmptyLabels())
		want.SetLabels(b)
		var decoded Place
		text, _ := json.Marshal(place)
		if err := json.Unmarshal(text, &decoded); err != nil || decoded != place || PlaceOf(b.Labels()) != place {
			t.Errorf("%+v does not survive JSON or labels: %v", want, err)
		}
	}
	const nodeZone = "__meta_kubernetes_node_label_topology_kubernetes_io_zone"
	f(Location{}, "zone", "a", "host", "h")
	f(Location{Zone: "a"}, ZoneLabel, "a", nodeZone, "b")
	f(Location{Zone: "b"}, "__meta_ec2_availability_zone", "a", nodeZone, "b")
	f(Location{Zone: "b"}, ZoneLabel, strings.Repeat("a", MaxZone+1), nodeZone, "b")
	f(Location{Zone: "us-east1-b"}, gceZoneLabel, "https://example.org/projects/p/zones/us-east1-b")
	f(Location{Host: "h", IsPod: true}, podNodeLabel, "h", "__meta_kubernetes_endpoint_node_name", "x")
	f(Location{Host: "h"}, HostLabel, "h", podNodeLabel, "x")
	f(Location{Host: "h", IsPod: true}, HostLabel, "x", PodHostLabel, "h")
	f(Location{Host: "h"}, "__meta_kubernetes_node_name", "h")
}

func TestLocalityIsParsed(t *testing.T) {
	for text, want := range map[string]Locality{"": LocalityOff, "off": LocalityOff, "zone": LocalityZone, "host": LocalityHost} {
		got := LocalityZone
		if err := got.UnmarshalText([]byte(text)); err != nil || got != want {
			t.Errorf("%q: %s, %v", text, got, err)
		}
	}
	if err := new(Locality).UnmarshalText([]byte("Zone")); err == nil {
		t.Error("an unknown locality is accepted")
	}
}
