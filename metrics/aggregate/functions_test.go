package aggregate

import (
	"math"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

func TestGaugesHaveTheFunctionOfTheirRule(t *testing.T) {
	f := func(function aggregation.Function, want string) {
		t.Helper()
		runFleet(t, func(t *testing.T, f *fleet) {
			f.rules[0].Function = function
			a := f.startAlone()

			f.add(a, "g/x", 2)
			f.addEach(a, "g/y", 8, 8, -4)
			f.addEach(a, "g/x", math.NaN(), stale)
			f.addEach(a, "g/y", stale)
			f.check("g", want)
		})
	}

	f(aggregation.Sum, "aggregated: 10 -2 NaN -4 stale")
	f(aggregation.Avg, "aggregated: 5 -1 NaN -4 stale")
	f(aggregation.Min, "aggregated: 2 -4 stale")
	f(aggregation.Max, "aggregated: 8 2 -4 stale")
}

// An input with a coarse schema and its own bucket ends early.
func TestANativeTotalRestartsDailyWithoutLosingAnIncrease(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		const interval = 2 * time.Minute
		const samples = int(25 * time.Hour / interval)

		a := f.startAlone()
		settings := f.settings(f.rules...)
		settings.Interval = interval
		a.Update(settings)

		add := func(series string, schema, bucket int32, count float64) {
			h := &histogram.FloatHistogram{
				Schema:          schema,
				Count:           count,
				PositiveSpans:   []histogram.Span{{Offset: bucket, Length: 1}},
				PositiveBuckets: []float64{count},
			}
			sample := telemetry.HistogramSample{Handle: a.resolve(series), T: time.Now().UnixMilli(), FH: h}
			f.appendBatch(a, telemetry.Batch{Histograms: []telemetry.HistogramSample{sample}})
		}
		for i := range samples {
			if i < 2 {
				add("native/coarse", 0, 9, float64(i))
			}
			add("native/fine", 3, 1, float64(i))
			f.wait(interval)
		}

		var resets int
		var total float64
		last := &histogram.FloatHistogram{}
		for _, p := range f.out.Points() {
			if p.FH.CounterResetHint == histogram.CounterReset {
				resets++
				total += last.Count
			} else if p.FH.Count < last.Count {
				t.Errorf("the count falls from %v to %v without a hint", last.Count, p.FH.Count)
			}
			last = p.FH
		}

		total += last.Count
		if resets != 1 || total != float64(samples) {
			t.Errorf("%d resets and the total %v; want 1 and %d", resets, total, samples)
		}
		if last.Schema != 3 || len(last.PositiveBuckets) != 1 {
			t.Errorf("the total keeps the layout of an input that has ended: %s", last)
		}
	})
}
