package aggregate

import (
	"context"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/metrics/aggregate/sharding"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

func TestSeriesWithoutARulePassUnchanged(t *testing.T) {
	sinktest.TestSink(t, func(*testing.T) sinktest.Fixture {
		out := sinktest.NewRecorder()
		rules := []aggregation.Rule{newRule("other", aggregation.Sum)}
		a := New(Config{}, Settings{Rules: rules, Interval: time.Minute, Next: out})
		return sinktest.Fixture{Sink: a, Change: out.Change, Received: out.Points}
	})
}

// addEach adds one value in each interval.
func (f *fleet) addEach(n *testNode, series string, values ...float64) {
	for _, v := range values {
		f.add(n, series, v)
		f.wait(testInterval)
	}
}

func TestCountsAreExactThroughARollingRestart(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		names := []string{"a", "b", "c"}
		f.serve(names...)
		for _, name := range names {
			f.start(name)
		}
		f.wait(2*testInterval + time.Second)

		const metrics = 30
		round := 0
		addRound := func(n *testNode) {
			for i := range metrics {
				f.add(n, fmt.Sprintf("m%d_total/x", i), float64(10*round))
			}
			round++
		}
		for i, name := range names {
			addRound(f.nodes[name])
			f.serve(names[(i+1)%3], names[(i+2)%3])
			f.nodes[name].stop()
			f.wait(testInterval)

			addRound(f.start(name))
			f.serve(names...)
			f.wait(testInterval)
		}

		for i := range metrics {
			f.check(fmt.Sprintf("m%d_total", i), "run: 0 10 20 30 40 50")
		}
	})
}

// A slowSink never confirms a delivery.
type slowSink struct{ *sinktest.Recorder }

func (slowSink) Delivered(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestAHandoverWaitsForTheOrderOfTheOutput(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		a := f.startAlone()
		settings := f.settings(f.rules...)
		settings.Next = slowSink{f.out}
		a.Update(settings)
		f.addEach(a, "c_total/x", 0)
		f.add(a, "c_total/x", 5)

		b := f.start("b")
		f.serve("b")
		f.wait(sharding.OrderTimeout - time.Second)
		if running := b.Status().Running; running > 0 {
			t.Errorf("%d shards have moved before their output is ordered", running)
		}

		a.stop()
		f.wait(testInterval)
		f.check("c_total", "run: 0 5")
	})
}

func TestAStateLargerThanARequestIsHandedOver(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		a := f.startAlone()
		const pods = 100_000
		addAll := func(n *testNode, v float64) {
			for i := range pods {
				f.add(n, fmt.Sprint("c_total/", i), v)
			}
			f.wait(testInterval)
		}
		addAll(a, 0)

		b := f.start("b")
		f.serve("b")
		a.stop()
		addAll(b, 1)
		f.check("c_total", "run: 0 100000")
	})
}

func TestARestartWithoutAHandoverStartsARunFromTheSavedBaselines(t *testing.T) {
	f := func(edit func([]byte) []byte, downtime time.Duration, want string) {
		t.Helper()
		runFleet(t, func(t *testing.T, f *fleet) {
			a := f.startAlone()
			f.addEach(a, "c_total/x", 1000, 1001)
			f.add(a, "c_total/x", 1003)
			a.stop()
			f.removeHandover("a")

			file, err := atomicfile.Read(f.disks["a"], "/data/state")
			if err == nil {
				err = atomicfile.Write(f.disks["a"], "/data/state", edit(file))
			}
			if err != nil {
				t.Fatal(err)
			}

			f.wait(downtime)
			f.addEach(f.start("a"), "c_total/x", 1100, 1100, 1100)
			f.check("c_total", want)
		})
	}

	keep := func(b []byte) []byte { return b }
	f(keep, time.Second, "run: 0 1 stale; run: 0 99")
	f(keep, 3*time.Minute, "run: 0 1 stale; run: 0 99")
	f(keep, time.Hour, "run: 0; run: 0 1")
	f(func(b []byte) []byte { return b[:len(b)-1] }, time.Second, "run: 0; run: 0 1")
}

func TestRawSeriesPassOnlyWhileANodeLacksTheComponent(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		a := f.startAlone()
		f.addEach(a, "c_total/x", 0, 1)

		f.lacking["old"] = true
		f.serve("a", "old")
		f.addEach(a, "c_total/x", 2, 100)
		f.serve("a")
		f.addEach(a, "c_total/x", 200, 300, 301, 301)

		got := f.formatSeries("c_total")
		if got != "run: 0 1; run: 0 1; x: 2 100 200 300 stale" {
			t.Errorf("got %q; want the raw values 2 to 300, and a run without their increase", got)
		}

		f.serve("a", "silent")
		f.addEach(a, "d_total/x", 1)
		if got := f.formatSeries("d_total"); strings.Contains(got, "x:") {
			t.Errorf("raw series pass beside a silent node: %s", got)
		}
	})
}

