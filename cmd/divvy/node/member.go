package node

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/cluster/credentials"
	"github.com/divvy-collector/divvy/cluster/lookup"
	"github.com/divvy-collector/divvy/cluster/member"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/quarantine"
	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/cluster/standaside"
	"github.com/divvy-collector/divvy/cmd/divvy/build"
	"github.com/divvy-collector/divvy/fleet/autoscale"
	"github.com/divvy-collector/divvy/fleet/balancer"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/remotecfg"
	"github.com/divvy-collector/divvy/web"
)

const (
	// leaveTimeout limits the wait for the effective time at which peers take over. It covers one
	// lead time, one postponement by another, and network delay.
	leaveTimeout = 15 * time.Second

	// dnsLag is how long the DNS may omit a new node. The DNS of a Kubernetes cluster usually caches
	// answers for 30 seconds, also "no such host".
	dnsLag = 35 * time.Second
)

// A clusterMember is this collector's part in the cluster. It joins once the components are primed,
// leaves before they stop, and connects them to their peers. Without a cluster it has no node, and
// behaves as a cluster of one.
type clusterMember struct {
	cfg              *ClusterConfig
	variant          build.Variant
	log              *slog.Logger
	registry         prometheus.Registerer
	inventory        *inventory
	remote           *remotecfg.Follower
	budget           *memory.Budget
	shutdownDeadline time.Duration

	listener         *web.Listener
	certificates     credentials.Certificates
	certificateName  string                // for which peers expect the certificate
	certificateError atomic.Pointer[error] // for the status; nil if there is none
	isUnreachable    atomic.Bool           // it advertises a loopback address to peers on other machines
	isGossipOpen     bool                  // the file with the secrets has the word none

	node      *member.Node // nil without a cluster
	closeOnce sync.Once
	leaving   chan struct{} // closed when the node begins to leave
	intervals intervalCache
	cpuFaults condition.Set // see watchCPULimit

	quarantine *quarantine.Quarantine

	topology build.ZoneWatcher   // finds zones; nil without a cluster
	adviser  *balancer.Adviser   // balances the load; nil without a cluster
	scale    *autoscale.Monitor  // computes the needed nodes; nil without a cluster
	monitor  *standaside.Monitor // makes the node stand aside; nil without a cluster
}

// openNode creates the cluster node. Without --cluster.enabled it is a no-op. No peer is contacted
// before the node runs.
func (m *clusterMember) openNode(listener *web.Listener, storagePath string) error {
	m.listener = listener
	if !m.cfg.Enabled {
		return nil
	}

	listen, err := netip.ParseAddrPort(listener.Addr())
	if err != nil {
		return fmt.Errorf("open node: %w", err)
	}
	if err := m.cfg.checkClosed(listen); err != nil {
		return err
	}

	node := m.cfg.Node
	self := m.cfg.Self
	self.Listen = listen
	self.Join = m.cfg.Peers.Join
	self.PrefersRoute = slices.Equal(self.Interfaces, defaultInterfaces())
	node.Advertise, err = self.Find(context.Background())
	if err != nil {
		return err
	}

	if err := m.configureTrust(&node, listen.Addr()); err != nil {
		return err
	}

	m.configureLookup(&node, listen.Port())
	node.Version = build.Current().Version
	node.Dir = filepath.Join(storagePath, "cluster")
	node.Log = m.log
	node.Registry = m.registry
	node.Has = m.isPrimed
	// The node receives no messages before the pipeline exists.
	node.OnMessage = func(component, from string, message []byte) {
		m.inventory.pipeline.ReceiveMessage(component, from, message)
	}

	m.node, err = member.Open(node)
	if err != nil {
		return fmt.Errorf("open node: %w", err)
	}

	m.log.Info("clustering is enabled", "node", node.Name, "cluster", node.Cluster, "advertised", node.Advertise)
	if node.Advertise.Addr().IsLoopback() && m.cfg.Self.Address == "" {
		m.log.Warn(m.describeLoopback(), "listening", listen, "advertised", node.Advertise)
	}
	return nil
}

