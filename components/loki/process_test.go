package loki

import (
	"bytes"
	"context"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/prometheus/model/labels"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/components/loki/lokitest"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/process"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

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
	out := &lokitest.Recorder{}
	feed := &live.Feed{}
	registry := prometheus.NewRegistry()
	watcher := feed.Watch(1)
	defer watcher.Close()
	vars := map[string]any{"out": Receiver{Sink: out}}
	kind := Process()
	a, ds := lokitest.DecodeBlock(t, kind, stagesConfig, vars)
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
	b, _ := lokitest.DecodeBlock(t, kind, stagesConfig+"\nstage.static_labels { values = {new = \"1\"} }", vars)
	if err := inst.Update(b); err != nil {
		t.Fatal(err)
	}
	send(`{"message":"x2"}`)
	if want := []string{`{env="dev", job="shop", level="info"} x`, `{env="dev", job="shop", new="1"} x2`}; !slices.Equal(out.Lines, want) {
		t.Errorf("arrived: %q; want %q", out.Lines, want)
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
	loser, _ := inst.As[component.LossReporter]()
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
		_, ds := lokitest.DecodeBlock(t, Process(), "forward_to = []\n"+body, nil)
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
	_, ds := lokitest.DecodeBlock(t, Process(), `forward_to = []
		stage.labels { values = {} }
		stage.static_labels { values = {} }
		stage.structured_metadata { }
		stage.labels { values = {"k8s.pod.name" = "pod"} }
		stage.static_labels { values = {"service.name" = "shop"} }`, nil)
	if len(ds) > 0 {
		t.Error(ds)
	}
}
