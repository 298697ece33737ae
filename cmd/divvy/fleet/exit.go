package fleet

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
)

// An Exit ends a command with a code that scripts tell apart.
type Exit struct {
	Code int   // 1: something is wrong with the fleet; 2: it could not be asked
	Err  error // nil: the output has said it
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

// exitUnhealthy ends a command whose output has said what is wrong with the fleet.
func exitUnhealthy() error { return &Exit{Code: codeUnhealthy} }

// exitFailed ends a command that could not do what it was asked to.
func exitFailed(err error) error {
	var exit *Exit
	if err == nil || errors.As(err, &exit) {
		return err
	}
	return &Exit{Code: codeFailed, Err: err}
}

// requireArgs accepts n arguments, and says what they are.
func requireArgs(n int, want string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == n {
			return nil
		}
		return exitFailed(fmt.Errorf("%s takes %s, got %d arguments; see %s --help", cmd.CommandPath(), want, len(args), cmd.CommandPath()))
	}
}
