package report

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
)

// maxConcurrentRequests is how many nodes are asked at the same time.
const maxConcurrentRequests = 64

// A pollResult is the answers of all nodes to one question.
type pollResult[T any] struct {
	responses []nodeResponse[T] // this node's first
	silent    []Silent
}

// nodeResponse is the answer of one node.
type nodeResponse[T any] struct {
	node  string
	value T
}

// values returns the answers alone.
func (h pollResult[T]) values() []T {
	list := make([]T, len(h.responses))
	for i, s := range h.responses {
		list[i] = s.value
	}
	return list
}

// pollAll asks all other nodes the same, and returns when all have answered or were
// waited for long enough. self is this node's own answer.
func pollAll[T any](ctx context.Context, r *Reporter, req request, self func() T) pollResult[T] {
	return pollPeers(ctx, r, r.listLivePeers(), req, self)
}

// pollPeers is ask for some nodes.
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

// listPeers returns everybody that is known.
func (r *Reporter) listPeers() []Peer {
	if r.cfg.Peers == nil {
		return nil
	}
	return r.cfg.Peers()
}

// listLivePeers returns the other nodes that live.
func (r *Reporter) listLivePeers() []Peer {
	return slices.DeleteFunc(r.listPeers(), func(p Peer) bool { return p.Self || p.Gone })
}

// detachContext returns ctx for what is made for others, too: they wait for it even
// when the one who asked first does not.
func detachContext(ctx context.Context) context.Context { return context.WithoutCancel(ctx) }

// errForeign is why a node of other software does not answer.
var errForeign = errors.New("it is a node of Grafana Alloy, which does not report")

// sendRequest asks one node.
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
		return response, fmt.Errorf("decode answer: %w", err)
	}
	return response, nil
}

// describeRequestError says in a few words why a node gave no answer.
func describeRequestError(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Sprintf("no answer within %s", requestTimeout)
	}
	return err.Error()
}
