package shard

import (
	"slices"

	"github.com/divvy-collector/divvy/internal/metrics/aggregate/wire"
)

const (
	// bufferBytes is the memory of a full segment. It is small, because a write encodes the samples
	// after its cut again if their segment has earlier ones.
	bufferBytes = 4 << 10

	// segmentBytes is the size at which a segment is full. It leaves room for one sample of a float.
	segmentBytes = bufferBytes - 40
)

// A Queue holds the samples of a shard that are not applied yet, and the descriptors that travel
// with them. The zero value is empty.
type Queue struct {
	open wire.Encoder

	Segments    []wire.Segment
	Descriptors map[wire.GroupID]QueuedDescriptor

	spare [][]byte // the buffers of the segments that the last write has read
}

// A QueuedDescriptor waits for the first sample of its group to be applied.
type QueuedDescriptor struct {
	Text    string
	expires int64 // 0: no write has seen it
}

// Add appends a sample.
func (q *Queue) Add(s *wire.Sample) {
	q.open.Add(s)
	if q.open.Len() >= segmentBytes {
		q.sealFull()
	}
}

// AddFloat is like Add for a float.
func (q *Queue) AddFloat(series wire.Series, t int64, v float64) {
	q.open.AddFloat(series, t, v)
	if q.open.Len() >= segmentBytes {
		q.sealFull()
	}
}

// sealFull is like Seal, and reuses a buffer.
func (q *Queue) sealFull() {
	var buf []byte
	if last := len(q.spare) - 1; last >= 0 {
		buf = q.spare[last]
		q.spare = slices.Delete(q.spare, last, last+1)
	} else {
		buf = make([]byte, 0, bufferBytes)
	}

	segment := q.open.Seal(buf)
	segment.IsReusable = true
	q.Segments = append(q.Segments, segment)
}

// Seal moves the added samples to Segments.
func (q *Queue) Seal() {
	if q.open.Len() > 0 {
		q.Segments = append(q.Segments, q.open.Seal(nil))
	}
}

// Describe adds the descriptor of a group.
func (q *Queue) Describe(id wire.GroupID, text string) {
	if q.Descriptors == nil {
		q.Descriptors = map[wire.GroupID]QueuedDescriptor{}
	}
	q.Descriptors[id] = QueuedDescriptor{Text: text}
}

// Clear empties the queue, and returns the number of samples that it had.
func (q *Queue) Clear() (samples int) {
	q.Seal()
	for _, s := range q.Segments {
		samples += s.Count
	}

	*q = Queue{}
	return samples
}

// pruneDescriptors removes the descriptors of the groups of s, and of groups that never appear.
func (q *Queue) pruneDescriptors(s *Shard, now int64) {
	for id, d := range q.Descriptors {
		_, isUsed := s.groupIndex[id]
		switch {
		case isUsed, d.expires != 0 && d.expires <= now:
			delete(q.Descriptors, id)
		case d.expires == 0:
			d.expires = now + Lookback
			q.Descriptors[id] = d
		}
	}

	if len(q.Descriptors) == 0 {
		q.Descriptors = nil
	}
}
