package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/internal/ci"
)

// reportVariable names the file to which "ci test" appends its report.
const reportVariable = "DIVVY_TEST_REPORT"

// runSteps runs every target, also after a failure, so that one run shows all
// problems.
func runSteps(targets []string) error {
	var steps []ci.Step
	for _, target := range targets {
		fmt.Printf("\n== make %s\n", target)
		step, err := runStep(target)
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

// runStep runs make for one target and collects the reports of its tests.
func runStep(target string) (ci.Step, error) {
	reports, err := os.CreateTemp("", "divvy-report-")
	if err != nil {
		return ci.Step{}, err
	}
	defer os.Remove(reports.Name())
	defer reports.Close()

	cmd := newCommand(cmp.Or(os.Getenv("MAKE"), "make"), "--no-print-directory", target)
	cmd.Env = append(os.Environ(), reportVariable+"="+reports.Name())
	start := time.Now()
	step := ci.Step{Name: target, Failed: cmd.Run() != nil}
	step.Elapsed = time.Since(start)

	for decoder := json.NewDecoder(reports); decoder.More(); {
		var r ci.Report
		if err := decoder.Decode(&r); err != nil {
			return step, fmt.Errorf("read the report of %s: %w", target, err)
		}
		step.Reports = append(step.Reports, r)
		step.Failed = step.Failed || len(r.Problems) > 0
	}
	return step, nil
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
