package cli

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cmd/divvy/node"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/try/plan"
	"github.com/divvy-collector/divvy/try/sandbox"
)

// planEdit compares a configuration with its edited text. Only the node has NODE_ADDRESS, and each
// of its components has a queue named q.
func planEdit(t *testing.T, text string, edits ...string) (plan.Plan, plan.Model) {
	t.Helper()
	t.Chdir(t.TempDir())

	var running plan.State
	evaluate := func(text string) plan.Model {
		if err := os.WriteFile("a.alloy", []byte(strings.ReplaceAll(text, "; ", "\n")), 0o644); err != nil {
			t.Fatal(err)
		}
		model, err := evaluateForPlan(console{variant: testVariant(), out: io.Discard, err: os.Stderr}, node.DefaultConfig(testVariant()), "a.alloy", running)
		if err != nil {
			t.Fatal(err)
		}
		return model
	}

	t.Setenv("NODE_ADDRESS", "localhost:1")
	running.Model = evaluate(text)
	_ = os.Unsetenv("NODE_ADDRESS")

	running.Notes = nil
	for _, c := range running.Components {
		running.Queues = append(running.Queues, status.Endpoint{Component: c.ID, Name: "q", Backlog: 7})
	}

	next := evaluate(strings.NewReplacer(edits...).Replace(text))
	return plan.Compare(running, next), next
}

func TestPlanDoubtsQueuesOfChangedURLs(t *testing.T) {
	for _, kind := range []string{"prometheus.remote_write", "loki.write", "pyroscope.write"} {
		f := func(wantOrphans int, edits ...string) {
			t.Helper()
			p, _ := planEdit(t, kind+` "out" { endpoint { url = sys.env("UNSET_A") }; }`, edits...)
			if len(p.Orphans) != wantOrphans || (wantOrphans > 0 && !p.Orphans[0].IsUncertain) {
				t.Errorf("%s, %q: got %+v", kind, edits, p.Orphans)
			}
		}

		f(0)
		f(0, `A")`, `A"); remote_timeout = "9s"`)
		f(0, `A")`, `B"); name = "q"`)
		f(1, `A")`, `B")`)
		f(1, `A")`, `A") + "?x=1"`)
		f(0, `A")`, `A"); name = "other"`)
	}
}

func TestPlanKnowsThatANamedEndpointInheritsItsQueue(t *testing.T) {
	const text = `loki.write "out" { endpoint { url = "http://a/push" }; }`
	_, before := planEdit(t, text)
	key := deliver.Place{URL: "http://a/push"}.Key()
	running := plan.State{Model: before, Queues: []status.Endpoint{{Component: "loki.write.out", Name: key, URL: "http://a/push", Backlog: 7}}}

	for edit, want := range map[string]int{`a/push"; name = "n"`: 0, `b/push"; name = "n"`: 1} {
		_, next := planEdit(t, text, `a/push"`, edit)
		if got := plan.Compare(running, next).Orphans; len(got) != want {
			t.Errorf("%s: got %+v", edit, got)
		}
	}
}

func TestPlanKnowsWhichQueuesFollowARename(t *testing.T) {
	const text = `loki.write "out" { endpoint { url = "http://a/push"; tenant_id = "red" }; }`
	_, before := planEdit(t, text)

	f := func(responseStatus, wantOrphans int, edits ...string) {
		t.Helper()
		q := status.Endpoint{Component: "loki.write.out", Name: "q", URL: "http://a/push", Backlog: 7, Err: "failed"}
		q.Failure.Status = responseStatus

		_, next := planEdit(t, text, edits...)
		if got := plan.Compare(plan.State{Model: before, Queues: []status.Endpoint{q}}, next).Orphans; len(got) != wantOrphans {
			t.Errorf("%d, %q: got %+v", responseStatus, edits, got)
		}
	}

	f(503, 0, `"out"`, `"new"`)
	f(503, 1, `"out"`, `"new"`, "red", "blue")
	f(503, 1, "//a/", "//b/")
	f(404, 0, "//a/", "//b/")
	f(404, 1, "//a/", "//b/", "red", "blue")
}

