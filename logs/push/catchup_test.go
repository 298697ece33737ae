package push

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/logs"
)

// The backlog fills about 100 requests, for which one sender would need more than three minutes.
func TestBacklogIsSentConcurrentlyToAReceiverThatHasBecomeSlow(t *testing.T) {
	const streams, lines = 40, 60
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) {
			c.Endpoints[0].BatchBytes = 4096
			c.Endpoints[0].MaxBackoff = time.Second
		})
		defer fx.close()

		fx.setIntercept(func(w http.ResponseWriter, _ []byte) bool {
			w.WriteHeader(http.StatusServiceUnavailable)
			return true
		})
		for n := range lines {
			for s := range streams {
				fx.appendLine(fmt.Sprint(s, " ", n), "stream", fmt.Sprint(s), "padding", strings.Repeat("x", 150))
			}
			time.Sleep(time.Second)
		}

		var mu sync.Mutex
		active, peak := 0, 0
		count := func(n int) {
			mu.Lock()
			defer mu.Unlock()
			active += n
			peak = max(peak, active)
		}
		fx.setIntercept(func(http.ResponseWriter, []byte) bool {
			count(1)
			defer count(-1)
			time.Sleep(2 * time.Second)
			return false
		})
		time.Sleep(30 * time.Second)

		fx.checkOrder(streams, lines)
		if got := len(fx.Lines()); got != streams*lines || peak < 10 {
			t.Errorf("%d lines have arrived, with up to %d requests at a time", got, peak)
		}
	})
}

// The first response starts the catch-up, while the other lanes still wait for theirs. The receiver
// stores a cancelled request too.
func TestStartOfACatchUpRepeatsNoSlowRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := startCatchUpWithSlowRequests(t, 9*time.Second)
		defer fx.close()

		time.Sleep(18 * time.Second)

		if n := fx.Duplicates(); n > 0 {
			t.Errorf("%d lines have arrived twice", n)
		}
		fx.checkOrder(slowStartStreams, slowStartLines)
	})
}

func TestHangingRequestsDelayACatchUpByLessThanTheirTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := startCatchUpWithSlowRequests(t, time.Hour)
		defer fx.close()

		time.Sleep(18 * time.Second)

		fx.checkOrder(slowStartStreams, slowStartLines)
	})
}

func TestStopDoesNotWaitForTheStartOfACatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := startCatchUpWithSlowRequests(t, time.Hour)
		defer fx.close()

		start := time.Now()
		fx.stop()
		if took := time.Since(start); took > time.Second {
			t.Errorf("the stop took %s; want at most a second", took)
		}

		fx.start()
		time.Sleep(20 * time.Second)
		fx.checkOrder(slowStartStreams, slowStartLines)
	})
}

// The size of the backlog of startCatchUpWithSlowRequests.
const slowStartStreams, slowStartLines = 40, 60

// startCatchUpWithSlowRequests returns a writer that started with a backlog 2 s ago. All but one of
// its first requests take slowLatency, so the catch-up still waits for them.
func startCatchUpWithSlowRequests(t *testing.T, slowLatency time.Duration) *fixture {
	fx := newFixture(t, func(c *Config) {
		c.Drain = 0
		c.Endpoints[0].BatchBytes = 4096
		c.Endpoints[0].Timeout = time.Minute
	})

	// The outage includes the stop, which would otherwise interrupt a request of its own.
	fx.setIntercept(func(w http.ResponseWriter, _ []byte) bool {
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	})
	fx.buildBacklog(slowStartStreams, slowStartLines)
	fx.stop()
	synctest.Wait()

	start := time.Now()
	var firstRequests atomic.Int64
	fx.setIntercept(func(http.ResponseWriter, []byte) bool {
		latency := 500 * time.Millisecond
		if time.Since(start) < latency && firstRequests.Add(1) > 1 {
			latency = slowLatency
		}

		select {
		case <-time.After(latency):
			return false
		case <-t.Context().Done():
			return true
		}
	})

	fx.start()
	time.Sleep(2 * time.Second)

	if firstRequests.Load() < 2 {
		t.Error("no request was slow")
	}
	return fx
}

// Each stream needs several requests for one window, and the stop comes between them.
func TestStopDuringACatchUpRepeatsNoAcceptedRequest(t *testing.T) {
	const streams, lines = 4, 200
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) {
			c.Drain = 0
			c.Endpoints[0].BatchBytes = 4096
			c.Endpoints[0].MaxBackoff = time.Second
		})
		defer fx.close()

		fx.buildBacklog(streams, lines)

		var stops atomic.Int64
		var accepted sync.Map // bodies
		fx.setIntercept(func(w http.ResponseWriter, body []byte) bool {
			before := stops.Load()
			time.Sleep(2 * time.Second)
			if stops.Load() != before {
				w.WriteHeader(http.StatusServiceUnavailable)
				return true
			}

			if _, isRepeated := accepted.LoadOrStore(string(body), true); isRepeated {
				t.Errorf("a request of %d bytes has arrived twice", len(body))
			}
			return false
		})

		for range 2 {
			time.Sleep(7500 * time.Millisecond)
			stops.Add(1)
			fx.stop()
			fx.start()
		}
		if n := len(fx.Lines()); n == 0 || n == streams*lines {
			t.Fatalf("the stops were not during the catch-up: %d lines have arrived", n)
		}

		time.Sleep(2 * time.Minute)
		fx.checkOrder(streams, lines)
	})
}

// The records of a window are freed when they are split, so they must be joined again.
func TestSuspensionsDuringACatchUpLoseNothing(t *testing.T) {
	const streams, lines = 20, 200
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) {
			c.Endpoints[0].BatchBytes = 4096
			c.Endpoints[0].MaxBackoff = time.Second
		})
		defer fx.close()

		fx.buildBacklog(streams, lines)
		fx.setIntercept(func(http.ResponseWriter, []byte) bool {
			time.Sleep(2 * time.Second)
			return false
		})

		for range 2 {
			time.Sleep(5500 * time.Millisecond)
			fx.set.Handlers()[0].Main().Suspend()()
		}
		if n := len(fx.Lines()); n == 0 || n == streams*lines {
			t.Fatalf("the suspensions were not during the catch-up: %d lines have arrived", n)
		}

		time.Sleep(2 * time.Minute)
		fx.checkOrder(streams, lines)
	})
}

// buildBacklog appends a record with a line of each stream every second, during an outage.
func (fx *fixture) buildBacklog(streams, lines int) {
	fx.SetFault(func(*http.Request) int { return http.StatusServiceUnavailable })
	defer fx.SetFault(nil)

	for n := range lines {
		var batch []logs.Entry
		for s := range streams {
			batch = append(batch, fx.newEntry(fmt.Sprint(s, " ", n), "stream", fmt.Sprint(s), "padding", strings.Repeat("x", 150)))
		}

		if err := fx.Append(fx.t.Context(), batch); err != nil {
			fx.t.Fatal(err)
		}
		time.Sleep(time.Second)
	}
}
