package member

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/fleet/member/roster"
)

// A componentMessage is something that a component tells the one of the same ID on another
// node.
type componentMessage struct {
	node, component string
	payload         []byte
	failures        int // in vain
}

// attemptTimeout bounds one try to send a note.
const attemptTimeout = 2 * time.Second

// SendMessage sends a note to a component on another node, which gets it by its
// Config.OnMessage. It returns at once and promises nothing: it is tried again for
// some seconds, and lost if that node is dead or does not answer in that time,
// or if too many notes wait to be sent. text is not changed any more.
func (n *Node) SendMessage(node, component string, payload []byte) {
	n.pushMessage(componentMessage{node: node, component: component, payload: payload})
}

// queueCapacity returns the capacity of the queue. It grows with the cluster, because components send
// some messages to all peers at once.
func (n *Node) queueCapacity() int {
	return max(minQueueCapacity, queueCapacityPerNode*len(n.view.Load().Members()))
}

// pushMessage appends a message to the queue, or drops it if the queue is full.
func (n *Node) pushMessage(msg componentMessage) {
	limit := n.queueCapacity()
	n.notesMu.Lock()
	hasRoom := len(n.notes) < limit
	if hasRoom {
		n.notes = append(n.notes, msg)
	}
	n.notesMu.Unlock()
	if !hasRoom {
		n.log.Warn("note to a peer was lost: too many are on their way", "peer", msg.node, "component", msg.component)
	}
	signal(n.noted)
}

// popMessage removes the oldest message from the queue. It wakes another sender if more remain.
func (n *Node) popMessage() (msg componentMessage, ok bool) {
	n.notesMu.Lock()
	defer n.notesMu.Unlock()
	if len(n.notes) == 0 {
		return componentMessage{}, false
	}
	msg, n.notes[0] = n.notes[0], componentMessage{}
	if n.notes = n.notes[1:]; len(n.notes) > 0 {
		signal(n.noted)
	}
	return msg, true
}

// sendMessages sends notes until ctx is done, some at the same time: a peer that
// does not answer must not keep the others waiting. What components told by
// then is still sent, if that takes no more than a moment: they end before.
func (n *Node) sendMessages(ctx context.Context) {
	sending, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(drainTimeout, cancel) })()
	var retries atomic.Int64 // messages that wait for a retry
	var wg sync.WaitGroup
	defer wg.Wait()
	for range queueWorkers {
		wg.Go(func() {
			for msg, ok := n.awaitMessage(ctx); ok; msg, ok = n.awaitMessage(ctx) {
				if n.trySend(sending, msg) || msg.failures == maxAttempts-1 || ctx.Err() != nil {
					continue
				}
				if retries.Add(1) > int64(n.queueCapacity()) {
					retries.Add(-1)
					continue
				}
				wg.Go(func() {
					defer retries.Add(-1)
					n.retryLater(ctx, msg)
				})
			}
		})
	}
	<-ctx.Done()
}

// awaitMessage waits for the next message. After ctx is done, it returns only queued messages.
func (n *Node) awaitMessage(ctx context.Context) (componentMessage, bool) {
	for {
		if msg, ok := n.popMessage(); ok {
			return msg, true
		}
		select {
		case <-n.noted:
		case <-ctx.Done():
			return n.popMessage()
		}
	}
}

// trySend sends a note once. It reports whether the peer has it. One that has
// been found dead may say yet that it lives.
func (n *Node) trySend(ctx context.Context, msg componentMessage) bool {
	addr := n.addrOf(msg.node)
	if addr == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	_, err := n.roundTrip(ctx, addr, roster.Letter{Kind: roster.Note, Component: msg.component, Note: msg.payload})
	if err != nil {
		n.log.Debug("note to a peer did not arrive", "peer", msg.node, "component", msg.component, "tries", msg.failures+1, "err", err)
	}
	return err == nil
}

// retryLater queues a note again after a while, which is longer each time.
func (n *Node) retryLater(ctx context.Context, msg componentMessage) {
	if sleep(ctx, tickInterval<<msg.failures) {
		msg.failures++
		n.pushMessage(msg)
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
