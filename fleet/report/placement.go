package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// findOwner returns the node that claims r. For an unclaimed target, it returns the owner in this
// node's View if that owner is silent, and otherwise "".
func (t *targetTable) findOwner(r *targetRow) string {
	if len(r.owners) > 0 {
		return r.owners[0]
	}

	m, ok := r.Target.Owner(t.view, nextSlot(&r.Target, t.at))
	if ok && r.Clustered && slices.ContainsFunc(t.silent, func(s Silent) bool { return s.Name == m.Name }) {
		return m.Name
	}
	return ""
}

// buildPlacement converts r to a Placement.
func (t *targetTable) buildPlacement(r *targetRow) Placement {
	p := Placement{
		Target:    r.Target,
		Owner:     t.findOwner(r),
		Known:     nonNil(r.known),
		Next:      nextSlot(&r.Target, t.at),
		DownSince: r.downSince,
	}
	if len(r.owners) > 1 {
		p.Owners = r.owners
	}

	if r.Clustered {
		p.Since, p.Previous = t.history.findLastMove(r.Locator(), p.Owner, t.at)
	}

	location := r.Place.Location()
	location.Zone = t.view.Topology().Zone(location)
	p.Place = owner.NewPlace(location)
	p.ByHostName = r.Clustered && location.IsPod && t.view.SharesDiscovery(p.Next)

	p.Why = t.explainOwner(r, &p)
	return p
}

// explainOwner returns the sentence for Placement.Why.
func (t *targetTable) explainOwner(r *targetRow, p *Placement) string {
	switch {
	case r.Own:
		return "it belongs to the node's own process, so no other node can scrape it"
	case !r.Clustered:
		return "not clustered: every node scrapes it"
	}

	size := t.view.Size(t.at)
	a, ok := t.view.Assign(r.Locator(), p.Next)
	switch {
	case !ok && t.view.Quorum().Size > 1:
		return fmt.Sprintf("fewer than %d nodes serve, so none scrapes", t.view.Quorum().Size)
	case !ok:
		return "no node serves yet"
	case len(r.owners) > 1:
		return fmt.Sprintf("%s all scrape it: they do not agree on who is in the cluster", humanize.List(r.owners))
	case p.Owner == "":
		return fmt.Sprintf("%s should scrape it but does not know it", a.Owner.Name)
	}

	if a.IsByHost {
		return fmt.Sprintf("%s runs on its host, %s", a.Owner.Name, r.Place.Location().Host) + t.describeNextOwner(r, p)
	}

	inZone := countInZone(t.view, a.Token.Zone, p.Next)
	why := cmp.Or(
		t.history.explainMove(p.Since, p.Previous, p.Owner, t.at),
		t.history.explainLoan(r.Locator(), p, t.at),
		describeRing(p, size, inZone),
	)

	switch {
	case a.Token.Zone == "" || a.Token.Zone == a.Owner.Zone:
	case inZone == 0:
		why += "; no node serves in its zone, " + a.Token.Zone
	default:
		why += "; the nodes in its zone, " + a.Token.Zone + ", are overloaded"
	}

	return why + t.describeNextOwner(r, p)
}

// describeRing describes how the ring chose an owner among all serving nodes, or among the nodes in
// the zone of the target if there are any.
func describeRing(p *Placement, size, inZone int) string {
	key := "its key"
	if p.ByHostName {
		key = "its host, " + p.Place.Location().Host + ","
	}

	switch zone := p.Place.Location().Zone; {
	case size == 1:
		return "the only node that serves"
	case inZone == 1:
		return "the only node that serves in its zone, " + zone
	case inZone > 1:
		return fmt.Sprintf("first of the %d nodes in zone %s clockwise from %s on the ring", inZone, zone, key)
	}
	return fmt.Sprintf("first of %d nodes clockwise from %s on the ring", size, key)
}

func countInZone(view owner.View, zone string, t time.Time) (n int) {
	for _, m := range view.Members() {
		if zone != "" && m.Zone == zone && m.Serves(t) {
			n++
		}
	}
	return n
}

// describeNextOwner returns a clause that names the owner of r after an announced change, or "".
func (t *targetTable) describeNextOwner(r *targetRow, p *Placement) string {
	for _, date := range t.history.changeTimes {
		if !date.After(p.Next) {
			continue
		}
		if m, ok := r.Target.Owner(t.view, date); ok && m.Name != p.Owner {
			return fmt.Sprintf("; %s takes it over at %s", m.Name, humanize.TimeInUTC(date))
		}
	}
	return ""
}

// An ownerHistory holds the past and announced changes of ownership.
type ownerHistory struct {
	view        owner.View // includes past members and loans
	events      []Event
	changeTimes []time.Time // effective times of the changes in view, ascending
}

// newOwnerHistory returns a snapshot of t.
func newOwnerHistory(t *timeline) ownerHistory {
	h := ownerHistory{view: t.historyView(), events: t.listEvents()}
	h.changeTimes = h.view.EffectiveTimes(time.Time{}, time.Now().Add(maxLookahead))
	return h
}

// maxLookahead is how far ahead announced changes are reported.
const maxLookahead = 24 * time.Hour

// findLastMove returns when current became the owner of a target, and the previous owner. previous
// is "" if there was none or it is not recorded.
func (h *ownerHistory) findLastMove(locator owner.Locator, current string, now time.Time) (since time.Time, previous string) {
	for _, date := range slices.Backward(h.changeTimes) {
		if date.After(now) {
			continue
		}
		if m, ok := h.view.OwnerOf(locator, date); !ok || m.Name != current {
			return since, previous // the View was different at that time
		}

		since = date
		if m, ok := h.view.OwnerOf(locator, date.Add(-time.Millisecond)); ok && m.Name != current {
			return since, m.Name
		}
	}
	return since, ""
}

// maxCauseAge is how long a membership change is given as the reason for an ownership.
const maxCauseAge = time.Hour

// explainMove describes the recent event that moved a target from previous to current, or returns
// "".
func (h *ownerHistory) explainMove(since time.Time, previous, current string, now time.Time) string {
	if since.IsZero() || previous == "" || now.Sub(since) > maxCauseAge {
		return ""
	}

	for _, e := range slices.Backward(h.events) {
		if !e.Date.Equal(since) && e.At.Sub(since).Abs() > time.Second {
			continue
		}

		at := humanize.TimeInUTC(since)
		switch {
		case e.Node == current && normalizeKind(e.Kind) == eventJoined:
			return fmt.Sprintf("%s joined %s and is first on the ring; %s was before", current, at, previous)
		case e.Node == previous && e.Kind == eventLeft:
			return fmt.Sprintf("%s left %s, %s is next on the ring", previous, at, current)
		case e.Node == previous && e.Kind == eventDied:
			return fmt.Sprintf("%s died %s, %s is next on the ring", previous, at, current)
		case e.Node == previous && e.Kind == eventAside:
			return fmt.Sprintf("%s stepped aside %s, %s is next on the ring", previous, at, current)
		case e.Node == previous && e.Kind == eventFenced:
			return fmt.Sprintf("%s withdrew %s, %s is next on the ring", previous, at, current)
		}
	}
	return ""
}
