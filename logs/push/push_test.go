package push

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/testkit/receivers/loki"
)

func TestAppendedLinesAreDelivered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged bytes.Buffer
		fx := newFixture(t, func(c *Config) {
			c.ExternalLabels = map[string]string{"cluster": "eu", "app": "outside", "__secret": "x", "host.name": "n"}
			c.Endpoints[0].Tenant = "home"
			c.Log = slog.New(slog.NewTextHandler(&logged, nil))
		})
		lset := []string{"app", `sh"op`, "k8s.pod", "p1", "__path__", "/x", "empty", ""}
		for n := range 3 {
			fx.appendLine(fmt.Sprint(n), lset...)
		}
		one := fx.newEntry("guest", append(lset, "__tenant_id__", "away")...)
		one.Meta = labels.FromStrings("trace", "1", "span.id", "2")
		if err := fx.Append(t.Context(), []logs.Entry{one}); err != nil {
			t.Fatal(err)
		}
		fx.close()
		const want = `{app="sh\"op", cluster="eu", host_name="n", k8s_pod="p1"}`
		got := fx.Lines()
		if len(got) != 4 {
			t.Fatalf("%d lines arrived", len(got))
		}
		for _, l := range got {
			tenant := "home"
			if l.Text == "guest" {
				tenant = "away"
				if diff := cmp.Diff(map[string]string{"trace": "1", "span.id": "2"}, l.Meta); diff != "" || l.Time.UnixNano() != one.Time {
					t.Errorf("at %s: %s", l.Time, diff)
				}
			}
			if l.Labels != want || l.Tenant != tenant {
				t.Errorf("%q is of %s, tenant %q", l.Text, l.Labels, l.Tenant)
			}
		}
		if n := strings.Count(logged.String(), "label=k8s.pod"); n != 1 {
			t.Errorf("the label was logged %d times:\n%s", n, logged.String())
		}
	})
}

// A three-hour outage of any kind loses no lines. Each stream stays in order, so Loki rejects none
// as too late.
func TestOutageLosesNoLines(t *testing.T) {
	f := func(name string, respond func(*http.Request) int) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fx := newFixture(t, nil)
				n := 0
				step := func(d time.Duration) {
					for end := time.Now().Add(d); time.Now().Before(end); n++ {
						for s := range 5 {
							fx.appendLine(fmt.Sprintf("%d %d", s, n), "pod", fmt.Sprint(s))
						}
						time.Sleep(30 * time.Second)
					}
				}
				step(time.Minute)
				fx.SetFault(respond)
				step(3 * time.Hour)
				fx.SetFault(nil)
				step(10 * time.Minute)
				fx.close()
				fx.checkOrder(5, n)
				if fx.Duplicates() != 0 || fx.Responses(400) != 0 {
					t.Errorf("%d lines arrived twice, %d responses with status 400", fx.Duplicates(), fx.Responses(400))
				}
			})
		})
	}
	f("resets", func(*http.Request) int { return -1 })
	f("gateway", func(*http.Request) int { return http.StatusServiceUnavailable })
	f("fails", func(*http.Request) int { return http.StatusInternalServerError })
	f("password", func(*http.Request) int { return http.StatusUnauthorized })
	f("limited", func(*http.Request) int { return http.StatusTooManyRequests })
	f("hangs", func(*http.Request) int { time.Sleep(45 * time.Second); return http.StatusServiceUnavailable })
}

// A process that exits while the receiver is down leaves its backlog to the next.
func TestBacklogIsSentAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) { c.Drain = 0 })
		fx.SetFault(func(*http.Request) int { return http.StatusBadGateway })
		for n := range 20 {
			for s := range 4 {
				fx.appendLine(fmt.Sprintf("%d %d", s, n), "pod", fmt.Sprint(s))
			}
		}
		synctest.Wait()
		fx.stop()
		fx.SetFault(nil)
		fx.start()
		time.Sleep(2 * time.Second)
		fx.close()
		fx.checkOrder(4, 20)
	})
}

