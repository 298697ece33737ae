package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/divvy-collector/divvy/testkit/ci"
	"github.com/divvy-collector/divvy/testkit/stall"
)

// A testCommand is one go test, and the rules by which it is judged.
type testCommand struct {
	args     []string
	verbose  bool
	repeat   bool
	skipList string // path

	saveRemaining string // path of the list of tests that -short has left out; empty: none is written
}

func runTests(args []string) error {
	var c testCommand
	flags := flag.NewFlagSet("ci test", flag.ExitOnError)
	flags.BoolVar(&c.verbose, "v", false, "print the output of tests that pass, too")
	flags.BoolVar(&c.repeat, "repeat-after-stall", false, "give tests a second attempt if the machine stalled while they ran")
	flags.StringVar(&c.skipList, "skips", "", "`file` of the skips that are allowed with CI=true")
	flags.StringVar(&c.saveRemaining, "save-remaining", "", "write the tests that -short skips or shortens to `file`")
	remaining := flags.String("remaining", "", "run the tests in a `file` of -save-remaining")
	flags.Parse(args)
	c.args = flags.Args()

	if *remaining != "" {
		list, err := os.ReadFile(*remaining)
		if err != nil {
			return fmt.Errorf("read the remaining tests; make unit lists them: %w", err)
		}
		c.args = append(c.args, strings.Fields(string(list))...)
	}

	report, err := c.runAndReport()
	if err != nil {
		return err
	}
	if err := saveReport(report); err != nil {
		return err
	}

	for _, line := range report.Skips {
		fmt.Println(line)
	}
	return printProblems(report.Problems)
}

// printProblems prints the problems of a run, and returns an error if there are any.
func printProblems(problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	fmt.Println(strings.Join(problems, "\n"))
	return errReported
}

// runAndReport runs the tests, repeats them if that is allowed, and reports the result.
func (c testCommand) runAndReport() (ci.Report, error) {
	var report ci.Report
	allowed, err := readSkipList(c.skipList)
	if err != nil {
		return report, err
	}

	run, stalls, err := c.runOnce()
	if err != nil {
		return report, err
	}

	if repeats := run.SelectRepeats(stalls); c.repeat && len(repeats) > 0 {
		for _, r := range repeats {
			line := fmt.Sprintf("%s (stall of %s)", r.Test.Name(), r.Stall)
			fmt.Println("repeating", line)
			report.Repeated = append(report.Repeated, line)
		}

		second, _, err := c.runOnce("-run", ci.RunPattern(repeats))
		if err != nil {
			return report, err
		}
		run.MergeRepeats(second)
	}

	if c.saveRemaining != "" {
		list := strings.Join(run.SelectRemaining(allowed), "\n")
		if err := os.WriteFile(c.saveRemaining, []byte(list), 0o644); err != nil {
			return report, err
		}
	}

	report.Tests = run.Tests()
	report.Problems = run.Failures()
	if len(report.Tests) == 0 {
		report.Problems = append(report.Problems, "no test ran")
	}

	switch {
	case slices.Contains(c.args, "-short"): // make ci runs the skipped tests without -short
	case os.Getenv("CI") == "true":
		for _, skip := range allowed.Unlisted(run) {
			report.Problems = append(report.Problems, skip+" (with CI=true, a skip must be listed in .ci/skips)")
		}
	default:
		report.Skips = allowed.Unlisted(run)
	}
	return report, nil
}

// testFlags starts every go test. Its vet does not share the cache of go vet, and would analyse
// every dependency again.
var testFlags = []string{"test", "-json", "-vet=off"}

// runOnce runs go test with further arguments, and watches for stalls meanwhile.
func (c testCommand) runOnce(more ...string) (run *ci.Run, stalls []stall.Stall, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		stall.Watch(ctx, func(s stall.Stall) { stalls = append(stalls, s) })
	})

	run, err = readTests(context.Background(), slices.Concat(testFlags, c.args, more), c.verbose)
	cancel()
	wg.Wait()
	return run, stalls, err
}

// readTests runs the go tool, prints its progress, and returns the results. When
// ctx is done, it interrupts the tests and returns the results until then, with
// the error of ctx.
func readTests(ctx context.Context, args []string, verbose bool) (*ci.Run, error) {
	cmd := goCommand(args...)
	cmd.Stdout = nil
	// A separate process group lets one signal reach the compilers and tests, too.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: ctx.Done() != nil}
	events, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	reader, writer := io.Pipe()
	defer context.AfterFunc(ctx, func() {
		writer.Close() // first, because interrupted tests are reported as failed
		syscall.Kill(-cmd.Process.Pid, syscall.SIGINT)
	})()

	var wg sync.WaitGroup
	wg.Go(func() {
		io.Copy(writer, events)
		writer.Close()
		io.Copy(io.Discard, events)
	})

	run, err := ci.ReadRun(reader, os.Stdout, verbose)
	reader.Close()
	wg.Wait()
	exit := cmd.Wait()

	switch {
	case err != nil:
		return nil, err
	case ctx.Err() != nil:
		return run, ctx.Err()
	case exit != nil && len(run.Failures()) == 0:
		return nil, fmt.Errorf("go test: %w", exit)
	}
	return run, nil
}

// readSkipList reads a list of allowed skips. An empty path allows none.
func readSkipList(path string) (ci.SkipList, error) {
	if path == "" {
		return nil, nil
	}

	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	list, err := ci.ParseSkipList(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return list, nil
}
