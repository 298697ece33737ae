package roster

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/cluster/owner"
)

func TestLocationAndLoansSurviveAnEntryFromTheGossip(t *testing.T) {
	now := time.UnixMilli(1_800_000_000_000)
	e := Entry{
		Name: "b", Addr: "b:1", Instance: NewInstance(now, 1), Seq: 3, From: now, Zone: "z", Host: owner.HostKey("h"),
		Features: NewFeatures(owner.LocalityHost), Sharing: owner.Period{From: now, Until: now.Add(time.Hour)},
		Loans: Loans{Seq: 3, List: []Loan{{At: 1, From: now, Since: now}, {At: 2, From: now, Since: now, Zone: "z"}}},
	}
	direct, err := decodeEntry(appendEntry(nil, e))
	if err != nil {
		t.Fatal(err)
	}
	gossiped, err := DecodeMetadata(EncodeMetadata(e), e.Name, e.Addr)
	if err != nil {
		t.Fatal(err)
	}
	for _, order := range [][]Entry{{direct, gossiped}, {gossiped, direct}} {
		r := New(Config{Name: "a", Instance: NewInstance(now, 2)})
		r.Learn(now, order...)
		if diff := cmp.Diff(e, r.Entries()[1]); diff != "" {
			t.Error(diff)
		}
	}
}

func TestALocationIsFixedOnceTheNodeHasJoinedWithALocality(t *testing.T) {
	now := time.UnixMilli(1_800_000_000_000)
	for l, want := range map[owner.Locality]string{owner.LocalityOff: "late", owner.LocalityZone: "early"} {
		r := New(Config{Name: "a", Instance: NewInstance(now, 1), Features: NewFeatures(l)})
		r.SetLocation(now, "early", "h")
		r.Ready(now)
		ok := r.SetLocation(now, "late", "h")
		if m := r.View().Members()[0]; m.Zone != want || m.Host != owner.HostKey("h") || ok != (want == "late") {
			t.Errorf("locality %s: %+v, %t", l, m, ok)
		}
	}
}

func TestSharingThatResumesAtOnceLeavesItsAnnouncedEndInPlace(t *testing.T) {
	start := time.UnixMilli(1_800_000_000_000)
	r := New(Config{Name: "a", Instance: NewInstance(start, 1)})
	r.SetSharing(start, true)
	r.Ready(start)
	r.SetSharing(start.Add(time.Second), false)
	r.SetSharing(start.Add(2*time.Second), true)
	var changes []int
	for second, was := 2, true; second < 200; second++ {
		now := start.Add(time.Duration(second) * time.Second)
		r.Tick(now)
		if r.View().SharesDiscovery(now) != was {
			changes, was = append(changes, second), !was
		}
	}
	if diff := cmp.Diff([]int{31, 97}, changes); diff != "" {
		t.Error(diff)
	}
}
