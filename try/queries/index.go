package queries

import (
	"maps"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql/parser"
)

// An entry is a query with its file.
type entry struct {
	*query
	file *File
}

// An index finds the queries of a Set by the metrics that they read. Its numbers are positions in
// entries.
type index struct {
	entries []entry
	byName  map[string][]int
	unnamed []int // unread texts, and queries with a selector that does not enumerate its names

	recordings map[string][]parser.Expr // the expressions of recording rules, by the name that they record
	uses       map[parser.Node]*use     // by selector
}

func (s *Set) loadIndex() *index {
	s.indexOnce.Do(func() {
		s.index.byName = map[string][]int{}
		s.index.recordings = map[string][]parser.Expr{}
		s.index.uses = map[parser.Node]*use{}
		for _, f := range s.Files {
			for _, q := range slices.Concat(f.queries, f.unread, f.mentions) {
				s.index.add(entry{q, f})
			}
		}
	})
	return &s.index
}

func (x *index) add(e entry) {
	position := len(x.entries)
	x.entries = append(x.entries, e)

	if e.unread != nil {
		x.unnamed = append(x.unnamed, position)
	}
	if e.record != "" && e.tree != nil {
		x.recordings[e.record] = append(x.recordings[e.record], e.tree)
	}

	for i, u := range e.uses {
		x.uses[u.node] = &e.uses[i]

		names, areKnown := listValues(u.matchers, model.MetricNameLabel)
		if !areKnown {
			x.unnamed = append(x.unnamed, position)
		}
		for _, name := range names {
			x.byName[name] = append(x.byName[name], position)
		}
	}
}

// listReaders returns the positions of the queries that may read a scope, in ascending order.
func (x *index) listReaders(scope Scope) []int {
	positions := slices.Clone(x.unnamed)
	if names, areKnown := scope.listNames(); areKnown {
		for _, name := range names {
			positions = append(positions, x.byName[name]...)
		}
	} else {
		for _, readers := range x.byName {
			positions = append(positions, readers...)
		}
	}

	slices.Sort(positions)
	return slices.DeleteFunc(slices.Compact(positions), func(i int) bool { return !x.entries[i].mayRead(scope) })
}

// visitReaders calls visit for each query that may read a scope. If it returns true for a recording
// rule, the readers of that rule follow, with its name as recorded.
func (x *index) visitReaders(scope Scope, visit func(position int, recorded string) bool) {
	names := []string{""}
	for next := 0; next < len(names); next++ {
		if next > 0 {
			scope = selectMetric(names[next])
		}

		for _, i := range x.listReaders(scope) {
			follows := visit(i, names[next])
			if record := x.entries[i].record; follows && !slices.Contains(names, record) {
				names = append(names, record)
			}
		}
	}
}

func (q *query) mayRead(scope Scope) bool {
	if q.unread != nil && scope.isNamedIn(q.unread) {
		return true
	}
	return slices.ContainsFunc(q.uses, func(u use) bool { return scope.overlaps(u.matchers) })
}

// Narrow returns the queries and unread texts that may read a scope, also through recording rules.
// An effect within the scope has the same result for both sets.
func (s *Set) Narrow(scope Scope) *Set {
	x := s.loadIndex()
	narrow := &Set{whole: s.findWhole()}

	isReader := map[int]bool{}
	x.visitReaders(scope, func(i int, _ string) bool {
		isReader[i] = true
		return true
	})

	parts := map[*File]*File{}
	for _, i := range slices.Sorted(maps.Keys(isReader)) {
		e := x.entries[i]
		part := parts[e.file]
		if part == nil {
			part = &File{Path: e.file.Path}
			parts[e.file] = part
			narrow.Files = append(narrow.Files, part)
		}

		part.queries = append(part.queries, e.query)
		if e.text != "" {
			part.Queries++
		}
	}
	return narrow
}

// findWhole returns the set that was read.
func (s *Set) findWhole() *Set {
	if s.whole != nil {
		return s.whole
	}
	return s
}
