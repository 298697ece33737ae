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

	"github.com/divvy-collector/divvy/internal/ci"
)

// A testCommand is one go test, and the rules by which it is judged.
type testCommand struct {
	args     []string
	verbose  bool
	repeat   bool
	skipList string // path
}

func runTests(args []string) error {
	var c testCommand
	flags := flag.NewFlagSet("ci test", flag.ExitOnError)
	flags.BoolVar(&c.verbose, "v", false, "print the output of tests that pass, too")
	flags.BoolVar(&c.repeat, "repeat-after-stall", false, "give tests a second attempt if the machine stalled while they ran")
	flags.StringVar(&c.skipList, "skips", "", "`file` of the skips that are allowed with CI=true")
	flags.Parse(args)
	c.args = flags.Args()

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
	report.Tests, report.Problems = run.Tests(), run.Failures()
	if len(report.Tests) == 0 {
		report.Problems = append(report.Problems, "no test ran")
	}
	switch {
	case slices.Contains(c.args, "-short"): // the same tests also run without -short
	case os.Getenv("CI") == "true":
		for _, skip := range allowed.Unlisted(run) {
			report.Problems = append(report.Problems, skip+" (with CI=true, a skip must be listed in .ci/skips)")
		}
	default:
		report.Skips = allowed.Unlisted(run)
	}
	return report, nil
}

// runOnce runs go test with further arguments, and watches for stalls meanwhile.
func (c testCommand) runOnce(more ...string) (run *ci.Run, stalls []ci.Stall, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { stalls = ci.WatchStalls(ctx) })
	// make lint runs vet; here it would analyse every dependency once more.
	run, err = readTests(context.Background(), slices.Concat([]string{"test", "-json", "-vet=off"}, c.args, more), c.verbose)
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
