package writer

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/deliver/order"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// A stamper sets the write times of new records, and places barriers after each change of
// ownership. It is safe for concurrent use.
type stamper struct {
	cluster  *Cluster // may be nil
	settings *atomic.Pointer[Settings]

	mu          sync.Mutex
	barriers    order.Barriers
	overlaps    overlapLog
	viewChanged <-chan struct{} // nil: barriers has seen no view
}

func (s *stamper) placesBarriers() bool {
	return s.cluster != nil && s.cluster.View != nil && s.settings.Load().Order.Strict
}

// stampRecords sets the write time of records, and the barrier of the first one.
func (s *stamper) stampRecords(recs []queue.Record) {
	now := time.Now().Truncate(time.Millisecond)
	for i := range recs {
		recs[i].Written = now.UnixMilli()
		recs[i].Barrier = 0
	}
	if !s.placesBarriers() {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	// The coordinator may not have seen a new View yet, and the first record after a change
	// needs its barrier.
	s.followViewLocked(now)
	for i := range recs {
		s.barriers.RecordWrite(time.UnixMilli(recs[i].MinTime), now)
	}

	barrier := s.barriers.Next(now)
	if !barrier.IsZero() {
		recs[0].Barrier = barrier.UnixMilli()
	}
}

// repeatBarrier places the latest barrier again, because its record was not stored.
func (s *stamper) repeatBarrier() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.barriers.Repeat()
}

// followView passes the view to the barriers. The result is closed when the view changes, or is nil.
func (s *stamper) followView() <-chan struct{} {
	if !s.placesBarriers() {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.followViewLocked(time.Now().Truncate(time.Millisecond))
	return s.viewChanged
}

// followViewLocked is like followView. The caller holds s.mu.
func (s *stamper) followViewLocked(now time.Time) {
	if s.cluster.MinInterval != nil {
		s.barriers.MinInterval = s.cluster.MinInterval()
	}

	if view, changed := s.cluster.View.Get(); changed != s.viewChanged {
		s.viewChanged = changed
		s.barriers.SetView(view, now)
		s.overlaps.setView(view, s.cluster.Self, now)
	}
	s.barriers.Confirm(now)
}

// isOrdered reports whether the peers' new records will wait for the records of r up to a write time.
func (s *stamper) isOrdered(written time.Time, r *queueRunner) bool {
	if written.IsZero() || !s.placesBarriers() {
		return false
	}
	head := r.Head()

	s.mu.Lock()
	defer s.mu.Unlock()
	return s.barriers.IsOrdered(written, head, time.Now())
}

// isSettled reports whether no change of ownership concerns a record with the given write time.
func (s *stamper) isSettled(written time.Time) bool {
	if !s.placesBarriers() {
		return true
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now().Truncate(time.Millisecond)
	s.followViewLocked(now)
	return s.barriers.IsSettled(written, now)
}

// findChange returns the result of order.Barriers.FindChange for the present view.
func (s *stamper) findChange(head time.Time) (change time.Time, isUnmoved bool) {
	if !s.placesBarriers() {
		return time.Time{}, false
	}
	s.followView()

	s.mu.Lock()
	defer s.mu.Unlock()
	return s.barriers.FindChange(head, time.Now())
}
