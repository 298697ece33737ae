// Package explain has the query and the result of divvy fleet why. A trail is the path of a series or a line
// through one node, up to the step where it ends. Package try/why finds them.
//
// Invariant: a trail ends as Sent only if its steps lead from a source to an endpoint, and none is a gap.
//
// Invariant: a merged report has NotFound only if every node has searched all its targets and logs.
package explain

import (
	"cmp"
	"errors"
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

	// IsGap says that the step could not be examined, for the reason in Text. Its trail cannot end as Sent.
	IsGap bool `json:"isGap,omitempty"`
}

// An Outcome says how a trail ends. The zero value is Unknown.
type Outcome string

// The outcomes.
const (
	Unknown    Outcome = ""
	NotFound   Outcome = "not found"
	Down       Outcome = "down"
	NotExposed Outcome = "not exposed"
	Unreadable Outcome = "unreadable"
	Quiet      Outcome = "quiet"
	Dropped    Outcome = "dropped"
	Lost       Outcome = "lost"
	Renamed    Outcome = "renamed"
	Aggregated Outcome = "aggregated"
	Misdated   Outcome = "misdated"
	Collides   Outcome = "collides"
	Waiting    Outcome = "waiting"
	Rejected   Outcome = "rejected"
	Sent       Outcome = "sent"
)

const unknownText = "unknown"

// String returns the outcome as users read it.
func (o Outcome) String() string { return cmp.Or(string(o), unknownText) }

// MarshalText implements encoding.TextMarshaler.
func (o Outcome) MarshalText() ([]byte, error) { return []byte(o.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (o *Outcome) UnmarshalText(text []byte) error {
	*o = Outcome(text)
	if *o == unknownText {
		*o = Unknown
	}
	return nil
}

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

	AwaitedTenant string `json:"awaitedTenant,omitempty"` // whose data that is

	// IsSibling says that the target is dropped from among others that may have the item. Its trail is shown
	// beside theirs, although it has less evidence.
	IsSibling bool `json:"isSibling,omitempty"`
}

// isComplete reports whether t leads from a source to an endpoint without a gap.
func (t Trail) isComplete() bool {
	hasSource := slices.ContainsFunc(t.Steps, func(s Step) bool { return s.Stage == Source })
	hasGap := slices.ContainsFunc(t.Steps, func(s Step) bool { return s.IsGap })
	return hasSource && !hasGap && t.Steps[len(t.Steps)-1].Stage == Delivery
}

// A Report is the response of /api/v0/fleet/why, or one node's part of it.
type Report struct {
	Trails   []Trail  `json:"trails"`
	Matching int      `json:"matching"` // targets and logs that may have the item
	Examined int      `json:"examined"`
	Notes    []string `json:"notes,omitempty"`  // about the limits of the result
	Unseen   string   `json:"unseen,omitempty"` // a node's note for the case that no node finds the item

	// Elsewhere is the number of matching targets that a node has discovered and leaves to others.
	Elsewhere int `json:"elsewhere,omitempty"`

	// HasUnshared says that the item has a source that would not move to another node, such as a file.
	HasUnshared bool `json:"hasUnshared,omitempty"`

	Writes []Write `json:"writes,omitempty"` // only of a node: the first ones of each target
}

// Add adds t, or counts it with a trail that ends alike.
func (r *Report) Add(t Trail) {
	if t.Outcome == Sent && !t.isComplete() {
		t.Outcome = Unknown
	}

	i := slices.IndexFunc(r.Trails, func(other Trail) bool { return other.findKey() == t.findKey() })
	if i < 0 {
		r.Trails = append(r.Trails, t)
		return
	}

	// All nodes discover the same, so each has the inputs that are not collected.
	same := &r.Trails[i]
	isDistinct := t.Evidence != NoMatch && (t.Evidence != SimilarInput || slices.Equal(same.Nodes, t.Nodes))
	if isDistinct {
		same.Count += t.Count
	}

	same.IsSibling = same.IsSibling || t.IsSibling
	same.Nodes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(same.Nodes, t.Nodes))))
}

func (t Trail) findKey() [5]string {
	last := t.Steps[len(t.Steps)-1]
	return [5]string{string(t.Outcome), t.Job, t.Variant, last.Component, path.Base(last.Position)}
}

// IsSent reports whether there are examined items, and all are sent without a known error.
func (r Report) IsSent() bool {
	return len(r.Trails) > 0 && !slices.ContainsFunc(r.Trails, func(t Trail) bool { return t.Outcome != Sent })
}
