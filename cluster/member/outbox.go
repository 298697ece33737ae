package member

import (
	"cmp"
	"math"
	"slices"
	"sync"

	"github.com/divvy-collector/divvy/cluster/member/alloystate"
)

// retransmits is how often a statement is sent, times the digits of the number
// of nodes. It equals memberlist's default RetransmitMult.
const retransmits = 4

// An outbox holds the latest ckit statement about each node until it has been sent often enough.
// (Once memberlist's own queue has been empty, it confuses messages of equal length and loses
// some.)
type outbox struct {
	mu      sync.Mutex
	waiting []*pendingStatement
}

// A pendingStatement is one statement with the number of times that it was sent.
type pendingStatement struct {
	statement alloystate.Statement
	bytes     []byte
	sent      int
}

// put adds a statement, unless a later one about the same node waits.
func (o *outbox) put(st alloystate.Statement) {
	o.mu.Lock()
	defer o.mu.Unlock()

	at := slices.IndexFunc(o.waiting, func(w *pendingStatement) bool { return w.statement.Node == st.Node })
	if at >= 0 {
		if o.waiting[at].statement.Time > st.Time {
			return
		}
		o.waiting = slices.Delete(o.waiting, at, at+1)
	}

	o.waiting = append(o.waiting, &pendingStatement{statement: st, bytes: st.Encode()})
}

// nextBatch returns the messages for one packet in a cluster of that many nodes, the least often
// sent first. Their total size, with overhead bytes for each, is at most limit.
func (o *outbox) nextBatch(overhead, limit, nodes int) [][]byte {
	o.mu.Lock()
	defer o.mu.Unlock()

	slices.SortStableFunc(o.waiting, func(a, b *pendingStatement) int { return cmp.Compare(a.sent, b.sent) })
	var messages [][]byte
	for _, w := range o.waiting {
		if size := overhead + len(w.bytes); size <= limit {
			limit -= size
			messages = append(messages, w.bytes)
			w.sent++
		}
	}

	maxSends := retransmits * int(math.Ceil(math.Log10(float64(nodes+1))))
	o.waiting = slices.DeleteFunc(o.waiting, func(w *pendingStatement) bool { return w.sent >= maxSends })
	return messages
}
