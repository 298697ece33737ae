package roster

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/fleet/owner"
)

// relayByOlderBuild returns e without the fields that c98868d does not know.
func relayByOlderBuild(t *testing.T, e Entry) Entry {
	var kept []byte
	for rest := appendEntry(nil, e); len(rest) > 0; {
		number, _, size := protowire.ConsumeField(rest)
		if number <= 14 {
			kept = append(kept, rest[:size]...)
		}
		rest = rest[size:]
	}
	relayed, err := decodeEntry(kept)
	if err != nil {
		t.Fatal(err)
	}
	return relayed
}

func TestLocationSurvivesARelayByAnOlderBuild(t *testing.T) {
	now := time.UnixMilli(1_800_000_000_000)
	e := Entry{
		Name: "b", Addr: "b:1", Instance: NewInstance(now, 1), Seq: 3, From: now, Zone: "z", Host: owner.HostKey("h"),
		Features: NewFeatures(owner.LocalityHost), Sharing: owner.Period{From: now, Until: now.Add(time.Hour)},
		Loans: Loans{Seq: 3, List: []Loan{{At: 1, From: now, Since: now}, {At: 2, From: now, Since: now, Zone: "z"}}},
	}
	direct, err := decodeEntry(appendEntry(nil, e))
	relayed := relayByOlderBuild(t, e)
	if err != nil || len(relayed.Loans.List) != 1 {
		t.Fatalf("%v; an older build sees the loans %v", err, relayed.Loans.List)
	}
	for _, order := range [][]Entry{{direct, relayed}, {relayed, direct}} {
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
