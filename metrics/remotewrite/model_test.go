package remotewrite

import (
	"maps"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/receivers"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// A modelRig is a rig that sends to a model of a real receiver.
type modelRig struct {
	*rig
	model    *receivers.Receiver
	interval time.Duration // between scrapes
	recovery time.Duration // see receivers.Rejection
}

func newModelRig(t *testing.T, c receivers.Config, message string) *modelRig {
	r := &modelRig{model: receivers.New(c), interval: 15 * time.Second}
	r.recovery = findRecovery(c.Kind, message)
	r.rig = newRig(t, func(c *Config) { c.Endpoints[0].Message = message })
	r.rcv.setHandler(func(w http.ResponseWriter, q request) bool { return r.model.Respond(w, q.header, q.points) })
	return r
}

func findRecovery(kind receivers.Kind, message string) time.Duration {
	return kind.FindRecovery(map[string]int{Message1: 1, Message2: 2}[message])
}

// scrape appends the series 0 to n-1 the given number of times, sleeping one interval after each.
func (r *modelRig) scrape(times, n int) {
	for range times {
		r.appendMany(1, int(time.Now().UnixMilli()), n)
		time.Sleep(r.interval)
	}
}

// forEachReceiver runs f for every kind of receiver and both protocol versions; with -short, once
// per version. It fails if a sample that the receiver would have accepted is missing at the end.
func forEachReceiver(t *testing.T, c receivers.Config, f func(t *testing.T, r *modelRig)) {
	for i, kind := range receivers.Kinds {
		for version, message := range []string{Message1, Message2} {
			if testenv.IsShort(t) && i != version {
				continue
			}
			t.Run(kind.Name+"/"+[]string{"1.0", "2.0"}[version], func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := c
					c.Kind = kind
					r := newModelRig(t, c, message)
					f(t, r)
					r.close()
					if list := r.model.Missing(); len(list) > 0 {
						t.Errorf("%d samples are missing, the first is %+v", len(list), list[0])
					}
				})
			})
		}
	}
}

// checkOnlyRejectedSeriesWait checks that the main queue is current, and that the lag shows the
// samples in the side queue.
func (r *modelRig) checkOnlyRejectedSeriesWait() {
	r.t.Helper()
	if oldest := r.endpoint().Main().Stats().OldestTime; oldest != 0 && time.Since(time.UnixMilli(oldest)) > 20*time.Second {
		r.t.Errorf("the main queue has a sample of %s ago", time.Since(time.UnixMilli(oldest)))
	}
	if s := r.Status()[0]; s.Apart > 0 && s.Lag < r.interval {
		r.t.Errorf("%d samples of rejected series wait, but the lag is %s", s.Apart, s.Lag)
	}
}

// isOneOf returns a predicate that matches the series with the given numbers.
func isOneOf(numbers ...int) func(string) bool {
	return func(series string) bool {
		for _, n := range numbers {
			if series == seriesLabels(n).String() {
				return true
			}
		}
		return false
	}
}

// everyTenth matches a tenth of the series.
func everyTenth(series string) bool { return strings.HasSuffix(series, `7"}`) }

func TestLostResponseLosesNoSamples(t *testing.T) {
	forEachReceiver(t, receivers.Config{}, func(t *testing.T, r *modelRig) {
		r.scrape(2, 50)
		r.model.SetFault(receivers.Fault{Status: 503})
		r.scrape(80, 50)
		r.model.SetFault(receivers.Fault{Status: 502, LoseResponse: true, Every: 2})
		r.scrape(4, 50)
		r.model.SetFault(receivers.Fault{})
		r.scrape(4, 50)
	})
}

// The client repeats a request at once if the server closes a kept connection. As after a 502, the
// receiver may then reject samples because it has stored them the first time.
func TestClosedConnectionCountsAsLostResponse(t *testing.T) {
	afterStatus := countDropsAfterLostResponses(t, http.StatusBadGateway)
	afterClose := countDropsAfterLostResponses(t, 0)

	if !maps.Equal(afterClose, afterStatus) {
		t.Errorf("dropped %v after closed connections, but %v after the status 502", afterClose, afterStatus)
	}
}

func countDropsAfterLostResponses(t *testing.T, status int) (dropped map[string]int64) {
	const delay = 3 * time.Second // so that a request has several samples of each series

	synctest.Test(t, func(t *testing.T) {
		r := newModelRig(t, receivers.Config{Kind: receivers.Prometheus}, Message1)
		defer r.close()

		r.interval = time.Second
		r.scrape(2, 200)
		r.model.SetFault(receivers.Fault{Delay: delay})
		r.scrape(10, 200)

		r.model.SetFault(receivers.Fault{Delay: delay, Status: status, LoseResponse: true, Every: 2})
		r.scrape(60, 200)

		r.model.SetFault(receivers.Fault{})
		r.scrape(40, 200)
		time.Sleep(time.Minute)

		dropped = r.Status()[0].Dropped
		if list := r.model.Missing(); len(list) > 0 {
			t.Errorf("status %d: %d samples are missing, the first is %+v", status, len(list), list[0])
		}
	})
	return dropped
}

