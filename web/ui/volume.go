package ui

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/fleet/report/selector"
	"github.com/divvy-collector/divvy/internal/telemetry/volume"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// A volumePage shows where the series and bytes of the fleet come from.
type volumePage struct {
	report.Volume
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
	for id := range pipeline.ComponentsAs[component.VolumeSource](u.cfg.Pipeline) {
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
	text := strings.TrimSuffix(row.Labels.String(), "}")
	matchers, _ := selector.Parse(p.Link.Get("l"))
	for _, m := range matchers {
		if !row.Labels.Has(m.Name) {
			text += ", " + m.String()
		}
	}
	return p.Link.With("l", text+"}", "by", "")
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
