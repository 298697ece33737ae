package scrape

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// expectBatches compares the batches of one interval; want has one text per batch.
func expectBatches(t *testing.T, got []string, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("batches (-want +got):\n%s", diff)
	}
}

// joinLines joins the lines of a batch.
func joinLines(l ...string) string { return strings.Join(l, "\n") }

func TestSeriesThatVanishIsMarkedOnce(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		r.serveText("a:80", "# TYPE x gauge\nx 1\ny{b=\"c\"} 2\nz 3\n")
		expectBatches(t, r.nextInterval(), joinLines(`{"x"} 1`, `{"y", b="c"} 2`, `{"z"} 3`))
		r.serveText("a:80", "# TYPE x gauge\nx 4\nz 5\n")
		expectBatches(t, r.nextInterval(), joinLines(`{"x"} 4`, `{"y", b="c"} stale`, `{"z"} 5`))
		expectBatches(t, r.nextInterval(), joinLines(`{"x"} 4`, `{"z"} 5`))
		r.serveText("a:80", "z 7\ny{b=\"c\"} 8\n")
		expectBatches(t, r.nextInterval(), joinLines(`{"x"} stale`, `{"y", b="c"} 8`, `{"z"} 7`))
	})
}

// A parse error marks every series stale, including the ones before it. Series that were new in the
// failed scrape are released.
func TestParseErrorMarksAllSeriesStale(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		r.serveText("a:80", "x 1\ny 2\n")
		r.nextInterval()
		r.serveText("a:80", "x 1\nnew 1\ny 2\nrubbish{\n")
		expectBatches(t, r.nextInterval(), joinLines(`{"x"} stale`, `{"y"} stale`))
		if n := len(r.sink.heldSeries()); n != 2+basicReports {
			t.Errorf("%d series held after a failed scrape; want %d", n, 2+basicReports)
		}
		expectBatches(t, r.nextInterval(), "")
		r.serveText("a:80", "x 3\ny 4\n")
		expectBatches(t, r.nextInterval(), joinLines(`{"x"} 3`, `{"y"} 4`))
	})
}

func TestScrapeCacheHandlesReorderedLines(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		for _, body := range []string{"a 1\nb 2\nab 3\n", "b 1\na 2\nab 3\n", "b 1\na 2\nb 7\nab 3\n", "ab 1\na 1\nb 1\n", "a 1 \nb\t1\nab  1\n"} {
			r.serveText("a:80", body)
			var want []string
			seen := map[string]bool{}
			for l := range strings.SplitSeq(strings.TrimSpace(body), "\n") {
				f := strings.Fields(l)
				if !seen[f[0]] {
					want = append(want, fmt.Sprintf("{%q} %s", f[0], f[1]))
				}
				seen[f[0]] = true
			}
			slices.Sort(want)
			expectBatches(t, r.nextInterval(), joinLines(want...))
		}
	})
}

// When the sink's rules change, a series that continues under a new handle gets no marker. A series
// that the new rules drop, or that is no longer exposed, has ended.
func TestEpochChangeMarksOnlyEndedSeries(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		r.serveText("a:80", "x 1\ny 1\n")
		r.nextInterval()
		r.sink.advanceEpoch()
		b := r.nextBatch(t)
		for _, l := range b.lines {
			if strings.Contains(l, " stale ") {
				t.Errorf("ended: %s", l)
			}
		}
		r.serveText("a:80", "x 2\n")
		r.sink.advanceEpoch()
		expectBatches(t, r.nextInterval(), joinLines(`{"x"} 2`, `{"y"} stale`))
		r.serve("a:80", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
		r.sink.advanceEpoch()
		expectBatches(t, r.nextInterval(), `{"x"} stale`)
	})
}

func TestNewConfigurationEndsTheOldSeries(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		r.serveText("a:80", "x 1\n")
		r.nextInterval()
		cfg := defaultConfig()
		cfg.JobName, cfg.Dial = "other", nil
		if err := r.pool.Update(cfg); err != nil {
			t.Fatal(err)
		}
		b := r.nextBatch(t)
		stale, ups := 0, 0
		for _, l := range b.lines {
			if strings.Contains(l, `job="j"`) && strings.Contains(l, " stale ") {
				stale++
			}
			if strings.Contains(l, `job="other"`) {
				ups++
			}
		}
		jobs := make(chan prometheus.Metric, 10)
		r.pool.set.metrics.poolTargets.Collect(jobs)
		if len(jobs) != 1 {
			t.Errorf("%d jobs in the metrics; want 1", len(jobs))
		}
		if stale != 1+basicReports || ups != 1+basicReports {
			t.Errorf("%d old series ended, %d new ones came; want %d each: %v", stale, ups, 1+basicReports, b.lines)
		}
	})
}