// describeLoopback returns the cause and the remedy for a node that advertises a loopback address.
func (m *clusterMember) describeLoopback() string {
	const effect = "only nodes on this machine can reach this one, because it "

	listen, _ := netip.ParseAddrPort(m.listener.Addr())
	if listen.Addr().IsLoopback() {
		return fmt.Sprintf("%slistens on a loopback address: set --server.http.listen-addr=0.0.0.0:%d", effect, listen.Port())
	}
	return effect + "advertises a loopback address: set --cluster.advertise-address to an IP address that its peers reach"
}

// checkLoopback reports it if a node with a loopback address has found peers on other machines.
func (m *clusterMember) checkLoopback(peers []string) {
	isUnreachable := slices.ContainsFunc(peers, lookup.IsRemote)
	wasUnreachable := m.isUnreachable.Swap(isUnreachable)
	if isUnreachable && !wasUnreachable {
		m.log.Error("peers are on other machines, but " + m.describeLoopback())
	}
}

// configureLookup sets how node finds its peers, whose default port is port.
func (m *clusterMember) configureLookup(node *member.Config, port uint16) {
	peers := m.cfg.Peers
	if len(peers.Join) == 0 && peers.Provider == "" {
		return
	}

	peers.Port = port
	peers.Own = node.Advertise.Addr()
	peers.Log = m.log
	if isInPod() {
		peers.Endpoints = m.variant.ListEndpoints
	}

	node.Peers = func(ctx context.Context) ([]string, error) {
		found, err := peers.Peers(ctx)
		if err == nil && peers.Own.IsLoopback() {
			m.checkLoopback(found)
		}
		return found, err
	}
	node.ListsSelf = peers.NamesService()
	if len(peers.Join) > 0 {
		node.LookupLag = dnsLag
	}
}

// closeNode closes the cluster node, if there is one. It is idempotent.
func (m *clusterMember) closeNode() (err error) {
	m.closeOnce.Do(func() {
		if m.node != nil {
			err = m.node.Close()
		}
	})
	if err != nil {
		return fmt.Errorf("close node: %w", err)
	}
	return nil
}

// publishConfigHash announces the hash of the loaded configuration to the cluster, if there is one.
func (m *clusterMember) publishConfigHash(sources map[string][]byte) {
	if m.node != nil {
		sum := pipeline.Hash(sources)
		m.node.SetConfig(binary.BigEndian.Uint64(sum[:]))
	}
}

// view returns the View of the cluster, or that of a single node.
func (m *clusterMember) view() *cell.Cell[owner.View] {
	if m.node == nil {
		return cell.New(owner.Alone(m.cfg.Node.Name))
	}
	return m.node.View()
}

// lease returns the lease that limits how long the View is valid; nil means no limit.
func (m *clusterMember) lease() *schedule.Lease {
	if m.node == nil {
		return nil
	}
	return m.node.Lease()
}

// sendMessageFunc returns the function that sends a component's message to a peer, or nil without a
// cluster.
func (m *clusterMember) sendMessageFunc() func(node, component string, message []byte) {
	if m.node == nil {
		return nil
	}
	return m.node.SendMessage
}

// reachesFunc returns the function that reports whether a peer is reachable, or nil without a
// cluster.
func (m *clusterMember) reachesFunc() func(node string) bool {
	if m.node == nil {
		return nil
	}
	return m.node.Reaches
}

// hostFunc returns the function that looks up the host of a peer, or nil without a cluster.
func (m *clusterMember) hostFunc() func(node string) string {
	if m.node == nil {
		return nil
	}
	return m.node.Host
}

// joinAndLeave makes the node a participant once its components are primed. When ctx is done, it
// leaves the cluster and waits for peers to take over. Without a cluster it only waits for ctx.
func (m *clusterMember) joinAndLeave(ctx context.Context) {
	if m.node == nil {
		<-ctx.Done()
		return
	}

	m.joinWhenPrimed(ctx)

	<-ctx.Done()
	close(m.leaving)

	leaveCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), min(leaveTimeout, m.shutdownDeadline))
	defer cancel()
	if err := m.node.Leave(leaveCtx); err != nil {
		m.log.Warn("left the cluster before the peers confirmed that they take over; they will detect the departure",
			"err", err)
	}
}

// watchPeers returns the number of live peers, and a channel that is closed with the next View.
func (m *clusterMember) watchPeers() (int, <-chan struct{}) {
	if m.node == nil {
		return 0, nil
	}

	_, changed := m.node.View().Get()
	return len(m.node.PeerNames()), changed
}
