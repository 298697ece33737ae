package deliver

import "github.com/divvy-collector/divvy/deliver/queue"

// keepRemainders reduces the pending records of the unfinished windows to their undelivered items,
// so that the next dispatcher or a peer sends no item twice. The dispatcher must have returned.
func (d *dispatcher) keepRemainders() {
	for _, f := range d.flights {
		select {
		case <-f.acked:
		default:
			d.windows.remove()
			d.keepRemaindersOf(f.window)
		}
	}
}

func (d *dispatcher) keepRemaindersOf(w *window) {
	undelivered := map[uint64][]queue.Record{} // by sequence number
	for _, p := range w.parts {
		for _, piece := range p.records {
			undelivered[piece.Seq] = append(undelivered[piece.Seq], piece.Record)
		}
	}

	var delivered []queuedRecord
	for _, rec := range w.records {
		pieces := undelivered[rec.Seq]
		wasSplit := rec.Payload == nil

		if len(pieces) == 0 {
			delivered = append(delivered, rec)
		} else if wasSplit {
			d.keepRemainder(rec, pieces)
		}
	}
	d.backlog.ackRecords(delivered, false)
}

// keepRemainder replaces a pending record with some or all of its pieces.
func (d *dispatcher) keepRemainder(rec queuedRecord, pieces []queue.Record) {
	items := d.codec.cutBatch(batch{records: pieces})
	if len(items) == 0 {
		d.backlog.ackRecords([]queuedRecord{rec}, false)
		return
	}

	signal := d.codec.signal
	rest, _ := rec.withContent(signal.Join(items), signal.Open) // a Signal can open what it has joined
	d.backlog.pending.replace(rest)
}
