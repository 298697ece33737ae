package fleet

import (
	"cmp"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/base/humanize"
)

// MergeEvents merges the events of several nodes, oldest first. Observations of the same change
// become one event. Two deaths with a return between them are different changes, as are two returns
// with a death between them.
func MergeEvents(lists ...[]Event) []Event {
	return mergeEvents(slices.Concat(lists...), (*Event).merge)
}

// UniteEvents is like MergeEvents for lists that may include the same observations, so it adds up no numbers.
// It drops the deaths that their observer has retracted since.
func UniteEvents(lists ...[]Event) []Event {
	all := slices.Concat(lists...)
	isolations := slices.DeleteFunc(slices.Clone(all), func(e Event) bool { return e.Kind != EventIsolated })

	isRetracted := func(e Event) bool {
		return e.Kind == EventDied && slices.ContainsFunc(isolations, func(i Event) bool {
			return i.Seen == e.Seen && i.At.Sub(e.At).Abs() < isolationWindow
		})
	}
	return mergeEvents(slices.DeleteFunc(all, isRetracted), (*Event).unite)
}

// mergeEvents changes all in place.
func mergeEvents(all []Event, combine func(*Event, Event)) []Event {
	slices.SortStableFunc(all, func(a, b Event) int {
		return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Problem, b.Problem))
	})

	type subject struct{ node, kind string }
	seen := map[subject][]int{} // indexes into merged
	merged := []Event{}
	for _, e := range mergeProblemEvents(all) {
		if e.Problem != "" {
			merged = append(merged, e)
			continue
		}

		about := subject{e.Node, NormalizeEventKind(e.Kind)}
		same := slices.IndexFunc(seen[about], func(i int) bool { return e.isDuplicateOf(&merged[i]) })
		if same >= 0 {
			combine(&merged[seen[about][same]], e)
			continue
		}

		seen[about] = append(seen[about], len(merged))
		merged = append(merged, e)

		if e.Kind == EventDied {
			delete(seen, subject{e.Node, EventJoined})
		} else if e.endsDeath() {
			delete(seen, subject{e.Node, EventDied})
		}
	}
	return merged
}

// merge adds another node's observation of the same event.
func (e *Event) merge(other Event) {
	// Partial observations count different targets, so their numbers add up.
	bothArePartial := e.IsPartial && other.IsPartial
	if bothArePartial && e.Moved > 0 && other.Moved > 0 {
		text := strings.TrimSuffix(e.Text, humanize.CountOf(e.Moved, "target"))
		e.Moved += other.Moved
		e.Text = text + humanize.CountOf(e.Moved, "target")
	}
	e.unite(other)
}

// unite keeps the more complete of two accounts of the same event.
func (e *Event) unite(other Event) {
	if other.Moved > e.Moved {
		e.Moved = other.Moved
		e.Text = other.Text
		e.IsPartial = other.IsPartial
	}

	if e.Kind == EventReturned || other.Kind == EventReturned {
		e.Kind = EventReturned
		e.Text = describeEvent(e)
	}
}

// NormalizeEventKind maps EventReturned to EventJoined, because not all nodes have a record of the
// earlier failure.
func NormalizeEventKind(kind string) string {
	if kind == EventReturned {
		return EventJoined
	}
	return kind
}

// endsDeath reports whether e shows that its node has come back from an earlier death.
func (e *Event) endsDeath() bool {
	return NormalizeEventKind(e.Kind) == EventJoined || e.Kind == EventAside
}

// isDuplicateOf reports whether two events with the same kind and node describe the same change.
// The time of a death varies, because each observer uses the last proof of life that it received.
func (e *Event) isDuplicateOf(other *Event) bool {
	hasDate := !e.Date.IsZero() || !other.Date.IsZero()
	if e.Kind != EventDied && hasDate {
		return e.Date.Equal(other.Date)
	}
	if e.Seen == other.Seen {
		return e.At.Equal(other.At) && (e.Kind != EventNote || e.Text == other.Text)
	}
	return e.At.Sub(other.At).Abs() < eventMergeWindow
}
