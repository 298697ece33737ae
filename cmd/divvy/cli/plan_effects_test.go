package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/cmd/divvy/node"
	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/fleet/traffic"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/testkit/configgen"
	"github.com/divvy-collector/divvy/try/plan"
	"github.com/divvy-collector/divvy/try/queries"
	"github.com/divvy-collector/divvy/try/sandbox"
)

const plannedConfig = `
logging { level = "info" }
discovery.relabel "app" { targets = [{__address__ = "a:80", team = "t"}] }
prometheus.scrape "app" { targets = discovery.relabel.app.output; job_name = "shop"; scrape_interval = "15s"
	clustering { enabled = true }; forward_to = [prometheus.relabel.app.receiver]; }
prometheus.receive_http "in" { forward_to = [prometheus.remote_write.out.receiver] }
prometheus.relabel "app" { forward_to = [prometheus.remote_write.out.receiver]
	/*FIRST*/
	rule { target_label = "tier"; replacement = "web"; }
	rule { source_labels = ["stage"]; regex = "test"; action = "drop"; }
	/*RULE*/
}
prometheus.remote_write "out" { external_labels = {cluster = "prod", zone = sys.env("NODE_ZONE")}
	endpoint { url = "http://a/1"; bearer_token = "first-token-1"; headers = {"X-Scope-OrgID" = "m1"}; }
	endpoint { url = "http://a/2"; /*ENDPOINT*/; }
}

discovery.relabel "logs" { targets = [{__path__ = "/a.log"}] }
local.file_match "logs" { path_targets = discovery.relabel.logs.output }
loki.source.file "in" { targets = local.file_match.logs.targets; forward_to = [loki.process.p.receiver]; }
loki.process "p" { forward_to = [loki.write.out.receiver]; stage.drop { expression = "debug" }; /*STAGE*/; }
loki.write "out" { external_labels = {site = "s1"}; endpoint { url = "http://a/3"; tenant_id = "l1"; }; }

otelcol.receiver.otlp "in" { http {}
	output { traces = [otelcol.processor.filter.p.input]; logs = [otelcol.processor.filter.p.input]; }; }
otelcol.processor.filter "p" { traces { span = ["name == \"noise\""] }; logs { log_record = ["body == \"noise\""] }
	output { traces = [otelcol.processor.transform.p.input]; logs = [otelcol.processor.transform.p.input]; }; }
otelcol.processor.transform "p" { /*OTTL*/
	output { traces = [otelcol.exporter.otlphttp.out.input]; logs = [otelcol.exporter.otlphttp.out.input]; }; }
otelcol.exporter.otlphttp "out" { client { endpoint = "http://a:1"; headers = {"X-Scope-OrgID" = "o1"}; }; }

pyroscope.write "out" { endpoint { url = "http://a:2"; headers = {"x-scope-orgid" = "p1"}; }; }
/*NEW*/
`

// A plannedFleet has two nodes that run a configuration, send three series, and have an alert.
type plannedFleet struct {
	t     *testing.T
	text  string
	state plan.State
}

func newPlannedFleet(t *testing.T, text string) *plannedFleet {
	t.Chdir(t.TempDir())
	f := &plannedFleet{t: t, text: text}
	f.writeFile("rules.yaml", `expr: sum(rate(orders_total{cluster="prod", job="shop"}[2m]))`)

	t.Setenv("NODE_ZONE", "z")
	f.state = plan.State{Model: f.evaluate(text, plan.State{}), Nodes: 2}
	f.state.Notes = nil
	_ = os.Unsetenv("NODE_ZONE")

	newSeries := func(name, job string) labels.Labels {
		return labels.FromStrings("__name__", name, "job", job, "instance", "a:80",
			"team", "t", "tier", "web", "cluster", "prod", "zone", "z")
	}
	series := []labels.Labels{newSeries("orders_total", "shop"), newSeries("other", "shop"), newSeries("pushed", "push")}
	f.state.Series = []volume.Sample{{Component: "prometheus.remote_write.out", Total: 3, Series: series}}
	return f
}

func (f *plannedFleet) writeFile(name, text string) {
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		f.t.Fatal(err)
	}
}

func (f *plannedFleet) evaluate(text string, running plan.State) plan.Model {
	f.t.Helper()
	f.writeFile("a.alloy", strings.ReplaceAll(text, "; ", "\n"))
	model, err := evaluateForPlan(console{variant: testVariant(), out: io.Discard, err: os.Stderr}, node.DefaultConfig(testVariant()), "a.alloy", running)
	if err != nil {
		f.t.Fatal(err)
	}
	return model
}

