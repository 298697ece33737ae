package fleetcmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
)

// showZones shows the locality, and the work of each zone. The section is omitted if no node has a
// zone or a locality, and discovery is not shared.
func showZones(p printer, f fleet.Status) {
	byZone := map[string][]fleet.Node{}
	wanted := f.Locality
	for _, n := range f.Nodes {
		byZone[n.Zone] = append(byZone[n.Zone], n)
		wanted = max(wanted, n.Locality)
	}

	hasZones := len(byZone[""]) < len(f.Nodes)
	if !hasZones && wanted == owner.LocalityOff && !f.SharesDiscovery {
		return
	}

	text := "locality " + f.Locality.String()
	if lacking := f.ListLacking(wanted); len(lacking) > 0 {
		text += fmt.Sprintf(", because %s %s not have --cluster.locality=%s",
			humanize.List(lacking), humanize.Verb(len(lacking), "does", "do"), wanted)
	}
	if f.SharesDiscovery {
		text += "; discovery is shared"
	}

	p.printLine("")
	p.printLine("%s", text)
	if !hasZones {
		return
	}

	zones := table{columns: []column{
		{title: "ZONE"},
		{title: "NODES", right: true},
		{title: "TARGETS", right: true},
		{title: "FROM OTHER ZONES", right: true},
	}}
	for _, zone := range slices.Sorted(maps.Keys(byZone)) {
		owned := 0
		for _, n := range byZone[zone] {
			owned += n.Load.Owned
		}

		across := "-"
		if traffic := fleet.SumTraffic(byZone[zone]); traffic.Total() > traffic.Unknown {
			across = fmt.Sprintf("%.0f %%", 100*traffic.Across/traffic.Total())
		}
		zones.addRow(newRow(cmp.Or(zone, "-"), formatNumber(len(byZone[zone])), formatNumber(owned), across)...)
	}
	zones.write(p)
}
