package otel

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

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/internal/long"
	"github.com/divvy-collector/divvy/queue"
	"github.com/divvy-collector/divvy/vfs"
)

// judged runs f with a Store whose receiver answers with a to the requests that it minds.
func judged(t *testing.T, a deliver.Answer, minds func(tenant string, names []string) bool, f func(*rig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, vfs.NewMem(), nil)
		defer g.stop()
		g.mu.Lock()
		g.judge = func(tenant string, names []string) deliver.Answer {
			if time.Sleep(100 * time.Millisecond); minds != nil && minds(tenant, names) {
				return a
			}
			return deliver.Answer{}
		}
		g.mu.Unlock()
		f(g)
	})
}

// numbered returns names that sort by their numbers.
func numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("%s%04d", prefix, i))
	}
	return names
}

// has fails the test unless, after a while, exactly these have arrived, each once.
func (g *rig) has(after time.Duration, want ...[]string) {
	g.t.Helper()
	time.Sleep(after)
	if diff := cmp.Diff(slices.Sorted(slices.Values(slices.Concat(want...))), slices.Sorted(slices.Values(g.delivered()))); diff != "" {
		g.t.Errorf("missing (-) or too much (+):\n%s", diff)
	}
}

// spans sends one request of spans.
func (g *rig) spans(ctx context.Context, names ...string) {
	g.t.Helper()
	d := ptrace.NewTraces()
	list := d.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
	for _, name := range names {
		list.AppendEmpty().SetName(name)
	}
	if err := g.Gate().Traces(ctx, d); err != nil {
		g.t.Fatal(err)
	}
}

func (g *rig) takeAll(names []string) {
	g.t.Helper()
	for _, name := range names {
		g.take(name)
	}
}

func anyBad(_ string, names []string) bool { return strings.Contains(fmt.Sprint(names), "bad") }

func TestAReceiverThatHasNoMetricsGetsAllTraces(t *testing.T) {
	judged(t, deliver.Answer{Outcome: deliver.Barred}, func(_ string, names []string) bool { return names[0][0] == 'm' }, func(g *rig) {
		g.takeAll(numbered("", 3*maxItems))
		g.has(time.Second, numbered("span ", 3*maxItems))
	})
}

// One at a time, a thousand requests would take a hundred seconds.
func TestMetricsKeepUpWithAFarReceiverInOrder(t *testing.T) {
	judged(t, deliver.Answer{}, nil, func(g *rig) {
		g.takeAll(numbered("", 1000))
		time.Sleep(time.Second)
		if got := slices.DeleteFunc(g.delivered(), func(name string) bool { return name[0] == 's' }); !slices.Equal(got, numbered("metric ", 1000)) {
			g.t.Errorf("%d of 1000 have arrived, or not in order", len(got))
		}
	})
}

func TestARejectedRequestTakesNoOtherAlong(t *testing.T) {
	judged(t, deliver.Answer{Outcome: deliver.Rejected}, anyBad, func(g *rig) {
		g.takeAll(slices.Insert(numbered("", 100), 50, "bad"))
		g.has(time.Minute, numbered("span ", 100), numbered("metric ", 100))
		if n := g.count("otelcol_exporter_send_failed_spans_total"); n != 1 {
			g.t.Errorf("%g spans count as failed; want 1", n)
		}
	})
}

// The receiver stores the valid spans of a request that it rejects.
func TestRejectedRequestIsNotRepeated(t *testing.T) {
	for _, batched := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t, vfs.NewMem(), errAway)
			defer g.stop()
			for _, name := range slices.Insert(numbered("", 100), 50, "bad") {
				ctx := t.Context()
				if batched {
					ctx = WithBatch(ctx, Batch{Number: 1, Wait: time.Second})
				}
				g.spans(ctx, name)
			}
			g.mu.Lock()
			g.fail, g.judge = nil, func(_ string, names []string) deliver.Answer {
				if !anyBad("", names) {
					return deliver.Answer{}
				}
				_ = g.export(t.Context(), slices.DeleteFunc(names, func(name string) bool { return name == "bad" }))
				return deliver.Answer{Outcome: deliver.Rejected}
			}
			g.mu.Unlock()
			g.has(time.Minute, numbered("", 100))
		})
	}
}

// No text says that the request is too large, and one span is too large alone.
func TestThrottledRequestIsHalvedAndBlocksNothing(t *testing.T) {
	huge := "bad" + strings.Repeat("x", 100_000)
	aboveBurst := func(_ string, names []string) bool { return len(names) > 30 || anyBad("", names) }
	judged(t, deliver.Answer{Outcome: deliver.Failed, Throttled: true}, aboveBurst, func(g *rig) {
		g.spans(g.t.Context(), append(numbered("one ", 100), huge)...)
		g.takeAll(numbered("", 20))
		g.has(20*time.Minute, numbered("one ", 100), numbered("span ", 20), numbered("metric ", 20))
	})
}

func TestHundredsOfRejectedOriginsDelayNoOther(t *testing.T) {
	judged(t, deliver.Answer{Outcome: deliver.Barred}, func(tenant string, _ []string) bool { return tenant[0] == 'b' }, func(g *rig) {
		for _, tenant := range append(numbered("bad", 300), numbered("good", 100)...) {
			g.spans(from(g.t.Context(), tenant), "")
		}
		g.has(5*time.Second, numbered("good", 100))
	})
}

