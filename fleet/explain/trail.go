// Package explain has the query and the result of divvy fleet why. A trail is the path of a series or a line
// through one node, up to the step where it ends. Package try/why finds them.
package explain

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

// A Query names the missing data.
type Query struct {
	Text  string `json:"text"`           // a selector, or the name of a log
	Line  string `json:"line,omitempty"` // of that log
	Limit int    `json:"limit"`          // of the targets or logs that a node examines
}

// maxText bounds the time that stages need for a line.
const maxText = 16 << 10

// Parse returns the selector of q. It is empty if q names a log.
func (q Query) Parse() (selector.Selector, error) {
	if len(q.Text)+len(q.Line) > maxText {
		return nil, errors.New("the query is longer than 16 KiB; use divvy try for such a line")
	}

	s, err := selector.Parse(q.Text)
	isBare := !selector.Like(q.Text)
	isExpression := strings.HasSuffix(q.Text, ")") && !path.IsAbs(q.Text)
	mayBeLog := err != nil || q.Line != "" || strings.ContainsAny(q.Text, "/.")
	switch {
	case err == nil && len(s) == 0, isExpression:
		return nil, errors.New(`name a metric such as orders_total{job="shop"}, or the path of a log`)
	case isBare && mayBeLog:
		return nil, nil
	}
	return s, err
}

// The values of Step.Stage.
const (
	Discovery  = "discovery"
	Source     = "source"
	Processing = "processing"
	Delivery   = "delivery"
)

// A Step is the effect of one component, rule or stage.
type Step struct {
	Stage     string `json:"stage"`
	Component string `json:"component,omitempty"`
	Position  string `json:"position,omitempty"` // FILE:LINE
	Text      string `json:"text"`
}

// An Outcome says how a trail ends.
type Outcome string

// The outcomes.
const (
	NotFound   Outcome = "not found"
	Down       Outcome = "down"
	NotExposed Outcome = "not exposed"
	Unreadable Outcome = "unreadable"
	Quiet      Outcome = "quiet"
	Dropped    Outcome = "dropped"
	Lost       Outcome = "lost"
	Renamed    Outcome = "renamed"
	Aggregated Outcome = "aggregated"
	Waiting    Outcome = "waiting"
	Rejected   Outcome = "rejected"
	Unknown    Outcome = "unknown"
	Sent       Outcome = "sent"
)

// Evidence says how sure it is that a trail is about the wanted item. A report has only the best trails.
type Evidence int

// The degrees of evidence.
const (
	NoMatch      Evidence = iota // nothing resembles the item
	AnySource                    // a target has none of its labels, and so contradicts none
	SimilarInput                 // a target or pattern resembles its source, and is not collected
	SameSource                   // a target has its labels
	SameItem
)

// A Trail has the steps of one item, and stands for others that end alike.
type Trail struct {
	Outcome  Outcome  `json:"outcome"`
	Job      string   `json:"job,omitempty"`
	Count    int      `json:"count"` // of the series, targets or logs
	Nodes    []string `json:"nodes"`
	Steps    []Step   `json:"steps"`
	Evidence Evidence `json:"evidence"`
	Variant  string   `json:"variant,omitempty"` // tells apart trails that end at the same place, such as by their tenant
	Awaited  string   `json:"awaited,omitempty"` // the URL of an endpoint to which other nodes must deliver first
}

// A Report is the response of /api/v0/fleet/why, or one node's part of it.
type Report struct {
	Trails   []Trail  `json:"trails"`
	Matching int      `json:"matching"` // targets and logs that may have the item
	Examined int      `json:"examined"`
	Notes    []string `json:"notes,omitempty"`  // about the limits of the result
	Unseen   string   `json:"unseen,omitempty"` // a node's note for the case that no node finds the item
}

// Add adds t, or counts it with a trail that ends alike.
func (r *Report) Add(t Trail) {
	i := slices.IndexFunc(r.Trails, func(other Trail) bool { return other.findKey() == t.findKey() })
	if i < 0 {
		r.Trails = append(r.Trails, t)
		return
	}

	same := &r.Trails[i]
	same.Nodes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(same.Nodes, t.Nodes))))
	if t.Evidence >= SameSource || t.Evidence == AnySource { // all nodes discover the same
		same.Count += t.Count
	}
}

func (t Trail) findKey() [5]string {
	last := t.Steps[len(t.Steps)-1]
	return [5]string{string(t.Outcome), t.Job, t.Variant, last.Component, path.Base(last.Position)}
}

// maxTrails is about what fits on two screens.
const maxTrails = 12

// Merge combines the reports of all nodes. The trails of items that are sent come last.
func Merge(parts []Report) (all Report) {
	var trails []Trail
	for _, part := range parts {
		all.Matching += part.Matching
		all.Examined += part.Examined
		all.Notes = append(all.Notes, part.Notes...)
		trails = append(trails, part.Trails...)
	}
	all.Notes = slices.Compact(slices.Sorted(slices.Values(all.Notes)))

	best := NoMatch
	hasItem := map[string]bool{} // by job
	for _, t := range trails {
		best = max(best, t.Evidence)
		hasItem[t.Job] = hasItem[t.Job] || t.Evidence == SameItem
	}

	for _, t := range trails {
		isOfSource := t.Evidence == SameSource || t.Evidence == AnySource
		if t.Evidence == best || (isOfSource && t.Job != "" && hasItem[t.Job]) {
			all.Add(t)
		}
	}

	if best < SameItem && parts[0].Unseen != "" {
		all.Notes = append(all.Notes, parts[0].Unseen)
	}

	rank := map[Outcome]int{NotExposed: -1, Sent: 1}
	slices.SortStableFunc(all.Trails, func(a, b Trail) int { return cmp.Or(rank[a.Outcome]-rank[b.Outcome], cmp.Compare(a.Job, b.Job)) })

	if more := len(all.Trails) - maxTrails; more > 0 {
		all.Trails = all.Trails[:maxTrails]
		all.Notes = append(all.Notes, fmt.Sprintf("Further results are not shown (%d). Add a job to the query.", more))
	}
	if all.Examined < all.Matching {
		all.Notes = append(all.Notes, `The others may end differently. Add a job or an instance, as in NAME{job="shop"}.`)
	}
	return all
}

// IsSent reports whether all examined items are sent without a known error.
func (r Report) IsSent() bool {
	return !slices.ContainsFunc(r.Trails, func(t Trail) bool { return t.Outcome != Sent })
}