// newPlannedSample returns items that all have the same time.
func newPlannedSample(source plan.Source) (s plan.Sample) {
	if source.IsOTLP {
		s.Requests = []sandbox.Request{
			{JSON: `{"resourceSpans":[{"scopeSpans":[{"spans":[{"spanId":"0000000000000001","name":"noise"},` +
				`{"spanId":"0000000000000002","name":"pay"}]}]}]}`},
			{JSON: `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"timeUnixNano":"5","body":{"stringValue":"noise"}},` +
				`{"timeUnixNano":"5","body":{"stringValue":"pay"}}]}]}]}`},
		}
		return s
	}

	for i := range 40 {
		text := fmt.Sprintf("level=%s id=%d", []string{"debug", "debug", "info", "error"}[i%4], i)
		s.Lines = append(s.Lines, sandbox.Line{Labels: labels.FromStrings("job", "a"), Time: 5, Text: text})
	}
	return s
}

// check plans an edit with all thresholds at 0. It compares the checks that fail, and matches the JSON
// without its quotes against a pattern.
func (f *plannedFleet) check(wantFailed, pattern string, edits ...string) {
	f.t.Helper()
	var running plan.State
	encoded, _ := json.Marshal(f.state)
	if err := json.Unmarshal(encoded, &running); err != nil || strings.Contains(string(encoded), "first-token") {
		f.t.Fatalf("%s: %v", encoded, err)
	}

	next := f.evaluate(strings.NewReplacer(edits...).Replace(f.text), running)
	p := plan.Compare(running, next)
	var samples []plan.Sample
	for _, source := range p.ListSources() {
		samples = append(samples, newPlannedSample(source))
	}
	p.ReplaySamples(f.t.Context(), next, samples, time.Second)

	encoded, _ = json.Marshal(p)
	got := strings.NewReplacer(`"`, "", `\u003e`, ">").Replace(string(encoded))
	if failed := f.listFailed(&p, running); failed != wantFailed || !regexp.MustCompile(pattern).MatchString(got) {
		f.t.Errorf("%q fails %q, want %q and %s in\n%s", edits, failed, wantFailed, pattern, got)
	}
}

func (f *plannedFleet) listFailed(p *plan.Plan, running plan.State) string {
	var failed []string
	if !p.Passes() {
		failed = append(failed, "always")
	}

	var zero plan.Threshold
	_ = zero.Set("0")
	for _, unit := range []string{plan.Series, plan.Lines, plan.Spans} {
		p.Exceeded = nil
		p.CheckThreshold(unit, zero)
		if len(p.Exceeded) > 0 {
			failed = append(failed, unit)
		}
	}

	set, err := queries.Read("rules.yaml")
	if err != nil {
		f.t.Fatal(err)
	}
	p.CheckQueries(set, running, traffic.Shapes{})
	if !p.Queries.Passes() {
		failed = append(failed, "queries")
	}
	return strings.Join(failed, " ")
}

func formatSetRule(label, value string) string {
	return fmt.Sprintf("rule { target_label = %q; replacement = %q; }", label, value)
}

func TestPlanPassesHarmlessChanges(t *testing.T) {
	f := newPlannedFleet(t, plannedConfig).check
	const noEffect = `seriesRenamed:\[\],seriesExtended:\[\],destinations:\[\],unshared:\[\].*notComputed:\[\]`

	f("", noEffect)
	f("", noEffect, `"info"`, `"debug"`)
	f("", noEffect, "; bearer_token", "; ; bearer_token")
	f("", noEffect, `remote_write "out"`, `remote_write "new"`, "remote_write.out", "remote_write.new")
	f("", noEffect, `scrape "app"`, `scrape "new"`)
	f("", "max_shards is not computed", "/*ENDPOINT*/", "queue_config { max_shards = 9 }")
	f("", "scrape_interval, scrape_timeout is not", `"15s"`, `"30s"; scrape_timeout = "20s"`)
	f("", "endpoint is not computed", `endpoint { url = "http://a/1"`, `endpoint { url = "http://b" }; endpoint { url = "http://a/1"`)
	f("", `seriesExtended:\[{cause:external_labels of \S+,series:3`, "{cluster", `{region = "r", cluster`)
	f("", `seriesExtended:\[{cause:\S+ rule 3,series:`, "/*RULE*/", formatSetRule("new", "x"))
	f("", "lost:0,gained:0,moved:0", "/*STAGE*/", `stage.tenant { value = "l1" }`)
}

