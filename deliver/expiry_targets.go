package deliver

import (
	"context"
	"maps"
	"slices"

	"github.com/divvy-collector/divvy/deliver/queue"
)

// A receiver with an out-of-order window calls a sample too old if its series has much newer ones, as when
// its target has moved. Such a response has Answer.Conflict, and says nothing about other targets.

// A targetProof examines whether all targets in the backlog of a tenant are too old.
type targetProof struct {
	*dispatcher
	first    queuedRecord
	expiring map[uint64]bool // by group: whether its oldest record was too old
	isMixed  bool            // one was not
}

// findWitnesses returns a piece of each target from its first and from its last record up to a time.
func (t *targetProof) findWitnesses(end int64) (oldest, newest map[uint64]Piece) {
	oldest, newest = map[uint64]Piece{}, map[uint64]Piece{}
	for _, rec := range t.replay {
		if rec.tenant != t.first.tenant || rec.Items == 0 || rec.findTime() > end {
			continue
		}

		p, _ := t.codec.signal.Cut([]queue.Record{rec.Record}) // its own delivery reports the error
		for _, q := range p {
			if _, isKnown := oldest[q.Group]; !isKnown && isTimely(q.Time, rec.written) {
				oldest[q.Group] = q
			}
			if q.Time > newest[q.Group].Time {
				newest[q.Group] = q
			}
		}
	}
	return oldest, newest
}

// areExpiring reports whether the oldest pieces are too old. These overtake nothing if they are accepted.
func (t *targetProof) areExpiring(ctx context.Context, oldest map[uint64]Piece) bool {
	maps.DeleteFunc(oldest, func(group uint64, _ Piece) bool { return t.expiring[group] })
	if len(oldest) > 0 && (t.isMixed || !t.areTooOld(ctx, oldest)) {
		t.isMixed = true
		return false
	}

	for group := range oldest {
		t.expiring[group] = true
	}
	return true
}

// areTooOld sends witnesses until one is not too old. An accepted one costs the earlier samples of its
// series, so the rounds begin small.
func (t *targetProof) areTooOld(ctx context.Context, witnesses map[uint64]Piece) bool {
	rest := sampleSeries(slices.Collect(maps.Values(witnesses)), len(witnesses), 0)
	for n := fewWitnesses; len(rest) > 0; n *= fanOut {
		n = min(n, len(rest))
		if t.sendWitnesses(ctx, rest[:n], t.first.position).Blame != TooOld {
			return false
		}
		rest = rest[n:]
	}
	return true
}

// probeAll is like probeAge for all targets up to rec. cause is an earlier "too old".
func (t *targetProof) probeAll(ctx context.Context, rec queuedRecord, cause Answer) Answer {
	oldest, newest := t.findWitnesses(rec.findTime())
	if t.areExpiring(ctx, oldest) && t.areTooOld(ctx, newest) {
		return cause
	}
	return Answer{Outcome: Taken}
}
