package tailsampling

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/cluster/owner"
)

type arguments = map[string]any

// forEachMode runs a test with the arguments that change the processor's calls to the table.
func forEachMode(t *testing.T, test func(t *testing.T, a arguments)) {
	for name, a := range map[string]arguments{
		"default":     nil,
		"caches":      {"decision_cache": arguments{"sampled_cache_size": 5000, "non_sampled_cache_size": 5000}},
		"span-ingest": {"sampling_strategy": "span-ingest"},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, a) }) })
	}
}

func failRequest(context.Context) error { return errors.New("404 Not Found") }

func hangRequest(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestTracesFollowTheirOwnerWhileTheProcessRuns(t *testing.T) {
	forEachMode(t, func(t *testing.T, a arguments) {
		c := newCluster(t, a, listSuccessiveOwners("a b", 3*time.Second)...)
		defer c.stopAll()
		c.routeSpans("a", 1, "1 first!")
		c.routeSpans("a", 2, "2 first")
		c.routeSpans("a", 3, "3 first")
		time.Sleep(4 * time.Second)
		c.routeSpans("b", 1, "1 second")
		c.routeSpans("b", 2, "2 second!")
		c.routeSpans("b", 3, "3 second")
		time.Sleep(time.Second)
		c.routeSpans("a", 2, "2 at the old owner")
		time.Sleep(2 * decisionWait)
		c.routeSpans("a", 2, "2 late at the old owner")
		time.Sleep(2 * decisionWait)
		c.requireReceived("1 first!", "1 second", "2 first", "2 second!", "2 at the old owner", "2 late at the old owner")
		c.requireNoTraces()
	})
}

func TestLateSpansFollowTheDecisionsOfEarlierOwners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, listSuccessiveOwners("a b c", 15*time.Second, 5*time.Second)...)
		defer c.stopAll()
		c.routeSpans("a", 1, "kept!")
		c.routeSpans("a", 2, "rejected")
		time.Sleep(15*time.Second - time.Millisecond)
		c.setFault(failRequest) // the spans arrive before the decisions
		time.Sleep(2 * time.Millisecond)
		c.routeSpans("b", 1, "kept at b")
		c.routeSpans("b", 2, "rejected at b!")
		time.Sleep(time.Second)
		c.setFault(nil)
		c.stop("a")
		time.Sleep(5 * time.Second)
		c.stop("b")
		c.routeSpans("c", 1, "kept at c")
		c.routeSpans("c", 2, "rejected at c!")
		time.Sleep(2 * decisionWait)
		c.requireReceived("kept!", "kept at b", "kept at c")
		c.requireNoTraces()
	})
}

// The first processor has counted the spans before they left, and must not count them again.
func TestReturningTraceIsDecidedWithEachSpanOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		three := arguments{"name": "three", "type": "span_count", "span_count": arguments{"min_spans": 3, "max_spans": 3}}
		c := newCluster(t, arguments{"policies": []any{three}}, listSuccessiveOwners("a b a", 2*time.Second, 2*time.Second)...)
		defer c.stopAll()
		begin := time.Now()
		for i, name := range []string{"a", "b", "a"} {
			c.routeSpans(name, 1, fmt.Sprint(i))
			time.Sleep(2500 * time.Millisecond)
		}
		time.Sleep(decisionWait)
		if oldest := c.getNode("a").table.findOldest(); !oldest.Equal(begin) {
			t.Errorf("the oldest span has arrived %s after the first one", oldest.Sub(begin))
		}
		time.Sleep(decisionWait)
		c.requireReceived("0", "1", "2")
		c.requireNoTraces()
	})
}

func TestTransferWaitsUntilTheViewsAgree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, listSuccessiveOwners("a b", 2*time.Second)...)
		defer c.stopAll()
		c.getNode("b").cfg.View.Set(owner.NewView(listSuccessiveOwners("a b", 3*time.Second)...)) // its clock is behind
		c.routeSpans("a", 1, "first")
		time.Sleep(2 * time.Second)
		c.routeSpans("b", 1, "second!")
		c.stop("a")
		time.Sleep(2 * decisionWait)
		c.requireReceived("first", "second!")
	})
}

func TestSpansOfOtherSendersStayOnTheirNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, listSuccessiveOwners("a b", time.Second)...)
		defer c.stopAll()
		c.routeSpans("a", 0, "of a load balancer that is removed")
		time.Sleep(2 * routedGracePeriod)
		c.setFault(func(context.Context) error {
			t.Error("a has sent a request")
			return nil
		})
		d, _ := makeSpan(1, "direct!")
		if err := c.getNode("a").processor.ConsumeTraces(t.Context(), d); err != nil {
			t.Fatal(err)
		}
		time.Sleep(decisionWait + time.Second + time.Millisecond)
		c.requireReceived("direct!")
	})
}

