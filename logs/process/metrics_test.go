package process

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"github.com/divvy-collector/divvy/base/memory/memorytest"
	"github.com/divvy-collector/divvy/logs"
)

// gatherText returns the metrics of a registry as text, without comments.
func gatherText(t *testing.T, registry *prometheus.Registry) string {
	t.Helper()
	all, err := registry.Gather()
	if err != nil {
		t.Error(err)
	}
	var b strings.Builder
	for _, f := range all {
		if _, err := expfmt.MetricFamilyToText(&b, f); err != nil {
			t.Fatal(err)
		}
	}
	var out []string
	for line := range strings.Lines(b.String()) {
		if !strings.HasPrefix(line, "#") && !strings.HasSuffix(line, " 0\n") {
			out = append(out, strings.ReplaceAll(strings.TrimSuffix(line, "\n"), "loki_process_", ""))
		}
	}
	return strings.Join(out, "\n")
}

// newTestMetric returns a metric with defaults.
func newTestMetric(kind, name, action string) Metric {
	return Metric{Kind: kind, Name: name, Action: action, MaxIdleDuration: 5 * time.Minute}
}

func TestMetricsStage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		all := newTestMetric(Counter, "all", "inc")
		bytes := newTestMetric(Counter, "bytes", "add")
		ok := newTestMetric(Counter, "ok", "inc")
		sum := newTestMetric(Counter, "n", "add")
		gauge := newTestMetric(Gauge, "g", "sub")
		all.MatchAll = true
		bytes.MatchAll = true
		bytes.CountEntryBytes = true
		ok.Source, ok.Value = "status", "200"
		gauge.Source = "d"
		h := newTestMetric(Histogram, "h", "")
		h.Source, h.Buckets = "flag", []float64{0.5}
		none := newTestMetric(Counter, "none", "add")
		none.MatchAll = true
		stages := []Stage{extractJSON("n", "d", "status", "flag", "level"), asLabels("level"), Metrics{List: []Metric{all, bytes, ok, sum, gauge, h, none}}}
		p, err := New(Config{Stages: stages, Registry: registry})
		if err != nil {
			t.Fatal(err)
		}
		stream := streamOf("a", "b", "__path__", "x")
		appendAll(t, p, newEntries(stream, `{"n":2,"d":"5ms","status":200,"flag":true}`, `{"n":-1}`, `{"n":"x"}`, `{"n":1.5}`))
		want := `custom_all{a="b"} 4
custom_bytes{a="b"} 68
custom_g{a="b"} -0.005
custom_h_bucket{a="b",le="+Inf"} 1
custom_h_sum{a="b"} 1
custom_h_count{a="b"} 1
custom_n{a="b"} 3.5
custom_ok{a="b"} 1
metric_values_refused_total{metric="custom_n"} 2`
		if got := gatherText(t, registry); got != want {
			t.Errorf("got\n%s; want\n%s", got, want)
		}
		// Series survive reloads, and idle series are exposed one last time.
		for i := range 100 {
			stages[1] = StaticLabels{Values: map[string]string{"n": fmt.Sprint(i)}}
			if err := p.Update(Config{Stages: append([]Stage{Decolorize{}}, stages...)}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(6 * time.Minute)
		if got := gatherText(t, registry); got != want {
			t.Errorf("after reloads\n%s; want\n%s", got, want)
		}
		if got := gatherText(t, registry); strings.Contains(got, "custom_a") {
			t.Errorf("still there:\n%s", got)
		}
	})
}

