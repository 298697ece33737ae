package ui

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
)

const secondsPerMonth = 30 * 24 * 3600

// A trafficView shows how far the scraped bytes travel. It has no rows if there is no scrape
// traffic, or if the fleet uses no zones.
type trafficView struct {
	Rows        []trafficRow
	Tone        string
	Description string
	Sharing     string // whether discovery is shared
}

// A trafficRow is the traffic over one distance.
type trafficRow struct {
	ID, Title string
	Rate      string
	Share     string
	Width     int // of its bar, of 1000
}

func newTrafficView(f fleet.Status) (v trafficView) {
	sum := fleet.SumTraffic(f.Nodes)
	total := sum.Total()
	usesZones := slices.ContainsFunc(f.Nodes, func(n fleet.Node) bool {
		return n.Zone != "" || n.Locality != owner.LocalityOff
	})
	isRelevant := usesZones || sum.Zone+sum.Across > 0 || f.SharesDiscovery
	if total == 0 || !isRelevant {
		return v
	}

	addRow := func(d owner.Distance, title string, rate float64) {
		v.Rows = append(v.Rows, trafficRow{
			ID:    d.String(),
			Title: title,
			Rate:  humanize.Bytes(int64(rate)) + "/s",
			Share: fmt.Sprintf("%.0f %%", 100*rate/total),
			Width: int(1000 * rate / total),
		})
	}
	addRow(owner.SameHost, "On the same host", sum.Host)
	addRow(owner.SameZone, "Within a zone", sum.Zone)
	addRow(owner.AcrossZones, "Across zones", sum.Across)
	if sum.Unknown > 0 {
		addRow(owner.UnknownDistance, "Zone not known", sum.Unknown)
	}

	v.Tone, v.Description = describeLocality(f, sum)
	if f.SharesDiscovery {
		v.Sharing = "Discovery is shared: each node lists only the pods that it scrapes or would inherit."
	}
	return v
}

// describeLocality describes the effect of the locality setting, or the traffic that it would save.
func describeLocality(f fleet.Status, sum fleet.Traffic) (tone, text string) {
	wanted := slices.MaxFunc(f.Nodes, func(a, b fleet.Node) int { return cmp.Compare(a.Locality, b.Locality) }).Locality
	monthly := humanize.Bytes(int64(sum.Across * secondsPerMonth))

	switch {
	case wanted > f.Locality:
		text = fmt.Sprintf("--cluster.locality=%s takes effect once all serving nodes have it.", wanted)
		if lacking := f.ListLacking(wanted); len(lacking) > 0 {
			text += fmt.Sprintf(" It is missing on %s.", joinNames(lacking))
		}
		return "busy", text
	case sum.Host+sum.Zone+sum.Across == 0:
		return "", "The zones of the nodes or of their targets are not known."
	case sum.Across == 0:
		return "good", fmt.Sprintf("No scrape is known to cross zones. The locality is %s.", f.Locality)
	case f.Locality == owner.LocalityOff:
		return "", fmt.Sprintf("%s a month cross zones. "+
			"With --cluster.locality=zone, targets are scraped from their own zone if a node serves there.", monthly)
	}
	return "busy", fmt.Sprintf("%s a month cross zones although the locality is %s: "+
		"a zone has no node, or its nodes are overloaded.", monthly, f.Locality)
}
