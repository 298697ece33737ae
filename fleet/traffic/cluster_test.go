package traffic

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/fleet/fleettest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A testNode is a Meter in a simulated cluster.
type testNode struct {
	*fleettest.Process
	*Meter
}

func newTestCluster(t *testing.T, names ...string) *fleettest.Cluster[*testNode] {
	newNode := func(p *fleettest.Process) *testNode {
		tn := &testNode{Process: p}
		tn.start(Config{})
		return tn
	}
	return fleettest.NewCluster(t, newNode, names...)
}

// start gives the node the Meter of a new process.
func (tn *testNode) start(cfg Config) {
	cfg.Env = tn.NewEnv()
	tn.Meter = NewMeter(cfg, tn.NewPoller(), tn.View.Load)
	tn.Serve(tn.Answer)
}
