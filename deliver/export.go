package deliver

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/queue"
)

const (
	// suspendGrace is the age at which Suspend cancels a request. A cancelled request may
	// arrive twice.
	suspendGrace = 3 * time.Second

	// exportBytes is the payload size at which Export ends a batch.
	exportBytes = 8 << 20
)

// A senderControl has the requests of other goroutines to the senders.
type senderControl struct {
	retries     *cell.Cell[struct{}] // set by RetryNow
	suspensions chan suspension
	interrupts  chan struct{}
	finished    chan struct{} // closed when the senders have ended for good
}

func (c *senderControl) init() {
	*c = senderControl{cell.New(struct{}{}), make(chan suspension), make(chan struct{}, 1), make(chan struct{})}
}

// Suspend stops the delivery of the queue until resume is called. It returns when no request is
// in progress. Run must have been started, and only one suspension may exist at a time.
func (e *Endpoint) Suspend() (resume func()) {
	s := suspension{stopped: make(chan struct{}), resumed: make(chan struct{})}
	select {
	case e.control.suspensions <- s:
		<-s.stopped
	case <-e.control.finished:
	}
	return func() { close(s.resumed) }
}

// A suspension is a request to Run to stop the senders for a while.
type suspension struct{ stopped, resumed chan struct{} }

// Interrupt cancels the requests in progress and sends their records again at once.
func (e *Endpoint) Interrupt() { notify(e.control.interrupts) }

// runSenders runs dispatch until ctx is done, and restarts it after Interrupt and Suspend.
func (e *Endpoint) runSenders(ctx context.Context) {
	defer close(e.control.finished)
	for ctx.Err() == nil {
		sending, cancel := context.WithCancel(ctx)
		done := make(chan struct{})
		supervise.NewGroup(ctx).Go(func() {
			defer close(done)
			e.dispatch(sending)
		})
		var s suspension
		select {
		case s = <-e.control.suspensions:
			e.gate.closeAndWait(suspendGrace)
		case <-e.control.interrupts:
		case <-ctx.Done():
		}
		cancel()
		<-done
		if s.stopped != nil {
			close(s.stopped)
			select {
			case <-s.resumed:
			case <-ctx.Done():
			}
			e.gate.update(func() { e.gate.closed = false })
		}
		if list := e.pending.list(); len(list) > 0 {
			e.resentBelow = max(e.resentBelow, list[len(list)-1].Seq+1)
		}
	}
}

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
		x.removeWaiting(all)
		x.queue.Load().Ack(listSettledRecords(all, nil)...)
	}
}
