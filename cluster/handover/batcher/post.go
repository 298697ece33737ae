// Package batcher batches handover messages and sends them to other nodes.
package batcher

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/cluster/handover"
)

const (
	// batchDelay is how long messages are collected for one payload. A cluster change moves many
	// items at once.
	batchDelay = 100 * time.Millisecond

	// maxPayload is the size at which a payload is full. With the message that exceeds it, the
	// payload must still fit the cluster's message size limit.
	maxPayload = 512 << 10
)

// An Outbox sends messages in batches per node. It is safe for concurrent use.
type Outbox struct {
	supervisor atomic.Pointer[supervise.Supervisor]
	send       func(node string, payload []byte)
	sending    sync.Mutex // held while sending, to keep the payloads in order

	mu      sync.Mutex
	pending map[string][]handover.Message // by node
	timer   *time.Timer                   // triggers Flush; nil if no message is pending
}

// New returns an empty outbox. send must not block. If it is nil, messages are dropped.
func New(send func(node string, payload []byte)) *Outbox { return &Outbox{send: send} }

// Attach reports the panics of delayed sends to the component that ctx belongs to.
func (o *Outbox) Attach(ctx context.Context) { o.supervisor.Store(supervise.FromContext(ctx)) }

// Send queues a message for the next batch to a node.
func (o *Outbox) Send(node string, m handover.Message) {
	if o.send == nil {
		return
	}

	o.mu.Lock()
	defer o.mu.Unlock()

	if o.timer == nil {
		o.pending = map[string][]handover.Message{}
		o.timer = time.AfterFunc(batchDelay, func() {
			defer o.supervisor.Load().Recover()
			o.Flush()
		})
	}
	o.pending[node] = append(o.pending[node], m)
}

// Flush sends the pending messages, and waits for any send in progress.
func (o *Outbox) Flush() {
	o.sending.Lock()
	defer o.sending.Unlock()

	o.mu.Lock()
	all := o.pending
	if o.timer != nil {
		o.timer.Stop()
	}
	o.pending = nil
	o.timer = nil
	o.mu.Unlock()

	for node, messages := range all {
		messages = dropReplaced(messages)
		for len(messages) > 0 {
			n := countFitting(messages)
			o.send(node, handover.Encode(messages[:n]))
			messages = messages[n:]
		}
	}
}

// dropReplaced keeps only the last Scheduled message for each key, because Encode reorders them.
func dropReplaced(messages []handover.Message) []handover.Message {
	latest := handover.FindScheduled(messages)
	return slices.DeleteFunc(messages, func(m handover.Message) bool {
		if m.Kind != handover.Scheduled {
			return false
		}

		isLatest := m.Slot.Equal(latest[m.Key])
		if isLatest {
			delete(latest, m.Key)
		}
		return !isLatest
	})
}

// countFitting returns how many of the messages fit into one payload.
func countFitting(messages []handover.Message) (n int) {
	for size := 0; n < len(messages) && size < maxPayload; n++ {
		// The constant estimates the key, the slot and the tags of a message.
		size += 32 + len(messages[n].Part) + len(messages[n].Remark) + len(messages[n].State)
	}
	return n
}

// Decode returns the messages that a peer has sent. It logs an error, and then returns the
// messages before it.
func Decode(log *slog.Logger, from string, data []byte) []handover.Message {
	messages, err := handover.Decode(data)
	if err != nil {
		log.Warn("cannot decode message from peer", "peer", from, "err", err)
	}
	return messages
}

// Peers caches the reachability of nodes for one round of moves, because each call of Reaches may
// scan all nodes.
type Peers struct {
	Reaches func(node string) bool // nil: no node is reachable
	cache   map[string]bool
}

// Reached returns node if it is reachable, and "" otherwise.
func (p *Peers) Reached(node string) string {
	if node == "" || p.Reaches == nil {
		return ""
	}

	reached, isCached := p.cache[node]
	if !isCached {
		if p.cache == nil {
			p.cache = map[string]bool{}
		}
		reached = p.Reaches(node)
		p.cache[node] = reached
	}

	if !reached {
		return ""
	}
	return node
}