// The owner has rejected its part of each trace. The other part must not be lost to that decision,
// nor must a rejection of the replayed part discard the owner's.
func TestReplayedSpansAreDecidedOnTheirNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, listSuccessiveOwners("b a", 15*time.Second)...)
		defer c.stopAll()
		c.routeSpans("b", 1, "1 during the crash")
		for trace, name := range map[int]string{2: "2 replayed", 1: "1 replayed!"} {
			d, _ := makeSpan(trace, name)
			time.AfterFunc(time.Duration(2-trace)*12*time.Second, func() {
				c.getNode("a").table.pinTraces(listTraces(d)...)
				c.route("a", d)
			})
		}
		time.Sleep(3 * time.Second)
		c.routeSpans("b", 2, "2 during the crash!")
		time.Sleep(3 * decisionWait)
		c.requireReceived("1 replayed!", "2 during the crash!")
		c.requireNoTraces()
	})
}

func TestTracesAreDecidedLocallyIfTheOwnerFails(t *testing.T) {
	for name, fault := range map[string]func(context.Context) error{"fails": failRequest, "hangs": hangRequest} {
		for _, stops := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s,stops=%t", name, stops), func(t *testing.T) {
				forEachMode(t, func(t *testing.T, a arguments) {
					c := newCluster(t, a, listSuccessiveOwners("a b", time.Second)...)
					defer c.stopAll()
					c.setFault(fault)
					c.routeSpans("a", 1, "first")
					time.Sleep(8 * time.Second)
					c.routeSpans("a", 1, "second!")
					if begin := time.Now(); stops {
						c.stop("a")
						if time.Since(begin) > 2*requestTimeout+time.Second {
							t.Errorf("the shutdown has taken %s", time.Since(begin))
						}
					}
					time.Sleep(2 * decisionTimeout)
					c.requireReceived("first", "second!")
					c.requireNoTraces()
				})
			})
		}
	}
}

func TestFullOwnerEvictsNoTrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, arguments{"num_traces": 2}, listSuccessiveOwners("a b", time.Second)...)
		defer c.stopAll()
		c.setFault(failRequest)
		c.routeSpans("a", 1, "1!")
		c.routeSpans("a", 2, "2!")
		time.Sleep(2 * time.Second)
		c.routeSpans("b", 3, "3!")
		synctest.Wait()
		c.setFault(nil)
		c.stop("a")
		time.Sleep(2 * decisionWait)
		c.requireReceived("1!", "2!", "3!")
	})
}

func TestAcceptedTracesLeaveRoomForNewOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, arguments{"num_traces": 4}, listSuccessiveOwners("a b", time.Second)...)
		defer c.stopAll()
		var want []string
		for trace, node := range strings.Fields("a a a b b b") {
			if trace == 3 {
				time.Sleep(2 * time.Second)
			}
			want = append(want, fmt.Sprint(trace, "!"))
			c.routeSpans(node, trace+1, want[trace])
		}
		time.Sleep(4 * decisionWait)
		c.requireReceived(want...)
	})
}

func TestLargeTracesAreSentInParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, listSuccessiveOwners("a b", time.Second)...)
		defer c.stopAll()
		routeLarge := func(trace int, name string, bytes int) {
			d, span := makeSpan(trace, name)
			span.Attributes().PutStr("text", strings.Repeat("x", bytes))
			c.route("a", d)
		}
		want := []string{"too large!", "last!"}
		routeLarge(1, "too large!", 2*maxBodyBytes)
		for i := range 9 {
			routeLarge(2, fmt.Sprint(i), maxBodyBytes/3)
			want = append(want, fmt.Sprint(i))
		}
		requests := 0
		c.setFault(func(ctx context.Context) error {
			requests++
			if requests%2 == 0 {
				return failRequest(ctx)
			}
			return nil
		})
		time.Sleep(5 * time.Second)
		c.routeSpans("b", 2, "last!")
		time.Sleep(2 * decisionWait)
		c.requireReceived(want...)
		c.requireNoTraces()
	})
}

func TestReloadKeepsTracesAndDecisions(t *testing.T) {
	forEachMode(t, func(t *testing.T, a arguments) {
		c := newCluster(t, a, owner.Member{Name: "a"})
		defer c.stopAll()
		c.routeSpans("a", 1, "decided!")
		time.Sleep(2 * decisionWait)
		c.routeSpans("a", 2, "before")
		c.reload("a", nil)
		c.routeSpans("a", 1, "late")
		c.routeSpans("a", 2, "after!")
		time.Sleep(2 * decisionWait)
		c.requireReceived("decided!", "late", "before", "after!")
		c.requireNoTraces()
	})
}

