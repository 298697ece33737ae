package fleet

import (
	"slices"
	"time"
)

// A phase is a stage in the life cycle of an incarnation.
type phase uint8

// Phases of an incarnation.
const (
	viewing phase = iota
	joining
	serving
	leaving
	aside
	left
	dead
)

// phaseAt returns the phase of p at now.
func (p *Peer) phaseAt(now time.Time) phase {
	switch {
	case p.Down:
		return dead
	case now.Before(p.AsideAt):
		return serving
	case p.Aside != "":
		return aside
	case p.From.IsZero() && p.Until.IsZero():
		return viewing
	case !p.Until.IsZero() && !now.Before(p.Until):
		return left
	case now.Before(p.From):
		return joining
	case !p.Until.IsZero():
		return leaving
	}
	return serving
}

// diffPeers returns the events between two states of the membership. For a new incarnation, it
// returns the events that led to its current phase.
func diffPeers(before, after []Peer, now time.Time) (events []Event) {
	type peerKey struct{ name, instance string }
	was := map[peerKey]*Peer{}
	for i := range before {
		was[peerKey{before[i].Name, before[i].Instance}] = &before[i]
	}

	for i := range after {
		p := &after[i]
		if p.Foreign {
			continue // its changes have no effective times
		}
		events = append(events, p.listEventsSince(was[peerKey{p.Name, p.Instance}], now)...)
	}

	slices.SortStableFunc(events, func(a, b Event) int { return a.At.Compare(b.At) })
	return events
}

// listEventsSince returns the events that led from before to p, and sets p.lastPhase and
// p.returnedAt. before is nil for a new incarnation.
func (p *Peer) listEventsSince(before *Peer, now time.Time) (events []Event) {
	add := func(kind string, at, date time.Time) {
		events = append(events, Event{At: at, Node: p.Name, Kind: kind, Date: date})
	}

	was := viewing
	is := p.phaseAt(now)
	if before != nil {
		was = before.lastPhase
		p.returnedAt = before.returnedAt
	}
	p.lastPhase = is

	if p.Displaced && (before == nil || !before.Displaced) {
		add(EventConflict, now, time.Time{})
	}

	started := was < serving && !p.From.IsZero()
	switch is {
	case viewing:
		if was == serving || was == leaving {
			add(EventFenced, now, time.Time{})
		}
	case joining:
		if was != joining || !before.From.Equal(p.From) {
			add(EventJoining, now, p.From)
		}
	case aside:
		if was != aside {
			events = append(events, Event{At: p.AsideAt, Node: p.Name, Kind: EventAside, Date: p.AsideAt, Text: p.Aside})
		}
	case serving:
		isBackFromAside := was == aside && !p.From.IsZero()
		if started || isBackFromAside {
			add(EventJoined, p.From, p.From)
		} else if was == dead {
			p.returnedAt = now
			add(EventReturned, now, time.Time{})
		}
	case leaving:
		if started {
			add(EventJoined, p.From, p.From)
		}
		if was != leaving || !before.Until.Equal(p.Until) {
			add(EventLeaving, now, p.Until)
		}
	case left:
		if started && p.From.Before(p.Until) {
			add(EventJoined, p.From, p.From)
		}
		if was != left {
			add(EventLeft, p.Until, p.Until)
		}
	case dead:
		isKnown := before != nil || !p.From.IsZero()
		if was != dead && isKnown {
			events = append(events, Event{At: p.findDeathTime(now), Node: p.Name, Kind: EventDied, Date: p.DownAt, Instance: p.Instance})
		}
	}
	return events
}

// findDeathTime returns the time at which the death of p is listed: DownAt, or just after p last
// joined, returned or stepped aside, whichever is later. DownAt precedes the last proof of life, so
// such an event could otherwise appear to end the death.
func (p *Peer) findDeathTime(now time.Time) time.Time {
	at := p.DownAt
	for _, event := range []time.Time{p.From, p.AsideAt, p.returnedAt} {
		if !event.Before(at) && !event.After(now) {
			at = event.Add(time.Millisecond)
		}
	}
	return at
}
