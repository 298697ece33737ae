package order

import "time"

// A queue that holds back its peers because of its own trouble yields: it hands its backlog to one of them.
const (
	// yieldAfter leaves time for the early repeat of a hanging request before, and for the handover
	// afterwards, within the ten seconds by which one node may delay others.
	yieldAfter = 6 * time.Second

	// The distance between these latencies keeps backlogs in place if the receiver is slow for all.
	quickLatency = time.Second
	slowLatency  = 2 * time.Second

	// maxHelperLag excludes peers that have a backlog of their own, as after an outage.
	maxHelperLag = 15 * time.Second

	// YieldPause is the time after which the peer announces even the newest records that it has received.
	// Until then, later records could overtake them.
	YieldPause = behindAfter + time.Second
)

// A Response describes the latest response to the data of a queue. The zero value stands for none.
type Response struct {
	Start     time.Time // of its request
	Latency   time.Duration
	IsFailure bool
	IsDenied  bool // the receiver denies the only tenant of the queue, so a retry will not help
}

// toQuick returns Message.Quick.
func (r Response) toQuick() time.Time {
	if r.IsFailure || r.Latency >= quickLatency {
		return time.Time{}
	}
	return latest(r.Start, time.UnixMilli(1))
}

// planYield returns Plan.Yield.
func (t *Tracker) planYield(l Local, now time.Time) (helpers []string) {
	isStuck := now.Sub(t.advanced) >= yieldAfter
	isBehind := (l.Latest.Latency >= slowLatency || l.Latest.IsDenied) && now.Sub(l.Head) >= yieldAfter-slowLatency
	if l.Head.IsZero() || l.HeldBack || l.IsOverloaded || !(isStuck || isBehind) {
		return nil
	}

	for name, p := range t.peers {
		isCurrent := p.Head.IsZero() || p.Sent.Sub(p.Head) < maxHelperLag
		isWaiting := p.isWaitingFor(t.self) && now.Sub(p.lastSeen) < 3*reminderInterval

		// A peer may have sent nothing since the trouble began. It then gets a recent backlog as a trial, but
		// only once, because the receiver may be failing for all.
		isTrial := !p.Quick.IsZero() && !l.HasGuests && now.Sub(l.Head) < maxHelperLag
		if isWaiting && isCurrent && (isTrial || p.Quick.After(l.Head)) {
			helpers = append(helpers, name)
		}
	}
	return t.RankSuccessors(helpers)
}
