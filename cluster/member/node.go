package member

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/member/alloystate"
	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/schedule"
)

// A Node is this process in its cluster. Its methods may be called by any
// goroutine.
type Node struct {
	cfg *Config

	// Each part depends only on parts above it.
	counters  *counters
	liveness  *liveness
	state     *clusterState
	client    *peerClient
	server    *peerServer
	queue     *messageQueue
	gossip    *gossiper
	joiner    *joiner
	collector *collector
	sender    *sender
	stages    stageLog // used only by the main loop
}

// Open creates a node as the viewer of a cluster of one. The node responds to peers once Handler is
// served, and searches for them in Run.
func Open(cfg Config) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()

	keys, err := openKeyring(&cfg)
	if err != nil {
		return nil, err
	}

	n := &Node{
		cfg:      &cfg,
		counters: newCounters(cfg.Cluster),
		liveness: newLiveness(cfg.Stall),
		sender:   newSender(),
		stages:   stageLog{cfg: &cfg},
	}

	file := peerFile{dir: cfg.Dir, log: cfg.Log}
	needsSearch := cfg.Peers != nil || len(file.loadPeers()) > 0
	var initial alloystate.Statement
	n.state, initial = newClusterState(n.cfg, n.counters, needsSearch)
	n.state.isGossipOpen = keys.isGossipOpen()
	n.client = newPeerClient(n.cfg, n.state, n.liveness, keys)
	n.server = newPeerServer(n.client, n.counters)
	n.queue = newMessageQueue(cfg.Log, n.state.view, n.client.trySend)

	n.gossip, err = openGossiper(n.client, n.counters)
	if err != nil {
		return nil, err
	}
	n.gossip.broadcast(initial)

	n.joiner = &joiner{
		cfg:        n.cfg,
		state:      n.state,
		client:     n.client,
		counters:   n.counters,
		joinGossip: n.gossip.list.Join,
		file:       file,
		alone:      aloneLog{cfg: n.cfg},
		lag:        lagWait{cfg: n.cfg},
	}

	n.collector = newCollector(n.state, n.gossip.list, n.counters)
	cfg.Registry.MustRegister(n.collector)
	return n, nil
}

// View returns the cell with the latest assignment of slots to nodes.
func (n *Node) View() *cell.Cell[owner.View] { return n.state.view }

// Entries returns the entries of all known incarnations, this node's first.
func (n *Node) Entries() []roster.Entry { return n.state.listEntries() }

// Watched returns the names of the peers to which this node keeps a lifeline.
func (n *Node) Watched() []string {
	var names []string
	for _, e := range n.state.watched.Load() {
		names = append(names, e.Name)
	}
	return names
}

// LastDeath returns when a member has last died, or a time long ago. It is updated before the View.
func (n *Node) LastDeath() time.Time { return time.UnixMilli(n.state.lastDeath.Load()) }

// Stage returns the stage of this node.
func (n *Node) Stage() roster.Stage { return n.state.currentStage() }

// SetConfig announces the hash of a newly loaded configuration to the peers.
func (n *Node) SetConfig(hash uint64) {
	n.state.update(func(r *roster.Roster, now time.Time) { r.SetConfig(now, hash) })
}

// Ready records that this node can serve its share. It joins once the first search for peers has
// finished.
func (n *Node) Ready() { n.state.markReady() }

// Unready gives up this node's share at once, until the next call of Ready.
func (n *Node) Unready() {
	n.state.update(func(r *roster.Roster, now time.Time) {
		n.state.isReady = false
		r.Unready(now)
	})
}

// Leave announces that this node stops, and returns when its last slot has
// been served, or when ctx is done.
func (n *Node) Leave(ctx context.Context) error {
	n.state.startLeaving()
	select {
	case <-n.liveness.departed:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("leave cluster: %w", ctx.Err())
	}
}

