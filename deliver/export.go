package deliver

import (
	"github.com/divvy-collector/divvy/deliver/queue"
)

// exportBytes is the payload size at which Export ends a batch. A batch is in memory as a whole, and
// each one costs its store a sync.
const exportBytes = 8 << 20

// Export passes the undelivered records to store, oldest first and in batches, and acknowledges
// each batch for which store returns nil. It returns when the queue is empty or store fails.
// Delivery must be suspended.
//
// Records with the same write time are in one batch if possible, because the write time is all
// that orders the exported records and the remaining ones.
func (e *Endpoint) Export(store func([]queue.Record) error) error {
	// The records that were read and not delivered are the oldest, so they go first.
	list := e.backlog.pending.list()
	for {
		var n int
		list, n = e.backlog.readExportBatch(list)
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

		e.backlog.ackRecords(list[:n], true)
		list = list[n:]
	}
}

// readExportBatch appends records of the queue to list as far as the next batch needs them. That
// batch is the first n records of the result.
func (b *backlog) readExportBatch(list []queuedRecord) (_ []queuedRecord, n int) {
	for size := 0; ; n++ {
		if n == len(list) {
			next, ok := b.tryRead()
			if !ok {
				return list, n
			}
			list = append(list, next)
		}

		mayEnd := size >= exportBytes && list[n].written != list[n-1].written

		// The second limit keeps many records with one write time within the size that a peer accepts.
		if mayEnd || size >= 4*exportBytes {
			return list, n
		}
		size += len(list[n].Payload)
	}
}
