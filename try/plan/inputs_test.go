package plan

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/components/prometheus"
	"github.com/divvy-collector/divvy/fleet/traffic"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/sandbox"
)

func TestScrapeIntervalsComeFromTargets(t *testing.T) {
	const text = `prometheus.scrape "s" {
		targets = [{__address__ = "a:1", job = "a"}, {__address__ = "b:1", job = "b", __scrape_interval__ = "20s"}]
		forward_to = []
	}`
	cfg := pipeline.Config{Kinds: []component.Kind{prometheus.Scrape()}}
	config, err := sandbox.Load(cfg, map[string][]byte{"s.alloy": []byte(text)}, nil)
	if err != nil {
		t.Fatal(err)
	}

	f := func(want string, jobs ...string) {
		t.Helper()
		if got := fmt.Sprint(DescribeConfig(configdiff.Block{}, config).ListScrapeIntervals(jobs)); got != want {
			t.Errorf("%s: got %s, want %s", jobs, got, want)
		}
	}
	f("[20s 1m0s]", "a", "b")
	f("[0s 20s]", "b", "pushed")
	f("[]", "pushed")
}

func TestRulesAreCheckedWithTheirInputsAndEachOther(t *testing.T) {
	f := func(running, next chain, query, want string) {
		t.Helper()
		state := newState(t, running)
		state.Series[0].Total += 2
		state.Series[0].Series = append(state.Series[0].Series,
			labels.FromStrings("__name__", "b_total", "job", "j", "pod", "1"),
			labels.FromStrings("__name__", "c_total", "job", "other", "pod", "1"))

		if got := check(t, state, next, traffic.Shapes{}, query); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
	with := func(rules ...aggregateRule) chain { return chain{aggregate: rules, scrape: 30 * time.Second} }
	ofB := aggregateRule{Match: "b_total", Without: []string{"pod"}}
	previewOfB := aggregateRule{Match: "b_total", Without: []string{"pod"}, Preview: true}
	ofJob := aggregateRule{Match: `{job="j"}`, Without: []string{"pod"}}

	const ratio = safeQuery + " / sum(rate(b_total[2m]))"
	f(with(), with(byPod), ratio, "false; aggregate, rule 1: unknown")
	f(with(ofB), with(ofB, byPod), ratio, "true; aggregate, rule 2: safe")
	f(with(), with(previewOfB, byPod), ratio, "false; aggregate, rule 1: safe; aggregate, rule 2: unknown")
	f(with(ofB, byPod), with(byPod), ratio, "false; aggregation rules that end: unknown")
	f(with(), with(ofJob), ratio, "true; aggregate, rule 1: safe")
	f(with(), with(ofJob), safeQuery+" / sum(rate(c_total[2m]))", "false; aggregate, rule 1: unknown")

	const irate = "sum(irate(a_total[1m]))"
	faster := chain{aggregate: []aggregateRule{byPod}, scrape: 15 * time.Second}
	f(with(), with(byPod), irate, "true; aggregate, rule 1: safe")
	f(with(byPod), faster, irate, "false; aggregate, rule 1: breaks")

	dropCode := chain{relabel: "- {source_labels: [__name__, code], regex: 'a_total;(200|201)', action: drop}"}
	f(chain{}, dropCode, `a_total{code!~"2.."}`, "true")
	f(chain{}, dropCode, `a_total{code!="200"}`, "false; relabel, rule 1: unknown")
}

func TestPlanCountsAggregatesThatRemain(t *testing.T) {
	running := newState(t, chain{})
	next := chain{aggregate: []aggregateRule{byPod}}
	if got := Compare(running, next.buildModel(t)).Aggregates; got != 1 {
		t.Errorf("got %d, want 1", got)
	}

	running.Series[0].Total = 1e6
	if got := Compare(running, next.buildModel(t)).Aggregates; got != 0 {
		t.Errorf("got %d from a sample, want no number", got)
	}
}

func TestScrapeIntervalsComeFromRunningMonitors(t *testing.T) {
	monitor := Component{ID: "prometheus.operator.podmonitors.all", Kind: "prometheus.operator.podmonitors"}
	running := Model{Components: []Component{monitor}}
	running.AddSchedules([]volume.Schedule{{Component: monitor.ID, Job: "slow", Interval: 5 * time.Minute}})

	next := Model{Components: []Component{monitor}, Config: &sandbox.Config{}}
	Compare(State{Model: running}, next)
	if got := next.ListScrapeIntervals([]string{"slow"}); !slices.Equal(got, []time.Duration{5 * time.Minute}) {
		t.Errorf("intervals are %v, want 5m", got)
	}
}