func TestPlanSeesRenamedSeries(t *testing.T) {
	f := newPlannedFleet(t, plannedConfig).check
	const both = "series queries"

	f(both, `\(cluster\),series:3.*before:prod,after:production`, `"prod"`, `"production"`)
	f("series", `\(zone\),series:3`, `, zone = sys.env("NODE_ZONE")`, "")
	f(both, `rule 3 \(job\)`, "/*RULE*/", formatSetRule("job", "x"))
	f(both, `relabeled targets of \S+ \(job\),series:2`, `"shop"`, `"store"`)
	f("series", `rule 1 \(tier\).*notComputed:\[\]`, `"web"`, `"db"`)
	f(both, "another tenant.*before:m1,after:m2", `"m1"`, `"m2"`)
	f(both, "another tenant", "/*RULE*/", formatSetRule("__tenant_id__", "x"))
	f(both, "another tenant", "{cluster", `{__tenant_id__ = "x", cluster`)
	f(both, `another tenant at \S+,series:2`, `team = "t"`, `team = "t", __tenant_id__ = "x"`)
}

func TestPlanSeesLostSeries(t *testing.T) {
	f := newPlannedFleet(t, plannedConfig).check

	f("series queries", `rule 1,series:3`, "/*ENDPOINT*/", `write_relabel_config { action = "drop" }`)
	f("series queries", "sample_limit of", `"15s"`, `"15s"; sample_limit = 1`)
	f("series", "receive_http.in: further series", `prometheus.receive_http "in"`, "//")
	f("queries", "scrape_interval", `"15s"`, `"2m"`)
}

func TestPlanFailsChangesThatItCannotPredict(t *testing.T) {
	f := newPlannedFleet(t, plannedConfig).check
	const both = "series queries"

	f(both, `differs in a secret \(endpoint > bearer_token\)`, "token-1", "token-2", "/*ENDPOINT*/", `name = "n"`)
	f(both, "sample_age_limit is not computed", "/*ENDPOINT*/", `queue_config { sample_age_limit = "1s" }`)
	f(both, "endpoint is not computed", `endpoint { url = "http://a/2"; /*ENDPOINT*/; }`, "")
	f(both, "label_limit is not computed", `scrape "app" {`, `scrape "new" { label_limit = 1;`)
	f(both, "set the node's variables", `"test"`, `"x" + sys.env("UNSET")`)
	f(both, "set the node's variables", "NODE_ZONE", "UNSET")
	f(both, "rule 1 is changed or no longer applied", "[prometheus.relabel.app.receiver]", "[prometheus.remote_write.out.receiver]")
	f(both, "other rules than now set its labels", "/*FIRST*/", formatSetRule("stage", "test"))
	f("lines", "path_targets is not computed", "/a.log", "/b.log")
	f("lines", "before:l1,after:l2", `"l1"`, `"l2"`)
	f("lines", "site,before:s1,after:s2", `"s1"`, `"s2"`)
	f("lines spans", "before:o1,after:o2", `"o1"`, `"o2"`)
	f("", `before:p1,after:p2.*units:\[profiles\]`, `"p1"`, `"p2"`)
}

func TestPlanFailsChangesThatASampleCannotShow(t *testing.T) {
	f := newPlannedFleet(t, `
		declare "m" { argument "drop" { optional = true; default = "debug"; }; argument "rate" { optional = true; default = 0.5; }
			loki.process "p" { forward_to = []
				stage.drop { expression = argument.drop.value }; stage.sampling { rate = argument.rate.value }; }; }
		m "a" {}
		otelcol.processor.memory_limiter "m" { check_interval = "1s"; limit = "900MiB"; output {}; }`).check

	f("lines", "argument.drop > default", "debug", "error")
	f("lines", "argument.rate > default", "0.5", "0.1")
	f("lines spans", "limit is not computed", "900MiB", "9MiB")
}

func TestPlanCountsLostAndGainedItems(t *testing.T) {
	f := newPlannedFleet(t, plannedConfig).check
	const extractID = `stage.logfmt { mapping = {id = ""} }; `

	f("lines", "before:20,after:30,modified:0,lost:10,gained:20", `"debug"`, `"error"`)
	f("lines", "lost:20,gained:20,moved:20", "/*STAGE*/", `stage.tenant { value = "x" }`)
	f("always", "streams:{before:1,after:20,lost:1,gained:20}", "/*STAGE*/", extractID+`stage.labels { values = {id = ""} }`)
	f("", "modified:20,lost:0", "/*STAGE*/", extractID+`stage.output { source = "id" }; stage.timestamp { source = "id"; format = "Unix"; }`)
	f("lines spans", "lost:1,gained:1.*lost:1,gained:1", "noise", "pay")
	f("", "modified:1,lost:0.*modified:1,lost:0", "/*OTTL*/",
		`trace_statements { context = "span"; statements = ["set(name, \"x\")"]; }; `+
			`log_statements { context = "log"; statements = ["set(body, \"x\")"]; }`)

	const sampling = "stage.sampling { rate = 0.5 }; "
	f = newPlannedFleet(t, strings.Replace(plannedConfig, "/*STAGE*/", sampling+"/*STAGE*/", 1)).check
	f("", "lost:0,gained:0", "/*STAGE*/", extractID)
	f("lines", "gained:0", "/*STAGE*/", sampling)
}

