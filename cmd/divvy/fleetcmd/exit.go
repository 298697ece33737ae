package fleetcmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
)

// An Exit is an error that sets the exit code of a command.
type Exit struct {
	Code int   // 1: the fleet has a problem; 2: invalid usage or a failed request
	Err  error // nil if the problem was already printed
}

func (e *Exit) Error() string {
	if e.Err == nil {
		return "something is wrong with the fleet"
	}
	return e.Err.Error()
}

func (e *Exit) Unwrap() error { return e.Err }

// Codes of an Exit.
const (
	codeUnhealthy = 1
	codeFailed    = 2
)

// exitUnhealthy returns the error of a command that has printed a problem of the fleet.
func exitUnhealthy() error { return &Exit{Code: codeUnhealthy} }

// exitFailed wraps err in an Exit with codeFailed, unless it is nil or already an Exit.
func exitFailed(err error) error {
	var exit *Exit
	if err == nil || errors.As(err, &exit) {
		return err
	}
	return &Exit{Code: codeFailed, Err: err}
}

// requireArgs accepts exactly n arguments, which want describes.
func requireArgs(n int, want string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == n {
			return nil
		}
		return exitFailed(fmt.Errorf("%s takes %s, got %s; see %s --help",
			cmd.CommandPath(), want, formatCount(len(args), "argument"), cmd.CommandPath()))
	}
}