// With one error an hour, the counter is hidden in between and then resumes, so increase() detects
// each error.
func TestIdleCountersResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		errors := newTestMetric(Counter, "errors", "inc")
		errors.MatchAll = true
		p, err := New(Config{Stages: []Stage{Metrics{List: []Metric{errors}}}, Registry: registry})
		if err != nil {
			t.Fatal(err)
		}
		for n := range 3 {
			appendAll(t, p, newEntries(streamOf("a", "b"), "error"))
			seen := 0
			for range 60 {
				if got := gatherText(t, registry); got != "" {
					seen++
					if want := fmt.Sprintf("custom_errors{a=\"b\"} %d", n+1); got != want {
						t.Errorf("%s; want %s", got, want)
					}
				}
				time.Sleep(time.Minute)
			}
			if seen != 7 { // max_idle_duration is 5m
				t.Errorf("shown in %d minutes", seen)
			}
			if n := len(p.custom.families[0].store.all); n != 0 {
				t.Errorf("%d hidden series take their full memory", n)
			}
		}
		time.Sleep(2 * idleRetention)
		gatherText(t, registry)
		store := p.custom.families[0].store
		if n := len(store.all) + len(store.saved); n != 0 {
			t.Errorf("%d series are retained", n)
		}
	})
}

func TestIdleGaugesAndHistogramsResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gauge, histogram := newTestMetric(Gauge, "level", "sub"), newTestMetric(Histogram, "size", "")
		histogram.Buckets = []float64{1}
		registry := prometheus.NewRegistry()
		stages := []Stage{extractJSON("level"), extractJSON("size"), Metrics{List: []Metric{gauge, histogram}}}
		p, err := New(Config{Stages: stages, Registry: registry})
		if err != nil {
			t.Fatal(err)
		}

		for range 2 {
			time.Sleep(time.Hour)
			gatherText(t, registry)
			gatherText(t, registry)
			appendAll(t, p, newEntries(streamOf("a", "b"), `{"level":2,"size":3}`))
		}

		got := gatherText(t, registry)
		if !strings.Contains(got, `level{a="b"} -4`) || !strings.Contains(got, `size_sum{a="b"} 6`) {
			t.Errorf("got\n%s", got)
		}
	})
}

func TestLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Without drop, excess lines wait, but do not delay earlier lines.
		p, r := newPipeline(t, Limit{Rate: 1, Burst: 2})
		go func() {
			time.Sleep(1500 * time.Millisecond)
			checkReceived(t, r, "1 · 2 · 3")
		}()
		appendAll(t, p, newEntries(streamOf("a", "b"), "1", "2", "3", "4"))
		checkReceived(t, r, "1 · 2 · 3 · 4")
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if err := p.Append(ctx, newEntries(streamOf("a", "b"), "5")); err == nil {
			t.Error("a line waits longer than its context")
		}

		registry := prometheus.NewRegistry()
		r = &recorder{}
		p, err := New(Config{Registry: registry, Next: r, Stages: []Stage{Limit{Rate: 1, Burst: 1, Drop: true, ByLabelName: "ns"}, Limit{Rate: 1, Burst: 4, Drop: true}}})
		if err != nil {
			t.Fatal(err)
		}
		appendAll(t, p, newEntries(streamOf("ns", "x"), "x1", "x2"))
		appendAll(t, p, newEntries(streamOf("ns", "y"), "y1"))
		appendAll(t, p, newEntries(streamOf("a", "b"), "1", "2", "3"))
		checkReceived(t, r, "x1 · y1 · 1 · 2")
		if got, want := gatherText(t, registry), `dropped_lines_by_label_total{label_name="ns",label_value="x"} 1
dropped_lines_total{reason="ratelimit_drop_stage"} 2`; got != want {
			t.Errorf("got\n%s; want\n%s", got, want)
		}
	})
}

