package relabel_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	promrelabel "github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/metrics/relabel"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// compiledRule returns a rule with the defaults of the language.
func compiledRule(action promrelabel.Action, source, regex, target, replacement string) *promrelabel.Config {
	c := promrelabel.DefaultRelabelConfig
	c.Action = action
	c.TargetLabel = target
	c.Replacement = replacement
	c.Regex = promrelabel.MustNewRegexp(regex)
	c.NameValidationScheme = model.UTF8Validation
	if source != "" {
		c.SourceLabels = model.LabelNames{model.LabelName(source)}
	}
	return &c
}

func TestRulesAreASink(t *testing.T) {
	sinktest.TestSink(t, func(*testing.T) sinktest.Fixture {
		next := sinktest.NewRecorder()
		r := relabel.New(relabel.Config{Next: next})
		return sinktest.Fixture{Sink: r, Change: next.Change, Received: next.Points}
	})
}

// The contract also holds when the rules change.
func TestRulesThatChangeAreASink(t *testing.T) {
	sinktest.TestSink(t, func(*testing.T) sinktest.Fixture {
		next := sinktest.NewRecorder()
		r := relabel.New(relabel.Config{Next: next})
		other := false
		change := func() {
			cfg := relabel.Config{Next: next}
			other = !other
			if other {
				cfg.Rules = []*promrelabel.Config{compiledRule(promrelabel.Drop, "job", "never", "", "")}
			}
			r.Update(cfg)
		}
		return sinktest.Fixture{Sink: r, Change: change, Received: next.Points}
	})
}

// A saver counts the copies that it has.
type saver struct {
	telemetry.Sink
	copies int
}

func (s *saver) SaveCopy(*telemetry.Batch) func() {
	s.copies++
	return func() { s.copies-- }
}

func TestCopiesAreSavedByTheNextSink(t *testing.T) {
	next := &saver{Sink: sinktest.NewRecorder()}
	discard := telemetry.SaveCopy(relabel.New(relabel.Config{Next: next}), &telemetry.Batch{})
	saved := next.copies
	discard()
	if saved != 1 || next.copies != 0 {
		t.Errorf("the next sink had %d copies, and has %d after the discard; want 1 and 0", saved, next.copies)
	}
}

func TestResolveReturnsHandleOfNextSink(t *testing.T) {
	next := sinktest.NewRecorder()
	r := relabel.New(relabel.Config{
		Next:  next,
		Rules: []*promrelabel.Config{compiledRule(promrelabel.Replace, "a", "(.*)", "b", "x$1")},
	})
	h := r.Resolve(labels.FromStrings("a", "1"), nil)
	if want := next.Resolve(labels.FromStrings("a", "1", "b", "x1"), nil); h != want {
		t.Errorf("handle %x; want that of the next sink, %x", h, want)
	}
}

func TestRulesDrop(t *testing.T) {
	next := sinktest.NewRecorder()
	f := func(rules []*promrelabel.Config) {
		t.Helper()
		r := relabel.New(relabel.Config{Next: next, Rules: rules})
		if h := r.Resolve(labels.FromStrings("a", "1"), nil); h != telemetry.Dropped {
			t.Errorf("handle %x; want Dropped", h)
		}
	}
	f([]*promrelabel.Config{compiledRule(promrelabel.Drop, "a", "1", "", "")})
	f([]*promrelabel.Config{compiledRule(promrelabel.Keep, "a", "2", "", "")})
	f([]*promrelabel.Config{compiledRule(promrelabel.LabelDrop, "", "a", "", "")}) // no label is left
	if len(next.Held()) != 0 {
		t.Errorf("the next sink holds %v", next.Held())
	}
}