// Only the line that is too long is dropped, whichever status reports it.
func TestOnlyTooLongLineIsDropped(t *testing.T) {
	f := func(name string, length int, respond func(*http.Request) int, reason string) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				registry := prometheus.NewRegistry()
				fx := newFixture(t, func(c *Config) { c.Registry = registry })
				fx.SetFault(respond)
				var list []logs.Entry
				for n := range 1000 {
					text := fmt.Sprint("0 ", n)
					if n == 500 {
						text = strings.Repeat("x", length)
					}
					list = append(list, fx.newEntry(text, "app", "shop"))
				}
				if err := fx.Append(t.Context(), list); err != nil {
					t.Fatal(err)
				}
				time.Sleep(10 * time.Minute)
				if s := fx.Status()[0]; len(fx.Lines()) != 999 || s.Sent != 999 || s.Dropped[reason] != 1 || s.Backlog+s.Apart != 0 {
					t.Errorf("%d lines arrived; status %+v", len(fx.Lines()), s)
				}
				if n := sumMetric(t, registry, "loki_write_dropped_entries_total"); n != 1 {
					t.Errorf("the metric is %v", n)
				}
				fx.close()
			})
		})
	}
	f("over the limit of Loki", 300_000, nil, lineTooLong)
	f("over that of a gateway", 2_000_000, func(r *http.Request) int {
		if r.ContentLength > 80_000 {
			return http.StatusRequestEntityTooLarge
		}
		return 0
	}, "http_413")
}

// sumMetric sums up a metric.
func sumMetric(t *testing.T, registry *prometheus.Registry, name string) (sum float64) {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == name {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount())
			}
		}
	}
	return sum
}

// Lines rejected as too late are counted, even if the total is at the end of a response that is too
// long to keep in full.
func TestLateLinesAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, nil)
		list := []logs.Entry{fx.newEntry("new", "a", "b")}
		for n := range 50 {
			late := fx.newEntry(fmt.Sprint("late ", n), "a", "b")
			late.Time -= int64(2 * time.Hour)
			list = append(list, late)
		}
		if err := fx.Append(t.Context(), append(list, fx.newEntry("newest", "a", "b"))); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if s := fx.Status()[0]; s.Sent != 2 || s.Dropped["too_far_behind"] != 50 || fx.Requests() != 1 {
			t.Errorf("%d requests; status %+v", fx.Requests(), s)
		}
		fx.close()
	})
}

// The response for a blocked tenant has a 2xx status, but is not a success.
func TestBlockedLinesCountAsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, nil)
		fx.Block("", true)
		fx.appendLine("x", "a", "b")
		time.Sleep(2 * time.Second)
		if s := fx.Status()[0]; s.Sent != 0 || s.Dropped["http_260"] != 1 || !s.Refused {
			t.Errorf("status %+v", s)
		}
		fx.Block("", false)
		fx.appendLine("y", "a", "b")
		time.Sleep(2 * time.Second)
		if diff := cmp.Diff([]string{"y"}, fx.receivedLines()); diff != "" {
			t.Error(diff)
		}
		fx.close()
	})
}

// A stream with invalid labels does not affect the others, although Loki rejects the whole request.
func TestInvalidLabelsDoNotAffectOtherStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, nil)
		for n := range 200 {
			list := []logs.Entry{}
			for s := range 40 {
				list = append(list, fx.newEntry(fmt.Sprintf("%d %d", s, n), "pod", fmt.Sprint(s)))
			}
			odd := fx.newEntry("odd", "pod", "odd")
			fx.Writer.streams.get(odd.Stream).head = []byte("\x0a\x06{a.b=}")
			if err := fx.Append(t.Context(), append(list, odd)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(10 * time.Minute)
		fx.close()
		fx.checkOrder(40, 200)
	})
}

// Streams of several tenants make the receiver fail. After it recovers, they arrive in order, as do
// the streams that waited with them.
func TestPoisonStreamsArriveAfterRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx, n := newFixture(t, nil), 0
		step := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); n++ {
				for s := range 30 {
					fx.appendLine(fmt.Sprintf("%d %d", s, n), "pod", fmt.Sprint(s), "__tenant_id__", fmt.Sprint(s%3))
				}
				time.Sleep(5 * time.Second)
			}
		}
		fx.SetCrash(func(_, labels string) bool {
			return strings.Contains(labels, `pod="1`) && len(labels) == len(`{pod="1x"}`)
		})
		step(20 * time.Minute)
		fx.SetCrash(nil)
		step(10 * time.Minute)
		fx.close()
		fx.checkOrder(30, n)
	})
}

