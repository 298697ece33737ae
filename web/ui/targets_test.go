package ui

import (
	"fmt"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestURLParametersBecomeTargetQuery(t *testing.T) {
	f := func(query string, want fleet.TargetQuery) {
		t.Helper()
		want.Limit = targetRows
		want.ByJob = true
		u, fleet := loadFixture(t, "broken")
		fleet.Found.Matched = 200
		if code, main := getMain(t, u, "/targets"+query); code != 200 {
			t.Errorf("%s: status %d: %s", query, code, main)
		}
		if diff := cmp.Diff(&want, fleet.lastQuery); diff != "" {
			t.Errorf("%s: %s", query, diff)
		}
	}
	f("", fleet.TargetQuery{Sort: "health"})
	f("?sort=url&q=job%3Dapi", fleet.TargetQuery{Sort: "url", Matchers: "job=api"})
	f("?q=+node+", fleet.TargetQuery{Sort: "health", Text: "node"})
	f("?q="+url.QueryEscape(`{job="a"}`), fleet.TargetQuery{Sort: "health", Matchers: `{job="a"}`})
	f("?l="+url.QueryEscape(`{job="a"}`)+"&q=b", fleet.TargetQuery{Sort: "health", Matchers: `{job="a"}`, Text: "b"})
	f("?component=c&owner=n1&health=down&sort=-samples&offset=100", fleet.TargetQuery{
		Component: "c", Owner: "n1", Health: "down", Sort: "-samples", Offset: 100,
	})
	f("?offset=-3", fleet.TargetQuery{Sort: "health"})
	f("?offset=x", fleet.TargetQuery{Sort: "health"})
}

// A search also finds dropped targets, and names the rule that dropped them.
func TestSearchFindsDroppedTargets(t *testing.T) {
	u, fleet := partsUI(t, "/divvy"), new(storedFleet)
	u.cfg.Fleet = fleet
	f := func(search, heading string, more bool) {
		t.Helper()
		_, main := getMain(t, u, "/targets?q="+url.QueryEscape(search))
		if heading == "" {
			if strings.Contains(main, "dropped-found") {
				t.Errorf("%q finds a dropped target", search)
			}
			return
		}
		rule := `dropped by rule 1 of <a href="/divvy/dropped?component=test.part.one&amp;q=10.0.0.1%3A80">test.part.one</a>, <code>drop: &lt;6&gt;</code>`
		if !strings.Contains(main, heading) || !strings.Contains(main, rule) || strings.Contains(main, "and 2 more") != more {
			t.Errorf("%q: %s", search, main)
		}
	}
	f("", "", false)
	f("tills", "12 dropped targets match the search", true)
	f("10.0.0.1:80", "1 dropped target matches the search", false)
	f("team=tills __address__=~10.0.0.1:.*", "1 dropped target matches the search", false)
	f("team=other", "", false)
	f("nothing", "", false)
}

// Text that looks like a selector but matches no target may be part of a URL.
func TestUnmatchedSelectorFallsBackToTextSearch(t *testing.T) {
	u, fleet := loadFixture(t, "whole")
	getMain(t, u, "/targets?q=module%3Dhttp")
	if fleet.lastQuery.Text != "module=http" || fleet.lastQuery.Matchers != "" {
		t.Errorf("got the query %+v", fleet.lastQuery)
	}
}

func TestSelectedFilterValueRemainsAnOption(t *testing.T) {
	u, _ := loadFixture(t, "broken")
	_, main := getMain(t, u, "/targets?owner=gone&component=old")
	for _, want := range []string{`<option value="gone" selected>`, `<option value="old" selected>`} {
		if !strings.Contains(main, want) {
			t.Errorf("no %s", want)
		}
	}
}

func TestDroppedTargetsAreCountedByRule(t *testing.T) {
	dropped := func(addr, rule string) status.Relabelling {
		return status.Relabelling{
			Component: "discovery.relabel.a", Before: labelsOf("__address__", addr),
			Steps: []status.Rule{{Rule: "replace: a", Labels: labelsOf("__address__", addr), Kept: true}, {Rule: rule}},
		}
	}
	kept := dropped("kept:1", "")
	kept.Steps = kept.Steps[:1]
	all := []status.Relabelling{dropped("b:10", "drop: x"), kept, dropped("b:9", "drop: x"), dropped("a:1", "keep: y")}
	f := func(query string, rules []ruleCount, names ...string) {
		t.Helper()
		page := listDropped(newPageURL(httptest.NewRequest("GET", "/dropped"+query, nil)), all)
		var got []string
		for _, w := range page.Rows {
			got = append(got, w.Name())
		}
		if diff := cmp.Diff(rules, page.Rules) + cmp.Diff(names, got); diff != "" {
			t.Errorf("%s: %s", query, diff)
		}
	}
	f("", []ruleCount{{"drop: x", 2}, {"keep: y", 1}}, "a:1", "b:9", "b:10")
	f("?q=B:1", []ruleCount{{"drop: x", 1}}, "b:10")
	f("?q=nothing", nil)
	f("?q="+url.QueryEscape("up{'__address__'=`a:1`,}"), []ruleCount{{"keep: y", 1}}, "a:1")
	f("?q={}", []ruleCount{{"drop: x", 2}, {"keep: y", 1}}, "a:1", "b:9", "b:10")
}

// manyTargets returns a UI for n targets shared by three nodes, with scrape results from this node.
// It reads the time from clock.
func manyTargets(b testing.TB, n int, clock *time.Time) *UI {
	now := *clock
	list := make([]status.Target, n)
	for i := range list {
		address := fmt.Sprintf("10.%d.%d.%d:9100", i>>16, i>>8&255, i&255)
		ls := labelsOf("cluster", "west", "env", []string{"prod", "test"}[i%2], "instance", address, "job", "node", "rack", fmt.Sprint("r", i%97))
		list[i] = status.Target{
			Component: "prometheus.scrape.nodes", Key: owner.TargetKey(ls), Job: "node",
			URL: "http://" + address + "/metrics", Labels: ls, Interval: 15 * time.Second, Clustered: true, Health: status.Up,
			Slot: now, At: now, Duration: time.Duration(i) * time.Microsecond, Bytes: 40_000, Samples: i, Kept: i,
		}
	}
	reporter := report.New(report.Config{
		Self: "a", View: cell.New(owner.NewView(owner.Member{Name: "a"}, owner.Member{Name: "b"}, owner.Member{Name: "c"})),
		Targets: targets.Config{List: func() []status.Target { return list }}, Now: func() time.Time { return *clock },
	})
	u, _ := loadFixture(b, "whole")
	u.cfg.Fleet = reporter
	return u
}

// listShownTargets returns the hosts of the rows of a Targets page, in order.
func listShownTargets(main string) (hosts []string) {
	for _, m := range regexp.MustCompile(`>http://([^:/]+)[^<]*</a>`).FindAllStringSubmatch(main, -1) {
		hosts = append(hosts, m[1])
	}
	return hosts
}

func TestShortenedListShowsItsLastPage(t *testing.T) {
	u := manyTargets(t, 60, new(noon))
	_, main := getMain(t, u, "/targets?offset=500")
	if shown := listShownTargets(main); len(shown) != 10 || !strings.Contains(main, "51–60 of 60") {
		t.Errorf("the page shows %v:\n%s", shown, main)
	}
}

func TestChosenOrderIsNotUndoneByJobs(t *testing.T) {
	u, state := loadFixture(t, "whole")
	state.Found = targets.Page{Total: 3, Matched: 3, Jobs: map[string]fleet.Counts{"api": {Up: 2}, "db": {Up: 1}}}
	for i, job := range []string{"api", "db", "api"} {
		target := status.Target{URL: fmt.Sprintf("http://h%d/", i), Job: job, Labels: labelsOf("job", job)}
		state.Found.Targets = append(state.Found.Targets, targets.Placement{Target: target})
	}

	f := func(query string, showsJobs bool, want ...string) {
		t.Helper()
		_, main := getMain(t, u, "/targets"+query)
		if got := listShownTargets(main); !slices.Equal(got, want) || strings.Contains(main, `<span>job="db"</span>`) != showsJobs {
			t.Errorf("%s shows %v; want %v:\n%s", query, got, want, main)
		}
	}
	f("", false, "h0", "h2", "h1")
	f("?sort=health", false, "h0", "h2", "h1")
	f("?sort=-samples", true, "h0", "h1", "h2")
}

func TestMovedTargetIsNotShownAsNeverScraped(t *testing.T) {
	u, state := loadFixture(t, "whole")
	moved := targets.Placement{Owner: "b", Previous: "a", Since: state.Status.At.Add(-5 * time.Second)}
	state.Found = targets.Page{Total: 1, Matched: 1, Targets: []targets.Placement{moved}}
	if _, main := getMain(t, u, "/targets"); strings.Contains(main, "never") || !strings.Contains(main, "moved from a") {
		t.Errorf("the page shows:\n%s", main)
	}
}

func TestDroppedPageSearchesAllComponents(t *testing.T) {
	u := partsUI(t, "/divvy")
	config := `test.part "a" { }` + "\n" + `test.part "b" { text = "drops" }` + "\n" + `test.part "c" { text = "drops" }`
	if err := u.cfg.Pipeline.Load(map[string][]byte{"a.alloy": []byte(config)}); err != nil {
		t.Fatal(err)
	}

	f := func(query, want string) {
		t.Helper()
		if _, main := getMain(t, u, "/dropped"+query); !strings.Contains(main, want) {
			t.Errorf("%s lacks %q:\n%s", query, want, main)
		}
	}
	f("", "1–24 of 24<")
	f("?q=10.0.0.3", "1–2 of 2 matched of 24<")
	f("?q=10.0.0.3&component=test.part.b", "1–1 of 1 matched of 12<")
	f("?component=test.part.a", "No dropped targets.")
}

// Renders a page for 10,000 targets. The clock advances past the reporter's one-second cache in
// each iteration.
func BenchmarkTargetsPage(b *testing.B) {
	for _, query := range []string{"", "?q=10.0.39", `?q={env="prod"}&sort=-samples`, "?sort=owner&offset=5000"} {
		b.Run("query="+query, func(b *testing.B) {
			now := time.Date(2026, 11, 22, 3, 0, 0, 0, time.UTC)
			u := manyTargets(b, 10_000, &now)
			for b.Loop() {
				now = now.Add(time.Minute)
				w := httptest.NewRecorder()
				u.ServeHTTP(w, httptest.NewRequest("GET", "/divvy/targets"+strings.ReplaceAll(query, `"`, "%22"), nil))
				if w.Code != 200 || w.Body.Len() < 10_000 {
					b.Fatalf("status %d, %d bytes", w.Code, w.Body.Len())
				}
			}
		})
	}
}
