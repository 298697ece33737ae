package queries

import (
	"regexp/syntax"
	"slices"
	"strings"
)

// maxLiterals is above the number of metric names in a fleet, and bounds the memory for a pattern
// such as [a-z]{9}.
const maxLiterals = 20_000

// listLiterals returns all strings that an anchored regular expression matches, or nil if they are
// too many. Prometheus' SetMatches stops at 256.
func listLiterals(pattern string) []string {
	if !strings.ContainsAny(pattern, `\.+*?()[]{}^$`) {
		return strings.Split(pattern, "|")
	}
	if strings.ContainsAny(pattern, "*+") { // saves parsing most other patterns
		return nil
	}

	parsed, err := syntax.Parse(pattern, syntax.Perl|syntax.DotNL)
	if err != nil {
		return nil
	}
	return expandPattern(parsed)
}

func expandPattern(re *syntax.Regexp) (literals []string) {
	switch re.Op {
	case syntax.OpEmptyMatch:
		return []string{""}
	case syntax.OpLiteral:
		if re.Flags&syntax.FoldCase == 0 {
			return []string{string(re.Rune)}
		}
	case syntax.OpCharClass:
		return expandClass(re.Rune)
	case syntax.OpCapture, syntax.OpAlternate:
		return expandAlternatives(re.Sub)
	case syntax.OpQuest:
		return expandAlternatives([]*syntax.Regexp{{Op: syntax.OpEmptyMatch}, re.Sub[0]})
	case syntax.OpConcat:
		literals = []string{""}
		for _, part := range re.Sub {
			literals = joinAll(literals, expandPattern(part))
		}
	}
	return literals
}

func expandClass(ranges []rune) (literals []string) {
	for bounds := range slices.Chunk(ranges, 2) {
		if len(literals)+int(bounds[1]-bounds[0]) > maxLiterals {
			return nil
		}
		for r := bounds[0]; r <= bounds[1]; r++ {
			literals = append(literals, string(r))
		}
	}
	return literals
}

func expandAlternatives(alternatives []*syntax.Regexp) (literals []string) {
	for _, re := range alternatives {
		more := expandPattern(re)
		if more == nil || len(literals)+len(more) > maxLiterals {
			return nil
		}
		literals = append(literals, more...)
	}
	return literals
}

// joinAll returns each prefix with each suffix, or nil if the results are too many.
func joinAll(prefixes, suffixes []string) (joined []string) {
	if len(prefixes)*len(suffixes) > maxLiterals {
		return nil
	}

	for _, prefix := range prefixes {
		for _, suffix := range suffixes {
			joined = append(joined, prefix+suffix)
		}
	}
	return joined
}
