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

// A share is a log that the nodes share, with its reader on this node. It is guarded by the
// source's mu.
type share struct {
	log        *log
	stop       context.CancelFunc // ends the reader; nil: there is none
	checkpoint Cursor             // the last one of this reader
}

// A crew runs the readers of one session of a source.
type crew struct {
	*Source
	ctx context.Context
	api *api
	wg  *supervise.Group
}

// newTable returns the table that decides which logs s reads. Its IDs are the places of the logs.
func (s *Source) newTable() *ownership.Table[Cursor] {
	table := ownership.NewTable(ownership.Config[Cursor]{
		Self: s.conf.Self, Reaches: s.conf.Reaches, Send: s.outbox.Say,
		Encode: func(c Cursor) ([]byte, string) { return c.encode(), "" },
		Decode: func(m handover.Message) (Cursor, error) {
			if c, ok := decodeCursor(m.State); ok {
				return c, nil
			}
			return Cursor{}, errors.New("decode cursor: unknown format")
		},
	}, ownership.LogPolicy())
	table.Load = func(id uint64) (Cursor, time.Time, bool) {
		p, ok := s.places.Get(id)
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
	for place, x := range s.shares {
		if position, ok := s.list.positions.Find(place); ok {
			x.log.retarget(s.list.build(position))
		}
	}
	s.table.SetEach(time.Now().Round(0), s.list.Len(), func(i int) ownership.Entry {
		e := &s.list.entries[i]
		return ownership.Entry{ID: e.place, Spot: owner.Spot{Key: e.key, Fetch: e.fetch, Place: e.host}}
	})
}

// assign starts and stops readers as the View requires. It returns the time until its next call,
// and a channel that is closed when the View changes.
func (c *crew) assign(set Settings) (next time.Duration, moved <-chan struct{}) {
	if !set.Lease.Use(time.Now()) { // this process was suspended, and its View is out of date
		return 20 * time.Millisecond, nil
	}
	view, moved := set.View.Get()
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now().Round(0)
	c.table.Turn(now, view, moved != c.viewChanged)
	c.viewChanged = moved
	owned := 0
	for id := range c.table.Owned {
		x := c.shares[id]
		if x == nil {
			position, _ := c.list.positions.Find(id)
			x = &share{log: newLog(c.list.build(position))}
			c.shares[id] = x
		}
		if owned++; x.stop != nil && x.log.isDue(now) {
			c.wg.Go(func() { c.check(x.log) })
		}
	}
	c.api.fit(owned) // first, because a request keeps the rate limit under which it began to wait
	c.performLocked(set)
	maps.DeleteFunc(c.shares, func(id uint64, _ *share) bool { return !c.table.Contains(id) })
	if at := c.table.Next(); !at.IsZero() {
		return min(at.Sub(now), time.Second), moved
	}
	return time.Second, moved
}

// handOver stops all readers for good. Each sends its cursor to the next owner of its log.
func (c *crew) handOver(set Settings) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.table.Close(time.Now().Round(0))
	c.performLocked(set)
}

// performLocked performs the actions of the table. It needs mu.
func (c *crew) performLocked(set Settings) {
	for _, a := range c.table.TakeActions() {
		switch x := c.shares[a.ID]; {
		case !a.IsStop:
			c.startReaderLocked(x, a.State, set)
		case x != nil && x.stop != nil:
			x.stop()
		}
	}
}

// startReaderLocked reads a log from a cursor on. It needs mu.
func (c *crew) startReaderLocked(x *share, at Cursor, set Settings) {
	if (at == Cursor{}) && set.FromEnd {
		at.Since = c.made.Unix()
	}
	x.log.start(at)
	ctx, cancel := context.WithCancel(c.ctx)
	x.stop, x.checkpoint = cancel, Cursor{}
	c.wg.Go(func() {
		gone := c.follow(ctx, c.api, x.log)
		cancel()
		c.finishReader(x, gone)
	})
}

// finishReader saves the last cursor of a reader and passes it to the table. It first waits for
// the sink, but not for as long as a new owner waits for the cursor.
func (c *crew) finishReader(x *share, gone bool) {
	limit, cancel := context.WithTimeout(context.WithoutCancel(c.ctx), ownership.LogPolicy().Timeout-2*time.Second)
	defer cancel()
	_ = x.log.settle(limit)
	if c.ctx.Err() == nil {
		_ = x.log.release(limit)
	} else { // later stages end as well, and leave the lines that they hold to the next owner
		x.log.origin.Close()
	}
	id, at := x.log.target.Load().place, x.log.safe()
	if gone {
		c.disk(c.places.Drop(id))
	} else {
		c.save(x.log)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	x.stop = nil
	x.log.stop()
	c.table.Stopped(id, at)
	signal(c.wake)
}

// ReceiveMessage handles messages from another node's source of the same name. It returns at once.
func (s *Source) ReceiveMessage(from string, note []byte) {
	messages := post.Decode(s.log, from, note)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range messages {
		s.table.Receive(m)
	}
	signal(s.wake)
}
