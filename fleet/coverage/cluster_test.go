package coverage

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/fleettest"
	"github.com/divvy-collector/divvy/fleet/targets"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	component = fleettest.Component
	interval  = fleettest.Interval
)

// A testNode is a Monitor in a simulated cluster.
type testNode struct {
	*fleettest.Process
	*Monitor
}

func newTestCluster(t testing.TB, names ...string) *fleettest.Cluster[*testNode] {
	return fleettest.NewCluster(t, newTestNode, names...)
}

func newTestNode(p *fleettest.Process) *testNode {
	local := targets.NewLocal(targets.Config{Env: p.NewEnv(), List: p.ListTargets, TargetSummary: p.ListTargetSummaries, Origins: p.ListOrigins})
	m := NewMonitor(Config{Env: p.NewEnv()}, local, p.NewPoller())
	p.OnRun = m.Run
	p.Serve(m.Answer)
	return &testNode{p, m}
}

// findCoverage returns the coverage of the component in the last check.
func (tn *testNode) findCoverage() fleet.Coverage {
	list, _ := tn.Latest()
	for _, c := range list {
		if c.Component == component {
			return c
		}
	}
	return fleet.Coverage{}
}
