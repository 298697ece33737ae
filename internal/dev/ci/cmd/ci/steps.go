package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/internal/dev/ci"
)

// reportVariable names the file to which "ci test" appends its report.
const reportVariable = "DIVVY_TEST_REPORT"

// runSteps runs every step, also after a failure, so that one run shows all problems.
func runSteps(names []string) error {
	var steps []ci.Step
	for _, name := range names {
		step, err := runStep(name)
		if err != nil {
			return err
		}
		steps = append(steps, step)
	}

	ci.WriteSummary(os.Stdout, steps)
	if slices.ContainsFunc(steps, func(s ci.Step) bool { return s.Failed }) {
		return errReported
	}
	return nil
}

// runStep runs a target of make, or two that are joined by "+", and collects the reports of their
// tests.
func runStep(name string) (ci.Step, error) {
	reports, err := os.CreateTemp("", "divvy-report-")
	if err != nil {
		return ci.Step{}, err
	}
	defer os.Remove(reports.Name())
	defer reports.Close()

	start := time.Now()
	step := ci.Step{Name: name, Failed: runTargets(name, reports.Name()) != nil}
	step.Elapsed = time.Since(start)

	for decoder := json.NewDecoder(reports); decoder.More(); {
		var r ci.Report
		if err := decoder.Decode(&r); err != nil {
			return step, fmt.Errorf("read the report of %s: %w", name, err)
		}
		step.Reports = append(step.Reports, r)
		step.Failed = step.Failed || len(r.Problems) > 0
	}
	return step, nil
}

// runTargets runs the targets of a step. The second one runs beside the first with the lowest
// priority, and its output follows that of the first.
func runTargets(step, reportPath string) error {
	makeTarget := func(target string, prefix ...string) *exec.Cmd {
		args := append(prefix, cmp.Or(os.Getenv("MAKE"), "make"), "--no-print-directory", target)
		cmd := newCommand(args[0], args[1:]...)
		cmd.Env = append(os.Environ(), reportVariable+"="+reportPath)
		return cmd
	}

	first, second, hasSecond := strings.Cut(step, "+")
	fmt.Printf("\n== make %s\n", first)
	if !hasSecond {
		return makeTarget(first).Run()
	}

	var output bytes.Buffer
	beside := makeTarget(second, "nice", "-n", "19")
	beside.Stdout = &output
	beside.Stderr = &output
	if err := beside.Start(); err != nil {
		fmt.Println(err)
		return err
	}

	err := errors.Join(makeTarget(first).Run(), beside.Wait())
	fmt.Printf("\n== make %s\n%s", second, &output)
	return err
}

// saveReport passes a report to "ci steps", if that has started this process.
func saveReport(r ci.Report) error {
	path := os.Getenv(reportVariable)
	if path == "" {
		return nil
	}

	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	return json.NewEncoder(f).Encode(r)
}
