package admin

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

// A waitLimit is how long a subcommand waits, or zero not to wait.
type waitLimit time.Duration

const forever waitLimit = math.MaxInt64

// String implements pflag.Value.
func (w waitLimit) String() string {
	switch w {
	case 0:
		return "0"
	case forever:
		return "forever"
	}
	return time.Duration(w).String()
}

// A waitFlag is the value of --wait. That value is optional, so pflag treats the duration in "--wait 10m" as an argument.
type waitFlag struct {
	*waitLimit
	flags    *pflag.FlagSet
	position int // the number of arguments before the flag
}

// Set implements pflag.Value.
func (w *waitFlag) Set(text string) error {
	w.position = w.flags.NArg()
	switch d, isTime := cli.ParseSeconds(text); {
	case text == forever.String() || text == "true":
		*w.waitLimit = forever
	case text == "false" || (isTime && d >= 0):
		*w.waitLimit = waitLimit(d)
	default:
		return errors.New("choose a duration, such as 10m")
	}
	return nil
}

// Type implements pflag.Value.
func (*waitFlag) Type() string { return "time" }

// takeFrom finds the flag's value among the arguments of a subcommand, stores it, and returns the other arguments.
func (w *waitFlag) takeFrom(args []string, v adminCommand) ([]string, error) {
	if *w.waitLimit != forever || w.position >= len(args) {
		return args, nil
	}
	without := func(i int) []string { return slices.Delete(slices.Clone(args), i, i+1) }
	for i := w.position; i < len(args); i++ {
		if d, _ := time.ParseDuration(args[i]); d > 0 {
			*w.waitLimit = waitLimit(d)
			return without(i), nil
		}
	}
	next := args[w.position]
	_, hasUnit := cli.ParseDuration(next)
	_, isTime := cli.ParseSeconds(next)
	isWord := func(arg string) bool { return strings.Trim(arg, "0123456789") != "" }
	listsNumbers := v.parse != nil && w.position == 0 && !slices.ContainsFunc(args, isWord)
	switch {
	case !isTime && next != forever.String() && next != "true" && next != "false":
		return args, nil
	case isTime && !hasUnit && v.takesNodes && w.position > 0:
		return nil, fmt.Errorf("--wait %[1]s could be a time or a node: write --wait %[1]ss, or list all nodes before the flag", next)
	case isTime && !hasUnit && v.takesPartitions && w.position > 0:
		return nil, fmt.Errorf("--wait %[1]s could be a time or a partition: write --wait %[1]ss, or list all partitions before the flag", next)
	case isTime && !hasUnit && (v.takesNodes || listsNumbers):
		return args, nil
	}
	rest := without(w.position)
	return rest, w.Set(next)
}