// The backlog is merged into requests of batch_size, and a request above the tenant's burst limit
// is split.
func TestBacklogIsMergedIntoFewRequests(t *testing.T) {
	f := func(name string, limits loki.Config, maxRequests int) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fx := newFixture(t, nil)
				fx.SetLimits(limits)
				fx.SetFault(func(*http.Request) int { return http.StatusServiceUnavailable })
				const n = 20_000
				for i := range n / 200 {
					var list []logs.Entry
					for k := range 200 {
						list = append(list, fx.newEntry(fmt.Sprintf("0 %d %0200d", 200*i+k, 0), "pod", "a"))
					}
					if err := fx.Append(t.Context(), list); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(time.Minute)
				fx.SetFault(nil)
				before := fx.Requests()
				time.Sleep(30 * time.Minute)
				if s := fx.Status()[0]; len(fx.Lines()) != n || s.Backlog != 0 || len(s.Dropped) != 0 {
					t.Errorf("%d lines arrived; status %+v", len(fx.Lines()), s)
				}
				if got := fx.Requests() - before; got > maxRequests {
					t.Errorf("%d requests for 4 MB; want %d at most", got, maxRequests)
				}
				fx.close()
			})
		})
	}
	f("as a whole", loki.Config{}, 7)
	f("over the burst", loki.Config{Burst: 400_000}, 200)
}

// Thousands of streams with long labels are sent in several requests.
func TestLongLabelsCountTowardsBatchSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, nil)
		longest, text := atomic.Int64{}, randomText(5000)
		fx.SetFault(func(r *http.Request) int {
			longest.Store(max(longest.Load(), r.ContentLength))
			return 0
		})
		const n = 3000
		var list []logs.Entry
		for i := range n {
			list = append(list, fx.newEntry("x", "pod", fmt.Sprint(i), "note", text[i:i+2000]))
		}
		if err := fx.Append(t.Context(), list); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got := longest.Load(); len(fx.Lines()) != n || got > 1<<20 {
			t.Errorf("%d lines arrived; the longest request has %d bytes", len(fx.Lines()), got)
		}
		fx.close()
	})
}

// However many streams and tenants a batch has, it costs one write.
func TestAppendIsOneWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		fx := newFixture(t, func(c *Config) { c.FS = disk })
		fx.appendLine("the segment is begun", "pod", "a")
		time.Sleep(time.Minute)
		writes := 0
		disk.Intercept(func(op vfs.Op) error {
			if op.Kind == vfs.Write && strings.HasSuffix(op.Name, ".log") {
				writes++
			}
			return nil
		})
		var list []logs.Entry
		for n := range 1000 {
			list = append(list, fx.newEntry(strings.Repeat("x", 1000), "pod", fmt.Sprint(n%100), "__tenant_id__", fmt.Sprint(n%7)))
		}
		if err := fx.Append(t.Context(), list); err != nil || writes != 1 {
			t.Errorf("%d writes, %v", writes, err)
		}
		disk.Intercept(nil)
		fx.close()
	})
}

// A trickle of lines causes few requests, and no line waits longer than batch_wait.
func TestLinesAreBatchedWithinBatchWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, nil)
		for n := range 6000 {
			fx.appendLine(fmt.Sprint("0 ", n), "pod", "a")
			time.Sleep(10 * time.Millisecond)
		}
		fx.close()
		fx.checkOrder(1, 6000)
		late := time.Duration(0)
		for _, l := range fx.Lines() {
			late = max(late, l.ReceivedAt.Sub(l.Time))
		}
		if fx.Requests() > 125 || late > time.Second {
			t.Errorf("%d requests in a minute; lines wait for up to %s", fx.Requests(), late)
		}
	})
}