func TestOutageBeyondWindowLosesOnlyTooOldSamples(t *testing.T) {
	forEachReceiver(t, receivers.Config{Window: 20 * time.Minute, Busy: true}, func(t *testing.T, r *modelRig) {
		r.scrape(2, 50)
		r.model.SetFault(receivers.Fault{Status: 503})
		r.scrape(4*90, 50)
		r.model.SetFault(receivers.Fault{})
		before := len(r.rcv.listRequests())
		r.scrape(4, 50)
		if n := len(r.rcv.listRequests()) - before; n > 1500 {
			t.Errorf("%d requests for 360 scrapes", n)
		}
	})
}

func TestLateExemplarLosesNoSamples(t *testing.T) {
	forEachReceiver(t, receivers.Config{}, func(t *testing.T, r *modelRig) {
		for range 20 {
			now := time.Now().UnixMilli()
			b := telemetry.Batch{Key: 1, Epoch: r.Epoch()}
			for i := range 10 {
				b.Samples = append(b.Samples, telemetry.Sample{Handle: r.Resolve(seriesLabels(i), nil), T: now, V: 1})
			}
			for _, late := range []int64{0, 5000} {
				b.Exemplars = append(b.Exemplars, telemetry.ExemplarSample{Handle: r.Resolve(seriesLabels(3), nil),
					Exemplar: exemplar.Exemplar{Labels: labels.FromStrings("trace_id", "a"), Value: float64(late), Ts: now - late, HasTs: true}})
			}
			if err := r.Append(&b); err != nil {
				t.Fatal(err)
			}
			time.Sleep(r.interval)
		}
	})
}

// A tenth of the series is always rejected. After the first minute the other series are written once, and
// a receiver that stores the valid part gets no further request. Prometheus 1.0 gets one for each scrape,
// and one for each series at each examination. A conflict can end at any time, so these are more frequent.
func TestPermanentlyRejectedSeriesDoNotDelayOthers(t *testing.T) {
	const scrapes = 36
	f := func(cause receivers.Cause, examinations int) {
		t.Run(string(cause), func(t *testing.T) {
			forEachReceiver(t, receivers.Config{Rejections: []receivers.Rejection{{Series: everyTenth, Cause: cause}}}, func(t *testing.T, r *modelRig) {
				r.scrape(4, 600)
				before, minute := len(r.rcv.listRequests()), time.Now().UnixMilli()
				r.scrape(scrapes, 600)
				most := scrapes
				if r.recovery > 0 {
					most += scrapes + examinations*60
				}
				if n := len(r.rcv.listRequests()) - before; n > most {
					t.Errorf("%d requests for %d scrapes", n, scrapes)
				}
				r.checkOnlyRejectedSeriesWait()
				good := seriesLabels(0).String()
				for _, s := range r.model.Samples(good) {
					if n := r.model.Written(good, s.T); n != 1 && s.T >= minute {
						t.Errorf("a good sample was written %d times", n)
					}
				}
			})
		})
	}
	f(receivers.BadLabel, 2)
	f(receivers.OutOfOrder, scrapes/2)
}

// Samples arrive again as soon as the receiver accepts their series.
func TestTemporarilyRejectedSeriesArrive(t *testing.T) {
	forEachReceiver(t, receivers.Config{}, func(t *testing.T, r *modelRig) {
		r.scrape(4, 100)
		r.model.Reject(receivers.Rejection{Series: everyTenth, Cause: receivers.BadLabel, Until: time.Now().Add(20 * time.Minute)})
		r.scrape(100, 100)
	})
}

func TestExistingSeriesArriveAtSeriesLimit(t *testing.T) {
	forEachReceiver(t, receivers.Config{Series: 80}, func(t *testing.T, r *modelRig) {
		r.scrape(4, 80)
		r.scrape(40, 100)

		// Thanos accepts no series at its limit, so all samples must have waited.
		if strings.Contains(t.Name(), receivers.Thanos.Name) {
			r.model.SetSeriesLimit(0)
			r.scrape(2, 100)
		}
		r.checkOnlyRejectedSeriesWait()
	})
}

