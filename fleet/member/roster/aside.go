package roster

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// A node that cannot do its work steps aside: its window ends at an announced time, and its
// incarnation continues. The entry has the window as a former one, which older builds follow as
// well.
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
func (a *Entry) AsideAt() time.Time {
	if a.Aside == NoFault {
		return time.Time{}
	}
	return a.Former[0].Until
}

// StepAside announces that this node stops serving a lead from now, or returns why it may not.
func (r *Roster) StepAside(now time.Time, fault Fault) error {
	if r.stage != Serving {
		return ErrNotServing
	}
	effective := truncateMillis(now.Add(r.cfg.Lead))
	if err := r.checkRoomAside(now, effective, r.countNodes(r.listAlive(now))); err != nil {
		return err
	}
	r.self.closeWindow(effective)
	r.self.Aside = fault
	r.stage, r.isPostponed = SteppingAside, false
	r.announce(now)
	return nil
}

// Return makes a node that stands aside join again. It cancels a pending step if enough time
// remains to notify all peers.
func (r *Roster) Return(now time.Time) {
	switch {
	case r.stage == SteppingAside && r.self.AsideAt().Sub(now) >= r.cfg.Lead*2/5:
		r.reopenWindow()
		r.stage = Serving
		r.announce(now)
	case r.stage == Aside:
		r.isReturning = true
		r.tryJoin(now)
	}
}

// IsReady reports whether this node has begun to serve, and has since neither withdrawn nor begun
// to leave. A node that stands aside or returns is ready.
func (r *Roster) IsReady() bool {
	return r.stage == Serving || r.stage == SteppingAside || r.stage == Aside || r.stage == Joining && r.isReturning
}

// reopenWindow undoes the changes of StepAside to the entry.
func (r *Roster) reopenWindow() {
	e := &r.self
	e.From, e.Aside = e.Former[0].From, NoFault
	copy(e.Former[:], e.Former[1:])
	e.Former[maxFormer-1] = Window{}
}

// returnIfNeeded ends the time aside if the cluster cannot spare this node. Nodes that have
// departed recently still count for the third, so that a rolling restart causes no return.
func (r *Roster) returnIfNeeded(now time.Time) {
	if r.self.Aside == NoFault {
		return
	}
	isIsolated := len(r.listAlive(now)) == 0 && now.Sub(r.contact.isolatedAt) < isolationTimeout
	if r.self.Aside == Flapping && isIsolated {
		return
	}
	if r.checkRoomAside(now, r.self.AsideAt(), r.countNodes(r.peers)) != nil {
		r.Return(now)
	}
}

// checkRoomAside returns an error if this node may not stand aside from the effective time on, in a
// cluster of that many nodes. A peer that steps aside later counts as serving, because that peer
// has to yield.
func (r *Roster) checkRoomAside(now, effective time.Time, nodes int) error {
	aside, staying := 1, 0
	for _, l := range r.peers {
		switch {
		case !l.claimsName():
		case l.Aside != NoFault && cmp.Or(l.AsideAt().Compare(effective), cmp.Compare(l.Name, r.cfg.Name)) < 0:
			aside++
		case l.Aside != NoFault, !l.From.IsZero() && !now.Before(l.From):
			staying++
		}
	}
	for _, m := range r.foreign {
		if m.Until.IsZero() {
			staying++
		}
	}
	switch {
	case 3*aside > nodes:
		return errTooManyAside
	case staying < max(r.cfg.Quorum.Size, 1):
		return errTooFewLeft
	}
	return nil
}

// countNodes returns the number of names among peers, which are sorted, the foreign nodes and this node.
func (r *Roster) countNodes(peers []*peerState) int {
	count := 1 + len(r.foreign)
	for i, l := range peers {
		if l.Name != r.cfg.Name && (i == 0 || l.Name != peers[i-1].Name) {
			count++
		}
	}
	return count
}

// limitReturn returns from, or the earlier time at which a leaving peer would break the quorum.
func (r *Roster) limitReturn(now, from time.Time) time.Time {
	view := r.View()
	dates := view.Dates(now, from)
	i := slices.IndexFunc(dates, func(effective time.Time) bool { return view.Size(effective) < r.cfg.Quorum.Size })
	if i < 0 {
		return from
	}
	return maxTime(dates[i], truncateMillis(now.Add(r.cfg.Lead/5)))
}
