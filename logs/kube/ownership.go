package kube

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/divvy-collector/divvy/fleet/handover"
	"github.com/divvy-collector/divvy/fleet/handover/post"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/ownership"
	"github.com/divvy-collector/divvy/internal/supervise"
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
		Self: s.conf.Self, Reaches: s.conf.Reaches, Send: s.outbox.Send,
		Encode: func(c Cursor) ([]byte, string) { return c.encode(), "" },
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
	return table
}

// setTargets replaces the listed logs. A log whose labels have changed keeps its reader.
func (s *Source) setTargets(set Settings) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.list != set.List {
		s.list.release()
	}
	if s.list = set.List; s.list == nil {
		s.list = wrapTargets(set.Targets)
	}
	for id, x := range s.sharedLogs {
		if position, ok := s.list.positions.Find(id); ok {
			x.log.setTarget(s.list.build(position))
		}
	}
	s.table.SetEach(time.Now().Round(0), s.list.Len(), func(i int) ownership.Entry {
		e := &s.list.entries[i]
		return ownership.Entry{ID: e.id, Spot: owner.Spot{Key: e.key, Fetch: e.fetch, Place: e.host}}
	})
}

// assignReaders starts and stops readers as the View requires. It returns the time until its next call,
// and a channel that is closed when the View changes.
func (c *readerGroup) assignReaders(set Settings) (next time.Duration, viewChanged <-chan struct{}) {
	if !set.Lease.Use(time.Now()) { // this process was suspended, and its View is out of date
		return 20 * time.Millisecond, nil
	}
	view, viewChanged := set.View.Get()
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now().Round(0)
	c.table.Turn(now, view, viewChanged != c.viewChanged)
	c.viewChanged = viewChanged
	owned := 0
	for id := range c.table.Owned {
		x := c.sharedLogs[id]
		if x == nil {
			position, _ := c.list.positions.Find(id)
			x = &sharedLog{log: newLog(c.list.build(position))}
			c.sharedLogs[id] = x
		}
		if owned++; x.stop != nil && x.log.isCheckDue(now) {
			c.wg.Go(func() { c.checkStream(x.log) })
		}
	}
	c.api.scaleRateLimit(owned) // first, because a request keeps the rate limit under which it began to wait
	c.applyActionsLocked(set)
	maps.DeleteFunc(c.sharedLogs, func(id uint64, _ *sharedLog) bool { return !c.table.Contains(id) })
	if at := c.table.Next(); !at.IsZero() {
		return min(at.Sub(now), time.Second), viewChanged
	}
	return time.Second, viewChanged
}

// handOver stops all readers permanently. Each sends its cursor to the next owner of its log.
func (c *readerGroup) handOver(set Settings) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.table.Close(time.Now().Round(0))
	c.applyActionsLocked(set)
}

// applyActionsLocked performs the pending actions of the table. The caller must hold mu.
func (c *readerGroup) applyActionsLocked(set Settings) {
	for _, a := range c.table.TakeActions() {
		switch x := c.sharedLogs[a.ID]; {
		case !a.IsStop:
			c.startReaderLocked(x, a.State, set)
		case x != nil && x.stop != nil:
			x.stop()
		}
	}
}

// startReaderLocked starts reading a log at a cursor. The caller must hold mu.
func (c *readerGroup) startReaderLocked(x *sharedLog, at Cursor, set Settings) {
	if (at == Cursor{}) && set.FromEnd {
		at.Since = c.created.Unix()
	}
	x.log.markStarted(at)
	ctx, cancel := context.WithCancel(c.ctx)
	x.stop, x.checkpoint = cancel, Cursor{}
	c.wg.Go(func() {
		gone := c.followLog(ctx, c.api, x.log)
		cancel()
		c.finishReader(x, gone)
	})
}

// finishReader saves the last cursor of a reader and passes it to the table. It first waits for
// the sink, but not for as long as a new owner waits for the cursor.
func (c *readerGroup) finishReader(x *sharedLog, gone bool) {
	limit, cancel := context.WithTimeout(context.WithoutCancel(c.ctx), ownership.LogPolicy().Timeout-2*time.Second)
	defer cancel()
	_ = x.log.awaitSink(limit)
	if c.ctx.Err() == nil {
		_ = x.log.awaitRelease(limit)
	} else { // later stages are stopping too, and leave their held lines to the next owner
		x.log.origin.Close()
	}
	id, at := x.log.target.Load().id, x.log.safeCursor()
	if gone {
		c.reportSaveError(c.positions.Drop(id))
	} else {
		c.savePosition(x.log)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	x.stop = nil
	x.log.markStopped()
	c.table.Stopped(id, at)
	signal(c.wake)
}

// ReceiveMessage handles messages from another node's source of the same name. It returns at once.
func (s *Source) ReceiveMessage(from string, message []byte) {
	messages := post.Decode(s.log, from, message)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range messages {
		s.table.Receive(m)
	}
	signal(s.wake)
}
