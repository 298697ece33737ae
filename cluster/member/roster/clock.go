package roster

import (
	"cmp"
	"slices"
	"time"
)

// skewMaxAge is the age at which a less precise measurement may replace a skew.
const skewMaxAge = 30 * time.Second

// A clockOffset is the measured difference between a peer's clock and the local one.
type clockOffset struct {
	skew       time.Duration // its clock minus the local clock
	rtt        time.Duration // of the request that measured skew
	measuredAt time.Time     // zero: skew is unknown
	stepper    stepper
}

// A stepper is the clock whose step has caused a skew. It decides which of two nodes is wrong.
type stepper uint8

const (
	noStepper stepper = iota
	localStepper
	peerStepper
)

// recordSkew records the peer's clock in a response, and reports whether that clock has stepped.
func (o *clockOffset) recordSkew(now, clock time.Time, rtt, limit time.Duration) (hasStepped bool) {
	// The peer has read its clock at some time during the request. Assuming the middle, the error is at most
	// half the round trip.
	skew := clock.Sub(now.Add(-rtt / 2))
	isFirst := o.measuredAt.IsZero()

	// The errors of the two measurements cannot explain a larger difference.
	hasStepped = !isFirst && (skew-o.skew).Abs() > (rtt+o.rtt)/2+limit/2

	// A shorter round trip has a smaller error, but clocks drift, so the best measurement must expire.
	isBetter := rtt <= o.rtt || now.Sub(o.measuredAt) > skewMaxAge
	if isFirst || hasStepped || isBetter {
		o.skew = skew
		o.rtt = rtt
		o.measuredAt = now
	}

	switch {
	case o.skew.Abs() <= limit/2:
		o.stepper = noStepper
	case hasStepped:
		o.stepper = peerStepper
	}
	return hasStepped
}

// RecordClockStep records that the local wall clock has stepped, or that the machine has slept. The
// node measures the clocks of its peers again, and does not join until it has.
func (r *Roster) RecordClockStep(now time.Time) {
	for _, p := range r.table.peers {
		p.clockOffset = clockOffset{stepper: localStepper}
	}

	r.lifecycle.steppedAt = now

	// Only a response measures a clock. Pulses on lifelines have no round trip.
	r.syncWithSomePeers(now)
}

// Skew returns the offset of the median clock of all nodes, including this one, from the local
// clock. It is positive if the peers are ahead.
func (r *Roster) Skew(now time.Time) time.Duration {
	return r.table.peers.medianSkew(now, (*peerState).estimateSkew)
}

// Skews returns each peer's clock minus the local clock, by name, where it has been measured.
func (r *Roster) Skews(now time.Time) map[string]time.Duration {
	skews := map[string]time.Duration{}
	for _, p := range r.table.peers {
		if !p.measuredAt.IsZero() && !p.hasDeparted(now) {
			skews[p.Name] = p.estimateSkew()
		}
	}
	return skews
}

// maxPreciseRTT is the longest round trip whose error is below the 100 ms at which users are warned.
const maxPreciseRTT = 200 * time.Millisecond

// estimateSkew returns the skew to report. A node that waits for CPU time responds late, which must not look
// like a wrong clock.
func (o *clockOffset) estimateSkew() time.Duration {
	if o.rtt > maxPreciseRTT {
		return o.minSkew(0)
	}
	return o.skew
}

// minSkew returns the least skew from a reference that the measurement allows, however asymmetric its round
// trip was.
func (o *clockOffset) minSkew(reference time.Duration) time.Duration {
	skew := o.skew - reference
	if skew < 0 {
		return min(skew+o.rtt/2, 0)
	}
	return max(skew-o.rtt/2, 0)
}

// isSkewed reports whether the local clock is too far off to serve, and peers with a better one can do the
// work.
func (ps peerList) isSkewed(now time.Time, limit time.Duration) bool {
	isFar := func(p *peerState) bool { return p.skew.Abs() > limit }
	if !slices.ContainsFunc(ps, isFar) { // avoids the median in most ticks
		return false
	}

	median := ps.medianSkew(now, func(p *peerState) time.Duration { return p.minSkew(0) })
	return median.Abs() > limit && ps.canServeAt(now, median, limit)
}

// canServeAt reports whether at least half of the nodes have about the given skew, and one of them takes
// part. If the clocks are scattered, a few nodes would otherwise get the work of all.
func (ps peerList) canServeAt(now time.Time, skew, limit time.Duration) bool {
	nodes := 1 // this one
	agreeing := 0
	hasParticipant := false
	for _, p := range ps.listAlive(now) {
		if p.measuredAt.IsZero() {
			continue
		}

		nodes++
		if p.minSkew(skew).Abs() <= limit {
			agreeing++
			hasParticipant = hasParticipant || (!p.From.IsZero() && p.Until.IsZero())
		}
	}
	return 2*agreeing >= nodes && hasParticipant
}

// medianSkew returns the median of the skews of all nodes. Of two middle clocks it takes the earlier,
// so that both nodes choose the same, unless that one has stepped.
func (ps peerList) medianSkew(now time.Time, skewOf func(*peerState) time.Duration) time.Duration {
	list := []clockOffset{{}} // this node
	for _, p := range ps {
		if !p.measuredAt.IsZero() && !p.hasDeparted(now) {
			list = append(list, clockOffset{skew: skewOf(p), stepper: p.stepper})
		}
	}
	slices.SortFunc(list, func(a, b clockOffset) int { return cmp.Compare(a.skew, b.skew) })

	earlier := list[(len(list)-1)/2]
	later := list[len(list)/2]
	isLocalStepper := earlier.skew == 0 && later.stepper == localStepper
	if earlier.stepper == peerStepper || isLocalStepper {
		return later.skew
	}
	return earlier.skew
}
