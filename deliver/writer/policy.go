package writer

import (
	"math"
	"time"

	"github.com/divvy-collector/divvy/deliver"
)

// This file decides whether a failure belongs to a tenant or to an item. Otherwise it belongs to the
// endpoint, and the request is retried in place. The rules are the same for all signals.

const (
	// failureGrace lets a retry end a passing failure. With the 5 s for which samples wait for a full
	// request, it stays below the ten seconds by which a failure may delay other data. So does hangGrace,
	// which is longer because its request is cancelled.
	failureGrace = 2 * time.Second
	hangGrace    = 3 * time.Second

	// hangFactor is the multiple of the usual latency from which a request hangs.
	hangFactor = 4

	// trialQueues limits the tenants that move although all may fail for one reason, such as an outage or
	// a wrong password. It exceeds the default number of senders, so hanging tenants cannot keep them all.
	trialQueues = 100

	// slowQueues leaves half of these to tenants that fail.
	slowQueues = trialQueues / 2

	// A tenant is slow if its requests are full and overdue. Below minSlowLatency, more concurrent
	// requests would not help.
	maxOverdue     = 3 * time.Second
	minSlowLatency = 5 * time.Millisecond

	// anyQueue is the limit for a tenant whose own fault is proven.
	anyQueue = math.MaxInt32
)

// tenantFacts describe a request of a tenant that shares its queue.
type tenantFacts struct {
	response *deliver.Answer // nil: the request is in progress
	failing  time.Duration   // since its first attempt
	latency  time.Duration   // of this attempt
	overdue  time.Duration   // since it was due, if it is at least half full

	usualLatency   time.Duration // of the latest accepted request
	othersAccepted bool          // a request that began after the first attempt was accepted
	blocksOthers   bool          // it keeps other tenants, here or on a peer, from being sent
	lacksMemory    bool          // the reason is that waiting records fill the memory
	isIdempotent   bool          // the receiver stores repeated items once
}

// findQueueLimit is the tenant policy. The tenant moves to a queue of its own if fewer than that many
// tenants have one.
func (f tenantFacts) findQueueLimit() int32 {
	a := f.response
	switch {
	case a == nil:
		return f.findLimitInFlight()
	case isTenantRejection(*a) && (f.othersAccepted || f.lacksMemory):
		return anyQueue
	case isTenantRejection(*a):
		return trialQueues
	case a.Outcome == deliver.Taken, a.Outcome == deliver.Stored:
		return f.findLimitForSpeed()
	case a.Blame == deliver.TooOld && f.overdue > maxOverdue:
		return anyQueue // only there can it skip its expired records
	case !isRetried(*a) || f.failing < failureGrace:
		return 0
	case f.othersAccepted:
		return anyQueue
	case f.blocksOthers:
		return trialQueues
	}
	return 0
}

// findLimitInFlight is findQueueLimit before the response. A move cancels the request, which may then
// arrive twice, so it must be necessary.
func (f tenantFacts) findLimitInFlight() int32 {
	isHanging := f.latency >= max(hangGrace, hangFactor*f.usualLatency)
	switch {
	case !isHanging || !f.blocksOthers:
		return 0
	case f.othersAccepted:
		return anyQueue
	case f.isIdempotent:
		return trialQueues
	}
	return 0
}

// findLimitForSpeed is findQueueLimit for an accepted request. Only a queue with one tenant can catch up
// with concurrent requests.
func (f tenantFacts) findLimitForSpeed() int32 {
	if f.overdue > maxOverdue && f.latency >= minSlowLatency {
		return slowQueues
	}
	return 0
}

// isTenantRejection reports whether a response denies or throttles the tenant of the request.
func isTenantRejection(a deliver.Answer) bool {
	asksToWait := a.Throttled || a.RetryAfter > 0
	return a.Outcome == deliver.Barred || (asksToWait && a.Limited == 0)
}

// isRetried reports whether a request stays in its queue after the response a.
func isRetried(a deliver.Answer) bool {
	isUnexplained := a.Outcome == deliver.Refused && a.Blame == deliver.Unnamed
	return a.Outcome == deliver.Failed || a.Outcome == deliver.Barred || isUnexplained
}

const (
	// A single item above largeItem that is throttled throttledRetries times may exceed the receiver's
	// burst size, and would never be accepted. Default burst sizes are some megabytes.
	largeItem        = 64 << 10
	throttledRetries = 5

	// These limit the requests that are quarantined in a row, because the receiver may be down instead. A
	// strict receiver may reject those that later ones have overtaken.
	maxTrials       = 32
	maxStrictTrials = 3

	// shortRetries is half the delay that a failure may cause.
	shortRetries = 5 * time.Second

	// outageGrace applies beyond these limits. For a strict receiver it doubles with each trial, up to
	// about its window of an hour.
	outageGrace  = time.Minute
	maxDoublings = 6
)

// itemFacts describe a failed request with one record.
type itemFacts struct {
	response deliver.Answer
	items    uint32
	retries  int
	failing  time.Duration // since its first attempt

	isSearched    bool // package deliver finds the failing items of this signal
	isStrict      bool // see order.Policy
	hasOldLogin   bool // see Protocol.MaxDeniedAge
	blocksOthers  bool // further records wait
	endsSoon      bool // its attempts are limited, and end within shortRetries
	isReceiverUp  bool // it has accepted a later or an empty request
	isKnownToFail bool // it fails quarantined requests, and has recently accepted others
	trials        int  // requests that were quarantined since it last accepted one
}

// mayBeAtFault reports whether only a trial can show that the request is the cause of its failure.
func (f itemFacts) mayBeAtFault() bool {
	a := f.response
	dependsOnContent := a.Broken || a.Tries > 0

	// Only the quarantine ends the retries of a request that has no limit on them.
	needsTrial := f.blocksOthers || (a.Tries == 0 && f.failing >= outageGrace)
	return dependsOnContent && needsTrial && !f.isSearched && !f.endsSoon
}

// shouldQuarantine is the item policy.
func (f itemFacts) shouldQuarantine() bool {
	a := f.response
	switch {
	case a.Outcome == deliver.Barred:
		return f.hasOldLogin
	case a.Limited != 0 && !f.isSearched:
		return !f.isStrict
	case a.Throttled:
		mayExceedBurst := f.items == 1 && a.Size > largeItem
		return mayExceedBurst && f.retries >= throttledRetries
	case !f.mayBeAtFault():
		return false
	case f.isKnownToFail:
		return true
	case !f.isStrict && f.isReceiverUp && f.trials < maxTrials:
		return f.failing >= failureGrace
	case !f.isStrict:
		return f.failing >= outageGrace
	case f.isReceiverUp && f.trials < maxStrictTrials:
		return f.failing >= failureGrace && f.retries > 0
	}
	return f.failing >= outageGrace<<min(f.trials, maxDoublings)
}
