package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/fleet/member"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/schedule"
	"github.com/divvy-collector/divvy/pipeline"
)

const (
	// primeTimeout is how long a node waits for its components before it checks whether they are
	// primed on any peer. A discovery that finds no targets on any node must not block the other
	// components.
	primeTimeout = time.Minute

	// primePollInterval is how often components are checked for being primed, that is, ready for
	// their share of the work.
	primePollInterval = 250 * time.Millisecond

	// leaveTimeout limits the wait for the effective time at which peers take over. It covers one
	// lead time, one postponement by another, and network delay.
	leaveTimeout = 15 * time.Second
)

// openNode creates the cluster node. Without --cluster.enabled it is a no-op, and c is a
// single-node cluster. No peer is contacted before Run.
func (c *Collector) openNode() error {
	cfg := &c.cfg.Cluster
	if !cfg.Enabled {
		return nil
	}
	listen, err := netip.ParseAddrPort(c.listener.Addr())
	if err != nil {
		return fmt.Errorf("open node: %w", err)
	}
	self := cfg.Self
	self.Listen = listen
	node := cfg.Node
	if node.Advertise, err = self.Find(context.Background()); err != nil {
		return err
	}
	if node.Secret, err = cfg.readSecret(); err != nil {
		return err
	}
	if cfg.TLS.Enabled {
		var authorities []byte
		if node.TLS, authorities, err = cfg.TLS.loadClientConfig(); err != nil {
			return err
		}
		node.PeerCAs = node.TLS.RootCAs
		c.listener.AdmitPeers(authorities)
	}
	if peers := cfg.Peers; len(peers.Join) > 0 || peers.Provider != "" {
		peers.Port, peers.Log = listen.Port(), c.log
		node.Peers = peers.Peers
	}
	node.Version, node.Dir = currentBuild().Version, filepath.Join(c.cfg.StoragePath, "cluster")
	node.Log, node.Registry = c.log, c.registry
	// The node receives no messages before the pipeline exists.
	node.OnMessage = func(component, from string, message []byte) { c.pipeline.ReceiveMessage(component, from, message) }
	node.Has = c.isPrimed
	if c.node, err = member.Open(node); err != nil {
		return fmt.Errorf("open node: %w", err)
	}
	c.log.Info("clustering is enabled", "node", node.Name, "cluster", node.Cluster, "advertised", node.Advertise)
	if node.Advertise.Addr().IsLoopback() && c.cfg.Cluster.Self.Address == "" {
		c.log.Warn("only nodes on this machine can reach this one; "+
			"listen on other addresses with --server.http.listen-addr, or name the right one with --cluster.advertise-address",
			"listening", listen, "advertised", node.Advertise)
	}
	return nil
}

// publishConfigHash announces the hash of the loaded configuration to the cluster, if there is one.
func (c *Collector) publishConfigHash(sources map[string][]byte) {
	if c.node != nil {
		sum := pipeline.Hash(sources)
		c.node.SetConfig(binary.BigEndian.Uint64(sum[:]))
	}
}

// view returns the View of the cluster, or that of a single node.
func (c *Collector) view() *cell.Cell[owner.View] {
	if c.node == nil {
		return cell.New(owner.Alone(c.cfg.Cluster.Node.Name))
	}
	return c.node.View()
}

// lease returns the lease that limits how long the View is valid; nil means no limit.
func (c *Collector) lease() *schedule.Lease {
	if c.node == nil {
		return nil
	}
	return c.node.Lease()
}

// sendMessageFunc returns the function that sends a component's message to a peer, or nil without a
// cluster.
func (c *Collector) sendMessageFunc() func(node, component string, message []byte) {
	if c.node == nil {
		return nil
	}
	return c.node.SendMessage
}

// reachesFunc returns the function that reports whether a peer is reachable, or nil without a
// cluster.
func (c *Collector) reachesFunc() func(node string) bool {
	if c.node == nil {
		return nil
	}
	return c.node.Reaches
}

// hostFunc returns the function that looks up the host of a peer, or nil without a cluster.
func (c *Collector) hostFunc() func(node string) string {
	if c.node == nil {
		return nil
	}
	return c.node.Host
}

// joinAndLeave makes the node a participant once its components are primed. When ctx is done, it
// leaves the cluster and waits for peers to take over. Without a cluster it only waits for ctx.
func (c *Collector) joinAndLeave(ctx context.Context) {
	if c.node == nil {
		<-ctx.Done()
		return
	}
	c.awaitReadyToJoin(ctx)
	if ctx.Err() == nil {
		c.node.SetSharing(c.pipeline.SharesDiscovery())
		c.node.Ready()
	}

	<-ctx.Done()
	close(c.leaving)

	leaveCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), min(leaveTimeout, c.cfg.ShutdownDeadline))
	defer cancel()
	if err := c.node.Leave(leaveCtx); err != nil {
		c.log.Warn("left the cluster before the peers confirmed that they take over; they will detect the departure", "err", err)
	}
}

// awaitReadyToJoin returns when all components are primed, when the remaining ones are not primed
// on any peer after primeTimeout, or when ctx is done. Joining with fewer components than the peers
// would leave targets unscraped.
func (c *Collector) awaitReadyToJoin(ctx context.Context) {
	for {
		missing := awaitPrimed(ctx, c.listUnprimed)
		if len(missing) == 0 {
			return
		}
		elsewhere := c.node.AnyHas(ctx, missing)
		if len(elsewhere) == 0 {
			c.log.Warn("joining the cluster although some components are not ready: no other node has them either",
				"waited", primeTimeout, "components", strings.Join(missing, ", "))
			return
		}
		c.log.Warn("waiting to join the cluster: some components are not ready here, but run on other nodes",
			"waited", primeTimeout, "components", strings.Join(elsewhere, ", "))
	}
}

// awaitPrimed returns nil when unprimed returns no IDs or ctx is done. After primeTimeout it
// returns the remaining IDs.
func awaitPrimed(ctx context.Context, unprimed func() []string) []string {
	ticker := time.NewTicker(primePollInterval)
	defer ticker.Stop()
	timeout := time.NewTimer(primeTimeout)
	defer timeout.Stop()
	for {
		missing := unprimed()
		if len(missing) == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-timeout.C:
			return slices.Clone(missing)
		case <-ticker.C:
		}
	}
}

// watchPeers returns the number of live peers, and a channel that is closed with the next View.
func (c *Collector) watchPeers() (int, <-chan struct{}) {
	if c.node == nil {
		return 0, nil
	}
	_, changed := c.node.View().Get()
	return len(c.node.PeerNames()), changed
}
