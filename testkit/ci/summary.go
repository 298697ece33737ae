package ci

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"
)

// slowestTests is the number of tests that a summary lists by duration.
const slowestTests = 10

// A Report is the part of a test run that the summary needs.
type Report struct {
	Tests    []*Result
	Problems []string // reasons why the run has failed
	Skips    []string // unlisted skips outside CI, where they do not fail the run
	Repeated []string
}

// A Step is a target of make, with the reports of the test runs in it.
type Step struct {
	Name    string
	Elapsed time.Duration
	Failed  bool
	Reports []Report
}

// WriteSummary writes the duration of each step, the slowest tests, every
// repeated test, every problem, and the totals.
func WriteSummary(w io.Writer, steps []Step) {
	var all Report
	var total time.Duration
	failedSteps := 0

	fmt.Fprintln(w, "\nSteps:")
	for _, s := range steps {
		status := "ok"
		if s.Failed {
			status = "FAILED"
			failedSteps++
		}
		fmt.Fprintf(w, "  %7s  %-6s  %s\n", s.Elapsed.Round(time.Second), status, s.Name)

		total += s.Elapsed
		for _, r := range s.Reports {
			all.Tests = append(all.Tests, r.Tests...)
			all.Problems = append(all.Problems, r.Problems...)
			all.Skips = append(all.Skips, r.Skips...)
			all.Repeated = append(all.Repeated, r.Repeated...)
		}
	}
	fmt.Fprintf(w, "  %7s  in all\n", total.Round(time.Second))

	writeList(w, "Slowest tests", listSlowest(all.Tests))
	writeList(w, "Repeated after a stall of the machine", all.Repeated)
	writeList(w, "Skips that would fail in CI", all.Skips)
	writeList(w, "Problems", all.Problems)

	count := map[Outcome]int{}
	for _, t := range all.Tests {
		count[t.Outcome]++
	}
	// A step can fail without a failed test, and the last line must not hide that.
	fmt.Fprintf(w, "\n%d passed, %d failed, %d skipped\n", count[Passed], max(count[Failed], failedSteps), count[Skipped])
}

func writeList(w io.Writer, title string, lines []string) {
	if len(lines) == 0 {
		fmt.Fprintf(w, "\n%s: none\n", title)
		return
	}

	fmt.Fprintf(w, "\n%s:\n", title)
	for _, line := range lines {
		fmt.Fprintln(w, "  "+line)
	}
}

// listSlowest returns a line for each of the slowest test functions. The time of
// a function does not include its parallel subtests, so its slowest subtest may
// stand for it.
func listSlowest(tests []*Result) []string {
	tests = slices.Clone(tests)
	slices.SortStableFunc(tests, func(a, b *Result) int { return cmp.Compare(b.Elapsed, a.Elapsed) })

	var lines []string
	listed := map[[2]string]bool{}
	for _, t := range tests {
		if key := [2]string{t.Package, t.topLevel()}; !listed[key] && len(lines) < slowestTests {
			listed[key] = true
			lines = append(lines, fmt.Sprintf("%7s  %s", t.Elapsed.Round(100*time.Millisecond), t.Name()))
		}
	}
	return lines
}
