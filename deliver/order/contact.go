package order

import (
	"slices"
	"time"
)

// Contact holds the times of the latest requests to the receiver, by result.
type Contact struct {
	Accepted time.Time // data was accepted or permanently rejected
	Failed   time.Time // data was not accepted
	Answered bool      // that failure was a response

	ProbeOK       time.Time // an empty request has reached the receiver
	ProbeFailed   time.Time // start of a probe that did not reach it
	ProbeFailures int       // consecutive

	// An internal error or a rate limit counts as ProbeOK, because some receivers respond that way
	// to every empty request. It indicates a fault of this node only if a peer's probes are
	// accepted.
	ProbeRejected   time.Time // the start of such a probe
	ProbeRejections int       // consecutive
}

// A ProbeResult is the outcome of an empty request.
type ProbeResult uint8

// The results of probes.
const (
	ProbeUnknown  ProbeResult = iota // the probe has not reached the receiver, or is too old
	ProbeAccepted                    // or rejected for its content
	ProbeRejected                    // with an internal error or a rate limit
)

// RecordProbe records the result of a probe that ran from start until now.
func (c *Contact) RecordProbe(result ProbeResult, start, now time.Time) {
	switch result {
	case ProbeUnknown:
		// The start counts, because a probe that times out may end after the receiver has recovered.
		c.ProbeFailed = start
		c.ProbeFailures++
		c.ProbeRejections = 0
	case ProbeAccepted:
		c.ProbeOK = now
		c.ProbeFailures = 0
		c.ProbeRejections = 0
	case ProbeRejected:
		c.ProbeOK = now
		c.ProbeFailures = 0
		c.ProbeRejected = start
		c.ProbeRejections++
	}
}

// RecordAccepted records that the receiver has accepted or permanently rejected data.
func (c *Contact) RecordAccepted(now time.Time) {
	c.Accepted = now
	c.ProbeFailures = 0
}

// findProbeResult returns the result of the latest probe, if that is recent.
func (c Contact) findProbeResult(now time.Time) ProbeResult {
	switch {
	case c.ProbeFailures > 0 || now.Sub(c.ProbeOK) >= 3*probeInterval: // a result outlasts one missed probe
		return ProbeUnknown
	case c.ProbeRejections > 0:
		return ProbeRejected
	}
	return ProbeAccepted
}

// hasFailedAfter reports whether probes keep failing, and did so after the given time.
func (c Contact) hasFailedAfter(t time.Time) bool {
	// A single failure may be one lost request, which is no reason to move a backlog.
	rejected := c.ProbeRejections >= 2 && c.ProbeRejected.After(latest(t, c.Accepted))
	failed := c.ProbeFailures >= 2 && c.ProbeFailed.After(t)
	return rejected || failed
}

// lastSuccess returns the time of the latest contact if that was successful, or else the zero time.
func (c Contact) lastSuccess() time.Time {
	if reached := latest(c.Accepted, c.ProbeOK); reached.After(c.lastFailure()) {
		return reached
	}
	return time.Time{}
}

func (c Contact) lastFailure() time.Time { return latest(c.Failed, c.ProbeFailed) }

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
