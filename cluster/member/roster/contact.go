package roster

import "time"

const (
	// A node is flapping for flapDuration after an interruption that follows another one within flapWindow. A
	// single interruption may be chance, and is not worth moving the node's targets. A much longer window
	// would link unrelated ones.
	flapWindow   = 5 * time.Minute
	flapDuration = time.Minute

	// unreachableAfter is how long no request may arrive after a false death. Peers open their
	// lifelines again at once, and send other requests every few seconds.
	unreachableAfter = 10 * time.Second
)

// Contact describes the quality of a node's connection to its cluster.
type Contact struct {
	IsUnreachable bool // no peer can connect to the node, although the node reaches its peers
	IsFlapping    bool // the node has repeatedly lost all peers, or was repeatedly paused

	// WasInterrupted is set after a single interruption, and outlasts IsFlapping. Peers compare
	// it to recognise a fault that they share.
	WasInterrupted bool
}

// A contactLog has the latest events that decide a Contact. A zero time means never.
type contactLog struct {
	isolatedAt    time.Time    // a peer was marked down without a witness
	accusedAt     time.Time    // this node learned that it had been found dead
	requestAt     time.Time    // a request of a peer arrived
	interruptions [2]time.Time // ends of pauses and isolations, the latest first
	hasServed     bool         // the node has owned slots
}

func (c *contactLog) recordInterruption(now time.Time) {
	c.interruptions = [2]time.Time{now, c.interruptions[0]}
}

// recordPause records the end of a pause. Pauses before the first slot count as one: they lose no
// scrapes, and are common while many nodes start together.
func (c *contactLog) recordPause(now time.Time) {
	if c.hasServed {
		c.recordInterruption(now)
	} else {
		c.interruptions[0] = now
	}
}

// recordRevival records that a peer which was found dead is alive. A preceding isolation was thus an
// interruption, and not a crash of the peers.
func (c *contactLog) recordRevival(now time.Time) {
	if c.isolatedAt.After(c.interruptions[0]) && now.Sub(c.isolatedAt) < flapWindow {
		c.recordInterruption(now)
	}
}

// recordAccusation records that this node was found dead.
func (c *contactLog) recordAccusation(now time.Time) {
	// Further reports must not restart unreachableAfter, or a node that is found dead repeatedly would never
	// count as unreachable.
	if !c.awaitsRequest() {
		c.accusedAt = now
	}
}

// awaitsRequest reports whether no request has arrived since the last false death.
func (c *contactLog) awaitsRequest() bool { return c.accusedAt.After(c.requestAt) }

func (c *contactLog) summarize(now time.Time) Contact {
	latest := c.interruptions[0]
	previous := c.interruptions[1]
	return Contact{
		IsUnreachable:  c.awaitsRequest() && now.Sub(c.accusedAt) >= unreachableAfter,
		IsFlapping:     !previous.IsZero() && latest.Sub(previous) < flapWindow && now.Sub(latest) < flapDuration,
		WasInterrupted: now.Sub(maxTime(latest, c.isolatedAt)) < 2*flapDuration,
	}
}

// Contact returns the quality of this node's connection to the cluster.
func (r *Roster) Contact(now time.Time) Contact { return r.contact.summarize(now) }

// RecordRequest records that a peer has connected to this node.
func (r *Roster) RecordRequest(now time.Time) { r.contact.requestAt = now }

// sendHeartbeats replaces the lifelines that peers cannot open to this node. Each message is a
// proof of life, and its response carries the peer's changes.
func (r *Roster) sendHeartbeats(now time.Time) {
	if !r.contact.awaitsRequest() || r.lifecycle.stage == Left {
		return
	}

	for _, p := range r.watch.listWatchers(now) {
		if now.Sub(p.sentAt) >= r.cfg.Resend {
			r.outbox.sendSelf(p, now)
		}
	}
}
