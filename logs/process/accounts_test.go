package process

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A countingSink counts lines, or rejects them.
type countingSink struct {
	lines int64
	err   error
}

func (s *countingSink) Append(_ context.Context, list []logs.Entry) error {
	if s.err == nil {
		s.lines += int64(len(list))
	}
	return s.err
}

func drawStages(r *rand.Rand, depth int) (list []Stage) {
	for range 1 + r.IntN(6) {
		word := string(rune('a' + r.IntN(4)))
		choices := []Stage{Drop{Expression: word + "x"}, Drop{Expression: "rare" + word}, SplitJSON{}, Multiline{Firstline: word, MaxLines: 3, MaxWaitTime: time.Hour}}
		if depth < 2 {
			choices = append(choices, Match{Selector: `{job="j"} |= "` + word + `"`, Action: "keep", Stages: drawStages(r, depth+1)})
		}
		list = append(list, choices[r.IntN(len(choices))])
	}
	return list
}

func readBalance(flow *live.Flow) accounting.Balance {
	return flow.Ledger().Report("p", accounting.Query{Component: "p"}, time.Now())
}

// The total agrees with the source and the sink through rejections, reloads and watching.
func TestBalanceAgreesWithSourceAndSink(t *testing.T) {
	texts := []string{"a", "b", "c", "ax", "bx", "dx", `["a","cx","d"]`, "[]"}
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		sink := &countingSink{}
		flow := live.NewFlow()
		feed := &live.Feed{}
		p, err := New(Config{Stages: drawStages(r, 0), Next: sink, Flow: flow, Live: feed, Drain: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		if seed%3 == 0 {
			feed.Watch(0.5)
		}
		stream, sent := streamOf("job", "j"), int64(0)
		for range 30 {
			sink.err = nil
			if r.IntN(5) == 0 {
				sink.err = errors.New("full")
			} else if r.IntN(10) == 0 {
				_ = p.Update(Config{Stages: drawStages(r, 0), Next: sink})
			}
			_ = p.Append(t.Context(), newEntries(stream, texts[r.IntN(len(texts))], texts[r.IntN(len(texts))]))
			sent += 2
		}
		sink.err = nil
		_ = p.drainBuffer(t.Context())
		b := readBalance(flow)
		if c := b.Totals[0].Counts; c.In()-c.Created != sent || c.Forwarded() != sink.lines || c.Held != 0 {
			t.Fatalf("seed %d: %+v for %d lines sent and %d received", seed, c, sent, sink.lines)
		}
		if slices.ContainsFunc(b.Steps, func(a accounting.Account) bool { return a.Counts.Held != 0 || a.Counts.Out < 0 }) {
			t.Fatalf("seed %d: %+v", seed, b.Steps)
		}
	}
}

func TestEachStageHasItsAccount(t *testing.T) {
	flow := live.NewFlow()
	p, err := New(Config{Flow: flow, Stages: []Stage{
		Multiline{Firstline: `^\S`, MaxWaitTime: time.Hour},
		Match{Selector: `{job="j"} |= "ts"`, Action: "keep", Stages: []Stage{extractJSON("ts"), Timestamp{Source: "ts", Format: "Unix", OnFailure: "skip", OnDuplicate: "keep"}}},
		Drop{Expression: "panic"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	appendAll(t, p, newEntries(streamOf("job", "j"), `{"ts":"1"}`, `{"ts":"noon"}`, "panic", " at main", "last"))
	want := map[string]accounting.Counts{
		"stage 1 (multiline)": {Out: 4, Merged: 1, Held: 1}, "stage 2 (match)": {Out: 3}, "stage 2.1 (json)": {Out: 2},
		"stage 2.2 (timestamp)": {Out: 2, Errors: 1}, "stage 3 (drop)": {Out: 2, Dropped: 1},
	}
	steps := readBalance(flow).Steps
	for _, a := range steps {
		if a.Counts != want[a.Step] {
			t.Errorf("%s: got %+v, want %+v", a.Step, a.Counts, want[a.Step])
		}
	}
	if f := steps[3].Last; !strings.Contains(f.Error, `"noon"`) || f.Content != `{"ts":"noon"}` {
		t.Errorf("the last failure is %+v", f)
	}
}
