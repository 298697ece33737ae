// Package sourcetest records the lines of a logsource.Source for tests.
package sourcetest

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A Sink records lines. It is safe for concurrent use.
type Sink struct {
	Fails atomic.Bool // Append returns an error

	mu      sync.Mutex
	entries []logs.Entry
}

// NewSource returns a Source whose route leads to a new Sink. Its rules turn each label __NAME into NAME.
func NewSource(flow *live.Flow) (*logsource.Source, *Sink) {
	rule := relabel.DefaultRelabelConfig
	rule.Action = relabel.LabelMap
	rule.Regex = relabel.MustNewRegexp("__(.*[^_])")

	sink := &Sink{}
	source := logsource.NewSource(logsource.Config{Flow: flow})
	source.SetRoute(logsource.Route{Next: sink, Rules: []*relabel.Config{&rule}, IncomingTime: true})
	return source, sink
}

// Append implements logs.Sink.
func (s *Sink) Append(_ context.Context, entries []logs.Entry) error {
	if s.Fails.Load() {
		return errors.New("the disk is full")
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range entries {
		e.Line = bytes.Clone(e.Line)
		s.entries = append(s.entries, e)
	}
	return nil
}

// Entries returns the recorded entries.
func (s *Sink) Entries() []logs.Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.entries)
}

// Lines returns the texts of the recorded entries.
func (s *Sink) Lines() (lines []string) {
	for _, e := range s.Entries() {
		lines = append(lines, string(e.Line))
	}
	return lines
}

// CheckLines fails the test unless exactly these lines were recorded.
func (s *Sink) CheckLines(t testing.TB, want ...string) {
	t.Helper()
	if got := s.Lines(); !slices.Equal(got, want) {
		t.Fatalf("got the lines\n%q\nwant\n%q", got, want)
	}
}
