package scrape

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
)

func TestStableClusterScrapesEveryProfileOnce(t *testing.T) {
	runCluster(t, 30, func(tc *testCluster) {
		start := time.Now()
		advanceTime(10 * interval)
		tc.checkComplete(start, time.Now().Add(-interval), nil)
		if n := tc.sumMetric("divvy_profile_targets"); n != 30 {
			t.Errorf("%v targets owned", n)
		}
		if n := tc.sumMetric("divvy_profile_slots_missed_total") + tc.sumMetric("divvy_profiles_failed_total"); n > 0 {
			t.Errorf("%v slots missed or profiles failed", n)
		}
	})
}

// Planned moves neither lose nor duplicate data: baselines are handed over, and CPU profiles in
// flight are finished by the node that started them.
func TestPlannedMovesKeepEveryDelta(t *testing.T) {
	runCluster(t, 40, func(tc *testCluster) {
		start := time.Now()
		tc.join("d")
		advanceTime(22 * time.Second)
		tc.leave("a")
		advanceTime(3 * time.Second)
		tc.join("e")
		tc.leave("d")
		advanceTime(4 * time.Second)
		tc.join("a") // again
		tc.leave("b")
		advanceTime(70 * time.Second)
		tc.checkComplete(start, time.Now().Add(-interval), nil)
		received := tc.sumMetric("divvy_profile_baselines_received_total")
		if moved := tc.sumMetric("divvy_profile_targets_moved_total"); moved < 15 || received < moved {
			t.Errorf("%v targets moved, %v baselines received", moved, received)
		}
		if n := tc.sumMetric("divvy_profile_slots_missed_total") + tc.sumMetric("divvy_profiles_failed_total"); n > 0 {
			t.Errorf("%v slots missed or profiles failed", n)
		}
		if n := tc.sumMetric("divvy_profile_deltas_begun_total"); n != 40 {
			t.Errorf("%v deltas begun; want 40", n)
		}
	})
}

func TestRejoinWithoutRestartKeepsEveryDelta(t *testing.T) {
	runCluster(t, 20, func(tc *testCluster) {
		start := time.Now()
		tc.members["b"] = owner.Member{Name: "b", Until: start.Round(0).Add(lead)}
		tc.publishView()
		advanceTime(2 * time.Minute)
		tc.members["b again"] = owner.Member{Name: "b", From: time.Now().Round(0).Add(lead)}
		tc.publishView()
		advanceTime(4 * interval)
		tc.checkComplete(start, time.Now().Add(-interval), nil)
		if moved, begun := tc.sumMetric("divvy_profile_targets_moved_total"), tc.sumMetric("divvy_profile_deltas_begun_total"); moved == 0 || begun != 20 {
			t.Errorf("%v targets moved, %v deltas begun", moved, begun)
		}
	})
}

// A node leaves just after it has taken over a target from another leaving node, before the
// baseline has arrived. The baseline is forwarded to the third node.
func TestBaselineFollowsATargetThatMovesTwice(t *testing.T) {
	runCluster(t, 40, func(tc *testCluster) {
		start := time.Now()
		rest := owner.NewView(tc.members["b"], tc.members["c"])
		for _, h := range tc.hosts {
			key := owner.TargetKey(labels.FromStrings("__address__", h))
			slot := owner.NextSlot(key, interval, start.Round(0).Add(lead))
			if successor, _ := rest.Owner(key, slot); tc.ownerOf(h) != "a" || successor.Name != "b" {
				continue
			}
			tc.members["a"] = owner.Member{Name: "a", Until: slot.Add(-10 * time.Millisecond)}
			tc.members["b"] = owner.Member{Name: "b", Until: slot.Add(10 * time.Millisecond)}
			tc.publishView()
			advanceTime(time.Until(tc.members["a"].Until))
			tc.stop("a")
			advanceTime(time.Until(tc.members["b"].Until))
			tc.stop("b")
			advanceTime(5 * interval)
			list := tc.profilesOf(h, "memory")
			for i, u := range list[1:] { // the delta after the moves covers the slot between them
				if gap := u.at.Add(-u.duration).Sub(list[i].at); gap != 0 || u.value != u.duration.Milliseconds() {
					t.Errorf("%s: a gap of %s before %+v", h, gap, u)
				}
			}
			if last := list[len(list)-1]; last.node != "c" || time.Since(last.at) > interval {
				t.Errorf("%s: the last delta is %+v", h, last)
			}
			return
		}
		t.Error("no target goes from a to b")
	})
}

func TestRandomPlannedChangesKeepEveryDelta(t *testing.T) {
	for seed := range uint64(3) {
		runCluster(t, 20, func(tc *testCluster) {
			r := rand.New(rand.NewPCG(seed, 5))
			start := time.Now()
			for serial := range 10 {
				names := []string{}
				for name := range tc.nodes {
					names = append(names, name)
				}
				slices.Sort(names)
				if len(names) < 2 || (len(names) < 6 && r.IntN(2) == 0) {
					tc.join(fmt.Sprintf("n%d", serial))
				} else {
					tc.leave(names[r.IntN(len(names))])
				}
				advanceTime(time.Duration(r.IntN(20000)) * time.Millisecond)
			}
			advanceTime(60 * time.Second)
			tc.checkComplete(start, time.Now().Add(-interval), nil)
			if tc.t.Failed() {
				t.Errorf("seed %d", seed)
			}
		})
	}
}

