package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
)

// The exit codes of every verb.
const (
	ExitOK           = 0
	ExitFailure      = 1   // the verb failed, or a simulation found a violation
	ExitUsage        = 2   // wrong flags, arguments or files
	ExitInconclusive = 3   // some simulation could not be judged, or could not go on
	ExitVacuous      = 4   // some simulation had nothing to judge
	ExitInterrupted  = 130 // as shells say of what an interrupt ended; nothing was found until then
)

// An ExitError ends the program with a code of its own. Without a cause it ends
// quietly: everything has been said.
type ExitError struct {
	Code  int
	Cause error
}

func (e *ExitError) Error() string {
	if e.Cause == nil {
		return fmt.Sprintf("exit code %d", e.Code)
	}
	return e.Cause.Error()
}

func (e *ExitError) Unwrap() error { return e.Cause }

// AsExit finds the exit code of an error.
func AsExit(err error) *ExitError {
	var exit *ExitError
	if !errors.As(err, &exit) {
		exit = &ExitError{Code: ExitFailure, Cause: err}
	}
	return exit
}

// print prints the cause, if there is one.
func (e *ExitError) Print(errs io.Writer) {
	if e.Cause != nil {
		fmt.Fprintf(errs, "understudy: %v\n", e.Cause)
	}
}

// Usage marks an error as the caller's.
func Usage(err error) error {
	if err == nil {
		return nil
	}
	return &ExitError{Code: ExitUsage, Cause: err}
}

// UsageWithHelp is [usage] with a second line that points to the command's help.
func UsageWithHelp(cmd *cobra.Command, err error) error {
	return Usage(fmt.Errorf("%w\nSee '%s --help' for usage", err, cmd.CommandPath()))
}
