package member

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/fleet/member/ckit"
	"github.com/divvy-collector/divvy/fleet/member/gossip"
	"github.com/divvy-collector/divvy/fleet/member/roster"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/schedule"
)

// A Node is this process in its cluster. Its methods may be called by any
// goroutine.
type Node struct {
	cfg       Config
	log       *slog.Logger
	self      roster.Instance
	signer    signer
	transport *gossip.Transport
	list      *memberlist.Memberlist
	outbox    outbox // of statements for other software
	client    *http.Client
	meters    *meters
	view      *cell.Cell[owner.View]
	watched   *cell.Cell[[]roster.Entry] // peers to keep a lifeline to
	kick      chan struct{}              // of capacity 1: there may be actions
	renew     chan struct{}              // of capacity 1: the metadata changed
	departed  chan struct{}              // closed when the last slot was served
	done      chan struct{}              // closed when Run returns
	noted     chan struct{}              // of capacity 1: notes may have messages
	sender    *sender
	answering chan struct{} // has an item for each letter that is answered
	leaving   sync.Once     // the gossip was left
	metadata  atomic.Pointer[[]byte]
	asks      queryHandlers                // of other nodes
	pulsed    atomic.Pointer[roster.Pulse] // what is said of this node; its Clock is not set
	lease     *schedule.Lease              // renewed by the loop

	notesMu sync.Mutex         // guards notes
	notes   []componentMessage // the queue of messages from components, oldest first

	mu          sync.Mutex // guards the fields below
	roster      *roster.Roster
	states      *ckit.States
	members     map[string]gossipMember // other members of the gossip, by name
	gossiped    string                  // metadata that the gossip has
	changes     int                     // of the roster, when the view was published
	stage       roster.Stage            // when it was last looked at
	ends        time.Time               // its end, as it was told last; zero: it was not
	left        bool                    // departed is closed
	isReady     bool                    // Ready was called
	hasSearched bool                    // peers were looked for once
	joinError   string                  // why no peer was found although some were expected; "": as it should be

	aloneSince time.Time  // when no peer was found first; zero: one was
	aloneTold  time.Time  // when that was last said
	aloneAs    joinResult // what was said then
}

// Open creates a node as the viewer of a cluster of one. The node responds to peers once Handler is
// served, and searches for them in Run.
func Open(cfg Config) (*Node, error) {
	cfg.applyDeprecated()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	n := &Node{
		cfg:       cfg,
		log:       cfg.Log,
		signer:    signer{deriveKey(cfg.Secret, routesKey)},
		client:    newHTTPClient(cfg),
		view:      cell.New(owner.View{}),
		watched:   cell.New[[]roster.Entry](nil),
		kick:      make(chan struct{}, 1),
		renew:     make(chan struct{}, 1),
		departed:  make(chan struct{}),
		done:      make(chan struct{}),
		noted:     make(chan struct{}, 1),
		sender:    newSender(),
		answering: make(chan struct{}, maxActiveMessages),
		members:   map[string]gossipMember{},
		lease:     schedule.NewLease(cfg.Stall, time.Now()),
		self:      roster.NewInstance(time.Now(), uint16(rand.Uint32())),
	}
	n.roster = roster.New(roster.Config{
		Name: cfg.Name, Addr: cfg.Advertise.String(), Instance: n.self,
		Version: cfg.Version, Zone: cfg.Zone, Host: cfg.Host, Quorum: cfg.Quorum, Features: roster.NewFeatures(cfg.Locality),
	})
	n.hasSearched = cfg.Peers == nil && len(n.loadPeers()) == 0
	var initial ckit.Statement
	n.states, initial = ckit.NewStates(cfg.Name)
	n.meters = newMeters(n)
	n.publishLocked(time.Now().Round(0))
	n.transport = gossip.New(gossip.Config{
		Advertise: cfg.Advertise, TLS: cfg.TLS, Dial: cfg.Dial, Stale: n.isStalled, Log: cfg.Log, Registry: cfg.Registry,
	})
	var err error
	if n.list, err = memberlist.Create(n.gossipConfig()); err != nil {
		n.transport.Shutdown()
		return nil, fmt.Errorf("start gossip: %w", err)
	}
	n.broadcast(initial)
	cfg.Registry.MustRegister(n.meters)
	return n, nil
}

