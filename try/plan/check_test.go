package plan

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/components/prometheus"
	"github.com/divvy-collector/divvy/fleet/traffic"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/queries"
	"github.com/divvy-collector/divvy/try/rules"
	"github.com/divvy-collector/divvy/try/sandbox"
)

type aggregateRule struct {
	Match   string
	Without []string
	Preview bool
}

// loadAggregate evaluates a prometheus.aggregate with the given rule blocks.
func loadAggregate(t *testing.T, blocks string) *sandbox.Config {
	t.Helper()
	text := "prometheus.aggregate \"a\" {\nforward_to = []\ninterval = \"30s\"\n" + blocks + "}\n"
	cfg := pipeline.Config{Kinds: []component.Kind{prometheus.Aggregate()}}

	config, err := sandbox.Load(cfg, map[string][]byte{"a.alloy": []byte(text)}, nil)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return config
}

// A chain describes the components in ─► relabel ─► aggregate ─► out. Rules are written in YAML.
type chain struct {
	relabel   string
	aggregate []aggregateRule
	endpoints [2]string
	hasBypass bool          // relabel also forwards to out
	scrape    time.Duration // of the job j
}

func (c chain) buildModel(t *testing.T) Model {
	parse := func(text string) []*rules.Rule {
		list, err := rules.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		return list
	}

	blocks := ""
	for _, r := range c.aggregate {
		blocks += fmt.Sprintf("rule {\nmatch = %q\nwithout = %s\npreview = %t\n}\n",
			r.Match, volume.FormatList(r.Without), r.Preview)
	}

	arguments := loadAggregate(t, blocks).Components[0].Arguments
	m := NewModel(configdiff.Block{}, []Instance{{ID: "aggregate", Kind: "prometheus.aggregate", Arguments: arguments}})
	m.Components[0].ForwardTo = []string{"out"}

	relabel := Component{ID: "relabel", ForwardTo: []string{"aggregate"}, Rules: [][]*rules.Rule{parse(c.relabel)}}
	relabel.Kind = "prometheus.relabel"
	if c.hasBypass {
		relabel.ForwardTo = append(relabel.ForwardTo, "out")
	}
	m.Components = append(m.Components, relabel,
		Component{ID: "in", ForwardTo: []string{"relabel"}, JobIntervals: map[string][]time.Duration{"j": {c.scrape}}},
		Component{ID: "out", Rules: [][]*rules.Rule{parse(c.endpoints[0]), parse(c.endpoints[1])}})
	return m
}

func newState(t *testing.T, running chain) State {
	sample := volume.Sample{Component: "out", Total: 8}
	for i := range 4 {
		pod := fmt.Sprint(i)
		sample.Series = append(sample.Series,
			labels.FromStrings("__name__", "a_total", "job", "j", "pod", pod, "code", "200", "zone", "z"),
			labels.FromStrings("__name__", "g", "job", "j", "pod", pod))
	}
	return State{Model: running.buildModel(t), Series: []volume.Sample{sample}}
}

// check returns whether the plan passes, and its verdicts other than "not used".
func check(t *testing.T, running State, next chain, shapes traffic.Shapes, query string) string {
	path := filepath.Join(t.TempDir(), "rules.yaml")
	if err := os.WriteFile(path, fmt.Appendf(nil, "expr: %q", query), 0o600); err != nil {
		t.Fatal(err)
	}
	set, err := queries.Read(path)
	if err != nil {
		t.Fatal(err)
	}

	p := Compare(running, next.buildModel(t))
	p.CheckQueries(set, running, shapes)

	parts := []string{fmt.Sprint(p.Queries.Passes())}
	for _, c := range p.Queries.Checks {
		if c.Verdict != queries.NotUsed {
			parts = append(parts, c.Change+": "+string(c.Verdict))
		}
	}
	return strings.Join(parts, "; ")
}

const (
	dropTotal = "- {source_labels: [__name__], regex: .*_total, action: drop}"
	dropCodes = "- {source_labels: [code], regex: 5.., action: drop}"
	dropZone  = "- {regex: zone, action: labeldrop}"
	safeQuery = "sum(rate(a_total[2m]))"
)

var byPod = aggregateRule{Match: "a_total", Without: []string{"pod"}}

