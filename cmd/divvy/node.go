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
	// primeTimeout is how long a node waits for its components before it asks
	// whether others have more: a discovery that finds nothing anywhere must not
	// keep the others from their targets.
	primeTimeout = time.Minute

	// primePollInterval is how often components are asked whether they can do their
	// share.
	primePollInterval = 250 * time.Millisecond

	// leaveTimeout bounds how long a node waits for the date at which others
	// take over: a lead, moved once by another one, and something for the way.
	leaveTimeout = 15 * time.Second
)

// openNode makes c a node of its cluster; without --cluster.enabled it does
// nothing, and c is a cluster of one. Nobody is contacted before Run.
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
	// The node answers nobody before there is a pipeline.
	node.OnMessage = func(component, from string, message []byte) { c.pipeline.ReceiveMessage(component, from, message) }
	node.Has = c.isPrimed
	if c.node, err = member.Open(node); err != nil {
		return fmt.Errorf("open node: %w", err)
	}
	c.log.Info("this is a node of a cluster", "node", node.Name, "cluster", node.Cluster, "advertised", node.Advertise)
	if node.Advertise.Addr().IsLoopback() && c.cfg.Cluster.Self.Address == "" {
		c.log.Warn("only nodes on this machine can reach this one; "+
			"listen on other addresses with --server.http.listen-addr, or name the right one with --cluster.advertise-address",
			"listening", listen, "advertised", node.Advertise)
	}
	return nil
}

// publishConfigHash tells the cluster, if there is one, which configuration was
// loaded.
func (c *Collector) publishConfigHash(sources map[string][]byte) {
	if c.node != nil {
		sum := pipeline.Hash(sources)
		c.node.SetConfig(binary.BigEndian.Uint64(sum[:]))
	}
}

// view returns who serves what: the cluster's view, or that of a cluster of one.
func (c *Collector) view() *cell.Cell[owner.View] {
	if c.node == nil {
		return cell.New(owner.Alone(c.cfg.Cluster.Node.Name))
	}
	return c.node.View()
}

// lease returns how long the view may be acted upon; nil: always.
func (c *Collector) lease() *schedule.Lease {
	if c.node == nil {
		return nil
	}
	return c.node.Lease()
}

// sendMessageFunc returns how components send notes to other nodes, or nil.
func (c *Collector) sendMessageFunc() func(node, component string, message []byte) {
	if c.node == nil {
		return nil
	}
	return c.node.SendMessage
}

// reachesFunc returns how components ask whether their notes may arrive, or nil.
func (c *Collector) reachesFunc() func(node string) bool {
	if c.node == nil {
		return nil
	}
	return c.node.Reaches
}

// hostFunc returns how components learn where another node is, or nil.
func (c *Collector) hostFunc() func(node string) string {
	if c.node == nil {
		return nil
	}
	return c.node.Host
}

// joinAndLeave takes part in the cluster, if there is one, from when the components
// can do their share until ctx is done, and then until others have taken over.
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
	leaveCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), min(leaveTimeout, c.cfg.ShutdownDeadline))
	defer cancel()
	if err := c.node.Leave(leaveCtx); err != nil {
		c.log.Warn("left the cluster before the peers confirmed that they take over; they notice it by themselves", "err", err)
	}
}

// awaitReadyToJoin returns when all components can do their share, when those that
// cannot after some time can nowhere else either, or when ctx is done. Taking
// part with less than others have would leave targets to nobody.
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

// awaitPrimed returns when unprimed has nothing to name any more, when ctx is
// done, or when patience is at its end; then it returns what was named last.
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

// watchPeers returns the number of other living nodes, and a channel that is closed with the next View.
func (c *Collector) watchPeers() (int, <-chan struct{}) {
	if c.node == nil {
		return 0, nil
	}
	_, changed := c.node.View().Get()
	return len(c.node.PeerNames()), changed
}
