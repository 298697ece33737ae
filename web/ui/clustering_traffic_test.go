package ui

import (
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
)

func TestThePageShowsHowFarScrapesTravel(t *testing.T) {
	f := func(inForce, flag owner.Locality, each fleet.Traffic, shares, words string) {
		t.Helper()
		load := fleet.Load{Traffic: each}
		v := newTrafficView(fleet.Status{Locality: inForce, Nodes: []fleet.Node{{Name: "a", Load: load, Locality: flag}, {Name: "b", Load: load, Locality: inForce}}})
		var got []string
		for _, r := range v.Rows {
			got = append(got, r.ID+" "+r.Share)
		}
		if strings.Join(got, ", ") != shares || !strings.Contains(v.Description, words) {
			t.Errorf("%q, %q; want %q, %q", got, v.Description, shares, words)
		}
	}
	off, zone := owner.LocalityOff, owner.LocalityZone
	f(off, off, fleet.Traffic{}, "", "")
	f(off, off, fleet.Traffic{Host: 1, Unknown: 1}, "", "")
	f(zone, zone, fleet.Traffic{Unknown: 1}, "host 0 %, zone 0 %, across 0 %, unknown 100 %", "are not known")
	f(off, off, fleet.Traffic{Zone: 1 << 19, Across: 1 << 19}, "host 0 %, zone 50 %, across 50 %", "2.5 TiB a month cross zones. With --cluster.locality=zone")
	f(off, zone, fleet.Traffic{Across: 1}, "host 0 %, zone 0 %, across 100 %", "It is missing on b.")
	f(zone, zone, fleet.Traffic{Host: 1, Zone: 3}, "host 25 %, zone 75 %, across 0 %", "No scrape is known to cross zones")
	f(zone, zone, fleet.Traffic{Zone: 3, Across: 1}, "host 0 %, zone 75 %, across 25 %", "a zone has no node, or its nodes are overloaded")
}
