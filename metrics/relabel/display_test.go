package relabel_test

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/prometheus/model/labels"
	promrelabel "github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/metrics/relabel"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// A source appends a sample of each of its series, as scrapes do.
type source struct {
	sink     telemetry.Sink
	series   []labels.Labels
	epoch    telemetry.Epoch
	handles  []telemetry.Handle
	resolves int // how often it had to resolve
}

func (s *source) appendSamples() error {
	for range 5 {
		b := telemetry.Batch{Epoch: s.epoch}
		for _, h := range s.handles {
			if h != telemetry.Dropped {
				b.Samples = append(b.Samples, telemetry.Sample{Handle: h})
			}
		}
		err := s.sink.Append(&b)
		if !errors.Is(err, telemetry.ErrEpoch) {
			return err
		}
		old := s.handles
		s.epoch, s.handles = s.sink.Epoch(), nil
		for _, lset := range s.series {
			s.handles = append(s.handles, s.sink.Resolve(lset, nil))
		}
		s.sink.Release(old)
		s.resolves++
	}
	return errors.New("the rules keep changing")
}

// A liveFixture is a source that appends to rules with a live feed.
type liveFixture struct {
	*source
	feed *live.Feed
	next *sinktest.Recorder
}

func newLiveFixture() liveFixture {
	f := liveFixture{feed: new(live.Feed), next: sinktest.NewRecorder()}
	rules := relabel.New(relabel.Config{
		Next: f.next, Live: f.feed,
		Rules: []*promrelabel.Config{
			compiledRule(promrelabel.Drop, "a", "2", "", ""),
			compiledRule(promrelabel.Replace, "a", "(.*)", "b", "x$1"),
		},
	})
	f.source = &source{sink: rules, series: []labels.Labels{labels.FromStrings("a", "1"), labels.FromStrings("a", "2")}}
	return f
}

// Series that were resolved before the watch started are shown too. A dropped series is shown when
// it is resolved.
func TestWatchersSeeBeforeAndAfter(t *testing.T) {
	s := newLiveFixture()
	appendAndCheck := func(w *live.Watcher, want ...string) {
		t.Helper()
		if err := s.appendSamples(); err != nil {
			t.Fatal(err)
		}
		got, _ := w.Take()
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
	}
	if err := s.appendSamples(); err != nil || s.resolves != 1 {
		t.Fatal(err, s.resolves)
	}
	const kept, dropped = `{a="1"} => {a="1", b="x1"}`, `{a="2"} => dropped`
	for round := range 2 {
		w := s.feed.Watch(1)
		appendAndCheck(w, dropped, kept)
		appendAndCheck(w, kept)
		s.series = append(s.series, labels.FromStrings("a", "3"))
		s.handles = append(s.handles, s.sink.Resolve(s.series[len(s.series)-1], nil))
		appendAndCheck(w, kept, `{a="3"} => {a="3", b="x3"}`)
		w.Close()
		appendAndCheck(w)
		if s.resolves != 2+round {
			t.Errorf("resolved %d times", s.resolves)
		}
		s.sink.Release(s.handles[2:])
		s.series, s.handles = s.series[:2], s.handles[:2]
	}
	if n := len(s.next.Held()); n != 1 {
		t.Errorf("the next sink holds %d series", n)
	}
}

// Samples are counted even without a watcher.
func TestFlowCountsForwardedSamples(t *testing.T) {
	var flow live.Flow
	next := sinktest.NewRecorder()
	s := &source{sink: relabel.New(relabel.Config{Next: next, Flow: &flow}), series: []labels.Labels{labels.FromStrings("a", "1")}}
	for range 3 {
		if err := s.appendSamples(); err != nil {
			t.Fatal(err)
		}
	}
	if flow.Count() != 3 {
		t.Errorf("counted %d", flow.Count())
	}
}

// No sample is lost while watchers are opened and closed concurrently.
func TestWatchersCauseNoSampleLoss(t *testing.T) {
	s := newLiveFixture()
	const sources, rounds = 4, 200
	var wg sync.WaitGroup
	wg.Go(func() {
		for range rounds {
			w := s.feed.Watch(1)
			w.Take()
			w.Close()
		}
	})
	for i := range sources {
		src := &source{sink: s.sink, series: []labels.Labels{labels.FromStrings("a", fmt.Sprint("s", i))}}
		wg.Go(func() {
			for range rounds {
				if err := src.appendSamples(); err != nil {
					t.Error(err)
				}
			}
			src.sink.Release(src.handles)
		})
	}
	wg.Wait()
	points := s.next.Points()
	if len(points) != sources*rounds {
		t.Errorf("%d samples arrived; want %d", len(points), sources*rounds)
	}
	if slices.ContainsFunc(points, func(p sinktest.Point) bool { return p.Series == "" }) {
		t.Error("a sample without a series")
	}
	if n := len(s.next.Held()); n != 0 {
		t.Errorf("the next sink holds %d series", n)
	}
}
