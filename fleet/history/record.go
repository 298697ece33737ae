package history

import (
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
)

const (
	// Events and problems each have maxListBytes, so that a flapping target does not displace the death of
	// a node. That is enough for about 2,000 entries.
	maxListBytes = 512 << 10
	entryBytes   = 200 // of an encoded entry without its texts
	maxTextBytes = 2000
	maxPeriods   = 200

	// maxSkew is how far apart two nodes may date the same instant.
	maxSkew = 5 * time.Second
)

// A Record is what a node knows about the past of the fleet. It is immutable. Its JSON is stored, and
// sent between nodes.
type Record struct {
	Events   []fleet.Event `json:"events"`           // the oldest first
	Problems []episode     `json:"problems"`         // by their end
	Observed []period      `json:"observed"`         // the oldest first
	Dropped  time.Time     `json:"dropped,omitzero"` // of the latest entry that the limits have displaced
	Jobs     jobWatch      `json:"jobs"`
}

// A period is a time in which at least one node was recording.
type period struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// An episode is a time in which at least one node had a problem.
type episode struct {
	Start    fleet.Event `json:"start"`
	Lasted   time.Time   `json:"lasted,omitzero"`   // when it was last found to continue
	Resolved time.Time   `json:"resolved,omitzero"` // when a node last found it to be over
}

func (e episode) end() time.Time { return chooseLater(e.Lasted, e.Resolved) }

func chooseLater(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// newRecord returns the Record of the events that nodes have reported at a time.
func newRecord(at time.Time, lists ...[]fleet.Event) (r Record) {
	latest := map[string]int{} // indexes into r.Problems
	for _, e := range fleet.MergeEvents(lists...) {
		e.Text = shortenText(e.Text)
		e.Problem = shortenText(e.Problem)

		switch i, hasStarted := latest[e.Problem]; {
		case e.Kind == fleet.EventProblem:
			latest[e.Problem] = len(r.Problems)
			r.Problems = append(r.Problems, episode{Start: e, Lasted: chooseLater(at, e.At)})
		case e.Kind != fleet.EventResolved:
			r.Events = append(r.Events, e)
		case hasStarted:
			r.Problems[i] = episode{Start: r.Problems[i].Start, Resolved: e.At}
		}
	}
	return r
}

// shortenText cuts between words, because a part of a secret would not be masked.
func shortenText(text string) string {
	if len(text) <= maxTextBytes {
		return text
	}
	return text[:strings.LastIndexByte(text[:maxTextBytes-len("…")], ' ')+1] + "…"
}

// merge returns the union of two records, within the limits.
func (r Record) merge(other Record, now time.Time) Record {
	if len(other.Events) > 0 {
		r.Events = fleet.UniteEvents(r.Events, other.Events)
	}
	if len(other.Problems) > 0 {
		r.Problems = uniteEpisodes(slices.Concat(r.Problems, other.Problems))
	}
	if other.Jobs.supersedes(r.Jobs, now) {
		r.Jobs = other.Jobs
	}

	r.Observed = unitePeriods(slices.Concat(r.Observed, other.Observed))
	r.Dropped = chooseLater(r.Dropped, other.Dropped)
	return r.trim()
}

func uniteEpisodes(all []episode) (united []episode) {
	slices.SortStableFunc(all, func(a, b episode) int { return a.Start.At.Compare(b.Start.At) })

	latest := map[string]int{} // indexes into united
	for _, e := range all {
		i, exists := latest[e.Start.Problem]
		if !exists || e.Start.At.After(united[i].end()) {
			latest[e.Start.Problem] = len(united)
			united = append(united, e)
			continue
		}

		united[i].Lasted = chooseLater(united[i].Lasted, e.Lasted)
		united[i].Resolved = chooseLater(united[i].Resolved, e.Resolved)
	}

	slices.SortStableFunc(united, func(a, b episode) int { return a.end().Compare(b.end()) })
	return united
}

func unitePeriods(all []period) (united []period) {
	slices.SortFunc(all, func(a, b period) int { return a.From.Compare(b.From) })
	for _, p := range all {
		if last := len(united) - 1; last >= 0 && !p.From.After(united[last].To) {
			united[last].To = chooseLater(united[last].To, p.To)
		} else {
			united = append(united, p)
		}
	}
	return united[max(len(united)-maxPeriods, 0):]
}

// trim drops the oldest entries beyond the limits.
func (r Record) trim() Record {
	if n := countExcess(r.Events, measureEvent); n > 0 {
		r.Dropped = chooseLater(r.Dropped, r.Events[n-1].At)
		r.Events = r.Events[n:]
	}

	if n := countExcess(r.Problems, func(e episode) int { return measureEvent(e.Start) }); n > 0 {
		r.Dropped = chooseLater(r.Dropped, r.Problems[n-1].end())
		r.Problems = r.Problems[n:]
	}
	return r
}

func measureEvent(e fleet.Event) int { return entryBytes + len(e.Text) + len(e.Problem) }

// countExcess returns how many entries at the start of a list do not fit into maxListBytes.
func countExcess[T any](list []T, measure func(T) int) int {
	bytes := 0
	for i, entry := range slices.Backward(list) {
		bytes += measure(entry)
		if bytes > maxListBytes {
			return i + 1
		}
	}
	return 0
}

// selectSince returns r without the events and problems that were over before a time.
func (r Record) selectSince(since time.Time) Record {
	r.Events = slices.DeleteFunc(slices.Clone(r.Events), func(e fleet.Event) bool { return e.At.Before(since) })
	r.Problems = slices.DeleteFunc(slices.Clone(r.Problems), func(e episode) bool { return e.end().Before(since) })
	return r
}

// hasObserved reports whether r covers the parts of some periods that precede a time.
func (r Record) hasObserved(periods []period, before time.Time) bool {
	isMissing := func(p period) bool {
		end := fleet.ChooseEarlier(p.To, before)
		covers := func(own period) bool { return !own.From.After(p.From) && !own.To.Before(end) }
		return p.From.Before(before) && !slices.ContainsFunc(r.Observed, covers)
	}
	return !slices.ContainsFunc(periods, isMissing)
}

// listEvents returns r as events, the oldest first. polled is the time of the last poll of all nodes.
func (r Record) listEvents(polled time.Time) []fleet.Event {
	list := r.listGaps()
	for _, p := range r.Problems {
		list = append(list, p.Start)

		end := p.Start
		end.At = p.end()
		switch {
		case !p.Lasted.Before(polled) && p.Lasted.After(p.Resolved):
			continue
		case p.Lasted.Sub(p.Resolved) < maxSkew:
			end.Kind = fleet.EventResolved
		default:
			end.Kind = fleet.EventUnobserved
			end.Text = "it is not known whether this has ended: " + end.Text
		}
		list = append(list, end)
	}

	list = append(list, r.Events...)
	slices.SortStableFunc(list, func(a, b fleet.Event) int { return a.At.Compare(b.At) })
	return list
}

// listGaps returns an event at the end of each period about which r may lack entries.
func (r Record) listGaps() (list []fleet.Event) {
	var end time.Time
	for _, p := range r.Observed {
		switch {
		case p.To.Before(r.Dropped):
			continue
		case end.IsZero():
			list = append(list, newGap(chooseLater(p.From, r.Dropped), "the history is complete only from here on"))
		default:
			list = append(list, newGap(p.From, "no node has a record of the "+humanize.Span(p.From.Sub(end))+" before this"))
		}
		end = p.To
	}
	return list
}

func newGap(at time.Time, text string) fleet.Event {
	return fleet.Event{At: at, Kind: fleet.EventUnobserved, Text: text, Moved: -1}
}
