package deliver

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/queue"
)

// restoreState reads the whole side queue of an earlier process, because the lanes need the
// complete set of diverted series.
func (sq *sideQueue) restoreState() {
	if names, err := sq.cfg.FS.List(sq.dir); err != nil || len(names) == 0 {
		return
	}

	log, err := sq.openQueue()
	if err != nil {
		sq.cfg.Log.Error("cannot open the side queue of rejected series", "err", err)
		return
	}

	settled := map[uint64]Piece{} // the newest settled piece of each series
	ends := map[uint64][]int64{}  // see search
	lanes := map[uint64]uint16{}  // by sequence number of the record
	var all []Piece
	var done []uint64
	for entry, ok := sq.nextRecord(); ok; entry, ok = sq.nextRecord() {
		p := sq.cutRecord(entry)
		if !isMarker(entry.Lane) {
			lanes[entry.Seq] = entry.Lane
			all = append(all, p...)
			continue
		}

		done = append(done, entry.Seq)
		for _, q := range p {
			if entry.Lane == sentMarker {
				ends[q.Series] = withEnd(ends[q.Series], q.Time)
			} else {
				settled[q.Series] = q
				ends[q.Series] = slices.DeleteFunc(ends[q.Series], func(end int64) bool { return end <= q.Time })
			}
		}
	}

	var unsettled []Piece
	for _, q := range all {
		last, hasSettled := settled[q.Series]
		if !hasSettled || q.seq > last.seq || q.Time > last.Time {
			unsettled = append(unsettled, q)
			sq.restorePiece(q, decodeState(lanes[q.seq]), ends[q.Series], time.Now())
		}
	}

	sq.buffer.add(unsettled)
	log.Ack(append(done, listSettledRecords(all, unsettled)...)...)
}