// A label with a value for each line is reported by its name, and costs no more memory than
// allowed.
func TestHighCardinalityLabel(t *testing.T) {
	var log strings.Builder
	p, err := New(Config{Stages: []Stage{extractJSON("id"), asLabels("id")}, Log: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	stream := streamOf("a", "b")
	for i := range 30_000 {
		appendAll(t, p, []logs.Entry{{Stream: stream, Line: fmt.Appendf(nil, `{"id":"t%d"}`, i)}})
	}
	if s := p.state.Load().prog.sources.get(stream); s.sets.Len() > maxSets || s.transitions.Len() > maxSets {
		t.Errorf("%d sets and %d transitions are cached", s.sets.Len(), s.transitions.Len())
	}
	if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "label=id") {
		t.Errorf("logged: %s", got)
	}
}

func TestMetricsAdmitNoNewSeriesWhenTheMemoryIsFull(t *testing.T) {
	account, _ := memorytest.NewAccount(1 << 20)
	lines, registry := newTestMetric(Counter, "lines", "inc"), prometheus.NewRegistry()
	lines.MatchAll = true
	p, err := New(Config{Stages: []Stage{Metrics{List: []Metric{lines}}}, Registry: registry, Memory: account})
	if err != nil {
		t.Fatal(err)
	}
	appendAll(t, p, newEntries(streamOf("id", "known"), "a"))
	for account.Charge(100) == nil {
	}
	appendAll(t, p, append(newEntries(streamOf("id", "known"), "b"), newEntries(streamOf("id", "new"), "c")...))
	if got := gatherText(t, registry); !strings.Contains(got, `lines{id="known"} 2`) || strings.Contains(got, "new") || account.LoadRejections().Series != 1 {
		t.Errorf("got\n%s", got)
	}
}

func TestInvalidStagesAreRejected(t *testing.T) {
	f := func(s Stage, want string) {
		t.Helper()
		if err := Check(s); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%#v gives %v; want %q", s, err, want)
		}
	}
	f(JSON{Regex: "("}, "regex")
	f(Regex{}, "expression is empty")
	f(Regex{Expression: "(?P<1>x)", Labels: true}, "cannot be stored")
	f(Logfmt{}, "mapping is empty")
	f(Labels{Values: map[string]string{"a": ""}, SourceType: "x"}, "source_type")
	f(Match{Selector: `{a="b"}`, Action: "x"}, "action")
	f(StructuredMetadata{Values: map[string]string{"": "a"}}, "empty name")
	f(StaticLabels{Values: map[string]string{"": "a"}}, "cannot be stored")
	f(asLabels("\xff"), "cannot be stored")
	f(Luhn{}, "min_length")
	f(CRI{}, "max_partial_lines")
	f(Template{Source: "a", Template: "{{"}, "template")
	f(GeoIP{DB: "x", Source: "y", DBType: "z"}, "db_type")
	f(Metrics{}, "no metric")
	a, b := newTestMetric(Counter, "a", "inc"), newTestMetric(Gauge, "a", "inc")
	f(Metrics{List: []Metric{a, b}}, "a different type")
	h := newTestMetric(Histogram, "h", "")
	f(Metrics{List: []Metric{h}}, "buckets is empty")
	h.Buckets = []float64{2, 1}
	f(Metrics{List: []Metric{h}}, "ascending")
	if _, err := New(Config{Stages: []Stage{GeoIP{DB: "/nowhere", Source: "ip"}}}); err == nil || !strings.Contains(err.Error(), "open db") {
		t.Errorf("a database that is missing gives %v", err)
	}
}

func TestRejectedUpdateKeepsStages(t *testing.T) {
	p, r := newPipeline(t, StaticLabels{Values: map[string]string{"x": "1"}})
	if err := p.Update(Config{Stages: []Stage{Output{}}}); err == nil {
		t.Error("the invalid update was accepted")
	}
	appendAll(t, p, newEntries(streamOf("a", "b"), "l"))
	if got := formatEntries(r.got); got != `{x="1"} l` {
		t.Errorf("got %s", got)
	}
}

var errRejected = errors.New("never")

