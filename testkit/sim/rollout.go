package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/schedule"
)

// A rollout has the version of the labels that new processes get, and the served slots across all
// versions.
type rollout struct {
	version int
	slots   map[int][]time.Time // by target
	silent  bool                // nodes do not announce moves
}

func (r *rollout) recordSlot(target int, slot time.Time) {
	if r.slots != nil {
		r.slots[target] = append(r.slots[target], slot)
	}
}

// listEntries returns the targets with a version of their labels. Each version has other keys.
func (w *World) listEntries(version int) []schedule.Entry {
	if version == 0 {
		return w.entries
	}

	entries := slices.Clone(w.entries)
	for i := range entries {
		entries[i].Key = owner.StringKey(fmt.Sprint(entries[i].Key, version))
		w.index[entries[i].Key] = i
	}
	return entries
}

// ChangeLabels makes a new version of the labels, for reloads and for processes that start later.
func (w *World) ChangeLabels() {
	w.rollout.version++
	if w.rollout.slots == nil {
		w.rollout.slots = map[int][]time.Time{}
	}
}

// Reload gives the node the latest labels.
func (n *Node) Reload() {
	n.w.traceEvent(n.Name + " reloads")
	n.version = n.w.rollout.version
	n.discoverTargets()
	if n.w.logs != nil {
		n.w.logs.openSource(n).listLogs()
	}
	n.serveRound()
}

// announceMoves sends each new owner one message, which is delayed, but not lost or overtaken.
func (n *Node) announceMoves(moves []schedule.Move) {
	if len(moves) == 0 || n.w.rollout.silent {
		return
	}

	for _, to := range n.w.Alive() {
		slots := map[owner.Key]time.Time{}
		for _, m := range moves {
			if m.Owner == to.Name {
				slots[m.Key] = m.Slot
			}
		}

		if len(slots) > 0 && !n.w.isBlocked(n.Host, to.Host) {
			if due := n.w.now.Add(n.w.drawDelay()); due.After(n.announced) {
				n.announced = due
			}
			n.w.after(n.announced.Sub(n.w.now), func() {
				to.deliverInput(func() {
					to.agenda.Align(to.clock(), slots)
					to.serveRound()
				})
			})
		}
	}
}

// MeasureGaps returns the shortest and the longest time between two served slots of a target,
// since the first change of labels.
func (w *World) MeasureGaps() (shortest, longest time.Duration) {
	shortest = time.Duration(1<<63 - 1)
	for i := range w.keys {
		slots := slices.SortedFunc(slices.Values(w.rollout.slots[i]), time.Time.Compare)
		if len(slots) == 0 {
			return 0, w.Now()
		}

		longest = max(longest, w.now.Sub(slots[len(slots)-1]))
		for j := 1; j < len(slots); j++ {
			gap := slots[j].Sub(slots[j-1])
			shortest = min(shortest, gap)
			longest = max(longest, gap)
		}
	}
	return shortest, longest
}
