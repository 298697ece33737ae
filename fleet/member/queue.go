package member

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/fleet/member/roster"
)

// A componentMessage is a message from a component to the component with the same ID on another
// node.
type componentMessage struct {
	node, component string
	payload         []byte
	failures        int // attempts that have failed
}

// attemptTimeout limits one attempt to send a component message.
const attemptTimeout = 2 * time.Second

// SendMessage sends a message to a component on another node, which receives it through
// Config.OnMessage. It does not block, and delivery is best effort: the message is retried for some
// seconds, and dropped if the node is dead or does not respond in that time, or if the queue is
// full. The caller must not modify payload afterwards.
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
		n.log.Warn("dropped a message to a peer: too many are queued", "peer", msg.node, "component", msg.component)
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

// sendMessages sends queued messages until ctx is done. It sends several concurrently, so that an
// unresponsive peer does not delay the others. It then drains the queue for up to drainTimeout, to
// deliver the final messages of components, which stop earlier.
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

// trySend sends a message once, and reports whether the peer received it. A retry is useful even if
// the peer was found dead, because it may refute that.
func (n *Node) trySend(ctx context.Context, msg componentMessage) bool {
	addr := n.addrOf(msg.node)
	if addr == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	_, err := n.roundTrip(ctx, addr, roster.Letter{Kind: roster.Note, Component: msg.component, Note: msg.payload})
	if err != nil {
		n.log.Debug("cannot send a message to a peer", "peer", msg.node, "component", msg.component, "tries", msg.failures+1, "err", err)
	}
	return err == nil
}

// retryLater queues a message again after an exponential backoff.
func (n *Node) retryLater(ctx context.Context, msg componentMessage) {
	if sleep(ctx, tickInterval<<msg.failures) {
		msg.failures++
		n.pushMessage(msg)
	}
}

// Reaches reports whether messages to a node can arrive: it runs divvy and has not been found dead.
// A node that has left accepts them until it exits.
func (n *Node) Reaches(node string) bool { return n.addrOf(node) != "" }

// Host returns the address of this node or a peer without the port. It returns "" for a peer for
// which Reaches is false.
func (n *Node) Host(node string) string {
	if node == n.cfg.Name {
		return n.cfg.Advertise.Addr().String()
	}
	host, _, _ := net.SplitHostPort(n.addrOf(node))
	return host
}

// addrOf returns the address for messages to a node, or "". It prefers the incarnation that has not
// left, and otherwise uses the latest one that has.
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
