package report

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
)

// maxConcurrentRequests limits the requests of one poll that are in flight.
const maxConcurrentRequests = 64

// A pollResult holds the responses of all polled nodes to one request.
type pollResult[T any] struct {
	responses []nodeResponse[T] // the first is this node's
	silent    []Silent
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
func pollAll[T any](ctx context.Context, r *Reporter, req request, self func() T) pollResult[T] {
	return pollPeers(ctx, r, r.listLivePeers(), req, self)
}

// pollPeers is like pollAll, but polls only the given peers.
func pollPeers[T any](ctx context.Context, r *Reporter, peers []Peer, req request, self func() T) pollResult[T] {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	values, errs := make([]T, len(peers)), make([]error, len(peers))
	var wg sync.WaitGroup
	semaphore := make(chan struct{}, maxConcurrentRequests)
	for i, p := range peers {
		wg.Go(func() {
			semaphore <- struct{}{}
			defer func() { <-semaphore }()
			values[i], errs[i] = sendRequest[T](ctx, r, p, req)
		})
	}
	result := pollResult[T]{responses: []nodeResponse[T]{{r.cfg.Self, self()}}}
	wg.Wait()
	for i, p := range peers {
		if err := errs[i]; err != nil {
			result.silent = append(result.silent, Silent{Name: p.Name, Addr: p.Addr, State: p.State, Reason: describeRequestError(err), Aside: p.Aside})
			continue
		}
		result.responses = append(result.responses, nodeResponse[T]{p.Name, values[i]})
	}
	return result
}

// listPeers returns all known nodes, including this one and departed ones.
func (r *Reporter) listPeers() []Peer {
	if r.cfg.Peers == nil {
		return nil
	}
	return r.cfg.Peers()
}

// listLivePeers returns the other nodes that have not departed.
func (r *Reporter) listLivePeers() []Peer {
	return slices.DeleteFunc(r.listPeers(), func(p Peer) bool { return p.Self || p.Gone })
}

// detachContext returns the context for a shared computation. Other callers still wait for the
// result after the first one has cancelled.
func detachContext(ctx context.Context) context.Context { return context.WithoutCancel(ctx) }

// errForeign is the error for a peer that does not run divvy.
var errForeign = errors.New("it is a node of Grafana Alloy, which does not report")

// sendRequest sends req to one peer and decodes the response.
func sendRequest[T any](ctx context.Context, r *Reporter, p Peer, req request) (response T, err error) {
	if p.Foreign {
		return response, errForeign
	}
	if err := ctx.Err(); err != nil {
		return response, err
	}
	body, err := json.Marshal(req)
	if err != nil {
		panic("BUG: encode request: " + err.Error())
	}
	b, err := r.cfg.Ask(ctx, p.Name, body)
	if err != nil {
		return response, err
	}
	if err := json.Unmarshal(b, &response); err != nil {
		return response, fmt.Errorf("decode response: %w", err)
	}
	return response, nil
}

// describeRequestError returns a short reason why a node did not respond.
func describeRequestError(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Sprintf("no answer within %s", requestTimeout)
	}
	return err.Error()
}
