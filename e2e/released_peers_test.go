package e2e

import (
	"net/http"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// peerCases has the backlogs of tenants that a peer has handed over, and the list of the peers' backlogs.
var peerCases = []storageCase{
	{
		name: "remote-write-guest-tenants", since: release040, static: true, rollback: true,
		write:    sampleSignal.writeGuestTenants,
		backlogs: []string{"*.out/v1-from-*", "*.out/tenants.v1/v1-from-[^T]*", "*.out/tenants.v1/v2-from-T*"},
		prepare:  sampleSignal.configure,
		want:     sampleSignal.describe(oldItems),
	},
	{
		name: "loki-guest-tenants", since: release040, static: true, rollback: true,
		write:    lineSignal.writeGuestTenants,
		backlogs: []string{"*.out/main-from-*"},
		prepare:  lineSignal.configure,
		want:     lineSignal.describe(oldItems),
	},
	{
		name: "otlp-guest-tenants", since: release040, static: true, rollback: true,
		write:    otlpSignal.writeGuestTenants,
		backlogs: []string{"*.out/otlp-from-*", "*.out/traces-*-from-*", "*.out/metrics-*-from-*", "*.out/logs-*-from-*"},
		prepare:  otlpSignal.configure,
		want:     otlpSignal.describe(oldItems),
	},
	{
		name: "remote-write-lost-peer", since: release040, static: true,
		write: func(s *storageFixture) { writePeerBacklog(s) },
		files: peersFiles,
		prepare: func(s *storageFixture) {
			sampleSignal.configure(s)
			s.args = append(s.args, "--cluster.enabled", "--cluster.node-name=self", "--cluster.order-timeout=1s")
		},
		want: sampleSignal.describe(newItems),
	},
}

// writeGuestTenants lets a stopping peer hand over oldItems, from shared queues and tenants' own.
func (g storedSignal) writeGuestTenants(s *storageFixture) {
	s.configure(g.output)
	peer := s.formCluster(g.input + g.output)
	g.queueThrottledItems(s)

	peer.stop()
	s.kill() // with guest queues of OTLP, a stop of 0.4.0 takes 30 seconds
}

var peersFiles = []string{
	"*.out/v1/peers.v1", "*.out/v2/peers.v1", "*.out/tenants.v1/v1/peers.v1", "*.out/tenants.v1/v2/peers.v1",
}

// peerBacklogAge puts a barrier between the samples of two nodes, since barriers are four seconds
// apart. It is below the ten seconds after which failing tenants leave the shared queue.
const peerBacklogAge = 7 * time.Second

// writePeerBacklog kills both nodes of a cluster during an outage, and returns the peer. The peer
// has oldItems, and s has newItems.
func writePeerBacklog(s *storageFixture) *divvy {
	g := sampleSignal
	s.backend.setFault(rejectAll)
	s.configure(g.output)
	peer := s.formCluster(g.input + g.output)

	g.push(s, oldItems...)
	s.wait(peerBacklogAge)
	for _, pattern := range peersFiles {
		s.waitForRecord(pattern, "peer")
	}
	peer.kill()
	peer.configure(g.output)

	// The port of the input is now free.
	g.configure(s)
	if status, body := s.get("/-/reload"); status != http.StatusOK {
		s.t.Fatalf("reload: %d %s", status, body)
	}
	g.push(s, newItems...)
	s.kill()
	return peer
}

// All nodes of a release crash with a backlog, and are upgraded. The node with the newer samples
// returns first, and knows only from peers.v1 that it must wait.
func TestReleasedStorageKeepsOrderAcrossNodes(t *testing.T) {
	forEachRelease(t, release040, func(t *testing.T, old release) {
		s := newStorageFixture(t)
		s.program = old.program
		peer := writePeerBacklog(s)

		s.backend.reset()
		s.program = ""
		s.args = append(s.args, "--cluster.enabled", "--cluster.node-name=self")
		s.start()
		s.wait(overtakeTime)

		peer.program = ""
		peer.start()

		want := sampleSignal.describe(oldItems, newItems)
		s.waitForItems(want.countItems())
		if diff := cmp.Diff(want, s.backend.listDeliveries()); diff != "" {
			t.Errorf("deliveries (-want +got):\n%s", diff)
		}
	})
}
