package fleetcmd

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// newSettledFleet returns two nodes that have run the same configuration for an hour.
func newSettledFleet() fleet.Status {
	f := fleet.Status{At: now}
	start := now.Add(-time.Hour)
	for _, name := range []string{"a", "b"} {
		config := fleet.Configuration{Hash: "old", Loaded: start}
		f.Nodes = append(f.Nodes, fleet.Node{Name: name, Stage: "serving", From: start, Config: config, Jobs: []fleet.Job{}})
	}
	return f
}

func TestGateWaitsForEachCondition(t *testing.T) {
	f := func(want string, change func(f *fleet.Status, b *fleet.Node)) {
		t.Helper()
		fleet := newSettledFleet()
		change(&fleet, &fleet.Nodes[1])
		if got := (criteria{settle: time.Minute}).findAwaited(fleet); got != want {
			t.Errorf("waits for %q, want %q", got, want)
		}
	}

	const settling = "1m0s to pass since the last start or reload"
	f("", func(*fleet.Status, *fleet.Node) {})
	f("a node to report", func(f *fleet.Status, _ *fleet.Node) { f.Nodes = nil })
	f("c to respond", func(f *fleet.Status, _ *fleet.Node) { f.Silent = []fleet.Silent{{Name: "c"}} })
	f("the cluster to have 3 members", func(f *fleet.Status, _ *fleet.Node) { f.Quorum.Needed = 3 })
	f("b to load a valid configuration", func(_ *fleet.Status, b *fleet.Node) { b.Config.Err = "syntax" })
	f("b to load a valid configuration", func(_ *fleet.Status, b *fleet.Node) { b.Config = fleet.Configuration{} })
	f("1 problem to end (cluster)", func(f *fleet.Status, _ *fleet.Node) { f.Problems = []fleet.Problem{{Text: "c died"}} })
	f("1 problem to end (cluster)", func(_ *fleet.Status, b *fleet.Node) { b.Jobs = nil }) // it is outdated
	f(settling, func(_ *fleet.Status, b *fleet.Node) { b.Config.Loaded = now })
	f(settling, func(_ *fleet.Status, b *fleet.Node) { b.From = now })
	f("a to run the configuration new", func(_ *fleet.Status, b *fleet.Node) {
		b.Config = fleet.Configuration{Hash: "new", Loaded: now}
	})
	f("the nodes to compare their targets", func(_ *fleet.Status, b *fleet.Node) {
		b.Targets = []fleet.Digest{{Clustered: true, Count: 1}}
	})
	f("data to pass through source and writer", func(_ *fleet.Status, b *fleet.Node) {
		b.Awaited = []string{"source"}
		b.Queues = []status.Endpoint{{Component: "writer", FailingSince: now}, {Component: "other"}}
	})
	f("data to pass through writer", func(_ *fleet.Status, b *fleet.Node) {
		b.Details = []fleet.NodeProblem{{Component: "writer", MayBeHandover: true}}
	})
	f("data to pass through filter", func(f *fleet.Status, b *fleet.Node) {
		b.FollowsChange = true
		f.Nodes[0].Passage = &accounting.Passage{}
		b.Passage = &accounting.Passage{DeadEnds: []accounting.Finding{{Component: "filter"}}}
	})

	f("data to be collected with the new configuration", func(_ *fleet.Status, b *fleet.Node) {
		b.Flows = []accounting.Flow{{IsSettling: true}}
	})

	leave := func(node string, age time.Duration) func(*fleet.Status, *fleet.Node) {
		return func(f *fleet.Status, b *fleet.Node) {
			b.Events = []fleet.Event{{Kind: "left", Node: node, At: now.Add(-age)}}
			f.Nodes[0].Events = b.Events
		}
	}
	f("c to deliver or hand over the queued data", leave("c", 14*time.Second))
	f("", leave("c", 15*time.Second))
	f("", leave("a", time.Second)) // it has returned

	for _, state := range []fleet.BacklogState{fleet.BacklogHeld, fleet.BacklogWaiting} {
		f("data to pass through writer", func(f *fleet.Status, _ *fleet.Node) {
			f.Backlogs = []fleet.Backlog{{Node: "c", State: state, Component: "writer"}}
		})
	}

	for _, stage := range []string{"viewing", "joining", "leaving", "left", "aside"} {
		f("b to serve or to leave", func(_ *fleet.Status, b *fleet.Node) { b.Stage = stage })
	}
}

