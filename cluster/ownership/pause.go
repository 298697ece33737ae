package ownership

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A Table pauses while the cluster is below its quorum, and for resumeDelay afterwards. No item has
// an owner that could be given its state. Instead, each node sends the states that it has to the
// nodes that would own their items without a quorum, again at each change of the View.
//
// These messages are checkpoints with the time of their state, and the latest one wins. The smaller
// side of a network split therefore cannot undo the progress of the larger one.

const (
	// resumeDelay is the time for states to reach the nodes that have restored the quorum.
	resumeDelay = 2 * time.Second

	// maxBackups is the number of nodes besides the successor that get checkpoints. With two, a
	// state survives the three crashes that cost five nodes their majority.
	maxBackups = 2

	// maxCopies bounds the messages of one round of checkpoints, up to which all nodes are backups.
	maxCopies = 10_000
)

func (t *Table[S]) isPaused() bool { return t.lacksQuorum || !t.resumeAt.IsZero() }

// updatePause begins or ends a pause, and reports whether one has ended.
func (t *Table[S]) updatePause() (hasResumed bool) {
	d := t.driver

	// The quorum may have been lost and restored between two Turns.
	lackedQuorum := t.lacksQuorum || (!t.isPaused() && isResuming(d.view, d.now))
	t.lacksQuorum = !d.view.Admits(d.now)

	switch {
	case t.lacksQuorum:
		t.resumeAt = time.Time{}
	case lackedQuorum:
		t.resumeAt = d.now.Add(resumeDelay)
		t.shareEarly()
	case isDue(t.resumeAt, d.now):
		t.resumeAt = time.Time{}
		return true
	}
	return false
}

// isResuming reports whether the quorum was missing less than resumeDelay before at. The owner of
// that time has not started its items, and so hands none over.
func isResuming(view owner.View, at time.Time) bool {
	return slices.ContainsFunc(view.EffectiveTimes(at.Add(-resumeDelay), at), func(effectiveTime time.Time) bool {
		return !view.Admits(effectiveTime.Add(-1))
	})
}

// willLackQuorum reports whether the quorum is missing now or after an announced change.
func willLackQuorum(view owner.View, now time.Time) bool {
	return slices.ContainsFunc(listTimesFrom(view, now), func(at time.Time) bool { return !view.Admits(at) })
}

// listTimesFrom returns now and the effective times after it.
func listTimesFrom(view owner.View, now time.Time) []time.Time {
	return append([]time.Time{now}, view.EffectiveTimes(now, now.Add(horizon))...)
}

// shareStates shares the states that only the disk has. If all is set, it shares the others too.
func (t *Table[S]) shareStates(all bool) {
	if all {
		for _, x := range t.sortRows() {
			t.shareState(x)
		}
	}

	if t.Load == nil {
		return
	}
	for i := range t.listings.all {
		l := &t.listings.all[i]
		if _, _, ok := t.Load(l.ID); ok && t.rows[l.ID] == nil {
			t.shareState(t.addRow(l))
		}
	}
}

// shareState stores the state of x, and sends it to the present and future owners and successors
// that x would have without a quorum.
func (t *Table[S]) shareState(x *row[S]) {
	state, stateTime, ok := x.custody.Stored()
	if !ok {
		return
	}

	if t.Store != nil {
		t.Store(x.ID, state, stateTime)
	}

	d := t.driver
	view := d.view.WithQuorum(owner.Quorum{})
	var nodes []string
	for _, at := range listTimesFrom(view, d.now) {
		first, _ := view.OwnerOf(x.Locator, at)
		second, _ := view.SuccessorOf(x.Locator, at)
		nodes = append(nodes, first.Name, second.Name)
	}

	slices.Sort(nodes)
	t.sendToPeers(slices.Compact(nodes), d.buildMessage(x.toItem(), handover.Copied, stateTime, state))
}

func (t *Table[S]) listMembers() (nodes []string) {
	for _, m := range t.driver.view.Members() {
		nodes = append(nodes, m.Name)
	}
	return slices.Compact(nodes)
}

// shareEarly sends the states of unlisted items to all peers, because their owners are unknown.
func (t *Table[S]) shareEarly() {
	nodes := t.listMembers()
	for _, m := range t.sortEarly() {
		m.Kind = handover.Copied
		t.sendToPeers(nodes, m.Message)
	}
}

// receiveInPause handles a message about x. It shares a state that is newer than its own.
func (t *Table[S]) receiveInPause(x *row[S], m handover.Message) {
	_, before, _ := x.custody.Stored()

	accepted, _ := t.driver.Receive(x, m)
	if m.Kind == handover.Given && !accepted { // the pause has ended the term that waited for it
		m.Kind = handover.Copied
		_, _ = t.driver.Receive(x, m)
	}

	if _, at, _ := x.custody.Stored(); at.After(before) {
		t.shareState(x)
	}
}

// chooseBackups returns the nodes that keep the checkpoints of x in case this node and the successor
// crash together, or all nodes restart.
func (t *Table[S]) chooseBackups(x *row[S], successor string) (nodes []string) {
	d := t.driver
	members := d.view.Members()

	limit := maxBackups
	if len(t.listings.all)*len(members) <= maxCopies {
		limit = len(members)
	}

	first := int(x.ID % uint64(len(members)))
	for i := 0; i < len(members) && len(nodes) < limit; i++ {
		m := members[(first+i)%len(members)]
		if m.Serves(d.now) && m.Name != d.cfg.Self && m.Name != successor {
			nodes = append(nodes, m.Name)
		}
	}
	return nodes
}

// sendToPeers sends m to each of nodes that is a reachable peer.
func (t *Table[S]) sendToPeers(nodes []string, m handover.Message) {
	d := t.driver
	for _, node := range nodes {
		if node != d.cfg.Self && d.Reachable(node) != "" {
			d.cfg.Send(node, m)
		}
	}
}
