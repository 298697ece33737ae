package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/testkit/ci"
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

// runStep runs a target of make, or several that are joined by "," and "+", and collects the reports of
// their tests.
func runStep(name string) (ci.Step, error) {
	reports, err := os.CreateTemp("", "divvy-report-")
	if err != nil {
		return ci.Step{}, err
	}
	defer os.Remove(reports.Name())
	defer reports.Close()

	start := time.Now()
	err = runTargets(name, reports.Name())
	step := ci.Step{Name: name, Elapsed: time.Since(start), Failed: err != nil}
	if err != nil {
		step.Reports = []ci.Report{{Problems: strings.Split(err.Error(), "\n")}}
	}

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

// runTargets runs the targets of a step. Those after a "+" run beside the others, one after the
// other and with a low priority, and their output comes last.
func runTargets(step, reportPath string) error {
	makeTarget := func(output io.Writer, target string, prefix ...string) error {
		args := append(prefix, cmp.Or(os.Getenv("MAKE"), "make"), "--no-print-directory", target)
		cmd := newCommand(args[0], args[1:]...)
		cmd.Env = append(os.Environ(), reportVariable+"="+reportPath)
		cmd.Stdout = output
		cmd.Stderr = output

		fmt.Fprintf(output, "\n== make %s\n", target)
		if err := cmd.Run(); err != nil {
			fmt.Fprintf(output, "make %s: %v\n", target, err)
			return fmt.Errorf("make %s: %w", target, err)
		}
		return nil
	}

	targets := strings.Split(step, "+")
	errs := make([]error, len(targets))

	var laterOutput heldOutput
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 1; i < len(targets); i++ {
			errs[i] = makeTarget(&laterOutput, targets[i], "nice", "-n", "10")
		}
	})

	for target := range strings.SplitSeq(targets[0], ",") {
		errs[0] = errors.Join(errs[0], makeTarget(os.Stdout, target))
	}
	laterOutput.release()

	wg.Wait()
	return errors.Join(errs...)
}

// A heldOutput writes to the standard output once it is released.
type heldOutput struct {
	mu         sync.Mutex // serialises the writes
	held       bytes.Buffer
	isReleased bool
}

func (o *heldOutput) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.isReleased {
		return os.Stdout.Write(p)
	}
	return o.held.Write(p)
}

func (o *heldOutput) release() {
	o.mu.Lock()
	defer o.mu.Unlock()

	fmt.Print(&o.held)
	o.isReleased = true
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
