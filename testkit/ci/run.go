package ci

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// An Outcome is how a test or a package ended. The zero value means that no end
// was reported, as after a panic or a timeout.
type Outcome string

// The outcomes that go test reports.
const (
	Passed  Outcome = "pass"
	Failed  Outcome = "fail"
	Skipped Outcome = "skip"
)

// A Result describes a test or, if Test is empty, a package.
type Result struct {
	Package string
	Test    string
	Outcome Outcome
	Elapsed time.Duration

	start, end  time.Time // a parallel test starts when it is continued
	output      []string
	neverRepeat bool // the test has set the attribute repeat=never
	isShortened bool // the test has set the attribute size=short
}

// Name returns the package without the module's path, and the test.
func (r *Result) Name() string {
	const module = "github.com/divvy-collector/divvy/"
	return strings.TrimSpace(strings.TrimPrefix(r.Package, module) + " " + r.Test)
}

// topLevel returns the name of the test function that r belongs to.
func (r *Result) topLevel() string {
	name, _, _ := strings.Cut(r.Test, "/")
	return name
}

// quoteOutput returns the first lines that a test has written, each on a new line.
// A viewer that shows only the end of a long log then still shows the reason of a failure.
func (r *Result) quoteOutput() string {
	const maxLines = 20
	var quote strings.Builder
	for _, line := range r.output[:min(len(r.output), maxLines)] {
		if !strings.HasPrefix(strings.TrimSpace(line), "--- FAIL") {
			quote.WriteString("\n" + strings.TrimRight(line, "\n"))
		}
	}
	return quote.String()
}

// An event is a line of go test -json; see go doc test2json.
type event struct {
	Time       time.Time
	Action     string
	Package    string
	Test       string
	Elapsed    float64 // seconds
	Output     string
	Key, Value string
}

// A Run is the results of one go test, in the order in which they started.
type Run struct {
	results []*Result
	byName  map[[2]string]*Result // by package and test
}

// ReadRun reads the output of go test -json. It writes to log the same output as go test without
// -v: a line for each package, and the output of failed tests. With verbose it also writes the
// output of the other tests.
func ReadRun(events io.Reader, log io.Writer, verbose bool) (*Run, error) {
	run := &Run{byName: map[[2]string]*Result{}}
	lines := bufio.NewScanner(events)
	lines.Buffer(nil, 16<<20)

	for lines.Scan() {
		var e event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			fmt.Fprintln(log, lines.Text())
			continue
		}
		if e.Package == "" { // compiler output
			io.WriteString(log, e.Output)
			continue
		}

		if r := run.applyEvent(e); r.Outcome == Outcome(e.Action) {
			run.printResult(log, r, verbose)
		}
	}

	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("read the output of go test: %w", err)
	}
	return run, nil
}

// applyEvent updates the result that e belongs to, and returns it.
func (run *Run) applyEvent(e event) *Result {
	key := [2]string{e.Package, e.Test}
	r := run.byName[key]
	if r == nil || e.Action == "run" { // -count runs a name several times
		r = &Result{Package: e.Package, Test: e.Test}
		run.byName[key] = r
		run.results = append(run.results, r)
	}

	switch e.Action {
	case "start", "run", "cont":
		r.start = e.Time
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") {
			r.output = append(r.output, e.Output)
		}
	case "attr":
		switch e.Key + "=" + e.Value {
		case "repeat=never":
			r.neverRepeat = true
		case "size=short":
			r.isShortened = true
		}
	case "pass", "fail", "skip":
		r.Outcome = Outcome(e.Action)
		r.end = e.Time
		r.Elapsed = time.Duration(e.Elapsed * float64(time.Second))
	}
	return r
}

// printResult writes the output of a test or package that has just ended.
func (run *Run) printResult(log io.Writer, r *Result, verbose bool) {
	output := r.output
	switch {
	case r.Test != "" && r.Outcome != Failed && !verbose:
		return
	case r.Test == "" && r.Outcome == Skipped: // no test files
		return
	case r.Test == "" && r.Outcome == Passed:
		output = output[max(0, len(output)-1):]
	case r.Test == "":
		// The stack of a panic or timeout belongs to a test that has no end.
		for _, t := range run.results {
			if t.Package == r.Package && t.Test != "" && t.Outcome == "" {
				io.WriteString(log, strings.Join(t.output, ""))
			}
		}
	}

	io.WriteString(log, strings.Join(output, ""))
}

// Tests returns the results of all tests and subtests.
func (run *Run) Tests() []*Result {
	return slices.DeleteFunc(slices.Clone(run.results), func(r *Result) bool { return r.Test == "" })
}

// Failures returns the failed tests and packages, or nil if the run has passed.
func (run *Run) Failures() []string {
	var failures []string
	for _, r := range run.results {
		switch {
		case r.Test == "" && run.wasAborted(r):
			failures = append(failures,
				r.Name()+": failed outside its tests (build error, panic, timeout or leaked goroutine)")
		case r.Test == "" && run.exitedEarly(r):
			failures = append(failures, r.Name()+": exited before it ran its tests")
		case r.Test != "" && r.Outcome == Failed:
			failures = append(failures, r.Name()+": failed"+r.quoteOutput())
		}
	}
	return failures
}

// DropUnfinished removes the tests and packages that have no outcome, from a run
// that was interrupted on purpose. It returns the names of the finished packages.
func (run *Run) DropUnfinished() (finished []string) {
	ended := func(pkg string) bool { return run.byName[[2]string{pkg, ""}].Outcome != "" }
	run.results = slices.DeleteFunc(run.results, func(r *Result) bool { return r.Outcome == "" && !ended(r.Package) })

	for _, r := range run.results {
		if r.Test == "" {
			finished = append(finished, r.Name())
		}
	}
	return finished
}

// exitedEarly reports whether a package has passed because its TestMain did not
// call Run, which writes PASS even if no test is selected.
func (run *Run) exitedEarly(pkg *Result) bool {
	hasTests := slices.ContainsFunc(run.results, func(t *Result) bool { return t.Package == pkg.Package && t.Test != "" })
	return pkg.Outcome == Passed && !hasTests && !slices.Contains(pkg.output, "PASS\n")
}

// wasAborted reports whether a package has failed in another way than by running
// all its tests and reporting some of them as failed.
func (run *Run) wasAborted(pkg *Result) bool {
	if pkg.Outcome != Failed {
		return pkg.Outcome == ""
	}

	failed := false
	for _, t := range run.results {
		if t.Package == pkg.Package && t.Test != "" {
			if t.Outcome == "" {
				return true
			}
			failed = failed || t.Outcome == Failed
		}
	}

	// The testing package writes a bare FAIL after the last test. Any other
	// line outside the tests comes from a crash or from TestMain.
	unexpected := func(line string) bool {
		return line != "FAIL\n" && line != "exit status 1\n" && !strings.HasPrefix(line, "FAIL\t")
	}
	return !failed || !slices.Contains(pkg.output, "FAIL\n") || slices.ContainsFunc(pkg.output, unexpected)
}
