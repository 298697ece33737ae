package writer

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/order"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// startInOutage starts nodes and lets them collect a backlog.
func (f *fleet) startInOutage(names ...string) {
	for _, name := range names {
		f.start(name, nil)
	}
	f.scrape(10 * time.Second)
	f.startOutage()
	f.scrape(time.Minute)
}

func TestAnyChangesDuringAnOutageLoseNothing(t *testing.T) {
	seeds := []uint64{36, 103, 104, 191, 315, 409} // regression seeds
	for seed := range testenv.Pick[uint64](10, 1000) {
		seeds = append(seeds, seed)
	}
	if testenv.IsShort(t) {
		seeds = seeds[:2]
	}
	for _, seed := range slices.Compact(slices.Sorted(slices.Values(seeds))) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			runFleet(t, func(t *testing.T, f *fleet) {
				f.startInOutage("a", "b", "c")
				random := rand.New(rand.NewPCG(seed, 1))
				for step := range 8 {
					names := f.listNodes()
					name, disk := names[random.IntN(len(names))], (*vfs.Mem)(nil)
					switch change := random.IntN(5); {
					case change == 0 || len(names) == 1:
						name = fmt.Sprint("new", step)
					case change == 1:
						f.stop(name)
						name = ""
					case change == 2:
						f.stop(name)
					case change == 3:
						disk = f.stop(name)
					default:
						disk = f.kill(name)
					}
					f.scrape(10 * time.Second)
					if name != "" {
						f.start(name, disk)
					}
					f.scrape(time.Duration(1+random.IntN(4)) * 5 * time.Second)
				}
				f.setFault(nil)
				if len(f.listNodes()) == 1 {
					f.scrape(f.maxBackoff) // no peer's message ends its backoff
				}
				f.scrape(time.Minute)
				f.checkComplete()
				f.scrape(2 * time.Minute)
				for _, name := range f.listNodes() {
					if left, _ := f.nodes[name].disk.List("data/out.guests"); len(left) > 0 {
						t.Errorf("%s keeps the empty guest queues %q", name, left)
					}
				}
			})
		})
	}
}

func TestStatusShowsHeldAwaitedAndStrandedBacklogs(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.startInOutage("a", "b")
		backlog := f.nodes["a"].status().Backlog
		f.stop("a")
		if held := f.nodes["b"].status().Held; len(held) != 1 || held[0].Node != "a" || held[0].Items != backlog {
			t.Errorf("b holds %+v; want the %d samples of a", held, backlog)
		}
		c := f.start("c", nil)
		f.scrape(20 * time.Second)
		if s := c.status(); s.WaitsFor != "b" {
			t.Errorf("c waits for %q; want b", s.WaitsFor)
		}
		backlog = f.nodes["b"].status().Backlog
		f.kill("b")
		f.scrape(15 * time.Second)
		if stranded := c.status().Stranded; len(stranded) != 1 || stranded[0].Node != "b" || stranded[0].Items < backlog*9/10 {
			t.Errorf("c reports the stranded backlogs %+v; want about %d samples of b", stranded, backlog)
		}
	})
}

func TestHealthyReceiverCausesNoMessagesOrDelay(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.start("a", nil)
		f.start("b", nil)
		f.scrape(15 * time.Second)
		f.mu.Lock()
		before := f.messages
		f.mu.Unlock()
		f.stop("a")
		for range 10 {
			if err := f.write(t.Context(), "b", "/0"); err != nil {
				t.Fatal(err)
			}
			f.wait(50 * time.Millisecond)
			f.checkComplete()
			f.wait(time.Second)
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.messages != before {
			t.Errorf("%d messages", f.messages-before)
		}
	})
}

func TestDeadNodeDelaysOthersByTheTimeoutAtMost(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.maxBackoff = 5 * time.Second
		f.orderTimeout = 20 * time.Second
		f.startInOutage("a", "b")
		f.kill("a")
		f.scrape(20 * time.Second)
		f.setFault(nil)
		f.scrape(30 * time.Second)
		if s := f.nodes["b"].status(); s.Backlog > 0 {
			t.Errorf("30 s after the outage: %+v", s)
		}
	})
}