// At the queue's size limit the oldest lines are dropped and counted.
func TestFullQueueDropsOldestLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) { c.Endpoints[0].MaxBytes = 1 << 20 })
		fx.SetFault(func(*http.Request) int { return http.StatusServiceUnavailable })
		const n = 1000
		noise := randomText(20_000)
		for i := range n {
			fx.appendLine(fmt.Sprintf("%04d", i)+noise, "pod", "a")
		}
		time.Sleep(time.Minute)
		fx.SetFault(nil)
		time.Sleep(10 * time.Minute)
		s, got := fx.Status()[0], fx.receivedLines()
		if int64(len(got))+s.Dropped["log_full"] != n || s.Dropped["log_full"] < n/2 {
			t.Errorf("%d arrived, %d dropped, of %d", len(got), s.Dropped["log_full"], n)
		}
		if last := got[len(got)-1][:4]; last != "0999" {
			t.Errorf("the last that arrived is %s", last)
		}
		fx.close()
	})
}

// An unreachable endpoint does not delay the other.
func TestEndpointsAreIndependent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) {
			unreachable := c.Endpoints[0]
			unreachable.URL = "http://10.0.0.9:80"
			c.Endpoints = append(c.Endpoints, unreachable)
			c.Drain = time.Second
		})
		for n := range 10 {
			fx.appendLine(fmt.Sprint("0 ", n), "pod", "a")
		}
		time.Sleep(2 * time.Minute)
		if s := fx.Status(); s[0].Backlog != 0 || s[1].Backlog != 10 || s[1].Err == "" {
			t.Errorf("status %+v", s)
		}
		fx.checkOrder(1, 10)
		for _, l := range fx.Lines() {
			if late := l.ReceivedAt.Sub(l.Time); late > time.Second {
				t.Errorf("%q came %s late", l.Text, late)
			}
		}
		fx.checkHealth("has accepted no lines since")
		fx.close()
	})
}

// Updates between appends lose no lines. An endpoint keeps its queue when its settings change.
func TestUpdateLosesNoLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, nil)
		for n := range 30 {
			cfg := fx.cfg
			cfg.Endpoints = []Endpoint{cfg.Endpoints[0]}
			cfg.Endpoints[0].Headers = map[string]string{"X-Turn": fmt.Sprint(n)}
			if n%10 == 9 {
				cfg.Endpoints[0].MaxBytes = int64(n) << 20 // a new endpoint with the same queue
			}
			if err := fx.Update(cfg); err != nil {
				t.Fatal(err)
			}
			fx.appendLine(fmt.Sprint("0 ", n), "pod", "a")
			time.Sleep(3 * time.Second)
		}
		fx.close()
		fx.checkOrder(1, 30)
	})
}

// An append that has begun before a reload reaches the queue.
func TestAppendSpansAReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, func(c *Config) {
			other := c.Endpoints[0]
			other.Name = "other"
			c.Endpoints = append(c.Endpoints, other)
		})
		synctest.Wait()
		before, cfg := fx.set.Handlers(), fx.cfg
		cfg.Endpoints = slices.Clone(cfg.Endpoints)
		cfg.Endpoints[0].MaxBytes = 1 << 30
		if err := fx.Update(cfg); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		list := []logs.Entry{fx.newEntry("x", "a", "b")}
		recs := (&encoder{}).encode(list, &fx.Writer.streams, maxRecord, 0)
		if err := fx.enqueueAll(t.Context(), before, list, recs); err != nil {
			t.Error(err)
		}
		fx.close()
		if s := fx.Status(); s[0].Sent != 1 || s[1].Sent != 1 {
			t.Errorf("status %+v", s)
		}
	})
}

func TestLinesReachLiveFeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		feed, flow := &live.Feed{}, &live.Flow{}
		fx := newFixture(t, func(c *Config) { c.Live, c.Flow = feed, flow })
		w := feed.Watch(1)
		one := fx.newEntry("hello", "a", "b")
		one.Meta = labels.FromStrings("trace", "1")
		if err := fx.Append(t.Context(), []logs.Entry{one}); err != nil {
			t.Fatal(err)
		}
		want := []string{`line: time=2000-01-01T00:00:00Z, labels={a="b"}, text=hello, metadata={trace="1"}`}
		if got, _ := w.Take(); !slices.Equal(got, want) || flow.Count() != 1 {
			t.Errorf("got %q, %d counted; want %q", got, flow.Count(), want)
		}
		w.Close()
		fx.close()
	})
}

