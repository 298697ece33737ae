package push

import (
	"slices"
	"sync"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// streamSums add up the lines of one batch.
type streamSums struct {
	list  []streamSum
	index map[*logs.Stream]int
}

type streamSum struct {
	stream       *logs.Stream
	lines, bytes int
}

var streamSumsPool = sync.Pool{New: func() any { return &streamSums{index: map[*logs.Stream]int{}} }}

// countTraffic counts lines by stream. The streams of a batch may alternate.
func (w *Writer) countTraffic(list []logs.Entry) {
	sums := streamSumsPool.Get().(*streamSums)
	at := 0
	for i := range list {
		e := &list[i]
		if i == 0 || e.Stream != list[i-1].Stream {
			var known bool
			at, known = sums.index[e.Stream]
			if !known {
				at = len(sums.list)
				sums.list = append(sums.list, streamSum{stream: e.Stream})
				sums.index[e.Stream] = at
			}
		}
		sums.list[at].lines++
		sums.list[at].bytes += len(e.Line) + int(e.Meta.ByteSize())
	}

	for _, s := range sums.list {
		w.traffic.Add(s.stream.Labels, s.lines, s.bytes)
	}

	clear(sums.index)
	sums.list = slices.Delete(sums.list, 0, len(sums.list))
	streamSumsPool.Put(sums)
}

// AddVolume adds the lines of the last hour to b.
func (w *Writer) AddVolume(b *volume.Builder) { b.AddTraffic(volume.Lines, w.traffic) }
