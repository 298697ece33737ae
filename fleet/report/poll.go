package report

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

// maxConcurrentRequests limits the requests of one poll that are in flight.
const maxConcurrentRequests = 64

// A poller selects peers and sends requests to them. The functions pollAll, pollPeers and
// sendRequest take it as an argument, because they have type parameters.
type poller struct {
	cfg *Config
}

// A pollResult holds the responses of all polled nodes to one request.
type pollResult[T any] struct {
	responses []nodeResponse[T] // the first is this node's
	silent    []fleet.Silent
}

// A nodeResponse is the response of one node.
type nodeResponse[T any] struct {
	node  string
	value T
}

// values returns the responses without the node names.
func (r pollResult[T]) values() []T {
	list := make([]T, len(r.responses))
	for i, s := range r.responses {
		list[i] = s.value
	}
	return list
}

// pollAll sends req to all live peers, and returns when each has responded or timed out. self
// produces this node's own response.
func pollAll[T any](ctx context.Context, p *poller, req request, self func() T) pollResult[T] {
	return pollPeers(ctx, p, p.cfg.ListLivePeers(), req, self)
}

// pollPeers is like pollAll, but polls only the given peers.
func pollPeers[T any](ctx context.Context, p *poller, peers []fleet.Peer, req request, self func() T) pollResult[T] {
	timeout := cmp.Or(req.timeout, requestTimeout)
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
			values[i], errs[i] = sendRequest[T](ctx, p, peer, req)
		})
	}

	// This node computes its own response while the requests are in flight.
	result := pollResult[T]{responses: []nodeResponse[T]{{p.cfg.Self, self()}}}
	wg.Wait()

	listPeers := sync.OnceValue(p.cfg.ListPeers)
	for i, peer := range peers {
		if errs[i] != nil && hasLeft(peer, listPeers(), p.cfg.Now()) {
			continue
		}
		if err := errs[i]; err != nil {
			result.silent = append(result.silent, fleet.Silent{
				Name:      peer.Name,
				Addr:      peer.Addr,
				State:     peer.State,
				IsForeign: peer.Foreign,
				Reason:    describeRequestError(err, timeout),
				Aside:     peer.Aside,
			})
			continue
		}
		result.responses = append(result.responses, nodeResponse[T]{peer.Name, values[i]})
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

// listWatched returns the peers to poll at rest. In a small cluster, these are all peers.
func (p *poller) listWatched() (peers []fleet.Peer, isLarge bool) {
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

// newSilent describes a node whose request failed with err.
func (p *poller) newSilent(node string, err error) fleet.Silent {
	s := fleet.Silent{Name: node, Reason: describeRequestError(err, requestTimeout)}
	for _, peer := range p.cfg.ListLivePeers() {
		if peer.Name == node {
			s.Addr = peer.Addr
			s.IsForeign = peer.Foreign
			s.State = peer.State
		}
	}
	return s
}

// detachContext returns the context for a shared computation. Other callers still wait for the
// result after the first one has cancelled.
func detachContext(ctx context.Context) context.Context { return context.WithoutCancel(ctx) }

// errForeign is the error for a peer that does not run divvy.
var errForeign = errors.New("it is a node of Grafana Alloy, which does not report")

// sendRequest sends req to one peer and decodes the response.
func sendRequest[T any](ctx context.Context, p *poller, peer fleet.Peer, req request) (response T, err error) {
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
