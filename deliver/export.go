package deliver

import (
	"time"

	"github.com/divvy-collector/divvy/queue"
)

// exportBytes is the payload size at which Export ends a batch.
const exportBytes = 8 << 20

// Export passes the undelivered records to store, oldest first and in batches, and acknowledges
// each batch for which store returns nil. It returns when the queue is empty or store fails.
// Delivery must be suspended.
//
// Records with the same write time are in one batch if possible, because the write time is all
// that orders the exported records and the remaining ones.
func (e *Endpoint) Export(store func([]queue.Record) error) error {
	list := e.pending.list()
	for {
		n, size := 0, 0
		for ; ; n++ {
			if n == len(list) {
				next, ok := e.tryRead()
				if !ok {
					break
				}
				list = append(list, next)
			}
			if size >= exportBytes && (list[n].written != list[n-1].written || size >= 4*exportBytes) {
				break
			}
			size += len(list[n].Payload)
		}
		if n == 0 {
			return nil
		}
		recs := toRecords(list[:n])
		for i := range recs {
			recs[i].Written = list[i].written
		}
		if err := store(recs); err != nil {
			return err
		}
		e.ackRecords(list[:n], true)
		list = list[n:]
	}
}

// tryRead returns the next readable record of the queue, if there is one.
func (e *Endpoint) tryRead() (queuedRecord, bool) {
	for {
		entry, ok := e.queue.TryNext()
		if !ok {
			return queuedRecord{}, false
		}
		if p, ok := e.admitRecord(entry); ok {
			return p, true
		}
	}
}

// ExportApart is like Export for the side queue. It stops the side queue permanently, so it is for
// the shutdown only. The records get the given write time.
func (e *Endpoint) ExportApart(written time.Time, store func([]queue.Record) error) error {
	e.side.stop()
	<-e.side.done
	x := &e.side
	for {
		x.fillBuffer()
		var all []Piece
		for _, p := range x.buffer.series {
			all = append(all, p...)
		}
		if len(all) == 0 {
			return nil
		}
		recs := x.joinBySeries(all, func(uint64) uint16 { return 0 })
		for i := range recs {
			recs[i].Written = written.UnixMilli()
		}
		if err := store(recs); err != nil {
			return err
		}
		x.buffer = pieceBuffer{}
		x.removeWaiting(all, time.Now())
		x.queue.Load().Ack(listSettledRecords(all, nil)...)
	}
}
