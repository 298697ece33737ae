package queries

import (
	"fmt"
	"maps"
	"slices"
)

// A Verdict tells how a change affects queries.
type Verdict string

// The verdicts.
const (
	NotUsed  Verdict = "not used" // no query reads the series
	Safe     Verdict = "safe"
	Accepted Verdict = "accepted" // unknown or breaks, but with an Acceptance
	Unknown  Verdict = "unknown"
	Breaks   Verdict = "breaks"
)

func (v Verdict) rank() int { return slices.Index([]Verdict{Safe, Accepted, Unknown, Breaks}, v) }

// Passes reports whether the results of all queries are known to stay the same, or may change.
func (v Verdict) Passes() bool { return v == Safe || v == NotUsed || v == Accepted }

// A Result describes how a change affects the queries of a Set.
type Result struct {
	Verdict    Verdict   `json:"verdict"`  // the worst of any query
	Queries    int       `json:"queries"`  // that may read the changed series
	Findings   []Finding `json:"findings"` // those that break come first
	Accepted   []Finding `json:"accepted,omitempty"`
	Conditions []string  `json:"conditions,omitempty"` // under which the safe queries are safe
}

// A Finding is a query that breaks, or that may break.
type Finding struct {
	Verdict Verdict `json:"verdict"`
	File    string  `json:"file"`
	Entry   string  `json:"entry,omitempty"` // the document within the file, such as an entry of a ConfigMap
	Place   string  `json:"place"`           // the panel, rule, variable or line
	Query   string  `json:"query"`
	Reason  string  `json:"reason"`

	// Operand is a metric that the query combines with aggregates, and that would need the same lag.
	Operand string `json:"operand,omitempty"`
}

func (f Finding) String() string {
	if place := joinPlaces(f.File, joinPlaces(f.Entry, f.Place)); place != "" {
		return place + ": " + f.Reason
	}
	return f.Reason
}

// An Effect is a change of some series.
type Effect struct {
	scope Scope
	judge func(u use) outcome // of a selector that overlaps the scope

	labels     []string // that change, if the data is kept
	changesLag bool
	rule       *Aggregation // set by Aggregate
	recorded   string       // if set, the readers of this recording rule are judged, and not those of the scope
}

// An outcome is the verdict on one selector or query.
type outcome struct {
	verdict    Verdict
	reason     string
	operand    string // see Finding
	conditions []string
}

var (
	notUsed = outcome{verdict: NotUsed}
	safe    = outcome{verdict: Safe}
)

func breaks(format string, args ...any) outcome {
	return outcome{verdict: Breaks, reason: fmt.Sprintf(format, args...)}
}

func unknown(format string, args ...any) outcome {
	return outcome{verdict: Unknown, reason: fmt.Sprintf(format, args...)}
}

// pickWorse returns the outcome with the worse verdict, or else the first, with the conditions of both.
func pickWorse(a, b outcome) outcome {
	conditions := slices.Concat(a.conditions, subtract(b.conditions, a.conditions))
	if b.verdict.rank() > a.verdict.rank() {
		a = b
	}
	a.conditions = conditions
	return a
}

// Drop returns the Effect of dropping series.
func Drop(scope Scope) Effect {
	return Effect{scope: scope, judge: func(use) outcome { return breaks("reads series that are dropped") }}
}

// Doubt returns an Effect that is not known, so that no query for the series is safe.
func Doubt(scope Scope, reason string) Effect {
	return Effect{scope: scope, judge: func(use) outcome { return unknown("%s", reason) }}
}

// Check returns the verdict on a change that has the given effects.
func (s *Set) Check(effects ...Effect) Result {
	return s.CheckGroups(effects)[0]
}

// CheckEach returns the result for each effect, given that all apply together.
func (s *Set) CheckEach(effects ...Effect) []Result {
	return s.CheckGroups(slices.Collect(slices.Chunk(effects, 1))...)
}

// CheckGroups returns the result for each group of effects, given that all groups apply together.
func (s *Set) CheckGroups(groups ...[]Effect) []Result {
	c := checker{set: s, mixtures: newMixtureFinder(s, slices.Concat(groups...))}

	results := make([]Result, len(groups))
	for i, effects := range groups {
		results[i] = c.check(effects)
	}
	return results
}

