package remotewrite

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// appendMany appends count series at time n, in one batch.
func (r *rig) appendMany(key uint64, n, count int) {
	r.t.Helper()
	all := make([]int, count)
	for i := range all {
		all[i] = i
	}
	r.appendSamples(key, n, all...)
}

// After any ten-minute outage, every sample arrives in order.
func TestOutageLosesNoSamples(t *testing.T) {
	hang := func(w http.ResponseWriter, _ request) bool {
		// Respond only after the client has timed out.
		time.Sleep(45 * time.Second)
		w.WriteHeader(http.StatusServiceUnavailable)
		return false
	}
	reset := func(w http.ResponseWriter, _ request) bool {
		panic(http.ErrAbortHandler)
	}
	limit := func(w http.ResponseWriter, _ request) bool {
		w.Header().Set("Retry-After", "17")
		w.WriteHeader(http.StatusTooManyRequests)
		return false
	}
	f := func(name string, handler func(http.ResponseWriter, request) bool) {
		t.Helper()
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newRig(t, func(c *Config) { c.Endpoints[0].Queue.MinLanes = 3 })
				n := 0
				steps := func(d time.Duration) {
					for end := time.Now().Add(d); time.Now().Before(end); n++ {
						for key := range 5 {
							g.appendSamples(uint64(key), n, 10*key, 10*key+1)
						}
						time.Sleep(5 * time.Second)
					}
				}
				steps(time.Minute)
				g.rcv.setHandler(handler)
				steps(10 * time.Minute)
				g.rcv.setHandler(nil)
				steps(time.Minute)
				g.close()
				checkInOrder(t, g.rcv.points(), 10, n)
				if got, want := len(g.rcv.points()), 10*n; got != want {
					t.Errorf("%d samples arrived; want %d", got, want)
				}
			})
		})
	}
	f("500", respondWith(500))
	f("401", respondWith(401))
	f("429", limit)
	f("hang", hang)
	f("reset", reset)
}

// Retry-After is followed exactly, both in seconds and as a date.
func TestRetryAfterIsHonoured(t *testing.T) {
	f := func(code int, value func() string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t, nil)
			defer g.close()
			g.rcv.setHandler(func(w http.ResponseWriter, _ request) bool {
				w.Header().Set("Retry-After", value())
				w.WriteHeader(code)
				return false
			})
			g.appendSamples(1, 0, 1)
			time.Sleep(20 * time.Second)
			g.rcv.setHandler(nil)
			time.Sleep(20 * time.Second)
			requests := g.rcv.listRequests()
			if len(requests) != 2 {
				t.Fatalf("%d requests; want 2", len(requests))
			}
			// A date is truncated to seconds.
			if wait := requests[1].at.Sub(requests[0].at); wait > 30*time.Second || wait <= 29*time.Second {
				t.Errorf("the second came %s after the first; want 30s", wait)
			}
			if got := requests[1].header.Get("Retry-Attempt"); got != "1" {
				t.Errorf("Retry-Attempt is %q; want 1", got)
			}
		})
	}
	seconds := func() string { return "30" }
	date := func() string { return time.Now().Add(30 * time.Second).UTC().Format(http.TimeFormat) }
	f(429, seconds)
	f(503, seconds)
	f(503, date)
}

func TestMetadataIsSentEveryInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) {
			c.Endpoints[0].Metadata = Metadata{Send: true, MaxEntries: 2}
		})
		for i := range 3 {
			name := fmt.Sprint("family", i)
			h := g.Resolve(labels.FromStrings("__name__", name), &telemetry.Metadata{
				Family: name, Type: "counter", Help: "what it is", Unit: "s",
			})
			if i == 2 {
				g.Release([]telemetry.Handle{h})
			}
		}
		g.Resolve(labels.FromStrings("__name__", "another"), &telemetry.Metadata{Family: "another", Type: "gauge"})
		time.Sleep(2*time.Minute + time.Second)
		g.close()
		var got []string
		for _, m := range g.rcv.metadata {
			got = append(got, fmt.Sprintf("%s %s %s %s", m.MetricFamilyName, m.Type, m.Help, m.Unit))
		}
		once := []string{"another GAUGE  ", "family0 COUNTER what it is s", "family1 COUNTER what it is s"}
		if want := append(once, once...); !slices.Equal(got, want) {
			t.Errorf("metadata %q; want %q", got, want)
		}
		if got := readCounter(g.endpoint().metrics.metadataSent); got != 6 {
			t.Errorf("%v entries were counted; want 6", got)
		}
	})
}

