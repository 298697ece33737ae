package deliver

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/queue"
)

// recover reads what an earlier process has left, all of it: the lanes must know whose
// pieces are here.
func (x *apart) recover() {
	if names, err := x.e.cfg.FS.List(x.dir); err != nil || len(names) == 0 {
		return
	}
	log, err := x.open()
	if err != nil {
		x.e.cfg.Log.Error("cannot open the log of series that were refused", "err", err)
		return
	}
	settled := map[uint64]Piece{} // the newest piece of each series that is
	ends := map[uint64][]int64{}  // see search
	lanes := map[uint64]uint16{}  // of records
	var all []Piece
	var done []uint64
	for entry, ok := x.next(); ok; entry, ok = x.next() {
		p := x.pieces(entry)
		if entry.Lane&noteLane == 0 {
			lanes[entry.Seq] = entry.Lane
			all = append(all, p...)
			continue
		}
		done = append(done, entry.Seq)
		for _, q := range p {
			if entry.Lane == askedLane {
				ends[q.Series] = withEnd(ends[q.Series], q.Time)
			} else {
				settled[q.Series] = q
				ends[q.Series] = slices.DeleteFunc(ends[q.Series], func(end int64) bool { return end <= q.Time })
			}
		}
	}
	var open []Piece
	for _, q := range all {
		if last, any := settled[q.Series]; !any || q.seq > last.seq || q.Time > last.Time {
			open = append(open, q)
			x.inherit(q, lanes[q.seq], ends[q.Series], time.Now())
		}
	}
	x.held.add(open)
	x.budget.grant(min(lastBudget, perInherited*float64(len(x.held.of))))
	log.Ack(append(done, wholly(all, open)...)...)
}

// wholly returns the records of settled pieces that have no piece in open.
func wholly(settled, open []Piece) (seqs []uint64) {
	left := map[uint64]bool{}
	for _, q := range open {
		left[q.seq] = true
	}
	for _, q := range settled {
		if !left[q.seq] {
			left[q.seq] = true
			seqs = append(seqs, q.seq)
		}
	}
	return seqs
}

// next returns the next record of the log, if there is one.
func (x *apart) next() (queue.Entry, bool) {
	log := x.log.Load()
	if log == nil {
		return queue.Entry{}, false
	}
	return log.TryNext()
}

// pieces returns what is in a record of the log.
func (x *apart) pieces(entry queue.Entry) []Piece {
	p := x.e.cut(batch{records: []queue.Record{entry.Record}})
	for i := range p {
		p[i].seq = entry.Seq
	}
	return p
}

// open returns the log, which it opens the first time.
func (x *apart) open() (*queue.Log, error) {
	x.opening.Lock()
	defer x.opening.Unlock()
	if log := x.log.Load(); log != nil {
		return log, nil
	}
	log, err := queue.Open(queue.Config{FS: x.e.cfg.FS, Dir: x.dir, MaxBytes: apartBytes, Budget: x.e.cfg.Budget, Log: x.e.cfg.Log})
	if err == nil {
		x.log.Store(log)
		close(x.opened)
	}
	return log, err
}

// close gives the log back.
func (x *apart) close() error {
	if log := x.log.Load(); log != nil {
		return log.Close()
	}
	return nil
}

// stats returns those of the log; zeros if there is none.
func (x *apart) stats() queue.Stats {
	if log := x.log.Load(); log != nil {
		return log.Stats()
	}
	return queue.Stats{}
}

// keep appends p to the log, for read to find.
func (x *apart) keep(p []Piece) {
	if len(p) == 0 {
		return
	}
	recs := x.records(p, x.laneOf)
	log, err := x.open()
	if err == nil {
		err = log.Append(recs...)
	}
	if err != nil {
		x.e.cfg.Log.Error("discard "+x.e.cfg.Items+" of series that were refused: their log does not take them", "err", err)
		x.e.signal.Dropped(recs, FullReason)
		x.lose(p)
	}
}

// records returns p with a record for each series, so that it can be given back when the
// series is settled.
func (x *apart) records(p []Piece, lane func(series uint64) uint16) (recs []queue.Record) {
	for _, one := range bySeries(p) {
		rec := x.e.signal.Join(one)
		rec.Lane, rec.Lanes = lane(one[0].Series), 1
		recs = append(recs, rec)
	}
	return recs
}

// read takes what there is from the log, as far as memory goes.
func (x *apart) read() {
	for x.held.n < maxHeld {
		entry, ok := x.next()
		switch {
		case !ok:
			x.forgetDropped()
			return
		case entry.Lane&noteLane != 0:
			x.log.Load().Ack(entry.Seq)
		default:
			x.held.add(x.pieces(entry))
		}
	}
}

// forgetDropped corrects how much waits of each series after the log has lost records to
// its cap. All that is left has been read.
func (x *apart) forgetDropped() {
	log := x.log.Load()
	if log == nil || log.Stats().DroppedRecords == x.dropped {
		return
	}
	x.diverting.Lock()
	defer x.diverting.Unlock()
	if s := log.Stats(); s.Records <= int64(s.InFlight) {
		x.dropped = s.DroppedRecords
		x.recount(x.held)
	}
}

// giveBack notes that p is settled but for what is open, which is held on.
func (x *apart) giveBack(p, open []Piece) {
	x.held.add(open)
	until := map[uint64]int64{}
	for _, q := range open {
		if _, known := until[q.Series]; !known {
			until[q.Series] = q.Time
		}
	}
	var newest []Piece
	for _, one := range bySeries(p) {
		first, waits := until[one[0].Series]
		old := one
		if waits {
			old, _ = splitAt(one, first-1)
		}
		if len(old) > 0 {
			newest = append(newest, old[len(old)-1])
		}
	}
	log, done := x.log.Load(), wholly(p, open)
	if log.Stats().Records > int64(len(done)) { // else the cursor says it all
		x.note(settledLane, newest)
	}
	log.Ack(done...)
}

// noteAsked notes how far the series of p are about to be sent: if the process is killed
// before the answer comes, the next one knows where what the receiver has may end. Of a
// single piece that says nothing.
func (x *apart) noteAsked(p []Piece) {
	var newest []Piece
	for _, one := range bySeries(p) {
		if len(one) > 1 {
			newest = append(newest, one[len(one)-1])
		}
	}
	x.note(askedLane, x.news(newest))
}

// noteEnds notes which pieces of p are ends.
func (x *apart) noteEnds(p []Piece, ends map[uint64][]int64) {
	var list []Piece
	for _, q := range p {
		if slices.Contains(ends[q.Series], q.Time) {
			list = append(list, q)
		}
	}
	x.note(askedLane, list)
}

// note appends pieces as notes to the log.
func (x *apart) note(lane uint16, p []Piece) {
	log := x.log.Load()
	if len(p) == 0 || log == nil {
		return
	}
	if err := log.Append(x.records(p, func(uint64) uint16 { return lane })...); err != nil {
		x.e.cfg.Log.Warn("cannot note what was sent of series that were refused; it may be sent again", "err", err)
	}
}

// renew writes what is held to the end of the log when the log has become large, so that
// what is settled makes room.
func (x *apart) renew(now time.Time) {
	if log := x.log.Load(); log == nil || log.Stats().Bytes < apartBytes/2 || now.Sub(x.compact) < time.Minute {
		return
	}
	x.compact = now
	var all []Piece
	for _, p := range x.held.of {
		all = append(all, p...)
	}
	x.held = held{}
	x.keep(all)
	x.noteEnds(all, x.ends(all))
	x.log.Load().Ack(wholly(all, nil)...)
}
