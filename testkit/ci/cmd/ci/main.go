// Command ci runs the steps and tests of the Makefile; see package ci.
//
//	ci steps TARGET…           runs make for each target, for A+B side by side, and prints a summary
//	ci test [FLAG…] -- ARG…    runs go test ARG… and judges the result
//	ci check [FLAG…] [PKG…]    checks the packages that a change affects, and each PKG
package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
)

// errReported ends a command that has already printed why it failed.
var errReported = errors.New("failed")

func main() {
	commands := map[string]func(args []string) error{"steps": runSteps, "test": runTests, "check": runCheck}
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		fmt.Fprintln(os.Stderr, "usage: ci steps|test|check ARG…")
		os.Exit(2)
	}

	if err := commands[os.Args[1]](os.Args[2:]); err != nil {
		if !errors.Is(err, errReported) {
			fmt.Fprintln(os.Stderr, "ci:", err)
		}
		os.Exit(1)
	}
}

// newCommand returns a command that writes to the output of this process.
func newCommand(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	return cmd
}

// goCommand is newCommand for the go tool that the Makefile uses.
func goCommand(args ...string) *exec.Cmd {
	return newCommand(cmp.Or(os.Getenv("GO"), "go"), args...)
}
