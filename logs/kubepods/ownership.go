package kubepods

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/handover/batcher"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/ownership"
)

// A sharedLog is a log that the nodes share, with its reader on this node. It is guarded by
// Source.mu.
type sharedLog struct {
	log        *containerLog
	stop       context.CancelFunc // stops the reader; nil if there is none
	checkpoint Cursor             // the reader's last checkpoint
}

// A readerGroup runs the readers of one session of a source.
type readerGroup struct {
	*Source
	ctx context.Context
	api *apiClient
	wg  *supervise.Group
}

// newTable returns the table that decides which logs s reads. Its keys are Target.id.
func (s *Source) newTable() *ownership.Table[Cursor] {
	table := ownership.NewTable(ownership.Config[Cursor]{
		Self:    s.conf.Self,
		Reaches: s.conf.Reaches,
		Send:    s.outbox.Send,
		Encode:  func(c Cursor) ([]byte, string) { return c.encode(), "" },
		Decode: func(m handover.Message) (Cursor, error) {
			if c, ok := decodeCursor(m.State); ok {
				return c, nil
			}
			return Cursor{}, errors.New("decode cursor: unknown format")
		},
	}, ownership.LogPolicy())

	table.Load = func(id uint64) (Cursor, time.Time, bool) {
		p, ok := s.positions.Get(id)
		return p.cursor, time.Unix(0, p.saved), ok
	}
	table.Store = func(id uint64, c Cursor, at time.Time) {
		if c != (Cursor{}) && at.UnixNano() >= s.unsaved[id].saved {
			s.unsaved[id] = savedPosition{cursor: c, saved: at.UnixNano()}
		}
	}
	return table
}

// saveUnownedPositions saves the positions of logs that other nodes read, or none. After a restart
// of all nodes this one may be the first to serve.
func (s *Source) saveUnownedPositions() {
	s.mu.Lock()
	unsaved := maps.Clone(s.unsaved)
	clear(s.unsaved)
	s.mu.Unlock()

	for id, p := range unsaved {
		// A peer's checkpoint may be older than the position that this node has saved itself.
		if before, _ := s.positions.Get(id); before.saved <= p.saved {
			s.reportSaveError(s.positions.Put(id, p))
		}
	}
}

// setTargets replaces the listed logs. A log whose labels have changed keeps its reader.
func (s *Source) setTargets(set Settings) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.list != set.List {
		s.list.release()
	}
	s.list = set.List
	if s.list == nil {
		s.list = wrapTargets(set.Targets)
	}

	for id, x := range s.sharedLogs {
		if position, ok := s.list.positions.Find(id); ok {
			x.log.setTarget(s.list.build(position))
		}
	}

	s.table.SetEach(time.Now().Round(0), s.list.Len(), func(i int) ownership.Entry {
		e := &s.list.entries[i]
		return ownership.Entry{ID: e.id, Locator: owner.Locator{Key: e.key, Fetch: e.fetch, Place: e.host}}
	})
}

// assignReaders starts and stops readers as the View requires. It returns the time until its next call,
// and a channel that is closed when the View changes.
func (g *readerGroup) assignReaders(set Settings) (next time.Duration, viewChanged <-chan struct{}) {
	if !set.Lease.Use(time.Now()) { // this process was suspended, and its View is out of date
		return 20 * time.Millisecond, nil
	}

	view, viewChanged := set.View.Get()
	g.mu.Lock()
	defer g.mu.Unlock()

	now := time.Now().Round(0)
	g.table.Turn(now, view, viewChanged != g.viewChanged)
	g.viewChanged = viewChanged

	owned := 0
	for id := range g.table.Owned {
		x := g.sharedLogs[id]
		if x == nil {
			position, _ := g.list.positions.Find(id)
			x = &sharedLog{log: newLog(g.list.build(position))}
			g.sharedLogs[id] = x
		}
		owned++
		if x.stop != nil && x.log.isCheckDue(now) {
			g.wg.Go(func() { g.checkStream(x.log) })
		}
	}

	// The limit is set first, because a request keeps the rate limit under which it began to wait.
	g.api.scaleRateLimit(owned)
	g.applyActionsLocked(set)
	maps.DeleteFunc(g.sharedLogs, func(id uint64, _ *sharedLog) bool { return !g.table.Contains(id) })

	if at := g.table.Next(); !at.IsZero() {
		return min(at.Sub(now), time.Second), viewChanged
	}
	return time.Second, viewChanged
}

// handOver stops all readers permanently. Each sends its cursor to the next owner of its log.
func (g *readerGroup) handOver(set Settings) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.table.Close(time.Now().Round(0))
	g.applyActionsLocked(set)
}

// applyActionsLocked performs the pending actions of the table. The caller must hold mu.
func (g *readerGroup) applyActionsLocked(set Settings) {
	for _, a := range g.table.TakeActions() {
		switch x := g.sharedLogs[a.ID]; {
		case !a.IsStop:
			g.startReaderLocked(x, a.State, set)
		case x != nil && x.stop != nil:
			x.stop()
		}
	}
}

// startReaderLocked starts reading a log at a cursor. The caller must hold mu.
func (g *readerGroup) startReaderLocked(x *sharedLog, at Cursor, set Settings) {
	// A cursor from a former owner takes precedence, or each move would skip lines.
	if (at == Cursor{}) && set.FromEnd {
		at.Since = g.started.Unix()
	}

	x.log.markStarted(at)
	ctx, cancel := context.WithCancel(g.ctx)
	x.stop = cancel
	x.checkpoint = Cursor{}

	g.wg.Go(func() {
		gone := g.followLog(ctx, g.api, x.log)
		cancel()
		g.finishReader(x, gone)
	})
}

// finishReader saves the last cursor of a reader and passes it to the table. It first waits for
// the sink, but not for as long as a new owner waits for the cursor.
func (g *readerGroup) finishReader(x *sharedLog, gone bool) {
	// The margin lets the message arrive before the new owner falls back to a checkpoint and repeats lines.
	timeout := ownership.LogPolicy().Timeout - 2*time.Second
	limit, cancel := context.WithTimeout(context.WithoutCancel(g.ctx), timeout)
	defer cancel()

	_ = x.log.awaitSink(limit)
	if g.ctx.Err() == nil {
		_ = x.log.awaitRelease(limit)
	} else { // later stages are stopping too, and leave their held lines to the next owner
		x.log.origin.Close()
	}

	id := x.log.target.Load().id
	at := x.log.safeCursor()
	if gone {
		g.reportSaveError(g.positions.Drop(id))
	} else {
		g.savePosition(x.log)
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	x.stop = nil
	x.log.markStopped()
	g.table.Stopped(id, at)
	syncs.Notify(g.wake)
}

// ReceiveMessage handles messages from another node's source of the same name. It returns at once.
func (s *Source) ReceiveMessage(from string, message []byte) {
	messages := batcher.Decode(s.log, from, message)

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range messages {
		s.table.Receive(m)
	}
	syncs.Notify(s.wake)
}