func TestWhatIsTooLargeArrivesInParts(t *testing.T) {
	tooLarge := func(_ string, names []string) bool { return len(names) > 7 || anyBad("", names) }
	judged(t, deliver.Answer{Outcome: deliver.TooLarge}, tooLarge, func(g *rig) {
		g.spans(g.t.Context(), append(numbered("one ", 100), "bad")...)
		g.takeAll(numbered("", 100))
		g.has(time.Minute, numbered("one ", 100), numbered("span ", 100), numbered("metric ", 100))
	})
}

var internalError = deliver.Answer{Outcome: deliver.Failed, Broken: true}

func TestAnHourOfInternalErrorsLosesNothing(t *testing.T) {
	var well atomic.Bool
	judged(t, internalError, func(string, []string) bool { return !well.Load() }, func(g *rig) {
		for _, name := range numbered("", 360) {
			g.take(name)
			time.Sleep(10 * time.Second)
		}
		well.Store(true)
		g.has(time.Minute, numbered("span ", 360), numbered("metric ", 360))
	})
}

func TestRequestsThatMakeTheReceiverFailLetOthersPassAndGoAfterADay(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates a day")
	}
	judged(t, internalError, anyBad, func(g *rig) {
		for _, name := range numbered("", 30) {
			g.takeAll([]string{"bad", name})
		}
		g.has(2*time.Minute, numbered("span ", 30), numbered("metric ", 30))
		time.Sleep(keepFor + time.Hour)
		g.take("good")
		time.Sleep(time.Second)
		if _, err := g.Health(); err != nil || g.Status()[0].Dropped[deliver.TooOldReason] != 60 {
			g.t.Errorf("after a day: %v, %+v", err, g.Status())
		}
	})
}

// from returns the context of a tenant's request.
func from(ctx context.Context, tenant string) context.Context {
	return client.NewContext(ctx, client.Info{Metadata: client.NewMetadata(map[string][]string{"Tenant": {tenant}, "Cookie": {"secret"}})})
}

func TestDataKeepTheirTenantThroughAKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, vfs.NewMem(), errAway)
		for _, name := range numbered("", 30) {
			g.spans(from(t.Context(), "a"), name)
			g.spans(from(t.Context(), "b"), name)
			g.spans(t.Context(), name)
		}
		disk := g.disk.Crash()
		g.stop()
		g = newRig(t, disk, nil)
		defer g.stop()
		g.has(time.Second, numbered("a", 30), numbered("b", 30), numbered("", 30))
		if o := g.settings.Load().Needs.originOf(from(t.Context(), "a")); strings.Contains(string(o), "secret") {
			t.Errorf("a header is kept that nobody needs: %s", o)
		}
	})
}

// Whether it is over its limit or not let in, and for a moment or for an hour.
func TestATenantThatIsRefusedHoldsNobodyUpAndLosesNothing(t *testing.T) {
	f := func(outcome deliver.Outcome, d time.Duration) {
		var well atomic.Bool
		judged(t, deliver.Answer{Outcome: outcome}, func(tenant string, _ []string) bool { return tenant == "a" && !well.Load() }, func(g *rig) {
			for _, name := range numbered("", 50) {
				g.spans(from(g.t.Context(), "a"), name)
				g.spans(from(g.t.Context(), "b"), name)
			}
			g.has(time.Second, numbered("b", 50))
			time.Sleep(d)
			well.Store(true)
			g.has(2*time.Minute, numbered("a", 50), numbered("b", 50))
		})
	}
	f(deliver.Failed, time.Hour)
	f(deliver.Barred, time.Second)
	f(deliver.Barred, time.Hour)
}

func TestTokensThatHaveExpiredLetNewOnesPass(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates a hundred queues for ten minutes")
	}
	judged(t, deliver.Answer{Outcome: deliver.Barred}, func(token string, _ []string) bool { return token[0] == 'o' }, func(g *rig) {
		for _, token := range append(numbered("old", long.Pick(150, 1000)), numbered("new", 100)...) {
			g.spans(from(g.t.Context(), token), "")
		}
		g.has(barredFor+2*time.Minute, numbered("new", 100))
	})
}

func TestABatchWaitsOnDiskForItsLastPartOrItsTime(t *testing.T) {
	judged(t, deliver.Answer{}, nil, func(g *rig) {
		f := func(b Batch, items int, after time.Duration, want ...int) {
			g.t.Helper()
			g.spans(WithBatch(g.t.Context(), b), numbered("", items)...)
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
		if g.stop(); !slices.Equal(g.sizes, []int{1}) {
			g.t.Error("the end does not send what waits")
		}
	})
}

// The build of commit 19fe592 had one log for all signals.
func TestTheLogOfAnOlderVersionIsDelivered(t *testing.T) {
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
		g := newRig(t, disk, nil)
		defer g.stop()
		g.has(time.Second, numbered("span ", 12), numbered("metric ", 12))
	})
}

func FuzzEntry(f *testing.F) {
	f.Add(uint8('t'), []byte("\n\x00"))
	f.Add(uint8('M'), []byte("\x02{}\n\x00"))
	f.Fuzz(func(t *testing.T, kind uint8, payload []byte) {
		e, err := entryOf(queue.Record{Kind: kind, Payload: payload})
		if err != nil {
			return
		}
		e.origin.restore(t.Context())
		if again, err := entryOf(e.record(queue.Record{})); err != nil || fmt.Sprint(again) != fmt.Sprint(e) {
			t.Errorf("%v is read as %v: %v", e, again, err)
		}
	})
}