func TestNodeWithoutARouteSendsThroughAPeer(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		a := f.start("a", nil)
		f.start("b", nil)
		f.scrape(10 * time.Second)
		f.setFault(func(node, _, _ string) deliver.Answer { return map[string]deliver.Answer{"a": unreachable}[node] })
		f.scrape(5 * time.Second)
		f.start("c", nil)
		f.wait(2 * time.Second) // a real node announces its start 5 s ahead
		f.scrape(25 * time.Second)
		f.checkComplete()
		if a.status().Via == "" {
			t.Errorf("a does not relay: %+v", a.status())
		}
		if err := a.Handlers()[0].WaitOrdered(t.Context(), time.Time{}); err == nil {
			t.Error("relayed samples count as delivered, so a new owner would not wait for them")
		}
		f.setFault(nil)
		f.scrape(15 * time.Second)
		handedOver := a.status().HandedOver
		f.scrape(time.Minute)
		f.checkComplete()
		if a.status().Via != "" || a.status().HandedOver != handedOver {
			t.Errorf("a still relays: %+v", a.status())
		}
	})
}

// The outage ends for all nodes but the one with the oldest samples, which the new node waits for.
func TestNodeThatAloneGetsErrorsSendsThroughAPeer(t *testing.T) {
	for _, a := range []deliver.Answer{internalError, {Outcome: deliver.Failed, Throttled: true, Text: "429"}} {
		runFleet(t, func(t *testing.T, f *fleet) {
			f.maxBackoff = 5 * time.Second
			f.startInOutage("a")
			f.start("b", nil)
			f.wait(2 * time.Second)
			f.scrape(20 * time.Second)
			f.setFault(func(node, _, _ string) deliver.Answer { return map[string]deliver.Answer{"a": a}[node] })
			f.scrape(30 * time.Second)
			f.checkComplete()
		})
	}
}

func TestFailingGuestQueueIsBypassed(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.maxBackoff = 5 * time.Second
		f.start("a", nil)
		f.start("b", nil)
		if err := f.write(t.Context(), "a", "/poison"); err != nil {
			t.Fatal(err)
		}
		f.stop("a")
		f.scrape(order.DefaultTimeout + 30*time.Second)
		if f.countMissing("") != 1 {
			t.Errorf("%d samples are missing; want only the one that makes the receiver fail", f.countMissing(""))
		}
	})
}

func TestOutageWithInternalErrorsKeepsTheOrder(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.maxBackoff = 5 * time.Second
		f.startInOutage("a", "b")
		f.setFault(func(_, _, _ string) deliver.Answer { return internalError })
		f.stop("a")
		f.start("c", nil)
		f.scrape(20 * time.Minute)
		f.setFault(nil)
		f.scrape(time.Minute)
		f.checkComplete()
	})
}

// The receiver recovers at various points during a request that hangs.
func TestHangingRequestKeepsItsPlaceInTheOrder(t *testing.T) {
	for extra := time.Duration(0); extra <= 35*time.Second; extra += 5 * time.Second {
		runFleet(t, func(t *testing.T, f *fleet) {
			f.maxBackoff = 5 * time.Second
			f.start("a", nil)
			f.hangs.Store(true)
			f.scrape(20 * time.Second)
			b := f.start("b", nil)
			f.wait(2 * time.Second)
			f.scrape(20*time.Second + extra)
			if s := b.status(); s.Err == "" {
				t.Errorf("the waiting node names no failure: %+v", s)
			}
			f.hangs.Store(false)
			f.scrape(time.Minute)
			f.checkComplete()
		})
	}
}

// The nodes begin their requests at the same time, or the given time apart.
func TestSlowReceiverIsNoFailure(t *testing.T) {
	for offset := time.Duration(0); offset <= 12*time.Second; offset += 2 * time.Second {
		runFleet(t, func(t *testing.T, f *fleet) {
			nodes := []*node{f.start("a", nil), f.start("b", nil), f.start("c", nil)}
			f.wait(time.Minute)

			f.slowness.Store(int64(20 * time.Second))
			for _, n := range nodes {
				if err := f.write(t.Context(), n.name, "/"+n.name); err != nil {
					t.Fatal(err)
				}
				f.wait(offset)
			}

			for i := range 24 {
				f.scrape(5 * time.Second)
				for _, n := range nodes {
					s := n.status()
					hasError := s.Err != "" && s.WaitsFor == "" // a waiting node names its unanswered probes
					isFailing := hasError || !s.FailingSince.IsZero()
					if isFailing || s.Via != "" {
						t.Fatalf("offset %s, scrape %d, node %s: %+v", offset, i, n.name, s.Endpoint)
					}
				}
			}

			f.slowness.Store(0)
			f.scrape(time.Minute)
			f.checkComplete()
		})
	}
}

