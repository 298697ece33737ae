package deliver

import (
	"log/slog"
	"sync"
	"time"
)

// manyRejected is the number of series from which a second search would cost too many requests,
// so that they are diverted at their first rejection.
const manyRejected = 10

// A rejectionHandler drops the pieces that a search has found, and records the rejection in the state
// of their series, in the endpoint's health and in the log. The senders and the side queue share it.
type rejectionHandler struct {
	codec      *batchCodec
	health     *health
	tracker    *seriesTracker
	conflicts  *conflictSet
	sideBudget *budget
	logger     *rejectionLogger
}

// dropRejected drops the pieces that were rejected in a search, and records a rejection for their
// series. Series with accepted or unsettled pieces are exempt.
func (h *rejectionHandler) dropRejected(s *search) {
	if len(s.alreadyStored) > 0 {
		h.codec.dropPieces(s.alreadyStored, KnownReason)
	}
	if len(s.rejected) == 0 {
		return
	}

	names := h.dropAndTrack(s)
	if s.hasRejectedMany() {
		h.sideBudget.keepOnly(maxProbes) // the search has just examined them; a few show whether they recover
	}

	// A conflict is no fault of a receiver that accepts other requests.
	last := s.rejected[len(s.rejected)-1].response
	isOnlyConflict := last.Conflict && h.health.hasAcceptedRecently()
	if s.numAccepted == 0 && !isOnlyConflict {
		h.health.recordRejection(last)
	}

	switch {
	case len(names) > 0:
		h.logger.logSeries(names, last.Text)
	case last.Outcome == Rejected:
		h.logger.logRequest(last.Text)
	}
}

// dropAndTrack drops s.rejected and updates the state of each series once. It returns the names of
// the series whose rejection is new.
func (h *rejectionHandler) dropAndTrack(s *search) (names []string) {
	exempt := seriesOf(append(s.accepted, s.unsettled, s.failing)...)
	recorded := map[uint64]bool{}
	for _, r := range s.rejected {
		h.codec.dropPieces(r.pieces, r.response.Code)

		for _, p := range r.pieces {
			if r.response.Outcome != Refused || recorded[p.Series] || exempt[p.Series] {
				continue
			}
			recorded[p.Series] = true

			// The series of a group in conflict are never diverted; see conflicts_send.go.
			until, known := h.conflicts.findEnd(p.Group)
			if known && p.Time <= until && r.response.Conflict {
				continue
			}

			isNew := h.tracker.recordRejection(p.Series, r.response, s, time.Now())
			if isNew {
				names = append(names, h.codec.signal.Name(p))
			}
		}
	}
	return names
}

// hasRejectedMany reports whether s has found manyRejected series with a fault of their own.
func (s *search) hasRejectedMany() bool { return s.certain && s.badSeries >= manyRejected }

// A rejectionLogger logs the names of rejected series, each once and at a limited rate.
type rejectionLogger struct {
	log   *slog.Logger
	items string // see Config.Items

	mu              sync.Mutex
	names           []string // not yet logged
	more            int      // series that did not fit into names
	seriesLoggedAt  time.Time
	requestLoggedAt time.Time // when logRequest last logged
}

const maxNames = 20 // per log line

// logSeries logs rejected series, or saves their names for the next line.
func (l *rejectionLogger) logSeries(names []string, reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, name := range names {
		if len(l.names) < maxNames {
			l.names = append(l.names, name)
		} else {
			l.more++
		}
	}

	if now := time.Now(); now.Sub(l.seriesLoggedAt) >= quietPeriod {
		l.log.Warn("the receiver rejects "+l.items+"; they are discarded",
			"reason", reason, "series", l.names, "more_series", l.more)
		l.names = nil
		l.more = 0
		l.seriesLoggedAt = now
	}
}

// logRequest logs that whole requests are rejected, at most once a minute.
func (l *rejectionLogger) logRequest(reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if now := time.Now(); now.Sub(l.requestLoggedAt) >= time.Minute {
		l.log.Warn("the receiver rejects whole requests; their "+l.items+" are discarded", "reason", reason)
		l.requestLoggedAt = now
	}
}
