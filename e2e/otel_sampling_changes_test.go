package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// One node restarts with its disk and one without, all reload, and the third leaves. The test
// runs alone, because a span that waits three seconds for a processor misses the decision.
func TestOtelPlannedChangesSplitNoTrace(t *testing.T) {
	s := newSamplingCluster(t, 5*time.Second)
	s.startAll()
	s.restart("a", true)
	s.reloadPolicy("b", "errors")
	s.reloadPolicy("c", "renamed")
	s.waitForOwners("a", "b", "c")
	s.restart("b", false)
	s.reloadPolicy("a", "renamed")
	s.waitForOwners("a", "b", "c")
	s.node("c").stop()
	s.requireWholeTraces("a", "b")
}

// Several changes fall into one decision_wait. In a fast rollout a node stops as soon as the
// previous one is ready, so that a join and a leave take effect almost together.
func TestOtelRollingRestartSplitsNoTrace(t *testing.T) {
	testenv.RequireLong(t)
	t.Parallel()
	f := func(decisionWait time.Duration, keepsDisks, isFast, hasOutage bool) {
		t.Run(fmt.Sprintf("wait=%s,disks=%t,fast=%t,outage=%t", decisionWait, keepsDisks, isFast, hasOutage), func(t *testing.T) {
			t.Parallel()
			s := newSamplingCluster(t, decisionWait)
			s.startAll()
			s.wait(decisionWait)
			if hasOutage {
				s.otel.backend.close()
			}
			for _, name := range []string{"a", "b", "c"} {
				s.restart(name, keepsDisks)
				if !isFast {
					s.waitForOwners("a", "b", "c")
				}
			}
			s.waitForOwners("a", "b", "c")
			if hasOutage {
				s.otel.backend.listen()
			}
			s.requireWholeTraces("a", "b", "c")
		})
	}
	f(10*time.Second, true, false, false)
	f(10*time.Second, false, true, false)
	f(10*time.Second, false, false, true)
	f(30*time.Second, true, true, false)
	f(30*time.Second, false, false, false)
}

// Node a leaves. When its traces move, it is killed or a node that receives them is.
func TestOtelKillDuringTransferLosesNoSpan(t *testing.T) {
	testenv.RequireLong(t)
	t.Parallel()
	for _, victim := range []string{"a", "b"} {
		t.Run(victim, func(t *testing.T) {
			t.Parallel()
			s := newSamplingCluster(t, 10*time.Second)
			s.keepAllTraces()
			s.startAll()
			s.wait(5 * time.Second)
			s.node("a").signal(syscall.SIGTERM)
			s.waitUntil(membershipTimeout, "b receives spans of a", func() bool { return s.hasTransferred("b", "received") })
			s.node(victim).kill()
			s.node("a").awaitExit(30 * time.Second)
			s.node("a").start()
			if victim != "a" {
				s.node(victim).start()
			}
			s.waitForOwners("a", "b", "c")
			s.requireAllSpans()
		})
	}
}

// The nodes are upgraded from a release one by one, and then rolled back.
func TestOtelSamplingLosesNoSpanInUpgradeAndRollback(t *testing.T) {
	testenv.RequireLong(t)
	forEachRelease(t, oldestPeer, upgradeSamplers)
}

func upgradeSamplers(t *testing.T, old release) {
	s := newSamplingCluster(t, 10*time.Second)
	s.keepAllTraces()
	for _, d := range s.nodes {
		d.program = old.program
	}
	s.startAll()
	for _, program := range []string{"", old.program} {
		for _, name := range []string{"a", "b", "c"} {
			s.node(name).program = program
			s.restart(name, true)
			s.waitForOwners("a", "b", "c")
		}
	}
	if doubled := s.requireAllSpans(); len(doubled) > 0 {
		t.Errorf("traces with a span that has arrived twice: %v", doubled)
	}
}

// Node b is killed soon after it has transferred spans, and a release replays its queue.
func TestOtelReleasedSamplerReadsQueueAfterTransfer(t *testing.T) {
	testenv.RequireLong(t)
	old := buildRelease(t, oldestPeer)
	t.Parallel()
	s := newSamplingCluster(t, 10*time.Second)
	s.keepAllTraces()
	s.startAll()
	s.restart("a", true)
	s.waitUntil(membershipTimeout, "b sends spans to a", func() bool { return s.hasTransferred("b", "sent") })
	s.wait(time.Second)
	s.node("b").kill()
	s.node("b").program = old
	s.node("b").start()
	s.requireAllSpans()
	if lines := s.node("b").grepLog("refuses spans"); len(lines) > 0 {
		t.Errorf("the release cannot read a record: %s", lines[0])
	}
}

// keepAllTraces changes the policy of all nodes, so that a missing span is a lost one.
func (s *samplingCluster) keepAllTraces() {
	config := fmt.Sprintf(errorSampling, s.decisionWait, "all")
	for _, d := range s.nodes {
		d.configure(strings.Replace(config, `["ERROR"]`, `["ERROR", "UNSET"]`, 1) + s.otel.formatExporter())
	}
}

// requireAllSpans stops the source, and waits until all its spans have arrived.
func (s *samplingCluster) requireAllSpans() (doubled []sourceTrace) {
	s.t.Helper()
	traces := s.stopSource()
	var names []string
	for n := range sourceTrace(traces) {
		for i := range n.countSpans() {
			names = append(names, n.nameSpan(i))
		}
	}
	s.otel.awaitItems(names)
	doubled = s.countTraces(traces).doubled
	s.t.Logf("all %d spans have arrived; %d of %d traces have one twice", len(names), len(doubled), traces)
	return doubled
}

func (s *samplingCluster) hasTransferred(node, direction string) bool {
	_, metrics := s.node(node).get("/metrics")
	return regexp.MustCompile(`divvy_tail_sampling_transferred_spans_total\{.*direction="` + direction + `".*\} [1-9]`).MatchString(metrics)
}