// allStages returns the stages, each configured to have an effect.
func allStages() []Stage {
	names := []string{"x", "y", "level", "message", "time", "content"}
	counter, gauge := newTestMetric(Counter, "x", "add"), newTestMetric(Gauge, "y", "set")
	return []Stage{
		Docker{}, CRI{MaxPartialLines: 3, MaxPartialLineSize: 20, MaxPartialLineSizeTruncate: true}, SplitJSON{}, extractJSON(names...),
		JSON{Regex: "^m", Source: "x"}, JSON{Expressions: map[string]string{"l": "length(x)", "y": "x[0] || y"}}, Logfmt{Regex: ".", Mapping: map[string]string{"x": ""}},
		Regex{Expression: `(?P<x>\w+) (?P<z>\d*)`, Labels: true}, Pattern{Pattern: "<x>=<y> ", Labels: true}, Decolorize{},
		Multiline{Firstline: "^[a-m{]", MaxLines: 3, MaxWaitTime: time.Second}, EventLogMessage{Source: "message"}, WindowsEvent{Source: "x"},
		Template{Source: "t", Template: "{{ .x | ToUpper }}{{ .Entry }}"}, Template{Source: "all", Template: "{{ len . }}"},
		Timestamp{Source: "time", Format: "RFC3339", Fallbacks: []string{"Unix", "Jan 2 15:04"}, Location: "Europe/Berlin", OnFailure: "fudge", OnDuplicate: "fudge"},
		Match{Selector: `{a=~".+"} |~ "x"`, Action: "keep", Stages: []Stage{Replace{Expression: `(\w)(\d*)`, Replace: "<{{ .Value }}>"}, asLabels("x")}},
		Luhn{MinLength: 3, Delimiters: "- ", Replacement: "#", SkipRegex: "11+"}, asLabels("level", "y"), Tenant{Source: "y"},
		StructuredMetadata{Values: map[string]string{"x": ""}, Regex: "^z"}, StructuredMetadataDrop{Values: []string{"z"}},
		Metrics{List: []Metric{counter, gauge}}, Drop{Source: "x,y", Expression: "drop me", Separator: ";"}, Drop{LongerThan: 500},
		Truncate{Rules: []TruncateRule{{Limit: 30, Suffix: "~", SourceType: "line"}, {Limit: 5, SourceType: "label"}, {Limit: 5, SourceType: sourceMetadata}, {Limit: 5, SourceType: sourceExtracted}}},
		Sampling{Rate: 1}, Limit{Rate: 1e9, Burst: 1e9, Drop: true}, Pack{Labels: []string{"x", "level"}}, LabelDrop{Values: []string{"y"}}, LabelKeep{Values: []string{"a", "level"}},
		StaticLabels{Values: map[string]string{"end": "1"}}, Output{Source: "none"},
	}
}

// No line makes a stage panic, at any position in the list, and the results are deterministic.
func FuzzNoLineMakesAStagePanic(f *testing.F) {
	for _, line := range []string{
		`{"log":"x y\n","stream":"stdout","time":"2026-07-01T12:00:00Z"}`, "2026-07-01T12:00:00Z stdout P {\"x\":[1]}\n2026-07-01T12:00:00Z stdout F x",
		`[{"x":"a=b c=\"d\\n\"","message":"A: b\r\n\r\nC:\r\n\td: e"},1,null]`, "x=1 y=2 level=\"a b\"\n4539 5787-6362 1486", "\x1b[31mred\x1b]0;t\a\x1b", "a\nb\nz\nz\nz\nz", "\xff\xfe", "",
		"t stdout P a\nt stdout P b\nt stderr P c\nt stdout F z\nm\nz",
	} {
		f.Add(line, uint8(0))
		f.Add(line, uint8(17))
	}
	f.Fuzz(func(t *testing.T, text string, rotation uint8) {
		stages := allStages()
		n := int(rotation) % len(stages)
		stages = append(stages[n:], stages[:n]...)
		run := func() string {
			p, r := newPipeline(t, stages...)
			list := newEntries(streamOf("a", "b", "level", "x"), strings.Split(text, "\n")...)
			if err := p.Append(t.Context(), list); err != nil {
				t.Fatal(err)
			}
			r.fail = errRejected
			_ = p.Append(t.Context(), list)
			r.fail = nil
			p.flushBlocks(t.Context(), func(*block) bool { return true })
			if n := p.buffer.bytes.Load(); n != 0 || !p.buffer.isEmpty() {
				t.Errorf("%d bytes are still buffered", n)
			}
			return formatEntries(r.got)
		}
		if a, b := run(), run(); a != b {
			t.Errorf("%q gives\n%s; then\n%s", text, a, b)
		}
	})
}
