package deliver

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/deliver/queue"
)

// After a long outage the start of a backlog is older than the receiver accepts, and more of it expires
// with every second. The dispatcher then finds the receiver's limit with single pieces, and discards the
// older records without sending them:
//
//	oldest                                                 newest
//	├──────✗─────────✗──────✗───✗─✓──✓──────────────────────┤     ✗ too old, ✓ accepted
//	       1         2      3   5 6  4
//
// An accepted probe overtakes the earlier samples of its own series, which are lost. Waiting loses the
// samples of all series, so the steps are larger the slower the receiver is.
const (
	// stepPerLatency makes a step cost one series as much as its request costs a small node.
	stepPerLatency = 10_000

	// stepsPerAge keeps the probes within the oldest quarter of the receiver's window.
	stepsPerAge = 4

	// marginRequests is the data that is discarded beyond the known limit, in the time of that many requests.
	// The limit is known to within two, and moves on during the next two.
	marginRequests = 4

	// maxDoublings only prevents an overflow.
	maxDoublings = 10

	// maxSkipBytes bounds the records that are in memory between two probes.
	maxSkipBytes = 16 << 20

	// skipPause follows a skip that has found nothing: some series have old timestamps of their own.
	skipPause = 10 * time.Second

	// maxScrapeDelay is the time by which a sample without such a timestamp precedes its record. It is
	// the default scrape timeout with the batching of a sender.
	maxScrapeDelay = 15 * time.Second
)

// isTimely reports whether an item with the time t was current when it was written to the queue.
func isTimely(t, written int64) bool {
	delay := time.Duration(written-t) * time.Millisecond
	return delay > -time.Second && delay < maxScrapeDelay
}

// isLate reports whether a request at p has waited in the queue.
func (p position) isLate(latency time.Duration) bool {
	return p.written != 0 && time.Since(time.UnixMilli(p.written)) > behindAge+2*latency
}

// skipState is the result of the latest skip.
type skipState struct {
	endedAt time.Time
	streak  int // consecutive skips that have discarded records
}

// trySkip implements job.trySkip. Each tenant has a limit of its own, so a queue of several is not skipped;
// the Router moves its large tenants to queues that are.
func (d *dispatcher) trySkip(p position) bool {
	isPaused := d.skips.streak == 0 && time.Since(d.skips.endedAt) < skipPause
	if isPaused || !p.isLate(d.client.latency()) || d.client.hasManyTenants.Load() {
		return false
	}

	d.requestRestart(startSkip)
	return true
}

// An ageLimit holds the known bounds of the age that the receiver accepts.
type ageLimit struct {
	tooOld   time.Duration // 0: unknown
	accepted time.Duration // 0: unknown
}

// findNextAge returns the age of the next probe.
func (l ageLimit) findNextAge(latency time.Duration) time.Duration {
	switch {
	case l.tooOld == 0:
		return math.MaxInt64
	case l.accepted == 0:
		return l.tooOld - min(l.tooOld/stepsPerAge, stepPerLatency*latency)
	}
	return (l.tooOld + l.accepted) / 2
}

// findMargin returns the data that is discarded beyond the limit, given the latencies of a probe and of a
// full request. It doubles with each of the preceding skips, whose margins were too small. The second
// latency does not, since a receiver that a catch-up has slowed down already explains that.
func (l ageLimit) findMargin(probe, request time.Duration, streak int) time.Duration {
	measured := marginRequests * (probe + request) / 2
	doubled := marginRequests * probe << min(streak, maxDoublings)
	return min(max(measured, doubled), l.tooOld/stepsPerAge)
}

// skipExpired discards the records that are too old for the receiver.
func (d *dispatcher) skipExpired(ctx context.Context) {
	first, ok := d.peekRecord()
	if !ok {
		return
	}

	latency := d.client.latency()
	proof := &targetProof{dispatcher: d, first: first, expiring: map[uint64]bool{}}
	limit, cause := d.findAgeLimit(ctx, proof, latency)
	if limit.tooOld == 0 || time.Since(d.skips.endedAt) > skipPause {
		d.skips.streak = 0
	}
	d.skips.endedAt = time.Now()
	if limit.tooOld == 0 {
		return
	}

	margin := limit.findMargin(d.client.latency(), latency, d.skips.streak)
	d.readUpTo(limit.tooOld - margin)
	end := time.Now().Add(margin - limit.tooOld).UnixMilli()
	if cause.Conflict {
		oldest, _ := proof.findWitnesses(end)
		proof.areExpiring(ctx, oldest)
	}

	if proof.isMixed {
		d.skips.streak = 0 // the next skip would end at the same target
	} else {
		d.discardUpTo(end, first.tenant, cause)
		d.skips.streak++
	}

	d.cfg.Log.Warn("discarded "+d.cfg.Items+" that have become too old for the receiver",
		"older_than", limit.tooOld.Round(time.Second), "reason", cause.Text)
}