// If the receiver does not support 2.0, the samples are resent as 1.0.
func TestFallbackToVersion1(t *testing.T) {
	unsupported := func(w http.ResponseWriter, r request) bool {
		if r.kind == wire.KindWrite2 {
			w.WriteHeader(http.StatusUnsupportedMediaType)
			return false
		}
		return true
	}
	silent := func(_ http.ResponseWriter, r request) bool { return r.kind == wire.KindWrite1 }
	f := func(handler func(http.ResponseWriter, request) bool) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t, func(c *Config) { c.Endpoints[0].Message = Message2 })
			g.rcv.setHandler(handler)
			for n := range 5 {
				g.appendMany(1, n, 100)
				time.Sleep(time.Second)
			}
			g.close()
			checkInOrder(t, g.rcv.points(), 100, 5)
			if n := len(g.rcv.listRequests()); n != 6 {
				t.Errorf("%d requests; want one as 2.0 and then 5 as 1.0", n)
			}
		})
	}
	f(unsupported)
	f(silent)
}

func TestHeadersOfBothVersions(t *testing.T) {
	f := func(message string, want map[string]string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t, func(c *Config) {
				c.Endpoints[0].Message = message
				c.Endpoints[0].Headers = map[string]string{"X-Scope-OrgID": "team"}
			})
			g.appendSamples(1, 0, 1)
			g.close()
			got := g.rcv.listRequests()[0].header
			want["Content-Encoding"], want["X-Scope-OrgID"] = "snappy", "team"
			for name, value := range want {
				if got.Get(name) != value {
					t.Errorf("%s: %s is %q; want %q", message, name, got.Get(name), value)
				}
			}
			if !strings.HasPrefix(got.Get("User-Agent"), "divvy/") || got.Get("Retry-Attempt") != "" {
				t.Errorf("headers of the first attempt: %v", got)
			}
		})
	}
	f(Message1, map[string]string{
		"Content-Type": "application/x-protobuf", "X-Prometheus-Remote-Write-Version": "0.1.0",
	})
	f(Message2, map[string]string{
		"Content-Type": "application/x-protobuf;proto=io.prometheus.write.v2.Request", "X-Prometheus-Remote-Write-Version": "2.0.0",
	})
}

// Samples that exceed the age limit at send time are dropped and counted; the others are sent.
func TestSampleAgeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) { c.Endpoints[0].Queue.SampleMaxAge = time.Minute })
		g.rcv.setHandler(respondWith(500))
		now := func() int { return int(time.Now().UnixMilli()) }
		g.appendSamples(1, now(), 1)
		time.Sleep(time.Second)
		g.appendSamples(1, now()-50_000, 2) // two samples in one record expire at different times
		g.appendSamples(1, now(), 3)
		time.Sleep(time.Minute)
		g.rcv.setHandler(nil)
		g.appendSamples(1, now(), 4)
		time.Sleep(10 * time.Second)
		g.close()
		var got []string
		for _, p := range g.rcv.points() {
			got = append(got, p.Series)
		}
		if want := []string{seriesLabels(4).String()}; !slices.Equal(got, want) {
			t.Errorf("arrived: %q; want %q", got, want)
		}
		dropped := readCounter(g.endpoint().metrics.droppedSamples.WithLabelValues("too_old"))
		if int(dropped)+len(got) != 4 {
			t.Errorf("%v samples were counted as too old, %d arrived; want 4 in all", dropped, len(got))
		}
	})
}

// Order per series holds while the number of lanes changes under faults.
func TestOrderHoldsWhileLanesChange(t *testing.T) {
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 1))
			g := newRig(t, func(c *Config) { c.Endpoints[0].Queue.MaxSamples = 50 })
			faults := rand.New(rand.NewPCG(seed, 2))
			g.rcv.setHandler(func(w http.ResponseWriter, _ request) bool {
				g.rcv.mu.Lock()
				fault, delay := faults.IntN(4), faults.IntN(200)
				g.rcv.mu.Unlock()
				time.Sleep(time.Duration(delay) * time.Millisecond)
				if fault == 0 {
					w.WriteHeader(http.StatusInternalServerError)
				}
				return fault != 0
			})
			n := 0
			for ; n < 100; n++ {
				for key := range 8 {
					g.appendSamples(uint64(key), n, 4*key, 4*key+1, 4*key+2, 4*key+3)
				}
				time.Sleep(time.Duration(rnd.IntN(300)) * time.Millisecond)
				if rnd.IntN(5) == 0 {
					g.endpoint().setLanes(1 + rnd.IntN(10))
				}
			}
			g.rcv.setHandler(nil)
			time.Sleep(time.Second)
			g.close()
			checkInOrder(t, g.rcv.points(), 32, n)
		})
	}
}

