package scrape

import (
	"github.com/divvy-collector/divvy/fleet/handover"
	"github.com/divvy-collector/divvy/profiles/scrape/wire"
)

// A profileSource is one type of profile of one target, and what is remembered of it. It is
// guarded by the pool's mu.
type profileSource struct {
	req     *profileRequest
	busy    bool // the target is being asked, or a delta follows from its answer
	next    *job // waits until it is not; nil: none does
	pending int  // profiles that the target has given and the receivers have not taken yet

	// Of profiles that count from the start of their process:
	custody       handover.Custody[deltaState]
	baselineReady chan struct{} // closed when the former owner has said what there is; nil: nobody waits for that

	last Profile // how the last one went
}

// A deltaState is what makes the next delta of a series: the baseline of the
// profile before, and what the delta is to say of the time before that.
type deltaState struct {
	base       wire.Baseline // nil: there is none
	gapComment string
}

// endWait wakes the job that waits for the former owner.
func (s *profileSource) endWait() {
	if s.baselineReady != nil {
		close(s.baselineReady)
		s.baselineReady = nil
	}
}
