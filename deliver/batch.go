package deliver

import (
	"log/slog"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/deliver/queue"
)

// A batch is the content of one request: whole records, or pieces of records.
type batch struct {
	records []queue.Record // nil: pieces
	pieces  []Piece
}

func (b batch) isEmpty() bool { return len(b.records)+len(b.pieces) == 0 }

// countItems returns the number of pieces that b can be cut into, or less.
func (b batch) countItems() int {
	if b.records == nil {
		return len(b.pieces)
	}
	return int(sumItems(b.records))
}

// sumItems returns the number of items in recs.
func sumItems(recs []queue.Record) (n int64) {
	for _, r := range recs {
		n += int64(r.Items)
	}
	return n
}

// toRecords returns the records of a list.
func toRecords(list []queuedRecord) []queue.Record {
	recs := make([]queue.Record, len(list))
	for i, p := range list {
		recs[i] = p.Record
	}
	return recs
}

// A batchCodec converts between records and pieces with a Signal, and passes the pieces that are not
// delivered to the Signal's counters or to Config.Isolate. It is immutable.
type batchCodec struct {
	signal  Signal
	isolate func(queue.Record) error // see Config.Isolate
	log     *slog.Logger
}

// joinBatch returns b as records.
func (c *batchCodec) joinBatch(b batch) []queue.Record {
	if b.records != nil || len(b.pieces) == 0 {
		return b.records
	}
	return []queue.Record{c.signal.Join(b.pieces)}
}

// cutBatch returns b in pieces. Unreadable records are dropped.
func (c *batchCodec) cutBatch(b batch) []Piece {
	if b.records == nil {
		return b.pieces
	}

	p, err := c.signal.Cut(b.records)
	if err != nil {
		c.log.Error("discard unreadable records of the queue", "err", err)
		c.signal.Dropped(b.records, UnreadableReason)
	}

	for i := range p {
		p[i].index = i
	}
	return p
}

// reduceBatch returns the part of b that is in rest, which has some of its series.
func (c *batchCodec) reduceBatch(b batch, rest []queue.Record) batch {
	if b.records != nil {
		return batch{records: rest}
	}

	remains := seriesOf(c.cutBatch(batch{records: rest}))
	p, _ := partition(b.pieces, func(q Piece) bool { return remains[q.Series] })
	return batch{pieces: p}
}

// dropPieces counts p as dropped.
func (c *batchCodec) dropPieces(p []Piece, reason string) {
	if len(p) > 0 {
		c.signal.Dropped([]queue.Record{c.signal.Join(p)}, reason)
	}
}

// dropExpired returns b without the items that are older than maxAge; see Settings.MaxAge.
func (c *batchCodec) dropExpired(b batch, maxAge time.Duration) batch {
	if maxAge <= 0 {
		return b
	}

	cutoff := time.Now().Add(-maxAge).UnixMilli()
	hasExpired := func(r queue.Record) bool { return r.MinTime < cutoff }
	if b.records != nil && !slices.ContainsFunc(b.records, hasExpired) {
		return b
	}

	hasCurrent := func(r queue.Record) bool { return r.MaxTime >= cutoff }
	if b.records != nil && !slices.ContainsFunc(b.records, hasCurrent) {
		c.signal.Dropped(b.records, TooOldReason)
		return batch{}
	}

	old, young := splitAt(c.cutBatch(b), cutoff-1)
	c.dropPieces(old, TooOldReason)
	return batch{pieces: young}
}

// isolatePiece passes a piece to Config.Isolate and reports whether that has stored it.
func (c *batchCodec) isolatePiece(p Piece) bool {
	return c.isolate != nil && c.isolate(c.signal.Join([]Piece{p})) == nil
}
