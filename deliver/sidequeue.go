package deliver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// Versions up to 0.4.0 kept rejected series in a side queue next to the queue. It is only read now. Each
// of its records has pieces of one series, or is a marker that repeats one of them.
const (
	// sideQueueSuffix ends the name of that directory. No endpoint's directory name contains a dot.
	sideQueueSuffix = ".apart"

	// settledMarker is the lane of a marker that says that its series is settled up to this piece. The
	// lanes of all other markers have this bit too.
	settledMarker = 8
)

// ExportApart passes the undelivered items in the side queue of an earlier version to store, and
// removes them if that succeeds. The records get the given write time. It must be called before Run,
// which otherwise appends them to the queue.
func (e *Endpoint) ExportApart(written time.Time, store func([]queue.Record) error) error {
	dir := e.cfg.Dir(e.cfg.Root) + sideQueueSuffix
	if names, _ := e.cfg.FS.List(dir); len(names) == 0 {
		return nil
	}

	side, err := queue.Open(queue.Config{FS: e.cfg.FS, Dir: dir, Log: e.cfg.Log})
	if err != nil {
		return fmt.Errorf("open the side queue: %w", err)
	}

	recs, seqs := e.client.codec.readSideQueue(side)
	for i := range recs {
		recs[i].Written = written.UnixMilli()
	}

	if side.Stats().DamagedRecords > 0 {
		e.isSideDamaged = true
	}

	if len(recs) > 0 {
		err = store(recs)
	}
	if err == nil {
		side.Ack(seqs...)
	}
	return errors.Join(err, side.Close())
}

// readSideQueue returns the unsettled pieces as one record for each series, and the numbers of all
// records. A side queue has at most 64 MiB.
func (c *batchCodec) readSideQueue(side *queue.Queue) (recs []queue.Record, seqs []uint64) {
	waiting := map[uint64][]Piece{} // by series
	for entry, ok := side.TryNext(); ok; entry, ok = side.TryNext() {
		seqs = append(seqs, entry.Seq)

		for _, q := range c.cutBatch(batch{records: []queue.Record{entry.Record}}) {
			switch {
			case entry.Lane == settledMarker:
				_, waiting[q.Series] = splitAt(waiting[q.Series], q.Time)
			case entry.Lane&settledMarker == 0:
				waiting[q.Series] = append(waiting[q.Series], q)
			}
		}
	}

	for _, series := range slices.Sorted(maps.Keys(waiting)) {
		if p := waiting[series]; len(p) > 0 {
			slices.SortStableFunc(p, func(a, b Piece) int { return cmp.Compare(a.Time, b.Time) })
			recs = append(recs, c.signal.Join(p))
		}
	}
	return recs, seqs
}

// adoptSideQueue moves the items of a side queue to the queue.
func (e *Endpoint) adoptSideQueue(ctx context.Context) {
	err := e.ExportApart(time.Now(), func(recs []queue.Record) error { return e.AppendToDisk(recs...) })
	if err != nil {
		e.cfg.Log.Error("cannot move the "+e.cfg.Items+" of a side queue; the next start retries", "err", err)
	}

	if e.isSideDamaged {
		accounting.FromContext(ctx).Conditions().Record(condition.Condition{
			Code:     condition.StorageDamaged,
			Endpoint: e.cfg.Dir(e.cfg.Root) + sideQueueSuffix,
			Detail:   "corrupt records were skipped; check the disk",
		})
	}
}
