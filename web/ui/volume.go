package ui

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/divvy-collector/divvy/fleet/traffic"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// A volumePage shows where the series and bytes of the fleet come from.
type volumePage struct {
	traffic.Volume
	Link       pageURL
	Components []selectOption
	Limits     []selectOption
	Fault      string // query error
}

func (u *UI) volumeModel(r *http.Request) (any, error) {
	fleet, ok := u.cfg.Fleet.(Accounts)
	if !ok {
		return volumePage{Link: newPageURL(r), Fault: "show the volume: this node has no fleet reports"}, nil
	}

	var writers []string
	for id := range u.cfg.Pipeline.ComponentsAs[component.VolumeSource]() {
		writers = append(writers, id)
	}

	l := newPageURL(r)
	p := volumePage{
		Link:       l,
		Components: l.selectOptions("component", "any", writers),
		Limits:     l.selectOptions("limit", "10", []string{"50", "500"}),
	}

	limit, _ := strconv.Atoi(l.Get("limit"))
	q := volume.Query{
		By:        strings.TrimSpace(l.Get("by")),
		Selector:  l.Get("l"),
		Component: l.Get("component"),
		Limit:     limit,
		Propose:   l.Get("rules") == "true",
	}

	var err error
	p.Volume, err = fleet.Volume(r.Context(), q)
	if err != nil {
		p.Fault = err.Error()
	}
	return p, nil
}

// NarrowTo returns the URL of the page about the items of one row.
func (p volumePage) NarrowTo(row volume.Row) string {
	var text strings.Builder
	text.WriteString(strings.TrimSuffix(row.Labels.String(), "}"))
	matchers, _ := selector.Parse(p.Link.Get("l"))
	for _, m := range matchers {
		if !row.Labels.Has(m.Name) {
			text.WriteString(", " + m.String())
		}
	}
	return p.Link.With("l", text.String()+"}", "by", "")
}

// NameComponent returns the type of component that the rules for a signal belong in.
func (volumePage) NameComponent(signal string) string { return volume.NameComponent(signal) }

// HasSeries reports whether the page shows series, for which rules can be proposed.
func (p volumePage) HasSeries() bool {
	return slices.ContainsFunc(p.Tables, func(t volume.Table) bool { return t.Signal == volume.Series })
}

// HasProposals reports whether any family has an aggregation rule.
func (p volumePage) HasProposals() bool {
	return slices.ContainsFunc(p.Proposals.Families, func(f volume.Family) bool { return len(f.Proposals) > 0 })
}

// A volumeTable is a table with the page that shows it.
type volumeTable struct {
	volume.Table
	Page volumePage
}

// ListTables returns the tables of the page.
func (p volumePage) ListTables() (list []volumeTable) {
	for _, t := range p.Tables {
		list = append(list, volumeTable{t, p})
	}
	return list
}

// ListTotals returns the first table of each signal.
func (p volumePage) ListTotals() []volume.Table {
	return slices.CompactFunc(slices.Clone(p.Tables), func(a, b volume.Table) bool { return a.Signal == b.Signal })
}

// MeasureLabel returns the width of a label's bar.
func (p volumePage) MeasureLabel(l volume.Label) string {
	return formatBarWidth(l.Values, p.Labels[0].Values)
}

// MeasureRow returns the width of a row's bar.
func (t volumeTable) MeasureRow(r volume.Row) string {
	return formatBarWidth(cmp.Or(r.Bytes, r.Count), cmp.Or(t.Rows[0].Bytes, t.Rows[0].Count))
}

// HasDetails reports whether the rows describe the labels of metrics.
func (t volumeTable) HasDetails() bool {
	return slices.ContainsFunc(t.Rows, func(r volume.Row) bool { return r.LabelBytes > 0 })
}

// OffersRule reports whether a row links to its rule. Alerts need the series that report on scrapes.
func (volumeTable) OffersRule(r volume.Row) bool {
	return r.Rule != "" && !aggregation.IsScrapeReport(r.Name(volume.ByMetric))
}

// formatBarWidth returns part as a percentage of whole, for an attribute of SVG.
func formatBarWidth(part, whole int64) string {
	return strconv.FormatFloat(100*float64(part)/float64(max(whole, 1)), 'f', 1, 64) + "%"
}