// A growing backlog adds lanes up to the maximum, and an idle endpoint removes them.
func TestLanesGrowAndShrink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) {
			c.Endpoints[0].Queue = Queue{MaxLanes: 4, MaxSamples: 100, Capacity: 200}
		})
		g.rcv.setHandler(func(http.ResponseWriter, request) bool {
			time.Sleep(time.Second)
			return true
		})
		for n := range 60 {
			for key := range 4 {
				g.appendMany(uint64(key), n, 100)
			}
			time.Sleep(time.Second)
		}
		if n := g.endpoint().laneCount(); n != 4 {
			t.Errorf("%d lanes under load; want 4", n)
		}
		time.Sleep(10 * time.Minute)
		if n := g.endpoint().laneCount(); n != 1 {
			t.Errorf("%d lanes when idle; want 1", n)
		}
		g.close()
	})
}

// Queued records of one lane are sent in one request without being decoded.
func TestWaitingRecordsAreMerged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		g.rcv.setHandler(respondWith(500))
		for n := range 30 {
			g.appendMany(1, n, 100)
			time.Sleep(time.Second)
		}
		g.rcv.setHandler(nil)
		before := len(g.rcv.listRequests())
		time.Sleep(10 * time.Second)
		if n := len(g.rcv.listRequests()) - before; n > 3 {
			t.Errorf("%d requests for 30 records of 100 samples; want at most 3", n)
		}
		g.close()
		checkInOrder(t, g.rcv.points(), 100, 30)
	})
}

func TestDisabledSampleTypesAreDroppedAndCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) {
			c.Endpoints[0].Exemplars, c.Endpoints[0].NativeHistograms = false, false
		})
		h := g.Resolve(seriesLabels(1), nil)
		b := newMixedBatch(h)
		b.Epoch = g.Epoch()
		if err := g.Append(&b); err != nil {
			t.Fatal(err)
		}
		g.close()
		want := []sinktest.Point{{Series: seriesLabels(1).String(), T: 1, V: 1}}
		if got := g.rcv.points(); len(got) != 1 || got[0] != want[0] {
			t.Errorf("arrived: %+v; want %+v", got, want)
		}
		m := g.endpoint().metrics
		if a, b := readCounter(m.skippedExemplars), readCounter(m.skippedHistograms); a != 1 || b != 2 {
			t.Errorf("%v exemplars and %v histograms were counted; want 1 and 2", a, b)
		}
	})
}

// Items that the protocol version cannot carry are counted, and no empty request is sent.
func TestItemsUnsupportedByVersionAreDroppedAndCounted(t *testing.T) {
	f := func(message string, b telemetry.Batch, dropped func(*metrics) *prometheus.CounterVec, reason string) {
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t, func(c *Config) { c.Endpoints[0].Message, c.Endpoints[0].Metadata.Send = message, false })
			h := g.Resolve(seriesLabels(1), nil)
			b.Epoch = g.Epoch()
			for i := range b.Histograms {
				b.Histograms[i].Handle = h
			}
			for i := range b.Exemplars {
				b.Exemplars[i].Handle = h
			}
			if err := g.Append(&b); err != nil {
				t.Fatal(err)
			}
			g.close()
			if n := readCounter(dropped(g.endpoint().metrics).WithLabelValues(reason)); n != 1 || len(g.rcv.listRequests()) != 0 {
				t.Errorf("%s: %v counted as %s, %d requests", message, n, reason, len(g.rcv.listRequests()))
			}
		})
	}
	own := &histogram.FloatHistogram{Schema: histogram.CustomBucketsSchema, Count: 1, CustomValues: []float64{1}, PositiveSpans: []histogram.Span{{Length: 1}}, PositiveBuckets: []float64{1}}
	f(Message1, telemetry.Batch{Histograms: []telemetry.HistogramSample{{T: 1, FH: own}}},
		func(m *metrics) *prometheus.CounterVec { return m.droppedHistograms }, "nhcb_in_rw1_not_supported")
	f(Message2, telemetry.Batch{Exemplars: []telemetry.ExemplarSample{{Exemplar: exemplar.Exemplar{Value: 1, Ts: 1}}}},
		func(m *metrics) *prometheus.CounterVec { return m.droppedExemplars }, "without_sample")
}