// findAgeLimit probes the records, and discards those that are proven too old. cause is the
// last such response.
func (d *dispatcher) findAgeLimit(ctx context.Context, proof *targetProof, latency time.Duration) (limit ageLimit, cause Answer) {
	first := proof.first

	// A single series may be too old for a reason of its own, so the first probe has several.
	for witnesses := fewWitnesses; ; witnesses = 1 {
		rec, isOldest := d.findRecordOfAge(limit.findNextAge(latency), first.tenant)
		if rec == nil {
			return limit, cause
		}

		age := rec.findAge() // before the request, for both bounds
		gap := limit.tooOld - limit.accepted
		a := cause
		if !a.Conflict {
			a = d.probeAge(ctx, *rec, first.position, witnesses)
		}
		if a.Blame == TooOld && a.Conflict {
			a = proof.probeAll(ctx, *rec, a)
		}

		switch {
		case a.Blame == TooOld:
			limit.tooOld = age
			cause = a
			d.discardUpTo(rec.findTime(), first.tenant, a)
		case isOldest || a.isFailure():
			return limit, cause
		default:
			limit.accepted = age
		}

		// A further probe would take longer than the data that it could save.
		isPrecise := limit.tooOld-limit.accepted <= 2*d.client.latency()

		// The limit moves during the search, which would otherwise follow it for ever.
		isStuck := limit.accepted > 0 && limit.tooOld-limit.accepted >= gap
		if isPrecise || isStuck {
			return limit, cause
		}
	}
}

// findTime returns the time of the newest item of r, in Unix ms.
func (r queuedRecord) findTime() int64 { return min(r.MaxTime, r.written) }

func (r queuedRecord) findAge() time.Duration { return time.Since(time.UnixMilli(r.findTime())) }

// readUpTo extends replay to a timely record that is younger than age, within maxSkipBytes.
func (d *dispatcher) readUpTo(age time.Duration) {
	isYounger := func(rec queuedRecord) bool { return rec.canProbe() && rec.findAge() < age }

	isDone := slices.ContainsFunc(d.replay, isYounger)
	for bytes := sumPayloads(toRecords(d.replay)); !isDone && bytes < maxSkipBytes; {
		rec, ok := d.backlog.tryRead()
		if !ok {
			return
		}

		d.replay = append(d.replay, rec)
		bytes += len(rec.Payload) + recordOverhead
		isDone = isYounger(rec)
	}
}

func (r queuedRecord) canProbe() bool { return r.Items > 0 && isTimely(r.MaxTime, r.written) }

// findRecordOfAge returns the last record of a tenant that has at least the given age, or else its
// first record. The result is nil if there is none.
func (d *dispatcher) findRecordOfAge(age time.Duration, tenant string) (found *queuedRecord, isOldest bool) {
	d.readUpTo(age)

	for _, rec := range d.replay {
		isCandidate := rec.tenant == tenant && rec.canProbe()
		if isCandidate && (found == nil || rec.findAge() >= age) {
			isOldest = found == nil
			found = &rec
		}
	}
	return found, isOldest
}

// probeAge sends some of the newest pieces of rec alone. It returns "too old" if all get that response.
func (d *dispatcher) probeAge(ctx context.Context, rec queuedRecord, at position, witnesses int) Answer {
	p, _ := d.codec.signal.Cut([]queue.Record{rec.Record}) // its own delivery reports the error
	p = slices.DeleteFunc(p, func(q Piece) bool { return q.Time < rec.MaxTime })

	probes := sampleSeries(p, witnesses, rec.Seq)
	if len(probes) == 0 {
		return Answer{Outcome: Failed}
	}
	return d.sendWitnesses(ctx, probes, at)
}

// sendWitnesses sends each piece alone. It returns "too old" if all get that response.
func (d *dispatcher) sendWitnesses(ctx context.Context, probes []Piece, at position) Answer {
	j := job{position: at, since: time.Now(), evidence: &evidence{}}
	responses := make([]Answer, len(probes))
	runConcurrently(len(probes), func(i int) {
		r, err := d.client.postUnrouted(ctx, batch{pieces: probes[i : i+1]}, j)
		if err != nil {
			r.Answer = Answer{Outcome: Failed}
		}
		if r.Outcome == Taken {
			d.sender.suspects.addProbe(probes[i], time.Now())
		}
		responses[i] = r.Answer
	})

	other := slices.IndexFunc(responses, func(a Answer) bool { return a.Blame != TooOld })
	return responses[max(0, other)]
}

// discardUpTo drops the records of a tenant in replay up to a time.
func (d *dispatcher) discardUpTo(end int64, tenant string, cause Answer) {
	var expired []queuedRecord
	expired, d.replay = partition(d.replay, func(rec queuedRecord) bool {
		return rec.tenant == tenant && rec.findTime() <= end
	})

	d.codec.signal.Dropped(toRecords(expired), cause.Code)
	d.client.health.recordRejectedItems(cause)
	d.backlog.ackRecords(expired, false)
}
