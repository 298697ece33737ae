package remotewrite

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// newExponential and newCustom return native histograms with exponential and custom buckets.
func newExponential() *histogram.FloatHistogram { return &histogram.FloatHistogram{} }
func newCustom() *histogram.FloatHistogram {
	return &histogram.FloatHistogram{
		Schema: histogram.CustomBucketsSchema, Count: 1, CustomValues: []float64{1},
		PositiveSpans: []histogram.Span{{Length: 1}}, PositiveBuckets: []float64{1},
	}
}

// An exemplar is sent only if a sample of its series is. An endpoint that omits a native histogram
// also omits its exemplars, counts them under the same reason and logs one warning.
func TestExemplarsAreOmittedWithTheirSeries(t *testing.T) {
	const classic, exponential, custom, both = 1, 2, 3, 4 // series
	f := func(message string, native bool, want []int, dropped map[string]float64, wantLog string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			g := newRig(t, func(c *Config) {
				c.Endpoints[0].Message, c.Endpoints[0].NativeHistograms = message, native
				c.Log = slog.New(slog.NewTextHandler(&log, nil))
			})
			for at := range int64(2) {
				b := telemetry.Batch{Epoch: g.Epoch()}
				for i := classic; i <= both; i++ {
					h := g.Resolve(seriesLabels(i), nil)
					if i == classic || i == both {
						b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: at})
					}
					switch i {
					case exponential:
						b.Histograms = append(b.Histograms, telemetry.HistogramSample{Handle: h, T: at, FH: newExponential()})
					case custom, both:
						b.Histograms = append(b.Histograms, telemetry.HistogramSample{Handle: h, T: at, FH: newCustom()})
					}
					b.Exemplars = append(b.Exemplars, telemetry.ExemplarSample{Handle: h, Exemplar: exemplar.Exemplar{Labels: labels.FromStrings("id", "x"), Ts: at}})
				}
				if err := g.Append(&b); err != nil {
					t.Fatal(err)
				}
			}
			g.close()
			sampled, annotated := map[string]bool{}, map[string]bool{}
			for _, p := range g.rcv.points() {
				if p.Exemplar != "" {
					annotated[p.Series] = true
				} else {
					sampled[p.Series] = true
				}
			}
			wanted := map[string]bool{}
			for _, i := range want {
				wanted[seriesLabels(i).String()] = true
			}
			if diff := cmp.Diff(wanted, annotated); diff != "" {
				t.Errorf("%s, %v: exemplars arrived of other series than wanted:\n%s", message, native, diff)
			}
			if diff := cmp.Diff(sampled, annotated); diff != "" {
				t.Errorf("%s, %v: exemplars and samples are not of the same series:\n%s", message, native, diff)
			}
			for reason, n := range dropped {
				if got := readCounter(g.endpoint().metrics.droppedExemplars.WithLabelValues(reason)); got != n {
					t.Errorf("%s, %v: %v exemplars counted as %s; want %v", message, native, got, reason, n)
				}
			}
			if n := strings.Count(log.String(), "not sent to this endpoint"); (wantLog == "" && n != 0) || (wantLog != "" && (n != 1 || !strings.Contains(log.String(), wantLog))) {
				t.Errorf("%s, %v: logged %d warnings; want %q:\n%s", message, native, n, wantLog, &log)
			}
		})
	}
	f(Message1, false, []int{classic, both}, map[string]float64{"send_native_histograms": 4}, "remove send_native_histograms = false")
	f(Message2, false, []int{classic, both}, map[string]float64{"send_native_histograms": 4, "without_sample": 0}, "remove send_native_histograms = false")
	f(Message1, true, []int{classic, exponential, both}, map[string]float64{"nhcb_in_rw1_not_supported": 2}, "io.prometheus.write.v2.Request")
	f(Message2, true, []int{classic, exponential, custom, both}, map[string]float64{"without_sample": 0}, "")
}

// Histograms that the rules drop are not counted under another reason and cause no warning.
func TestHistogramsDroppedByRulesAreNotCountedAsOmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		g := newRig(t, func(c *Config) {
			c.Endpoints[0].NativeHistograms = false
			c.Endpoints[0].Rules = dropRule("job", "test")
			c.Log = slog.New(slog.NewTextHandler(&log, nil))
		})
		b := newMixedBatch(g.Resolve(seriesLabels(1), nil))
		b.Epoch = g.Epoch()
		if err := g.Append(&b); err != nil {
			t.Fatal(err)
		}
		g.close()
		if n := readCounter(g.endpoint().metrics.skippedHistograms); n != 0 || strings.Contains(log.String(), "not sent") {
			t.Errorf("%v histograms counted; log:\n%s", n, &log)
		}
	})
}

func TestLongLabelsMakeRequestsSmaller(t *testing.T) {
	for _, tenant := range []string{"", "a"} {
		synctest.Test(t, func(t *testing.T) {
			const labelBytes, samples = 256 << 10, 80
			g := newRig(t, nil)
			lset := labels.FromStrings("__name__", "m", "plan", strings.Repeat("x", labelBytes))
			h := g.Resolve(withTenant(tenant, lset), nil)

			b := telemetry.Batch{Epoch: g.Epoch()}
			for at := range int64(samples) {
				b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: at})
			}
			if err := g.Append(&b); err != nil {
				t.Fatal(err)
			}
			g.close()

			for _, r := range g.rcv.listRequests() {
				if len(r.points)*labelBytes > wire.MaxRequestBytes {
					t.Errorf("tenant %q: a request has %d samples", tenant, len(r.points))
				}
			}
			if n := len(g.rcv.points()); n != samples {
				t.Errorf("tenant %q: %d samples have arrived; want %d", tenant, n, samples)
			}
		})
	}
}
