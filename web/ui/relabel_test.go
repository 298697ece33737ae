package ui

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/try/rules"
)

// A namedSink is a sink of which only the identity matters.
type namedSink struct {
	telemetry.Sink
	name string
}

// relabelPipeline returns a scrape that sends to a relabelling component in a module, and
// to a remote write with two endpoints.
func relabelPipeline() []pipeline.ComponentState {
	type (
		sends struct {
			ForwardTo []args.Receiver `alloy:"forward_to,attr"`
			Rules     []*args.Rule    `alloy:"rule,block,optional"`
		}
		endpoint struct {
			URL   string       `alloy:"url,attr"`
			Rules []*args.Rule `alloy:"write_relabel_config,block,optional"`
		}
		write struct {
			External  map[string]string `alloy:"external_labels,attr,optional"`
			Endpoints []*endpoint       `alloy:"endpoint,block,optional"`
		}
		receives struct {
			Receiver args.Receiver `alloy:"receiver,attr"`
		}
	)
	relabel := args.Receiver{Sink: &namedSink{name: "relabel"}}
	store := args.Receiver{Sink: &namedSink{name: "store"}}
	echo := args.Receiver{Sink: &namedSink{name: "echo"}}
	rule := func(action, source, regex, target, replacement string) *args.Rule {
		r := new(args.Rule)
		r.SetToDefault()
		r.Action = args.Action(action)
		r.SourceLabels = []string{source}
		r.Regex = args.Regex(regex)
		r.TargetLabel = target
		r.Replacement = replacement
		return r
	}
	return []pipeline.ComponentState{
		{ID: "prometheus.scrape.a", Name: "prometheus.scrape", Data: live.Metrics, Arguments: sends{ForwardTo: []args.Receiver{relabel, echo}}},
		{ID: "box", Name: "box", ModuleIDs: []string{"box"}, Exports: map[string]any{"receiver": relabel}},
		{ID: "box/prometheus.relabel.r", Name: "prometheus.relabel", ModuleID: "box", Data: live.Metrics, Exports: receives{relabel},
			Arguments: sends{[]args.Receiver{store}, []*args.Rule{rule("replace", "job", "(.*)", "team", "x-$1"), rule("drop", "job", "noise", "", "$1")}}},
		{ID: "prometheus.remote_write.w", Name: "prometheus.remote_write", Data: live.Metrics, Exports: receives{store}, Arguments: write{
			map[string]string{"cluster": "c1", "job": "never"},
			[]*endpoint{{URL: "http://me:hush@one/"}, {"http://two/", []*args.Rule{rule("keep", "team", "x-api", "", "$1"), rule("replace", "team", "(.*)", "a.b", "$1")}}},
		}},
		{ID: "prometheus.echo.e", Name: "prometheus.echo", Exports: receives{echo}},
	}
}

