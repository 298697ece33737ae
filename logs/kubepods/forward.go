package kubepods

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/logs"
)

// batchWait is the delay between batches, unless the buffer is half full.
const batchWait = 20 * time.Millisecond

// forwardBatches sends buffered lines to the sink until ctx is done and the buffer is empty.
func (s *Source) forwardBatches(ctx context.Context) {
	var b batch
	var entries []logs.Entry
	for s.buffer.nextBatch(ctx, &b) {
		entries = b.appendEntries(entries[:0])
		if s.forwarder.Forward(ctx, entries) != nil {
			return
		}

		for _, l := range b.markAccepted() {
			s.savePosition(l)
		}
		clear(entries) // do not keep unused streams alive

		select {
		case <-time.After(batchWait):
		case <-s.buffer.halfFull:
		case <-ctx.Done():
		}
	}
}

// appendEntries appends the lines of b to list.
func (b *batch) appendEntries(list []logs.Entry) []logs.Entry {
	begin := 0
	for _, x := range b.lines {
		list = append(list, logs.Entry{
			Stream: x.log.target.Load().Stream,
			Time:   x.Time,
			Line:   b.text[begin:x.end:x.end],
			Origin: x.log.origin,
			At:     x.number,
		})
		begin = x.end
	}
	return list
}

// markAccepted records that the sink has accepted the lines of b, and returns their logs.
func (b *batch) markAccepted() (list []*containerLog) {
	for begin := 0; begin < len(b.lines); {
		end := begin + 1
		for end < len(b.lines) && b.lines[end].log == b.lines[begin].log {
			end++
		}

		b.lines[begin].log.markAccepted(b.lines[begin:end])
		list = append(list, b.lines[begin].log)
		begin = end
	}
	return list
}
