package targets

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/fleettest"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// newRandomTable returns a table of random targets.
func newRandomTable(r *rand.Rand, n int) targetTable {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	tab := targetTable{at: now, view: owner.NewView(owner.Member{Name: "a"}, owner.Member{Name: "b"})}
	for i := range n {
		health := []string{status.Up, status.Down, status.Unknown}[r.IntN(3)]
		tab.rows = append(tab.rows, targetRow{
			Component: []string{"x", "y"}[r.IntN(2)], Key: owner.Key(r.Uint64()), Job: "j", URL: fmt.Sprintf("http://h:%d/", r.IntN(n)),
			Labels: labels.FromStrings("n", fmt.Sprint(i%7)), Interval: time.Minute, Clustered: true, Health: health,
			Duration: time.Duration(r.IntN(5)), Samples: r.IntN(5),
			owners: []string{[]string{"a", "b"}[r.IntN(2)]},
		})
	}
	return tab
}

// Both the original and the redacted URL match.
func TestTargetIsFoundByItsURLWithSecrets(t *testing.T) {
	shown := targetRow{URL: status.HidePasswords("http://me:hunter2@h/?token=hunter2&module=a")}
	f := func(url string, found bool) {
		t.Helper()
		m, err := compileQuery(fleet.TargetQuery{URL: url})
		if err != nil {
			t.Fatal(err)
		}
		if m.matchesRow(&shown, "") != found {
			t.Errorf("%s: found %t", url, !found)
		}
	}
	f("http://me:hunter2@h/?token=hunter2&module=a", true)
	f(shown.URL, true)
	f("http://me:hunter2@h/?token=hunter2&module=b", false)
}

func TestEachWordOfASearchMustMatch(t *testing.T) {
	row := targetRow{URL: "http://shop:80/metrics", Job: "api", Labels: labels.FromStrings("env", "Prod", "team", "red wine")}
	f := func(text string, want bool) {
		t.Helper()
		m, err := compileQuery(fleet.TargetQuery{Text: text})
		if err != nil || m.matchesRow(&row, "") != want {
			t.Errorf("%q: found %t, %v", text, !want, err)
		}
	}
	f(" ", true)
	f("prod  SHOP api", true)
	f("red wine", true)
	f("prod db", false)
}

func TestPaginationReturnsAllMatchesInOrder(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	tab := newRandomTable(r, 100)
	less := map[string]func(a, b *Placement) bool{
		"url":      func(a, b *Placement) bool { return a.URL < b.URL },
		"owner":    func(a, b *Placement) bool { return a.Owner < b.Owner },
		"duration": func(a, b *Placement) bool { return a.Duration < b.Duration },
		"samples":  func(a, b *Placement) bool { return a.Samples < b.Samples },
		"health":   func(a, b *Placement) bool { return healthRank[a.Health] < healthRank[b.Health] },
	}
	for name, before := range less {
		for _, q := range []fleet.TargetQuery{{}, {Component: "x"}, {Owner: "b"}, {Health: status.Down}, {Matchers: `{n=~"[0-3]"}`}, {Text: "h:1"}} {
			var all []Placement
			want := 0
			for i := range tab.rows {
				p := tab.buildPlacement(&tab.rows[i])
				ok := (q.Component == "" || p.Component == q.Component) && (q.Owner == "" || p.Owner == q.Owner) &&
					(q.Health == "" || p.Health == q.Health) && (q.Matchers == "" || p.Labels.Get("n") < "4") &&
					(q.Text == "" || strings.Contains(p.URL, q.Text))
				if ok {
					want++
				}
			}
			q.Sort = name
			q.Limit = 7
			for q.Offset = 0; ; q.Offset += 7 {
				m, err := compileQuery(q)
				if err != nil {
					t.Fatal(err)
				}
				page := tab.selectPage(m)
				if page.Total != 100 || page.Matched != want {
					t.Fatalf("%+v: %d of %d; want %d of 100", q, page.Matched, page.Total, want)
				}
				if len(page.Targets) == 0 {
					break
				}
				all = append(all, page.Targets...)
			}
			if len(all) != want {
				t.Errorf("%+v: pages have %d targets; want %d", q, len(all), want)
			}
			if !slices.IsSortedFunc(all, func(a, b Placement) int {
				switch {
				case before(&a, &b):
					return -1
				case before(&b, &a):
					return 1
				}
				return 0
			}) {
				t.Errorf("%+v: not in order", q)
			}
		}
	}
}

func TestInvalidQueriesAreExplained(t *testing.T) {
	f := func(q fleet.TargetQuery, want string) {
		t.Helper()
		if _, err := compileQuery(q); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v; want %s", q, err, want)
		}
	}
	f(fleet.TargetQuery{Health: "ill"}, `health "ill"`)
	f(fleet.TargetQuery{Sort: "name"}, `sort "name"`)
	f(fleet.TargetQuery{Offset: -1}, "must not be negative")
	f(fleet.TargetQuery{Matchers: "{"}, "closing brace")
	f(fleet.TargetQuery{Matchers: "api"}, `such as job="api"`)
}

// Every node reports the actual owner of each target.
func TestPlacementsMatchView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(60) })
		w.Nodes["c"].SetTargets(fleettest.NewAddresses(55)...)
		view := w.Nodes["a"].View.Load()
		for _, node := range w.Names {
			page, err := w.Nodes[node].Targets(t.Context(), fleet.TargetQuery{Limit: 100})
			if err != nil || page.Total != 60 {
				t.Fatalf("%s: %d targets, %v", node, page.Total, err)
			}
			for _, p := range page.Targets {
				m, _ := view.Owner(p.Key, p.Next)
				known := len(p.Known) == 3
				switch {
				case !known && m.Name == "c":
					if p.Owner != "" || p.Why != "c should scrape it but does not know it" || p.Health != status.Unknown {
						t.Errorf("%s reports for %s: %+v", node, p.URL, p)
					}
				case p.Owner != m.Name || p.Health != status.Up || p.Samples != 10:
					t.Errorf("%s reports for %s: %+v", node, p.URL, p)
				case p.Why != "first of 3 nodes clockwise from its key on the ring":
					t.Errorf("%s reports for %s: %s", node, p.URL, p.Why)
				}
				if !p.Next.Equal(owner.NextSlot(p.Key, p.Interval, time.Now())) {
					t.Errorf("%s reports that the next slot of %s is %s", node, p.URL, p.Next)
				}
			}
		}
	})
}

func TestUnclusteredTargetsAreListedPerNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b")
		for _, h := range w.Nodes {
			h.IsClustered = false
		}
		w.SetTargets(func(node string) []string { return append(fleettest.NewAddresses(2), "own-"+node+":1") })
		page, err := w.Nodes["b"].Targets(t.Context(), fleet.TargetQuery{Sort: "owner"})
		if err != nil || page.Total != 6 {
			t.Fatalf("%d targets, %v", page.Total, err)
		}
		for i, p := range page.Targets {
			if want := []string{"a", "b"}[i/3]; p.Owner != want || !slices.Equal(p.Known, []string{want}) || p.Health != status.Up {
				t.Errorf("%+v; want one of %s", p, want)
			}
		}
	})
}
