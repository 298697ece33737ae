package ui

import (
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet/report"
)

func TestThePageShowsHowFarScrapesTravel(t *testing.T) {
	f := func(inForce, flag owner.Locality, each report.Traffic, shares, words string) {
		t.Helper()
		load := report.Load{Traffic: each}
		v := newTrafficView(report.Fleet{Locality: inForce, Nodes: []report.Node{{Name: "a", Load: load, Locality: flag}, {Name: "b", Load: load, Locality: inForce}}})
		var got []string
		for _, r := range v.Rows {
			got = append(got, r.ID+" "+r.Share)
		}
		if strings.Join(got, ", ") != shares || !strings.Contains(v.Description, words) {
			t.Errorf("%q, %q; want %q, %q", got, v.Description, shares, words)
		}
	}
	off, zone := owner.LocalityOff, owner.LocalityZone
	f(off, off, report.Traffic{}, "", "")
	f(off, off, report.Traffic{Host: 1, Unknown: 1}, "", "")
	f(zone, zone, report.Traffic{Unknown: 1}, "host 0 %, zone 0 %, across 0 %, unknown 100 %", "are not known")
	f(off, off, report.Traffic{Zone: 1 << 19, Across: 1 << 19}, "host 0 %, zone 50 %, across 50 %", "2.5 TiB a month cross zones. With --cluster.locality=zone")
	f(off, zone, report.Traffic{Across: 1}, "host 0 %, zone 0 %, across 100 %", "It is missing on b.")
	f(zone, zone, report.Traffic{Host: 1, Zone: 3}, "host 25 %, zone 75 %, across 0 %", "No scrape is known to cross zones")
	f(zone, zone, report.Traffic{Zone: 3, Across: 1}, "host 0 %, zone 75 %, across 25 %", "a zone has no node, or its nodes are overloaded")
}
