package loki

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/parser"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/prometheus/model/labels"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/process"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A recorder is a sink that records lines.
type recorder struct {
	mu    sync.Mutex
	lines []string
}

func (r *recorder) Append(_ context.Context, list []logs.Entry) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range list {
		r.lines = append(r.lines, e.Stream.Labels.String()+" "+string(e.Line))
	}
	return nil
}

// decodeBlock returns the arguments in body, and the diagnostics as "line: message".
func decodeBlock(t *testing.T, kind component.Kind, body string, vars map[string]any) (any, []string) {
	t.Helper()
	file, err := parser.ParseFile("x", []byte("x \"y\" {\n"+body+"\n}\n"))
	if err != nil {
		t.Fatal(err)
	}
	v, ds := graph.Decode(file.Body[0].(*ast.BlockStmt), kind.Arguments(), vars)
	var out []string
	for _, d := range ds {
		out = append(out, fmt.Sprintf("%d: %s", d.StartPos.Line-1, d.Message))
	}
	return v, out
}

const stagesConfig = `
forward_to = [out]
stage.cri {}
stage.docker {}
stage.json {
	expressions = {level = "", msg = "message", n = "a.b"}
}
stage.match {
	selector = "{job=\"shop\"} |= \"x\""
	stage.static_labels { values = {env = "dev", none = null} }
	stage.metrics {
		metric.counter {
			name = "lines"
			match_all = true
			action = "inc"
		}
		metric.histogram {
			name = "n"
			buckets = [1, 10]
		}
	}
}
stage.labels { values = {level = null} }
stage.drop {
	longer_than = "8KB"
	drop_counter_reason = "long"
}
stage.truncate {
	rule { limit = "1KiB" }
}
stage.output { source = "msg" }
`

