package series

import (
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/labels"
)

// A cut divides series by the alphabetical order of a label. Unlike a hash, a query can express it, so it
// serves both for sampling and for splitting queries.
type cut struct{ label, pivot string }

// maxPivot keeps the expression of a cut within the nesting that receivers parse.
const maxPivot = 200

func (c cut) isBelow(set labels.Labels) bool { return set.Get(c.label) < c.pivot }

// buildMatchers returns the matchers for the series below the cut, and for the others.
func (c cut) buildMatchers() (below, rest *labels.Matcher) {
	pattern := ""
	for _, r := range slices.Backward([]rune(c.pivot)) {
		pattern = fmt.Sprintf(`(?:[^\x00-\x{%x}]|\x{%x}%s)`, r, r, pattern)
	}
	pattern += "(?s:.*)"

	below = labels.MustNewMatcher(labels.MatchNotRegexp, c.label, pattern)
	return below, labels.MustNewMatcher(labels.MatchRegexp, c.label, pattern)
}

// findCut returns a cut with series on both sides. Among fairly even cuts it prefers the instance and avoids
// the metric name, so that a sample has as many metrics as possible.
func findCut(list []*summary) (best cut, ok bool) {
	values := map[string][]string{}
	for _, s := range list {
		s.labels.Range(func(l labels.Label) { values[l.Name] = append(values[l.Name], l.Value) })
	}
	for _, name := range receiverLabels {
		delete(values, name)
	}

	bestScore := 0
	for _, name := range slices.Sorted(maps.Keys(values)) {
		pivot, score := findPivot(values[name], len(list))
		isEven := 4*score >= len(list)
		if isEven && name == instanceLabel {
			return cut{name, pivot}, true
		}

		if isEven && name != nameLabel {
			score += len(list)
		}
		if score > bestScore {
			best, bestScore = cut{name, pivot}, score
		}
	}
	return best, bestScore > 0
}

// findPivot returns the value that divides total series most evenly, and the size of the smaller part.
// The series that lack the label have no element in values.
func findPivot(values []string, total int) (pivot string, smaller int) {
	slices.Sort(values)

	previous := ""
	for i, v := range values {
		v = v[:min(len(v), maxPivot)]
		above := len(values) - i
		size := min(above, total-above)
		if v != previous && size > smaller && utf8.ValidString(v) {
			pivot, smaller = v, size
		}
		previous = v
	}
	return pivot, smaller
}