// Lend announces that this node acquires some loaned tokens and releases others at the effective
// time.
func (n *Node) Lend(effective time.Time, acquire, release []owner.Key) (reply roster.Reply) {
	n.state.update(func(r *roster.Roster, now time.Time) { reply = r.Lend(now, effective, acquire, release) })
	return reply
}

// LendTokens is like Lend, for tokens that may have a zone.
func (n *Node) LendTokens(effective time.Time, acquire, release []owner.Token) (reply roster.Reply) {
	n.state.update(func(r *roster.Roster, now time.Time) { reply = r.LendTokens(now, effective, acquire, release) })
	return reply
}

// Lease returns the lease that permits serving the slots of View. It lapses when this process is
// paused, until View is up to date again.
func (n *Node) Lease() *schedule.Lease { return n.liveness.lease }

// IsOverloaded returns [roster.Roster.IsOverloaded].
func (n *Node) IsOverloaded() (isOverloaded bool) {
	n.state.withRoster(func(r *roster.Roster, now time.Time) { isOverloaded = r.IsOverloaded(now) })
	return isOverloaded
}

// ListStarved returns [roster.Roster.ListStarved].
func (n *Node) ListStarved() (names []string) {
	n.state.withRoster(func(r *roster.Roster, now time.Time) { names = r.ListStarved(now) })
	return names
}

// Self returns the entry of this node.
func (n *Node) Self() (self roster.Entry) {
	n.state.withRoster(func(r *roster.Roster, _ time.Time) { self = r.Self() })
	return self
}

// Skew returns the cluster's clock minus the local clock: see roster.Roster.Skew.
func (n *Node) Skew() (skew time.Duration) {
	n.state.withRoster(func(r *roster.Roster, now time.Time) { skew = r.Skew(now) })
	return skew
}

// Skews returns each live peer's clock minus the local clock, by name, where it has been measured.
// Of more than 50 peers, it returns only the watched ones.
func (n *Node) Skews() (skews map[string]time.Duration) {
	n.state.withRoster(func(r *roster.Roster, now time.Time) { skews = listReportedSkews(r, now) })
	return skews
}

// Handler serves the routes of the cluster: gossip, messages, lifelines and queries.
func (n *Node) Handler() http.Handler { return n.server.newHandler(n.gossip.transport.Handler()) }

// SendMessage sends a message to a component on another node, which receives it through
// Config.OnMessage. It does not block, and delivery is best effort: the message is retried for some
// seconds, and dropped if the node is dead or does not respond in that time, or if the queue is
// full. The caller must not modify payload afterwards.
func (n *Node) SendMessage(node, component string, payload []byte) {
	n.queue.pushMessage(componentMessage{node: node, component: component, payload: payload})
}

// SendUpdate is like SendMessage, but replaces the message with the same subject if that is still queued.
func (n *Node) SendUpdate(node, component, subject string, payload []byte) {
	n.queue.pushMessage(componentMessage{node: node, component: component, subject: subject, payload: payload})
}

// Reaches reports whether messages to a node can arrive: it runs divvy and has not been found dead.
// A node that has left accepts them until it exits.
func (n *Node) Reaches(node string) bool { return n.state.addrOf(node) != "" }

// Host returns the address of this node or a peer without the port. It returns "" for a peer for
// which Reaches is false.
func (n *Node) Host(node string) string {
	if node == n.cfg.Name {
		return n.cfg.Advertise.Addr().String()
	}
	host, _, _ := net.SplitHostPort(n.state.addrOf(node))
	return host
}

// AnyHas returns the components for which Config.Has is true on at least one peer that has joined and
// responds.
func (n *Node) AnyHas(ctx context.Context, components []string) []string {
	return n.client.anyHas(ctx, components)
}

// Close leaves the gossip and releases all resources. Run must have returned.
func (n *Node) Close() error {
	err := n.gossip.close()
	n.client.http.CloseIdleConnections()
	n.cfg.Registry.Unregister(n.collector)
	return err
}