// A crash loses the increase since the last delta of the node's targets, and the next delta has a
// comment about the gap. No data is invented or duplicated.
func TestCrashLeavesMarkedGap(t *testing.T) {
	runCluster(t, 40, func(tc *testCluster) {
		orphans := map[string]bool{}
		for _, h := range tc.hosts {
			orphans[h] = tc.ownerOf(h) == "b"
		}
		tc.crash("b", 4*time.Second)
		advanceTime(6 * interval)
		for _, h := range tc.hosts {
			marked := 0
			list := tc.profilesOf(h, "memory")
			for i, u := range list[1:] {
				gap := u.at.Add(-u.duration).Sub(list[i].at)
				if len(u.comments) > 0 {
					marked++
				}
				if gap < 0 || (gap > 0 && (len(u.comments) == 0 || gap > interval+5*time.Second)) || u.value != u.duration.Milliseconds() {
					t.Errorf("%s: a gap of %s before %+v", h, gap, u)
				}
			}
			if want := map[bool]int{true: 1}[orphans[h]]; marked != want {
				t.Errorf("%s: %d deltas are marked; want %d", h, marked, want)
			}
			cpu := tc.profilesOf(h, "process_cpu")
			for i, u := range cpu[1:] {
				if gap := u.at.Add(-u.duration).Sub(cpu[i].at); gap < 0 || gap > interval+interval+5*time.Second {
					t.Errorf("%s: %s between profiles of the CPU", h, gap)
				}
			}
		}
		if n := tc.sumMetric("divvy_profile_slots_caught_up_total"); n == 0 {
			t.Error("no slot was caught up")
		}
	})
}

// A lost message causes a marked gap, not a duplicate delta.
func TestLostMessageLeavesMarkedGap(t *testing.T) {
	runCluster(t, 40, func(tc *testCluster) {
		tc.mu.Lock()
		tc.dropMessages = true
		tc.mu.Unlock()
		before := map[string]string{}
		for _, h := range tc.hosts {
			before[h] = tc.ownerOf(h)
		}
		tc.join("d")
		advanceTime(6 * interval)
		gaps := map[string]bool{}
		for _, h := range tc.hosts {
			if tc.ownerOf(h) != before[h] {
				gaps[h] = true
			}
		}
		if len(gaps) == 0 {
			t.Fatal("nothing moved")
		}
		for _, h := range tc.hosts {
			list := tc.profilesOf(h, "memory")
			for i, u := range list[1:] {
				gap := u.at.Add(-u.duration).Sub(list[i].at)
				if gap < 0 || (gap > 0) != (len(u.comments) > 0) || (gap > 0 && !gaps[h]) {
					t.Errorf("%s: a gap of %s before %+v", h, gap, u)
				}
			}
		}
	})
}

// A stopped pool ignores messages, because Run would no longer wait for the work that they start.
func TestStoppedPoolIgnoresBaselines(t *testing.T) {
	runCluster(t, 20, func(tc *testCluster) {
		pool := tc.nodes["a"].pool
		tc.stopAndWait("a")
		offered := 0
		for key, target := range pool.targets {
			slot := owner.NextSlot(key, interval, time.Now().Round(0))
			for _, s := range target.sources {
				x, _ := s.custody.Take(s.custody.Term())
				if x.base == nil || !pool.set.ownsSlot(owner.Locator{Key: key}, slot) {
					continue
				}
				offered++
				s.custody.Lose(slot, "", false)
				s.custody.Finished()
				pool.ReceiveMessage("b", handover.Encode([]handover.Message{{Kind: handover.Given, Key: key, Part: s.req.name, Slot: slot, State: x.base}}))
				s.custody.Due(slot, "")
				if x, _ = s.custody.Take(s.custody.Term()); x.base != nil {
					t.Errorf("the baseline of %s was accepted", s.req.name)
				}
			}
		}
		if offered == 0 {
			t.Error("a had no baseline")
		}
	})
}

func TestOnlyABaselineThatFitsAMessageCountsAsSent(t *testing.T) {
	runCluster(t, 1, func(tc *testCluster) {
		pool := tc.nodes["a"].pool
		pool.mu.Lock()
		defer pool.mu.Unlock()

		for size, want := range map[int]float64{handover.MaxState - 1: 1, handover.MaxState: 0} {
			before := testutil.ToFloat64(pool.set.metrics.sent)
			step := handover.Step[deltaState]{Do: handover.Send, State: deltaState{base: make([]byte, size)}}
			pool.applyStepLocked(handoverItem{s: &profileSource{}}, step)

			if got := testutil.ToFloat64(pool.set.metrics.sent) - before; got != want {
				t.Errorf("a baseline of %d bytes counts %v times", size, got)
			}
		}
	})
}
