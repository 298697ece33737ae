package aggregate

import (
	"bytes"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"

	"github.com/divvy-collector/divvy/metrics/receive"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// push adds a value of the given age to c_total and to the native histogram h of a pod.
func (f *fleet) push(n *testNode, pod string, age time.Duration, v float64) {
	at := time.Now().Add(-age).UnixMilli()
	f.appendBatch(n, telemetry.Batch{
		Samples:    []telemetry.Sample{{Handle: n.resolve("c_total/" + pod), T: at, V: v}},
		Histograms: []telemetry.HistogramSample{{Handle: n.resolve("h/" + pod), T: at, FH: newCountHistogram(v)}},
	})
}

// Each of two pods has one event in each interval. One is cut off twice, and catches up through both nodes.
func TestABacklogCountsOnceAndAtItsOwnTime(t *testing.T) {
	f := func(outage time.Duration) {
		runFleet(t, func(t *testing.T, f *fleet) {
			f.serve("a", "b")
			nodes := []*testNode{f.start("a"), f.start("b")}
			f.wait(2*testInterval + time.Second)

			round, sent := 0, 0
			run := func(d time.Duration, speed int) {
				for range d / testInterval {
					f.push(nodes[0], "steady", 0, float64(round))
					for range min(speed, round+1-sent) {
						for range 2 { // a retry
							f.push(nodes[sent%2], "cut", time.Duration(round-sent)*testInterval, float64(1000+sent))
						}
						sent++
					}
					round++
					f.wait(testInterval)
				}
			}
			run(time.Minute, 1)
			run(outage, 0)
			run(time.Minute, math.MaxInt)
			run(3*time.Minute, 0)
			run(7*time.Minute, 5)

			for _, metric := range []string{"c_total", "h"} {
				f.checkIncrease(metric, float64(2*(round-1)))
				for at, v := range f.listIncreases(metric) {
					if v > 2 {
						t.Errorf("after an outage of %s, %s grows by %v at %d; want 2", outage, metric, v, at)
					}
				}
				if got := f.formatSeries(metric); strings.Count(got, "run:") != 2 || strings.Count(got, "stale") != 1 {
					t.Errorf("got %s; want one backfill, which has ended", got)
				}
			}
		})
	}

	f(3 * time.Minute)
	f(8 * time.Minute)
	f(20 * time.Minute)
}

func TestABacklogOfHoursSurvivesARestart(t *testing.T) {
	runFleet(t, func(_ *testing.T, f *fleet) {
		a := f.startAlone()
		for i := range 180 {
			f.push(a, "x", time.Duration(180-i)*time.Minute, float64(i))
			if i%50 == 49 {
				f.wait(3 * testInterval)
				a.stop()
				a = f.start("a")
			}
		}
		f.checkIncrease("c_total", 179)
		f.checkIncrease("h", 179)
	})
}

func TestSlowInputsCount(t *testing.T) {
	for _, gap := range []time.Duration{10 * time.Minute, 70 * time.Minute} {
		runFleet(t, func(_ *testing.T, f *fleet) {
			f.push(f.startAlone(), "x", 0, 1000)
			for _, v := range []float64{1600, 2200} {
				f.wait(gap)
				f.nodes["a"].stop()
				f.push(f.start("a"), "x", 0, v)
			}
			f.checkIncrease("c_total", 1200)
			f.checkIncrease("h", 1200)
		})
	}

	checkHistory(t, "scraped", 1800, func(x *testTarget) {
		for _, page := range []string{"c_total 1000", "c_total 1600", down, "c_total 2800"} {
			x.scrape(page)
			x.wait(10 * time.Minute)
			x.moveTo(x.nodes["a"])
		}
	})
}

func TestSamplesThatNoShardCanUsePass(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		a := f.startAlone()
		f.push(a, "ahead", -time.Hour, 1)
		f.push(a, "behind", 48*time.Hour, 2)

		large := newCountHistogram(0)
		large.PositiveBuckets = slices.Repeat([]float64{0.5}, 40_000)
		large.PositiveSpans[0].Length = 40_000
		sample := telemetry.HistogramSample{Handle: a.resolve("large/x"), T: time.Now().UnixMilli(), FH: large}
		f.appendBatch(a, telemetry.Batch{Histograms: []telemetry.HistogramSample{sample}})

		// The output has the value 0 of the gauge for the first five minutes of its outage.
		f.add(a, "g/x", 0)
		f.wait(12 * time.Minute)
		for minute := 2; minute <= 12; minute += 2 {
			at := time.Now().Add(time.Duration(minute-12) * time.Minute).UnixMilli()
			f.appendBatch(a, telemetry.Batch{Samples: []telemetry.Sample{{Handle: a.resolve("g/x"), T: at, V: float64(minute)}}})
		}
		f.wait(2 * testInterval)

		f.check("c_total", "ahead: 1; behind: 2")
		f.check("h", "ahead: [1]; behind: [2]")
		f.check("g", "aggregated: 0 stale 12; x: 6 8 10 stale")
		if got := f.formatSeries("large"); !strings.HasPrefix(got, "x: [0.5") {
			t.Errorf("the large histogram is %.50q; want its raw series", got)
		}
	})
}