// An Update with the same configuration must not make callers resolve again.
func TestEpochChangesOnlyWithTheRules(t *testing.T) {
	next := sinktest.NewRecorder()
	drop := func() []*promrelabel.Config {
		return []*promrelabel.Config{compiledRule(promrelabel.Drop, "a", "1", "", "")}
	}
	r := relabel.New(relabel.Config{Next: next, Rules: drop()})
	before := r.Epoch()
	r.Update(relabel.Config{Next: next, Rules: drop()})
	if r.Epoch() != before {
		t.Error("the epoch changed with equal rules")
	}
	r.Update(relabel.Config{Next: next})
	if r.Epoch() == before {
		t.Error("the epoch did not change with the rules")
	}
	before = r.Epoch()
	r.Update(relabel.Config{Next: sinktest.NewRecorder()})
	if r.Epoch() == before {
		t.Error("the epoch did not change with the next sink")
	}
	before = r.Epoch()
	next.Change()
	if r.Epoch() != before {
		t.Error("the epoch changed with the previous next sink")
	}
}

// Handles from a previous next sink are appended to and released in that sink.
func TestOldHandlesGoToTheirSink(t *testing.T) {
	old, current := sinktest.NewRecorder(), sinktest.NewRecorder()
	r := relabel.New(relabel.Config{Next: old})
	lset := labels.FromStrings("a", "1")
	h := r.Resolve(lset, nil)
	r.Update(relabel.Config{Next: current})
	k := r.Resolve(lset, nil)
	err := r.Append(&telemetry.Batch{
		Epoch:   r.Epoch(),
		Samples: []telemetry.Sample{{Handle: h, T: 1}, {Handle: k, T: 2}},
	})
	if err != nil {
		t.Fatal(err)
	}
	times := func(s *sinktest.Recorder) (list []int64) {
		for _, p := range s.Points() {
			list = append(list, p.T)
		}
		return list
	}
	if diff := cmp.Diff([][]int64{{1}, {2}}, [][]int64{times(old), times(current)}); diff != "" {
		t.Errorf("samples at the old and the new sink (-want +got):\n%s", diff)
	}
	r.Release([]telemetry.Handle{h, k})
	if n := len(old.Held()) + len(current.Held()); n != 0 {
		t.Errorf("%d series are still held", n)
	}
}

// A reload that empties forward_to leaves only handles of the previous sink.
func TestOldHandlesGoToTheirSinkWithoutNewOnes(t *testing.T) {
	old := sinktest.NewRecorder()
	r := relabel.New(relabel.Config{Next: old})
	h := r.Resolve(labels.FromStrings("a", "1"), nil)
	r.Update(relabel.Config{})
	err := r.Append(&telemetry.Batch{Epoch: r.Epoch(), Samples: []telemetry.Sample{{Handle: h, T: 1}}})
	if err != nil || len(old.Points()) != 1 {
		t.Errorf("got %v and the samples %v; want one sample", err, old.Points())
	}
}

// Handles have the same ID with and without the rules in the middle.
func TestInsertedAndRemovedRulesDoubleNoSampleAndLeakNoHold(t *testing.T) {
	last := sinktest.NewRecorder()
	middle := relabel.New(relabel.Config{Next: last})
	r := relabel.New(relabel.Config{})
	var held []telemetry.Handle
	for i, next := range []telemetry.Sink{middle, last, middle, last} {
		r.Update(relabel.Config{Next: next})
		h := r.Resolve(labels.FromStrings("a", "1"), nil)
		err := r.Append(&telemetry.Batch{Epoch: r.Epoch(), Samples: []telemetry.Sample{{Handle: h, T: int64(i)}}})
		if err != nil || len(last.Points()) != i+1 {
			t.Fatalf("after %d batches: got %v and the samples %v", i+1, err, last.Points())
		}
		r.Release(held)
		held = []telemetry.Handle{h}
	}
	r.Release(held)
	if len(last.Held()) != 0 {
		t.Errorf("%v are still held", last.Held())
	}
}

