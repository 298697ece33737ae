package receive

import (
	"sync/atomic"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Series is a series that a source keeps between requests. It stores its lane and its entry in
// the cache of handles, so that a Receiver does not hash its labels for each sample. It holds no
// handle, is valid for any Receiver, and is safe for concurrent use.
type Series struct {
	labels   telemetry.Labels
	metadata *telemetry.Metadata
	lane     int
	entry    atomic.Pointer[cacheEntry] // of the last lookup; it may have been evicted since
}

// NewSeries returns a Series for the labels of each point. All of them get the given metadata.
func NewSeries(points []Point, metadata *telemetry.Metadata) []Series {
	var buf []byte
	list := make([]Series, len(points))
	for i, p := range points {
		list[i].labels = p.Labels
		list[i].metadata = metadata
		list[i].lane = laneOf(p.Labels, &buf)
	}
	return list
}

// Labels returns the labels of s.
func (s *Series) Labels() telemetry.Labels { return s.labels }

// AddSample is like Add for a float sample without exemplars.
func (r *Request) AddSample(s *Series, start, t int64, v float64) {
	r.samples = append(r.samples, sample{t: t, start: start, v: v})

	r.series = append(r.series, series{})
	added := &r.series[len(r.series)-1]
	added.labels = s.labels
	added.md = s.metadata
	added.known = s
	added.samples = r.samples[len(r.samples)-1:]
}

// findLane returns the lane of s. buf is reused between calls.
func (s *series) findLane(buf *[]byte) int {
	if s.known != nil {
		return s.known.lane
	}
	return laneOf(s.labels, buf)
}

// findLocked returns the cached entry of a series, or nil. The caller must hold s.mu.
func (s *shard) findLocked(q handleQuery) *cacheEntry {
	if q.known == nil {
		return s.series[q.labels]
	}

	e := q.known.entry.Load()
	if e == nil || e.shard != s || !e.isCached {
		e = s.series[q.labels]
		q.known.entry.Store(e)
	}
	return e
}
