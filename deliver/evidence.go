package deliver

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
)

// A server error, or a rejection without a reason, may come from an outage or from single items. Only
// the second calls for a search. The evidence for it is that the receiver accepts other data of the same
// tenant while it keeps failing the batch: a request of another lane, or a probe with one piece.

// evidence holds the facts about one tenant. It is safe for concurrent use.
type evidence struct {
	accepted syncs.AtomicTime // start of the latest accepted request
	found    syncs.AtomicTime // when a failure was last traced to items
}

// maxEvidence is twice the default limit on tenants. The evidence of further ones is found again.
const maxEvidence = 10_000

// loadEvidence returns the evidence of a tenant, which outlives a dispatcher. Only the goroutine that
// reads the queue may call it.
func (s *batchSender) loadEvidence(tenant string) *evidence {
	facts, ok := s.evidence.Get(tenant)
	if !ok {
		s.evidence.Expire()
		facts = &evidence{}
		s.evidence.Put(tenant, facts, 0)
	}
	return facts
}

// evidenceTTL is the time for which further failures need no evidence of their own. It covers the
// batches of one large scrape, which would otherwise wait one after the other.
const evidenceTTL = 10 * time.Second

// isAmbiguous reports whether a may be caused by single items or by the receiver.
func (a Answer) isAmbiguous() bool {
	asksToWait := a.Throttled || a.RetryAfter > 0
	return !a.Unheard && !asksToWait && a.Outcome != TooLarge
}

// isFromReceiver reports whether the receiver itself has failed or rejected a request. Other responses
// come from gateways, and depend on the content only if it crashes a backend or trips a firewall.
func (a Answer) isFromReceiver() bool { return a.Broken || a.Outcome == Refused }

// isPersistent reports whether the response a has recurred too often to be chance. A search adds load
// to a receiver that fails at random, but must begin early enough to end within ten seconds.
func (s *responseStreak) isPersistent(a Answer) bool {
	elapsed := time.Since(s.since)
	switch {
	case a.Outcome == Refused:
		return true
	case a.Broken:
		return s.responses >= 3 && elapsed >= time.Second
	}

	// A gateway's error rarely depends on the content, so it must last longer.
	return s.responses >= 5 && elapsed >= 5*time.Second
}

func (d *delivery) maySearch() bool {
	return !d.cfg.NoSearch && d.result.isAmbiguous() && !time.Now().Before(d.job.searchAfter)
}

// mayFindEvidence reports whether findEvidence has something new to work with.
func (d *delivery) mayFindEvidence() bool {
	if !d.maySearch() || !d.result.isFromReceiver() {
		return false
	}

	hasWitness := d.job.evidence.accepted.Load().After(d.streak.since)
	return hasWitness || (d.streak.probeRounds > 0 && d.job.ahead.hasProbe(d.mayOvertake()))
}

// findEvidence reports whether the latest response is caused by pieces of the batch. It must directly
// follow that response: a probe after the end of an outage would be accepted too.
func (d *delivery) findEvidence(ctx context.Context) (found bool, err error) {
	a, facts := d.result.Answer, d.job.evidence
	switch {
	case !d.maySearch():
		return false, nil
	case a.isFromReceiver() && time.Since(facts.found.Load()) < evidenceTTL:
		return true, nil
	case !d.streak.isPersistent(a):
		return false, nil
	}

	if a.isFromReceiver() {
		d.job.ahead.readAhead() // the reader gets the time of the first probes
	}

	// The cheapest evidence comes first: the success of another lane costs no request. A probe from a later
	// record comes last, because it is sent ahead of its turn.
	found = facts.accepted.Load().After(d.streak.since)
	if !found {
		found, err = d.probeBatch(ctx)
	}
	if !found && err == nil && a.isFromReceiver() {
		found, err = d.probeAhead(ctx)
	}

	if found {
		facts.found.Store(time.Now())
	}
	return found, err
}

const (
	// batchProbes is the number of probes in a round. It is small, because in an outage all are wasted.
	batchProbes = 2

	// maxProbeDistance is the most responses between two rounds: three minutes with the backoff of samples.
	maxProbeDistance = 36
)

// probeBatch sends the oldest pieces of some series alone. Each round takes other series, and follows
// after twice as many responses.
func (d *delivery) probeBatch(ctx context.Context) (found bool, err error) {
	s := &d.streak
	if s.responses < s.nextRound {
		return false, nil
	}
	s.nextRound = s.responses + min(s.responses, maxProbeDistance)
	s.probeRounds++

	p := d.codec.cutBatch(d.result.batch)

	// A probe with the only piece would just repeat the failed request.
	if len(p) < 2 {
		return false, nil
	}

	candidates, later := splitOldest(p)
	if len(candidates) == 1 && d.cfg.Isolate != nil {
		candidates = append(candidates, later[0]) // the first item may be the failing one
	}

	for _, probe := range sampleSeries(candidates, batchProbes, uint64(s.probeRounds)) {
		isSettled, found, err := d.sendProbe(ctx, probe)
		if isSettled {
			p = withoutPiece(p, probe)
			d.result.batch = batch{pieces: p}
		}
		if found || err != nil {
			return found, err
		}
	}
	return false, nil
}

// probeAhead sends a piece of a later record, because all pieces of the batch may be failing ones.
func (d *delivery) probeAhead(ctx context.Context) (found bool, err error) {
	// The other parts of a window get the time of one round to provide evidence.
	if d.job.onStuck != nil && d.streak.probeRounds > 1 {
		d.job.onStuck()
	}

	d.job.ahead.useProbe(d.mayOvertake(), func(probe Piece) (isSettled bool) {
		isSettled, found, err = d.sendProbe(ctx, probe)
		return isSettled
	})
	return found, err
}

// mayOvertake reports whether a probe may be a later piece of a series in the batch. If such a probe is
// accepted after a rejection, the earlier pieces are dropped anyway.
func (d *delivery) mayOvertake() bool { return d.cfg.Isolate != nil || d.result.Outcome == Refused }

// sendProbe sends one piece once. found is true if the receiver has judged it by its content.
func (d *delivery) sendProbe(ctx context.Context, probe Piece) (isSettled, found bool, err error) {
	r, err := d.client.postGated(ctx, batch{pieces: []Piece{probe}}, d.job, d.job.newTry(0))
	if err != nil {
		return false, false, err
	}

	if r.isAccepted() {
		d.result.working = map[uint64]bool{probe.Series: true}
	}
	return r.isSettled(), r.isAccepted() || r.Blame != Unnamed, nil
}
