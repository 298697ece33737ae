package kube

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"github.com/divvy-collector/divvy/fleet/handover"
	"github.com/divvy-collector/divvy/fleet/handover/post"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/supervise"
)

// A share is one log of the fleet's, as this node sees it. It is guarded by the source's mu.
type share struct {
	log     *log
	spot    owner.Spot
	custody handover.Custody[Cursor]
	seen    time.Time          // when it was found, less foundLate
	stop    context.CancelFunc // ends reading; nil: nobody reads
	over    bool               // the pod is gone
	former  string             // who had it by its key before; empty: that is not known to have changed
	late    time.Time          // until when the former owner is waited for
	parting *time.Timer        // stops reading, since it is no target any more; nil: it is one
}

const (
	// patience is how long a new owner waits for the cursor of the former one, who waits
	// for stages that hold lines. Lines wait as well: that costs delay and nothing else.
	patience = 15 * time.Second

	// foundLate is how long after a change a log may be found of which the former owner
	// is about to say where to go on.
	foundLate = 3 * time.Second

	// farewell is how long a log is read that is no target any more: a pod that was deleted
	// has written its last lines by then.
	farewell = 5 * time.Second
)

// A crew is who reads logs in one session of a source.
type crew struct {
	*Source
	ctx context.Context
	api *api
	wg  *supervise.Group
}

// targets brings the shares in line with what was found. A log whose key has changed, since
// its labels have, goes on as the same.
func (c *crew) targets(set Settings) {
	view, now := set.View.Load(), time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.shares
	c.shares, c.keys = make(map[uint64]*share, len(set.Targets)), make(map[owner.Key]*share, len(set.Targets))
	for _, t := range set.Targets {
		x := before[t.place]
		delete(before, t.place)
		if x == nil {
			x = c.back(t.place)
		}
		if x == nil {
			x = c.meet(t, now)
		}
		if at := now.Round(0); view.Locate(x.spot, at) != view.Locate(t.spot(), at) {
			m, _ := view.OwnerOf(x.spot, at)
			x.former = m.Name
		}
		x.spot = t.spot()
		x.log.retarget(t)
		c.shares[t.place], c.keys[t.Key] = x, x
		for _, key := range []owner.Key{t.Key, owner.Key(t.place)} {
			if w, ok := c.early[key]; ok {
				delete(c.early, w.Key)
				delete(c.early, owner.Key(parsePlace(w)))
				c.hearLocked(x, w)
				break
			}
		}
	}
	for _, x := range before {
		if x.stop != nil {
			x.parting = time.AfterFunc(farewell, x.stop)
			c.parting[x.log.target.Load().place] = x
		}
	}
}

// back returns the share of a log that was no target for a moment and is still read, or nil.
// c.mu is held.
func (c *crew) back(place uint64) *share {
	x := c.parting[place]
	if x != nil {
		delete(c.parting, place)
		x.parting.Stop()
		x.parting = nil
	}
	return x
}

// meet returns the share of a log that was found just now. c.mu is held.
func (c *crew) meet(t Target, now time.Time) *share {
	x := &share{log: newLog(t), spot: t.spot(), seen: now.Add(-foundLate)}
	x.custody.AtLeastOnce = true
	if p, ok := c.places.Get(t.place); ok {
		x.custody.Copy(time.Unix(0, p.saved), p.cursor)
	}
	return x
}

// A moment is when somebody looks whose the logs are.
type moment struct {
	view  owner.View
	now   time.Time
	edge  time.Time // when logs may have changed hands last
	peers post.Peers
}

// newMoment returns the present.
func (c *crew) newMoment(view owner.View) moment {
	m := moment{view: view, now: time.Now().Round(0), peers: post.Peers{Reaches: c.conf.Reaches}}
	if dates := view.Dates(time.Time{}, m.now); len(dates) > 0 {
		m.edge = dates[len(dates)-1]
	}
	return m
}

// assign has logs read that are ours now, and gives the others away. It returns when to look
// again, and what is closed if that is to be before.
func (c *crew) assign(set Settings) (next time.Duration, moved <-chan struct{}) {
	if !set.Lease.Use(time.Now()) { // this process was stopped, and is told soon what has happened
		return 20 * time.Millisecond, nil
	}
	view, moved := set.View.Get()
	m := c.newMoment(view)
	c.mu.Lock()
	mine, idle := 0, []*share(nil)
	for _, x := range c.shares {
		if !c.look(x, &m) {
			continue
		}
		mine++
		if x.custody.Stage() == handover.Serving && x.stop == nil && !x.over {
			idle = append(idle, x)
		}
	}
	c.api.fit(mine) // before they ask: who waits for a turn has it by the limit of then
	for _, x := range idle {
		c.begin(x, set)
	}
	c.mu.Unlock()
	next = time.Second
	if dates := view.Dates(m.now, m.now.Add(next)); len(dates) > 0 {
		next = dates[0].Sub(m.now)
	}
	return next, moved
}