// View returns the cell with the latest assignment of slots to nodes.
func (n *Node) View() *cell.Cell[owner.View] { return n.view }

// Entries returns the entries of all known incarnations, this node's first.
func (n *Node) Entries() []roster.Entry {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.roster.Entries()
}

// Watched returns the names of the peers to which this node keeps a lifeline.
func (n *Node) Watched() []string {
	var names []string
	for _, e := range n.watched.Load() {
		names = append(names, e.Name)
	}
	return names
}

// Stage returns the stage of this node.
func (n *Node) Stage() roster.Stage {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.roster.Stage()
}

// SetConfig announces the hash of a newly loaded configuration to the peers.
func (n *Node) SetConfig(hash uint64) {
	n.update(func(now time.Time) { n.roster.SetConfig(now, hash) })
}

// Ready records that this node can serve its share. It joins once the first search for peers has
// finished.
func (n *Node) Ready() {
	n.update(func(now time.Time) {
		n.isReady = true
		n.tryReadyLocked(now)
	})
}

// tryReadyLocked makes the roster join if this node is ready and has searched for peers. The caller
// must hold mu.
func (n *Node) tryReadyLocked(now time.Time) {
	if n.isReady && n.hasSearched {
		n.roster.Ready(now)
	}
}

// Leave announces that this node stops, and returns when its last slot has
// been served, or when ctx is done.
func (n *Node) Leave(ctx context.Context) error {
	n.update(func(now time.Time) {
		n.isReady = false
		n.roster.Leave(now)
	})
	select {
	case <-n.departed:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("leave cluster: %w", ctx.Err())
	}
}

// Lend announces that this node acquires some loaned tokens and releases others at the effective
// time.
func (n *Node) Lend(effective time.Time, acquire, release []owner.Key) (reply roster.Reply) {
	n.update(func(now time.Time) { reply = n.roster.Lend(now, effective, acquire, release) })
	return reply
}

// LendTokens is like Lend, for tokens that may have a zone.
func (n *Node) LendTokens(effective time.Time, acquire, release []owner.Token) (reply roster.Reply) {
	n.update(func(now time.Time) { reply = n.roster.LendTokens(now, effective, acquire, release) })
	return reply
}

// update calls f with mu held, and wakes the main loop to perform the resulting actions.
func (n *Node) update(f func(now time.Time)) {
	n.mu.Lock()
	f(time.Now().Round(0))
	n.mu.Unlock()
	signal(n.kick)
}

// publishLocked publishes the roster's View, pulse, metadata and watched peers. The caller must
// hold mu.
func (n *Node) publishLocked(now time.Time) {
	n.publishPulseLocked(now)
	if c := n.roster.Changes(); c != n.changes || n.metadata.Load() == nil {
		begin := time.Now()
		n.changes = c
		metadata := roster.EncodeMetadata(n.roster.Self())
		n.metadata.Store(&metadata)
		n.view.Set(n.roster.View())
		n.meters.publishing.Observe(time.Since(begin).Seconds())
	}
	if !n.roster.Watches(n.watched.Load()) {
		n.watched.Set(n.roster.Watched())
	}
}

// publishPulseLocked updates the result of currentPulse. The caller must hold mu.
func (n *Node) publishPulseLocked(now time.Time) { n.pulsed.Store(new(n.roster.Pulse(now))) }

// currentPulse returns the published pulse with the current time.
func (n *Node) currentPulse() roster.Pulse {
	p := *n.pulsed.Load()
	p.Clock = time.Now().Round(0)
	return p
}

// Lease returns the lease that permits serving the slots of View. It lapses when this process is
// paused, until View is up to date again.
func (n *Node) Lease() *schedule.Lease { return n.lease }

// isStalled reports whether the loop has not run for too long: the process was paused or starved,
// or the machine was suspended, which only the wall clock shows. The roster may then be far out of
// date.
func (n *Node) isStalled() bool { return n.lease.Lapsed(time.Now()) }

// hasEnded reports whether this node has left the cluster or Run has returned.
func (n *Node) hasEnded() bool {
	select {
	case <-n.departed:
	case <-n.done:
	default:
		return false
	}
	return true
}

// Close leaves the gossip and releases all resources. Run must have returned.
func (n *Node) Close() error {
	n.leaveGossip()
	err := n.list.Shutdown()
	n.client.CloseIdleConnections()
	n.cfg.Registry.Unregister(n.meters)
	return err
}
