package store

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// runWithReceiver runs f with a Store whose receiver responds with a to matching requests, and
// accepts the others.
func runWithReceiver(t *testing.T, a deliver.Answer, matches func(tenant string, names []string) bool, f func(*storeFixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		g := startStore(t, vfs.NewMem(), nil)
		defer g.stop()
		g.mu.Lock()
		g.respond = func(tenant string, names []string) deliver.Answer {
			time.Sleep(100 * time.Millisecond)
			if matches != nil && matches(tenant, names) {
				return a
			}
			return deliver.Answer{}
		}
		g.mu.Unlock()
		f(g)
	})
}

// numberNames returns names that sort by their numbers.
func numberNames(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("%s%04d", prefix, i))
	}
	return names
}

// checkDelivered sleeps, and then checks that exactly the wanted items have arrived, each once.
func (s *storeFixture) checkDelivered(after time.Duration, want ...[]string) {
	s.t.Helper()
	time.Sleep(after)
	if diff := cmp.Diff(slices.Sorted(slices.Values(slices.Concat(want...))), slices.Sorted(slices.Values(s.delivered()))); diff != "" {
		s.t.Errorf("missing (-) or unexpected (+):\n%s", diff)
	}
}

// sendSpans sends one request of spans.
func (s *storeFixture) sendSpans(ctx context.Context, names ...string) {
	s.t.Helper()
	d := ptrace.NewTraces()
	list := d.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
	for _, name := range names {
		list.AppendEmpty().SetName(name)
	}
	if err := s.Gate().Traces(ctx, d); err != nil {
		s.t.Fatal(err)
	}
}

func (s *storeFixture) sendAll(names []string) {
	s.t.Helper()
	for _, name := range names {
		s.sendSpanAndMetric(name)
	}
}

func hasBadName(_ string, names []string) bool { return strings.Contains(fmt.Sprint(names), "bad") }

func TestRejectedMetricsDoNotBlockTraces(t *testing.T) {
	runWithReceiver(t, deliver.Answer{Outcome: deliver.Barred}, func(_ string, names []string) bool { return names[0][0] == 'm' }, func(g *storeFixture) {
		g.sendAll(numberNames("", 3*defaultMaxItems))
		g.checkDelivered(time.Second, numberNames("span ", 3*defaultMaxItems))
	})
}

// One at a time, a thousand requests would take a hundred seconds.
func TestMetricsKeepUpWithSlowReceiverInOrder(t *testing.T) {
	runWithReceiver(t, deliver.Answer{}, nil, func(g *storeFixture) {
		g.sendAll(numberNames("", 1000))
		time.Sleep(time.Second)
		if got := slices.DeleteFunc(g.delivered(), func(name string) bool { return name[0] == 's' }); !slices.Equal(got, numberNames("metric ", 1000)) {
			g.t.Errorf("%d of 1000 have arrived, or not in order", len(got))
		}
	})
}

func TestOnlyRejectedRequestIsDropped(t *testing.T) {
	runWithReceiver(t, deliver.Answer{Outcome: deliver.Rejected}, hasBadName, func(g *storeFixture) {
		g.sendAll(slices.Insert(numberNames("", 100), 50, "bad"))
		g.checkDelivered(time.Minute, numberNames("span ", 100), numberNames("metric ", 100))
		if n := g.sumMetric("otelcol_exporter_send_failed_spans_total"); n != 1 {
			g.t.Errorf("%g spans count as failed; want 1", n)
		}
	})
}

// The receiver stores the valid spans of a request that it rejects.
func TestRejectedRequestIsNotRepeated(t *testing.T) {
	for _, batched := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g := startStore(t, vfs.NewMem(), errUnreachable)
			defer g.stop()
			for _, name := range slices.Insert(numberNames("", 100), 50, "bad") {
				ctx := t.Context()
				if batched {
					ctx = WithBatch(ctx, Batch{Number: 1, Wait: time.Second})
				}
				g.sendSpans(ctx, name)
			}
			g.mu.Lock()
			g.fail, g.respond = nil, func(_ string, names []string) deliver.Answer {
				if !hasBadName("", names) {
					return deliver.Answer{}
				}
				_ = g.export(t.Context(), slices.DeleteFunc(names, func(name string) bool { return name == "bad" }))
				return deliver.Answer{Outcome: deliver.Rejected}
			}
			g.mu.Unlock()
			g.checkDelivered(time.Minute, numberNames("", 100))
		})
	}
}

