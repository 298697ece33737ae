package ci

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// A SkipList names the tests that may be skipped in CI.
type SkipList []skipRule

// A skipRule allows a skip if both the test and its message match, so a listed
// test that is skipped for another reason still fails the run.
type skipRule struct {
	tests  string // pattern of path.Match for the name of the test function
	reason string // part of the message of t.Skip
}

// ParseSkipList parses lines of a pattern for test names, blanks, and the
// reason. Empty lines and lines that start with # are ignored.
func ParseSkipList(text string) (SkipList, error) {
	var list SkipList
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}

		tests := strings.Fields(line)[0]
		reason := strings.TrimSpace(line[len(tests):])
		if reason == "" {
			return nil, fmt.Errorf("line %d: %s has no reason; add the message of its t.Skip", i+1, tests)
		}
		if _, err := path.Match(tests, ""); err != nil {
			return nil, fmt.Errorf("line %d: %s: %w", i+1, tests, err)
		}

		list = append(list, skipRule{tests, reason})
	}
	return list, nil
}

// Unlisted returns the skipped tests of a run that the list does not allow,
// each with its message.
func (l SkipList) Unlisted(run *Run) []string {
	var unlisted []string
	for _, t := range run.Tests() {
		if t.Outcome == Skipped && !l.allows(t) {
			unlisted = append(unlisted, t.Name()+": skipped: "+skipMessage(t))
		}
	}
	return unlisted
}

// allows reports whether the list has a skipped test and its message.
func (l SkipList) allows(t *Result) bool {
	message := skipMessage(t)
	return slices.ContainsFunc(l, func(rule skipRule) bool {
		matches, _ := path.Match(rule.tests, t.topLevel())
		return matches && strings.Contains(message, rule.reason)
	})
}

// skipMessage returns the output of a skipped test as one line.
func skipMessage(t *Result) string {
	isSkipLine := func(line string) bool { return strings.Contains(line, "--- SKIP") }
	lines := slices.DeleteFunc(slices.Clone(t.output), isSkipLine)
	return strings.Join(strings.Fields(strings.Join(lines, "")), " ")
}
