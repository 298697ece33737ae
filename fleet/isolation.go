package fleet

import (
	"slices"
	"time"
)

// retractDeaths corrects the record of a node that was cut off. Such a node finds all its peers
// dead, and later alive. Their deaths and returns are replaced by one EventIsolated.
func (t *timeline) retractDeaths(self string, events []Event, peers []Peer, now time.Time) []Event {
	t.mu.Lock()
	defer t.mu.Unlock()

	if isAlone(peers) {
		t.aloneAt = now
	}

	var kept []Event
	for _, e := range events {
		i := t.findDeathInIsolation(e)
		if i < 0 {
			kept = append(kept, e)
			continue
		}

		isolated := Event{
			At:    t.events[i].At,
			Seen:  self,
			Node:  self,
			Kind:  EventIsolated,
			Moved: -1,
			Text:  self + " lost contact with all its peers",
		}
		t.events = slices.Delete(t.events, i, i+1)

		isSame := func(o Event) bool { return o.Kind == EventIsolated && o.At.Sub(isolated.At).Abs() < isolationWindow }
		if !slices.ContainsFunc(t.events, isSame) && !slices.ContainsFunc(kept, isSame) {
			kept = append(kept, isolated)
		}
	}
	return kept
}

// isolationWindow is how far apart the last proofs of life of the peers are in one isolation.
const isolationWindow = 2 * time.Second

// isAlone reports whether all peers have departed, and several of them were found dead.
func isAlone(peers []Peer) bool {
	dead := 0
	for _, p := range peers {
		if !p.Self && !p.Gone {
			return false
		}
		if p.Down {
			dead++
		}
	}
	return dead >= 2
}

// findDeathInIsolation returns the index of the death that e revokes, if this node was alone after
// that death, or -1. The caller must hold mu.
func (t *timeline) findDeathInIsolation(e Event) int {
	if e.Kind != EventReturned {
		return -1
	}

	for i, o := range slices.Backward(t.events) {
		if o.Node != e.Node {
			continue
		}
		if o.Kind == EventDied && !t.aloneAt.Before(o.At) {
			return i
		}
		break // only the node's latest event counts
	}
	return -1
}
