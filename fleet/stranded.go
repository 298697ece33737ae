package fleet

import (
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// strandedTTL is how long a stranded backlog is remembered. An endpoint lists it for the same time.
const strandedTTL = 24 * time.Hour

// A strandedTracker remembers the backlogs of absent nodes, because a reload may replace or remove
// the endpoints that list them. It is safe for concurrent use.
type strandedTracker struct {
	env      *Env
	timeline *timeline
	started  time.Time

	mu       sync.Mutex
	backlogs []Backlog
	observed time.Time // the time to which their lags refer
}

// observeQueues records the stranded backlogs that the endpoints list, and forgets the obsolete ones. It
// removes the outdated ones from queues.
func (t *strandedTracker) observeQueues(queues []status.Endpoint, now time.Time) {
	isOutdated := func(b status.Backlog) bool { return t.hasMissedDeparture(b.Node, b.Seen) }
	for i, e := range queues {
		if slices.ContainsFunc(e.Stranded, isOutdated) {
			queues[i].Stranded = slices.DeleteFunc(slices.Clone(e.Stranded), isOutdated)
		}
	}

	listed := listPeerReports(queues, BacklogStranded)

	t.mu.Lock()
	defer t.mu.Unlock()

	var unlisted []Backlog
	for _, b := range t.backlogs {
		i := slices.IndexFunc(listed, b.isSameQueue)
		if i < 0 {
			b.Lag += now.Sub(t.observed)
			unlisted = append(unlisted, b)
		} else if b.Awaited.After(listed[i].Awaited) { // the endpoint has been reopened
			listed[i].Awaited = b.Awaited
		}
	}

	t.observed = now
	t.backlogs = t.dropObsolete(append(listed, unlisted...), now)
}

// dropObsolete removes the backlogs that have expired or may have been delivered.
func (t *strandedTracker) dropObsolete(backlogs []Backlog, now time.Time) []Backlog {
	if len(backlogs) == 0 {
		return nil
	}

	peers := t.env.ListPeers()
	return slices.DeleteFunc(backlogs, func(b Backlog) bool {
		predatesProcess := b.Seen.Before(t.started) // its node may have returned while this one was down
		hasExpired := now.Sub(b.Seen) > strandedTTL
		return predatesProcess || hasExpired || hasRunSince(peers, b.Node, b.Seen) || t.hasMissedDeparture(b.Node, b.Seen)
	})
}

// hasMissedDeparture reports whether a node has left as planned after its report at seen, while this node was
// paused or cut off. That report is outdated; the peers that saw the node leave know if a backlog remains.
func (t *strandedTracker) hasMissedDeparture(node string, seen time.Time) bool {
	events := t.timeline.listEvents()
	hasEvent := func(kind string) bool {
		return slices.ContainsFunc(events, func(e Event) bool { return e.Node == node && e.Kind == kind && e.Date.After(seen) })
	}
	return hasEvent(EventLeft) && !hasEvent(EventLeaving)
}

func (t *strandedTracker) listBacklogs() []Backlog {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.backlogs)
}

// hasRunSince reports whether the named node is running, or has begun to serve after since.
func hasRunSince(peers []Peer, name string, since time.Time) bool {
	return slices.ContainsFunc(peers, func(p Peer) bool {
		isRunning := !p.Gone && !p.Down
		return p.Name == name && (isRunning || p.From.After(since))
	})
}

// isSameQueue reports whether b and other describe the same queue of a peer. A renamed endpoint
// repeats the last report under its new name.
func (b Backlog) isSameQueue(other Backlog) bool {
	isSameEndpoint := b.Component == other.Component && b.Endpoint == other.Endpoint
	isSameReport := b.URL == other.URL && b.Items == other.Items && b.Seen.Equal(other.Seen)
	return b.Node == other.Node && (isSameEndpoint || isSameReport)
}

// listStranded returns the stranded backlogs that n remembers or its endpoints list, with duplicates.
func (n *Node) listStranded() []Backlog {
	return slices.Concat(n.Stranded, listPeerReports(n.Queues, BacklogStranded))
}