func TestOutageOfAllNodesMovesNothing(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.startInOutage("a", "b")
		f.setFault(nil)
		f.scrape(time.Minute)
		f.checkComplete()
		if f.nodes["a"].status().HandedOver+f.nodes["b"].status().HandedOver > 0 {
			t.Error("a backlog has moved")
		}
	})
}

func TestBacklogStaysIfNoPeerCanSendIt(t *testing.T) {
	for name, c := range map[string]testConfig{"another tenant": {url: "http://other@receiver"}, "no room": {url: "http://receiver", maxBytes: 100}} {
		t.Run(name, func(t *testing.T) {
			runFleet(t, func(t *testing.T, f *fleet) {
				f.startInOutage("a")
				f.start("b", nil).configure(t, c)
				disk := f.stop("a")
				if held := f.nodes["b"].status().Held; len(held) > 0 {
					t.Errorf("b holds %+v", held)
				}
				f.start("a", disk)
				f.setFault(nil)
				f.wait(time.Minute)
				f.checkComplete()
			})
		})
	}
}

func TestHandoverBeginsWhenTheNodeBeginsToLeave(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.startInOutage("a", "b", "c")
		a := f.nodes["a"]
		close(f.nodes["b"].leaving)
		close(a.leaving)
		f.scrape(5 * time.Second)

		if s := a.status(); s.Backlog > 0 || len(f.nodes["c"].status().Held) != 2 {
			t.Errorf("a still has %d samples, and c holds %+v", s.Backlog, f.nodes["c"].status().Held)
		}

		f.scrape(5 * time.Second)
		f.stop("a")
		f.stop("b")
		f.scrape(10 * time.Second)
		f.setFault(nil)
		f.scrape(f.maxBackoff + time.Minute)
		f.checkComplete()
	})
}

func TestPeerThatObeysRetryAfterIsNotOvertaken(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.orderTimeout = 20 * time.Second
		f.start("a", nil)
		f.setFault(func(_, _, _ string) deliver.Answer {
			return deliver.Answer{Outcome: deliver.Failed, Throttled: true, RetryAfter: 5 * time.Minute, Text: "429"}
		})
		f.scrape(20 * time.Second)

		f.setFault(nil)
		f.start("b", nil)
		f.wait(2 * time.Second)
		f.scrape(6 * time.Minute)
		f.checkComplete()
	})
}

// The peer falls behind because the receiver demands it, whether it is short of CPU time or not.
func TestRateLimitedPeerIsNotOvertaken(t *testing.T) {
	f := func(starved []string, limited string, retryAfter time.Duration) {
		t.Run(fmt.Sprint(starved, " ", limited, " ", retryAfter), func(t *testing.T) {
			runFleet(t, func(t *testing.T, f *fleet) {
				f.starved = starved
				f.start("a", nil)
				f.setFault(func(node, _, _ string) deliver.Answer {
					if !strings.Contains(limited, node) {
						return deliver.Answer{}
					}
					return deliver.Answer{Outcome: deliver.Failed, Throttled: true, RetryAfter: retryAfter, Text: "429"}
				})
				f.scrape(20 * time.Second)

				f.start("b", nil)
				f.wait(2 * time.Second)
				f.scrape(time.Minute)

				f.setFault(nil)
				f.scrape(6 * time.Minute)
				f.checkComplete()
			})
		})
	}

	for _, retryAfter := range []time.Duration{0, time.Second, 5 * time.Second, 5 * time.Minute} {
		for _, limited := range []string{"a", "ab"} {
			f(nil, limited, retryAfter)
			f([]string{"a"}, limited, retryAfter)
			f([]string{"a", "b"}, limited, retryAfter)
		}
	}
}