// The response does not mention the size of the request, and one span alone is too large.
func TestThrottledRequestIsHalvedAndDoesNotBlockOthers(t *testing.T) {
	huge := "bad" + strings.Repeat("x", 100_000)
	aboveBurst := func(_ string, names []string) bool { return len(names) > 30 || hasBadName("", names) }
	runWithReceiver(t, deliver.Answer{Outcome: deliver.Failed, Throttled: true}, aboveBurst, func(g *storeFixture) {
		g.sendSpans(g.t.Context(), append(numberNames("one ", 100), huge)...)
		g.sendAll(numberNames("", 20))
		g.checkDelivered(20*time.Minute, numberNames("one ", 100), numberNames("span ", 20), numberNames("metric ", 20))
	})
}

func TestHundredsOfRejectedOriginsDelayNoOther(t *testing.T) {
	runWithReceiver(t, deliver.Answer{Outcome: deliver.Barred}, func(tenant string, _ []string) bool { return tenant[0] == 'b' }, func(g *storeFixture) {
		for _, tenant := range append(numberNames("bad", 300), numberNames("good", 100)...) {
			g.sendSpans(withTenant(g.t.Context(), tenant), "")
		}
		g.checkDelivered(5*time.Second, numberNames("good", 100))
	})
}

func TestOversizedRequestArrivesInParts(t *testing.T) {
	tooLarge := func(_ string, names []string) bool { return len(names) > 7 || hasBadName("", names) }
	runWithReceiver(t, deliver.Answer{Outcome: deliver.TooLarge}, tooLarge, func(g *storeFixture) {
		g.sendSpans(g.t.Context(), append(numberNames("one ", 100), "bad")...)
		g.sendAll(numberNames("", 100))
		g.checkDelivered(time.Minute, numberNames("one ", 100), numberNames("span ", 100), numberNames("metric ", 100))
	})
}

var internalError = deliver.Answer{Outcome: deliver.Failed, Broken: true}

func TestDataSurvivesHourOfInternalErrors(t *testing.T) {
	var healthy atomic.Bool
	runWithReceiver(t, internalError, func(string, []string) bool { return !healthy.Load() }, func(g *storeFixture) {
		for _, name := range numberNames("", 360) {
			g.sendSpanAndMetric(name)
			time.Sleep(10 * time.Second)
		}
		healthy.Store(true)
		g.checkDelivered(time.Minute, numberNames("span ", 360), numberNames("metric ", 360))
	})
}

func TestFailingRequestsAreQuarantinedAndDroppedAfterADay(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates a day")
	}
	runWithReceiver(t, internalError, hasBadName, func(g *storeFixture) {
		for _, name := range numberNames("", 30) {
			g.sendAll([]string{"bad", name})
		}
		g.checkDelivered(2*time.Minute, numberNames("span ", 30), numberNames("metric ", 30))
		time.Sleep(writer.QuarantineRetention + time.Hour)
		g.sendSpanAndMetric("good")
		time.Sleep(time.Second)
		if _, err := g.Health(); err != nil || g.Status()[0].Dropped[deliver.TooOldReason] != 60 {
			g.t.Errorf("after a day: %v, %+v", err, g.Status())
		}
	})
}

// withTenant returns the context of a tenant's request.
func withTenant(ctx context.Context, tenant string) context.Context {
	return client.NewContext(ctx, client.Info{Metadata: client.NewMetadata(map[string][]string{"Tenant": {tenant}, "Cookie": {"secret"}})})
}

func TestTenantOfDataSurvivesKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startStore(t, vfs.NewMem(), errUnreachable)
		for _, name := range numberNames("", 30) {
			g.sendSpans(withTenant(t.Context(), "a"), name)
			g.sendSpans(withTenant(t.Context(), "b"), name)
			g.sendSpans(t.Context(), name)
		}
		disk := g.disk.Crash()
		g.stop()
		g = startStore(t, disk, nil)
		defer g.stop()
		g.checkDelivered(time.Second, numberNames("a", 30), numberNames("b", 30), numberNames("", 30))
	})
}

// The tenant is rate-limited or denied access, for a second or for an hour.
func TestRejectedTenantKeepsItsDataAndDoesNotBlockOthers(t *testing.T) {
	f := func(outcome deliver.Outcome, d time.Duration) {
		var healthy atomic.Bool
		runWithReceiver(t, deliver.Answer{Outcome: outcome}, func(tenant string, _ []string) bool { return tenant == "a" && !healthy.Load() }, func(g *storeFixture) {
			for _, name := range numberNames("", 50) {
				g.sendSpans(withTenant(g.t.Context(), "a"), name)
				g.sendSpans(withTenant(g.t.Context(), "b"), name)
			}
			g.checkDelivered(time.Second, numberNames("b", 50))
			time.Sleep(d)
			healthy.Store(true)
			g.checkDelivered(2*time.Minute, numberNames("a", 50), numberNames("b", 50))
		})
	}
	f(deliver.Failed, time.Hour)
	f(deliver.Barred, time.Second)
	f(deliver.Barred, time.Hour)
}

