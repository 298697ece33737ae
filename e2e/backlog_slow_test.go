package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// newSlowCluster returns a cluster whose requests take a second. They are so small that one sender
// for each node cannot keep up.
func newSlowCluster(t *testing.T) *backlogCluster {
	t.Helper()
	b := newBacklogCluster(newCluster(t, 3), threeOwners)
	b.proxy.setLatency(time.Second)

	for _, d := range b.nodes {
		d.configure(strings.Replace(b.config, "  endpoint {\n", "  endpoint {\n    queue_config {\n      max_samples_per_send = 100\n    }\n", 1))
	}
	return b
}

// changeAllNodes lets a node join, restarts the others with and without their disks, and lets one
// leave.
func (b *backlogCluster) changeAllNodes() {
	b.t.Helper()
	b.startNodes("c")

	b.stopNode("a")
	b.startNodes("a")

	b.stopNode("b")
	b.node("b").deleteStorage()
	b.startNodes("b")

	b.stopNode("c")
	b.node("c").deleteStorage()
}

func TestChangesWithASlowPrometheusLoseNoSamples(t *testing.T) {
	t.Parallel()
	b := newSlowCluster(t)
	b.startNodes("a", "b")

	b.changeAllNodes()
	b.requireNoLoss()
}

func TestChangesDuringAndAfterAnOutageOfASlowPrometheusLoseNoSamples(t *testing.T) {
	t.Parallel()
	f := func(name string, history func(*backlogCluster)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newSlowCluster(t)
			b.startNodes("a", "b")
			b.startOutage()

			history(b)
			b.requireNoLoss()
		})
	}

	f("after", func(b *backlogCluster) {
		b.wait(testenv.Pick(20*time.Second, 2*time.Minute))
		b.proxy.setFault(nil)
		b.changeAllNodes()
	})
	if testenv.Pick(false, true) {
		f("during", func(b *backlogCluster) {
			b.changeAllNodes()
			b.endOutage("b")
		})
	}
}
