package loadbalance

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/otel/store"
)

// The queues of a member cooperate with the queues of the same member on other nodes. Each message
// and each request starts with the member's name, prefixed with its length.

// connectMember returns the Cluster of one member's queues, or nil without a cluster.
func connectMember(shared *writer.Cluster, name string) *writer.Cluster {
	if shared == nil {
		return nil
	}

	addName := func(data []byte) []byte { return append(protowire.AppendString(nil, name), data...) }
	c := *shared
	c.Send = func(node string, message []byte) { shared.Send(node, addName(message)) }
	if shared.Call != nil {
		c.Call = func(ctx context.Context, node string, request []byte) error {
			return shared.Call(ctx, node, addName(request))
		}
	}
	return &c
}

// findStore returns the Store of the member that data names, and the rest of data.
func (b *Balancer) findStore(data []byte) (*store.Store, []byte, error) {
	name, n := protowire.ConsumeString(data)
	if n < 0 {
		return nil, nil, errors.New("the name of the member is truncated")
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	m := b.members[name]
	if m == nil {
		return nil, nil, fmt.Errorf("this node does not send to %.100q", name)
	}
	return m.store, data[n:], nil
}

// ReceiveMessage receives a message from the Balancer of another node. It does not block.
func (b *Balancer) ReceiveMessage(node string, message []byte) {
	// The members of the nodes may differ for a while, so an unknown member is not an error.
	if s, rest, err := b.findStore(message); err == nil {
		s.ReceiveMessage(node, rest)
	}
}

// ReceiveBacklog stores a part of the backlog of another node, which must be a member of the cluster.
func (b *Balancer) ReceiveBacklog(ctx context.Context, request []byte) error {
	s, rest, err := b.findStore(request)
	if err != nil {
		return err
	}
	return s.ReceiveBacklog(ctx, rest)
}
