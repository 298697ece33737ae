package fleet

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
)

// takeoverTime is the time in which the clocks count the missed slots of a dead peer. It is also the time
// in which a peer that was only paused withdraws, after it has seemed to return.
const takeoverTime = time.Second

// A takeover has the slots that this node has counted as missed when peers were found dead.
type takeover struct {
	peers      []Peer
	at         time.Time // of the latest death
	before     int64     // the counter of missed slots before the first death
	missed     int64
	isCounted  bool      // missed is final
	returnedAt time.Time // zero unless all peers serve as before
}

// A takeoverTracker finds the missed slots that a peer has served after all, because it was only cut
// off. It belongs to one call of Run.
type takeoverTracker struct {
	peers   []Peer // at the last observation
	counter int64  // likewise
	pending []takeover
}

// observe returns the takeovers that have just proved needless. The counter of missed slots must be read
// before peers, so that it excludes later deaths.
func (t *takeoverTracker) observe(counter int64, peers []Peer, now time.Time) (refuted []takeover) {
	for _, p := range peers {
		if p.Down && isStillServing(p, t.peers) {
			t.addDeath(p, now)
		}
	}
	t.peers = slices.Clone(peers)
	t.counter = counter

	var pending []takeover
	for _, o := range t.pending {
		o.update(counter, peers, now)
		switch {
		case now.Sub(o.at) >= accounting.LossPeriod: // it is no longer reported
		case !o.returnedAt.IsZero() && now.Sub(o.returnedAt) >= takeoverTime:
			refuted = append(refuted, o)
		default:
			pending = append(pending, o)
		}
	}
	t.pending = pending
	return refuted
}

// addDeath adds p to the takeover that is being counted, or to a new one.
func (t *takeoverTracker) addDeath(p Peer, now time.Time) {
	if len(t.pending) == 0 || t.pending[len(t.pending)-1].isCounted {
		t.pending = append(t.pending, takeover{before: t.counter})
	}

	last := &t.pending[len(t.pending)-1]
	last.peers = append(last.peers, p)
	last.at = now
}

func (o *takeover) update(counter int64, peers []Peer, now time.Time) {
	if !o.isCounted {
		o.missed = max(counter-o.before, 0) // a removed component lowers the counter
		o.isCounted = now.Sub(o.at) >= takeoverTime
	}

	if slices.ContainsFunc(o.peers, func(p Peer) bool { return !isStillServing(p, peers) }) {
		o.returnedAt = time.Time{}
	} else if o.returnedAt.IsZero() {
		o.returnedAt = now
	}
}

// isStillServing reports whether peers has the process of p, alive and with the same window.
func isStillServing(p Peer, peers []Peer) bool {
	return slices.ContainsFunc(peers, func(q Peer) bool {
		isSame := q.Name == p.Name && q.Instance == p.Instance
		return isSame && !q.Down && q.From.Equal(p.From)
	})
}

// reviewTakeovers removes the slots of refuted takeovers from the skipped scrapes.
func (o *Observer) reviewTakeovers(t *takeoverTracker) {
	if o.cfg.TargetSummary == nil || o.cfg.Peers == nil {
		return
	}

	var counter int64
	for _, c := range o.cfg.TargetSummary() {
		counter += c.SlotsMissed
	}

	now := o.cfg.Now()
	for _, refuted := range t.observe(counter, o.cfg.Peers(), now) {
		o.losses.retractSkipped(refuted, counter, now)
	}
}

// retractSkipped subtracts the slots of o, which the counter of missed slots includes.
func (l *lossTracker) retractSkipped(o takeover, counter int64, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.missed.observe(counter, time.Time{}, now)
	l.missed.Count = max(l.missed.Count-o.missed, 0)

	if l.sampledMissed <= o.before { // the timeline does not have them yet
		l.sampledMissed += o.missed
	}
}
