package writer

import (
	"context"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/deliver/order"
)

// probeTimeout is short, so that relaying starts soon. A receiver that works may take longer.
const probeTimeout = 4 * time.Second

// A route tracks how an endpoint reaches its receiver: directly or through a peer. It is safe for
// concurrent use.
type route struct {
	relayWanted  chan struct{} // signals that there are successors
	faultChanged chan struct{} // signals a change of fault

	mu              sync.Mutex
	contact         order.Contact
	accepted        acceptedRequest
	fault           account.Fault // of the latest response
	workedAt        time.Time     // when the receiver last accepted a request with the current settings
	configuredAt    time.Time     // when they were set
	repeatDebt      int           // see repeatCost
	sideFailed      time.Time     // start of the latest failed request of a side queue
	probing         bool
	quietUntil      time.Time // the end of the latest Retry-After, which also applies to probes
	probeError      string    // of the latest failed probe
	probeTimedOut   bool      // that probe was ended by probeTimeout
	probeFailsSince time.Time
	successors      []string // peers to relay through; none: send directly
	via             string   // the peer that is in use; empty: none
	relaying        bool
}

// An acceptedRequest is the latest request with data that the receiver has accepted.
type acceptedRequest struct {
	start   time.Time
	latency time.Duration
}

// recordResult records the response to a request with data that began at start.
func (r *route) recordResult(a deliver.Answer, start time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.recordFaultLocked(a)

	isAccepted := a.Outcome == deliver.Taken || a.Outcome == deliver.Stored
	if isAccepted && !start.Before(r.configuredAt) {
		r.workedAt = start
	}
	if isAccepted && !start.Before(r.accepted.start) {
		r.accepted = acceptedRequest{start: start, latency: time.Since(start)}
		r.repeatDebt = max(r.repeatDebt-1, 0)
	}

	switch a.Outcome {
	case deliver.Kept:
	case deliver.Failed, deliver.Barred:
		r.contact.Failed = time.Now()
		r.contact.Answered = !a.Unheard
		r.quietUntil = time.Now().Add(a.RetryAfter)
	default:
		r.contact.RecordAccepted(time.Now())
		r.quietUntil = time.Time{}
	}
}

// recordFaultLocked records what a response shows about the settings. The caller must hold mu.
func (r *route) recordFaultLocked(a deliver.Answer) {
	hasWorked := !r.contact.Accepted.IsZero() || !r.contact.ProbeOK.IsZero()
	if fault := account.FindFault(a, hasWorked); fault != r.fault {
		r.fault = fault
		syncs.Notify(r.faultChanged)
	}
}

func (r *route) loadFault() account.Fault {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.fault
}

// recordNewSettings forgets what the responses have shown about the previous settings.
func (r *route) recordNewSettings() {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.fault = account.NoFault
	r.workedAt = time.Time{}
	r.configuredAt = time.Now()
}

// describeSettings adds to o what the responses have shown about its settings.
func (r *route) describeSettings(o *account.Offer) {
	r.mu.Lock()
	defer r.mu.Unlock()

	o.Fault = r.fault
	o.WorkedAt = r.workedAt
	o.ConfiguredAt = r.configuredAt
}

func (r *route) loadAccepted() acceptedRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.accepted
}

func (r *route) recordSideFailure(start time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sideFailed = start
}

// isCutOff reports whether no request has succeeded since one of a side queue failed.
func (r *route) isCutOff() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sideFailed.After(r.contact.Accepted)
}

// acceptsProbeSince reports whether the receiver accepts empty requests, and has not failed one since t.
// It sends one unless it has a result from that period.
func (r *route) acceptsProbeSince(ctx context.Context, t time.Time, probe func(context.Context) deliver.Answer) bool {
	c, _ := r.loadContact()
	if c.ProbeOK.Before(t) && c.ProbeFailed.Before(t) {
		r.sendProbe(ctx, probe)
		c, _ = r.loadContact()
	}
	return !c.ProbeOK.Before(t) && c.ProbeFailed.Before(t) && c.ProbeRejected.Before(t)
}

// loadContact returns the latest contacts with the receiver, and whether the records are relayed.
func (r *route) loadContact() (contact order.Contact, relaying bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.contact, r.relaying
}

// sendProbe sends an empty request, unless one is in progress or the receiver has asked for a wait.
func (r *route) sendProbe(ctx context.Context, probe func(context.Context) deliver.Answer) {
	r.mu.Lock()
	maySend := !r.probing && !time.Now().Before(r.quietUntil)
	r.probing = r.probing || maySend
	r.mu.Unlock()
	if !maySend {
		return
	}

	start := time.Now()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	a := probe(ctx)

	r.mu.Lock()
	defer r.mu.Unlock()
	r.probing = false
	if a.RetryAfter > 0 {
		r.quietUntil = time.Now().Add(a.RetryAfter)
	}

	r.recordFaultLocked(a)
	result := classifyProbe(a)
	r.contact.RecordProbe(result, start, time.Now())
	if result == order.ProbeUnknown {
		r.probeError = a.Text
		r.probeTimedOut = time.Since(start) >= probeTimeout
		if r.contact.ProbeFailures == 1 {
			r.probeFailsSince = start
		}
	}
}

func classifyProbe(a deliver.Answer) order.ProbeResult {
	switch {
	case a.Outcome != deliver.Failed && a.Outcome != deliver.Barred:
		return order.ProbeAccepted
	case a.Throttled || a.Broken:
		return order.ProbeRejected
	}
	return order.ProbeUnknown
}

// setSuccessors replaces the peers to relay through, and wakes the relay if there are any.
func (r *route) setSuccessors(peers []string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.successors = peers
	if len(peers) > 0 {
		syncs.Notify(r.relayWanted)
	}
}

func (r *route) loadSuccessors() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.successors
}

// addStatus adds the relay to s, and the failure of probes if no request has failed: a queue that
// waits or hangs has no error of its own. A probe that has timed out is not a failure to deliver,
// because requests with data have more time. s.WaitsFor must be set.
func (r *route) addStatus(s *deliver.Status) {
	r.mu.Lock()
	defer r.mu.Unlock()

	s.Via = r.via

	// A single failure may be one lost request. The latest one counts until the next probe has had ample time
	// to start and fail.
	probesFail := r.contact.ProbeFailures >= 2 && time.Since(r.contact.ProbeFailed) < 4*probeTimeout
	if s.Err != "" || s.Backlog == 0 || !probesFail {
		return
	}

	switch {
	case !r.probeTimedOut, r.via != "":
		s.Err = r.probeError
		s.FailingSince = r.probeFailsSince
	case s.WaitsFor != "":
		s.Err = "no response to an empty request within " + probeTimeout.String()
	}
}

func (r *route) loadVia() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.via
}

func (r *route) setRelay(relaying bool, via string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.relaying = relaying
	r.via = via
}
