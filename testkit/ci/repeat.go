package ci

import (
	"regexp"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/testkit/stall"
)

// A Repeat is a test function that gets a second attempt, and the reason.
type Repeat struct {
	Test  *Result
	Stall stall.Stall
}

// SelectRepeats returns the test functions of a failed run that get a second
// attempt. It returns nil unless a stall overlaps every failed test and subtest,
// because one failure without a stall fails the run anyway.
//
// A test forbids its repetition with t.Attr("repeat", "never"), for results that
// no stall excuses.
func (run *Run) SelectRepeats(stalls []stall.Stall) []Repeat {
	var repeats []Repeat
	for _, r := range run.results {
		if r.Test == "" && run.wasAborted(r) {
			return nil
		}
		if r.Test == "" || r.Outcome != Failed {
			continue
		}

		i := slices.IndexFunc(stalls, func(s stall.Stall) bool { return s.Overlaps(r.start, r.end) })
		if i < 0 || r.neverRepeat {
			return nil
		}
		if r.Test == r.topLevel() {
			repeats = append(repeats, Repeat{r, stalls[i]})
		}
	}
	return repeats
}

// RunPattern returns the value of -run that selects the repeated tests.
func RunPattern(repeats []Repeat) string {
	var names []string
	for _, r := range repeats {
		names = append(names, regexp.QuoteMeta(r.Test.Test))
	}
	return "^(" + strings.Join(names, "|") + ")$"
}

// MergeRepeats replaces the results of the repeated tests, and of their packages, with the results
// of the second attempt. A test that the second attempt has skipped or left out stays failed.
func (run *Run) MergeRepeats(second *Run) {
	run.results = slices.DeleteFunc(run.results, func(r *Result) bool {
		again := second.byName[[2]string{r.Package, r.topLevel()}]
		return again != nil && again.Outcome != Skipped
	})
	run.results = append(run.results, second.results...)
}