// The rules may change between Resolve and Append. The same page is then processed again.
func TestChangeDuringScrapeLosesNothing(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		for i := range 5 {
			r.serveText("a:80", fmt.Sprintf("x %d\nx_%d 1\ny 1 %d\n", i, i, 1000+i))
			want := fmt.Sprintf("{\"x\"} %d\n{\"x_%d\"} 1\n{\"y\"} 1 @%d", i, i, 1000+i)
			if i > 0 {
				want = fmt.Sprintf("{\"x\"} %d\n{\"x_%d\"} stale\n{\"x_%d\"} 1\n{\"y\"} 1 @%d", i, i-1, i, 1000+i)
			}
			r.sink.injectFaults(nil, i%3)
			expectBatches(t, r.nextInterval(), want)
		}
	})
}

func TestRejectedBatchIsLostWhole(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		r.serveText("a:80", "x 1\ny 1\n")
		r.nextInterval()
		r.sink.injectFaults(errors.New("disk is full"), 0)
		r.serveText("a:80", "x 1\nz 1\n")
		expectBatches(t, r.nextInterval())
		r.sink.injectFaults(nil, 0)
		expectBatches(t, r.nextInterval(), joinLines(`{"x"} 1`, `{"y"} stale`, `{"z"} 1`))
	})
}

func TestDroppedSeriesAreCountedAsScraped(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		r.serveText("a:80", "x 1\ny{drop=\"yes\"} 1\n")
		for range 3 {
			b := r.nextBatch(t)
			if got := b.reportValue("scrape_samples_scraped") + " " + b.reportValue("scrape_samples_post_metric_relabeling"); got != "2 1" {
				t.Errorf("scraped and kept: %s; want 2 1", got)
			}
		}
	})
}

func TestRemovedTargetEndsAfterTwoSlots(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		r.serveText("a:80", "x 1\n")
		first := r.nextBatch(t)
		r.pool.SetTargets(nil)
		expectBatches(t, r.nextInterval())
		end := r.nextBatch(t)
		if len(end.lines) != 1+basicReports {
			t.Errorf("ended %v; want x and the report series", end.lines)
		}
		slot := first.reportTime()
		for _, l := range end.lines {
			if !strings.Contains(l, " stale @") || l[strings.LastIndex(l, " @"):] == slot {
				t.Errorf("line %q", l)
			}
		}
		if len(r.sink.heldSeries()) != 0 {
			t.Errorf("held after the end: %v", r.sink.heldSeries())
		}
		expectBatches(t, r.nextInterval())
	})
}

func TestReturningTargetResumes(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		r.serveText("a:80", "x 1\ny 1\n")
		r.nextInterval()
		r.pool.SetTargets(nil)
		expectBatches(t, r.nextInterval())
		r.serveText("a:80", "x 2\n")
		r.pool.SetTargets(makeTargets("a:80"))
		expectBatches(t, r.nextInterval(), joinLines(`{"x"} 2`, `{"y"} stale`))
		expectBatches(t, r.nextInterval(), `{"x"} 2`)
	})
}

// A target with another key and the same labels continues the series.
func TestTwinContinuesSeries(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		r.serveText("a:80", "x 1\n")
		r.nextInterval()
		r.pool.SetTargets([]telemetry.Target{labels.FromStrings("__address__", "a:80", "__metrics_path__", "/other")})
		for range 4 {
			for _, got := range r.nextInterval() {
				if got != `{"x"} 1` && got != "" {
					t.Errorf("batch %q", got)
				}
			}
		}
	})
}

func TestTargetsWithOneKeyAreScrapedOnce(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		r.serveText("a:80", "x 1\n")
		twice := labels.FromStrings("__address__", "a:80", "__meta_pod", "p")
		r.pool.SetTargets(append(makeTargets("a:80", "a:80"), twice))
		expectBatches(t, r.nextInterval(), `{"x"} 1`)
		if n := len(r.pool.Targets()); n != 1 {
			t.Errorf("%d targets; want 1", n)
		}
	})
}

func TestOthersTargetsAreNotScraped(t *testing.T) {
	cfg := defaultConfig()
	cfg.View = cell.New(owner.Alone("other"))
	runPool(t, cfg, func(r *runningPool) {
		r.serveText("a:80", "x 1\n")
		expectBatches(t, r.nextInterval())
		r.view.Set(owner.Alone("me"))
		expectBatches(t, r.nextInterval(), `{"x"} 1`)
		r.view.Set(owner.Alone("other")) // no marker when it moves
		expectBatches(t, r.nextInterval())
		r.pool.SetTargets(nil)
		expectBatches(t, r.nextInterval())
		expectBatches(t, r.nextInterval())
	})
}

