package targets

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// findOwner returns the node that claims r. For an unclaimed target, it returns the owner in this
// node's View if that owner is silent, and otherwise "".
func (t *targetTable) findOwner(r *targetRow) string {
	if len(r.owners) > 0 {
		return r.owners[0]
	}

	m, ok := r.Target.Owner(t.view, NextSlot(&r.Target, t.at))
	if ok && r.Clustered && slices.ContainsFunc(t.silent, func(s fleet.Silent) bool { return s.Name == m.Name }) {
		return m.Name
	}
	return ""
}

// buildPlacement converts r to a Placement.
func (t *targetTable) buildPlacement(r *targetRow) Placement {
	p := Placement{
		Target:    r.Target,
		Owner:     t.findOwner(r),
		Known:     fleet.NonNil(r.known),
		Next:      NextSlot(&r.Target, t.at),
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
	events      []fleet.Event
	changeTimes []time.Time // effective times of the changes in view, ascending
}

// newOwnerHistory returns a snapshot of the timeline of o.
func newOwnerHistory(o *fleet.Observer) ownerHistory {
	h := ownerHistory{view: o.HistoryView(), events: o.ListEvents()}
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
		case e.Node == current && fleet.NormalizeEventKind(e.Kind) == fleet.EventJoined:
			return fmt.Sprintf("%s joined %s and is first on the ring; %s was before", current, at, previous)
		case e.Node == previous && e.Kind == fleet.EventLeft:
			return fmt.Sprintf("%s left %s, %s is next on the ring", previous, at, current)
		case e.Node == previous && e.Kind == fleet.EventDied:
			return fmt.Sprintf("%s died %s, %s is next on the ring", previous, at, current)
		case e.Node == previous && e.Kind == fleet.EventAside:
			return fmt.Sprintf("%s stepped aside %s, %s is next on the ring", previous, at, current)
		case e.Node == previous && e.Kind == fleet.EventFenced:
			return fmt.Sprintf("%s withdrew %s, %s is next on the ring", previous, at, current)
		}
	}
	return ""
}

// explainLoan describes the loan that determined the owner of a target, or returns "". p.Since and
// p.Previous must be set from findLastMove.
func (h *ownerHistory) explainLoan(locator owner.Locator, p *Placement, now time.Time) string {
	a, _ := h.view.Assign(locator, now)
	lent := a.LentSince
	i := slices.IndexFunc(h.events, func(e fleet.Event) bool {
		return e.Busy != "" && e.Node == p.Previous && e.Date.Equal(p.Since)
	})
	if i < 0 && lent.IsZero() {
		return ""
	}
	if i < 0 {
		return fmt.Sprintf("lent since %s, so that the load is even", humanize.TimeInUTC(lent))
	}

	cause := h.events[i].Busy + " was busy"
	if h.events[i].Busy != p.Previous {
		cause += " and " + p.Previous + " made room"
	}

	if lent.IsZero() {
		return fmt.Sprintf("here again since %s, because %s", humanize.TimeInUTC(p.Since), cause)
	}
	return fmt.Sprintf("here since %s, lent, because %s", humanize.TimeInUTC(p.Since), cause)
}

// A Placement is a target with its owner. It is an element of the responses of
// /api/v0/fleet/targets and /api/v0/fleet/owner.
type Placement struct {
	status.Target
	Owner     string    `json:"owner"`              // "": unowned
	Owners    []string  `json:"owners,omitempty"`   // if there are several
	Since     time.Time `json:"since,omitzero"`     // when the owner took it over, if recorded
	Previous  string    `json:"previous,omitempty"` // the previous owner, if recorded
	DownSince time.Time `json:"downSince,omitzero"` // start of the outage, across owners; zero: it is not down
	Next      time.Time `json:"next"`               // the next slot
	Known     []string  `json:"known"`              // nodes that have discovered the target
	Why       string    `json:"why"`                // a sentence that explains the choice of owner

	ByHostName bool `json:"byHostName,omitempty"` // the name of its host places it on the ring, because discovery is shared
}