func TestStatusNamesAFailingTenant(t *testing.T) {
	runWithReceiver(t, deliver.Answer{Outcome: deliver.Barred}, func(tenant string, _ []string) bool { return tenant == "a" }, func(g *storeFixture) {
		for _, name := range numberNames("", 5) {
			g.sendSpans(withTenant(g.t.Context(), "a"), name)
			g.sendSpans(withTenant(g.t.Context(), "b"), name)
			time.Sleep(2 * time.Second)
		}
		if failing := g.Status()[0].FailingTenants; !failing.Has("a") || failing.Count != 1 {
			g.t.Errorf("the failing tenants are %+v", failing)
		}
	})
}

func TestExpiredTokensDoNotBlockNewOnes(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates a hundred queues for ten minutes")
	}
	runWithReceiver(t, deliver.Answer{Outcome: deliver.Barred}, func(token string, _ []string) bool { return token[0] == 'o' }, func(g *storeFixture) {
		for _, token := range append(numberNames("old", testenv.Pick(150, 1000)), numberNames("new", 100)...) {
			g.sendSpans(withTenant(g.t.Context(), token), "")
		}
		g.checkDelivered(maxBarredAge+2*time.Minute, numberNames("new", 100))
	})
}

func TestBatchWaitsOnDiskForLastPartOrTimeout(t *testing.T) {
	runWithReceiver(t, deliver.Answer{}, nil, func(g *storeFixture) {
		f := func(b Batch, items int, after time.Duration, want ...int) {
			g.t.Helper()
			g.sendSpans(WithBatch(g.t.Context(), b), numberNames("", items)...)
			time.Sleep(after)
			g.mu.Lock()
			defer g.mu.Unlock()
			if !slices.Equal(g.sizes, want) {
				g.t.Errorf("requests have %v items; want %v", g.sizes, want)
			}
			g.sizes = nil
		}
		f(Batch{Number: 1, Wait: time.Hour}, 2, time.Minute)
		f(Batch{Number: 1}, 3, time.Second, 5)
		f(Batch{Number: 2, Wait: time.Minute}, 2, 50*time.Second)
		f(Batch{Number: 2, Wait: 10 * time.Second}, 2, 11*time.Second, 4)
		f(Batch{Number: 3, MaxItems: 6}, 20, time.Second, 5, 5, 5, 5)
		f(Batch{Number: 4, Wait: time.Hour}, 1, time.Second)
		g.stop()
		if !slices.Equal(g.sizes, []int{1}) {
			g.t.Error("the incomplete batch was not sent at shutdown")
		}
	})
}

// The build of commit 19fe592 had one queue for all signals.
func TestQueueOfOlderVersionIsDelivered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		for _, name := range []string{"0000000001.log", "cursor"} {
			content, err := os.ReadFile("testdata/19fe592/" + name)
			if err := errors.Join(err, disk.MkdirAll("log/otlp")); err != nil {
				t.Fatal(err)
			}
			f, err := disk.Create("log/otlp/"+name, false)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := f.WriteAt(content, 0); err != nil {
				t.Fatal(err)
			}
		}
		g := startStore(t, disk, nil)
		defer g.stop()
		g.checkDelivered(time.Second, numberNames("span ", 12), numberNames("metric ", 12))
	})
}

func TestExporterFormsItsOwnBatches(t *testing.T) {
	runWithReceiver(t, deliver.Answer{}, nil, func(g *storeFixture) {
		configure := func(b Batching) {
			g.Configure(Settings{Lanes: 10, MinBackoff: time.Second, MaxBackoff: time.Second, Batching: b})
		}
		f := func(items int, after time.Duration, want ...int) {
			g.t.Helper()
			g.sendSpans(g.t.Context(), numberNames("", items)...)
			time.Sleep(after)

			g.mu.Lock()
			defer g.mu.Unlock()
			if !slices.Equal(g.sizes, want) {
				g.t.Errorf("requests have %v items; want %v", g.sizes, want)
			}
			g.sizes = nil
		}

		configure(Batching{Timeout: time.Minute, MinSize: 5, MaxSize: 6})
		f(2, time.Second)
		f(3, time.Second, 5)
		f(2, 50*time.Second)
		f(2, 11*time.Second, 4)
		f(20, time.Second, 5, 5, 5, 5)

		configure(Batching{Timeout: time.Minute, MaxSize: 1, InBytes: true})
		f(3, time.Second, 1, 1, 1)

		// A limit also applies to the requests that are already queued.
		configure(Batching{})
		g.setError(errUnreachable)
		f(20, time.Second)
		configure(Batching{Timeout: time.Minute, MaxSize: 6})
		g.setError(nil)
		f(0, time.Minute, 5, 5, 5, 5)
	})
}
