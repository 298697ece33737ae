package remotewrite

import (
	"net/http"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// appendMixedScrape appends 500 float samples and 500 native histograms. Each round replaces a
// fifth of the series.
func appendMixedScrape(g *rig, round int) {
	b := telemetry.Batch{Epoch: g.Epoch()}
	now := time.Now().UnixMilli()
	for i := 100 * round; i < 100*round+500; i++ {
		resolve := func(name string) telemetry.Handle {
			name += strconv.Itoa(i % 50)
			return g.Resolve(labels.FromStrings("__name__", name, "job", "test", "n", strconv.Itoa(i)), nil)
		}
		b.Samples = append(b.Samples, telemetry.Sample{Handle: resolve("threads"), T: now})
		b.Histograms = append(b.Histograms, telemetry.HistogramSample{Handle: resolve("latency"), T: now, H: &histogram.Histogram{}})
	}
	if err := g.Append(&b); err != nil {
		g.t.Fatal(err)
	}
}

func TestReceiverWithoutHistogramsGetsAllOtherSamplesInTime(t *testing.T) {
	f := func(status int, text string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t, nil)
			defer g.close()
			g.rcv.setHandler(func(w http.ResponseWriter, r request) bool {
				hasHistogram := slices.ContainsFunc(r.points, func(p sinktest.Point) bool { return p.H != nil })
				if hasHistogram {
					http.Error(w, text, status)
				}
				time.Sleep(10 * time.Millisecond)
				return !hasHistogram
			})

			for round := range 6 {
				appendMixedScrape(g, round)
				time.Sleep(10 * time.Second)
				if got, want := len(g.rcv.points()), 500*(round+1); got != want {
					t.Errorf("%d %s: %d samples have arrived; want %d", status, text, got, want)
				}
			}
			t.Logf("%d %s: %d requests, %+v", status, text, len(g.rcv.listRequests()), g.endpoint().metrics.readDropped())
		})
	}
	f(http.StatusInternalServerError, "native histograms are disabled") // Prometheus 2.40 to 3.8
	f(http.StatusBadRequest, "native histograms are not supported")
	f(http.StatusBadRequest, "bad request")
	f(http.StatusBadRequest, "no")
	f(http.StatusInternalServerError, "no")
}
