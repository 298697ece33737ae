package ci

import (
	"regexp"
	"slices"
	"strings"
)

// SelectRemaining returns the arguments of go test for the tests that a run with -short has skipped
// or shortened: the flag -run, and their packages. It leaves out the skips that allowed lists,
// because these tests would be skipped again. It returns nil if no test remains.
func (run *Run) SelectRemaining(allowed SkipList) []string {
	var patterns, packages []string
	for _, t := range run.Tests() {
		isSkipped := t.Outcome == Skipped && !allowed.allows(t)
		if isSkipped || t.isShortened {
			patterns = append(patterns, matchExactly(t.Test))
			packages = append(packages, t.Package)
		}
	}
	if len(patterns) == 0 {
		return nil
	}

	// Sorted arguments are the same in every run, so go test can reuse its results.
	slices.Sort(patterns)
	slices.Sort(packages)
	return append([]string{"-run=" + strings.Join(slices.Compact(patterns), "|")}, slices.Compact(packages)...)
}

// matchExactly returns the value of -run that selects one test or subtest.
func matchExactly(name string) string {
	levels := strings.Split(name, "/")
	for i, level := range levels {
		levels[i] = "^" + regexp.QuoteMeta(level) + "$"
	}
	return strings.Join(levels, "/")
}
