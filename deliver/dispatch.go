package deliver

import (
	"context"
	"sync"
	"time"
)

// dispatch reads the log in order and hands each record to the sender of its lane,
// until ctx is done. Where the number of lanes changes, the records before are
// delivered first: a series may be in another lane after it.
func (e *Endpoint) dispatch(ctx context.Context) {
	next, ok := e.next(ctx)
	for ok {
		next, ok = e.stretch(ctx, next)
	}
}

// lanesOf returns how many lanes there were when p was written.
func (p parcel) lanesOf() int { return max(1, int(p.Lanes)) }

// next returns the next record of the log that can be sent, or false.
func (e *Endpoint) next(ctx context.Context) (parcel, bool) {
	for {
		entry, err := e.log.Next(ctx)
		if err != nil {
			return parcel{}, false // ctx is done
		}
		items, err := e.signal.Open(entry.Record)
		if err == nil {
			p := parcel{Entry: entry, items: items, came: e.turns.begin(entry)}
			if e.cfg.Wait != nil && entry.Seq >= e.begin {
				p.due = time.Now().Add(e.cfg.Wait(entry.Record))
			}
			return p, e.room.take(ctx, len(entry.Payload))
		}
		e.cfg.Log.Error("discard a record of the log", "err", err, "kind", entry.Kind, "bytes", len(entry.Payload))
		e.signal.Dropped(records([]parcel{{Entry: entry}}), UnreadableReason)
		e.log.Ack(entry.Seq)
	}
}

// stretch delivers first and the records behind it that were written with the
// same number of lanes. It returns the one that was not.
func (e *Endpoint) stretch(ctx context.Context, first parcel) (_ parcel, ok bool) {
	var senders sync.WaitGroup
	defer senders.Wait()
	lanes := make([]*lane, first.lanesOf())
	defer func() {
		for _, ln := range lanes {
			if ln != nil {
				ln.end()
			}
		}
	}()
	e.load.senders.Store(int64(len(lanes)))
	for p := first; ; {
		i := int(p.Lane) % len(lanes)
		if lanes[i] == nil {
			lanes[i] = newLane()
			senders.Go(func() { e.serve(ctx, lanes[i]) })
		}
		if !lanes[i].put(ctx, p, e.settings.Load().Capacity) {
			return parcel{}, false
		}
		if p, ok = e.next(ctx); !ok || p.lanesOf() != len(lanes) {
			return p, ok
		}
	}
}

// serve sends what is in a lane, in order, until it ends or ctx is done.
func (e *Endpoint) serve(ctx context.Context, ln *lane) {
	resent := true // what comes may have been sent by an earlier process
	for {
		if e.cfg.Wait != nil {
			ln.gather(ctx, e.limit(), e.ending)
		}
		list := ln.take(ctx, e.limit(), e.cfg.Merges, e.turns.until.Load())
		if len(list) == 0 {
			return
		}
		resent = resent && list[0].Seq < e.begin
		whole, err := e.deliver(ctx, batch{records: records(list), came: list[0].came}, resent)
		if err != nil {
			return // the next process sends it
		}
		if resent && whole && len(list) > 1 {
			resent = !repeats(e.cut(batch{records: records(list)})) // else some of it would have been out of order
		}
		done := make([]uint64, len(list))
		for i, p := range list {
			done[i] = p.Seq
			e.room.give(len(p.Payload))
		}
		e.turns.end(done)
		e.log.Ack(done...)
		clear(list) // the lane still has the array
		signal(e.acked)
	}
}
