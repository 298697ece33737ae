package graph

import (
	"fmt"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/base/charset"
)

// didYouMean returns "; did you mean "x"?" for the candidate nearest to name, or the empty string if
// none is near. It first names a letter that looks like a Latin one.
func didYouMean(name string, candidates []string) (hint string) {
	if letter := charset.DescribeForeignLetter(name); letter != "" {
		hint = "; it has " + letter
	}
	if best := findNearest(name, candidates); best != "" {
		hint += fmt.Sprintf("; did you mean %q?", best)
	}
	return hint
}

// prometheusHints describes the replacements for common Prometheus settings.
var prometheusHints = map[string]string{
	"metric_relabel_configs": "forward to a prometheus.relabel that has the rules",
	"relabel_configs":        "take the targets from a discovery.relabel that has the rules",
	"static_configs":         `write targets = [{"__address__" = "host:port"}]`,
}

// suggestArgument returns the result of didYouMean, or else a hint from prometheusHints.
func suggestArgument(name string, candidates []string) string {
	near := didYouMean(name, candidates)
	for _, word := range []string{name, name + "s"} {
		if near == "" && prometheusHints[word] != "" {
			near = "; " + prometheusHints[word]
		}
	}
	return near
}

// DidYouMean is didYouMean for settings in files of other formats.
func DidYouMean(name string, candidates []string) string { return didYouMean(name, candidates) }

// findNearest returns the closest candidate that name may be a misspelling of, or "". Ties are
// broken alphabetically.
func findNearest(name string, candidates []string) string {
	best := ""
	minDistance := 0
	for _, c := range slices.Sorted(slices.Values(candidates)) {
		d := editDistance(name, c)
		isNearer := best == "" || d < minDistance
		if isNearer && isMisspelling(name, c, d) {
			best = c
			minDistance = d
		}
	}
	return best
}

// isMisspelling reports whether name may be a misspelling of c, given their edit distance d. At
// most about a third of name may differ, and no word may become a different word: min_version is
// not a suggestion for max_version.
func isMisspelling(name, c string, d int) bool {
	if d > len(name)/3+1 {
		return false
	}

	x, y := splitWords(name), splitWords(c)
	if len(x) != len(y) {
		return d <= 3 && !slices.ContainsFunc(x, matchExtraNegation(y)) && !slices.ContainsFunc(y, matchExtraNegation(x))
	}

	for i := range x {
		if !isWordTypo(x[i], y[i]) {
			return false
		}
	}
	return true
}

// splitWords splits a name at underscores and dots.
func splitWords(name string) []string {
	return strings.FieldsFunc(name, func(r rune) bool { return r == '_' || r == '.' })
}

// isWordTypo reports whether word a may be a misspelling of b.
func isWordTypo(a, b string) bool {
	short, long := a, b
	if len(a) > len(b) {
		short, long = b, a
	}

	switch {
	case a == b:
		return true
	case strings.Trim(a, digits) == strings.Trim(b, digits): // ipv4 and ipv6
		return false
	case slices.Contains(negations, strings.TrimSuffix(long, short)):
		return false
	}

	for _, pair := range opposites {
		if slices.Contains(pair[:], a) && slices.Contains(pair[:], b) {
			return false
		}
	}
	return editDistance(a, b) <= (max(len(a), len(b))+2)/3
}

const digits = "0123456789"

// negations lists prefixes that invert the meaning of a word.
var negations = []string{"no", "non", "not", "un", "in", "dis", "without", "disable", "disabled"}

// opposites are pairs of words that look alike.
var opposites = [][2]string{
	{"min", "max"}, {"include", "exclude"}, {"included", "excluded"}, {"lowercase", "uppercase"}, {"lower", "upper"},
	{"inbound", "outbound"}, {"import", "export"}, {"increase", "decrease"}, {"internal", "external"},
	{"ingress", "egress"}, {"before", "after"},
}

// matchExtraNegation returns a function that reports whether a word is a negation that
// others lack.
func matchExtraNegation(others []string) func(string) bool {
	return func(word string) bool { return slices.Contains(negations, word) && !slices.Contains(others, word) }
}

// editDistance returns the number of byte insertions, deletions, substitutions and adjacent
// transpositions that turn a into b (optimal string alignment).
func editDistance(a, b string) int {
	// Only three rows of the matrix are needed: the current one, and the two above it.
	before := make([]int, len(b)+1)
	last := make([]int, len(b)+1)
	row := make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}

	for i := 1; i <= len(a); i++ {
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(last[j]+1, row[j-1]+1, last[j-1]+cost)

			isTransposition := i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1]
			if isTransposition {
				row[j] = min(row[j], before[j-2]+1)
			}
		}

		free := before
		before = last
		last = row
		row = free
	}
	return last[len(b)]
}
