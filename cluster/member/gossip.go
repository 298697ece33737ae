package member

import (
	"context"
	"fmt"
	"log"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/cluster/member/alloystate"
	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/member/transport"
)

// A gossiper runs memberlist. It distributes this node's metadata and ckit state, and records the
// events of the gossip in the clusterState.
type gossiper struct {
	cfg      *Config
	state    *clusterState
	liveness *liveness
	counters *counters

	transport *transport.Transport
	settings  *memberlist.Config
	list      *memberlist.Memberlist
	outbox    outbox
	renew     chan struct{} // capacity 1; signals that the metadata has changed
	leaving   sync.Once
}

// openGossiper starts memberlist with the configuration, state and keys of client. The caller must call close.
func openGossiper(client *peerClient, c *counters) (*gossiper, error) {
	cfg := client.cfg
	g := &gossiper{cfg: cfg, state: client.state, liveness: client.liveness, counters: c, renew: make(chan struct{}, 1)}
	g.transport = transport.New(transport.Config{
		Advertise:     cfg.Advertise,
		TLS:           cfg.TLS,
		CurrentCAs:    cfg.CurrentCAs,
		TLSGeneration: cfg.TLSGeneration,
		Dial:          cfg.Dial,
		Stale:         g.liveness.isStalled,
		Log:           cfg.Log,
		Registry:      cfg.Registry,
	})

	g.settings = g.gossipConfig()
	client.keys.configureGossip(g.settings)

	var err error
	g.list, err = memberlist.Create(g.settings)
	if err != nil {
		g.transport.Shutdown()
		return nil, fmt.Errorf("start gossip: %w", err)
	}
	return g, nil
}

// close leaves the gossip and stops memberlist.
func (g *gossiper) close() error {
	g.leaveGossip()
	return g.list.Shutdown()
}

// gossipConfig returns the configuration of memberlist. It equals that of Grafana Alloy, except for
// gossipInterval, uncompressed packets of 8 KiB, and pings over streams, which only find more nodes
// alive.
func (g *gossiper) gossipConfig() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = g.cfg.Name
	c.Label = g.cfg.Cluster
	c.Transport = g.transport
	c.AdvertiseAddr = g.cfg.Advertise.Addr().String()
	c.AdvertisePort = int(g.cfg.Advertise.Port())

	c.ProbeInterval = probeInterval
	c.ProbeTimeout = probeTimeout
	c.GossipInterval = gossipInterval
	c.TCPTimeout = 2 * time.Second
	c.EnableCompression = false         // it allocates 64 KiB for each packet
	c.UDPBufferSize = 8 << 10           // packets travel over HTTP, so they need not fit the MTU
	c.DeadNodeReclaimTime = time.Second // with the default, a dead node cannot return at another address

	c.DelegateProtocolVersion = 0
	c.DelegateProtocolMin = 0
	c.DelegateProtocolMax = 0

	callbacks := delegate{g}
	c.Delegate = callbacks
	c.Events = callbacks
	c.Ping = callbacks
	c.Merge = callbacks
	c.Conflict = callbacks
	c.Logger = log.New(&logAdapter{log: g.cfg.Log}, "", 0)
	return c
}

// adjustFanOut slows the gossip down where it only repeats what the nodes tell each other directly. After a
// change, its packets would be most of the requests of a large cluster.
//
// Only the callbacks for members may call it: they hold the lock under which memberlist reads the setting.
func (g *gossiper) adjustFanOut() {
	fanOut := 1
	if g.state.needsStatements() {
		fanOut = defaultFanOut
	}

	if g.settings.GossipNodes != fanOut { // Create reads it without the lock
		g.settings.GossipNodes = fanOut
	}
}

// renewMetadata gossips the metadata after each change. memberlist may drop an
// update that races with a refutation of its own, so it is done again until
// the gossip has it.
func (g *gossiper) renewMetadata(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-g.renew:
		}

		g.updateMetadata()
		if !g.state.isMetadataGossiped() {
			if !backoff.Sleep(ctx, tickInterval) {
				return
			}
			syncs.Notify(g.renew)
		}
	}
}

// updateMetadata passes the metadata to memberlist, unless this node has departed. memberlist forgets the
// node half a minute later, and then panics.
func (g *gossiper) updateMetadata() {
	select {
	case <-g.liveness.departed:
	default:
		// There is no need to wait for peers: NotifyUpdate shows at once whether memberlist accepted it.
		_ = g.list.UpdateNode(time.Millisecond)
	}
}

// announceState broadcasts a new ckit state of this node.
func (g *gossiper) announceState(to alloystate.State) {
	var st alloystate.Statement
	var err error
	g.state.withStates(func(s *alloystate.States) {
		if to == alloystate.Viewer {
			st = s.Restart()
		} else {
			st, err = s.Change(to)
		}
	})
	if err != nil {
		g.cfg.Log.Debug("state not announced", "err", err)
		return
	}

	g.broadcast(st)
}

// broadcast gossips statements for foreign nodes. A displaced node sends none about its own name.
func (g *gossiper) broadcast(statements ...alloystate.Statement) {
	if !g.state.needsStatements() {
		return
	}

	for _, st := range statements {
		isMuted := st.Node == g.cfg.Name && g.state.currentStage() == roster.Displaced
		if !isMuted {
			g.counters.broadcasts.Inc()
			g.outbox.put(st)
		}
	}
}

// leaveGossip announces in the gossip that this node leaves. If there are peers, it waits up to
// leaveTimeout for the announcement to be sent. It runs once; a second call waits for the first.
func (g *gossiper) leaveGossip() {
	g.leaving.Do(func() {
		if g.state.currentStage() == roster.Displaced {
			return // leaving would remove the owner of the name
		}

		alone := !g.state.hasPeers()
		timeout := leaveTimeout
		if alone {
			timeout = time.Millisecond
		}
		if err := g.list.Leave(timeout); err != nil && !alone {
			g.cfg.Log.Debug("timed out leaving the gossip", "err", err)
		}
	})
}
