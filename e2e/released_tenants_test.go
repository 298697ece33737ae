package e2e

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/prometheus/prompb"
)

// tenantQueueConfig is valid for releases without tenants too.
var tenantQueueConfig = strings.Replace(remoteWriteQueueConfig, `  endpoint {`, `  endpoint {
    write_relabel_config {
      source_labels = ["team"]
      target_label  = "__tenant_id__"
    }`, 2)

// A tenantLog records the tenants of the requests that have each series.
type tenantLog struct {
	mu      sync.Mutex
	tenants map[string][]string // by metric name
}

// observe returns a fault that records each request, and responds with status.
func (l *tenantLog) observe(status int, names ...string) backendFault {
	return func(tenant string, body []byte) int {
		l.mu.Lock()
		defer l.mu.Unlock()

		for _, name := range names {
			if strings.Contains(string(body), name) && !slices.Contains(l.tenants[name], tenant) {
				l.tenants[name] = append(l.tenants[name], tenant)
			}
		}
		return status
	}
}

// A release without tenants would send their samples to the wrong tenant. It must get them neither
// from a leaving node nor from the disk, and must leave them for the next upgrade.
func TestTenantsSurviveRollback(t *testing.T) {
	t.Parallel()
	old := buildRelease(t, release030)
	s := newStorageFixture(t)
	log := &tenantLog{tenants: map[string][]string{}}

	s.backend.setFault(log.observe(http.StatusServiceUnavailable, "orders", "loans"))
	s.configure(tenantQueueConfig)
	peer := s.joinPeer(old, remoteWriteConfig)

	loans := newStoredSeries("loans", 1)
	loans.Labels = append(loans.Labels, prompb.Label{Name: "team", Value: "bank"})
	s.pushSeries(newStoredSeries("orders", 1), loans)
	s.stop()

	// The peer has only the samples without a tenant.
	s.backend.setFault(log.observe(0, "orders", "loans"))
	s.waitForItems(2)
	peer.stop()

	s.program = old
	s.configure(remoteWriteQueueConfig)
	s.start()
	s.stop()
	if got := s.backend.listDeliveries(); got.countItems() != 2 {
		t.Fatalf("the release has delivered %v", got)
	}

	s.program = ""
	s.start()
	s.waitForItems(4)
	s.stop()

	want := deliveries{
		`/write/v1 {__name__="orders"}`:                  {"1.5 @1767225601123"},
		`/write/v2 {__name__="orders"}`:                  {"1.5 @1767225601123"},
		`bank /write/v1 {__name__="loans", team="bank"}`: {"1.5 @1767225601123"},
		`bank /write/v2 {__name__="loans", team="bank"}`: {"1.5 @1767225601123"},
	}
	if diff := cmp.Diff(want, s.backend.listDeliveries()); diff != "" {
		t.Errorf("deliveries (-want +got):\n%s", diff)
	}

	log.mu.Lock()
	defer log.mu.Unlock()
	if diff := cmp.Diff(map[string][]string{"orders": {""}, "loans": {"bank"}}, log.tenants); diff != "" {
		t.Errorf("tenants (-want +got):\n%s", diff)
	}
}

// joinPeer is like formCluster for a peer that runs another program.
func (s *storageFixture) joinPeer(program, config string) *divvy {
	s.t.Helper()
	peer := s.newDivvy()
	peer.addr = s.host + ":22346"
	peer.program = program
	peer.configure(config)

	join := "--cluster.join-addresses=" + peer.addr + "," + s.addr
	peer.args = []string{"--cluster.enabled", "--cluster.node-name=peer", join}
	peer.env = []string{"HOST=" + s.host}
	peer.start()

	alone := s.args
	s.args = slices.Concat(alone, []string{"--cluster.enabled", "--cluster.node-name=self", join})
	s.start()
	s.args = alone

	s.waitUntil(storageTimeout, "both nodes serve", func() bool {
		return len(peer.listParticipants()) == 2 && len(s.listParticipants()) == 2
	})
	return peer
}
