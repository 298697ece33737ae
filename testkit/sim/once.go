package sim

import (
	"encoding/binary"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/singleton"
)

// pollEvery is the time between two checks of task ownership.
const pollEvery = 25 * time.Millisecond

// Tasks makes the nodes of a World run a task for each of its keys. A task forwards numbered
// items, one per lineEvery, from a source that retains them. Its state is the number of the next
// item.
type Tasks struct {
	lineCounter
	workers       map[*Node]*taskWorker
	killed        map[*Node]bool
	disks         map[string]map[owner.Key]int // the cursors that each host has stored
	unsent        map[string][]func()          // queued deliveries, which complete only if the host restarts
	unowned       int                          // polls at which a task had no owner
	multiplyOwned int                          // polls at which a task had several owners
}

// A taskWorker runs the tasks of one node.
type taskWorker struct {
	agenda  *singleton.Agenda
	changes int                // of the roster, at the last turn
	runs    map[owner.Key]bool // tasks that are running and not stopping
}

// RunTasks starts running the tasks.
func (w *World) RunTasks() *Tasks {
	d := &Tasks{
		lineCounter: w.newLineCounter(20 * time.Second),
		workers:     map[*Node]*taskWorker{},
		killed:      map[*Node]bool{},
		disks:       map[string]map[owner.Key]int{},
		unsent:      map[string][]func(){},
	}

	var poll func()
	poll = func() {
		for _, n := range w.nodes {
			if !n.paused && !d.killed[n] {
				d.pollNode(n)
			}
		}
		d.countOwners()
		w.after(pollEvery, poll)
	}
	w.after(0, poll)
	return d
}

// Kill ends a process abruptly.
func (t *Tasks) Kill(n *Node) {
	t.killed[n] = true
	n.Kill()
}

// pollNode advances the tasks of a node. A node that has left continues until it has handed them
// over.
func (t *Tasks) pollNode(n *Node) {
	k := t.workers[n]
	if k == nil {
		reaches := func(node string) bool { return t.w.reachableName(n, node) != "" }
		k = &taskWorker{agenda: singleton.NewAgenda(n.Name, reaches), changes: -1, runs: map[owner.Key]bool{}}
		t.workers[n] = k
		k.agenda.Set(t.w.keys)
		if t.disks[n.Host] == nil {
			t.disks[n.Host] = map[owner.Key]int{}
		}
	}

	if n.alive {
		for _, arrive := range t.unsent[n.Host] {
			arrive()
		}
		delete(t.unsent, n.Host)
	}
	if n.alive && !n.lease.Use(n.clock()) {
		return
	}

	changed := k.changes != n.roster.Changes()
	at, ok := k.agenda.Next()
	isDue := ok && !at.After(n.clock())
	if changed || isDue {
		k.changes = n.roster.Changes()
		t.performActs(n, k.agenda.Turn(n.clock(), t.w.viewOf(n.roster), changed))
	}

	for _, key := range t.w.keys { // in a deterministic order
		if k.runs[key] {
			t.forwardItems(n, key)
		}
	}
}

// performActs performs the actions of a node's agenda.
func (t *Tasks) performActs(n *Node, acts []singleton.Act) {
	k := t.workers[n]
	for _, a := range acts {
		switch a.Do {
		case singleton.Begin:
			k.runs[a.Key] = true
			if len(a.State) > 0 {
				t.disks[n.Host][a.Key] = max(t.disks[n.Host][a.Key], int(binary.LittleEndian.Uint64(a.State)))
			}
		case singleton.End:
			t.forwardItems(n, a.Key)
			delete(k.runs, a.Key)
			t.finishTask(n, a.Key)
		case singleton.Send:
			for range 2 { // messages may be duplicated
				to := t.w.Node(a.Peer)
				t.w.send(n, to, func() {
					if t.workers[to] != nil {
						t.performActs(to, t.workers[to].agenda.ReceiveMessage(a.Word))
					}
				})
			}
		}
	}
}

// finishTask reports the end of a task to the agenda, once its items are written and the process is
// running.
func (t *Tasks) finishTask(n *Node, key owner.Key) {
	t.w.after(writeTime, func() {
		switch {
		case t.killed[n]:
		case n.paused:
			t.finishTask(n, key)
		default:
			t.performActs(n, t.workers[n].agenda.Ended(key, encodeCursor(t.disks[n.Host][key])))
		}
	})
}

func encodeCursor(next int) []byte { return binary.LittleEndian.AppendUint64(nil, uint64(next)) }

// forwardItems forwards the available items of a task.
func (t *Tasks) forwardItems(n *Node, key owner.Key) {
	from := t.disks[n.Host][key]
	to := t.countLines()
	if from >= to {
		return
	}
	t.disks[n.Host][key] = to

	arrive := func() { t.recordArrivals(t.w.index[key], from, to) }
	t.w.after(ackTime, func() {
		if t.killed[n] && t.workers[n].agenda.Ours(key) { // the host's next process sends the queued items
			t.unsent[n.Host] = append(t.unsent[n.Host], arrive)
			return
		}
		arrive()
		t.workers[n].agenda.Copy(key, encodeCursor(to))
	})
}

// countOwners counts the tasks that do not have exactly one owner.
func (t *Tasks) countOwners() {
	for _, key := range t.w.keys {
		owners := 0
		for n, k := range t.workers {
			isRunning := !n.paused && !t.killed[n]
			if isRunning && k.agenda.Ours(key) && !n.lease.Lapsed(n.clock()) {
				owners++
			}
		}

		if owners == 0 {
			t.unowned++
		} else if owners > 1 {
			t.multiplyOwned++
		}
	}
}
