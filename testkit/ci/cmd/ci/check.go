package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/divvy-collector/divvy/testkit/ci"
)

// runCheck checks the changed packages completely, and then their importers, the
// nearest first, until the time limit. A package near the bottom has about a
// hundred importers, which two cores cannot link and test within the limit.
func runCheck(args []string) error {
	flags := flag.NewFlagSet("ci check", flag.ExitOnError)
	base := flags.String("base", "", "the `commit` to compare with; default: HEAD, or its parent if nothing has changed")
	limit := flags.Duration("limit", 110*time.Second, "the time after which no more importers are checked")
	flags.Parse(args)
	deadline := time.Now().Add(*limit)

	files, err := listChangedFiles(*base)
	if err != nil {
		return err
	}
	packages, err := listPackages()
	if err != nil {
		return err
	}

	changed, importers := ci.FindAffected(packages, files)
	fmt.Printf("changed packages: %d, importers: %d\n", len(changed), len(importers))
	if modules := findNestedModules(files); len(modules) > 0 {
		defer fmt.Printf("\nNOT CHECKED, because they are separate modules: %s\n", strings.Join(modules, " "))
	}

	if err := checkChanged(changed, flags.Args()); err != nil {
		return err
	}
	return checkImporters(importers, deadline)
}

// quickTests are the arguments of go test in make check.
var quickTests = append(slices.Clip(testFlags), "-short")

// checkChanged runs the short tests of the changed packages and of always, and
// vet and staticcheck on the changed packages.
func checkChanged(changed, always []string) error {
	dirs := slices.Concat(toPatterns(changed), always)
	if len(dirs) == 0 {
		return nil
	}

	run, err := readTests(context.Background(), slices.Concat(quickTests, dirs), false)
	if err != nil {
		return err
	}
	if err := printProblems(run.Failures()); err != nil || len(changed) == 0 {
		return err
	}

	if err := goCommand(slices.Concat([]string{"vet"}, toPatterns(changed))...).Run(); err != nil {
		return fmt.Errorf("go vet: %w", err)
	}
	if err := goCommand(slices.Concat([]string{"tool", "staticcheck"}, toPatterns(changed))...).Run(); err != nil {
		return fmt.Errorf("staticcheck: %w", err)
	}
	return nil
}

// checkImporters runs the short tests of packages, in order, until the
// deadline. It names the packages that it has not finished.
func checkImporters(importers []string, deadline time.Time) error {
	if len(importers) == 0 {
		return nil
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()

	run, err := readTests(ctx, slices.Concat(quickTests, toPatterns(importers)), false)
	if errors.Is(err, context.DeadlineExceeded) {
		finished := run.DropUnfinished()
		rest := slices.DeleteFunc(importers, func(dir string) bool { return slices.Contains(finished, dir) })
		fmt.Printf("\nNOT CHECKED within the time limit: %s\n", strings.Join(rest, " "))
		fmt.Printf("Run make check again to continue with these importers (%d), or set LIMIT=1h.\n", len(rest))
	} else if err != nil {
		return err
	}
	return printProblems(run.Failures())
}

// toPatterns turns directories into package patterns for the go tool.
func toPatterns(dirs []string) (patterns []string) {
	for _, dir := range dirs {
		patterns = append(patterns, "./"+dir)
	}
	return patterns
}
