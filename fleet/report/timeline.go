package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/report/words"
)

// Kinds of events.
const (
	eventJoining  = "joining"  // announced when it will start to serve
	eventJoined   = "joined"   // started to serve
	eventLeaving  = "leaving"  // announced when it will stop
	eventLeft     = "left"     // stopped as announced
	eventDied     = "died"     // was found dead
	eventFenced   = "fenced"   // withdrew at once: it was stopped, or its clock is wrong
	eventAside    = "aside"    // gave up its targets because of a fault
	eventReturned = "returned" // serves again after it died, was fenced or stood aside
	eventIsolated = "isolated" // lost contact with all its peers, which kept running
	eventConflict = "conflict" // another process has its name
	eventReloaded = "reloaded" // loaded a new configuration
	eventRefused  = "refused"  // rejected an invalid configuration
	eventSkipped  = "skipped"  // missed a slot that it owned
	eventBalanced = "balanced" // gave up targets to balance the load
)

const (
	maxEvents        = 500            // retained by each node
	historyRetention = 24 * time.Hour // for past members and loans
	eventMergeWindow = 15 * time.Second
)

// A timeline records the cluster events that this node observes. It is safe for concurrent use.
type timeline struct {
	busy func(time.Time) []string // see Config

	mu        sync.Mutex
	events    []Event                    // oldest first
	peers     []Peer                     // at the last update
	updatedAt time.Time                  // zero: never
	view      owner.View                 // at the last update
	aloneAt   time.Time                  // when this node last saw all of several peers dead
	members   map[memberKey]owner.Member // includes members that the View has dropped
	loans     map[loanKey]owner.Loan     // includes loans that the View has dropped
	history   owner.View                 // built from members and loans
}

// A memberKey identifies a current or past member.
type memberKey struct {
	name string
	from int64 // Unix ns
}

// addEvents appends events, and drops the oldest ones beyond maxEvents.
func (t *timeline) addEvents(events ...Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.events = append(t.events, events...)
	if n := len(t.events) - maxEvents; n > 0 {
		t.events = slices.Clone(t.events[n:])
	}
}

// listEvents returns the events, the oldest first.
func (t *timeline) listEvents() []Event {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.events)
}

// historyView returns a View that includes the retained past members and loans.
func (t *timeline) historyView() owner.View {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.history
}

// update compares the peers and the View with the previous call, and records the changes as events.
// keys returns the targets whose moves are counted.
func (t *timeline) update(self string, peers []Peer, view owner.View, now time.Time, keys func() []owner.Spot) {
	t.mu.Lock()
	before, was, last := t.peers, t.view, t.updatedAt
	t.peers, t.view, t.updatedAt = peers, view, now
	failed := map[string]bool{} // nodes that died, were fenced or stood aside
	for _, e := range t.events {
		if e.Kind == eventDied || e.Kind == eventFenced || e.Kind == eventAside {
			failed[e.Node] = true
		}
	}
	t.recordView(view, now)
	t.mu.Unlock()
	events := t.retractDeaths(self, diffPeers(before, peers, now), peers, now)
	if !last.IsZero() {
		events = append(events, t.listBalanceEvents(view, last, now, keys)...)
	}
	if len(events) == 0 {
		return
	}
	known := keys()
	for i := range events {
		e := &events[i]
		if e.Seen = self; e.Kind == eventBalanced || e.Kind == eventIsolated {
			continue
		}
		if e.Kind == eventJoined && failed[e.Node] {
			e.Kind = eventReturned
		}
		e.IsPartial = view.SharesDiscovery(now)
		e.Moved = countMoved(e, was, view, known)
		if last.IsZero() {
			e.Moved = -1
		}
		e.Text = describeEvent(e)
	}
	t.addEvents(events...)
}

