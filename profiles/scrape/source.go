package scrape

import (
	"sync/atomic"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/profiles/scrape/pprofdelta"
	"github.com/divvy-collector/divvy/telemetry/duplicates"
)

// A profileSource holds the state of one profile type of one target. It is guarded by the pool's
// mu.
type profileSource struct {
	fingerprints atomic.Pointer[[]duplicates.Fingerprint] // of the last profile

	req     *profileRequest
	busy    bool // a request is in flight, or its delta is being processed
	next    *job // waits until busy is false; may be nil
	pending int  // profiles that were fetched but not yet accepted by the sink

	// For cumulative profiles only:
	custody       handover.Custody[deltaState]
	baselineReady chan struct{} // closed when the wait for the previous owner ends; nil: not waiting

	last Profile // status of the last profile
}

// A deltaState is the input for the next delta of a series: the baseline of the previous profile,
// and a comment about any gap before it.
type deltaState struct {
	base       pprofdelta.Baseline // nil: there is none
	gapComment string
}

// endWait wakes the job that is waiting for the previous owner.
func (s *profileSource) endWait() {
	if s.baselineReady != nil {
		close(s.baselineReady)
		s.baselineReady = nil
	}
}
