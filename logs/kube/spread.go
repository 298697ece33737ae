package kube

import (
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/handover"
	"github.com/divvy-collector/divvy/fleet/handover/post"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/logs"
)

// spreadEvery is how often other nodes are told how far logs were read, in case this one
// dies.
const spreadEvery = 3 * time.Second

// A copied cursor says how far a log was read at a time.
type copied struct {
	spot  owner.Spot
	place string
	at    Cursor
}

// spread tells, until ctx is done, the node that would own a log without this one how far it
// was read: not what waits on the disk of this node, but what the receivers have.
func (c *crew) spread(ctx context.Context) {
	last := map[owner.Key]Cursor{}
	var before <-chan struct{}
	tick := time.NewTicker(spreadEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		set := c.settings.Load()
		view, moved := set.View.Get()
		if len(view.Members()) < 2 {
			continue
		}
		if moved != before { // there may be other heirs
			clear(last)
			before = moved
		}
		list, now := c.changes(last), time.Now()
		if len(list) == 0 || !delivered(ctx, set.Next) {
			continue
		}
		c.copy(list, now, view)
		for _, x := range list {
			last[x.spot.Key] = x.at
		}
	}
}

// delivered reports whether the receivers have what was appended before. It looks anew after
// a while: there may be other receivers.
func delivered(ctx context.Context, next logs.Sink) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return logs.Delivered(ctx, next) == nil
}

// changes returns how far logs of this node were read, where that is not as in last. It
// forgets those in last that are not ours any more.
func (c *crew) changes(last map[owner.Key]Cursor) (list []copied) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key := range last {
		if x := c.keys[key]; x == nil || x.stop == nil {
			delete(last, key)
		}
	}
	for key, x := range c.keys {
		if x.stop == nil {
			continue
		}
		if at := x.log.safe(); at != last[key] {
			list = append(list, copied{x.spot, x.formatPlace(), at})
		}
	}
	return list
}

// copy sends list to the heirs of this node.
func (c *crew) copy(list []copied, now time.Time, view owner.View) {
	self := func(m owner.Member) bool { return m.Name == c.conf.Self }
	without := view.With(slices.DeleteFunc(slices.Clone(view.Members()), self)...)
	peers := post.Peers{Reaches: c.conf.Reaches}
	for _, x := range list {
		m, _ := without.OwnerOf(x.spot, now.Round(0))
		if heir := peers.Reached(m.Name); heir != "" {
			c.outbox.Say(heir, handover.Word{Kind: handover.Copied, Key: x.spot.Key, Part: x.place, Slot: now, State: x.at.encode()})
		}
	}
}
