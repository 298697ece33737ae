package e2e

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	balancing "github.com/divvy-collector/divvy/cluster/balance"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// Owners of the targets in clusters of two and three nodes, and of two nodes with uneven loads.
const (
	twoOwners    = "aaaaaabbbbbb"
	threeOwners  = "aaaabbbbcccc"
	unevenOwners = "aaaaaaaaabbb"
)

// extendOutage lets the backlogs grow in make long. The pause exceeds the minute for which a
// change of ownership places barriers.
func (b *backlogCluster) extendOutage() {
	b.t.Helper()
	b.wait(testenv.Pick(0, 70*time.Second))
}

// During one outage a node joins, another is killed and restarts with its disk, and a third leaves
// for good.
func TestJoinKillAndLeaveDuringOutageLoseNoSamples(t *testing.T) {
	t.Parallel()
	b := newBacklogCluster(newCluster(t, 3), threeOwners)
	b.startNodes("a", "b")
	b.startOutage()
	b.extendOutage()
	b.startNodes("c")
	b.killNode("b")
	b.startNodes("b")
	b.stopNode("a")
	b.node("a").deleteStorage()
	b.extendOutage()
	b.endOutage("c")
	b.requireNoLoss()
}

// The outage begins just before a join, so the new node holds its first samples for some seconds.
// It is killed in that time.
func TestKillOfAJoiningNodeDuringOutageLosesNoSamples(t *testing.T) {
	t.Parallel()
	b := newBacklogCluster(newCluster(t, 3), threeOwners)
	b.startNodes("a", "b")
	b.proxy.setFault(func(string) bool { return true })
	b.node("c").start()
	b.waitUntil(backlogTimeout, "c scrapes a target", func() bool {
		return slices.Contains(slices.Collect(maps.Values(b.findOwners(time.Time{}))), "c")
	})
	b.wait(backlogInterval)
	b.killNode("c")
	b.startNodes("c")
	b.endOutage("a")
	b.requireNoLoss()
}

// Each change happens alone, so that no later change can repair its damage. The node with the
// newest samples of the moved targets is the first to reach Prometheus again.
func TestSingleChangeDuringOutageLosesNoSamples(t *testing.T) {
	testenv.RequireLong(t)
	t.Parallel()
	f := func(name string, nodes []string, change func(*backlogCluster)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBacklogCluster(newCluster(t, 3), threeOwners)
			b.startNodes(nodes...)
			b.proxy.useDisconnects()
			b.startOutage()
			b.extendOutage()
			change(b)
			b.requireNoLoss()
		})
	}
	f("join", []string{"a", "b"}, func(b *backlogCluster) {
		b.startNodes("c")
		b.extendOutage()
		b.endOutage("c")
	})
	f("leave", []string{"a", "b", "c"}, func(b *backlogCluster) {
		b.stopNode("a")
		b.node("a").deleteStorage()
		b.extendOutage()
		b.endOutage("c")
	})
	f("kill", []string{"a", "b", "c"}, func(b *backlogCluster) {
		b.killNode("a")
		b.startNodes("a")
		b.extendOutage()
		b.endOutage("c")
	})
	f("kill, and restart after the outage", []string{"a", "b", "c"}, func(b *backlogCluster) {
		b.killNode("a")
		b.endOutage("c")
		b.startNodes("a")
	})
}

func TestRollingRestartWithKeptDisksDuringOutageLosesNoSamples(t *testing.T) {
	t.Parallel()
	restartAllDuringOutage(t, func(*divvy) {})
}

func TestRollingRestartWithEmptyDisksDuringOutageLosesNoSamples(t *testing.T) {
	t.Parallel()
	restartAllDuringOutage(t, (*divvy).deleteStorage)
}

// restartAllDuringOutage restarts all nodes in turn, and calls whileStopped for each. A restart
// takes over 20 s, so only make long has a third node.
func restartAllDuringOutage(t *testing.T, whileStopped func(*divvy)) {
	t.Helper()
	names := testenv.Pick([]string{"a", "b"}, []string{"a", "b", "c"})
	b := newBacklogCluster(newCluster(t, len(names)), testenv.Pick(twoOwners, threeOwners))
	b.startNodes(names...)
	b.startOutage()
	b.extendOutage()
	for _, name := range names {
		b.stopNode(name)
		whileStopped(b.node(name))
		b.startNodes(name)
	}
	b.endOutage(names[len(names)-1])
	b.requireNoLoss()

	for _, name := range names {
		if lost := b.node(name).readQueue().Lost; len(lost) > 0 {
			t.Errorf("%s reports the lost backlogs %+v", name, lost)
		}
	}
}

// startBalancedCluster starts two nodes with uneven loads and the default balancer, whose first
// round follows after a minute.
func startBalancedCluster(t *testing.T) *backlogCluster {
	t.Helper()
	b := newBacklogCluster(newCluster(t, 2), unevenOwners)
	for _, d := range b.nodes {
		d.currentArgs = nil
	}
	b.startNodes("a", "b")
	return b
}

// waitForPlan returns the first state of the balancer that ok accepts.
func (b *backlogCluster) waitForPlan(what string, ok func(*balancing.State) bool) (state *balancing.State) {
	b.t.Helper()
	b.waitUntil(membershipTimeout, what, func() bool {
		b.wait(500 * time.Millisecond)
		for _, name := range b.members {
			if state = b.node(name).readReport().Balance; state != nil && ok(state) {
				return true
			}
		}
		return false
	})
	return state
}

// The outage begins between a plan of the balancer and its effective time, which is 10 s later.
func TestBalanceMoveDuringOutageLosesNoSamples(t *testing.T) {
	t.Parallel()
	b := startBalancedCluster(t)
	b.waitForPlan("the balancer plans a move", func(s *balancing.State) bool { return s.Acts })
	b.startOutage()
	before := b.findOwners(time.Time{})
	b.waitUntil(backlogTimeout, "a target moves during the outage", func() bool { return !maps.Equal(b.findOwners(time.Time{}), before) })
	b.wait(backlogInterval)
	b.extendOutage()
	b.endOutage("b")
	b.requireNoLoss()
}

// The balancer's first round falls into an outage. It finds targets to move, and moves none.
func TestBalancerMovesNothingWhileNodesHaveBacklogs(t *testing.T) {
	t.Parallel()
	b := startBalancedCluster(t)
	b.startOutage()
	before := b.findOwners(time.Time{})
	// Another obstacle, such as a recent change of members, would hide the backlog.
	state := b.waitForPlan("the balancer acts, or names the backlog", func(s *balancing.State) bool {
		return s.Acts || strings.Contains(s.Paused, "has a backlog")
	})
	if state.Acts || state.Targets == 0 {
		t.Fatalf("the balancer's state is %+v; want moves that it does not make", state)
	}
	b.wait(time.Until(state.At.Add(10*time.Second + 2*backlogInterval))) // a move would have taken effect
	if after := b.findOwners(time.Time{}); !maps.Equal(after, before) {
		t.Errorf("the owners have changed from %v to %v", before, after)
	}
	b.proxy.setFault(nil)
	b.requireNoLoss()
	if testenv.Pick(false, true) {
		b.waitForPlan("the balancer resumes after the outage", func(s *balancing.State) bool { return s.Acts })
	}
}
