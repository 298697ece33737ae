package roster

import (
	"cmp"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
)

// unshareLeads is the number of leads by which the end of shared discovery is announced. All
// nodes must list all pods in that time.
const unshareLeads = 6

// SetLocation sets the zone of this node, and its host if it has none. It reports false if the node
// has joined with a locality, because the change would then move targets without an effective time.
func (r *Roster) SetLocation(now time.Time, zone, host string) bool {
	hostKey := cmp.Or(r.self.Host, owner.HostKey(host))
	if zone == r.self.Zone && hostKey == r.self.Host {
		return true
	}
	if r.hasJoined() && r.self.Features.locality() != owner.LocalityOff {
		return false
	}
	r.self.Zone, r.self.Host = zone, hostKey
	r.announceChange(now)
	return true
}

// hasJoined reports whether this node has ever announced a window.
func (r *Roster) hasJoined() bool { return !r.self.From.IsZero() || !r.self.Former[0].From.IsZero() }

// SetTopology sets the zones of hosts in the View.
func (r *Roster) SetTopology(t owner.Topology) {
	if !t.Equal(r.view.Topology()) {
		r.view = r.view.WithTopology(t)
		r.changes++
	}
}

// SetSharing sets whether the configuration shares discovery. Once the node has joined, a change
// takes effect at an announced time.
func (r *Roster) SetSharing(now time.Time, shares bool) {
	r.wantsSharing = shares
	r.updateSharing(now)
}

// updateSharing announces the change that SetSharing has requested. An entry has room for one
// period, so a new one waits until no slot of the last one can be served any more.
func (r *Roster) updateSharing(now time.Time) {
	period, lead := r.self.Sharing, r.cfg.Lead
	if !r.hasJoined() {
		lead = 0
	}
	isOpen := !period.From.IsZero() && period.Until.IsZero()
	switch {
	case r.wantsSharing == isOpen:
		return
	case isOpen:
		r.self.Sharing.Until = truncateMillis(now.Add(unshareLeads * lead))
	case period.From.IsZero() || now.Sub(period.Until) > r.cfg.Retain || lead == 0 && truncateMillis(now).After(period.From):
		r.self.Sharing = owner.Period{From: truncateMillis(now.Add(lead))}
	default:
		return
	}
	r.announceChange(now)
}

// latestPeriod returns the later of two announcements of sharing.
func latestPeriod(a, b owner.Period) owner.Period {
	if b.From.After(a.From) || b.From.Equal(a.From) && b.Until.After(a.Until) {
		return b
	}
	return a
}

// chooseJoinLead returns the interval between the announcement of a join and its effective time.
func (r *Roster) chooseJoinLead(now time.Time) time.Duration {
	if view := r.View(); !r.wantsSharing && view.Size(now) > 0 && view.SharesDiscovery(now) {
		return unshareLeads * r.cfg.Lead
	}
	return r.cfg.Lead
}

// Preview returns the View from which this node chooses the pods to watch. If the node does not
// serve yet, the View has it as a member, with the loans that it would inherit.
//
// A living node of an older build is a member too, because it joins with an ordinary lead, which
// is too short for listing all pods.
func (r *Roster) Preview(now time.Time) owner.View {
	view := r.View()
	var added []owner.Member
	var inherited []owner.Loan
	if r.stage == Viewing || r.stage == Fenced || r.stage == Aside || r.stage == SteppingAside {
		self := r.self.toMember(truncateMillis(now), time.Time{})
		self.Sharing = owner.Period{From: self.From}
		added = append(added, self)
		for _, l := range r.listInherited(self.From) {
			inherited = append(inherited, owner.Loan{At: l.At, Holder: r.cfg.Name, From: l.From, Since: l.Since, Zone: l.Zone})
		}
	}
	for _, l := range r.peers {
		if l.Features&Places == 0 && l.From.IsZero() && !l.hasDeparted(now) {
			added = append(added, owner.Member{Name: l.Name, From: truncateMillis(now), Peer: true})
		}
	}
	if len(added) == 0 {
		return view
	}
	return view.With(slices.Concat(view.Members(), added)...).WithLoans(append(view.Loans(), inherited...))
}
