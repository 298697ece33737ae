package push

import (
	"github.com/divvy-collector/divvy/internal/volume"
	"github.com/divvy-collector/divvy/logs"
)

// countTraffic counts lines by stream. The streams of a batch may alternate, but are usually few.
func (w *Writer) countTraffic(list []logs.Entry) {
	type sum struct {
		stream       *logs.Stream
		lines, bytes int
	}
	sums := make([]sum, 0, 16)
	flush := func() {
		for _, s := range sums {
			w.traffic.Add(s.stream.Labels, s.lines, s.bytes)
		}
		sums = sums[:0]
	}
	for i := range list {
		e, at := &list[i], len(sums)-1
		for at >= 0 && sums[at].stream != e.Stream {
			at--
		}
		if at < 0 {
			if len(sums) == cap(sums) {
				flush()
			}
			at, sums = len(sums), append(sums, sum{stream: e.Stream})
		}
		sums[at].lines++
		sums[at].bytes += len(e.Line) + int(e.Meta.ByteSize())
	}
	flush()
}

// AddVolume adds the lines of the last hour to b.
func (w *Writer) AddVolume(b *volume.Builder) { b.AddTraffic(volume.Lines, w.traffic) }
