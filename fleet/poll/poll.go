package poll

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/fleet"
)

// Timeout limits the wait for a peer, so that a frozen node does not block the report on
// the others.
const Timeout = 2 * time.Second

// maxConcurrentRequests limits the requests of one poll that are in flight.
const maxConcurrentRequests = 64

// Config holds the connections of a Poller.
type Config struct {
	fleet.Env

	// Ask sends an encoded request to a peer, and returns its response.
	Ask func(ctx context.Context, node string, body []byte) ([]byte, error)

	// Watched returns the names of the peers that this node polls at rest in a cluster of more than
	// 16 nodes. These links must connect all nodes. If it is nil, the node polls all peers.
	Watched func() []string
}

// A Poller selects peers, and carries the requests of All, Peers and Send. It is safe for concurrent
// use.
type Poller struct {
	cfg Config
}

// New returns a Poller.
func New(cfg Config) *Poller {
	cfg.Env = cfg.WithDefaults()
	return &Poller{cfg: cfg}
}

// A Result holds the responses of all polled nodes to one request.
type Result[T any] struct {
	Responses []Response[T] // the first is this node's
	Silent    []fleet.Silent
}

// A Response is the response of one node.
type Response[T any] struct {
	Node  string
	Value T
}

// Values returns the responses without the node names.
func (r Result[T]) Values() []T {
	list := make([]T, len(r.Responses))
	for i, s := range r.Responses {
		list[i] = s.Value
	}
	return list
}

// All sends req to all live peers, and returns when each has responded or timed out. self
// produces this node's own response.
func All[T any](ctx context.Context, p *Poller, req Request, self func() T) Result[T] {
	return Peers(ctx, p, p.cfg.ListLivePeers(), req, self)
}

// Peers is like All, but polls only the given peers.
func Peers[T any](ctx context.Context, p *Poller, peers []fleet.Peer, req Request, self func() T) Result[T] {
	timeout := cmp.Or(req.Timeout, Timeout)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	values := make([]T, len(peers))
	errs := make([]error, len(peers))
	var wg sync.WaitGroup
	semaphore := make(chan struct{}, maxConcurrentRequests)
	for i, peer := range peers {
		wg.Go(func() {
			semaphore <- struct{}{}
			defer func() { <-semaphore }()
			values[i], errs[i] = Send[T](ctx, p, peer, req)
		})
	}

	// This node computes its own response while the requests are in flight.
	result := Result[T]{Responses: []Response[T]{{p.cfg.Self, self()}}}
	wg.Wait()

	listPeers := sync.OnceValue(p.cfg.ListPeers)
	for i, peer := range peers {
		if errs[i] != nil && hasLeft(peer, listPeers(), p.cfg.Now()) {
			continue
		}
		if err := errs[i]; err != nil {
			result.Silent = append(result.Silent, fleet.Silent{
				Name:      peer.Name,
				Addr:      peer.Addr,
				State:     peer.State,
				IsForeign: peer.Foreign,
				Reason:    describeRequestError(err, timeout),
				Aside:     peer.Aside,
			})
			continue
		}
		result.Responses = append(result.Responses, Response[T]{peer.Name, values[i]})
	}
	return result
}

// hasLeft reports whether the current state of peers shows that a polled peer has left as announced.
// Its process may end at any time then.
func hasLeft(polled fleet.Peer, peers []fleet.Peer, now time.Time) bool {
	i := slices.IndexFunc(peers, func(p fleet.Peer) bool { return p.Name == polled.Name && p.Instance == polled.Instance })
	if i < 0 || peers[i].Down || peers[i].Foreign || peers[i].Aside != "" {
		return false
	}

	hasStoppedServing := !peers[i].Until.IsZero() && !now.Before(peers[i].Until)
	return peers[i].Gone || hasStoppedServing
}

// ListWatched returns the peers to poll at rest. In a small cluster, these are all peers.
func (p *Poller) ListWatched() (peers []fleet.Peer, isLarge bool) {
	peers = p.cfg.ListLivePeers()
	reporting := 0
	for i := range peers {
		if !peers[i].Foreign {
			reporting++
		}
	}
	if p.cfg.Watched == nil || reporting <= fleet.MaxSmallPeers {
		return peers, false
	}

	names := p.cfg.Watched()
	return slices.DeleteFunc(peers, func(peer fleet.Peer) bool { return !slices.Contains(names, peer.Name) }), true
}

// NewSilent describes a node whose request failed with err.
func (p *Poller) NewSilent(node string, err error) fleet.Silent {
	s := fleet.Silent{Name: node, Reason: describeRequestError(err, Timeout)}
	for _, peer := range p.cfg.ListLivePeers() {
		if peer.Name == node {
			s.Addr = peer.Addr
			s.IsForeign = peer.Foreign
			s.State = peer.State
		}
	}
	return s
}

// DetachContext returns the context for a shared computation. Other callers still wait for the
// result after the first one has cancelled.
func DetachContext(ctx context.Context) context.Context { return context.WithoutCancel(ctx) }

// errForeign is the error for a peer that does not run divvy.
var errForeign = errors.New("it is a node of Grafana Alloy, which does not report")

// Send sends req to one peer and decodes the response.
func Send[T any](ctx context.Context, p *Poller, peer fleet.Peer, req Request) (response T, err error) {
	if peer.Foreign {
		return response, errForeign
	}
	if err := ctx.Err(); err != nil {
		return response, err
	}

	body, err := json.Marshal(req)
	if err != nil {
		panic("BUG: encode request: " + err.Error())
	}
	b, err := p.cfg.Ask(ctx, peer.Name, body)
	if err != nil {
		return response, err
	}

	if err := json.Unmarshal(b, &response); err != nil {
		return response, fmt.Errorf("decode response: %w", err)
	}
	return response, nil
}

// describeRequestError returns a short reason why a node did not respond.
func describeRequestError(err error, timeout time.Duration) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Sprintf("no answer within %s", timeout)
	}
	return err.Error()
}

// UntilNext returns the time until the next multiple of every. Aligned polls from different nodes
// share one cached inventory.
func UntilNext(now time.Time, every time.Duration) time.Duration {
	return every - time.Duration(now.UnixNano()%int64(every))
}
