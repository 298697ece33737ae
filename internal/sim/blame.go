package sim

import (
	"fmt"
	"time"
)

// What a process that ends without notice, or is stopped, may cost.
const (
	// maxUnreported is how long before its end a node may have served slots and not
	// have given a sign of life since: who finds it dead serves them again.
	// Pulses come every 500 ms, and some are lost.
	maxUnreported = 2 * time.Second

	// maxUndetectedPause is how long a process may be stopped without being found dead:
	// what it served is not served again then.
	maxUndetectedPause = 2 * time.Second

	// detectionTime is how long nobody may serve what was its share.
	detectionTime = 5 * time.Second
)

// Blame returns the first slot between two times since the start that was
// missed or doubled without an excuse, and why there is none; "" if there is
// none such.
//
// A slot may be doubled if the first who served it was stopped or killed at
// most unsaid after it, for long enough to be found dead, and the second is an
// heir that did not know. It may be missed if its owner was stopped or killed
// at most detection before it, and then only one of a key.
func (w *World) Blame(from, to time.Duration) string {
	for i := range w.keys {
		used := map[int]bool{} // ends that excused a missed slot of this key
		for s := range w.slotsBetween(i, from, to) {
			got := w.findSlotRecord(i, s)
			switch {
			case got.count == 0 && !w.allowMiss(s, used), got.count > 2, got.count == 2 && !w.isDuplicateAllowed(s, got):
				return w.describeSlot(i, s)
			}
		}
	}
	return ""
}

// describeSlot says who served a slot of a key, and how long after its time.
func (w *World) describeSlot(key int, slot time.Time) string {
	got := w.findSlotRecord(key, slot)
	text := fmt.Sprintf("slot %s of key %d was served %d times", slot.Sub(w.start), key, got.count)
	for i, n := range got.by[:got.countDetailed()] {
		text += fmt.Sprintf(", by %s after %s", n.Name, got.at[i].Sub(slot).Round(time.Millisecond))
	}
	return text
}

func (w *World) isDuplicateAllowed(s time.Time, got *slotRecord) bool {
	for _, e := range w.interruptions {
		served := got.by[0] == e.node && !got.at[0].After(e.at)
		if served && e.at.Sub(s) <= maxUnreported && e.woke.Sub(e.at) > maxUndetectedPause && got.by[1] != e.node {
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

// Stale returns the first slot that a process served when it had been stopped
// at its time, for long enough to notice, since a time; "" if there is none.
func (w *World) Stale(since time.Duration) string {
	for _, e := range w.interruptions {
		if e.woke.Sub(e.at) <= leaseTimeout+tickEvery || e.at.Sub(w.start) < since {
			continue
		}
		for i := range w.keys {
			for s := range w.slotsBetween(i, e.at.Add(-w.cfg.Interval).Sub(w.start), min(e.woke.Sub(w.start), w.Now())) {
				got := w.findSlotRecord(i, s)
				for k, n := range got.by[:got.countDetailed()] {
					if n == e.node && !got.at[k].Before(e.woke) {
						return fmt.Sprintf("%s woke at %s: %s", n.Name, e.woke.Sub(w.start), w.describeSlot(i, s))
					}
				}
			}
		}
	}
	return ""
}
