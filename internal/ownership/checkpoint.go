package ownership

import (
	"bytes"
	"time"

	"github.com/divvy-collector/divvy/fleet/handover"
)

// Checkpoint records the state, as of a time, from which the heir of a running item continues if
// this node dies. It reports whether Next has changed.
func (t *Table[S]) Checkpoint(id uint64, at time.Time, state S) bool {
	x := t.rows[id]
	if x == nil || !x.isRunning {
		return false
	}
	m := t.driver.buildMessage(x.describe(), handover.Copied, at, state)
	if bytes.Equal(m.State, x.checkpoint.State) {
		return false
	}
	x.checkpoint, x.isCopied = m, false
	return t.scheduleCopies()
}

// scheduleCopies sets copyAt, and reports whether it was zero.
func (t *Table[S]) scheduleCopies() bool {
	if !t.copyAt.IsZero() {
		return false
	}
	t.copyAt = t.driver.now.Add(t.policy.CopyDelay)
	return true
}

// sendCopies sends checkpoints to the heirs that lack them, if that is due.
func (t *Table[S]) sendCopies() {
	d := t.driver
	if t.copyAt.IsZero() || d.now.Before(t.copyAt) {
		return
	}
	t.copyAt = time.Time{}
	for _, x := range t.sortRows() {
		if x.isCopied || x.checkpoint.State == nil || x.custody.Stage() != handover.Serving {
			continue
		}
		if heir, _ := d.view.Heir(d.view.Locate(x.Spot, d.now), d.now); d.Reachable(heir.Name) != "" {
			x.isCopied, x.checkpoint.Key = true, x.Spot.Key
			d.cfg.Send(heir.Name, x.checkpoint)
		}
	}
}