// The page shows the labels of a series at each receiver, and where it is dropped.
func TestSeriesAreFollowedToTheirReceivers(t *testing.T) {
	f := func(labels telemetry.Labels, want ...string) {
		t.Helper()
		p := relabelPage{Start: "prometheus.scrape.a"}
		p.traceSeries(labels, relabelPipeline())
		var got []string
		for _, a := range p.Arrivals {
			text := a.Component + " " + a.URL + ":"
			for _, l := range a.Labels {
				text += " " + l.Name + "=" + l.Value
			}
			if a.Dropped {
				text += " dropped by " + a.Ways[len(a.Ways)-1].By.Rule
			}
			got = append(got, text)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s arrives:\n%s\nwant:\n%s", labels, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
	f(labelsOf("__name__", "up", "job", "api"),
		"prometheus.remote_write.w http://me:(redacted)@one/: __name__=up cluster=c1 job=api team=x-api",
		"prometheus.remote_write.w http://two/: __name__=up a.b=x-api cluster=c1 job=api team=x-api",
		"prometheus.echo.e : __name__=up job=api")
	f(labelsOf("job", "web"),
		"prometheus.remote_write.w http://me:(redacted)@one/: cluster=c1 job=web team=x-web",
		`prometheus.remote_write.w http://two/: dropped by keep source_labels=["team"] regex="x-api"`,
		"prometheus.echo.e : job=web")
	f(labelsOf("job", "noise"),
		`box/prometheus.relabel.r : dropped by drop source_labels=["job"] regex="noise"`,
		"prometheus.echo.e : job=noise")
	f(telemetry.Labels{})
}

func TestTracingTerminatesOnCycles(t *testing.T) {
	all := relabelPipeline()
	all[2].Arguments = all[0].Arguments // which sends to itself, and to the echo
	p := relabelPage{Start: "prometheus.scrape.a"}
	p.traceSeries(labelsOf("a", "b"), all)
	if n := len(p.Arrivals); n == 0 || n > maxDestinations {
		t.Errorf("%d arrivals", n)
	}
}

// The page applies the entered rules and shows their errors.
func TestRulesAreTriedOnThePage(t *testing.T) {
	u := partsUI(t, "/x")
	f := func(labels, rules string, want ...string) {
		t.Helper()
		page := getPage(u, "/x/relabel?"+url.Values{"labels": {labels}, "rules": {rules}}.Encode()).Body.String()
		for _, text := range want {
			if !strings.Contains(page, text) {
				t.Errorf("%s with %s: the page does not say %s:\n%s", labels, rules, text, page)
			}
		}
	}
	f("", "", "Type labels and rules")
	f("job=api", "rule {\n  target_label = \"team\"\n  replacement = \"<b>\"\n}", `<ins class="added">team="&lt;b&gt;"</ins>`, `id="result"`)
	f("job=api", "- action: drop", "dropped here")
	f("job=api", "- action: mend", "cannot read the rules: rule 1: unknown relabel action")
	f("job", "rule {", "cannot read the rules: ")
	f("job=~a", "", "cannot read the labels: ")
	f("job=api", "- {source_labels: [job], target_label: log.level}", `log.level="api"`, `id="for-loki"`, `log_level="api"`)
	f("job=api", "- {action: labeldrop, regex: job}", "No label is left")
	f("a=xx", strings.Repeat("- {source_labels: [a, a], target_label: a}\n", 30), `id="rules-fault"`, "too large to show")
	f(`{url="http://me:hush@shop/"}`, "- {target_label: a, replacement: b}", `id="masked"`)
	f(`{url="http://me:(redacted)@shop/"}`, "- {target_label: a, replacement: b}", `id="masked-input"`)
}

func TestMaskIsNotShownAsTheEffectOfARule(t *testing.T) {
	list, err := rules.Parse("- {target_label: a, replacement: b}")
	if err != nil {
		t.Fatal(err)
	}

	var p relabelPage
	p.tryRules(labelsOf("url", "http://me:hush@shop/"), list)
	if got := p.Tried.Steps[0].Changes; len(got) != 1 || got[0].Name != "a" {
		t.Errorf("the rule changes %v", got)
	}
}

func TestTracingSaysWhereItStops(t *testing.T) {
	all := relabelPipeline()
	all[2].Name = "prometheus.aggregate"
	p := relabelPage{Start: "prometheus.scrape.a"}
	p.traceSeries(labelsOf("job", "api"), all)

	if len(p.Arrivals) != 2 || !strings.Contains(p.Arrivals[0].Unknown, "cannot try prometheus.aggregate") || p.Arrivals[1].Unknown != "" {
		t.Errorf("got %+v", p.Arrivals)
	}
}

// The time to build a page should grow linearly with the number of components.
func BenchmarkPages(b *testing.B) {
	for _, n := range []int{100, 1000, 10_000} {
		var all []pipeline.ComponentState
		for i := range n {
			c := newComponentState(fmt.Sprintf("c%d", i), "c0", fmt.Sprintf("c%d", i/2))
			c.ReferencedBy = []string{"c1"}
			if i%3 == 0 {
				c.Data, c.ModuleIDs = "", []string{c.ID}
			}
			if i%3 == 1 {
				c.ID, c.ModuleID = fmt.Sprintf("c%d/x", i-1), fmt.Sprintf("c%d", i-1)
			}
			all = append(all, c)
		}
		for i := range all {
			all[0].ReferencedBy = append(all[0].ReferencedBy, all[i].LocalID)
			all[0].ModuleIDs = append(all[0].ModuleIDs, all[i].ModuleID)
		}
		run := func(name string, page func()) {
			b.Run(fmt.Sprintf("%s/%d", name, n), func(b *testing.B) {
				for b.Loop() {
					page()
				}
			})
		}
		run("component", func() { newComponentPage(all[0], all); argumentCapsules(all[0], indexExports(all)) })
		run("graph", func() { buildGraph("", all, listTotals(all, nil), nil).layOut() })
	}
}
