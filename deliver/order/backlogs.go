package order

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
)

// lossTTL is the time for which a lost backlog is reported, like any other loss.
const lossTTL = accounting.LossPeriod

// A Backlog is the last known backlog of a peer.
type Backlog struct {
	Node             string
	Oldest, LastSeen time.Time
	Items, Bytes     int64
	Awaited          time.Time // when it last held back this queue; zero: never
}

func (p *peer) toBacklog(name string) Backlog {
	return Backlog{Node: name, Oldest: p.Oldest, LastSeen: p.findReportTime(), Items: p.Items, Bytes: p.Bytes, Awaited: p.awaited}
}

// ListSilent returns the backlogs of the peers that have stopped reporting them, by name. A backlog
// that only an earlier process has heard of may have been delivered since, so it is listed only
// while this node waits for it.
func (t *Tracker) ListSilent(now time.Time) (list []Backlog) {
	for _, name := range slices.Sorted(maps.Keys(t.peers)) {
		p := t.peers[name]

		// After a start, each peer gets as long to report as isSilent allows.
		isDoubtful := p.restored && (!p.bypassed.IsZero() || now.Sub(t.started) < 2*heartbeat)
		if p.Items > 0 && p.isSilent(now) && !isDoubtful {
			list = append(list, p.toBacklog(name))
		}
	}
	return list
}

// hasLostBacklog reports whether m comes from a new queue that has replaced one with a backlog.
func (p *peer) hasLostBacklog(m Message) bool {
	return p.Items > 0 && !p.restored && m.IsNew && !m.Started.Equal(p.Started)
}

// losses holds the backlogs whose nodes have returned without them.
type losses struct {
	lost    []loss
	newLost []Backlog // not yet in a Plan
}

type loss struct {
	Backlog
	found time.Time
}

func (l *losses) recordLoss(b Backlog, now time.Time) {
	l.lost = slices.DeleteFunc(l.lost, func(x loss) bool { return now.Sub(x.found) > lossTTL })
	l.lost = append(l.lost, loss{b, now})
	l.newLost = append(l.newLost, b)
}

func (l *losses) takeNewLosses() []Backlog {
	list := l.newLost
	l.newLost = nil
	return list
}

// ListLost returns the backlogs that were recently found to be lost.
func (l *losses) ListLost(now time.Time) (list []Backlog) {
	for _, x := range l.lost {
		if now.Sub(x.found) <= lossTTL {
			list = append(list, x.Backlog)
		}
	}
	return list
}

// A savedHead is the part of a peer's state that the next process needs.
type savedHead struct {
	Head  time.Time `json:"head"`
	Seen  time.Time `json:"seen"`
	Items int64     `json:"items"`
	Bytes int64     `json:"bytes"`

	// IsDead is set if the peer had failed while this node was running. Otherwise all nodes may have
	// stopped together, and the peer gets the full timeout to return.
	IsDead bool `json:"dead,omitempty"`
}

// SaveHeads returns the heads of the peers for RestoreHeads, or nil if no peer has one.
func (t *Tracker) SaveHeads() []byte {
	heads := map[string]savedHead{}
	for name, p := range t.peers {
		if !p.Head.IsZero() && p.bypassed.IsZero() {
			heads[name] = savedHead{Head: p.Head, Seen: p.lastSeen, Items: p.Items, Bytes: p.Bytes, IsDead: p.isDead(t.reviewed)}
		}
	}
	if len(heads) == 0 {
		return nil
	}

	data, _ := json.Marshal(heads) // it has only numbers and times of this era
	return data
}

// RestoreHeads makes the queue wait for the backlogs that an earlier process knew of, until their
// nodes report again or time out.
func (t *Tracker) RestoreHeads(data []byte) error {
	var heads map[string]savedHead
	if err := json.Unmarshal(data, &heads); err != nil {
		return err
	}

	for name, h := range heads {
		if t.peers[name] == nil {
			m := Message{Head: h.Head, Oldest: h.Head, Items: h.Items, Bytes: h.Bytes, Stopped: !h.IsDead}
			t.peers[name] = &peer{Message: m, lastSeen: h.Seen, restored: true, waited: t.started}
			t.restoredNames = append(t.restoredNames, name)
		}
	}
	return nil
}

// forgetOutdatedHeads forgets the restored heads about which the sender of m knows more, because the
// cluster has been running since. Their nodes may have left with a handover. If not, the sender waits
// for them, and this node waits for the sender.
func (t *Tracker) forgetOutdatedHeads(m Message) {
	if m.ClusterStarted.IsZero() {
		return
	}
	if m.ClusterStarted.Before(t.clusterStarted) {
		t.clusterStarted = m.ClusterStarted
	}

	remaining := t.restoredNames[:0]
	for _, name := range t.restoredNames {
		switch p := t.peers[name]; {
		case p == nil || !p.restored:
		case m.ClusterStarted.Before(p.lastSeen) && m.WaitsFor != name:
			delete(t.peers, name)
		default:
			remaining = append(remaining, name)
		}
	}
	t.restoredNames = remaining
}
