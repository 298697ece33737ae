package kubepods

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/cluster/ownership"
	"github.com/divvy-collector/divvy/logs"
)

// runCheckpoints passes cursors to the table until ctx is done, for the successors of this node. A
// cursor is passed only once the receivers have the lines before it, because the disk may be lost
// with the node.
func (s *Source) runCheckpoints(ctx context.Context) {
	tick := time.NewTicker(ownership.LogCheckpointInterval)
	defer tick.Stop()

	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}

		set := s.settings.Load()
		if len(set.View.Load().Members()) < 2 {
			continue
		}

		// The cursors are read before the wait, which covers only the lines that were appended
		// until its start.
		cursors := s.collectCursors()
		if len(cursors) == 0 || !awaitDelivery(ctx, set.Next) {
			continue
		}

		s.mu.Lock()
		for x, at := range cursors {
			x.checkpoint = at
			s.table.Checkpoint(x.log.target.Load().id, at)
		}
		s.mu.Unlock()
		syncs.Notify(s.wake)
	}
}

// awaitDelivery reports whether the receivers have the lines that were appended before. It has a
// timeout because a reload may replace the receivers.
func awaitDelivery(ctx context.Context, next logs.Sink) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return logs.Delivered(ctx, next) == nil
}

// collectCursors returns the cursors that have moved since their last checkpoint.
func (s *Source) collectCursors() map[*sharedLog]Cursor {
	s.mu.Lock()
	defer s.mu.Unlock()

	cursors := map[*sharedLog]Cursor{}
	for _, x := range s.sharedLogs {
		if x.stop == nil {
			continue
		}
		if at := x.log.safeCursor(); at != x.checkpoint {
			cursors[x] = at
		}
	}
	return cursors
}
