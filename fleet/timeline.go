package fleet

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// Kinds of events.
const (
	EventJoining  = "joining"  // announced when it will start to serve
	EventJoined   = "joined"   // started to serve
	EventLeaving  = "leaving"  // announced when it will stop
	EventLeft     = "left"     // stopped as announced
	EventDied     = "died"     // was found dead
	EventFenced   = "fenced"   // withdrew at once: it was stopped, or its clock is wrong
	EventAside    = "aside"    // gave up its targets because of a fault
	EventReturned = "returned" // serves again after it died, was fenced or stood aside
	EventIsolated = "isolated" // lost contact with all its peers, which kept running
	EventConflict = "conflict" // another process has its name
	EventReloaded = "reloaded" // loaded a new configuration
	EventRefused  = "refused"  // rejected an invalid configuration
	EventSkipped  = "skipped"  // missed a slot that it owned
	EventBalanced = "balanced" // gave up targets to balance the load

	EventStarted    = "started"    // began to run without a cluster
	EventNote       = "note"       // a job has vanished, gone quiet or multiplied
	EventUnobserved = "unobserved" // the history has a gap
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
	history   owner.View                 // built from members and loans on demand
	isStale   bool                       // history predates the last update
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

// maxNodeEvents is the number of recent events in Node.Events.
const maxNodeEvents = 50

// listRecentEvents returns the latest events, preceded by earlier deaths that are still reported.
func (t *timeline) listRecentEvents(now time.Time) []Event {
	list := t.listEvents()
	earlier := list[:max(len(list)-maxNodeEvents, 0)]
	return NonNil(append(listUnresolvedDeaths(earlier, now), list[len(earlier):]...))
}

// historyView returns a View that includes the retained past members and loans.
func (t *timeline) historyView() owner.View {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.isStale {
		return t.history
	}

	members := make([]owner.Member, 0, len(t.members))
	for _, m := range t.members {
		if m.Until.IsZero() || m.From.Before(m.Until) {
			members = append(members, m)
		}
	}

	loans := slices.Collect(maps.Values(t.loans))
	t.history = t.history.With(members...).WithLoans(loans).WithQuorum(t.view.Quorum()).WithTopology(t.view.Topology())
	t.isStale = false
	return t.history
}

// update compares the peers and the View with the previous call, and records the changes as events.
// keys returns the targets whose moves are counted.
func (t *timeline) update(self string, peers []Peer, view owner.View, now time.Time, keys func() []owner.Locator) {
	t.mu.Lock()
	previousPeers := t.peers
	previousView := t.view
	last := t.updatedAt
	failed := findFailedNodes(t.events)

	t.peers = peers
	t.view = view
	t.updatedAt = now
	t.recordView(view, now)
	t.mu.Unlock()

	events := t.retractDeaths(self, diffPeers(previousPeers, peers, now), peers, now)
	if !last.IsZero() {
		events = append(events, t.listBalanceEvents(view, last, now, keys)...)
	}
	if len(events) == 0 {
		return
	}

	var changes []*Event
	for i := range events {
		e := &events[i]
		e.Seen = self
		if e.Kind == EventBalanced || e.Kind == EventIsolated {
			continue // these events are complete
		}

		if e.Kind == EventJoined && failed[e.Node] {
			e.Kind = EventReturned
		}
		e.IsPartial = view.SharesDiscovery(now)
		e.Moved = -1
		changes = append(changes, e)
	}

	if !last.IsZero() {
		m := moveCounter{before: previousView, after: view, locators: keys()}
		m.countMoved(changes, last.Add(-maxCountedAge))
	}
	for _, e := range changes {
		e.Text = describeEvent(e)
	}
	t.addEvents(events...)
}

// findFailedNodes returns the nodes that died, were fenced or stood aside.
func findFailedNodes(events []Event) map[string]bool {
	failed := map[string]bool{}
	for _, e := range events {
		if e.Kind == EventDied || e.Kind == EventFenced || e.Kind == EventAside {
			failed[e.Node] = true
		}
	}
	return failed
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

	t.recordLoans(view, now)
	t.isStale = true
}

// describeEvent returns e as a sentence. For an EventAside, e.Text must hold the reason.
func describeEvent(e *Event) string {
	date := humanize.TimeInUTC(e.Date)
	targets := "targets"
	if e.Moved >= 0 {
		targets = humanize.CountOf(e.Moved, "target")
	}

	switch e.Kind {
	case EventJoining:
		return fmt.Sprintf("%s joins at %s and takes over %s", e.Node, date, targets)
	case EventJoined:
		return fmt.Sprintf("%s joined and took over %s", e.Node, targets)
	case EventReturned:
		return fmt.Sprintf("%s is back and took over %s", e.Node, targets)
	case EventLeaving:
		return fmt.Sprintf("%s leaves at %s and hands over %s", e.Node, date, targets)
	case EventLeft:
		return fmt.Sprintf("%s left; others took over %s", e.Node, targets)
	case EventDied:
		return fmt.Sprintf("%s died; others took over %s", e.Node, targets)
	case EventFenced:
		return fmt.Sprintf("%s withdrew: it was stopped, or its clock is wrong; others took over %s", e.Node, targets)
	case EventAside:
		return fmt.Sprintf("%s stepped aside because %s; others took over %s", e.Node, e.Text, targets)
	case EventConflict:
		return fmt.Sprintf("another process has the name %s; this one serves nothing until that one is gone", e.Node)
	}
	return e.Node
}
