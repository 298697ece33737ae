package shard

import (
	"slices"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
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

	spare [][]byte // the buffers of segments that were applied in the last write, or delivered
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
		q.Seal()
	}
}

// AddFloat is like Add for a float.
func (q *Queue) AddFloat(series wire.Series, t int64, v float64) {
	q.open.AddFloat(series, t, v)
	if q.open.Len() >= segmentBytes {
		q.Seal()
	}
}

// Seal moves the added samples to Segments.
func (q *Queue) Seal() {
	switch {
	case q.open.Len() >= bufferBytes/2:
		segment := q.open.Seal(q.takeBuffer())
		segment.IsReusable = cap(segment.Data) == bufferBytes
		q.Segments = append(q.Segments, segment)
	case q.open.Len() > 0:
		// A small segment is copied, so that it does not occupy a whole buffer while it waits.
		q.Segments = append(q.Segments, q.open.SealCopy())
	}
}

func (q *Queue) takeBuffer() []byte {
	last := len(q.spare) - 1
	if last < 0 {
		return make([]byte, 0, bufferBytes)
	}

	buf := q.spare[last]
	q.spare = slices.Delete(q.spare, last, last+1)
	return buf
}

// Recycle takes back the data of a reusable segment that has been delivered.
func (q *Queue) Recycle(data []byte) {
	const maxSpare = 8 // the buffers of a backlog are not needed again
	if len(q.spare) < maxSpare {
		q.spare = append(q.spare, data)
	}
}

// Describe adds the descriptor of a group.
func (q *Queue) Describe(id wire.GroupID, text string) {
	if q.Descriptors == nil {
		q.Descriptors = map[wire.GroupID]QueuedDescriptor{}
	}
	q.Descriptors[id] = QueuedDescriptor{Text: text}
}

// Size returns the bytes of Segments.
func (q *Queue) Size() (bytes int) {
	for _, s := range q.Segments {
		bytes += len(s.Data)
	}
	return bytes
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
