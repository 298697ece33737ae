package writer

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// The quarantine has records that may lose their order: single items that make the receiver fail, and
// the records of failing tenants without a queue. A record that fails again moves to its end.
const (
	// quarantineLabel names it like the queue of a tenant. It is part of the stored format.
	quarantineLabel = "*retry*"

	// QuarantineRetention is the age at which an item that still makes the receiver fail is dropped. It
	// leaves a working day for repairing the receiver.
	QuarantineRetention = 24 * time.Hour

	// A round through the queue takes this fraction of its records' age, as an exponential backoff would,
	// within these bounds.
	roundsPerAge       = 2
	minRound, maxRound = 2 * time.Second, time.Minute

	// quarantineLanes retry 4,000 records in one round at a receiver that takes 500 ms.
	quarantineLanes = 32

	// rotationSpeed, in bytes per second, keeps a large quarantine from occupying the disk.
	rotationSpeed = 8 << 20

	// minTenantPause saves a request for each record of a failing tenant in one round.
	minTenantPause = 5 * time.Second
)

// quarantineState holds the recent failures of quarantined records. It is safe for concurrent use.
type quarantineState struct {
	failedAt syncs.AtomicTime // when an item last failed again
	appended atomic.Uint32    // records

	mu          sync.Mutex
	pausedUntil map[string]time.Time // by tenant
	lastError   string               // of any record
	since, last time.Time            // of the errors
}

// hasFailingItems reports whether an item has failed again within the last two rounds. An item is tried once
// in a round, so with a single round the result could lapse between two attempts.
func (q *quarantineState) hasFailingItems() bool { return time.Since(q.failedAt.Load()) < 2*maxRound }

// pauseTenant records a failure of a tenant, and delays its next request.
func (q *quarantineState) pauseTenant(tenant string, a deliver.Answer) {
	q.mu.Lock()
	defer q.mu.Unlock()

	now := time.Now()
	if now.Sub(q.last) >= 2*maxRound {
		q.since = now
	}
	q.last = now
	q.lastError = a.Text

	q.pausedUntil[tenant] = now.Add(max(minTenantPause, a.RetryAfter))
}

func (q *quarantineState) isPaused(tenant string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return time.Now().Before(q.pausedUntil[tenant])
}

func (q *quarantineState) expire(now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	maps.DeleteFunc(q.pausedUntil, func(_ string, until time.Time) bool { return now.After(until) })
}

// findTenantError returns the latest error of a tenant, or "" if the last two rounds had none.
func (q *quarantineState) findTenantError() (text string, since time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if time.Since(q.last) >= 2*maxRound {
		return "", time.Time{}
	}
	return q.lastError, q.since
}

// appendToQuarantine writes records to the end of the quarantine.
func (qs *queueSet) appendToQuarantine(ctx context.Context, recs []queue.Record, try deliver.Try) error {
	r, err := qs.ensureSideQueue(quarantineLabel, anyQueue)
	if err != nil {
		return err
	}

	// The records need no order, so they lose their barriers and are spread evenly over the lanes.
	recs = slices.Clone(recs)
	for i := range recs {
		recs[i].Lane = uint16(qs.quarantine.appended.Add(1) % quarantineLanes)
		recs[i].Lanes = quarantineLanes
		recs[i].Barrier = 0
	}
	return r.adoptRecords(ctx, recs, deliver.Try{Written: try.Written}, nil)
}

// postQuarantined sends a record of the quarantine, and rotates it after a failure that may concern only
// this record.
func (qs *queueSet) postQuarantined(ctx context.Context, recs []queue.Record, try deliver.Try) deliver.Answer {
	tenant := qs.readTenant(recs[0])
	age := time.Since(time.UnixMilli(try.Written))

	a := deliver.Answer{Outcome: deliver.Barred}
	if !qs.quarantine.isPaused(tenant) {
		a = qs.protocol.Signal.Post(ctx, recs, try)
		if a.Outcome == deliver.Taken || isTenantRejection(a) { // any other failure may be that of the record
			qs.failures.record(a, time.Now())
		}

		isDivisible := recs[0].Items > 1
		mayExceedBurst := a.Throttled && a.Size > largeItem
		isHopeless := qs.isHopeless(a, recs[0].Items, age)
		switch {
		case a.Tries == 0 && isHopeless:
			return deliver.Answer{Outcome: deliver.Rejected, Code: deliver.TooOldReason, Text: a.Text, Failure: a.Failure}
		case qs.isOversize(recs, try, a), isHopeless:
			a.Outcome = deliver.Rejected
			return a
		case mayExceedBurst && isDivisible && a.Size > maxBurstSafe:
			return a // it is halved
		case a.Broken, a.Tries > 0:
			qs.quarantine.failedAt.Store(time.Now())
		case a.Limited != 0, mayExceedBurst, a.Outcome == deliver.TooLarge && !isDivisible:
		case !isRetried(a), a.Unheard:
			return a
		default:
			qs.quarantine.pauseTenant(tenant, a)
		}
	}

	// The delay precedes the append, so that a shutdown meanwhile does not leave the record in the queue
	// twice.
	if !backoff.Sleep(ctx, qs.computeRotationDelay(age, len(recs[0].Payload))) {
		return deliver.Answer{Outcome: deliver.Failed, Unheard: true}
	}
	if qs.appendToQuarantine(ctx, recs, try) != nil {
		return a
	}
	return deliver.Answer{Outcome: deliver.Kept}
}

// maxBurstSafe is a size of requests that the default burst sizes of Loki and Mimir allow.
const maxBurstSafe = 1 << 20

// isHopeless reports whether a quarantined record of that many items and that age is dropped after the
// response a.
func (qs *queueSet) isHopeless(a deliver.Answer, items uint32, age time.Duration) bool {
	if a.Tries > 0 {
		// Records do not store their attempts, so a limit on these becomes the time that they would take.
		return age >= qs.sumBackoffs(a.Tries)
	}

	// A rate limit only delays, except for an item that it can never admit.
	exceedsBurst := a.Throttled && a.Size > maxBurstSafe && items == 1
	isOfItem := isRetried(a) && (a.Broken || a.Outcome == deliver.Refused || exceedsBurst)

	// Age alone is no reason to drop a record, because all records fail during an outage.
	hasOldLogin := a.Outcome == deliver.Barred && qs.protocol.MaxDeniedAge > 0
	isReceiverUp := time.Since(qs.route.loadAccepted().start) <= age
	return age > QuarantineRetention && (hasOldLogin || (isOfItem && isReceiverUp))
}

// computeRotationDelay returns how long a record waits before it moves to the end of the quarantine: its
// share of a round, and the time for its bytes at rotationSpeed.
func (qs *queueSet) computeRotationDelay(age time.Duration, bytes int) time.Duration {
	records := int64(1)
	if r := qs.side.findTenantQueue(quarantineLabel); r != nil {
		records = max(1, r.Stats().Records)
	}

	round := min(max(age/roundsPerAge, minRound), maxRound)
	lanes := time.Duration(min(records, quarantineLanes))
	return lanes * (round/time.Duration(records) + time.Duration(bytes)*time.Second/rotationSpeed)
}

// sumBackoffs returns the time that some retries take.
func (qs *queueSet) sumBackoffs(retries int) time.Duration {
	s := qs.settings.Load().Delivery
	return backoff.Sum(s.MinBackoff, s.MaxBackoff, retries)
}
