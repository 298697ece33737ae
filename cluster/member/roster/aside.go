package roster

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// A node that cannot do its work steps aside: its window ends at an announced time, and its
// incarnation continues. The window is stored in Entry.Former.
//
//	Serving ── StepAside ──► SteppingAside ── time ──► Aside ── Return ──► Joining ──► Serving
//	   ▲                           │
//	   └──────── cancelled ────────┘
//
// The roster cancels the step, or returns, by itself if the cluster needs the node.

// A Fault is the reason why a node stands aside.
type Fault uint8

// Faults. Their numbers are part of the messages between nodes.
const (
	NoFault            Fault = iota
	StaleDiscovery           // most nodes have newer or more targets
	UnreachableTargets       // the node cannot connect to targets that its peers reach
	UnreachableNode          // no peer can connect to the node
	Flapping                 // the node has repeatedly lost contact with its peers
)

// String returns the fault as a label value.
func (f Fault) String() string {
	if f > Flapping {
		return "unknown"
	}
	return [...]string{"none", "stale_discovery", "unreachable_targets", "unreachable_node", "flapping"}[f]
}

// ErrNotServing is the error of StepAside for a node that has no work to give up.
var ErrNotServing = errors.New("it is not serving")

// The other errors of StepAside.
var (
	errTooManyAside = errors.New("more than a third of the nodes would stand aside")
	errTooFewLeft   = errors.New("too few nodes would remain")
)

// isolationTimeout is how long a flapping node stays aside after it has lost all peers. The
// likely cause is its own network, and the peers then serve everything.
const isolationTimeout = 30 * time.Second

// AsideAt returns the time from which the node stands aside, or zero.
func (e *Entry) AsideAt() time.Time {
	if e.Aside == NoFault {
		return time.Time{}
	}
	return e.Former[0].Until
}

// StepAside announces that this node stops serving after Config.Lead. It returns an error if the
// node is not serving or the cluster cannot spare it.
func (r *Roster) StepAside(now time.Time, fault Fault) error {
	// The announcement would hide from the inquiry that peers have found this node dead.
	if r.inquiry.isOpen() {
		return ErrNotServing
	}
	return r.lifecycle.stepAside(now, fault)
}

// Return makes a node that stands aside join again. It cancels a pending step if enough time
// remains to notify all peers.
func (r *Roster) Return(now time.Time) { r.lifecycle.startReturning(now) }

// IsReady reports whether this node has begun to serve, and has since neither withdrawn nor begun
// to leave. A node that stands aside or returns is ready.
func (r *Roster) IsReady() bool {
	switch r.lifecycle.stage {
	case Serving, SteppingAside, Aside:
		return true
	case Joining:
		return r.lifecycle.isReturning
	}
	return false
}

// stepAside implements [Roster.StepAside].
func (lc *lifecycle) stepAside(now time.Time, fault Fault) error {
	if lc.stage != Serving {
		return ErrNotServing
	}

	effective := truncateMillis(now.Add(lc.cfg.Lead))
	nodes := lc.table.countNodes(lc.table.peers.listAlive(now))
	if err := lc.table.checkRoomAside(now, effective, nodes); err != nil {
		return err
	}

	lc.table.self.closeWindow(effective)
	lc.table.self.Aside = fault
	lc.stage = SteppingAside
	lc.isPostponed = false
	lc.outbox.announce(now)
	return nil
}

// startReturning implements [Roster.Return].
func (lc *lifecycle) startReturning(now time.Time) {
	switch {
	case lc.stage == SteppingAside && lc.table.self.AsideAt().Sub(now) >= lc.cfg.Lead*2/5:
		// Two fifths of a lead is the time that a postponement has to reach the peers: see isImminent. A peer
		// that missed a later cancellation would serve this node's slots too.
		lc.table.self.reopenWindow()
		lc.stage = Serving
		lc.outbox.announce(now)
	case lc.stage == Aside:
		lc.isReturning = true
		lc.tryJoin(now)
	}
}

// returnIfNeeded ends the time aside if the cluster cannot spare this node. Nodes that have departed
// recently still count towards the size of the cluster, so that a rolling restart causes no return.
func (lc *lifecycle) returnIfNeeded(now time.Time) {
	if lc.table.self.Aside == NoFault {
		return
	}

	// An isolated node finds its peers dead one by one, and later learns one by one that they are alive.
	isUnconfirmed := func(p *peerState) bool { return p.IsUnconfirmed }
	isIsolated := now.Sub(lc.contact.isolatedAt) < isolationTimeout &&
		slices.ContainsFunc(lc.table.peers, isUnconfirmed)
	if lc.table.self.Aside == Flapping && isIsolated {
		return
	}

	nodes := lc.table.countNodes(lc.table.peers)
	if lc.table.checkRoomAside(now, lc.table.self.AsideAt(), nodes) != nil {
		lc.startReturning(now)
	}
}

// checkRoomAside returns an error if this node may not stand aside from the effective time on, in a
// cluster of that many nodes. A peer that steps aside later counts as serving, because that peer
// has to yield.
func (t *table) checkRoomAside(now, effective time.Time, nodes int) error {
	aside := 1 // this node
	staying := 0
	for _, p := range t.peers {
		if !p.claimsName() {
			continue
		}

		isAside := p.Aside != NoFault

		// The name breaks a tie, so two nodes that step aside at the same instant agree on which one yields.
		isEarlier := cmp.Or(p.AsideAt().Compare(effective), cmp.Compare(p.Name, t.cfg.Name)) < 0
		isServing := !p.From.IsZero() && !now.Before(p.From)
		switch {
		case isAside && isEarlier:
			aside++
		case isAside, isServing:
			staying++
		}
	}
	for _, m := range t.foreign {
		if m.Until.IsZero() {
			staying++
		}
	}

	switch {
	case 3*aside > nodes:
		return errTooManyAside
	case staying < max(t.cfg.Quorum.Size, 1):
		return errTooFewLeft
	}
	return nil
}

// countNodes counts this node, the foreign nodes and the distinct names in peers, which must be
// sorted by name.
func (t *table) countNodes(peers []*peerState) int {
	count := 1 + len(t.foreign)
	for i, p := range peers {
		if p.Name != t.cfg.Name && (i == 0 || p.Name != peers[i-1].Name) {
			count++
		}
	}
	return count
}
