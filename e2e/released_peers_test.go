package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// peerCases has the backlogs of tenants that a peer has handed over, and the list of the peers' backlogs.
var peerCases = []storageCase{
	{
		name: "remote-write-guest-tenants", since: release040, static: true, rollback: true,
		write:    sampleSignal.writeGuestTenants,
		backlogs: []string{"*.out/v1-from-*", "*.out/tenants.v1/v1-from-*", "*.out/tenants.v1/v2-from-T*"},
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
		write: func(s *storageFixture) { writePeerBacklog(s, shortBacklogAge) },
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
	"*.out/v1/peers.v1", "*.out/v2/peers.v1", "*.out/tenants.v1/v1.tenants/*/peers.v1", "*.out/tenants.v1/v2.tenants/*/peers.v1",
}

const (
	// barrierDistance puts a barrier between the samples of two nodes. Barriers are four seconds apart.
	barrierDistance = 5 * time.Second

	// Failing tenants move to queues of their own after ten seconds. The age also limits the wait for
	// a dead peer, which must outlast peerAbsence.
	shortBacklogAge = 7 * time.Second
	longBacklogAge  = 25 * time.Second

	// peerAbsence exceeds the five seconds for which a node waits at its start even without peers.v1.
	peerAbsence = 7 * time.Second
)

// writePeerBacklog kills both nodes of a cluster during an outage, and returns the peer. The peer
// has oldItems of the given age, and s has newItems.
func writePeerBacklog(s *storageFixture, age time.Duration) *divvy {
	g := sampleSignal
	s.backend.setFault(rejectAll)
	s.configure(strings.Replace(g.input, "23500", "23501", 1) + g.output)
	peer := s.formCluster(g.input + g.output)

	g.push(s, oldItems...)
	s.wait(barrierDistance)

	// 0.4.0 saves a peer's backlog in a tenant's queue only if it has samples of that tenant itself.
	s.inputPort = 23501
	g.push(s, newItems...)
	s.wait(age - barrierDistance)

	s.kill()
	peer.kill()
	return peer
}

// All nodes of a release crash with a backlog, and are upgraded. The node with the newer samples
// returns first, and knows only from peers.v1 that it must wait.
func TestReleasedStorageKeepsOrderAcrossNodes(t *testing.T) {
	forEachRelease(t, release040, func(t *testing.T, old release) {
		s := newStorageFixture(t)
		s.program = old.program
		peer := writePeerBacklog(s, longBacklogAge)
		s.checkFiles([]string{"*.out/v1/peers.v1", "*.out/tenants.v1/v1.tenants/*/peers.v1"})

		s.backend.reset()
		s.program = ""
		s.args = append(s.args, "--cluster.enabled", "--cluster.node-name=self")
		s.start()
		s.wait(peerAbsence)

		peer.program = ""
		peer.start()

		want := sampleSignal.describe(oldItems, newItems)
		s.waitForItems(want.countItems())
		if diff := cmp.Diff(want, s.backend.listDeliveries()); diff != "" {
			t.Errorf("deliveries (-want +got):\n%s", diff)
		}
	})
}