func TestHealthReportsReceiverError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		began := time.Now()
		g.rcv.setHandler(respondWith(500))
		g.appendSamples(1, 0, 1)
		time.Sleep(30 * time.Second)
		if since, _ := g.Health(); !since.Equal(began) {
			t.Errorf("healthy since %s; want since the start, %s", since, began)
		}
		if _, err := g.Health(); err != nil {
			t.Errorf("after half a minute: %v", err)
		}
		time.Sleep(time.Minute)
		if _, err := g.Health(); err == nil || !strings.Contains(err.Error(), "because of 500") {
			t.Errorf("after a minute and a half: %v; want the receiver's error text", err)
		}
		if since, _ := g.Health(); since.Sub(began) > time.Second {
			t.Errorf("unhealthy since %s; want since the first failure, %s", since, began)
		}
		fixed := time.Now()
		g.rcv.setHandler(nil)
		time.Sleep(10 * time.Second)
		if since, err := g.Health(); err != nil || since.Before(fixed) {
			t.Errorf("after it was fixed: %v, since %s; it was fixed at %s", err, since, fixed)
		}
		g.close()
	})
}

// The receiver first fails, then rejects samples. Health and status show which is the case.
func TestHealthDistinguishesRejectionFromFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		status := func(failing, refused bool) {
			t.Helper()
			if s := g.Status()[0]; s.FailingSince.IsZero() == failing || s.Refused != refused {
				t.Errorf("%+v", s)
			}
		}
		send := func(from, to int) {
			for n := from; n < to; n++ {
				g.appendSamples(1, n, 1)
				time.Sleep(5 * time.Second)
			}
		}
		g.rcv.setHandler(respondWith(500))
		send(0, 3)
		status(true, false)
		g.rcv.setHandler(func(w http.ResponseWriter, _ request) bool {
			http.Error(w, "invalid label", http.StatusBadRequest)
			return false
		})
		send(3, 20)
		status(true, true)
		if _, err := g.Health(); err == nil || !strings.Contains(err.Error(), "rejects samples") {
			t.Errorf("health: %v; want an error about rejected samples", err)
		}
		if n := g.endpoint().Main().Failures(); n != 0 {
			t.Errorf("%d failures, though the receiver responds", n)
		}
		g.rcv.setHandler(nil)
		send(20, 34)
		status(false, false)
		if _, err := g.Health(); err != nil {
			t.Errorf("health when all samples are accepted: %v", err)
		}
		g.close()
	})
}

// A redirect that turns POST into GET never counts as a success.
func TestRedirectThatDropsTheBodyIsNotSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) { c.Endpoints[0].HTTP.FollowRedirects = true })
		g.rcv.setHandler(func(w http.ResponseWriter, r request) bool {
			w.Header().Set("Location", "/login")
			w.WriteHeader(http.StatusFound)
			return false
		})
		g.appendSamples(1, 0, 1)
		time.Sleep(2 * time.Minute)
		if _, err := g.Health(); err == nil || !strings.Contains(err.Error(), "/login") {
			t.Errorf("health: %v; want the redirect's location", err)
		}
		g.rcv.setHandler(nil)
		time.Sleep(time.Minute)
		g.close()
		checkInOrder(t, g.rcv.points(), 1, 1)
	})
}

// With two collectors on one storage path, the second reports the conflict and waits.
func TestWriterWaitsForLockedQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		first := g.stop
		synctest.Wait()
		g.start()
		g.appendSamples(1, 0, 1)
		time.Sleep(10 * time.Second)
		if _, err := g.Health(); err == nil || !strings.Contains(err.Error(), "in use by another process") {
			t.Errorf("health: %v; want an error that the queue is in use", err)
		}
		first()
		time.Sleep(10 * time.Second)
		if _, err := g.Health(); err != nil {
			t.Errorf("health after the first has gone: %v", err)
		}
		g.close()
		checkInOrder(t, g.rcv.points(), 1, 1)
	})
}

// newMixedBatch returns a batch with one sample of every type.
func newMixedBatch(h telemetry.Handle) telemetry.Batch {
	return telemetry.Batch{
		Samples:    []telemetry.Sample{{Handle: h, T: 1, V: 1}},
		Histograms: []telemetry.HistogramSample{{Handle: h, T: 1, H: &histogram.Histogram{}}, {Handle: h, T: 1, FH: &histogram.FloatHistogram{}}},
		Exemplars:  []telemetry.ExemplarSample{{Handle: h, Exemplar: exemplar.Exemplar{Labels: labels.FromStrings("a", "b"), Ts: 1}}},
	}
}