func TestReloadsEndRawSeriesAndOutputs(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		a := f.startAlone()
		a.Update(f.settings())
		f.addEach(a, "g/x", 1)
		a.Update(f.settings(newRule("g", aggregation.Max)))
		f.addEach(a, "g/x", 2, 3)
		a.Update(f.settings())
		f.addEach(a, "g/x", 4)
		f.check("g", "aggregated: 3 stale; x: 1 2 3 stale 4")
	})
}

func TestARemovedComponentWritesItsLastIncreases(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		a := f.startAlone()
		f.addEach(a, "c_total/x", 0, 5, math.NaN(), 2)
		f.add(a, "c_total/x", 3)
		a.isShutdown.Store(false)
		a.stop()

		f.check("c_total", "run: 0 5 7 8 stale")
		if held := f.out.Held(); len(held) > 0 {
			t.Errorf("still held: %v", held)
		}
	})
}

func TestAPreviewPassesItsInputs(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.rules[1].Preview = true
		f.addEach(f.startAlone(), "c_total/x", 0, 5, stale)
		f.check("c_total", "x: 0 5 stale")
		f.check("c_total:aggregated", "run: 0 5 stale")
	})
}

func TestOnlyCounterHistogramsAreTakenByName(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		a := f.startAlone()
		add := func(series string, h histogram.FloatHistogram, buckets ...float64) {
			h.PositiveSpans = []histogram.Span{{Length: uint32(len(buckets))}}
			h.PositiveBuckets = buckets
			for _, count := range buckets {
				h.Count += count
			}
			handle := a.resolve(series)
			f.appendBatch(a, telemetry.Batch{
				Histograms: []telemetry.HistogramSample{{Handle: handle, T: time.Now().UnixMilli(), FH: &h}},
				Exemplars:  []telemetry.ExemplarSample{{Handle: handle, Exemplar: exemplar.Exemplar{Labels: labels.FromStrings("a", "b")}}},
			})
		}

		for _, v := range []float64{0, 2} {
			add("native/x", histogram.FloatHistogram{}, v, v)
			add("native/y", histogram.FloatHistogram{Sum: math.NaN()}, v)
			add("custom/x", histogram.FloatHistogram{Schema: histogram.CustomBucketsSchema, CustomValues: []float64{1}}, v, v)
			add("custom/y", histogram.FloatHistogram{Schema: histogram.CustomBucketsSchema, CustomValues: []float64{2}}, 2*v)
			add("size_count/x", histogram.FloatHistogram{CounterResetHint: histogram.GaugeType}, v)
			f.addEach(a, "temperature/x", v)
		}
		f.add(a, "temperature/x", stale)
		f.addEach(a, "native/x", stale)
		f.addEach(a, "native/y", stale)

		f.check("native", "run: [] [4 2] stale")
		f.check("custom", "run: [] [2 2]; run: [] [4]")
		f.check("size_count", "x: [0] exemplar [2] exemplar")
		f.check("temperature", "x: 0 2 stale")
	})
}

func TestIrregularInputsAreProblems(t *testing.T) {
	f := func(age time.Duration, values []float64, want accounting.Kind) {
		t.Helper()
		runFleet(t, func(t *testing.T, f *fleet) {
			a := f.startAlone()
			var b telemetry.Batch
			for i, v := range values {
				at := time.Now().Add(-age).UnixMilli() + int64(i)
				b.Samples = append(b.Samples, telemetry.Sample{Handle: a.resolve("c_total/x"), T: at, V: v})
			}
			f.appendBatch(a, b)
			f.wait(testInterval)

			var got accounting.Kind
			for _, finding := range a.cfg.Flow.Ledger().Diagnose("a", time.Now()) {
				got += finding.Kind
			}
			if got != want {
				t.Errorf("%v with the age %s cause %q; want %q", values, age, got, want)
			}
		})
	}

	f(0, []float64{5, 1, 2}, "")
	f(time.Minute, []float64{1, 2}, accounting.IsLate)
	f(time.Hour, []float64{1, 2}, accounting.IsLate)
	f(-time.Hour, []float64{1}, accounting.IsLate)
	f(0, []float64{9, 1, 9, 1, 9, 1, 9, 1, 9, 1, 9, 1}, accounting.Resets)
}

func TestATrialWritesItsResultsWhenItEnds(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		a := New(Config{IsTrial: true}, f.settings(f.rules...))
		n := &testNode{Aggregator: a, handles: map[string]telemetry.Handle{}}
		for _, v := range []float64{5, 7, 2} {
			f.add(n, "c_total/x", v)
			f.add(n, "g/x", v)
		}

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		a.Run(ctx)
		f.check("c_total", "aggregated: 9")
		f.check("g", "aggregated: 2")
	})
}
