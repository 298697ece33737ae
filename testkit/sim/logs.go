package sim

import (
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/ownership"
	"github.com/divvy-collector/divvy/cluster/schedule"
)

const (
	readEvery = time.Second            // between two reads of a running reader
	writeTime = 100 * time.Millisecond // until lines are on the disk of the node that has read them
	ackTime   = 700 * time.Millisecond // until receivers have them
)

// Logs lets the nodes of a World read a log for each of its keys, from a source that keeps all
// lines. A cursor is the number of the next line. As in logs/kubepods, an ownership.Table makes all
// decisions; only readers, disks and the network are modelled.
type Logs struct {
	lineCounter
	sources map[*Node]*logSource
}

// A logSource reads logs in one process. The ID of a log is the index of its key.
type logSource struct {
	*Logs
	node    *Node
	table   *ownership.Table[int]
	cursors map[uint64]int         // of the running readers
	saved   map[uint64]savedCursor // on the disk
	changes int                    // of the roster, at the last turn
	next    time.Time              // of the next turn; zero: none is planned
}

type savedCursor struct {
	cursor int
	at     time.Time
}

// ReadLogs begins to read.
func (w *World) ReadLogs() *Logs {
	w.logs = &Logs{lineCounter: w.newLineCounter(3 * w.cfg.Interval), sources: map[*Node]*logSource{}}
	return w.logs
}

// openSource returns the source of a node. A new process has the disk of the previous one on its
// host, unless that was killed.
func (l *Logs) openSource(n *Node) *logSource {
	if s := l.sources[n]; s != nil {
		return s
	}

	s := &logSource{Logs: l, node: n, cursors: map[uint64]int{}, saved: map[uint64]savedCursor{}, changes: -1}
	for _, o := range l.w.nodes {
		if before := l.sources[o]; before != nil && o.Host == n.Host {
			clear(s.saved)
			if o.departed {
				maps.Copy(s.saved, before.saved)
			}
		}
	}

	s.table = ownership.NewTable(ownership.Config[int]{
		Self:    n.Name,
		Reaches: func(node string) bool { return l.w.reachableName(n, node) != "" },
		Send:    s.sendMessage,
		Encode:  func(cursor int) ([]byte, string) { return encodeCursor(cursor), "" },
		Decode:  func(m handover.Message) (int, error) { return int(binary.LittleEndian.Uint64(m.State)), nil },
	}, ownership.LogPolicy())
	s.table.Load = func(id uint64) (int, time.Time, bool) {
		x, ok := s.saved[id]
		return x.cursor, x.at, ok
	}

	l.sources[n] = s
	s.listLogs()
	n.runEvery(readEvery, s.readAll)
	n.runEvery(ownership.LogCheckpointInterval, s.saveCheckpoints)
	return s
}

// listLogs gives the table the logs with their latest labels.
func (s *logSource) listLogs() {
	var entries []ownership.Entry
	for _, e := range s.w.listEntries(s.w.rollout.version) {
		locator := owner.Locator{Key: e.Key, Fetch: e.Fetch}
		entries = append(entries, ownership.Entry{ID: uint64(s.w.index[e.Key]), Locator: locator})
	}

	s.table.Set(s.node.clock(), entries)
	s.next = s.node.clock()
}

// advanceTable runs the table of a node if the View has changed or work is due. Logs have no slots.
func (l *Logs) advanceTable(n *Node, _ schedule.Round) {
	s := l.openSource(n)
	isDue := !s.next.IsZero() && !s.next.After(n.clock())
	if s.changes != n.changes || isDue {
		s.table.Turn(n.clock(), n.view, s.changes != n.changes)
		s.changes = n.changes
		s.performActions()
	}
}

// closeSource hands over the logs of a node that stops.
func (l *Logs) closeSource(n *Node) {
	s := l.openSource(n)
	s.table.Close(n.clock())
	s.performActions()
}

// performActions starts and stops readers, and plans the next turn.
func (s *logSource) performActions() {
	for _, a := range s.table.TakeActions() {
		if a.IsStop {
			s.stopReader(a.ID)
		} else {
			s.cursors[a.ID] = a.State
		}
	}

	if at := s.table.Next(); !at.Equal(s.next) {
		s.next = at
		if !at.IsZero() {
			s.w.after(max(at.Sub(s.node.clock()), 0), s.node.serveRound)
		}
	}
}

// stopReader reads a log to its present end. The table gets the cursor once the lines are on disk.
func (s *logSource) stopReader(id uint64) {
	s.readLogs(id)
	cursor := s.cursors[id]
	delete(s.cursors, id)
	s.saved[id] = savedCursor{cursor, s.node.clock()}

	s.after(writeTime, func() {
		s.table.Stopped(id, cursor)
		s.performActions()
	})
}

// after runs f after d, unless the process is killed before.
func (s *logSource) after(d time.Duration, f func()) {
	s.w.after(d, func() {
		if s.node.alive || s.node.departed {
			f()
		}
	})
}

func (s *logSource) readAll() { s.readLogs(slices.Collect(maps.Keys(s.cursors))...) }

// readLogs reads logs to their present ends. The lines arrive at the receivers later.
func (s *logSource) readLogs(ids ...uint64) {
	from := make([]int, len(ids))
	to := s.countLines()
	for i, id := range ids {
		from[i] = s.cursors[id]
		s.cursors[id] = to
	}

	s.after(ackTime, func() {
		for i, id := range ids {
			s.recordArrivals(int(id), from[i], to)
		}
	})
}

// saveCheckpoints passes the cursors to the table once the receivers have the lines before them.
func (s *logSource) saveCheckpoints() {
	cursors := maps.Clone(s.cursors)
	s.after(ackTime, func() {
		for id, cursor := range cursors {
			s.table.Checkpoint(id, cursor)
		}
		s.performActions()
	})
}

// sendMessage sends a message twice; either copy may be lost. A process that has stopped receives
// none.
func (s *logSource) sendMessage(node string, m handover.Message) {
	to := s.w.Node(node)
	data := handover.Encode([]handover.Message{m})
	for range 2 {
		s.w.send(s.node, to, func() {
			messages, _ := handover.Decode(data)
			receiver := s.openSource(to)
			receiver.table.Receive(messages[0])
			receiver.performActions()
		})
	}
}

// reachableName returns a node's name, or "" if that node is known to be dead.
func (w *World) reachableName(n *Node, node string) string {
	for _, e := range append(n.roster.Named(node), n.roster.Self()) {
		if e.Name == node && !e.Down {
			return node
		}
	}
	return ""
}
