package process

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/logs"
)

// Stages that share a prefilter give the same result as without it.
func TestPrefilterPreservesResults(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	words := []string{"debug", "error", "healthz", "panic", "timeout", "trace", "GET /"}
	word := func() string { return words[r.IntN(len(words))] }
	stage := func() Stage {
		switch r.IntN(7) {
		case 0:
			return Match{Selector: fmt.Sprintf(`{a="b"} |= %q`, word()), Action: "keep", Stages: []Stage{
				Replace{Expression: "(" + word() + ")", Replace: word()}, Drop{Expression: word() + "$"}, Drop{Expression: word() + word()},
				Drop{Expression: word() + "  "}, StaticLabels{Values: map[string]string{"l" + strings.Trim(word(), " /"): "x"}},
			}}
		case 1:
			return Match{Selector: fmt.Sprintf(`{a="b"} |= %q |~ %q`, word(), word()), Action: "drop"}
		case 2:
			return Replace{Expression: "(" + word() + ")", Replace: word()}
		case 3:
			return Regex{Expression: "(?P<" + strings.Trim(word(), " /") + ">" + word() + ".)", Labels: true}
		case 4:
			return Drop{Expression: "^" + word(), LongerThan: 20}
		}
		return Drop{Expression: word() + " (" + word() + "|" + word() + ")"}
	}
	screened := 0
	for range 300 {
		var stages []Stage
		for range 4 + r.IntN(10) {
			stages = append(stages, stage())
		}
		var lines []string
		for range 20 {
			var b strings.Builder
			for range r.IntN(8) {
				b.WriteString(word() + " ")
			}
			lines = append(lines, b.String())
		}
		p, got := newPipeline(t, stages...)
		for _, s := range p.state.Load().prog.steps {
			if s.screen != nil {
				screened++
			}
		}
		alone, want := newPipeline(t, stages...)
		for i := range alone.state.Load().prog.steps {
			alone.state.Load().prog.steps[i].prefilter = prefilter{}
		}
		for _, sink := range []logs.Sink{p, alone} {
			if err := sink.Append(t.Context(), newEntries(streamOf("a", "b"), lines...)); err != nil {
				t.Fatal(err)
			}
		}
		if got, want := formatEntries(got.got), formatEntries(want.got); got != want {
			t.Fatalf("%+v\ngive  %s\nalone %s", stages, got, want)
		}
	}
	if screened < 1000 {
		t.Errorf("only %d steps have a prefilter", screened)
	}
}