// listSettledRecords returns the sequence numbers of the records that have a piece in settled and
// none in unsettled.
func listSettledRecords(settled, unsettled []Piece) (seqs []uint64) {
	left := map[uint64]bool{}
	for _, q := range unsettled {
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

// nextRecord returns the next record of the queue, if there is one.
func (sq *sideQueue) nextRecord() (queue.Entry, bool) {
	log := sq.queue.Load()
	if log == nil {
		return queue.Entry{}, false
	}
	return log.TryNext()
}

// cutRecord returns the pieces of a record, tagged with its sequence number.
func (sq *sideQueue) cutRecord(entry queue.Entry) []Piece {
	p := sq.codec.cutBatch(batch{records: []queue.Record{entry.Record}})
	for i := range p {
		p[i].seq = entry.Seq
	}
	return p
}

// openQueue returns the queue, which it opens on first use.
func (sq *sideQueue) openQueue() (*queue.Log, error) {
	sq.opening.Lock()
	defer sq.opening.Unlock()

	if log := sq.queue.Load(); log != nil {
		return log, nil
	}

	log, err := queue.Open(queue.Config{
		FS:       sq.cfg.FS,
		Dir:      sq.dir,
		MaxBytes: sideQueueBytes,
		Budget:   sq.cfg.Budget,
		Log:      sq.cfg.Log,
	})
	if err != nil {
		return nil, err
	}

	sq.queue.Store(log)
	close(sq.opened)
	return log, nil
}

// close closes the queue if it is open.
func (sq *sideQueue) close() error {
	if log := sq.queue.Load(); log != nil {
		return log.Close()
	}
	return nil
}

// stats returns the statistics of the queue, or zeros if it is not open.
func (sq *sideQueue) stats() queue.Stats {
	if log := sq.queue.Load(); log != nil {
		return log.Stats()
	}
	return queue.Stats{}
}

// appendPieces appends p to the queue, or drops p if that fails.
func (sq *sideQueue) appendPieces(p []Piece) {
	if len(p) == 0 {
		return
	}

	recs := sq.joinBySeries(p, sq.laneOf)
	log, err := sq.openQueue()
	if err == nil {
		err = log.Append(recs...)
	}
	if err != nil {
		sq.cfg.Log.Error("discard "+sq.cfg.Items+" of rejected series: cannot write to the side queue", "err", err)
		sq.codec.signal.Dropped(recs, FullReason)
		sq.removeWaiting(p, time.Now())
	}
}

// joinBySeries returns one record for each series of p, so that a record can be acknowledged as
// soon as its series is settled.
func (sq *sideQueue) joinBySeries(p []Piece, lane func(series uint64) uint16) (recs []queue.Record) {
	for _, one := range splitBySeries(p) {
		rec := sq.codec.signal.Join(one)
		rec.Lane = lane(one[0].Series)
		rec.Lanes = 1
		recs = append(recs, rec)
	}
	return recs
}

// fillBuffer reads the queue until it ends or maxBuffered pieces are in memory.
func (sq *sideQueue) fillBuffer() {
	for sq.buffer.n < maxBuffered {
		entry, ok := sq.nextRecord()
		switch {
		case !ok:
			sq.recountAfterDrops()
			return
		case isMarker(entry.Lane):
			sq.queue.Load().Ack(entry.Seq)
		default:
			sq.buffer.add(sq.cutRecord(entry))
		}
	}
}

// recountAfterDrops corrects the number of waiting pieces of each series after the queue has lost
// records to its size limit. All remaining records must have been read.
func (sq *sideQueue) recountAfterDrops() {
	log := sq.queue.Load()
	if log == nil || log.Stats().DroppedRecords == sq.dropped {
		return
	}

	sq.diverting.Lock()
	defer sq.diverting.Unlock()

	if s := log.Stats(); s.Records <= int64(s.InFlight) {
		sq.dropped = s.DroppedRecords
		sq.recountWaiting(sq.buffer, time.Now())
	}
}

// ackSettled records that p is settled, except for the pieces in unsettled, which return to the
// buffer.
func (sq *sideQueue) ackSettled(p, unsettled []Piece) {
	sq.buffer.add(unsettled)

	until := map[uint64]int64{} // time of the first unsettled piece of each series
	for _, q := range unsettled {
		if _, known := until[q.Series]; !known {
			until[q.Series] = q.Time
		}
	}

	var newest []Piece // the last settled piece of each series before that time
	for _, one := range splitBySeries(p) {
		first, waits := until[one[0].Series]
		old := one
		if waits {
			old, _ = splitAt(one, first-1)
		}
		if len(old) > 0 {
			newest = append(newest, old[len(old)-1])
		}
	}

	log := sq.queue.Load()
	done := listSettledRecords(p, unsettled)
	if log.Stats().Records > int64(len(done)) { // otherwise the cursor suffices
		sq.appendMarkers(settledMarker, newest)
	}
	log.Ack(done...)
}

// markSent records how far the series of p are about to be sent. If the process is killed before
// the response, the markers show the next process where the receiver's data may end. A series with
// a single piece needs no marker.
func (sq *sideQueue) markSent(p []Piece) {
	var newest []Piece
	for _, one := range splitBySeries(p) {
		if len(one) > 1 {
			newest = append(newest, one[len(one)-1])
		}
	}

	sq.appendMarkers(sentMarker, sq.advanceMarkers(newest))
}

// markEnds appends a marker for each piece of p whose time is in ends.
func (sq *sideQueue) markEnds(p []Piece, ends map[uint64][]int64) {
	var list []Piece
	for _, q := range p {
		if slices.Contains(ends[q.Series], q.Time) {
			list = append(list, q)
		}
	}

	sq.appendMarkers(sentMarker, list)
}

// appendMarkers appends p to the queue as markers of the given lane.
func (sq *sideQueue) appendMarkers(lane uint16, p []Piece) {
	log := sq.queue.Load()
	if len(p) == 0 || log == nil {
		return
	}

	recs := sq.joinBySeries(p, func(uint64) uint16 { return lane })
	if err := log.Append(recs...); err != nil {
		sq.cfg.Log.Warn("cannot record the progress of the side queue; its data may be sent again", "err", err)
	}
}

// compactQueue rewrites the buffered pieces at the end of a large queue, so that the space of
// settled records is freed.
func (sq *sideQueue) compactQueue(now time.Time) {
	log := sq.queue.Load()
	if log == nil || log.Stats().DiskBytes < sideQueueBytes/2 || now.Sub(sq.compactedAt) < time.Minute {
		return
	}

	sq.fillBuffer()
	sq.diverting.Lock()
	defer sq.diverting.Unlock()

	// The buffered pieces are the oldest, so they must not move behind unread ones.
	if s := log.Stats(); s.Records > int64(s.InFlight) {
		return
	}

	sq.compactedAt = now
	all := sq.buffer.listAll()
	sq.buffer = pieceBuffer{}

	sq.appendPieces(all)
	sq.markEnds(all, sq.possibleEnds(all))
	log.Ack(listSettledRecords(all, nil)...)
}
