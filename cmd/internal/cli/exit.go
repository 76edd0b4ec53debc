package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/actors/tcp"
)

// The exit codes that all subcommands share.
const (
	ExitOK           = 0
	ExitFailure      = 1   // the subcommand failed, or a simulation found a violation
	ExitUsage        = 2   // wrong flags, arguments or files
	ExitInconclusive = 3   // a check timed out, or a simulation could not continue
	ExitVacuous      = 4   // a simulation did too little to be checked
	ExitInterrupted  = 130 // interrupted before any failure; shells use this code for SIGINT
)

// An ExitError sets the program's exit code. Its Cause is nil if the subcommand has already printed everything.
type ExitError struct {
	Code  int
	Cause error
}

// Error returns the message of the cause, or else the exit code.
func (e *ExitError) Error() string {
	if e.Cause == nil {
		return fmt.Sprintf("exit code %d", e.Code)
	}
	return e.Cause.Error()
}

// Unwrap returns the cause.
func (e *ExitError) Unwrap() error { return e.Cause }

// AsExit returns the ExitError that err wraps. Any other error gets the code [ExitFailure].
func AsExit(err error) *ExitError {
	var exit *ExitError
	if !errors.As(err, &exit) {
		exit = &ExitError{Code: ExitFailure, Cause: err}
	}
	return exit
}

// Print prints the cause, if there is one. It hides the password of any URL that was given in the wrong place.
func (e *ExitError) Print(errs io.Writer) {
	if e.Cause != nil {
		fmt.Fprintf(errs, "understudy: %s\n", tcp.HidePasswords(e.Cause.Error()))
	}
}

// Usage gives an error the exit code [ExitUsage]. It returns nil if err is nil.
func Usage(err error) error {
	if err == nil {
		return nil
	}
	return &ExitError{Code: ExitUsage, Cause: err}
}

// UsageWithHelp is like [Usage], and adds a line that points to the command's help.
func UsageWithHelp(cmd *cobra.Command, err error) error {
	return Usage(fmt.Errorf("%w\nSee '%s --help' for usage", err, cmd.CommandPath()))
}
