package process

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/logs"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A recorder is a sink that records its entries.
type recorder struct {
	mu   sync.Mutex
	got  []logs.Entry
	fail error
}

func (r *recorder) Append(_ context.Context, list []logs.Entry) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.fail != nil {
		return r.fail
	}
	for _, e := range list {
		e.Line = bytes.Clone(e.Line)
		r.got = append(r.got, e)
	}
	return nil
}

// lines returns the lines that have arrived, joined by " · ".
func (r *recorder) lines() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []string
	for _, e := range r.got {
		out = append(out, string(e.Line))
	}
	return strings.Join(out, " · ")
}

// baseTime is the timestamp of the first test entry.
const baseTime = 1_782_900_000_000_000_000

// newEntries returns lines of one stream, a second apart.
func newEntries(stream *logs.Stream, lines ...string) (out []logs.Entry) {
	for i, line := range lines {
		out = append(out, logs.Entry{Stream: stream, Line: []byte(line), Time: baseTime + int64(i)*1e9})
	}
	return out
}

func streamOf(pairs ...string) *logs.Stream {
	return &logs.Stream{Labels: labels.FromStrings(pairs...)}
}

// newPipeline returns a pipeline into a recorder.
func newPipeline(t testing.TB, stages ...Stage) (*Pipeline, *recorder) {
	t.Helper()
	r := &recorder{}
	p, err := New(Config{Stages: stages, Next: r, Drain: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	return p, r
}

// runStages sends lines of the stream {a="b"} through stages, flushes the buffer and returns the
// output.
func runStages(t testing.TB, stages []Stage, lines ...string) []logs.Entry {
	t.Helper()
	p, r := newPipeline(t, stages...)
	if err := p.Append(t.Context(), newEntries(streamOf("a", "b"), lines...)); err != nil {
		t.Fatal(err)
	}
	p.flushBlocks(t.Context(), func(*block) bool { return true })
	return r.got
}

// formatEntry returns the labels other than a="b", the line and the metadata. "-a" means that the
// label a was removed.
func formatEntry(e logs.Entry) string {
	b := labels.NewBuilder(e.Stream.Labels)
	if e.Stream.Labels.Get("a") == "b" {
		b.Del("a")
	}
	out := ""
	if !e.Stream.Labels.Has("a") {
		out = "-a "
	}
	if l := b.Labels(); !l.IsEmpty() {
		out += l.String() + " "
	}
	out += string(e.Line)
	if !e.Meta.IsEmpty() {
		out += " meta " + e.Meta.String()
	}
	return out
}

func formatEntries(list []logs.Entry) string {
	var out []string
	for _, e := range list {
		out = append(out, formatEntry(e))
	}
	return strings.Join(out, " · ")
}

// newChecker returns a function that checks the output of stages for given lines.
func newChecker(t *testing.T, stages ...Stage) func(want string, lines ...string) {
	return func(want string, lines ...string) {
		t.Helper()
		if got := formatEntries(runStages(t, stages, lines...)); got != want {
			t.Errorf("%q gives\n%s; want\n%s", lines, got, want)
		}
	}
}

// extractJSON returns a stage that extracts the named fields.
func extractJSON(names ...string) JSON {
	out := JSON{Expressions: map[string]string{}}
	for _, name := range names {
		out.Expressions[name] = ""
	}
	return out
}

// asLabels returns a stage that turns the named values into labels.
func asLabels(names ...string) Labels {
	out := Labels{SourceType: sourceExtracted, Values: map[string]string{}}
	for _, name := range names {
		out.Values[name] = ""
	}
	return out
}

func TestWithoutStagesLinesPass(t *testing.T) {
	newChecker(t)("x · y", "x", "y")
}

func TestSinkErrorIsReturned(t *testing.T) {
	p, r := newPipeline(t, extractJSON("x"), asLabels("x"))
	r.fail = errors.New("full")
	if err := p.Append(t.Context(), newEntries(streamOf("a", "b"), "x")); !errors.Is(err, r.fail) {
		t.Errorf("got %v", err)
	}
}
