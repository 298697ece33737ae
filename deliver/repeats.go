package deliver

import (
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// repeatTimeout is how long a series waits for evidence, which the search of its next request gives.
	repeatTimeout = backlogSearchTime

	// maxRepeats pieces take about 30 MiB. Further ones count as lost.
	maxRepeats = 100_000
)

// A repeatSet delays the counting of repeated pieces that the receiver has rejected as out of order. If
// several requests are repeated, it accepts only the newest sample that it has of each series. That shows
// that no other writer is ahead, and so that it had the earlier ones. It is safe for concurrent use.
type repeatSet struct {
	codec *batchCodec

	mu     sync.Mutex
	series map[uint64]repeatedSeries
	pieces int
}

type repeatedSeries struct {
	pieces []Piece
	code   string    // of the rejection
	since  time.Time // of the latest rejection
}

// add takes over the counting of p.
func (s *repeatSet) add(p []Piece, code string) {
	if !s.tryStore(p, code) {
		s.codec.dropPieces(p, code)
	}
}

func (s *repeatSet) tryStore(p []Piece, code string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.pieces+len(p) > maxRepeats {
		return false
	}
	if s.series == nil {
		s.series = map[uint64]repeatedSeries{}
	}

	for _, q := range p {
		s.series[q.Series] = repeatedSeries{pieces: append(s.series[q.Series].pieces, q), code: code, since: time.Now()}
	}
	s.pieces += len(p)
	return true
}

// recordAccepted counts the pieces of the series of an accepted batch. They were lost unless that batch
// is a repetition too.
func (s *repeatSet) recordAccepted(b batch, isRepeated bool) {
	if s.isEmpty() {
		return
	}

	for series := range seriesOf(s.codec.cutBatch(b)) {
		r := s.remove(series)
		if isRepeated {
			r.code = KnownReason
		}
		s.codec.dropPieces(r.pieces, r.code)
	}
}

// expire counts the pieces that have waited for at least age as lost.
func (s *repeatSet) expire(age time.Duration) {
	s.mu.Lock()
	isYoung := func(series uint64) bool { return time.Since(s.series[series].since) < age }
	expired := slices.DeleteFunc(slices.Collect(maps.Keys(s.series)), isYoung)
	s.mu.Unlock()

	for _, series := range expired {
		r := s.remove(series)
		s.codec.dropPieces(r.pieces, r.code)
	}
}

func (s *repeatSet) isEmpty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pieces == 0
}

func (s *repeatSet) remove(series uint64) repeatedSeries {
	s.mu.Lock()
	defer s.mu.Unlock()

	r := s.series[series]
	delete(s.series, series)
	s.pieces -= len(r.pieces)
	if s.pieces == 0 {
		s.series = nil // a map does not shrink
	}
	return r
}
