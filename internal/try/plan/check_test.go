package plan

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/internal/base/configdiff"
	"github.com/divvy-collector/divvy/internal/telemetry/volume"
	"github.com/divvy-collector/divvy/internal/try/queries"
	"github.com/divvy-collector/divvy/web/ui/rules"
)

type aggregateRule struct {
	Match    string   `alloy:"match,attr"`
	Without  []string `alloy:"without,attr"`
	Function string   `alloy:"function,attr,optional"`
	Preview  bool     `alloy:"preview,attr,optional"`
}

type aggregateArguments struct {
	Interval time.Duration   `alloy:"interval,attr,optional"`
	Rules    []aggregateRule `alloy:"rule,block"`
}

// A chain describes the components in ─► relabel ─► aggregate ─► out. Rules are written in YAML.
type chain struct {
	relabel   string
	aggregate []aggregateRule
	endpoints [2]string
	hasBypass bool // relabel also forwards to out
}

func (c chain) buildModel(t *testing.T) Model {
	parse := func(text string) []*rules.Rule {
		list, err := rules.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		return list
	}

	arguments := aggregateArguments{Interval: 30 * time.Second, Rules: c.aggregate}
	m := NewModel(configdiff.Block{}, []Instance{{ID: "aggregate", Kind: "prometheus.aggregate", Arguments: arguments}})
	m.Components[0].ForwardTo = []string{"out"}

	relabel := Component{ID: "relabel", ForwardTo: []string{"aggregate"}, Rules: [][]*rules.Rule{parse(c.relabel)}}
	if c.hasBypass {
		relabel.ForwardTo = append(relabel.ForwardTo, "out")
	}
	m.Components = append(m.Components, relabel,
		Component{ID: "in", ForwardTo: []string{"relabel"}},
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
func check(t *testing.T, running State, next chain, shapes report.Shapes, query string) string {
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
		if got := check(t, newState(t, running), next, report.Shapes{}, query); got != want {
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

func TestSampleDoesNotHideAffectedSeries(t *testing.T) {
	f := func(next chain, shapes report.Shapes, query, want string) {
		t.Helper()
		running := newState(t, chain{})
		running.Series[0].Total = 1e6
		if got := check(t, running, next, shapes, query); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
	rare := volume.Sample{Component: "out", Series: []labels.Labels{labels.FromStrings("__name__", "rare", "code", "200")}}
	shapes := report.Shapes{Samples: []volume.Sample{rare}, IsComplete: true}

	f(chain{relabel: dropCodes}, shapes, "g", "true")
	f(chain{relabel: dropCodes}, shapes, "rare", "false; relabel, rule 1: unknown")
	f(chain{relabel: dropCodes}, report.Shapes{}, "rare", "false; effects that are not computed: unknown")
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