func TestScrapeInFlightIsFinishedOnCancel(t *testing.T) {
	var sink *recorder
	runPool(t, defaultConfig(), func(r *runningPool) {
		sink = r.sink
		began := make(chan struct{}, 1)
		r.serve("a:80", func(w http.ResponseWriter, _ *http.Request) {
			began <- struct{}{}
			time.Sleep(2 * time.Second)
			fmt.Fprint(w, "x 1\n")
		})
		<-began
	})
	if got := sink.drainLines(); len(got) != 1 || got[0] != `{"x"} 1` {
		t.Errorf("appended %q; want the scrape in flight", got)
	}
}

func TestSlowTargetDelaysNoOther(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		var addrs []string
		for i := range 50 {
			addr := fmt.Sprintf("slow%d:80", i)
			r.serve(addr, func(http.ResponseWriter, *http.Request) { time.Sleep(time.Minute) })
			addrs = append(addrs, addr)
		}
		r.serveText("a:80", "x 1\n")
		r.pool.SetTargets(makeTargets(append(addrs, "a:80")...))
		synctest.Sleep(time.Minute)
		good := 0
		for _, b := range r.sink.drainBatches() {
			if slices.ContainsFunc(b.lines, func(l string) bool { return strings.HasPrefix(l, `{__name__="x"`) }) {
				good++
				if want := fmt.Sprintf(" @%d", b.at.UnixMilli()); b.reportTime() != want {
					t.Errorf("scrape at %s has timestamp %s", b.at, b.reportTime())
				}
			}
		}
		if good != 6 {
			t.Errorf("%d good scrapes in a minute; want 6", good)
		}
	})
}

// A scrape carries the time of its slot if it begins at once, else the time at
// which it begins.
func TestTimestampIsTheSlotUnlessLate(t *testing.T) {
	slot := time.UnixMilli(1_000_000)
	f := func(interval, late, waited, want time.Duration) {
		t.Helper()
		made := time.Now()
		j := job{id: &identity{Interval: interval}, slot: slot, late: late, scheduledAt: made}
		if got := j.timestamp(made.Add(waited)).Sub(slot); got != want {
			t.Errorf("interval %s, late by %s and %s: stamped %s after the slot; want %s", interval, late, waited, got, want)
		}
	}
	const ms = time.Millisecond
	f(10*time.Second, 0, 0, 0)
	f(10*time.Second, ms, ms, 0)
	f(10*time.Second, 2*ms, ms, 3*ms)
	f(10*time.Second, 0, 700*ms, 700*ms)
	f(100*ms, ms, 0, 0)
	f(100*ms, 2*ms, 0, 2*ms)
}

func TestStatusReflectsLastScrape(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		status := func() status.Target { return r.pool.Targets()[0] }
		if s := status(); s.Health != "unknown" || s.URL != "http://a:80/metrics" || s.Job != "j" {
			t.Errorf("before the first scrape: %+v", s)
		}
		r.serveText("a:80", "x 1\n")
		r.nextInterval()
		if s := status(); s.Health != "up" || s.Err != "" || s.At.IsZero() || s.Labels.Get("instance") != "a:80" {
			t.Errorf("after a good scrape: %+v", s)
		}
		r.serve("a:80", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
		r.nextInterval()
		if s := status(); s.Health != "down" || !strings.Contains(s.Err, "418") {
			t.Errorf("after a bad scrape: %+v", s)
		}
	})
}

func TestStatusShowsOwnTimestamps(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		for _, want := range []bool{false, true, true, false} {
			page := "x 1\n"
			if want {
				page = fmt.Sprintln("x 1", time.Now().UnixMilli())
			}

			r.serveText("a:80", page)
			r.nextInterval()
			if got := r.pool.Targets()[0].IsTimed; got != want {
				t.Errorf("IsTimed is %t after %q", got, page)
			}
		}
	})
}

func TestSinkMayBeReplaced(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		r.serveText("a:80", "x 1\n")
		r.nextInterval()
		other := newRecorder()
		r.pool.SetSink(other)
		expectBatches(t, r.nextInterval())
		expectBatches(t, other.drainLines(), `{"x"} 1`)
		if len(r.sink.heldSeries()) != 0 {
			t.Errorf("the old sink still holds %v", r.sink.heldSeries())
		}
		r.pool.SetSink(r.sink)
		expectBatches(t, r.nextInterval(), `{"x"} 1`)
	})
}

