package cli

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"regexp"
	"strings"
)

// This file holds the results of divvy test, and writes them as JSON and as JUnit XML.
//
// A test file that cannot be loaded counts as one failed test without a line or name. In JUnit XML, a
// different output is a failure, and a test that cannot run is an error.

// A testStatus is the outcome of a test.
type testStatus string

// The outcomes.
const (
	testPassed  testStatus = "passed"
	testFailed  testStatus = "failed"
	testUpdated testStatus = "updated"
)

// A testResult is the result of one test, or of a file whose tests cannot run.
type testResult struct {
	File      string     `json:"file"`
	Line      int        `json:"line,omitempty"`
	Name      string     `json:"name,omitempty"`
	Component string     `json:"component,omitempty"`
	Status    testStatus `json:"status"`
	Error     string     `json:"error,omitempty"` // why it cannot run
	Diff      []string   `json:"diff,omitempty"`
	Seconds   float64    `json:"seconds"`
}

// A testRun holds the results of all files.
type testRun struct {
	Passed  int          `json:"passed"`
	Failed  int          `json:"failed"`
	Updated int          `json:"updated"`
	Tests   []testResult `json:"tests"`
}

// Add records a result.
func (r *testRun) Add(t testResult) {
	r.Tests = append(r.Tests, t)
	switch t.Status {
	case testPassed:
		r.Passed++
	case testFailed:
		r.Failed++
	case testUpdated:
		r.Updated++
	}
}

// String returns the result as divvy test prints it.
func (t testResult) String() string {
	location := fmt.Sprintf("%s:%d: %s", t.File, t.Line, t.Name)
	switch {
	case t.Line == 0:
		return fmt.Sprintf("FAIL %s: %s", t.File, t.Error)
	case t.Error != "":
		return fmt.Sprintf("FAIL %s\n    %s", location, t.Error)
	case t.Status == testPassed:
		return "ok   " + location
	case t.Status == testUpdated:
		return "new  " + location
	}
	return fmt.Sprintf("FAIL %s (- expected, + actual)\n    %s", location, strings.Join(t.Diff, "\n    "))
}

type junitCounts struct {
	Tests    int `xml:"tests,attr"`
	Failures int `xml:"failures,attr"`
	Errors   int `xml:"errors,attr"`
}

type junitReport struct {
	XMLName xml.Name `xml:"testsuites"`
	junitCounts
	Suites []junitSuite `xml:"testsuite"`
}

type junitSuite struct {
	Name string `xml:"name,attr"`
	junitCounts
	Cases []junitCase `xml:"testcase"`
}

type junitCase struct {
	Name    string        `xml:"name,attr"`
	Class   string        `xml:"classname,attr"`
	File    string        `xml:"file,attr"`
	Line    int           `xml:"line,attr,omitempty"`
	Time    string        `xml:"time,attr"`
	Failure *junitMessage `xml:"failure"`
	Error   *junitMessage `xml:"error"`
}

type junitMessage struct {
	Message string `xml:"message,attr"`
	Text    string `xml:",chardata"`
}

var junitStart = regexp.MustCompile(`^\s*(?:<\?xml[^>]*>\s*)?<testsuites?[\s/>]`)

// isJUnit reports whether content begins as a JUnit report does.
func isJUnit(content []byte) bool { return junitStart.Match(content) }

// EncodeJUnit returns a report with a suite for each file. Characters that XML forbids become U+FFFD.
func (r *testRun) EncodeJUnit() ([]byte, error) {
	var report junitReport
	for i, t := range r.Tests {
		if i == 0 || t.File != r.Tests[i-1].File {
			report.Suites = append(report.Suites, junitSuite{Name: t.File})
		}

		c := newJUnitCase(t)
		suite := &report.Suites[len(report.Suites)-1]
		suite.Cases = append(suite.Cases, c)
		suite.count(c)
		report.count(c)
	}

	body, err := xml.MarshalIndent(report, "", "  ")
	return fmt.Appendf(nil, "%s%s\n", xml.Header, body), err
}

func newJUnitCase(t testResult) junitCase {
	c := junitCase{
		Name:  cmp.Or(t.Name, t.File),
		Class: t.File,
		File:  t.File,
		Line:  t.Line,
		Time:  fmt.Sprintf("%.3f", t.Seconds),
	}

	switch {
	case t.Error != "":
		c.Error = &junitMessage{"the test cannot run", t.Error}
	case t.Status == testFailed:
		c.Failure = &junitMessage{"the output differs (- expected, + actual)", strings.Join(t.Diff, "\n")}
	}
	return c
}

func (n *junitCounts) count(c junitCase) {
	n.Tests++
	if c.Failure != nil {
		n.Failures++
	}
	if c.Error != nil {
		n.Errors++
	}
}
