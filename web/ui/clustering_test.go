package ui

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/pipeline"
)

var update = flag.Bool("update", false, "rewrite the golden pages")

// A storedFleet is a Fleet that returns the contents of a file.
type storedFleet struct {
	Status fleet.Status     `json:"status"`
	Found  targets.Page     `json:"page"`
	One    targets.Detail   `json:"detail"`
	Past   []fleet.Event    `json:"events"`
	Hours  []report.History `json:"histories"`
	Lines  report.LogPage   `json:"logs"`

	lastQuery *fleet.TargetQuery
}

func (s *storedFleet) Fleet(context.Context) fleet.Status        { return s.Status }
func (s *storedFleet) RecentStatus(context.Context) fleet.Status { return s.Status }

func (s *storedFleet) Targets(_ context.Context, q fleet.TargetQuery) (targets.Page, error) {
	s.lastQuery = &q
	return s.Found, nil
}

func (s *storedFleet) Detail(_ context.Context, id string, key owner.Key) (targets.Detail, error) {
	if s.One.Component != id || s.One.Key != key {
		return targets.Detail{}, &targets.UnknownTarget{Component: id, Key: key}
	}
	return s.One, nil
}

func (s *storedFleet) DetailOfCopy(ctx context.Context, id string, key owner.Key, _ string) (targets.Detail, error) {
	return s.Detail(ctx, id, key)
}

func (s *storedFleet) Events(context.Context) []fleet.Event { return s.Past }

func (s *storedFleet) Histories(context.Context, string) ([]report.History, error) {
	return s.Hours, nil
}

func (s *storedFleet) Logs(context.Context, fleet.LogQuery) (report.LogPage, error) {
	return s.Lines, nil
}

// loadFixture returns a UI for the fleet in testdata/name.json.
func loadFixture(t testing.TB, name string) (*UI, *storedFleet) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name+".json"))
	if err != nil {
		t.Fatal(err)
	}
	state := new(storedFleet)
	if err := json.Unmarshal(text, state); err != nil {
		t.Fatal(err)
	}
	for _, text := range state.Status.Verdict {
		about := fleet.AboutCluster
		if strings.Contains(text, "deliver") {
			about = fleet.AboutDelivery
		}
		state.Status.Problems = append(state.Status.Problems, fleet.Problem{Text: text, About: about})
	}
	return New(Config{
		Pipeline: pipeline.New(pipeline.Config{}), Fleet: state, Self: state.Status.Asked, Prefix: "/divvy",
		Log: slog.New(slog.DiscardHandler), Now: func() time.Time { return state.Status.At },
	}), state
}

// getMain returns the status and the content of a page.
func getMain(t testing.TB, u *UI, path string) (code int, main string) {
	t.Helper()
	w := httptest.NewRecorder()
	u.ServeHTTP(w, httptest.NewRequest("GET", "/divvy"+path, nil))
	_, main, _ = strings.Cut(w.Body.String(), `<main id="main" tabindex="-1">`)
	main, _, _ = strings.Cut(main, "</main>")
	return w.Code, main
}

// checkGolden compares text with testdata/name.
func checkGolden(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), text); diff != "" {
		t.Errorf("%s: run with -update and read the diff, if this is intended: %s", path, diff)
	}
}

func TestPagesMatchGoldenFiles(t *testing.T) {
	f := func(file, path, page string) {
		t.Helper()
		u, _ := loadFixture(t, file)
		code, main := getMain(t, u, path)
		if code != 200 {
			t.Errorf("%s: status %d", path, code)
		}
		checkGolden(t, file+"-"+page+".html", main)
	}
	f("whole", "/clustering", "clustering")
	f("broken", "/clustering", "clustering")
	f("whole", "/targets", "targets")
	f("broken", "/targets?q=metrics&offset=50&sort=-samples", "targets")
	f("broken", "/target?component=prometheus.scrape.odd&key=4381249407270660382", "target")
	f("broken", "/delivery?node=n1", "delivery")
	f("broken", "/logs?node=n3", "logs")
}

func TestPagesRejectUnknownTargetsAndComponents(t *testing.T) {
	u, _ := loadFixture(t, "broken")
	f := func(path string, want int, text string) {
		t.Helper()
		if code, main := getMain(t, u, path); code != want || !strings.Contains(main, text) {
			t.Errorf("%s: status %d, %s", path, code, main)
		}
	}
	f("/target", 400, "by its component")
	f("/target?component=a&key=x", 400, "by its component")
	f("/target?component=a&key=1", 404, "No node knows")
	f("/dropped?component=a", 404, "no component")
	f("/dropped", 200, "no component that drops")
}

