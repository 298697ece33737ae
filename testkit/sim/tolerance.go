package sim

import (
	"fmt"
	"strings"
	"time"
)

// Bounds on the effects of a crash or pause.
const (
	// maxUnreported is how long a node may have served slots after its last received pulse. Its
	// successors serve these slots again. Pulses are sent every 500 ms, and some are lost.
	maxUnreported = 2 * time.Second

	// maxUndetectedPause is how long a process may be paused without being declared dead. Such a
	// pause must not duplicate slots.
	maxUndetectedPause = 2 * time.Second

	// detectionTime is how long the targets of a failed node may go unserved.
	detectionTime = 5 * time.Second
)

// FindUnexplainedSlot describes the first missed or duplicated slot that no crash or pause explains, or returns
// "". from and to are times since the start.
//
// A slot may be duplicated by a successor if the first node to serve it was paused or killed within
// maxUnreported, for long enough to be declared dead. A slot may be missed if a node was paused or
// killed at most detectionTime before it, but only once per key and interruption.
func (w *World) FindUnexplainedSlot(from, to time.Duration) string {
	for i := range w.keys {
		used := map[int]bool{} // interruptions that already explain a missed slot of this key
		for s := range w.slotsBetween(i, from, to) {
			got := w.findSlotRecord(i, s)
			switch {
			case got.count == 0 && !w.allowMiss(s, used),
				got.count == 2 && !w.isDuplicateAllowed(s, got),
				got.count > 2:
				return w.describeSlot(i, s)
			}
		}
	}
	return ""
}

// describeSlot lists the nodes that served a slot of a key, with their delays.
func (w *World) describeSlot(key int, slot time.Time) string {
	got := w.findSlotRecord(key, slot)
	var text strings.Builder
	fmt.Fprintf(&text, "slot %s of key %d was served %d times", slot.Sub(w.start), key, got.count)
	for i, n := range got.by[:got.countDetailed()] {
		fmt.Fprintf(&text, ", by %s after %s", n.Name, got.at[i].Sub(slot).Round(time.Millisecond))
	}
	return text.String()
}

func (w *World) isDuplicateAllowed(s time.Time, got *slotRecord) bool {
	for _, e := range w.interruptions {
		served := got.by[0] == e.node && !got.at[0].After(e.at)
		isUnreported := served && e.at.Sub(s) <= maxUnreported
		isDeclaredDead := e.woke.Sub(e.at) > maxUndetectedPause
		if isUnreported && isDeclaredDead && got.by[1] != e.node {
			return true
		}
	}
	return false
}

func (w *World) allowMiss(s time.Time, used map[int]bool) bool {
	for i, e := range w.interruptions {
		over := e.at.Add(detectionTime)
		if e.woke.Add(time.Second).Before(over) {
			over = e.woke.Add(time.Second)
		}

		if !used[i] && s.After(e.at.Add(-w.cfg.Skew)) && s.Before(over) {
			used[i] = true
			return true
		}
	}
	return false
}

// FindStaleSlot describes the first slot that a process served after a pause although its successor
// has, or returns "". It checks the pauses from since on that were long enough to notice.
func (w *World) FindStaleSlot(since time.Duration) string {
	for _, e := range w.interruptions {
		if e.woke.Sub(e.at) <= leaseTimeout+tickEvery || e.at.Sub(w.start) < since {
			continue
		}

		from := e.at.Add(-w.cfg.Interval).Sub(w.start)
		to := min(e.woke.Sub(w.start), w.Now())
		for i := range w.keys {
			for s := range w.slotsBetween(i, from, to) {
				got := w.findSlotRecord(i, s)
				isRepeated := got.count > 1 && !w.isDuplicateAllowed(s, got)
				for k, n := range got.by[:got.countDetailed()] {
					if n == e.node && !got.at[k].Before(e.woke) && isRepeated {
						return fmt.Sprintf("%s woke at %s: %s", n.Name, e.woke.Sub(w.start), w.describeSlot(i, s))
					}
				}
			}
		}
	}
	return ""
}