func TestGatePollsUntilItPassesOrTimesOut(t *testing.T) {
	f := func(wantTime time.Duration, wantProgress string, script ...observation) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			var progress strings.Builder
			g := &gate{session: &session{Err: &progress}, wait: time.Minute}
			start := time.Now()

			g.poll(t.Context(), func(context.Context) observation {
				return script[min(int(time.Since(start)/gateInterval), len(script)-1)]
			})
			if time.Since(start) != wantTime || progress.String() != wantProgress {
				t.Errorf("took %s and printed %q, want %s and %q", time.Since(start), &progress, wantTime, wantProgress)
			}
		})
	}

	well := observation{fleet: newSettledFleet()}
	refused := observation{err: errors.New("refused")}
	starting := observation{err: &statusError{status: 503}}
	joining := observation{fleet: newSettledFleet()}
	joining.fleet.Nodes[1].Stage = "joining"

	const forB = "waiting for b to serve or to leave\n"
	f(time.Second, "", well)
	f(3*time.Second, forB, well, joining, well) // the first response may come from the cache
	f(4*time.Second, "waiting for a response: refused\n"+forB, refused, refused, joining, well)
	f(2*time.Second, "waiting for a response: the server returned 503 Service Unavailable\n", starting, well)
	f(time.Minute, forB, joining)

	// The receiver has not responded to a request with data from before the first response.
	withQueue := func(at, waited time.Duration) observation {
		o := observation{fleet: newSettledFleet()}
		o.fleet.At = now.Add(at * time.Second)
		o.fleet.Nodes[0].Queues = []status.Endpoint{{Component: "writer", Waited: waited * time.Second}}
		return o
	}
	const forWriter = "waiting for writer to deliver the collected data\n"
	f(3*time.Second, forWriter, withQueue(0, 1), withQueue(1, 2), withQueue(2, 3), withQueue(3, 2))
	f(time.Minute, forWriter, withQueue(0, 1), withQueue(1, 2))

	f(0, "", observation{err: exitFailed(&statusError{status: 401})})
}

func TestGateDoesNotWaitForToleratedFaults(t *testing.T) {
	newFaultyFleet := func() *fleet.Status {
		f := newSettledFleet()
		f.Silent = []fleet.Silent{{Name: "alloy"}}
		f.Nodes[0].Queues = []status.Endpoint{{Component: "writer", URL: "old", FailingSince: now}, {Component: "writer", URL: "main"}}
		f.Nodes[1].Stage = "aside"
		f.Problems = []fleet.Problem{
			{Code: "receiver-failing", About: fleet.AboutDelivery, Severity: fleet.SeverityDelayed, Component: "writer", Endpoint: "old"},
			{Code: "node-fault", About: fleet.AboutCluster, Severity: fleet.SeverityWarning, Nodes: fleet.NewNodeSet("b")},
		}
		return &f
	}
	f := func(want string, c criteria, change func(*fleet.Status)) {
		t.Helper()
		fleet := newFaultyFleet()
		change(fleet)
		if got := c.findAwaited(*fleet); got != want {
			t.Errorf("waits for %q, want %q", got, want)
		}
	}

	same := criteria{baseline: newFaultyFleet()}
	f("", same, func(*fleet.Status) {})
	f("data to pass through writer", same, func(f *fleet.Status) { f.Nodes[0].Queues[1].FailingSince = now })
	f("b to serve or to leave", same, func(f *fleet.Status) { f.Nodes[1].Stage = "joining" })
	f("the rates of the new configuration to be measured", same, func(f *fleet.Status) {
		f.Nodes[0].Flows = []accounting.Flow{{IsSettling: true}}
	})

	removeAlloy := func(f *fleet.Status) { f.Silent = nil }
	f("", criteria{lowest: fleet.SeverityLost, config: "ol"}, removeAlloy)
	f("1 problem to end (writer)", criteria{lowest: fleet.SeverityDelayed}, removeAlloy)
	f("a and b to run the configuration new", criteria{lowest: fleet.SeverityLost, config: "new"}, removeAlloy)
}