func TestCoverageCountsOnlyClusteredTargets(t *testing.T) {
	f := func(clustered bool, want string) {
		t.Helper()
		if got := describeCoverage(fleet.Coverage{Targets: 3, Clustered: clustered}, noon); got != want {
			t.Errorf("clustered %t: got %q, want %q", clustered, got, want)
		}
	}
	f(true, "each scraped once")
	f(false, "not clustered: each node scrapes its own")
	state := fleet.Status{Coverage: []fleet.Coverage{{Targets: 2}}, Nodes: []fleet.Node{{Stage: "serving"}, {Stage: "serving"}}}
	if got := coverageSentence(state); got != "No targets are clustered: each node scrapes its own." {
		t.Errorf("got %q", got)
	}
	state.Coverage = append(state.Coverage, fleet.Coverage{Targets: 3, Clustered: true})
	if got := coverageSentence(state); got != "Each of 3 targets is scraped once, by one of 2 serving nodes." {
		t.Errorf("got %q", got)
	}
}

func TestSharesAddUpWithUnclusteredTargets(t *testing.T) {
	u, state := loadFixture(t, "whole")
	state.Status.Nodes = state.Status.Nodes[:2]
	state.Status.Coverage = []fleet.Coverage{{Component: "all", Targets: 30, Clustered: true}, {Component: "own", Targets: 2}}
	for i, owned := range []int{12, 18} {
		n := &state.Status.Nodes[i]
		n.Targets = []fleet.Digest{{Component: "all", Count: 30, Clustered: true}, {Component: "own", Count: 2}}
		n.Load = fleet.Load{Known: 32, Owned: owned + 2}
	}

	_, main := getMain(t, u, "/clustering")
	for _, want := range []string{
		"Each of 30 targets is scraped once", "also scrape 4 targets without clustering", "34 in total",
		">12 of 30 clustered<", ">18 of 30 clustered<", ">2 not clustered<",
	} {
		if !strings.Contains(main, want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}

func TestCoverageIsIncompleteWithoutQuorum(t *testing.T) {
	now := time.Date(2026, 11, 22, 3, 0, 0, 0, time.UTC)
	f := func(q fleet.Quorum, whole bool, tone, words string) {
		t.Helper()
		fleet := fleet.Status{At: now, Quorum: q, Coverage: []fleet.Coverage{{Component: "a", Clustered: true, Targets: 3}}}
		v := newClusteringView(fleet, nil)
		if want := (quorumView{tone, words}); v.Whole != whole || v.Quorum != want {
			t.Errorf("%+v: whole %t, %+v", q, v.Whole, v.Quorum)
		}
	}
	f(fleet.Quorum{Serving: 1, Admits: true}, true, "", "")
	f(fleet.Quorum{Needed: 2, Serving: 3, Admits: true}, true, "good", "3 nodes serve; at least 2 are needed.")
	f(fleet.Quorum{Needed: 3, Serving: 2}, false, "bad", "2 of 3 required nodes serve. No node scrapes until 3 do.")
	f(fleet.Quorum{Needed: 3, Serving: 1, Deadline: now.Add(time.Minute)}, false, "bad",
		"1 of 3 required nodes serves. No node scrapes until 3 do, or until 03:01:00 UTC.")
	f(fleet.Quorum{Needed: 3, Serving: 2, Admits: true}, true, "busy", "2 of 3 required nodes serve. They scrape all targets, because the others did not join in time.")
}

// Each problem in the status banner links to the page with its details.
func TestProblemsAreLinked(t *testing.T) {
	u, state := loadFixture(t, "whole")
	f := func(p fleet.Problem, path string) {
		t.Helper()
		for _, list := range [][]fleet.Problem{{p}, {{Text: "another", About: fleet.AboutCluster}, p}} {
			state.Status.Problems = list
			w := httptest.NewRecorder()
			u.ServeHTTP(w, httptest.NewRequest("GET", "/divvy/", nil))
			if want := `href="/divvy` + path + `" title="` + p.Text + `">` + p.Text + `</a>`; !strings.Contains(w.Body.String(), want) {
				t.Errorf("%s is not on the page", want)
			}
		}
	}
	f(fleet.Problem{Text: "11 of 59 targets down", About: fleet.AboutTargets, Code: condition.TargetsDown}, "/targets?health=down")
	f(fleet.Problem{Text: "db is down", About: fleet.AboutTargets, Code: condition.TargetsDown, Job: "db"},
		"/targets?health=down&amp;q=%7Bjob%3D%22db%22%7D")
	f(fleet.Problem{Text: "db sends nothing", About: fleet.AboutTargets, Code: condition.JobLost, Job: "db"},
		"/targets?q=%7Bjob%3D%22db%22%7D")
	f(fleet.Problem{Text: "cannot deliver", About: fleet.AboutDelivery}, "/delivery")
	f(fleet.Problem{Text: "n4 died", About: fleet.AboutCluster}, "/clustering")
}

func TestTimelineFollowsEvents(t *testing.T) {
	now := time.Date(2026, 11, 22, 3, 0, 0, 0, time.UTC)
	ago := func(min int) time.Time { return now.Add(-time.Duration(min) * time.Minute) }
	serving := fleet.Node{Name: "a", Stage: "serving", From: ago(90)}
	f := func(n fleet.Node, want []servingPeriod, events ...fleet.Event) {
		t.Helper()
		if diff := cmp.Diff(want, newTimelineRow("a", n, events, timeRange{ago(60), now}).Bands); diff != "" {
			t.Error(diff)
		}
	}
	at := func(min int, kind string) fleet.Event { return fleet.Event{Node: "a", At: ago(min), Kind: kind} }
	f(serving, []servingPeriod{{0, 1000}})
	f(fleet.Node{Stage: "serving", From: ago(30)}, []servingPeriod{{500, 500}})
	f(fleet.Node{Stage: "viewing"}, nil)
	f(serving, []servingPeriod{{0, 500}, {750, 250}}, at(30, "left"), at(20, "joining"), at(15, "joined"))
	f(fleet.Node{}, []servingPeriod{{0, 250}}, at(45, "died"))
	f(fleet.Node{}, []servingPeriod{{250, 250}}, at(45, "joined"), at(30, "fenced"), at(10, "left"))
	f(serving, []servingPeriod{{0, 1000}}, at(30, "reloaded"))
}

func TestChartOfManyNodesShowsExtremes(t *testing.T) {
	var nodes []fleet.Node
	for i := range 100 {
		nodes = append(nodes, fleet.Node{Name: string(rune('a' + i%26)), Stage: "serving", Load: fleet.Load{Owned: i}})
	}
	p := loadCharts(nodes)[0]
	if len(p.Bars) != maxBars || p.Bars[0].Text != "99" || p.Bars[maxBars-1].Text != "0" || p.Bars[maxBars/2].Gap != 100-maxBars {
		t.Errorf("%+v", p)
	}
	if loadCharts(nodes[:1]) != nil {
		t.Error("got charts for a single node")
	}
}

func TestNodesThatDriftAreMarked(t *testing.T) {
	f := func(drift []fleet.Drift, hashes []string, want ...string) {
		t.Helper()
		state := fleet.Status{Drift: drift}
		for i, hash := range hashes {
			n := fleet.Node{Name: string(rune('a' + i))}
			n.Config.Hash = hash
			state.Nodes = append(state.Nodes, n)
		}
		var got []string
		for _, n := range nodeViews(state) {
			if n.Drifts {
				got = append(got, n.Name)
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%v %v: %s", drift, hashes, diff)
		}
	}
	f(nil, []string{"1"})
	f(nil, []string{"1", "1", "1"})
	f(nil, []string{"1", "2", "1"}, "b")
	f(nil, []string{"1", "2"}, "a", "b")
	f([]fleet.Drift{{Nodes: []string{"b"}}}, []string{"1", "2"}, "b")
}

func TestTruncatedNodeListKeepsUnusualNodes(t *testing.T) {
	f := fleet.Status{Asked: "n050", Silent: []fleet.Silent{{Name: "silent"}}}
	for i := range 100 {
		n := fleet.Node{Name: fmt.Sprintf("n%03d", i), Stage: "serving"}
		if i == 70 {
			n.Stage = "fenced"
		}
		f.Nodes = append(f.Nodes, n)
	}
	v := newClusteringView(f, nil)
	v.truncateNodes()
	if v.More != 101-nodeRows || v.Nodes[0].Name != "n070" || v.Nodes[1].Name != "silent" || v.Nodes[2].Name != "n050" || v.Nodes[3].Name != "n000" {
		t.Errorf("%d more; first %s, %s, %s, %s", v.More, v.Nodes[0].Name, v.Nodes[1].Name, v.Nodes[2].Name, v.Nodes[3].Name)
	}
}

func TestClockSkewUsesMedian(t *testing.T) {
	f := func(skew map[string]float64, off time.Duration, bad bool) {
		t.Helper()
		if c := newClockView(skew); c.Off != off || c.Bad != bad {
			t.Errorf("%v: %s, bad %t", skew, c.Off, c.Bad)
		}
	}
	f(nil, 0, false)
	f(map[string]float64{"b": 0.05}, -50*time.Millisecond, false)
	f(map[string]float64{"b": 0.001, "c": 0.001, "d": 5}, -time.Millisecond, false)
	f(map[string]float64{"b": -3, "c": -3, "d": 0}, 3*time.Second, true)
}
