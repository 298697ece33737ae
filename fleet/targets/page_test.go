package targets

import (
	"encoding/json"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/fleettest"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestMergedPartsEqualPageFromTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		w.SetTargets(func(string) []string {
			return append(fleettest.WithLabel(fleettest.NewAddresses(40), "instance=x"), fleettest.NewAddresses(90)...)
		})
		for _, h := range w.Nodes {
			h.Scrape(30)
		}
		a := w.Nodes["a"]
		for _, h := range w.Nodes {
			h.describeTargets()
		}
		for _, q := range []fleet.TargetQuery{
			{}, {Limit: 1000}, {Offset: 45, Limit: 7}, {Offset: 1000}, {Offset: math.MaxInt, Limit: math.MaxInt}, {Owner: "b"}, {Health: status.Down, Limit: 5}, {Sort: "health"},
			{Sort: "-owner", Limit: 100}, {Text: "0.0.1"}, {Matchers: `{instance="x"}`, Health: status.Up}, {Component: "none"}, {Matchers: `{instance="x",Job="api",other!="y"}`},
		} {
			m, err := compileQuery(q)
			if err != nil {
				t.Fatal(err)
			}
			before, _ := a.table.rows.Peek(time.Now())
			got := a.pager.buildPage(t.Context(), m)
			if after, _ := a.table.rows.Peek(time.Now()); !after.at.Equal(before.at) {
				t.Errorf("%+v: the parts were inconsistent", q)
			}
			tab := a.table.loadTable(t.Context())
			want := tab.selectPage(m)
			text := func(p Page) string {
				for i := range p.Targets { // the two pages were built a moment apart
					p.Targets[i].Next = time.Time{}
				}
				b, err := json.MarshalIndent(p, "", " ")
				if err != nil {
					t.Fatal(err)
				}
				return string(b)
			}
			if diff := cmp.Diff(text(want), text(got)); diff != "" {
				t.Errorf("%+v: %s", q, diff)
			}
		}
	})
}

// A search reports labels that no target has, because names are often mistyped.
func TestLabelsThatNoTargetHasAreNamed(t *testing.T) {
	w := newTestCluster(t, "a", "b")
	w.SetTargets(func(string) []string {
		return append(fleettest.WithLabel(fleettest.NewAddresses(40), "instance=x"), fleettest.NewAddresses(90)...)
	})
	f := func(selector string, want ...string) {
		t.Helper()
		page, err := w.Nodes["a"].Targets(t.Context(), fleet.TargetQuery{Matchers: selector})
		if err != nil || !slices.Equal(page.NoLabel, want) {
			t.Errorf("%s: %q, %v; want %q", selector, page.NoLabel, err, want)
		}
	}
	f(`{instance="y"}`)
	f(`{Instance="x",other!="",more=~".*"}`, "Instance", "other")
	f(``)
}

func TestPartSizeIsIndependentOfTargetCount(t *testing.T) {
	f := func(n int) int {
		w := newTestCluster(t, "a", "b")
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(n) })
		result, err := w.Nodes["b"].OnRequest(t.Context(), "a", []byte(`{"want":"part","query":{"Limit":10}}`))
		if err != nil {
			t.Fatal(err)
		}
		return len(result)
	}
	if small, large := f(100), f(10_000); large > small+small/10 {
		t.Errorf("a part of 10,000 targets has %d bytes; that of 100 has %d", large, small)
	}
}
