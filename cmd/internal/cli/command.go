package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Run executes a command line, prints its error if there is one, and returns the exit code.
func Run(ctx context.Context, root *cobra.Command, args []string, out, errs io.Writer) int {
	out, errs = terminal.Escape(out), terminal.Escape(errs)
	root.SetArgs(args)
	root.SetOut(out)
	root.SetErr(errs)
	root.InitDefaultCompletionCmd() // its scripts go to the output that is set now
	if completion, _, _ := root.Find([]string{"completion"}); completion != root {
		Group(completion)
	}
	err := checkBooleans(root, args)
	if err == nil {
		err = root.ExecuteContext(ctx)
	}
	if err == nil {
		return ExitOK
	}
	exit := AsExit(err)
	exit.Print(errs)
	return exit.Code
}

// Warn prints a warning about the command line or the environment.
func Warn(cmd *cobra.Command, format string, args ...any) {
	fmt.Fprintf(cmd.ErrOrStderr(), "understudy: warning: %s\n", fmt.Sprintf(format, args...))
}

const anyWordAnnotation = "any word"

// TakesAnyWord declares that words such as true and off are ordinary arguments of a command, even after a boolean flag.
// The command must check the number of its arguments.
func TakesAnyWord(cmd *cobra.Command) *cobra.Command {
	cmd.Annotations = map[string]string{anyWordAnnotation: "true"}
	return cmd
}

var booleanWords = map[string]bool{"true": true, "yes": true, "on": true, "false": false, "no": false, "off": false}

// checkBooleans refuses a line such as "--nested false", in which the parser would turn the flag on and take the word as an argument.
func checkBooleans(root *cobra.Command, args []string) error {
	cmd, args, err := root.Find(args)
	if err != nil || cmd.Annotations[anyWordAnnotation] != "" {
		return nil
	}
	for i := 0; i+1 < len(args) && args[i] != "--"; i++ {
		name, isFlag := strings.CutPrefix(args[i], "--")
		f := cmd.Flags().Lookup(name)
		value, isBoolean := booleanWords[strings.ToLower(args[i+1])]
		if isFlag && isBoolean && f != nil && f.Value.Type() == "bool" {
			return Usage(fmt.Errorf("--%[1]s %[2]s: write --%[1]s=%[3]t; if %[2]q is an argument, put it before the flag", name, args[i+1], value))
		}
	}
	return nil
}

// Root makes root the top-level command of the subcommands. It adds the behavior that they all share: flags from
// environment variables, usage errors with suggestions, and help that fits the terminal.
func Root(root *cobra.Command, subcommands ...*cobra.Command) *cobra.Command {
	root.SilenceErrors, root.SilenceUsage = true, true
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		err := cmp.Or(FromEnvironment(cmd.Flags()), checkVariables(cmd))
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			warnOfIgnoredVariable(cmd, f)
			warnOfMissingUnit(cmd, f)
		})
		return err
	}
	root.SetGlobalNormalizationFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == "data" { // the earlier name in dev and bench
			name = "data-dir"
		}
		return pflag.NormalizedName(name)
	})
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		word := cmd.Flags().Arg(0)
		if cmd.HasSubCommands() && word != "" && unicode.IsLetter(rune(word[0])) { // the flag may belong to the intended subcommand
			return unknownCommand(cmd, word)
		}
		return UsageWithHelp(cmd, flagError(cmd, err))
	})
	fitHelp(root)
	parseDurations(Group(root, subcommands...))
	return root
}

// flagError improves an error from the flag parser. It suggests a similar name for an unknown flag, and describes the
// expected value for an invalid one.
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

// valuesOf describes the values that a flag of each type accepts.
var valuesOf = map[string]string{
	"int":      "an integer",
	"uint64":   "a non-negative integer",
	"float64":  "a number",
	"duration": "a duration, such as 500ms or 1m30s",
	"bool":     "true or false",
}

// Group makes cmd a container for subcommands. Without arguments it prints its help, and an unknown subcommand is a
// usage error.
func Group(cmd *cobra.Command, subcommands ...*cobra.Command) *cobra.Command {
	cmd.Args = cobra.ArbitraryArgs
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return unknownCommand(cmd, args[0])
		}
		return cmd.Help()
	}
	cmd.AddCommand(subcommands...)
	return cmd
}

func unknownCommand(parent *cobra.Command, word string) error {
	hint := plan.Suggest(word, commandNames(parent.Commands()))
	isRedis := func(c *redis.Command) bool { return strings.EqualFold(c.Name, word) }
	if !parent.HasParent() && slices.ContainsFunc(redis.Table(), isRedis) {
		hint = "; send Redis commands with a Redis client, such as redis-cli -p 7000"
	}
	return UsageWithHelp(parent, fmt.Errorf("unknown command %q%s", word, hint))
}

func commandNames(subcommands []*cobra.Command) (names []string) {
	for _, v := range subcommands {
		names = append(append(names, v.Name()), v.Aliases...)
	}
	return names
}

// NameOf returns a command's path without the program name, such as "node list", for use in error messages.
func NameOf(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

// Exactly returns a check that reports a usage error unless there are n arguments.
func Exactly(n int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > n && cmd.HasSubCommands() {
			return unknownCommand(cmd, args[0])
		}
		if len(args) != n {
			return Usage(fmt.Errorf("wrong number of arguments for %s: expected %d, got %d\nUsage: %s", NameOf(cmd), n, len(args), cmd.UseLine()))
		}
		return nil
	}
}