func TestPlanOfChangedDestinations(t *testing.T) {
	f := func(text, wantUnits string, edits ...string) {
		t.Helper()
		p, _ := planEdit(t, text, edits...)

		var units []string
		for _, u := range p.Uncomputed {
			units = append(units, u.Units...)
		}
		if got := strings.Join(units, ", "); got != wantUnits {
			t.Errorf("%s, %q: not computed: %q; want %q", text, edits, got, wantUnits)
		}
	}

	for _, kind := range []string{"prometheus.remote_write", "loki.write", "pyroscope.write"} {
		text := kind + ` "out" { endpoint { url = "http://a:1" }; }`
		f(text, "", "a:1", "b:1")
		f(text, "", `a:1"`, `b:1"; name = "q"`)
	}
	f(`loki.write "out" { endpoint { url = "http://a:1" }; }`, "lines", `a:1"`, `b:1"; tenant_id = "t"`)

	const otlp = `otelcol.receiver.otlp "in" { http { endpoint = sys.env("NODE_ADDRESS") }; ` +
		`output { traces = [otelcol.exporter.otlphttp.out.input] }; }; ` +
		`otelcol.exporter.otlphttp "out" { client { endpoint = "http://a:1" }; }`
	withLogs := strings.Replace(otlp, "output {", "output { logs = [otelcol.exporter.otlphttp.out.input];", 1)
	f(otlp, "", "a:1", "b:1")
	f(otlp, "spans", `a:1"`, `a:1"; timeout = "1s"`)
	f(withLogs, "log records, spans", `a:1"`, `a:1"; timeout = "1s"`)
}

func TestPlanNotesOnlyValuesOfChanges(t *testing.T) {
	const text = `otelcol.receiver.otlp "in" { http { endpoint = sys.env("NODE_ADDRESS") }; ` +
		`output { traces = [otelcol.exporter.otlphttp.out.input] }; }; ` +
		`otelcol.exporter.otlphttp "out" { client { endpoint = "http://a:1" }; }`

	for _, edits := range [][]string{nil, {"traces = [otelcol.exporter.otlphttp.out.input]", ""}} {
		if p, _ := planEdit(t, text, edits...); len(p.Notes) > 0 {
			t.Errorf("%q: got %q", edits, p.Notes)
		}
	}

	p, _ := planEdit(t, text, `"http://a:1"`, `sys.env("UNSET_B")`)
	if got := fmt.Sprint(p.Notes); !strings.Contains(got, "UNSET_B") || strings.Contains(got, "NODE_ADDRESS") {
		t.Errorf("got %s", got)
	}
	if len(p.Orphans) > 0 { // the queue of an OTLP exporter does not depend on its URL
		t.Errorf("got %+v", p.Orphans)
	}
}

func TestPlanMeasuresAgeWhenTapped(t *testing.T) {
	const text = `loki.source.file "in" { targets = []; forward_to = [loki.process.p.receiver] }; ` +
		`loki.process "p" { forward_to = [loki.write.out.receiver]; stage.regex { expression = "(?P<t>.+)" }; ` +
		`stage.timestamp { source = "t"; format = "Unix"; action_on_failure = "skip" }; ` +
		`stage.drop { older_than = "9h" }; }; loki.write "out" { endpoint { url = "http://a:1" }; }`

	for _, skew := range []time.Duration{-time.Hour, time.Hour} {
		at := time.Now().Add(skew)
		tapped := at.UnixNano()
		lines := []sandbox.Line{
			{Tapped: tapped, Time: tapped, Text: "new"},
			{Tapped: tapped, Time: tapped - 3e9, Text: "old"},
			{Tapped: tapped, Time: tapped, Text: fmt.Sprint(at.Unix())},
			{Tapped: tapped, Time: tapped, Text: fmt.Sprint(at.Unix() - 3)},
			{Tapped: tapped + 5e9, Time: tapped + 5e9, Text: "later"},
		}

		p, next := planEdit(t, text, "9h", "2s")
		p.ReplaySamples(t.Context(), next, []plan.Sample{{Lines: lines}}, time.Second)
		if dropped, total := p.CountDropped(plan.Lines); dropped != 2 || total != 5 {
			t.Errorf("skew %s: %d of %d dropped; %v", skew, dropped, total, p.Uncomputed)
		}
	}
}
