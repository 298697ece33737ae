package member

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A componentMessage is a message from a component to the component with the same ID on another
// node.
type componentMessage struct {
	node, component string
	subject         string // if set, a later message with the same subject replaces this one while it waits
	payload         []byte
	failures        int // attempts that have failed
}

// A subjectID is equal for component messages that replace each other.
type subjectID struct{ node, component, subject string }

func (m *componentMessage) toSubjectID() subjectID { return subjectID{m.node, m.component, m.subject} }

// A messageQueue buffers component messages and sends them with retries. It drops new messages
// while it is full.
type messageQueue struct {
	log  *slog.Logger
	view *cell.Cell[owner.View]                       // determines the capacity
	send func(context.Context, componentMessage) bool // makes one attempt and reports its success
	wake chan struct{}                                // capacity 1; signals that there may be messages

	mu        sync.Mutex                      // guards the fields below
	messages  []*componentMessage             // oldest first
	bySubject map[subjectID]*componentMessage // those that have a subject
}

func newMessageQueue(
	log *slog.Logger, view *cell.Cell[owner.View], send func(context.Context, componentMessage) bool,
) *messageQueue {
	return &messageQueue{
		log:       log,
		view:      view,
		send:      send,
		wake:      make(chan struct{}, 1),
		bySubject: map[subjectID]*componentMessage{},
	}
}

// capacity returns the capacity of the queue. It grows with the cluster, because components send
// some messages to all peers at once.
func (q *messageQueue) capacity() int {
	return max(minQueueCapacity, queueCapacityPerNode*len(q.view.Load().Members()))
}

// pushMessage appends a message to the queue, or drops it if the queue is full.
func (q *messageQueue) pushMessage(msg componentMessage) {
	if !q.tryAdd(msg, q.capacity()) {
		q.log.Warn("dropped a message to a peer: too many are queued", "peer", msg.node, "component", msg.component)
	}
	syncs.Notify(q.wake)
}

// tryAdd returns false if the message would exceed the limit.
func (q *messageQueue) tryAdd(msg componentMessage, limit int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()

	if waiting := q.bySubject[msg.toSubjectID()]; waiting != nil {
		if msg.failures <= waiting.failures { // otherwise it is the older one
			*waiting = msg
		}
		return true
	}
	if len(q.messages) >= limit {
		return false
	}

	q.messages = append(q.messages, &msg)
	if msg.subject != "" {
		q.bySubject[msg.toSubjectID()] = &msg
	}
	return true
}

// popMessage removes the oldest message from the queue. It wakes another sender if more remain.
func (q *messageQueue) popMessage() (msg componentMessage, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(q.messages) == 0 {
		return componentMessage{}, false
	}

	msg = *q.messages[0]
	q.messages[0] = nil
	q.messages = q.messages[1:]
	delete(q.bySubject, msg.toSubjectID())

	if len(q.messages) > 0 {
		syncs.Notify(q.wake)
	}
	return msg, true
}

// run sends queued messages until ctx is done. It sends several concurrently, so that an
// unresponsive peer does not delay the others. It then drains the queue for up to drainTimeout, to
// deliver the final messages of components, which stop earlier.
func (q *messageQueue) run(ctx context.Context) {
	sending, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(drainTimeout, cancel) })()

	var retries atomic.Int64 // messages that wait for a retry
	var wg sync.WaitGroup
	defer wg.Wait()
	for range queueWorkers {
		wg.Go(func() {
			for msg, ok := q.awaitMessage(ctx); ok; msg, ok = q.awaitMessage(ctx) {
				isSent := q.send(sending, msg)
				if isSent || msg.failures == maxAttempts-1 || ctx.Err() != nil {
					continue
				}

				waiting := retries.Add(1)
				if waiting > int64(q.capacity()) {
					retries.Add(-1)
					continue
				}
				wg.Go(func() {
					defer retries.Add(-1)
					q.retryLater(ctx, msg)
				})
			}
		})
	}
	<-ctx.Done()
}

// awaitMessage waits for the next message. After ctx is done, it returns only queued messages.
func (q *messageQueue) awaitMessage(ctx context.Context) (componentMessage, bool) {
	for {
		if msg, ok := q.popMessage(); ok {
			return msg, true
		}

		select {
		case <-q.wake:
		case <-ctx.Done():
			return q.popMessage()
		}
	}
}

// retryLater queues a message again after an exponential backoff.
func (q *messageQueue) retryLater(ctx context.Context, msg componentMessage) {
	if backoff.Sleep(ctx, tickInterval<<msg.failures) {
		msg.failures++
		q.pushMessage(msg)
	}
}