// If the receiver is failing at shutdown, Run does not wait for the full drain timeout; the backlog
// stays on disk.
func TestDrainEndsEarlyWhereTheReceiverFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, nil)
		fx.SetFault(func(*http.Request) int { return http.StatusServiceUnavailable })
		for n := range 5 {
			fx.appendLine(fmt.Sprint("0 ", n), "pod", "a")
		}
		time.Sleep(10 * time.Minute)
		begin := time.Now()
		fx.stop()
		if took := time.Since(begin); took > 10*time.Second {
			t.Errorf("it ended after %s", took)
		}
		if err := fx.Append(t.Context(), []logs.Entry{fx.newEntry("x", "a", "b")}); err == nil {
			t.Error("a Writer that has stopped accepts lines")
		}
		fx.SetFault(nil)
		fx.start()
		time.Sleep(time.Second)
		fx.close()
		fx.checkOrder(1, 5)
	})
}

// While disk writes fail, lines are buffered in memory. When that is full, Append fails. Health
// reports the error throughout.
func TestDiskErrorIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		fx := newFixture(t, func(c *Config) { c.FS = disk })
		synctest.Wait()
		fx.SetFault(func(*http.Request) int { return http.StatusServiceUnavailable })
		disk.Intercept(func(op vfs.Op) error {
			if op.Kind == vfs.Write {
				return errors.New("no space left")
			}
			return nil
		})
		accepted, text := 0, randomText(200_000)
		for range 1000 {
			if fx.Append(t.Context(), []logs.Entry{fx.newEntry(text, "a", "b")}) != nil {
				break
			}
			accepted++
		}
		fx.checkHealth("no space left")
		if accepted < 100 || accepted > 300 {
			t.Errorf("%d lines of 200 KB were accepted without a disk", accepted)
		}
		disk.Intercept(nil)
		fx.SetFault(nil)
		time.Sleep(10 * time.Minute)
		if got := len(fx.Lines()); got != accepted {
			t.Errorf("%d of %d arrived", got, accepted)
		}
		fx.checkHealth("")
		fx.close()
	})
}

// A label with a different value for each line uses bounded memory, and is logged once.
func TestStreamCacheIsBounded(t *testing.T) {
	var logged bytes.Buffer
	known := &streamCache{tenants: &tenantSet{}, log: slog.New(slog.NewTextHandler(&logged, nil))}
	known.setExternalLabels(nil)
	kept := &logs.Stream{Labels: labels.FromStrings("a", "b")}
	first := known.get(kept)
	for n := range 5 * maxStreams / 2 {
		known.get(&logs.Stream{Labels: labels.FromStrings("a", "b", "trace", fmt.Sprint(n))})
		if known.get(kept) != first {
			t.Fatal("a stream that is in use was evicted")
		}
	}
	if n := known.known.Len(); n > maxStreams {
		t.Errorf("%d streams are cached", n)
	}
	if n := strings.Count(logged.String(), "label=trace values=49"); n != 1 || strings.Count(logged.String(), "\n") != 1 {
		t.Errorf("unexpected log:\n%s", logged.String())
	}
}

func TestLabelNamesAreSanitized(t *testing.T) {
	f := func(name, want string) {
		t.Helper()
		if got := sanitizeName(name); got != want {
			t.Errorf("%q becomes %q; want %q", name, got, want)
		}
	}
	f("a_1", "a_1")
	f("a.b-c", "a_b_c")
	f("1a", "_1a")
	f("über", "_ber")
	out, renamed := buildLabels(labels.FromStrings("a.b", "renamed", "a_b", "right"), map[string]string{"a-b": "outside"})
	if out.String() != `{a_b="right", exported_a_b="renamed"}` || !slices.Equal(renamed, []string{"a.b", "a-b"}) {
		t.Errorf("got %s, renamed %q", out, renamed)
	}
}