// A typical configuration loads, and its stages take effect.
func TestConfiguredStagesProcessLines(t *testing.T) {
	out := &recorder{}
	feed := &live.Feed{}
	registry := prometheus.NewRegistry()
	watcher := feed.Watch(1)
	defer watcher.Close()
	vars := map[string]any{"out": Receiver{Sink: out}}
	kind := Process()
	a, ds := decodeBlock(t, kind, stagesConfig, vars)
	if len(ds) > 0 {
		t.Fatal(ds)
	}
	var exports processExports
	inst, err := kind.Build(component.Env{
		Log: slog.New(slog.DiscardHandler), Registry: registry, Live: feed, Drain: time.Second,
		Export: func(v any) { exports = v.(processExports) },
	}, a)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- inst.Run(ctx) }()
	send := func(lines ...string) {
		t.Helper()
		stream := &logs.Stream{Labels: labels.FromStrings("job", "shop")}
		for _, line := range lines {
			if err := exports.Receiver.Sink.Append(t.Context(), []logs.Entry{{Stream: stream, Line: []byte(line), Time: 1}}); err != nil {
				t.Fatal(err)
			}
		}
	}
	send(`{"level":"info","message":"x","a":{"b":5}}`, strings.Repeat("y", 9000))
	for range 100 { // metrics keep their values and are not duplicated
		if err := inst.Update(a); err != nil {
			t.Fatal(err)
		}
		gatherMetrics(t, registry)
	}
	b, _ := decodeBlock(t, kind, stagesConfig+"\nstage.static_labels { values = {new = \"1\"} }", vars)
	if err := inst.Update(b); err != nil {
		t.Fatal(err)
	}
	send(`{"message":"x2"}`)
	if want := []string{`{env="dev", job="shop", level="info"} x`, `{env="dev", job="shop", new="1"} x2`}; !slices.Equal(out.lines, want) {
		t.Errorf("arrived: %q; want %q", out.lines, want)
	}
	text := gatherMetrics(t, registry)
	for _, want := range []string{
		`loki_process_custom_lines{env="dev",job="shop"} 2`, `loki_process_custom_n_sum{env="dev",job="shop"} 5`,
		`loki_process_dropped_lines_total{reason="long"} 1`,
	} {
		if !strings.Contains(text, want+"\n") {
			t.Errorf("%s is not in:\n%s", want, text)
		}
	}
	loser, _ := component.As[component.LossReporter](inst)
	if want := []status.Loss{{Reason: "stage long", Count: 1, Wanted: true}}; !slices.Equal(loser.Losses(), want) {
		t.Errorf("losses are %+v; want %+v", loser.Losses(), want)
	}
	events, _ := watcher.Take()
	if want := "\n  5 stage.labels: +{level=\"info\"}\n"; len(events) != 3 || !strings.Contains(events[0], want) {
		t.Errorf("watchers see %q; want %q", events[0], want)
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func gatherMetrics(t *testing.T, registry *prometheus.Registry) string {
	t.Helper()
	all, err := registry.Gather()
	if err != nil {
		t.Error(err)
	}
	var b bytes.Buffer
	for _, f := range all {
		if _, err := expfmt.MetricFamilyToText(&b, f); err != nil {
			t.Fatal(err)
		}
	}
	return b.String()
}

func TestStageErrorsHavePositionAndRemedy(t *testing.T) {
	f := func(body, want string) {
		t.Helper()
		_, ds := decodeBlock(t, Process(), "forward_to = []\n"+body, nil)
		if len(ds) == 0 || !strings.Contains(ds[0], want) {
			t.Errorf("%s gives %q; want %q", body, ds, want)
		}
	}
	f(`stage.json {}`, "2: expressions is empty")
	f("stage.cri {}\nstage.json { expressions = {a = \"b-\"} }", "3: expression \"b-\" for a is not JMESPath")
	f(`stage.drop {}`, "2: there is no condition")
	f(`stage.drop { value = "x" }`, "value needs source")
	f("stage.drop {\nsource = \"a\"\nvalue = \"x\"\nexpression = \"y\"\n}", "4: value and expression exclude each other")
	f(`stage.drop { longer_than = "8XB" }`, "is not a size")
	f("stage.match {\nselector = \"{a=\\\"b\\\"}\"\nstage.regex { expression = \"(\" }\n}", "4: expression")
	f(`stage.match { selector = "{a=~\"(\"}" }`, "missing closing )")
	f(`stage.match { selector = "{a=\"b\"}" }`, "there are no stages")
	f("stage.match {\nselector = \"{a=\\\"b\\\"}\"\naction = \"drop\"\nstage.cri {}\n}", "takes no stages")
	f("stage.limit {\nrate = 0\nburst = 1\n}", "rate must be greater than 0")
	f("stage.limit {\nrate = 1\nburst = 1\nby_label_name = \"a\"\n}", "by_label_name needs drop")
	f(`stage.tenant {}`, "set exactly one")
	f("stage.timestamp {\nsource = \"t\"\nformat = \"Unix\"\nlocation = \"Mars\"\n}", "is not a time zone")
	f("stage.template {\nsource = \"t\"\ntemplate = \"{{ nope }}\"\n}", `function "nope" not defined`)
	f("stage.truncate {\nrule {\nlimit = \"3B\"\nsuffix = \"...\"\n}\n}", "5: limit is 3 bytes")
	f(`stage.sampling { rate = 2 }`, "from 0 to 1")
	f("stage.metrics {\nmetric.counter {\nname = \"a\"\naction = \"set\"\n}\n}", "5: metric.counter")
	f("stage.metrics {\nmetric.gauge {\nname = \"a\"\naction = \"set\"\nmax_idle_duration = \"1ms\"\n}\n}", "at least 1s")
	f("stage.labels {\nvalues = {}\nsource_type = \"x\"\n}", "use extracted or structured_metadata")
	f(`stage.multiline { firstline = "" }`, "firstline is empty")
	f(`stage.pattern { pattern = "x" }`, "no capture")
	f(`stage.output { source = "" }`, "source is empty")
	f(`stage.jsn {}`, "stage.jsn")
}

// Live debugging shows stages under the names that they have in the configuration.
func TestStageNamesMatchBlockNames(t *testing.T) {
	for _, group := range []any{parsingStages{}, transformStages{}, filterStages{}} {
		for f := range reflect.TypeOf(group).Fields() {
			block, _, _ := strings.Cut(f.Tag.Get("alloy"), ",")
			if name := process.Name(reflect.New(f.Type.Elem()).Interface().(stageBlock).toStage()); name != block {
				t.Errorf("stage.%s is shown as stage.%s", block, name)
			}
		}
	}
}

func TestEmptyAndDottedLabelStagesAreAccepted(t *testing.T) {
	_, ds := decodeBlock(t, Process(), `forward_to = []
		stage.labels { values = {} }
		stage.static_labels { values = {} }
		stage.structured_metadata { }
		stage.labels { values = {"k8s.pod.name" = "pod"} }
		stage.static_labels { values = {"service.name" = "shop"} }`, nil)
	if len(ds) > 0 {
		t.Error(ds)
	}
}
