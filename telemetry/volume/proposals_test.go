package volume_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// propose spreads the series over three nodes, each of which sends them through the given components.
func propose(t *testing.T, text string, series []labels.Labels, components ...string) []volume.Family {
	matchers, err := selector.Parse(text)
	if err != nil {
		t.Fatal(err)
	}

	var snapshots []volume.Snapshot
	var families []volume.FamilyCount
	for part := range slices.Chunk(series, len(series)/3+1) {
		snapshots = append(snapshots, newTable(part).TakeSnapshot())
		families = append(families, snapshots[len(snapshots)-1].CountFamilies(matchers)...)
	}

	candidates := volume.ListCandidates(families, 0)
	var counts [][]volume.GroupCount
	for _, s := range snapshots {
		for _, component := range components {
			counts = append(counts, s.CountGroups(component, matchers, candidates))
		}
	}
	return volume.Propose(matchers, candidates, counts)
}

// countRemaining parses a rule as the component does, and applies it.
func countRemaining(t *testing.T, text string, series []labels.Labels) (taken, remaining int64) {
	var blocks struct {
		Rule struct {
			Match    string   `alloy:"match,attr"`
			Without  []string `alloy:"without,attr"`
			Function string   `alloy:"function,attr,optional"`
		} `alloy:"rule,block"`
	}
	if err := syntax.Unmarshal([]byte(text), &blocks); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	match, err := selector.Parse(blocks.Rule.Match)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}

	rule := aggregation.Rule{Match: match, Function: aggregation.Function(blocks.Rule.Function)}
	groups := map[string]bool{}
	for _, lset := range series {
		if rule.Takes(lset, false) {
			taken++
			groups[labels.NewBuilder(lset).Del(blocks.Rule.Without...).Labels().String()] = true
		}
	}
	return taken, int64(len(groups))
}

func TestEachProposalLeavesItsNumberOfSeries(t *testing.T) {
	const oddName, oddLabel = "größe`\"\\.\n\u202e", "a\"b\t"
	var series []labels.Labels
	for pod := range 30 {
		add := func(name string, more ...string) {
			series = append(series, labels.FromStrings(append(more, "__name__", name, "instance", fmt.Sprint(pod), "job", fmt.Sprint("j", pod%2))...))
		}
		for i := range 4 {
			value := fmt.Sprint(i)
			add("h_bucket", "le", value)
			add("s", "quantile", value)
			add(oddName, oddLabel, value)
			add("tenants_total", "__tenant_id__", value, "id", fmt.Sprint(pod))
			add("done_total", "pod", "aggregated-k3x9f2", "code", value)
			add("a_total:aggregated", "code", value)
		}
		for _, name := range []string{"h_sum", "h_count", "thread_count", "up", "scrape_samples_scraped"} {
			add(name)
		}
	}

	f := func(text, want string) {
		t.Helper()
		var got []string
		for _, family := range propose(t, text, series, "out") {
			for _, p := range family.Proposals {
				got = append(got, fmt.Sprint(family.Metric, p.Without, family.NeedsFunction))
				if taken, remaining := countRemaining(t, p.Rule, series); taken != family.Series || remaining != p.After {
					t.Errorf("%s makes %d series of %d; want %d of %d", p.Rule, remaining, taken, p.After, family.Series)
				}
			}
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	f("", "h[instance] false; "+oddName+"[instance] true; "+oddName+"["+oddLabel+"] true; thread_count[instance] true")
	f(`h_bucket{le="1", job!="j0"}`, "h[instance] false")
}

func TestEachRawMetricHasDropRule(t *testing.T) {
	var series []labels.Labels
	add := func(name string, more ...string) {
		series = append(series, labels.FromStrings(append(more, "__name__", name)...))
	}
	add("a_total:aggregated", "job", "a", "pod", "aggregated-k3x9f2")
	for i := range 30 {
		value := fmt.Sprint(i)
		add("a_total", "job", "a", "pod", value)
		add("a_total", "job", "b", "pod", value)
		add("logins_total", "user_id", value, "session", value)
		add("s", "quantile", "0.5", "pod", value)
		add("done_total", "code", value, "pod", "aggregated-k3x9f2")
		add("up", "pod", value)
		add("scrape_samples_scraped", "pod", value)
	}

	f := func(text, want string) {
		t.Helper()
		var got []string
		for _, family := range propose(t, text, series, "out") {
			got = append(got, fmt.Sprintf("%s %d", family.Metric, len(family.Proposals)))
			if dropped := countDropped(t, family.DropRule, series...); dropped != family.Series {
				t.Errorf("%s drops %d series, want %d", family.DropRule, dropped, family.Series)
			}
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	f("", "logins_total 0; s 0")
	f(`job="b"`, "a_total 1")
}

func TestGroupsAreCountedOnceForEachComponent(t *testing.T) {
	var series []labels.Labels
	for i := range 30_000 {
		series = append(series, labels.FromStrings("__name__", "a_total", "instance", fmt.Sprint(i/10_000), "user", fmt.Sprint(i%10_000)))
	}

	got := propose(t, "", series, "first", "second")[0]
	if got.Series != 60_000 || got.Proposals[0].After != 6 || got.Proposals[1].After < 18_000 || got.Proposals[1].After > 22_000 {
		t.Errorf("got %+v; want 6 and about 20,000 of 60,000 series", got)
	}
}

func TestShapesIncludeSmallMetrics(t *testing.T) {
	series := append(listSeries(0, 1000), listSeries(20_000, 21_000)...)
	series = append(series, labels.FromStrings("__name__", "metric_1", "job", "job0"))

	if got := newTable(series).TakeSnapshot().SampleShapes(5000); got.Total != 1001 || len(got.Series) != 1001 {
		t.Errorf("got %d of %d shapes, want 1,001", len(got.Series), got.Total)
	}
}

func TestDeclaredGaugeNeedsAFunction(t *testing.T) {
	s := newTable([]labels.Labels{labels.FromStrings("__name__", "inodes_total")}).TakeSnapshot()
	s.Gauges = []string{"inodes_total"}

	candidates := volume.ListCandidates(s.CountFamilies(nil), 0)
	families := volume.Propose(nil, candidates, [][]volume.GroupCount{s.CountGroups("", nil, candidates)})
	if !families[0].NeedsFunction || !s.Survey("", volume.SurveyQuery{}).Metrics["inodes_total"].IsGauge {
		t.Error("it counts as a counter")
	}
}
