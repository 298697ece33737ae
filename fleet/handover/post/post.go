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
	// delay is how long words are collected for one note: a change of the cluster
	// moves many things at once.
	delay = 100 * time.Millisecond

	// maxNote is how large a note may become before another word is added: with
	// that word it must fit into a letter.
	maxNote = 512 << 10
)

// An Outbox sends words, those for one node together. Any number of goroutines may
// use it.
type Outbox struct {
	supervisor atomic.Pointer[supervise.Supervisor]
	tell       func(node string, note []byte)
	sending    sync.Mutex // held while notes are told: they keep their order

	mu    sync.Mutex
	words map[string][]handover.Message // by node
	timer *time.Timer                   // until they are sent; nil: there are none
}

// New returns an empty outbox. tell sends a note and returns at once; nil: there is
// nobody, and words are dropped.
func New(tell func(node string, note []byte)) *Outbox { return &Outbox{tell: tell} }

// Attach has the panics of delayed sends reported to the component whose context ctx is.
func (o *Outbox) Attach(ctx context.Context) { o.supervisor.Store(supervise.FromContext(ctx)) }

// Say has a word sent to a node soon.
func (o *Outbox) Say(node string, w handover.Message) {
	if o.tell == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.timer == nil {
		o.words, o.timer = map[string][]handover.Message{}, time.AfterFunc(delay, func() {
			defer o.supervisor.Load().Recover()
			o.Flush()
		})
	}
	o.words[node] = append(o.words[node], w)
}

// Flush sends what there is now. When it returns, nothing is being sent.
func (o *Outbox) Flush() {
	o.sending.Lock()
	defer o.sending.Unlock()
	o.mu.Lock()
	all := o.words
	if o.timer != nil {
		o.timer.Stop()
	}
	o.words, o.timer = nil, nil
	o.mu.Unlock()
	for node, words := range all {
		for words = dropReplaced(words); len(words) > 0; {
			n := fitting(words)
			o.tell(node, handover.Encode(words[:n]))
			words = words[n:]
		}
	}
}

// dropReplaced keeps only the last Scheduled message for each key, because Encode reorders them.
func dropReplaced(words []handover.Message) []handover.Message {
	latest := handover.FindScheduled(words)
	return slices.DeleteFunc(words, func(w handover.Message) bool {
		if w.Kind != handover.Scheduled {
			return false
		}
		isLatest := w.Slot.Equal(latest[w.Key])
		if isLatest {
			delete(latest, w.Key)
		}
		return !isLatest
	})
}

// fitting returns how many words there is room for in a note.
func fitting(words []handover.Message) (n int) {
	for size := 0; n < len(words) && size < maxNote; n++ {
		size += 32 + len(words[n].Part) + len(words[n].Remark) + len(words[n].State)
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
	known   map[string]bool
}

// Reached returns a node's name, or "" if notes to it cannot arrive.
func (p *Peers) Reached(node string) string {
	if node == "" || p.Reaches == nil {
		return ""
	}
	reached, asked := p.known[node]
	if !asked {
		if p.known == nil {
			p.known = map[string]bool{}
		}
		reached = p.Reaches(node)
		p.known[node] = reached
	}
	if !reached {
		return ""
	}
	return node
}
