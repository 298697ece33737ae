package logsource

import (
	"context"
	"errors"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

// pausePollInterval is short beside the time in which a receiver empties a small queue.
const pausePollInterval = 100 * time.Millisecond

// WaitWhilePaused waits until isPaused returns false or ctx is done, and reports the pause in the ledger
// of the source. It returns an error only if ctx has ended a pause.
func WaitWhilePaused(ctx context.Context, ledger *accounting.Ledger, isPaused func() bool) error {
	if !isPaused() {
		return nil
	}

	defer ledger.Conditions().Clear(condition.ReadingPaused, "")
	for isPaused() {
		// Another reader of the component may have cleared it.
		ledger.Conditions().Raise(condition.Condition{
			Code:   condition.ReadingPaused,
			Detail: "reading is paused until a full queue has room",
		})

		if !backoff.Sleep(ctx, pausePollInterval) {
			return ctx.Err()
		}
	}
	return nil
}

// IsPaused reports whether a source that can read its lines again should wait.
func (f *Forwarder) IsPaused() bool { return logs.FindDemand(f.cfg.Sink()) == telemetry.NeedsPause }

// WaitForRoom waits while f is paused. It is for sources that can read again, if Forward does not wait for them.
func (f *Forwarder) WaitForRoom(ctx context.Context) error { return f.waitForRoomUntil(ctx, nil) }

var errPaused = errors.New("a queue is full")

// waitForRoomUntil is like WaitForRoom, but fails if f is still paused after stop is closed.
func (f *Forwarder) waitForRoomUntil(ctx context.Context, stop <-chan struct{}) error {
	err := WaitWhilePaused(ctx, f.cfg.Flow.Ledger(), func() bool { return f.IsPaused() && !syncs.IsClosed(stop) })
	if syncs.IsClosed(stop) && f.IsPaused() {
		return errPaused
	}
	return err
}
