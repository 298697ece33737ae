package member

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/http1"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// A peerClient sends requests to peers, and records their responses in the clusterState.
type peerClient struct {
	cfg      *Config
	state    *clusterState
	liveness *liveness

	http *http.Client
	keys *keyring

	provenAt atomic.Pointer[time.Time] // when a peer of 0.6.0 last passed a challenge
}

func newPeerClient(cfg *Config, state *clusterState, live *liveness, keys *keyring) *peerClient {
	return &peerClient{
		cfg:      cfg,
		state:    state,
		liveness: live,
		http:     newHTTPClient(cfg),
		keys:     keys,
	}
}

// newHTTPClient returns the client for requests to peers: HTTP/2, with pings that detect dead
// connections within four seconds.
func newHTTPClient(cfg *Config) *http.Client {
	t := &http.Transport{
		DialContext:        cfg.Dial,
		DialTLSContext:     http1.NewHTTP2Dialer(cfg.Dial, cfg.TLS, cfg.CurrentCAs, dialTimeout),
		IdleConnTimeout:    idleTimeout,
		Protocols:          new(http.Protocols),
		DisableCompression: true, // 0.6.0 signs the compressed body
		HTTP2:              &http.HTTP2Config{SendPingTimeout: 2 * time.Second, PingTimeout: 2 * time.Second},
	}
	t.Protocols.SetHTTP2(true)
	t.Protocols.SetUnencryptedHTTP2(cfg.TLS == nil)

	return &http.Client{
		Transport:     http1.Reconnecting(t, cfg.TLSGeneration),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// roundTrip sends a message and returns the response, after passing its entries and pulse to the
// roster.
func (c *peerClient) roundTrip(ctx context.Context, addr string, msg roster.Message) (roster.Message, error) {
	return c.roundTripAs(ctx, peerCall{secret: c.keys.primary(), addr: addr}, msg)
}

// roundTripAs is like roundTrip with the secret, address and recipient of call.
func (c *peerClient) roundTripAs(ctx context.Context, call peerCall, msg roster.Message) (roster.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, messageTimeout)
	defer cancel()
	if c.liveness.isStalled() {
		return roster.Message{}, errStalled
	}

	msg.Sender = c.cfg.Name
	msg.Instance = c.state.self
	call.route = messageRoute
	call.body = roster.EncodeMessage(msg)

	x, err := c.start(ctx, call)
	if err != nil {
		return roster.Message{}, err
	}
	reply, err := x.readMessage()
	if err != nil {
		return reply, err
	}

	// The round trip ends at now, or a wait for the lock or the CPU would count as a skew.
	c.state.update(func(r *roster.Roster, now time.Time) {
		r.Learn(now, reply.Entries...)
		r.Compare(now, reply.Sender, reply.Pulse(), now.Sub(x.sentAt))
		if msg.Kind == roster.Sync {
			r.RecordSync(reply.Sender, x.sentAt)
		}
	})
	return reply, nil
}

// sendEntries performs a Send action and records the acknowledgement.
func (c *peerClient) sendEntries(ctx context.Context, a roster.Action) {
	reply, err := c.roundTrip(ctx, a.Addr, roster.Message{Kind: roster.Send, Entries: a.Entries})
	if err != nil {
		return // the roster retries
	}

	c.state.update(func(r *roster.Roster, now time.Time) {
		for _, e := range a.Entries {
			if e.Instance == c.state.self {
				r.Acked(now, reply.Sender, reply.Instance, e.Seq)
			}
		}
	})
}

// syncEntries exchanges all entries with a peer.
func (c *peerClient) syncEntries(ctx context.Context, addr string) error {
	_, err := c.roundTrip(ctx, addr, roster.Message{Kind: roster.Sync, Entries: c.state.listEntries()})
	return err
}

// requestProbe performs an Ask action and records the witness's result.
func (c *peerClient) requestProbe(ctx context.Context, a roster.Action) {
	request := roster.Message{Kind: roster.Ask, Suspect: a.Suspect, SuspectInstance: a.Instance}
	reply, err := c.roundTrip(ctx, a.Addr, request)
	if err != nil {
		return // the roster retries, also with other witnesses
	}

	c.state.update(func(r *roster.Roster, now time.Time) {
		r.Answered(now, a.Suspect, a.Instance, reply.Reachable)
	})
}

// probePeer reports whether an incarnation is reachable from this node.
func (c *peerClient) probePeer(ctx context.Context, name string, instance roster.Instance) bool {
	if name == c.cfg.Name && instance == c.state.self {
		return true
	}

	var addr string
	var isIntact bool
	c.state.withRoster(func(r *roster.Roster, now time.Time) {
		addr = r.AddrOf(name, instance)
		isIntact = r.Hears(now, name, instance)
	})
	if isIntact || addr == "" {
		return isIntact
	}

	ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()
	reply, err := c.roundTrip(ctx, addr, roster.Message{Kind: roster.Ask, Suspect: name, SuspectInstance: instance})
	return err == nil && reply.Instance == instance
}

// anyHas implements [Node.AnyHas].
func (c *peerClient) anyHas(ctx context.Context, components []string) []string {
	// Two nodes that lack different components would otherwise wait for each other.
	peers := slices.DeleteFunc(c.state.listLiving(), func(e roster.Entry) bool { return e.From.IsZero() })
	has := make([]atomic.Bool, len(components))

	var wg sync.WaitGroup
	for _, p := range peers {
		wg.Go(func() {
			for i, id := range components {
				if !has[i].Load() && c.askHas(ctx, p.Addr, id) {
					has[i].Store(true)
				}
			}
		})
	}
	wg.Wait()

	var list []string
	for i, id := range components {
		if has[i].Load() {
			list = append(list, id)
		}
	}
	return list
}

// askHas returns the result of Config.Has on a peer. It asks twice if necessary, because a peer rejects the
// requests that have waited during a pause.
func (c *peerClient) askHas(ctx context.Context, addr, component string) bool {
	request := roster.Message{Kind: roster.Has, Component: component}
	reply, err := c.roundTrip(ctx, addr, request)
	if err != nil && backoff.Sleep(ctx, tickInterval) {
		reply, err = c.roundTrip(ctx, addr, request)
	}
	return err == nil && reply.Reachable
}

// attemptTimeout limits one attempt to send a component message. It leaves time for a retry within the 5 s for
// which a new owner waits for the handover of a target.
const attemptTimeout = 2 * time.Second

// trySend sends a message once, and reports whether the peer received it. A retry is useful even if
// the peer was found dead, because it may refute that.
func (c *peerClient) trySend(ctx context.Context, msg componentMessage) bool {
	addr := c.state.addrOf(msg.node)
	if addr == "" {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	call := peerCall{secret: c.keys.primary(), addr: addr, recipient: msg.node}
	_, err := c.roundTripAs(ctx, call, roster.Message{Kind: roster.Note, Component: msg.component, Note: msg.payload})
	if err != nil {
		c.cfg.Log.Debug("cannot send a message to a peer",
			"peer", msg.node, "component", msg.component, "tries", msg.failures+1, "err", err)
	}
	return err == nil
}

// tlsGeneration returns the result of Config.TLSGeneration, or 0.
func (c *peerClient) tlsGeneration() uint64 {
	if c.cfg.TLSGeneration == nil {
		return 0
	}
	return c.cfg.TLSGeneration()
}
