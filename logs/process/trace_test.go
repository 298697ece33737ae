package process

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/telemetry/live"
)

func newWatchedPipeline(t testing.TB, share float64, stages ...Stage) (*Pipeline, *recorder, *live.Watcher) {
	t.Helper()
	r, feed := &recorder{}, &live.Feed{}
	p, err := New(Config{Stages: stages, Next: r, Live: feed})
	if err != nil {
		t.Fatal(err)
	}
	w := feed.Watch(share)
	t.Cleanup(w.Close)
	return p, r, w
}

// A trace also shows values that no stage reads.
func TestTraceShowsChangesOfEachStage(t *testing.T) {
	f := func(stages []Stage, want string, lines ...string) {
		t.Helper()
		p, _, w := newWatchedPipeline(t, 1, stages...)
		appendAll(t, p, newEntries(streamOf("a", "b"), lines...))
		p.flushBlocks(t.Context(), func(*block) bool { return true })
		got, _ := w.Take()
		if text := strings.Join(got, "\n"); text != strings.TrimPrefix(want, "\n") {
			t.Errorf("got trace\n%s\nwant%s", text, want)
		}
	}
	f([]Stage{extractJSON("level", "n", "none"), asLabels("level"), Drop{Source: "level", Value: "x"}, LabelDrop{Values: []string{"c"}}, Output{Source: "n"}}, `
{a="b"} {"level":"info","n":1}
  1 stage.json: level="info" n=1 none=null
  2 stage.labels: +{level="info"}
  3 stage.drop, 4 stage.label_drop: no change
  5 stage.output: line: 1
=> {a="b", level="info"} 1`, `{"level":"info","n":1}`)
	f([]Stage{Drop{Expression: "health|ready", Reason: "probes"}}, `
{a="b"} GET /healthz
  1 stage.drop: dropped (probes): expression = "health|ready"
{a="b"} GET /
  1 stage.drop: does not match "GET /"
=> unchanged`, "GET /healthz", "GET /")
	f([]Stage{
		Match{Selector: `{a="c"}`, Action: "keep", Stages: []Stage{Decolorize{}}},
		Match{Selector: `{a="b"}`, Action: "keep", Stages: []Stage{StructuredMetadata{Values: map[string]string{"a": ""}}, extractJSON("t"), Timestamp{Source: "t", Format: "RFC3339", OnFailure: "skip", OnDuplicate: "keep"}}},
	}, `
{a="b"} {"t":"2026-07-01T12:00:00Z"}
  1 stage.match: the line does not match
  2 stage.match: no change
  2.1 stage.structured_metadata: +metadata {a="b"} -a
  2.2 stage.json: t="2026-07-01T12:00:00Z"
  2.3 stage.timestamp: time: 2026-07-01T12:00:00Z
=> {} {"t":"2026-07-01T12:00:00Z"}`, `{"t":"2026-07-01T12:00:00Z"}`)
	f([]Stage{Multiline{Firstline: "^S", MaxWaitTime: time.Second}, EventLogMessage{Source: "a"}}, `
{a="b"} S1
  1 stage.multiline: waits for more lines
{a="b"} c
  1 stage.multiline: waits for more lines
{a="b"} S2
  1 stage.multiline: waits for more lines
    passes on {a="b"} S1\nc
{a="b"} S1\nc
  2 stage.eventlogmessage: no change
=> unchanged
{a="b"} S2
  2 stage.eventlogmessage: no change
=> unchanged`, "S1", "c", "S2")
	f([]Stage{SplitJSON{}}, `
{a="b"} [1,2]
  1 stage.split_json: a line for each element
    passes on {a="b"} 1
    passes on {a="b"} 2
{a="b"} 1
=> unchanged
{a="b"} 2
=> unchanged
{a="b"} []
  1 stage.split_json: dropped (split_json_empty): the list is empty`, "[1,2]", "[]")
}

// Text of a line cannot look like the row of a stage.
func TestTraceEscapesLineText(t *testing.T) {
	p, _, w := newWatchedPipeline(t, 1, extractJSON("m"), Output{Source: "m"})
	appendAll(t, p, newEntries(streamOf("a", "b\n  9 stage.drop: dropped"), `{"m":"x\n  9 stage.drop: \"dropped\"\u001b[31m"}`))
	got, _ := w.Take()
	if len(got) != 1 || strings.Count(got[0], "\n") != 3 || strings.Contains(got[0], "\n  9") || strings.Contains(got[0], "\x1b") {
		t.Errorf("got trace %q", got)
	}
}

// Live debugging changes neither the lines nor the state of stages.
func TestTracingPreservesResults(t *testing.T) {
	run := func(watch func(i int, feed *live.Feed)) (string, string) {
		r := &recorder{}
		feed := &live.Feed{}
		registry := prometheus.NewRegistry()
		stages := append([]Stage{Limit{Rate: 1e-9, Burst: 60, Drop: true}, Limit{Rate: 1e-9, Burst: 9, Drop: true, ByLabelName: "filename"}}, allStages()...)
		p, err := New(Config{Stages: stages, Next: r, Live: feed, Registry: registry})
		if err != nil {
			t.Fatal(err)
		}
		files := []*fakeFile{newFakeFile("x"), newFakeFile("y"), newFakeFile("z")}
		for i := range 60 {
			watch(i, feed)
			appendAll(t, p, files[i%3].read(
				fmt.Sprintf(`2026-07-01T12:00:0%dZ stdout %c {"x":"a=%d","level":"info","time":"2026-07-01T12:00:00Z"}`, i%10, "PFF"[i%7%3], i),
				fmt.Sprintf("x%d=1 y=2 z", i)))
		}
		p.flushBlocks(t.Context(), func(*block) bool { return true })
		var lines []string
		for _, e := range r.got {
			lines = append(lines, fmt.Sprint(e.Time, formatEntry(e)))
		}
		slices.Sort(lines) // the final flush is in map order
		return strings.Join(lines, "\n"), gatherText(t, registry)
	}
	lines, metrics := run(func(int, *live.Feed) {})
	var w *live.Watcher
	watchedLines, watchedMetrics := run(func(i int, feed *live.Feed) {
		switch i % 5 {
		case 2:
			w = feed.Watch(0.5)
		case 4:
			w.Close()
		}
	})
	if lines != watchedLines || lines == "" {
		t.Errorf("unwatched\n%s\nwatched\n%s", lines, watchedLines)
	}
	if metrics != watchedMetrics {
		t.Errorf("unwatched\n%s\nwatched\n%s", metrics, watchedMetrics)
	}
}