func TestFrequentReloadsDoNotPreventDecisions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, owner.Member{Name: "a"})
		defer c.stopAll()
		c.routeSpans("a", 1, "1!")
		for range 3 {
			c.requireReceived()
			time.Sleep(4 * time.Second)
			c.reload("a", nil)
		}
		c.requireReceived("1!")
	})
}

func TestReloadWithLowerLimitEvictsNoTrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, owner.Member{Name: "a"})
		defer c.stopAll()
		for i := range 3 {
			c.routeSpans("a", i, fmt.Sprint(i, "!"))
			time.Sleep(time.Second)
		}
		c.reload("a", arguments{"num_traces": 1})
		c.requireReceived("0!", "1!")
		time.Sleep(2 * decisionWait)
		c.requireReceived("0!", "1!", "2!")
	})
}

func TestLastNodeDecidesAtShutdown(t *testing.T) {
	f := func(a arguments, want ...string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, a, listSuccessiveOwners("a", time.Second)...)
			c.routeSpans("a", 1, "first", "second!")
			c.routeSpans("a", 2, "rejected")
			time.Sleep(time.Second)
			c.stopAll()
			c.requireReceived(want...)
		})
	}
	f(nil, "first", "second!")
	f(arguments{"drop_pending_traces_on_shutdown": true})
}

func TestHistoryKeepsTheLatestDecisions(t *testing.T) {
	h := decisionHistory{limit: 10}
	for i := range 95 {
		h.put(makeTraceID(i), decision{isSampled: true})
		if d, ok := h.get(makeTraceID(max(0, i-9))); !ok || !d.isSampled || len(h.young)+len(h.old) > 20 {
			t.Fatalf("after %d decisions the tenth latest is %+v, %t, and %d are stored", i+1, d, ok, len(h.young)+len(h.old))
		}
	}
}

func FuzzReceive(f *testing.F) {
	d, _ := makeSpan(1, "span")
	parts, _ := encodeSpans(d)
	spans, _, _ := joinSpans(parts)
	decisions := encodeDecisions([]traceDecision{{makeTraceID(1), true}})
	for _, seed := range [][]byte{nil, {'x'}, spans, spans[:len(spans)-1], decisions, decisions[:len(decisions)-1]} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		c := newCluster(t, nil, owner.Member{Name: "a"})
		defer c.stopAll()
		n, inputs := c.getNode("a"), 0
		err := n.Receive(t.Context(), message, func(context.Context, ptrace.Traces) error { inputs++; return nil })
		if err != nil && inputs+len(n.table.decisions.young) > 0 {
			t.Errorf("a rejected message has had an effect: %v", err)
		}
	})
}

// The processor keeps decided and undecided traces in the same num_traces entries.
func TestLateSpansFollowDecisionsThatTheProcessorHasEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, arguments{"num_traces": 4}, owner.Member{Name: "a"})
		defer c.stopAll()
		c.routeSpans("a", 1, "kept!")
		c.routeSpans("a", 2, "rejected")
		time.Sleep(2 * decisionWait)
		for trace := 3; trace <= 6; trace++ {
			c.routeSpans("a", trace, "undecided!")
		}
		c.routeSpans("a", 1, "late")
		c.routeSpans("a", 2, "late and rejected!")
		time.Sleep(2 * decisionWait)
		c.requireReceived("kept!", "late", "undecided!", "undecided!", "undecided!", "undecided!")
	})
}

func TestTracesBeyondTheLimitAreDecided(t *testing.T) {
	for _, blocks := range []bool{false, true} {
		forEachMode(t, func(t *testing.T, mode arguments) {
			a := arguments{"num_traces": 2, "block_on_overflow": blocks}
			maps.Copy(a, mode)
			c := newCluster(t, a, owner.Member{Name: "a"})
			defer c.stopAll()

			var want []string
			for trace := range 6 {
				want = append(want, fmt.Sprint(trace, "!"))
				c.routeSpans("a", trace, want[trace])
				c.routeSpans("a", 100+trace, "rejected")
			}
			time.Sleep(10 * decisionWait)
			c.requireReceived(want...)
		})
	}
}

func TestEvictedTraceStaysWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, arguments{"num_traces": 3}, owner.Member{Name: "a"})
		defer c.stopAll()

		arrival := time.Now()
		c.routeSpans("a", 1, "first")
		time.Sleep(time.Millisecond)
		for trace := 2; trace <= 4; trace++ {
			c.routeSpans("a", trace, "rejected")
		}
		synctest.Wait()
		if oldest := c.getNode("a").table.findOldest(); !oldest.Equal(arrival) {
			t.Errorf("the oldest undecided span is from %v, want %v", oldest, arrival)
		}

		c.routeSpans("a", 1, "second!")
		time.Sleep(3 * time.Second)
		c.routeSpans("a", 1, "late")
		synctest.Wait()
		c.requireReceived("first", "second!", "late")

		time.Sleep(2 * decisionWait)
		c.requireNoTraces()
	})
}
