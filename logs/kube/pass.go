package kube

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/logs"
)

// gather is how long lines wait for more after a batch, unless there are many.
const gather = 20 * time.Millisecond

// pass appends the lines on the shelf until ctx is done and there are none.
func (s *Source) pass(ctx context.Context) {
	var b batch
	var entries []logs.Entry
	for s.shelf.take(ctx, &b) {
		entries = b.entries(entries[:0])
		if s.forwarder.Forward(ctx, entries) != nil {
			return
		}
		for _, l := range b.took() {
			s.save(l)
		}
		clear(entries) // streams that are used no more
		select {
		case <-time.After(gather):
		case <-s.shelf.much:
		case <-ctx.Done():
		}
	}
}

// entries appends the lines of b to list.
func (b *batch) entries(list []logs.Entry) []logs.Entry {
	begin := 0
	for _, x := range b.lines {
		list = append(list, logs.Entry{
			Stream: x.log.target.Load().Stream, Time: x.Time, Line: b.text[begin:x.end:x.end],
			Origin: x.log.origin, At: x.number,
		})
		begin = x.end
	}
	return list
}

// took tells the logs of b that the sink has taken their lines, and returns them.
func (b *batch) took() (list []*log) {
	for begin := 0; begin < len(b.lines); {
		end := begin + 1
		for end < len(b.lines) && b.lines[end].log == b.lines[begin].log {
			end++
		}
		b.lines[begin].log.took(b.lines[begin:end])
		list = append(list, b.lines[begin].log)
		begin = end
	}
	return list
}