// Each reload connects three Rules and two final sinks anew, also in the reverse order. A sample
// with an old handle must reach every sink that has its series, and nothing may circulate or leak.
func TestOldHandlesArriveAfterAnyRewiring(t *testing.T) {
	for seed := range uint64(500) {
		rnd, withFanouts := rand.New(rand.NewPCG(seed, 0)), seed%2 == 1
		ends := []*sinktest.Recorder{sinktest.NewRecorder(), sinktest.NewRecorder()}
		head := relabel.New(relabel.Config{})
		inner := []*relabel.Rules{relabel.New(relabel.Config{}), relabel.New(relabel.Config{}), relabel.New(relabel.Config{})}
		rewire := func() {
			rnd.Shuffle(len(inner), func(i, j int) { inner[i], inner[j] = inner[j], inner[i] })
			sinks := []telemetry.Sink{ends[0], ends[1]}
			for _, r := range append(inner, head) {
				next := sinks[rnd.IntN(len(sinks))]
				if withFanouts && rnd.IntN(3) == 0 {
					next = telemetry.Fanout([]telemetry.Sink{next, sinktest.NewRecorder()})
				}
				r.Update(relabel.Config{Next: next})
				sinks = append(sinks, r)
			}
		}
		rewire()
		held := []telemetry.Handle{head.Resolve(labels.FromStrings("a", "old"), nil)}
		rewire()
		if rnd.IntN(2) == 0 {
			held = append(held, head.Resolve(labels.FromStrings("a", "new"), nil))
		}
		b := telemetry.Batch{Epoch: head.Epoch()}
		for _, h := range held {
			b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: 1})
		}
		err := head.Append(&b)
		if got := slices.Concat(ends[0].Points(), ends[1].Points()); err != nil || len(got) != len(held) {
			t.Errorf("seed %d: got %v and the samples %v; want %d", seed, err, got, len(held))
		}
		head.Release(held)
		if len(ends[0].Held())+len(ends[1].Held()) > 0 {
			t.Errorf("seed %d: %v and %v are still held", seed, ends[0].Held(), ends[1].Held())
		}
	}
}

func TestWithoutNextSinkEverythingIsDropped(t *testing.T) {
	r := relabel.New(relabel.Config{})
	if h := r.Resolve(labels.FromStrings("a", "1"), nil); h != telemetry.Dropped {
		t.Errorf("handle %x; want Dropped", h)
	}
}

func TestMetricsCountSamplesAndSeries(t *testing.T) {
	registry := prometheus.NewRegistry()
	r := relabel.New(relabel.Config{
		Next:     sinktest.NewRecorder(),
		Registry: registry,
		Rules:    []*promrelabel.Config{compiledRule(promrelabel.Drop, "a", "2", "", "")},
	})
	h := r.Resolve(labels.FromStrings("a", "1"), nil)
	r.Resolve(labels.FromStrings("a", "2"), nil)
	for range 3 {
		if err := r.Append(&telemetry.Batch{Epoch: r.Epoch(), Samples: []telemetry.Sample{{Handle: h}}}); err != nil {
			t.Fatal(err)
		}
	}
	f := func(name string, want float64) {
		t.Helper()
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		found := false
		for _, m := range families {
			if m.GetName() == name {
				found = true
				v := m.GetMetric()[0].GetCounter().GetValue() + m.GetMetric()[0].GetGauge().GetValue()
				if v != want {
					t.Errorf("%s is %v; want %v", name, v, want)
				}
			}
		}
		if !found {
			t.Errorf("%s is not there", name)
		}
	}
	f("prometheus_relabel_metrics_processed", 4)
	f("prometheus_relabel_metrics_written", 3)
	f("prometheus_relabel_cache_hits", 3)
	f("prometheus_relabel_cache_misses", 2)
	f("prometheus_relabel_cache_size", 1)
	f("prometheus_forwarded_samples_total", 3)
}

// BenchmarkAppend shows that there is no cost per sample.
func BenchmarkAppend(b *testing.B) {
	r := relabel.New(relabel.Config{})
	batch := telemetry.Batch{Epoch: r.Epoch(), Samples: make([]telemetry.Sample, 1000)}
	b.ReportAllocs()
	for b.Loop() {
		if err := r.Append(&batch); err != nil {
			b.Fatal(err)
		}
	}
}