// The budget of searches depends on the latency. Neither an earlier search at a fast receiver nor two
// slow seconds may use it up.
func TestSearchSurvivesABrieflySlowReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newModelRig(t, receivers.Config{Kind: receivers.Prometheus}, Message1)
		r.interval = time.Second
		r.scrape(2, 1000)
		r.model.Reject(receivers.Rejection{Series: everyTenth})
		r.scrape(4, 1000)

		r.model.SetFault(receivers.Fault{Delay: 800 * time.Millisecond})
		r.model.Reject(receivers.Rejection{Series: func(s string) bool { return strings.HasSuffix(s, `3"}`) }})
		r.scrape(2, 1000)
		r.model.SetFault(receivers.Fault{})
		r.scrape(4, 1000)

		r.close()
		if missing := r.model.Missing(); len(missing) > 0 {
			t.Errorf("%d samples are missing, the first is %+v", len(missing), missing[0])
		}
	})
}

// One series makes the receiver return 500, and the others arrive. A full outage still causes only
// one request per backoff.
func TestSeriesCausing500DoesNotBlockOthers(t *testing.T) {
	forEachReceiver(t, receivers.Config{Rejections: []receivers.Rejection{{Series: isOneOf(33), Cause: receivers.Crash}}}, func(t *testing.T, r *modelRig) {
		r.scrape(40, 100)
		r.checkOnlyRejectedSeriesWait()
		if s := r.Status()[0]; s.Apart == 0 || s.Err != "" || !s.FailingSince.IsZero() || s.LastError == "" {
			t.Errorf("the status does not show that only a series fails: %+v", s)
		}

		r.model.SetFault(receivers.Fault{Status: 500})
		r.scrape(1, 100)
		if s := r.Status()[0]; s.Err == "" || s.FailingSince.IsZero() {
			t.Errorf("the status does not show the outage: %+v", s)
		}

		before := len(r.rcv.listRequests())
		r.scrape(40, 100)
		if n := len(r.rcv.listRequests()) - before; n > 250 {
			t.Errorf("%d requests in ten minutes of outage", n)
		}
		r.model.SetFault(receivers.Fault{})
		r.scrape(8, 100)
	})
}

// No sample is missing after half an hour of random faults.
func TestRandomFaultsLoseNoSamples(t *testing.T) {
	seeds := testenv.Pick[uint64](2, 10)
	if testenv.IsShort(t) {
		seeds = 1
	}
	for seed := range seeds {
		forEachReceiver(t, receivers.Config{Rejections: []receivers.Rejection{{Series: everyTenth}}}, func(t *testing.T, r *modelRig) {
			t.Logf("seed %d", seed)
			for _, step := range receivers.Script(seed, 30*time.Minute) {
				r.model.SetFault(step.Fault)
				for end := time.Now().Add(step.For); time.Now().Before(end); {
					r.scrape(1, 60)
				}
			}
			r.model.SetFault(receivers.Fault{})
			r.scrape(10, 60)
		})
	}
}

// Some series are rejected temporarily and others permanently. The receiver accepts old samples
// once a rejection ends, so no later sample may be missing.
func TestRandomTemporaryRejectionsLoseNoSamples(t *testing.T) {
	for seed := range testenv.Pick[uint64](2, 10) {
		forEachReceiver(t, receivers.Config{Rejections: []receivers.Rejection{{Series: everyTenth}}}, func(t *testing.T, r *modelRig) {
			t.Logf("seed %d", seed)
			const length = 8 * time.Minute
			rnd := rand.New(rand.NewPCG(seed, 1))
			r.interval = 5 * time.Second
			r.scrape(1, 100)
			for range 6 {
				from, first := time.Now().Add(time.Duration(rnd.Int64N(int64(length/2)))), rnd.IntN(90)
				r.model.Reject(receivers.Rejection{
					Series: isOneOf(first, first+2, first+4, first+6), Cause: receivers.OutOfOrder, Recovery: r.recovery,
					From: from, Until: from.Add(time.Minute + time.Duration(rnd.Int64N(int64(length/4)))),
				})
			}
			for _, step := range receivers.Script(seed, length) {
				r.model.SetFault(step.Fault)
				for end := time.Now().Add(step.For); time.Now().Before(end); {
					r.scrape(1, 100)
				}
			}
			r.model.SetFault(receivers.Fault{})
			r.scrape(30, 100)
		})
	}
}

func TestSeriesThatWereAcceptedBeforeAreSentFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newModelRig(t, receivers.Config{Kind: receivers.Prometheus, Series: 1000}, Message1)
		defer g.close()

		// The series have one name and alternate, so only their age tells them apart in time.
		var even, all []int
		for i := range 1000 {
			even = append(even, 2*i)
			all = append(all, 2*i, 2*i+1)
		}
		g.model.SetFault(receivers.Fault{Delay: 500 * time.Millisecond})
		g.appendSamples(1, int(time.Now().UnixMilli()), even...)
		advance(g.interval)
		g.appendSamples(1, int(time.Now().UnixMilli()), all...)
		advance(2 * time.Second)

		if n := len(g.rcv.points()); n != 2*len(even) {
			t.Errorf("%d samples have arrived after two requests, want %d", n, 2*len(even))
		}
	})
}
