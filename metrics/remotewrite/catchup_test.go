package remotewrite

import (
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers"
)

// A slowReceiver passes requests to a model after a delay, and records how they arrive.
type slowReceiver struct {
	mu           sync.Mutex
	active, peak int
	sizes        []int
}

// slowDown makes the receiver of r take the given time for each request.
func slowDown(r *modelRig, latency time.Duration) *slowReceiver {
	s := &slowReceiver{}
	r.rcv.setHandler(func(w http.ResponseWriter, q request) bool {
		s.mu.Lock()
		s.active++
		s.peak = max(s.peak, s.active)
		s.sizes = append(s.sizes, len(q.points))
		s.mu.Unlock()

		time.Sleep(latency)

		s.mu.Lock()
		s.active--
		s.mu.Unlock()
		return r.model.Respond(w, q.header, q.points)
	})
	return s
}

const (
	backlogSeries  = 400
	backlogSenders = 8
)

// runWithBacklog calls f after an outage of a minute, in which four requests a second were queued.
// It fails if the receiver lacks a sample afterwards.
func runWithBacklog(t *testing.T, f func(*testing.T, *modelRig)) {
	for _, message := range []string{Message1, Message2} {
		t.Run(message, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &modelRig{model: receivers.New(receivers.Config{Kind: receivers.Prometheus}), interval: time.Second}
				r.rig = newRig(t, func(c *Config) {
					c.Endpoints[0].Message = message
					c.Endpoints[0].Queue.MaxSamples = backlogSeries / 4
					c.Endpoints[0].Queue.MaxLanes = backlogSenders
				})
				defer r.close()
				begin := time.Now()

				slowDown(r, 20*time.Millisecond)
				r.scrape(5, backlogSeries)
				r.rcv.setHandler(respondWith(http.StatusServiceUnavailable))
				r.scrape(60, backlogSeries)

				f(t, r)

				scrapes := len(r.model.Samples(seriesLabels(0).String()))
				if scrapes < 65 || r.model.Samples(seriesLabels(0).String())[0].T != begin.UnixMilli() {
					t.Errorf("the first series has %d samples", scrapes)
				}
				for i := range backlogSeries {
					if n := len(r.model.Samples(seriesLabels(i).String())); n != scrapes {
						t.Fatalf("series %d has %d samples, and the first has %d", i, n, scrapes)
					}
				}
				if missing := r.model.Missing(); len(missing) > 0 {
					t.Errorf("%d samples are missing, the first is %+v", len(missing), missing[0])
				}
			})
		})
	}
}

// The backlog needs 240 requests. One sender manages two a second, and eight manage sixteen.
func TestBacklogIsSentConcurrentlyToAReceiverThatHasBecomeSlow(t *testing.T) {
	runWithBacklog(t, func(t *testing.T, r *modelRig) {
		slow := slowDown(r, 500*time.Millisecond)
		r.scrape(32, backlogSeries)

		// Windows are acknowledged whole, so the lag varies by a second in a cycle of three scrapes.
		var lags []time.Duration
		for range 3 {
			r.scrape(1, backlogSeries)
			lags = append(lags, r.Status()[0].Lag)
		}
		if slices.Min(lags) > 3*time.Second || slices.Max(lags) > 4*time.Second {
			t.Errorf("the lags are %s after 35 s", lags)
		}

		time.Sleep(10 * time.Second)

		slow.mu.Lock()
		defer slow.mu.Unlock()
		if slow.peak != backlogSenders || slices.Max(slow.sizes) > backlogSeries/4 {
			t.Errorf("up to %d requests at a time, with up to %d samples", slow.peak, slices.Max(slow.sizes))
		}
		if rejected := r.model.Responses()[http.StatusBadRequest]; rejected > 0 {
			t.Errorf("%d requests were rejected", rejected)
		}
	})
}

func TestKillDuringACatchUpLosesNothing(t *testing.T) {
	runWithBacklog(t, func(t *testing.T, r *modelRig) {
		slowDown(r, 500*time.Millisecond)
		r.scrape(10, backlogSeries)
		time.Sleep(300 * time.Millisecond)

		disk := r.disk.Crash()
		r.rcv.setHandler(respondWith(http.StatusServiceUnavailable))
		r.stop()
		synctest.Wait() // no request from after the kill may reach the next handler

		r.cfg.FS = disk
		slowDown(r, 500*time.Millisecond)
		r.start()

		time.Sleep(time.Minute)
	})
}

func TestSecondOutageDuringACatchUpLosesNothing(t *testing.T) {
	runWithBacklog(t, func(t *testing.T, r *modelRig) {
		slowDown(r, 500*time.Millisecond)
		r.scrape(10, backlogSeries)
		r.rcv.setHandler(respondWith(http.StatusInternalServerError))
		r.scrape(30, backlogSeries)

		slowDown(r, time.Second)
		r.scrape(10, backlogSeries)
		r.endpoint().Main().Suspend()()
		time.Sleep(2 * time.Minute)
	})
}

func TestReloadsDuringACatchUpLoseNothing(t *testing.T) {
	runWithBacklog(t, func(t *testing.T, r *modelRig) {
		slowDown(r, 500*time.Millisecond)

		for _, change := range []func(*Endpoint){
			func(e *Endpoint) { e.Queue.MaxLanes = 2 * backlogSenders },
			func(e *Endpoint) { e.Queue.MaxSamples /= 2 },
			func(e *Endpoint) { e.Headers = map[string]string{"X-Team": "shop"} },
			func(e *Endpoint) { e.Queue.MaxLanes = backlogSenders / 2 },
		} {
			r.scrape(4, backlogSeries)
			time.Sleep(300 * time.Millisecond)

			r.cfg.Endpoints = slices.Clone(r.cfg.Endpoints)
			change(&r.cfg.Endpoints[0])
			if err := r.Update(r.cfg); err != nil {
				t.Fatal(err)
			}
		}

		time.Sleep(2 * time.Minute)
	})
}

func TestRateLimitsDoNotShrinkRequests(t *testing.T) {
	runWithBacklog(t, func(t *testing.T, r *modelRig) {
		for range 5 {
			slowDown(r, 20*time.Millisecond)
			r.scrape(10, backlogSeries)
			r.rcv.setHandler(respondWith(http.StatusTooManyRequests))
			r.scrape(3, backlogSeries)
		}

		slowDown(r, 20*time.Millisecond)
		r.scrape(10, backlogSeries)
		after := slowDown(r, 20*time.Millisecond)
		r.scrape(5, backlogSeries)

		after.mu.Lock()
		defer after.mu.Unlock()
		if slices.Min(after.sizes) != backlogSeries/4 {
			t.Errorf("requests have %v samples, want %d", after.sizes, backlogSeries/4)
		}
	})
}

func TestThousandsOfRejectedSeriesRecover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &modelRig{model: receivers.New(receivers.Config{Kind: receivers.Mimir}), interval: 15 * time.Second}
		r.rig = newRig(t, func(c *Config) { c.Endpoints[0].Queue.MaxSamples = 20 })
		defer r.close()
		slowDown(r, 0)
		r.scrape(2, 2000)

		isRejected := func(series string) bool { return !everyTenth(series) }
		r.model.Reject(receivers.Rejection{Series: isRejected, Cause: receivers.BadLabel, Until: time.Now().Add(time.Minute)})
		r.scrape(16, 2000)

		if s := r.Status()[0]; s.Apart > 0 || len(r.model.Missing()) > 0 {
			t.Errorf("%d samples are missing: %+v", len(r.model.Missing()), s)
		}
	})
}
