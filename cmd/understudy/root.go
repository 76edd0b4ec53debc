package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/sim/plan"
)

// The exit codes of every verb.
const (
	exitOK           = 0
	exitFailure      = 1   // the verb failed, or a simulation found a violation
	exitUsage        = 2   // wrong flags, arguments or files
	exitInconclusive = 3   // some simulation could not be judged, or could not go on
	exitVacuous      = 4   // some simulation had nothing to judge
	exitInterrupted  = 130 // as shells say of what an interrupt ended; nothing was found until then
)

// An exitError ends the program with a code of its own. Without a cause it ends
// quietly: everything has been said.
type exitError struct {
	code  int
	cause error
}

func (e *exitError) Error() string {
	if e.cause == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}
	return e.cause.Error()
}

func (e *exitError) Unwrap() error { return e.cause }

// asExit finds the exit code of an error.
func asExit(err error) *exitError {
	var exit *exitError
	if !errors.As(err, &exit) {
		exit = &exitError{code: exitFailure, cause: err}
	}
	return exit
}

// print prints the cause, if there is one.
func (e *exitError) print(errs io.Writer) {
	if e.cause != nil {
		fmt.Fprintf(errs, "understudy: %v\n", e.cause)
	}
}

// usage marks an error as the caller's.
func usage(err error) error {
	if err == nil {
		return nil
	}
	return &exitError{code: exitUsage, cause: err}
}

// usageWithHelp is [usage] with a second line that points to the command's help.
func usageWithHelp(cmd *cobra.Command, err error) error {
	return usage(fmt.Errorf("%w\nSee '%s --help' for usage", err, cmd.CommandPath()))
}

// run is the program without its process: it returns the exit code.
func run(ctx context.Context, args []string, out, errs io.Writer) int {
	out, errs = terminal.Escape(out), terminal.Escape(errs)
	root := newRoot()
	root.SetArgs(args)
	root.SetOut(out)
	root.SetErr(errs)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return exitOK
	}
	exit := asExit(err)
	exit.print(errs)
	return exit.code
}

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "understudy",
		Short: "A distributed key-value store that is tested in simulation",
		Long: `Understudy is a sharded, replicated, linearizable key-value store that speaks the Redis
protocol. This binary also contains the simulator that tests it.

Flags can also be set through environment variables: --data-dir is UNDERSTUDY_DATA_DIR.
The command line takes precedence. An empty variable counts as unset, except that an empty
security setting is an error.

The exit code is 0 on success, 1 on failure and 2 on a usage error. Simulations have
additional exit codes; see 'understudy sim --help'.`,
		Example: `  understudy dev                              # start a local cluster
  understudy put greeting hello               # or use redis-cli -p 7000
  understudy status                           # show nodes and partitions
  understudy sim run everything --seeds 1000  # simulate failures`,
		SilenceErrors: true,
		SilenceUsage:  true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			return cmp.Or(fromEnvironment(cmd.Flags()), checkVariables(cmd))
		},
		Version: version(),
	}
	root.SetVersionTemplate(versionLine())
	root.Flags().BoolP("version", "v", false, "print the version")
	notFromEnvironment(root.Flags(), "version")
	root.SetGlobalNormalizationFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == "data" { // the earlier name in dev and bench
			name = "data-dir"
		}
		return pflag.NormalizedName(name)
	})
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return usageWithHelp(cmd, flagError(cmd, err))
	})
	fitHelp(root)
	return group(root, newDev(), newInit(), newServe(), newStatus(), newReady(),
		newNode(), newSettings(), newPartitions(), newUpgrade(), newImport(), newBackup(), newRecover(), newResetDefaultUser(),
		newGet(), newPut(), newDel(), newIncr(), newCas(),
		newSim(), newChaos(), newBench(), newGen(), newVersion())
}

// flagError says what is wrong with a flag: which was probably meant where one is unknown,
// and what its value must be.
func flagError(cmd *cobra.Command, err error) error {
	unknown, invalid := new(pflag.NotExistError), new(pflag.InvalidValueError)
	if errors.As(err, &unknown) {
		var names []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, "--"+f.Name) })
		name := "--" + unknown.GetSpecifiedName()
		if slices.Contains(names, name+"-file") {
			return fmt.Errorf("%w; put the value in a file, and use %s-file", err, name)
		}
		return fmt.Errorf("%w%s", err, plan.Suggest(name, names))
	}
	if errors.As(err, &invalid) {
		if f := invalid.GetFlag(); valuesOf[f.Value.Type()] != "" {
			return fmt.Errorf("--%s must be %s, not %q", f.Name, valuesOf[f.Value.Type()], invalid.GetValue())
		}
	}
	return err
}

// valuesOf says what a flag of each type takes.
var valuesOf = map[string]string{
	"int":      "an integer",
	"uint64":   "a non-negative integer",
	"float64":  "a number",
	"duration": "a duration, such as 500ms or 1m30s",
	"bool":     "true or false",
}

// group makes a command that only holds others: alone it prints its help, and an
// unknown verb under it is wrong use.
func group(cmd *cobra.Command, verbs ...*cobra.Command) *cobra.Command {
	cmd.Args = cobra.ArbitraryArgs
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return usageWithHelp(cmd, fmt.Errorf("unknown command %q%s", args[0], suggestVerb(cmd, args[0], verbs)))
		}
		return cmd.Help()
	}
	cmd.AddCommand(verbs...)
	return cmd
}

func suggestVerb(parent *cobra.Command, word string, verbs []*cobra.Command) string {
	isRedis := func(c *redis.Command) bool { return strings.EqualFold(c.Name, word) }
	if !parent.HasParent() && slices.ContainsFunc(redis.Table(), isRedis) {
		return "; send Redis commands with a Redis client, such as redis-cli -p 7000"
	}
	return plan.Suggest(word, verbNames(verbs))
}

func verbNames(verbs []*cobra.Command) (names []string) {
	for _, v := range verbs {
		names = append(append(names, v.Name()), v.Aliases...)
	}
	return names
}

// verbOf is what a command is called after the name of the program, which complaints begin with.
func verbOf(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

// exactly wants n arguments and calls any other number wrong use.
func exactly(n int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != n {
			return usage(fmt.Errorf("wrong number of arguments for %s: expected %d, got %d\nUsage: %s", verbOf(cmd), n, len(args), cmd.UseLine()))
		}
		return nil
	}
}

func newVersion() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  exactly(0),
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprint(cmd.OutOrStdout(), versionLine())
		},
	}
}

func versionLine() string {
	return fmt.Sprintf("understudy %s %s %s/%s\n", version(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// releaseVersion is set through the linker by "make release".
var releaseVersion string

// version is the version of the release, or else the commit or module version that the binary was built from.
func version() string {
	if releaseVersion != "" {
		return releaseVersion
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	revision, modified := "", ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			revision = s.Value[:min(12, len(s.Value))]
		case s.Key == "vcs.modified" && s.Value == "true":
			modified = "+changes"
		}
	}
	if revision == "" {
		return info.Main.Version
	}
	return revision + modified
}
