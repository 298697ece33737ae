package member

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/fleet/member/roster"
)

// A note is something that a component tells the one of the same ID on another
// node.
type note struct {
	node, component string
	text            []byte
	tries           int // in vain
}

// noteTimeout bounds one try to send a note.
const noteTimeout = 2 * time.Second

// SendMessage sends a note to a component on another node, which gets it by its
// Config.OnMessage. It returns at once and promises nothing: it is tried again for
// some seconds, and lost if that node is dead or does not answer in that time,
// or if too many notes wait to be sent. text is not changed any more.
func (n *Node) SendMessage(node, component string, text []byte) {
	n.queueNote(note{node: node, component: component, text: text})
}

// noteLimit returns the capacity of the queue. It grows with the cluster, because components send
// some messages to all peers at once.
func (n *Node) noteLimit() int { return max(maxNotes, notesPerNode*len(n.view.Load().Members())) }

// queueNote appends a message to the queue, or drops it if the queue is full.
func (n *Node) queueNote(x note) {
	limit := n.noteLimit()
	n.notesMu.Lock()
	hasRoom := len(n.notes) < limit
	if hasRoom {
		n.notes = append(n.notes, x)
	}
	n.notesMu.Unlock()
	if !hasRoom {
		n.log.Warn("note to a peer was lost: too many are on their way", "peer", x.node, "component", x.component)
	}
	signal(n.noted)
}

// popNote removes the oldest message from the queue. It wakes another sender if more remain.
func (n *Node) popNote() (x note, ok bool) {
	n.notesMu.Lock()
	defer n.notesMu.Unlock()
	if len(n.notes) == 0 {
		return note{}, false
	}
	x, n.notes[0] = n.notes[0], note{}
	if n.notes = n.notes[1:]; len(n.notes) > 0 {
		signal(n.noted)
	}
	return x, true
}

// sendNotes sends notes until ctx is done, some at the same time: a peer that
// does not answer must not keep the others waiting. What components told by
// then is still sent, if that takes no more than a moment: they end before.
func (n *Node) sendNotes(ctx context.Context) {
	sending, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(lastNotes, cancel) })()
	var retries atomic.Int64 // messages that wait for a retry
	var wg sync.WaitGroup
	defer wg.Wait()
	for range maxNoting {
		wg.Go(func() {
			for x, ok := n.nextNote(ctx); ok; x, ok = n.nextNote(ctx) {
				if n.trySend(sending, x) || x.tries == maxTries-1 || ctx.Err() != nil {
					continue
				}
				if retries.Add(1) > int64(n.noteLimit()) {
					retries.Add(-1)
					continue
				}
				wg.Go(func() {
					defer retries.Add(-1)
					n.sendLater(ctx, x)
				})
			}
		})
	}
	<-ctx.Done()
}

// nextNote waits for the next message. After ctx is done, it returns only queued messages.
func (n *Node) nextNote(ctx context.Context) (note, bool) {
	for {
		if x, ok := n.popNote(); ok {
			return x, true
		}
		select {
		case <-n.noted:
		case <-ctx.Done():
			return n.popNote()
		}
	}
}

// trySend sends a note once. It reports whether the peer has it. One that has
// been found dead may say yet that it lives.
func (n *Node) trySend(ctx context.Context, x note) bool {
	addr := n.addrOf(x.node)
	if addr == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	_, err := n.write(ctx, addr, roster.Letter{Kind: roster.Note, Component: x.component, Note: x.text})
	if err != nil {
		n.log.Debug("note to a peer did not arrive", "peer", x.node, "component", x.component, "tries", x.tries+1, "err", err)
	}
	return err == nil
}

// sendLater queues a note again after a while, which is longer each time.
func (n *Node) sendLater(ctx context.Context, x note) {
	if sleep(ctx, tickEvery<<x.tries) {
		x.tries++
		n.queueNote(x)
	}
}

// Reaches reports whether notes to a node may arrive: it is of this software
// and has not been found dead. One that has left takes them to its very end.
func (n *Node) Reaches(node string) bool { return n.addrOf(node) != "" }

// Host returns the address of a node without its port, or "" if Reaches would say no. This
// node knows its own.
func (n *Node) Host(node string) string {
	if node == n.cfg.Name {
		return n.cfg.Advertise.Addr().String()
	}
	host, _, _ := net.SplitHostPort(n.addrOf(node))
	return host
}

// addrOf returns where the node of that name takes notes, or "": its life that
// serves, else the one that left last.
func (n *Node) addrOf(name string) string {
	now, addr := time.Now(), ""
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, e := range n.roster.Named(name) {
		if e.Down {
			continue
		}
		addr = e.Addr
		if e.Until.IsZero() || now.Before(e.Until) {
			break
		}
	}
	return addr
}
