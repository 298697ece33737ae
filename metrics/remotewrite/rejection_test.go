package remotewrite

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// rejectSeries returns a handler that responds with 400 to every request containing a bad series.
func rejectSeries(bad func(series string) bool) func(http.ResponseWriter, request) bool {
	return func(w http.ResponseWriter, r request) bool {
		for _, p := range r.points {
			if bad(p.Series) {
				http.Error(w, "out of bounds", http.StatusBadRequest)
				return false
			}
		}
		if r.kind == wire.KindWrite2 {
			w.Header().Set("X-Prometheus-Remote-Write-Samples-Written", fmt.Sprint(len(r.points)))
		}
		return true
	}
}

// One bad series in ten thousand is isolated with few extra requests.
func TestOnlyTheOffendingSeriesIsLost(t *testing.T) {
	for _, message := range []string{Message1, Message2} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t, func(c *Config) { c.Endpoints[0].Message = message })
			bad := seriesLabels(7777).String()
			g.rcv.setHandler(rejectSeries(func(s string) bool { return s == bad }))
			for n := range 3 {
				g.appendMany(1, n, 10_000)
				time.Sleep(5 * time.Second)
			}
			g.close()
			points := g.rcv.points()
			checkInOrder(t, points, 9_999, 3)
			if len(points) != 3*9_999 {
				t.Errorf("%d samples arrived; want %d", len(points), 3*9_999)
			}
			if n := len(g.rcv.listRequests()); n > 3*(5+2*11) {
				t.Errorf("%d requests; want at most 2·log2 more per block", n)
			}
			if got := readCounter(g.endpoint().metrics.samplesFailed); got != 3 {
				t.Errorf("%v samples were counted as rejected; want 3", got)
			}
		})
	}
}

func (w *Writer) endpoint() *endpoint { return w.state.Load().endpoints[0] }

// Only the randomly chosen bad series are lost, however the records were merged.
func TestIsolationDropsExactlyTheBadSeries(t *testing.T) {
	seeds := uint64(20)
	if testenv.IsShort(t) {
		seeds = 4
	}
	for seed := range seeds {
		synctest.Test(t, func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			g := newRig(t, nil)
			bad := map[string]bool{}
			for range rnd.IntN(8) {
				bad[seriesLabels(rnd.IntN(200)).String()] = true
			}
			g.rcv.setHandler(respondWith(500)) // so that records pile up and are merged
			for n := range 10 {
				g.appendMany(1, n, 200)
				time.Sleep(time.Second)
			}
			g.rcv.setHandler(rejectSeries(func(s string) bool { return bad[s] }))
			time.Sleep(time.Minute)
			g.close()
			for s, times := range timesBySeries(g.rcv.points()) {
				if bad[s] || len(times) != 10 {
					t.Errorf("seed %d: %s arrived %d times (bad: %v)", seed, s, len(times), bad[s])
				}
			}
			if got := len(timesBySeries(g.rcv.points())); got != 200-len(bad) {
				t.Errorf("seed %d: %d series arrived; want %d", seed, got, 200-len(bad))
			}
		})
	}
}

// A receiver that rejects every request does not get one request per series. The sender backs off,
// and the samples stay on disk.
func TestSenderBacksOffWhenAllSeriesAreRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		g.rcv.setHandler(func(w http.ResponseWriter, _ request) bool {
			http.Error(w, "sample rejected", http.StatusBadRequest)
			return false
		})
		for n := range 4 {
			g.appendMany(1, n, 2000)
			time.Sleep(15 * time.Second)
		}
		if n := len(g.rcv.listRequests()); n > 60 {
			t.Errorf("%d requests in a minute", n)
		}
		if n := g.endpoint().Stats().Records; n != 4 {
			t.Errorf("%d records wait; want all 4", n)
		}
		g.rcv.setHandler(nil)
		time.Sleep(time.Minute)
		g.close()
		checkInOrder(t, g.rcv.points(), 2000, 4)
	})
}