// CheckAlone returns the result for an effect as if all other operands were aggregated with the same
// lag.
func (s *Set) CheckAlone(e Effect) Result {
	c := checker{set: s, mixtures: newMixtureFinder(s, []Effect{e})}
	c.mixtures.assumesAll = e.rule != nil
	return c.check([]Effect{e})
}

// A checker judges the effects of one change.
type checker struct {
	set      *Set
	mixtures *mixtureFinder
}

func (c checker) check(effects []Effect) Result {
	x := c.set.loadIndex()
	outcomes := map[int]outcome{}
	for _, e := range effects {
		for i, o := range c.judgeReaders(e) {
			if !o.verdict.Passes() && x.entries[i].accepts(e) {
				o.verdict = Accepted
			}
			outcomes[i] = pickWorse(outcomes[i], o)
		}
	}

	r := Result{Findings: []Finding{}}
	worst := notUsed
	for _, i := range slices.Sorted(maps.Keys(outcomes)) {
		q, o := x.entries[i], outcomes[i]
		worst = pickWorse(worst, o)
		if q.text != "" {
			r.Queries++
		}

		finding := Finding{o.verdict, q.file.Path, q.entry, q.place, q.text, o.reason, o.operand}
		switch o.verdict {
		case Accepted:
			r.Accepted = append(r.Accepted, finding)
		case Unknown, Breaks:
			r.Findings = append(r.Findings, finding)
		}
	}

	slices.SortStableFunc(r.Findings, func(a, b Finding) int { return b.Verdict.rank() - a.Verdict.rank() })
	r.Verdict = worst.verdict
	r.Conditions = worst.conditions
	return r
}

// judgeReaders returns the outcomes of the queries that an effect reaches, by their positions in the index.
func (c checker) judgeReaders(e Effect) map[int]outcome {
	x := c.set.loadIndex()
	outcomes := map[int]outcome{}
	x.visitReaders(e.scope, func(i int, recorded string) bool {
		e.recorded = recorded
		o := e.judgeQuery(x.entries[i].query, c.mixtures)
		if o.verdict == NotUsed {
			return false
		}

		outcomes[i] = pickWorse(outcomes[i], o)
		return e.changesLag
	})

	for _, i := range slices.Sorted(maps.Keys(outcomes)) {
		x.spreadFailure(outcomes, i)
	}
	return outcomes
}

// spreadFailure makes the readers of a recording rule unknown if its result changes. A user who accepts
// the finding about the rule must learn of them.
func (x *index) spreadFailure(outcomes map[int]outcome, position int) {
	record := x.entries[position].record
	if record == "" || outcomes[position].verdict.Passes() {
		return
	}

	for _, i := range x.byName[record] {
		if o, isJudged := outcomes[i]; !isJudged || o.verdict.Passes() {
			outcomes[i] = unknown("reads %s, whose recording rule is affected", record)
			x.spreadFailure(outcomes, i)
		}
	}
}

func (e Effect) judgeQuery(q *query, mixtures *mixtureFinder) outcome {
	if e.recorded != "" {
		e.scope = selectMetric(e.recorded)
		if e.rule != nil {
			e.judge = e.rule.judgeRecorded
		}
	}

	if q.unread != nil && e.scope.isNamedIn(q.unread) {
		return unknown("%s", q.unread.reason)
	}

	worst := notUsed
	for _, u := range q.uses {
		o := e.judgeUse(u)
		if o.verdict == Safe && e.changesLag {
			o = pickWorse(o, mixtures.judge(u))
		}
		worst = pickWorse(worst, o)
	}
	return worst
}

func (e Effect) judgeUse(u use) outcome {
	if !e.scope.overlaps(u.matchers) {
		return notUsed
	}
	o := e.judge(u)

	// label_values(job) depends on no metric in particular, but on its label.
	listsAllSeries := u.listed != "" && len(u.matchers)+len(u.filters) == 0
	if listsAllSeries && (len(e.labels) == 0 || o.verdict == Safe) {
		return notUsed
	}

	if o.verdict == Safe && u.hasAdHoc && len(e.labels) > 0 {
		o.conditions = append(o.conditions, adHocCondition)
	}
	if o.verdict == Breaks && u.hasVariableName {
		return unknown("has a variable in its metric name, and %s", o.reason)
	}
	return o
}