func TestZeroSampleOnlyWhereNoneCanBeLater(t *testing.T) {
	cfg := defaultConfig()
	cfg.StartTimestamps = true
	runPool(t, cfg, func(r *runningPool) {
		respond := func(st time.Time, v int) {
			r.serve("a:80", func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/openmetrics-text; version=1.0.0")
				fmt.Fprintf(w, "# TYPE x counter\nx_total %d\nx_created %d\n# EOF\n", v, st.Unix())
			})
		}
		start := time.Now()
		respond(start.Add(-time.Hour), 5) // another node may have scraped it meanwhile
		expectBatches(t, r.nextInterval(), `{"x_total"} 5`)
		respond(start.Add(-time.Hour), 6)
		expectBatches(t, r.nextInterval(), `{"x_total"} 6`)
		began := time.Now().Truncate(time.Second)
		respond(began, 1)
		got := r.nextInterval()
		if want := fmt.Sprintf("{\"x_total\"} 0 @%d\n{\"x_total\"} 1", began.UnixMilli()); began.Before(time.Now().Add(-9*time.Second)) && got[0] != want {
			t.Errorf("after a restart: %q; want %q", got[0], want)
		}
		expectBatches(t, r.nextInterval(), `{"x_total"} 1`)
	})
}

func TestNewlyDiscoveredTargetGetsItsZeroSample(t *testing.T) {
	cfg := defaultConfig()
	cfg.StartTimestamps = true
	runPool(t, cfg, func(r *runningPool) {
		r.pool.SetTargets(nil)
		time.Sleep(time.Minute)
		began := time.Now().Truncate(time.Second)
		r.serve("new:80", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/openmetrics-text; version=1.0.0")
			fmt.Fprintf(w, "# TYPE x counter\nx_total 7\nx_created %d\n# EOF\n", began.Unix())
		})

		time.Sleep(time.Minute)
		r.sink.drainLines()
		r.pool.SetTargets(makeTargets("new:80"))

		if got, want := strings.Join(r.nextInterval(), "\n"), fmt.Sprintf(" 0 @%d\n", began.UnixMilli()); !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	})
}

func TestSignedURLsKeepTheirKeysAndUseTheNewestSignature(t *testing.T) {
	cfg := defaultConfig()
	cfg.ExcludedLabels = []string{"__param_sig"}
	cfg.Host = "shop.example"
	runPool(t, cfg, func(r *runningPool) {
		r.serve("a:80", func(w http.ResponseWriter, req *http.Request) {
			w.Header().Set("Content-Type", "text/plain")
			fmt.Fprintf(w, "x %s\nhost_bytes %d\n", req.FormValue("sig"), len(req.Host))
		})

		var keys []owner.Locator
		for _, signature := range []string{"1", "2"} {
			target := labels.FromStrings("__address__", "a:80", "__param_sig", signature)
			id, err := newIdentity(r.pool.set, target, 0)
			if err != nil {
				t.Fatal(err)
			}
			keys = append(keys, id.locator())

			r.pool.SetTargets([]telemetry.Target{target})
			expectBatches(t, r.nextInterval(), `{"host_bytes"} 12`+"\n"+`{"x"} `+signature)
		}
		if keys[0] != keys[1] {
			t.Errorf("the keys differ: %v", keys)
		}
	})
}

// OpenMetrics allows the labels of an exemplar 128 characters, and receivers no
// more.
func TestExemplarWithTooLongLabelsIsLeftOut(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		page := fmt.Sprintf("# TYPE x counter\nx_total 1 # {id=\"%s\"} 1\ny_total 2 # {id=\"%s\"} 1\n# EOF\n",
			strings.Repeat("é", 126), strings.Repeat("é", 127))
		r.serve("a:80", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/openmetrics-text; version=1.0.0")
			_, _ = w.Write([]byte(page))
		})
		if got := strings.Join(r.nextInterval(), "\n"); strings.Count(got, "exemplar") != 1 || !strings.Contains(got, `x_total`) {
			t.Errorf("want one exemplar, of x_total:\n%s", got)
		}
	})
}

func TestBatchesHaveDiscoveryOnlyWithMetadata(t *testing.T) {
	for _, honor := range []bool{false, true} {
		cfg := defaultConfig()
		cfg.HonorMetadata = honor
		runPool(t, cfg, func(r *runningPool) {
			found := labels.FromStrings("__address__", "b:80", "__meta_kubernetes_pod_name", "web")
			r.serveText("b:80", "x 1\n")
			r.pool.SetTargets([]telemetry.Target{found})
			got := r.nextBatch(t).batch.Discovery
			if (got != nil) != honor || (honor && (got.Scheme != "http" || !labels.Equal(got.Labels, found))) {
				t.Errorf("honor_metadata = %v: got %+v", honor, got)
			}
		})
	}
}
