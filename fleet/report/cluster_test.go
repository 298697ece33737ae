package report

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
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

// The tests of this package hold the parts to these periods and limits.
const (
	outagePollInterval = 15 * time.Second
	maxCheckInterval   = 5 * time.Second
	surveyInterval     = 15 * time.Second
	driftGracePeriod   = time.Minute
	maxRollout         = time.Hour
	maxHops            = 16
)

// A testCluster is a set of Reporters that poll each other in memory.
type testCluster struct{ *fleettest.Cluster[*testNode] }

// A testNode is one node of a testCluster.
type testNode struct {
	*fleettest.Process
	*Reporter
	cfg      Config // see applyConfig
	registry *prometheus.Registry
	busy     []string // the result of Config.Busy
}

func newTestCluster(t testing.TB, names ...string) *testCluster {
	return &testCluster{fleettest.NewCluster(t, newTestNode, names...)}
}

func newWatchingCluster(t *testing.T, size int) *testCluster {
	return &testCluster{fleettest.NewWatchingCluster(t, newTestNode, size)}
}

func newSharedDiscoveryCluster(t *testing.T, size int) *testCluster {
	return &testCluster{fleettest.NewSharedDiscoveryCluster(t, newTestNode, size)}
}

func newTestNode(p *fleettest.Process) *testNode {
	tn := &testNode{Process: p}
	tn.cfg = Config{
		Env: p.NewEnv(), Cluster: "town", Describe: p.Describe, Ask: p.Send, Watched: p.Watched,
		Busy: func(time.Time) []string { return tn.busy },
		Targets: targets.Config{
			List:              p.ListTargets,
			TargetSummary:     p.ListTargetSummaries,
			Discovered:        p.FindDiscovered,
			Origins:           p.ListOrigins,
			Scrapes:           p.ListScrapes,
			HasPartialTargets: p.HasPartialTargets,
		},
	}
	tn.applyConfig()
	return tn
}

// applyConfig replaces the Reporter, which must not be running, by one with the current cfg.
func (tn *testNode) applyConfig() {
	tn.registry = prometheus.NewRegistry()
	tn.cfg.Registry = tn.registry
	tn.Reporter = New(tn.cfg)
	tn.OnRun = tn.Run
	tn.OnRequest = tn.Answer
}

// findCheck returns the check that the status of a node uses, without the cost of a poll.
func (tc *testCluster) findCheck(node string) ([]fleet.Coverage, []fleet.Drift) {
	if len(tc.Names) > fleet.MaxSmallPeers+1 {
		node = tc.Names[0] // the surveyor
	}
	return tc.Nodes[node].monitor.Latest()
}

// coverage returns the coverage of the component that a node reports.
func (tc *testCluster) coverage(node string) fleet.Coverage {
	list, _ := tc.findCheck(node)
	for _, c := range list {
		if c.Component == component {
			return c
		}
	}
	return fleet.Coverage{}
}

// metric returns a metric of a node.
func (tc *testCluster) metric(node, name string) float64 {
	tc.T.Helper()
	families, err := tc.Nodes[node].registry.Gather()
	if err != nil {
		tc.T.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	tc.T.Fatalf("there is no %s", name)
	return 0
}
