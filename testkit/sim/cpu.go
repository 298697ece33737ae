package sim

import (
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// The CPU time of a node's work, in the order of magnitude of a real node.
const (
	eventCost   = 50 * time.Microsecond  // of a timer, a pulse or a response
	requestCost = 300 * time.Microsecond // for both the sender and the recipient, with the connection
)

// messageTimeout is how long a node waits for the response to a message.
const messageTimeout = 5 * time.Second

// A processor is the budget of CPU time of one node. Its events wait in one queue, so a burst of
// messages delays its ticks and its slots.
type processor struct {
	share  float64       // of a core; 0: work takes no time
	spent  time.Duration // by the running event
	queue  []func()
	isBusy bool

	pending map[messageID]time.Time // when each message without a response was sent
}

// A messageID is equal for the messages of which cluster/member has only one in flight.
type messageID struct {
	kind roster.ActionKind
	addr string
}

// LimitCPU gives the node a share of a core.
func (n *Node) LimitCPU(share float64) {
	n.cpu.share = share
	if n.cpu.pending == nil {
		n.cpu.pending = map[messageID]time.Time{}
	}
}

// schedule runs f once the node has had the CPU time for its earlier events.
func (n *Node) schedule(f func()) {
	if n.cpu.share == 0 {
		f()
		return
	}

	n.cpu.queue = append(n.cpu.queue, f)
	if !n.cpu.isBusy {
		n.runNextEvent()
	}
}

func (n *Node) runNextEvent() {
	cpu := &n.cpu
	cpu.isBusy = len(cpu.queue) > 0
	if !cpu.isBusy {
		return
	}

	f := cpu.queue[0]
	cpu.queue = cpu.queue[1:]
	cpu.spent = eventCost
	f()

	n.w.after(time.Duration(float64(cpu.spent)/cpu.share), n.runNextEvent)
}

// admitMessage returns false for an announcement or an exchange while the previous one awaits its
// response. The roster repeats them.
func (n *Node) admitMessage(a roster.Action) bool {
	isAnnouncement := a.Do == roster.Send && a.Entries[0].Instance == n.instance
	if n.cpu.share == 0 || (!isAnnouncement && a.Do != roster.Sync) {
		return true
	}

	id := messageID{a.Do, a.Addr}
	if n.w.now.Sub(n.cpu.pending[id]) < messageTimeout {
		return false
	}

	n.cpu.pending[id] = n.w.now
	return true
}
