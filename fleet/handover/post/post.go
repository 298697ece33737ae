// Package post brings what hand-overs say to other nodes.
package post

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/fleet/handover"
	"github.com/divvy-collector/divvy/internal/supervise"
)

const (
	// batchDelay is how long words are collected for one note: a change of the cluster
	// moves many things at once.
	batchDelay = 100 * time.Millisecond

	// maxPayload is how large a note may become before another word is added: with
	// that word it must fit into a letter.
	maxPayload = 512 << 10
)

// An Outbox sends words, those for one node together. Any number of goroutines may
// use it.
type Outbox struct {
	supervisor atomic.Pointer[supervise.Supervisor]
	send       func(node string, payload []byte)
	sending    sync.Mutex // held while notes are told: they keep their order

	mu      sync.Mutex
	pending map[string][]handover.Message // by node
	timer   *time.Timer                   // until they are sent; nil: there are none
}

// New returns an empty outbox. tell sends a note and returns at once; nil: there is
// nobody, and words are dropped.
func New(send func(node string, payload []byte)) *Outbox { return &Outbox{send: send} }

// Attach has the panics of delayed sends reported to the component whose context ctx is.
func (o *Outbox) Attach(ctx context.Context) { o.supervisor.Store(supervise.FromContext(ctx)) }

// Say has a word sent to a node soon.
func (o *Outbox) Say(node string, m handover.Message) {
	if o.send == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.timer == nil {
		o.pending, o.timer = map[string][]handover.Message{}, time.AfterFunc(batchDelay, func() {
			defer o.supervisor.Load().Recover()
			o.Flush()
		})
	}
	o.pending[node] = append(o.pending[node], m)
}

// Flush sends what there is now. When it returns, nothing is being sent.
func (o *Outbox) Flush() {
	o.sending.Lock()
	defer o.sending.Unlock()
	o.mu.Lock()
	all := o.pending
	if o.timer != nil {
		o.timer.Stop()
	}
	o.pending, o.timer = nil, nil
	o.mu.Unlock()
	for node, messages := range all {
		for messages = dropReplaced(messages); len(messages) > 0; {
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

// countFitting returns how many words there is room for in a note.
func countFitting(messages []handover.Message) (n int) {
	for size := 0; n < len(messages) && size < maxPayload; n++ {
		size += 32 + len(messages[n].Part) + len(messages[n].Remark) + len(messages[n].State)
	}
	return n
}

// Decode returns the messages that a peer has sent. It logs an error, and then returns the
// messages before it.
func Decode(log *slog.Logger, from string, data []byte) []handover.Message {
	messages, err := handover.Decode(data)
	if err != nil {
		log.Warn("cannot decode note from peer", "peer", from, "err", err)
	}
	return messages
}

// Peers knows which nodes notes may reach. It is for what moves at one moment: it
// asks Reaches, which may look at all nodes each time, once about each.
type Peers struct {
	Reaches func(node string) bool // nil: no note arrives
	cache   map[string]bool
}

// Reached returns a node's name, or "" if notes to it cannot arrive.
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