func TestSamplesWaitForAnUnreachableOwner(t *testing.T) {
	runFleet(t, func(_ *testing.T, f *fleet) {
		f.serve("b")
		a := f.start("a")
		f.addEach(a, "c_total/x", 100, 107)
		f.wait(8 * time.Minute)
		f.start("b")
		f.checkIncrease("c_total", 7)
	})
}

// newReceiver returns a receiver that forwards no metadata, and a function that gives it a current point.
func (f *fleet) newReceiver(n *testNode, addsZeros bool) (*receive.Receiver, func(name string, p receive.Point)) {
	cfg := receive.Config{Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry(), StartZeros: addsZeros}
	r, err := receive.New(cfg, n.Aggregator)
	if err != nil {
		f.t.Fatal(err)
	}

	return r, func(name string, p receive.Point) {
		p.Labels = labels.FromStrings("__name__", name, "job", "shop", "pod", "x")
		p.T = time.Now().UnixMilli()

		var request receive.Request
		request.Add(p)
		if err := r.Take(f.t.Context(), &request); err != nil {
			f.t.Fatal(err)
		}
	}
}

func TestOnlyRecentStartTimestampsCountFirstValues(t *testing.T) {
	f := func(age time.Duration, addsZeros bool, want float64) {
		t.Helper()
		runFleet(t, func(_ *testing.T, f *fleet) {
			_, send := f.newReceiver(f.startAlone(), addsZeros)
			f.wait(time.Minute)

			start := time.Now().Add(-age).UnixMilli()
			md := &telemetry.Metadata{Type: model.MetricTypeCounter}
			for _, v := range []float64{50, 51} {
				send("c_total", receive.Point{Metadata: md, Start: start, V: v})
				send("h", receive.Point{Metadata: md, Start: start, FH: newCountHistogram(v)})
				f.wait(testInterval)
			}
			f.checkIncrease("c_total", want)
			f.checkIncrease("h", want)
		})
	}

	f(30*time.Second, false, 51)
	f(30*time.Second, true, 51)
	f(0, false, 1)
	f(70*time.Second, false, 1) // before the receiver
	f(time.Hour, true, 1)
}

func TestReceivedTypesDecide(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		r, send := f.newReceiver(f.startAlone(), false)
		send("own_count", receive.Point{V: 40, Metadata: &telemetry.Metadata{Family: "own_count", Type: model.MetricTypeGauge}})
		send("later_count", receive.Point{V: 40})
		f.wait(testInterval)

		metadata := prompb.WriteRequest{Metadata: []prompb.MetricMetadata{{MetricFamilyName: "later_count", Type: prompb.MetricMetadata_GAUGE}}}
		body, err := metadata.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		r.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, receive.Path, bytes.NewReader(snappy.Encode(nil, body))))
		send("later_count", receive.Point{V: 41})
		f.wait(testInterval)

		f.check("own_count", "x: 40")
		f.check("later_count", "run: 0 stale; x: 41")
	})
}

func TestTheFunctionCounterOverridesTheDeclaredType(t *testing.T) {
	checkHistory(t, "gauge", 2, func(x *testTarget) {
		x.nodes["a"].Update(x.settings(newRule("c_total", aggregation.Counter)))
		x.wait(3 * testInterval) // the former rules would have passed it
		x.scrape("# TYPE c_total gauge;c_total 5", "# TYPE c_total gauge;c_total 7")
		x.check("c_total", "run: 0 2")
	})
}

func TestANewRuleTakesAGaugeThatLagsWithinTheDelay(t *testing.T) {
	runFleet(t, func(_ *testing.T, f *fleet) {
		a := f.startAlone()
		settings := f.settings(f.rules...)
		settings.Delay = 2 * time.Minute
		a.Update(f.settings())
		a.Update(settings)

		for range 15 {
			at := time.Now().Add(-90 * time.Second).UnixMilli()
			f.appendBatch(a, telemetry.Batch{Samples: []telemetry.Sample{{Handle: a.resolve("g/x"), T: at, V: 4}}})
			f.wait(testInterval)
		}
		f.check("g", "aggregated: 4; x: 4 stale")
	})
}
