package process

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/telemetry/live"
)

func TestTraceExplainsMisses(t *testing.T) {
	f := func(stage Stage, line, want string) {
		t.Helper()
		p, _, w := newWatchedPipeline(t, 1, stage, asLabels("n"))
		appendAll(t, p, newEntries(streamOf("a", "b"), line))

		got, _ := w.Take()
		if !strings.Contains(got[0], want+"\n  2 stage.labels: value n is missing\n") {
			t.Errorf("got trace\n%s\nwant %s", got[0], want)
		}
	}

	const miss = "does not match; the longest prefix that does is "
	f(Regex{Expression: `id=(?P<n>\d+)`}, "id=x", miss+"`id=`, before \"x\"")
	f(Replace{Expression: `id=(?P<n>\d+)`}, "id=x", miss+"`id=`, before \"x\"")
	f(Pattern{Pattern: "<m> <_> - <n>"}, "GET / 200", miss+"`<m> <_>`, before \"/ 200\"; m=\"GET\"")
	f(Logfmt{Mapping: map[string]string{"n": "id"}}, "a=1", "does not match; the text has no field id")
	f(Regex{Expression: `(?P<n>.)`, Source: "s"}, "x", "1 stage.regex: value s is missing")
	f(Regex{Expression: `(\w+)`}, "x", "1 stage.regex: matches, but has no named group")
	f(Regex{Expression: `id=(\d+)`}, "id=x", miss+"`id=`, before \"x\"")
	f(Drop{Expression: `id=\d`}, "id=x", miss+"`id=`, before \"x\"")
	f(Drop{Expression: `b;c`, Source: "a,a", Separator: ";"}, "x", miss+"`b;`, before \"b\"")
	f(Drop{Expression: `id=\d`, LongerThan: 9}, "id=1", "1 stage.drop: no change")
	f(extractJSON("n"), "x", "error: the text is not a JSON object")
}

// The counts are the same with a prefilter, and during live debugging.
func TestStagesCountMisses(t *testing.T) {
	stages := []Stage{
		Regex{Expression: `alpha(?P<n>.)`}, Regex{Expression: `beta(?P<n>.)`},
		Regex{Expression: `gamma(?P<n>.)`}, Regex{Expression: `delta(?P<n>.)`},
		Logfmt{Mapping: map[string]string{"n": "beta", "unread": "alpha"}}, asLabels("n"),
	}
	for _, isWatched := range []bool{false, true} {
		feed := &live.Feed{}
		if isWatched {
			defer feed.Watch(1).Close()
		}
		registry := prometheus.NewRegistry()
		p, err := New(Config{Stages: stages, Live: feed, Registry: registry})
		if err != nil {
			t.Fatal(err)
		}

		appendAll(t, p, newEntries(streamOf("a", "b"), "alpha=1", "alpha=2", "beta=1", "none"))

		got := gatherText(t, registry)
		for i, misses := range []int{2, 3, 4, 4, 3} {
			want := fmt.Sprintf(`missed_lines_total{stage="%d",type=%q} %d`, i+1, Name(stages[i]), misses)
			if !strings.Contains(got, want) {
				t.Errorf("watched: %v; want %s in\n%s", isWatched, want, got)
			}
		}
	}
}
