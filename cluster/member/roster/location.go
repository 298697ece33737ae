package roster

import (
	"cmp"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// unshareLeads is the number of leads by which the end of shared discovery is announced. All
// nodes must list all pods in that time.
const unshareLeads = 6

// SetLocation sets the zone of this node, and its host if it has none. It reports false if the node
// has joined with a locality, because the change would then move targets without an effective time.
func (r *Roster) SetLocation(now time.Time, zone, host string) bool {
	hostKey := cmp.Or(r.table.self.Host, owner.HostKey(host))
	if zone == r.table.self.Zone && hostKey == r.table.self.Host {
		return true
	}
	if r.table.self.hasJoined() && r.table.self.Features.locality() != owner.LocalityOff {
		return false
	}

	r.table.self.Zone = zone
	r.table.self.Host = hostKey
	r.lifecycle.announceChange(now)
	return true
}

// SetTopology sets the zones of hosts in the View.
func (r *Roster) SetTopology(topology owner.Topology) { r.table.setTopology(topology) }

// SetSharing sets whether the configuration shares discovery. Once the node has joined, a change
// takes effect at an announced time.
func (r *Roster) SetSharing(now time.Time, shares bool) {
	r.lifecycle.wantsSharing = shares
	r.lifecycle.updateSharing(now)
}

// updateSharing announces the change that SetSharing has requested. An entry has room for one
// period, so a new one waits until no slot of the last one can be served any more.
func (lc *lifecycle) updateSharing(now time.Time) {
	period := lc.table.self.Sharing
	lead := lc.cfg.Lead

	// A node that has never had a window affects no owner.
	if !lc.table.self.hasJoined() {
		lead = 0
	}

	isOpen := !period.From.IsZero() && period.Until.IsZero()
	isLastPeriodOver := period.From.IsZero() || now.Sub(period.Until) > lc.cfg.Retain
	mayReplaceAtOnce := lead == 0 && truncateMillis(now).After(period.From)
	switch {
	case lc.wantsSharing == isOpen:
		return
	case isOpen:
		lc.table.self.Sharing.Until = truncateMillis(now.Add(unshareLeads * lead))
	case isLastPeriodOver, mayReplaceAtOnce:
		lc.table.self.Sharing = owner.Period{From: truncateMillis(now.Add(lead))}
	default:
		return
	}

	lc.announceChange(now)
}

// latestPeriod returns the later of two announcements of sharing.
func latestPeriod(a, b owner.Period) owner.Period {
	if cmp.Or(b.From.Compare(a.From), b.Until.Compare(a.Until)) > 0 {
		return b
	}
	return a
}

// chooseJoinLead returns the interval between the announcement of a join and its effective time.
func (lc *lifecycle) chooseJoinLead(now time.Time) time.Duration {
	// Building the View is expensive, and most clusters have never shared discovery.
	hasShared := func(p *peerState) bool { return !p.Sharing.From.IsZero() }
	if lc.wantsSharing || !slices.ContainsFunc(lc.table.peers, hasShared) {
		return lc.cfg.Lead
	}

	view := lc.table.currentView()
	endsSharing := view.Size(now) > 0 && view.SharesDiscovery(now)
	if endsSharing {
		return unshareLeads * lc.cfg.Lead
	}
	return lc.cfg.Lead
}

// Preview returns the View from which this node chooses the pods to watch. If the node does not
// serve yet, the View has it as a member, with the loans that it would inherit.
func (r *Roster) Preview(now time.Time) owner.View {
	view := r.table.currentView()
	var added []owner.Member
	var inherited []owner.Loan

	switch r.lifecycle.stage {
	case Viewing, Fenced, Aside, SteppingAside:
		self := r.table.self.toMember(truncateMillis(now), time.Time{})
		self.Sharing = owner.Period{From: self.From}
		added = append(added, self)
		for _, l := range r.table.listInherited(self.From) {
			inherited = append(inherited, owner.Loan{
				At:     l.At,
				Holder: r.cfg.Name,
				From:   l.From,
				Since:  l.Since,
				Zone:   l.Zone,
			})
		}
	}

	if len(added) == 0 {
		return view
	}
	return view.With(slices.Concat(view.Members(), added)...).WithLoans(append(view.Loans(), inherited...))
}