func TestPlanSeesMissingClustering(t *testing.T) {
	fleet := newPlannedFleet(t, plannedConfig)
	f := fleet.check
	const block = "clustering { enabled = true }"
	const scrape = `prometheus.scrape "new" { forward_to = []; targets = `

	f("always", "wasShared:true", block, "")
	f("always", "wasShared:true", block, "", `scrape "app"`, `scrape "new"`)
	f("always", "wasShared:false", "/*NEW*/", scrape+`[{__address__ = "b:1"}]; }`)
	f("always", "wasShared:false", "/*NEW*/", `prometheus.operator.podmonitors "new" { forward_to = [] }`)
	f("", `unshared:\[\]`, "/*NEW*/", scrape+`[{__address__ = "b:1"}]; clustering { enabled = false }; }`)
	f("", `unshared:\[\]`, "/*NEW*/", scrape+`prometheus.exporter.self.s.targets; }; prometheus.exporter.self "s" {}`)

	fleet.state.Nodes = 1
	f("", "wasShared:true,duplicates:false", block, "")
}

func TestPlanIgnoresItemsInTransit(t *testing.T) {
	fleet := newPlannedFleet(t, plannedConfig)
	f := func(want string, q status.Endpoint) {
		t.Helper()
		q.Component = "loki.write.out"
		q.Backlog = 7
		fleet.state.Queues = []status.Endpoint{q}
		fleet.check(want, "inTransit", "a/3", "b/3")
	}

	f("", status.Endpoint{Waited: time.Second, Lag: time.Hour})
	f("always", status.Endpoint{Waited: time.Minute})
	f("always", status.Endpoint{Waited: time.Second, FailingSince: time.Now()})
	f("always", status.Endpoint{Waited: time.Second, Apart: 1})
}

// modelledArgument matches the arguments whose effect a plan computes without a sample.
var modelledArgument = regexp.MustCompile(`^(` +
	`(prometheus|loki|otelcol)\S+ (forward_to|output > \w+)|` +
	`(discovery.relabel|prometheus.scrape|loki.source.\w+) targets|` +
	`(discovery.relabel|prometheus.relabel|prometheus.aggregate) rule > \w+|` +
	`prometheus.aggregate (interval|delay)|prometheus.scrape (job_name|series_limit|sample_limit)|` +
	`prometheus.remote_write (external_labels|endpoint > write_relabel_config > \w+))$`)

func TestPlanListsEveryArgumentThatItDoesNotModel(t *testing.T) {
	hints := configgen.DefaultHints()
	types, err := sandbox.Load(pipeline.Config{Kinds: components.All()}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}

	for _, kind := range components.All() {
		id := kind.Name + ".x"
		newText := func(path, value string) configdiff.Block {
			names := append([]string{id}, strings.Split(path, " > ")...)
			block := configdiff.Block{Attributes: map[string]string{names[len(names)-1]: value}}
			for _, name := range slices.Backward(names[:len(names)-1]) {
				block.Name = name
				block = configdiff.Block{Blocks: []configdiff.Block{block}}
			}
			return block
		}

		// The text shows the value, or else a mask.
		newModel := func(path, value, mask string) plan.Model {
			m := plan.Model{Text: newText(path, cmp.Or(mask, value)), Components: []plan.Component{{ID: id, Kind: kind.Name}}}
			m.Checksums = plan.SumSecrets(newText(path, value), m.Text)
			m.Config = types
			return m
		}

		for _, a := range configgen.New(kind, hints).Arguments {
			path := a.Path()
			if a.Block || modelledArgument.MatchString(kind.Name+" "+path) {
				continue
			}

			for _, mask := range []string{"", `"***"`} {
				p := plan.Compare(plan.State{Model: newModel(path, `"a"`, mask)}, newModel(path, `"b"`, mask))
				got := fmt.Sprint(p.Uncomputed)
				needsSample := sandbox.CanReplay(kind) && strings.Contains(got, "no sampled source")
				if !strings.Contains(got, path) && !needsSample {
					t.Errorf("%s, %s%s: not computed: %s", kind.Name, path, mask, got)
				}
			}
		}
	}
}

func TestPlanFollowsSeriesFromOTLP(t *testing.T) {
	const bridge = `otelcol.exporter.prometheus "p" { forward_to = [prometheus.remote_write.out.receiver] }`
	const rewired = `otelcol.exporter.prometheus "p" { forward_to = [prometheus.relabel.new.receiver] }
		prometheus.relabel "new" { forward_to = [prometheus.remote_write.out.receiver] }`

	newPlannedFleet(t, plannedConfig+bridge).check("", `notComputed:\[\]`, bridge, rewired)
}