func TestProbesObeyRetryAfter(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		var requests atomic.Int32
		f.start("a", nil)
		f.start("b", nil)
		f.setFault(func(_, _, _ string) deliver.Answer {
			requests.Add(1)
			return deliver.Answer{Outcome: deliver.Failed, Throttled: true, RetryAfter: time.Minute, Text: "429"}
		})

		f.scrape(50 * time.Second)
		if n := requests.Load(); n != 2 {
			t.Errorf("%d requests within the wait, want one of each node", n)
		}
	})
}

func TestAllNodesRestartWithBacklogs(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.startInOutage("a", "b")
		disks := map[string]*vfs.Mem{"a": f.kill("a"), "b": f.kill("b")}
		f.setFault(nil)

		f.start("a", disks["a"])
		f.scrape(time.Minute)
		f.start("b", disks["b"])
		f.scrape(time.Minute)

		f.checkComplete()
		if names, _ := disks["a"].List("data/out"); slices.Contains(names, headsFile) {
			t.Errorf("%s remains without a backlog", headsFile)
		}
	})
}

func TestBacklogOfAReplacedNodeIsReportedAsLost(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.startInOutage("a", "b", "c")
		f.start("b", f.kill("b"))
		f.kill("c")
		f.start("c", nil)
		f.wait(10 * time.Second)

		if lost := f.nodes["a"].status().Lost; len(lost) != 1 || lost[0].Node != "c" || lost[0].Items == 0 {
			t.Errorf("a reports the lost backlogs %+v; want that of c", lost)
		}
	})
}

// The victim is killed at its n-th write or request, for each n. The receiving node also loses
// power, so only its synced data survives.
func TestKillAtAnyWriteOfAHandoverLosesNothing(t *testing.T) {
	step := int64(1)
	if testenv.IsShort(t) {
		step = 15
	}
	for _, victim := range []string{"giver", "taker"} {
		for n, reached := int64(0), true; reached; n += step {
			runFleet(t, func(t *testing.T, f *fleet) {
				f.padding = 100_000 // two batches of several fragments
				f.start("giver", nil)
				f.startOutage()
				f.scrape(40 * time.Second)
				f.start("taker", nil)
				var ops atomic.Int64
				node := f.nodes[victim]
				node.disk.Intercept(func(op vfs.Op) error {
					ofHandover := victim == "giver" || strings.Contains(op.Name, "from") || strings.Contains(op.Name, "guest")
					if ofHandover && (op.Changes() || op.Kind == vfs.Sync || op.Kind == vfs.SyncDir) {
						ops.Add(1)
					}
					if ops.Load() <= n {
						return nil
					}
					f.disconnect(node)
					return errors.New("the process is dead")
				})
				f.afterCall = func() {
					if ops.Add(1) > n {
						f.disconnect(node)
					}
				}
				sourceDisk := f.stop("giver")
				f.afterCall = nil
				if reached = ops.Load() > n; victim == "giver" {
					sourceDisk = sourceDisk.Crash()
				} else {
					disk := node.disk.PowerCut(rand.New(rand.NewPCG(uint64(n), 1)))
					f.kill("taker")
					f.start("taker", disk)
				}
				f.start("giver", sourceDisk)
				f.wait(10 * time.Second)
				f.setFault(nil)
				f.wait(time.Minute)
				if missing := f.countMissing(""); missing > 0 {
					t.Errorf("the %s was killed at operation %d: %d samples are missing", victim, n, missing)
				}
				if !reached && n < 5 {
					t.Errorf("the %s has only %d operations", victim, n)
				}
			})
		}
	}
}

func TestLargeClusterMakesOnePlanForManyMessagesAndLosesNothing(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		var names []string
		for i := range maxUnbatchedPeers + 3 {
			names = append(names, fmt.Sprint("node-", i))
		}
		f.startInOutage(names...)

		n := f.nodes[names[0]]
		qs := n.endpoints.Load()[0].sets[0]
		message := order.Message{Queue: qs.qualify(qs.main.name)}.Encode()
		before := f.peerLists.Load()
		for range 1000 {
			n.ReceiveMessage("another", message)
			f.wait(100 * time.Microsecond)
		}
		if plans := f.peerLists.Load() - before; plans > 100 {
			t.Errorf("%d plans for 1,000 messages", plans)
		}

		f.stop(names[1])
		f.start("new", nil)
		f.scrape(10 * time.Second)
		f.setFault(nil)
		f.scrape(time.Minute)
		f.checkComplete()
	})
}