// look does what is due for one log but to begin it, and reports whether it is ours. c.mu is held.
func (c *crew) look(x *share, m *moment) bool {
	late := m.now.After(x.late) || m.peers.Reached(x.custody.Former()) == ""
	holder, ok := m.view.OwnerOf(x.spot, m.now)
	if !ok || holder.Name != c.conf.Self || holder.Peer {
		if x.custody.Stage() == handover.Waiting && !late {
			return false // what the former owner says is passed on
		}
		if x.custody.Lose(x.clampToSeen(m.edge), m.peers.Reached(holder.Name), false).Do == handover.Finish {
			c.leave(x)
		}
		return false
	}
	if !x.custody.Ours() {
		c.takeOver(x, m)
	} else if late {
		x.custody.Expire()
	}
	if x.stop != nil && x.log.isDue(m.now) {
		c.wg.Go(func() { c.check(x.log) })
	}
	return true
}

// takeOver makes this node the owner of a log, and waits for the cursor of its
// former owner. A log that was found after it moved has no former owner. c.mu is held.
func (c *crew) takeOver(x *share, m *moment) {
	// The move need not be the latest change of the cluster: another one may have
	// followed before this node noticed.
	since, before := m.view.ReignOf(x.spot, m.now)
	former := x.former
	x.former = ""
	if former == "" && x.seen.Before(since) {
		former = before.Name
	}
	if former == c.conf.Self {
		former = ""
	}
	if x.custody.Due(x.clampToSeen(since), m.peers.Reached(former)).Do == handover.Wait {
		x.late = m.now.Add(patience)
	}
}

// clampToSeen returns t, or the time at which the log was found if that is later.
func (x *share) clampToSeen(t time.Time) time.Time {
	if x.seen.After(t) {
		return x.seen.Round(0)
	}
	return t
}

// begin reads a log that is ours. c.mu is held.
func (c *crew) begin(x *share, set Settings) {
	at, ok := x.custody.Take(x.custody.Term())
	if !ok || c.ctx.Err() != nil {
		return
	}
	if (at == Cursor{}) && set.FromEnd {
		at.Since = c.made.Unix()
	}
	x.log.start(at)
	ctx, cancel := context.WithCancel(c.ctx)
	x.stop = cancel
	c.wg.Go(func() {
		gone := c.follow(ctx, c.api, x.log)
		cancel()
		c.end(x, gone)
	})
}

// leave gives a log to another node: at once, or when it is read no more. c.mu is held.
func (c *crew) leave(x *share) {
	if x.stop != nil {
		x.stop()
		return
	}
	c.give(x)
}

// end notes that a log is read no more, and where to go on.
func (c *crew) end(x *share, gone bool) {
	limit, cancel := context.WithTimeout(context.WithoutCancel(c.ctx), patience-2*time.Second)
	defer cancel()
	_ = x.log.settle(limit)
	if c.ctx.Err() == nil {
		_ = x.log.release(limit)
	} else { // later stages end as well, and leave what they hold to the next owner
		x.log.origin.Close()
	}
	at := x.log.safe()
	if gone {
		c.disk(c.places.Drop(x.log.target.Load().place))
	} else {
		c.save(x.log)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	x.stop, x.over = nil, gone
	if x.parting != nil {
		delete(c.parting, x.log.target.Load().place)
	}
	x.log.stop()
	x.custody.Put(x.custody.Term(), at)
	if x.custody.Stage() == handover.Leaving {
		c.give(x)
	}
	signal(c.wake)
}

// give tells the new owner of a log where to go on. c.mu is held.
func (c *crew) give(x *share) {
	if s := x.custody.Finished(); s.Do == handover.Send {
		c.outbox.Say(s.Peer, handover.Word{Kind: handover.Given, Key: x.spot.Key, Part: x.formatPlace(), Slot: s.At, State: s.State.encode()})
	}
}

// formatPlace returns the Part of a message about x. It identifies the log for a node that knows it
// with other labels, and so by another key. c98868d ignores it.
func (x *share) formatPlace() string { return strconv.FormatUint(x.log.target.Load().place, 16) }

// parsePlace is the inverse of formatPlace. It returns 0 for a message without a place.
func parsePlace(w handover.Word) uint64 {
	place, _ := strconv.ParseUint(w.Part, 16, 64)
	return place
}

// maxEarly bounds the entries for messages about logs that this node does not know yet. A message
// has two: by its key and by its place.
const maxEarly = 20_000

// Told takes a note from another node's source of the same name. It returns at once.
func (s *Source) Told(from string, note []byte) {
	words, err := handover.Decode(note)
	if err != nil {
		s.log.Warn("note of a peer not understood", "peer", from, "err", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range words {
		place := parsePlace(w)
		if x := cmp.Or(s.keys[w.Key], s.shares[place]); x != nil {
			s.hearLocked(x, w)
		} else if len(s.early) < maxEarly {
			s.early[w.Key], s.early[cmp.Or(owner.Key(place), w.Key)] = w, w
		}
	}
	signal(s.wake)
}

// hearLocked takes a word about a log. s.mu is held.
func (s *Source) hearLocked(x *share, w handover.Word) {
	at, ok := decodeCursor(w.State)
	switch {
	case !ok:
	case w.Kind == handover.Given:
		x.custody.Receive(w.Slot, at)
	case w.Kind == handover.Copied:
		x.custody.Copy(w.Slot, at)
	}
}