func TestNewRulesAreCheckedAgainstQueries(t *testing.T) {
	f := func(running, next chain, query, want string) {
		t.Helper()
		if got := check(t, newState(t, running), next, traffic.Shapes{}, query); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
	none := chain{}
	aggregating := chain{aggregate: []aggregateRule{byPod}}
	previewing := chain{aggregate: []aggregateRule{{Match: "a_total", Without: []string{"pod"}, Preview: true}}}

	f(none, aggregating, safeQuery, "true; aggregate, rule 1: safe")
	f(none, aggregating, "a_total", "false; aggregate, rule 1: breaks")
	f(aggregating, aggregating, "a_total", "true")
	f(previewing, previewing, "a_total", "true; aggregate, rule 1: breaks")
	f(previewing, aggregating, "a_total", "false; aggregate, rule 1: breaks")
	f(none, chain{aggregate: aggregating.aggregate, hasBypass: true}, safeQuery, "false; aggregate, rule 1: unknown")

	copyPod := [2]string{"- {source_labels: [pod], target_label: name}"}
	f(chain{endpoints: copyPod}, chain{aggregate: aggregating.aggregate, endpoints: copyPod}, safeQuery,
		"false; aggregate, rule 1: unknown")

	f(none, chain{relabel: dropTotal}, "g", "true")
	f(none, chain{relabel: dropTotal}, `a_total{code="500"}`, "false; relabel, rule 1: breaks")
	f(none, chain{relabel: dropTotal}, "rare_total", "false; relabel, rule 1: unknown")
	f(chain{relabel: dropTotal}, chain{relabel: dropTotal}, "rare_total", "true")
	f(none, chain{relabel: dropCodes}, `a_total{code=~"2.*"} + g`, "true")
	f(none, chain{relabel: dropCodes}, safeQuery, "false; relabel, rule 1: unknown")
	f(none, chain{relabel: dropZone}, safeQuery, "true; relabel, rule 1: safe")
	f(none, chain{relabel: dropZone}, "sum by (zone) (a_total)", "false; relabel, rule 1: breaks")
	f(none, chain{relabel: "- {regex: pod, action: labeldrop}"}, safeQuery,
		"false; new rules give them the labels of another series: breaks; relabel, rule 1: safe")

	f(none, chain{endpoints: [2]string{"", dropTotal}}, safeQuery, "false; out, rule 1: breaks")
	f(chain{endpoints: [2]string{dropTotal}}, chain{endpoints: [2]string{dropTotal, dropTotal}}, safeQuery,
		"false; out, rule 1: breaks")
}

func TestRunningAggregatesDoNotHideChanges(t *testing.T) {
	aggregating := chain{aggregate: []aggregateRule{byPod}}
	previewing := chain{aggregate: []aggregateRule{{Match: "a_total", Without: []string{"pod"}, Preview: true}}}

	f := func(running, next chain, query, want string) {
		t.Helper()
		name := "a_total"
		if running.aggregate[0].Preview {
			name += ":aggregated"
		}
		output := labels.FromStrings("__name__", name, "job", "j", "pod", "aggregated-k3x9f2", "code", "200")
		sample := volume.Sample{Component: "out", Total: 1, Series: []labels.Labels{output}}

		state := State{Model: running.buildModel(t), Series: []volume.Sample{sample}}
		if got := check(t, state, next, traffic.Shapes{}, query); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}

	f(aggregating, chain{}, safeQuery, "true")
	f(aggregating, chain{aggregate: []aggregateRule{{Match: "a_total", Without: []string{"pod", "code"}}}},
		"sum by (code) (rate(a_total[2m]))", "false; aggregate, rule 1: breaks")

	f(previewing, previewing, "a_total:aggregated", "true")
	f(previewing, aggregating, "a_total:aggregated", "false; previews that end: breaks")
	f(previewing, chain{}, "a_total:aggregated", "false; previews that end: breaks")

	dropPod := chain{aggregate: aggregating.aggregate, relabel: "- {source_labels: [pod], regex: '1', action: drop}"}
	f(aggregating, dropPod, safeQuery, "false; relabel, rule 1: unknown")
	f(aggregating, dropPod, "g", "true")

	dropPod.relabel = "- {source_labels: [__name__, pod], regex: 'g;1', action: drop}"
	f(aggregating, dropPod, safeQuery, "true")
}

func TestLostTargetMayChangeAggregates(t *testing.T) {
	target := labels.FromStrings("job", "j", "instance", "i")
	scrape := Component{ID: "in", Kind: "prometheus.scrape", ForwardTo: []string{"out"}, Targets: []labels.Labels{target}}
	output := labels.FromStrings("__name__", "a_total", "job", "j", "instance", "aggregated-k3x9f2")
	running := State{
		Components: []Component{scrape, {ID: "out"}},
		Series:     []volume.Sample{{Component: "out", Total: 1, Series: []labels.Labels{output}}},
	}

	const want = "false; lost targets: unknown"
	if got := check(t, running, chain{}, traffic.Shapes{}, safeQuery); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestComponentWritesTheSeriesThatProposalsAnnounce(t *testing.T) {
	table := wire.NewTable(1)
	var page strings.Builder
	for i := range 48 {
		for _, name := range []string{"a_total", "h_bucket", "h_sum", "h_count", "g", "threads_count", "dotted.name"} {
			series := labels.FromStrings("__name__", name, "pod", fmt.Sprint(i/4), "code", fmt.Sprint(i%4))
			table.Resolve([]labels.Labels{series}, nil)
			fmt.Fprintf(&page, "{%q,pod=\"%d\",code=\"%d\"} 1\n", name, i/4, i%4)
		}
	}

	snapshot := table.TakeSnapshot()
	candidates := volume.ListCandidates(snapshot.CountFamilies(nil), 0)
	families := volume.Propose(nil, candidates, [][]volume.GroupCount{snapshot.CountGroups("out", nil, candidates)})
	if len(families) != 5 {
		t.Fatalf("got %+v, want five families", families)
	}

	for _, f := range families {
		if len(f.Proposals) != 2 {
			t.Errorf("got %+v, want two proposals", f)
		}

		for _, p := range f.Proposals {
			input := sandbox.Input{Component: "prometheus.aggregate.a", Text: page.String()}
			lines, err := loadAggregate(t, p.Rule).Run(t.Context(), input)
			if want := snapshot.Size - int(f.Series-p.After); err != nil || len(lines) != want {
				t.Errorf("%s leaves %d series, want %d: %v", p.Rule, len(lines), want, err)
			}
		}
	}
}

func TestSampleDoesNotHideAffectedSeries(t *testing.T) {
	f := func(next chain, shapes traffic.Shapes, query, want string) {
		t.Helper()
		running := newState(t, chain{})
		running.Series[0].Total = 1e6
		if got := check(t, running, next, shapes, query); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
	rare := volume.Sample{Component: "out", Series: []labels.Labels{labels.FromStrings("__name__", "rare", "code", "200")}}
	shapes := traffic.Shapes{Samples: []volume.Sample{rare}, IsComplete: true}

	f(chain{relabel: dropCodes}, shapes, "g", "true")
	f(chain{relabel: dropCodes}, shapes, "rare", "false; relabel, rule 1: unknown")
	f(chain{relabel: dropCodes}, traffic.Shapes{}, "rare", "false; effects that are not computed: unknown")
	f(chain{relabel: dropZone}, shapes, safeQuery, "false; relabel, rule 1: unknown")
}

func TestPlanCountsSeriesThatAggregatesReplace(t *testing.T) {
	f := func(running, next chain, want string) {
		t.Helper()
		if got := fmt.Sprint(Compare(newState(t, running), next.buildModel(t)).Aggregated); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	aggregating := chain{aggregate: []aggregateRule{byPod}}

	f(chain{}, aggregating, "[{aggregate, rule 1 4 map[a_total:4]}]")
	f(aggregating, aggregating, "[]")
	f(chain{}, chain{aggregate: []aggregateRule{{Match: "a_total", Without: []string{"pod"}, Preview: true}}}, "[]")
}

func TestPlanNotesScrapeThatIsSlowerThanAggregation(t *testing.T) {
	f := func(scrapeInterval, next, want string) {
		t.Helper()
		text := fmt.Sprintf("prometheus.scrape \"s\" {\ntargets = []\nforward_to = []\nscrape_interval = %q\n}",
			scrapeInterval)
		cfg := pipeline.Config{Kinds: []component.Kind{prometheus.Scrape()}}
		config, err := sandbox.Load(cfg, map[string][]byte{"s.alloy": []byte(text)}, nil)
		if err != nil {
			t.Fatal(err)
		}

		instance := Instance{ID: "scrape", Kind: "prometheus.scrape", Arguments: config.Components[0].Arguments}
		scrape := NewModel(configdiff.Block{}, []Instance{instance}).Components[0]
		scrape.ForwardTo = []string{next}
		m := chain{aggregate: []aggregateRule{byPod}}.buildModel(t)
		m.Components = append(m.Components, scrape)

		got, advice, _ := strings.Cut(strings.Join(Compare(State{Model: m}, m).Notes, ""), ", so")
		if strings.Contains(advice, "Set interval") && scrape.scrapeInterval > aggregation.MaxInterval {
			t.Errorf("got the advice %q for %s", advice, scrapeInterval)
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	f("1m", "relabel", "scrape has a scrape_interval of 1m, but aggregate has an interval of 30s")
	f("10m", "relabel", "scrape has a scrape_interval of 10m, but aggregate has an interval of 30s")
	f("30s", "relabel", "")
	f("1m", "out", "")
}
