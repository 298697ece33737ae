package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// clusterCases has the formats that only a member of a cluster writes. The second program runs alone.
var clusterCases = []storageCase{
	{
		name: "loki-guest-queue", since: release030, static: true, rollback: true,
		write:   writeLokiGuestQueue,
		files:   []string{"loki.write.out/main.guests/*.guest", "loki.write.out/main-from-*/*.log"},
		prepare: useConfig(lokiWriteConfig("out")),
		want: deliveries{
			`{app="cart"}`: {
				"2026-01-01T00:00:01.123456789Z first [trace_id=t1]",
				"2026-01-01T00:00:03.123456789Z second [trace_id=t3]",
			},
			`bank {app="pay"}`: {"2026-01-01T00:00:02.123456789Z first of bank [trace_id=t2]"},
		},
	},
	{
		name: "remote-write-guest-queue", since: release030, static: true, rollback: true,
		write:   writeRemoteWriteGuestQueue,
		files:   []string{"prometheus.remote_write.out/v1.guests/*.guest", "prometheus.remote_write.out/v2-from-*/*.log"},
		prepare: useConfig(remoteWriteConfig),
		want: deliveries{
			`/write/v1 {__name__="orders"}`: {"2.5 @1767225602123", "3.5 @1767225603123"},
			`/write/v2 {__name__="orders"}`: {"2.5 @1767225602123", "3.5 @1767225603123"},
		},
	},
	{
		name: "remote-write-held-file", since: release030, static: true,
		write:   writeHeldFile,
		files:   []string{"prometheus.remote_write.out/v1.held", "prometheus.remote_write.out/v2.held"},
		prepare: useConfig(remoteWriteConfig),
		want:    movedSample,
	},
	{
		name: "remote-write-barrier", since: release030, static: true,
		write:   writeBarrier,
		files:   []string{"prometheus.remote_write.out/v1/*.log"},
		prepare: useConfig(remoteWriteConfig),
		want:    movedSample,
	},
}

// formCluster starts a peer, and then s as the second member of its cluster. It returns the peer.
// Both run the program of s.
func (s *storageFixture) formCluster(peerConfig string) *divvy {
	s.t.Helper()
	peer := s.newDivvy()
	peer.addr = s.host + ":22346"
	peer.program = s.program
	peer.configure(peerConfig)

	join := "--cluster.join-addresses=" + peer.addr + "," + s.addr
	peer.args = []string{"--cluster.enabled", "--cluster.node-name=peer", join}
	peer.env = []string{"HOST=" + s.host, "NODE=peer"}
	peer.start()
	s.waitUntil(storageTimeout, "the peer serves", func() bool { return len(peer.listParticipants()) == 1 })

	alone := s.args
	s.args = slices.Concat(alone, []string{"--cluster.enabled", "--cluster.node-name=self", join})
	s.env = append(s.env, "NODE=self")
	s.start()
	s.args = alone

	s.waitUntil(storageTimeout, "both nodes serve", func() bool {
		return len(peer.listParticipants()) == 2 && len(s.listParticipants()) == 2
	})
	return peer
}

// writeLokiGuestQueue lets a stopping peer hand over the lines of two tenants.
func writeLokiGuestQueue(s *storageFixture) {
	s.backend.setFault(rejectAll)
	s.configure(lokiWriteConfig("out"))
	peer := s.formCluster(lokiAPIConfig + lokiWriteConfig("out"))

	s.pushLine("", "cart", 1, "first")
	s.pushLine("bank", "pay", 2, "first of bank")
	s.pushLine("", "cart", 3, "second")

	peer.stop()
	s.stop()
}

// writeRemoteWriteGuestQueue lets a stopping peer hand over two samples for each endpoint.
func writeRemoteWriteGuestQueue(s *storageFixture) {
	s.backend.setFault(rejectAll)
	s.configure(remoteWriteConfig)
	peer := s.formCluster(remoteWriteQueueConfig)

	s.pushSeries(newStoredSeries("orders", 2))
	s.pushSeries(newStoredSeries("orders", 3))

	peer.stop()
	s.stop()
}

// movedSample is the only sample that the targets of moveTargets expose.
var movedSample = deliveries{
	`/write/v1 {__name__="orders"}`: {"2.5 @1767225602123"},
	`/write/v2 {__name__="orders"}`: {"2.5 @1767225602123"},
}

// movedTargetsConfig keeps only the series orders, without the labels of its target.
const movedTargetsConfig = `
prometheus.scrape "moved" {
  targets         = [%s]
  scrape_interval = "3s"
  scrape_timeout  = "1s"
  http_headers    = {%q = [sys.env("NODE")]}
  forward_to      = [prometheus.relabel.orders.receiver]
  clustering {
    enabled = true
  }
}

prometheus.relabel "orders" {
  rule {
    action        = "keep"
    source_labels = ["__name__"]
    regex         = "orders"
  }
  rule {
    action = "labeldrop"
    regex  = "job|instance"
  }
  forward_to = [prometheus.remote_write.out.receiver]
}
`

// moveTargets lets s take targets from a peer during an outage, and returns the peer. Once isOpen
// is set, the next target that s scrapes for the first time exposes movedSample.
func (s *storageFixture) moveTargets(isOpen *atomic.Bool) *divvy {
	s.t.Helper()
	const targetCount = 40
	var isScraped [targetCount]atomic.Bool
	var targets strings.Builder
	mux := http.NewServeMux()
	for i := range targetCount {
		fmt.Fprintf(&targets, `{__address__ = "%s:29101", __metrics_path__ = "/%d"},`, s.host, i)
		mux.HandleFunc(fmt.Sprint("/", i), func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "text/plain; version=0.0.4")
			isFirst := r.Header.Get(testbed.NodeHeader) == "self" && !isScraped[i].Swap(true)
			if isFirst && isOpen.Swap(false) {
				fmt.Fprintln(w, "orders 2.5", storageTime(2).UnixMilli())
			}
		})
	}
	server := s.serve(s.host+":29101", mux)
	s.t.Cleanup(func() { server.Close() })

	s.backend.setFault(rejectAll)
	config := fmt.Sprintf(movedTargetsConfig, targets.String(), testbed.NodeHeader) + remoteWriteConfig
	s.configure(config)
	return s.formCluster(config)
}

// writeHeldFile kills s while it holds a sample, because the previous owner of the target is paused.
func writeHeldFile(s *storageFixture) {
	var isOpen atomic.Bool
	peer := s.moveTargets(&isOpen)
	peer.signal(syscall.SIGSTOP)
	isOpen.Store(true)

	s.waitForRecord("prometheus.remote_write.out/v1.held", "orders")
	s.waitForRecord("prometheus.remote_write.out/v2.held", "orders")
	s.kill()
	peer.kill()
}

// writeBarrier leaves the first sample of a moved target, which waits for older data of the peer.
func writeBarrier(s *storageFixture) {
	var isOpen atomic.Bool
	isOpen.Store(true)
	peer := s.moveTargets(&isOpen)

	s.waitForRecord("prometheus.remote_write.out/v1/*.log", "orders")
	s.waitForRecord("prometheus.remote_write.out/v2/*.log", "orders")
	s.waitUntil(storageTimeout, "the held files are removed", func() bool {
		return len(s.findFiles("prometheus.remote_write.out/*.held")) == 0
	})
	s.kill()
	peer.kill()

	hasBarrier := func(e queue.Entry) bool { return e.Barrier != 0 }
	if !s.hasRecord("prometheus.remote_write.out/v1", hasBarrier) {
		s.t.Fatal("the release has not written a barrier")
	}
}