// recordView adds the members and loans of view to the history. A member that has disappeared
// without an end time ends now. The caller must hold mu.
func (t *timeline) recordView(view owner.View, now time.Time) {
	past := map[memberKey]owner.Member{}
	for key, m := range t.members {
		if m.Until.IsZero() || m.Until.After(now) {
			m.Until = now
		}
		if now.Sub(m.Until) < historyRetention {
			past[key] = m
		}
	}
	for _, m := range view.Members() {
		m.Peer = false
		past[memberKey{m.Name, m.From.UnixNano()}] = m
	}
	t.members = past
	members := make([]owner.Member, 0, len(past))
	for _, m := range past {
		if m.Until.IsZero() || m.From.Before(m.Until) {
			members = append(members, m)
		}
	}
	t.history = t.history.With(members...).WithLoans(t.recordLoans(view, now)).WithQuorum(view.Quorum()).WithTopology(view.Topology())
}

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
	was, is := viewing, p.phaseAt(now)
	if before != nil {
		was, p.returnedAt = before.lastPhase, before.returnedAt
	}
	p.lastPhase = is
	if p.Displaced && (before == nil || !before.Displaced) {
		add(eventConflict, now, time.Time{})
	}
	started := was < serving && !p.From.IsZero()
	switch is {
	case viewing:
		if was == serving || was == leaving {
			add(eventFenced, now, time.Time{})
		}
	case joining:
		if was != joining || !before.From.Equal(p.From) {
			add(eventJoining, now, p.From)
		}
	case aside:
		if was != aside {
			events = append(events, Event{At: p.AsideAt, Node: p.Name, Kind: eventAside, Date: p.AsideAt, Text: p.Aside})
		}
	case serving:
		if started || was == aside && !p.From.IsZero() {
			add(eventJoined, p.From, p.From)
		} else if was == dead {
			p.returnedAt = now
			add(eventReturned, now, time.Time{})
		}
	case leaving:
		if started {
			add(eventJoined, p.From, p.From)
		}
		if was != leaving || !before.Until.Equal(p.Until) {
			add(eventLeaving, now, p.Until)
		}
	case left:
		if started && p.From.Before(p.Until) {
			add(eventJoined, p.From, p.From)
		}
		if was != left {
			add(eventLeft, p.Until, p.Until)
		}
	case dead:
		if was != dead && (before != nil || !p.From.IsZero()) {
			add(eventDied, p.findDeathTime(now), p.DownAt)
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

// countMoved counts the keys that an event moves to or from its node.
func countMoved(e *Event, before, after owner.View, spots []owner.Spot) (n int) {
	from, to := after, after
	was, is := e.Date.Add(-time.Millisecond), e.Date
	// A death that findDeathTime has postponed may have a Date at which the node owned no keys.
	if e.Date.IsZero() || e.Kind == eventDied && e.At.After(e.Date) {
		from, was, is = before, e.At, e.At
	}
	for _, spot := range spots {
		a, _ := from.OwnerOf(spot, was)
		b, _ := to.OwnerOf(spot, is)
		isCounted := !e.IsPartial || e.Seen != e.Node && (a.Name == e.Seen || b.Name == e.Seen)
		if a.Name != b.Name && (a.Name == e.Node || b.Name == e.Node) && isCounted {
			n++
		}
	}
	return n
}

// describeEvent returns e as a sentence. For an eventAside, e.Text must hold the reason.
func describeEvent(e *Event) string {
	date := words.Time(e.Date)
	targets := "targets"
	if e.Moved >= 0 {
		targets = words.Count(e.Moved, "target")
	}
	switch e.Kind {
	case eventJoining:
		return fmt.Sprintf("%s joins at %s and takes over %s", e.Node, date, targets)
	case eventJoined:
		return fmt.Sprintf("%s joined and took over %s", e.Node, targets)
	case eventReturned:
		return fmt.Sprintf("%s is back and took over %s", e.Node, targets)
	case eventLeaving:
		return fmt.Sprintf("%s leaves at %s and hands over %s", e.Node, date, targets)
	case eventLeft:
		return fmt.Sprintf("%s left; others took over %s", e.Node, targets)
	case eventDied:
		return fmt.Sprintf("%s died; others took over %s", e.Node, targets)
	case eventFenced:
		return fmt.Sprintf("%s withdrew: it was stopped, or its clock is wrong; others took over %s", e.Node, targets)
	case eventAside:
		return fmt.Sprintf("%s stepped aside because %s; others took over %s", e.Node, e.Text, targets)
	case eventConflict:
		return fmt.Sprintf("another process has the name %s; this one serves nothing until that one is gone", e.Node)
	}
	return e.Node
}

// mergeEvents merges the events of several nodes, oldest first. Observations of the same change
// become one event. Two deaths with a return between them are different changes, as are two returns
// with a death between them.
func mergeEvents(lists ...[]Event) []Event {
	all := slices.Concat(lists...)
	slices.SortStableFunc(all, func(a, b Event) int {
		return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Kind, b.Kind))
	})
	type subject struct{ node, kind string }
	seen := map[subject][]int{} // indexes into merged
	merged := []Event{}
	for _, e := range all {
		about := subject{e.Node, normalizeKind(e.Kind)}
		same := slices.IndexFunc(seen[about], func(i int) bool { return e.isDuplicateOf(&merged[i]) })
		if same >= 0 {
			merged[seen[about][same]].merge(e)
			continue
		}
		seen[about] = append(seen[about], len(merged))
		merged = append(merged, e)
		if e.Kind == eventDied {
			delete(seen, subject{e.Node, eventJoined})
		} else if e.endsDeath() {
			delete(seen, subject{e.Node, eventDied})
		}
	}
	return merged
}

// merge adds another node's observation of the same event.
func (e *Event) merge(other Event) {
	isReturn := e.Kind == eventReturned || other.Kind == eventReturned
	if e.IsPartial && other.IsPartial && e.Moved > 0 && other.Moved > 0 {
		text := strings.TrimSuffix(e.Text, words.Count(e.Moved, "target"))
		e.Moved += other.Moved
		e.Text = text + words.Count(e.Moved, "target")
	} else if other.Moved > e.Moved {
		e.Moved, e.Text, e.IsPartial = other.Moved, other.Text, other.IsPartial
	}
	if isReturn {
		e.Kind = eventReturned
		e.Text = describeEvent(e)
	}
}

// normalizeKind maps eventReturned to eventJoined, because not all nodes have a record of the
// earlier failure.
func normalizeKind(kind string) string {
	if kind == eventReturned {
		return eventJoined
	}
	return kind
}

// endsDeath reports whether e shows that its node has come back from an earlier death.
func (e *Event) endsDeath() bool {
	return normalizeKind(e.Kind) == eventJoined || e.Kind == eventAside
}

// isDuplicateOf reports whether two events with the same kind and node describe the same change.
// The time of a death varies, because each observer uses the last proof of life that it received.
func (e *Event) isDuplicateOf(other *Event) bool {
	if e.Kind != eventDied && (!e.Date.IsZero() || !other.Date.IsZero()) {
		return e.Date.Equal(other.Date)
	}
	return e.Seen != other.Seen && e.At.Sub(other.At).Abs() < eventMergeWindow
}
