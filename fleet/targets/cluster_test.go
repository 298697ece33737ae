package targets

import (
	"context"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/fleettest"
	"github.com/divvy-collector/divvy/fleet/poll"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	component = fleettest.Component
	interval  = fleettest.Interval
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func at(seconds int) time.Time { return noon.Add(time.Duration(seconds) * time.Second) }

// A testNode is a Finder in a simulated cluster.
type testNode struct {
	*fleettest.Process
	*Finder
}

func newTestCluster(t testing.TB, names ...string) *fleettest.Cluster[*testNode] {
	return fleettest.NewCluster(t, newTestNode, names...)
}

func newTestNode(p *fleettest.Process) *testNode {
	local := NewLocal(Config{
		Env:               p.NewEnv(),
		List:              p.ListTargets,
		TargetSummary:     p.ListTargetSummaries,
		Discovered:        p.FindDiscovered,
		Origins:           p.ListOrigins,
		Scrapes:           p.ListScrapes,
		HasPartialTargets: p.HasPartialTargets,
	})
	f := NewFinder(local, p.NewPoller(), fleet.NewObserver(fleet.Config{Env: p.NewEnv()}))
	p.OnRun = func(ctx context.Context) { f.Run(ctx, func() bool { return false }, func() {}) }
	p.Serve(f.Answer)
	return &testNode{p, f}
}

// newSingleFinder returns the Finder of a node without peers.
func newSingleFinder(cfg Config) *Finder {
	return NewFinder(NewLocal(cfg), poll.New(poll.Config{Env: cfg.Env}), fleet.NewObserver(fleet.Config{Env: cfg.Env}))
}

// describeTargets returns the node's part of its status, which also updates its outages.
func (tn *testNode) describeTargets() (n fleet.Node) {
	tn.local.AddTo(&n)
	return n
}
