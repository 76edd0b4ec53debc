package simulate

import (
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"runtime"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/mutants"
)

// mutantFlags are the flags of sim mutants.
type mutantFlags struct {
	mutants.Hunt
	source  string
	without []string
	fast    bool
	list    bool
	json    bool
}

func newSimMutants() *cobra.Command {
	var f mutantFlags
	cmd := &cobra.Command{
		Use:     "mutants [ID...]",
		Aliases: []string{"zoo"},
		Short:   "Plant known bugs and check that the simulator finds them",
		Long: `Mutants tests the simulator itself. A mutant is a patch in scenarios/mutants that plants
a known bug. This command builds patched binaries, and runs each mutant's scenarios until
a check fails or the budget is spent. It needs the source tree and the go command. Without
an ID, it tests all mutants.

Two mutants act as controls: one must be caught at once, and the other changes nothing
and must not be caught.

The index lists the checks that are expected to catch each mutant, and one of them must
be the first to fail. With --scenario or --without, any check counts.

Exit codes:
    0  every mutant had the expected result
    1  a mutant escaped, an unexpected check failed first, or the harmless mutant was caught
    2  usage error, or a mutant could not be built
  130  interrupted before any unexpected result`,
		Example: `  understudy sim mutants --list
  understudy sim mutants --fast
  understudy sim mutants M15 M77 --shrink 1m
  understudy sim mutants M61 --without crashes,members
  understudy sim mutants --scenario combined --budget 1m M12 M30`,
		ValidArgsFunction: func(*cobra.Command, []string, string) (ids []string, _ cobra.ShellCompDirective) {
			all, err := mutants.Open(f.source)
			if err != nil {
				return nil, cobra.ShellCompDirectiveError
			}
			for _, m := range all {
				ids = append(ids, m.ID+"\t"+m.Bug)
			}
			return ids, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, ids []string) error { return simMutants(cmd, ids, f) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.source, "source", ".", "root `directory` of the source tree")
	flags.BoolVar(&f.list, "list", false, "list the mutants without testing them")
	flags.DurationVar(&f.Budget, "budget", time.Minute, "CPU time limit for each mutant's runs")
	flags.BoolVar(&f.fast, "fast", false, "test only the mutants that are caught quickly")
	flags.DurationVar(&f.Shrink, "shrink", 0, "time limit for shrinking each failing plan; 0 disables shrinking")
	declareWithout(cmd, &f.without)
	flags.StringVar(&f.Scenario, "scenario", "", "`scenario` to run instead of the scenarios in the index")
	flags.IntVar(&f.Workers, "workers", runtime.GOMAXPROCS(0), "number of mutants to test in parallel")
	flags.BoolVar(&f.json, "json", false, "print the results as JSON")
	flags.Bool("families", false, "has no effect; use --without to find out which faults a mutant needs")
	flags.Bool("write", false, "has no effect; results are only printed")
	return cmd
}

func simMutants(cmd *cobra.Command, ids []string, f mutantFlags) (err error) {
	if f.Budget <= 0 || f.Shrink < 0 || f.Workers < 1 {
		return cli.Usage(fmt.Errorf("--budget and --workers must be greater than 0, and --shrink must not be negative"))
	}
	if f.Without, err = families(f.without); err != nil {
		return cli.Usage(err)
	}
	if f.Scenario != "" {
		if _, err := library.Find(f.Scenario); err != nil {
			return cli.Usage(fmt.Errorf("--scenario: %w", err))
		}
	}
	all, err := mutants.Open(f.source)
	if err != nil {
		return cli.Usage(fmt.Errorf("%w; run this command in the source tree, or set --source", err))
	}
	chosen, err := mutants.Select(all, ids, f.fast)
	if err != nil {
		return cli.Usage(err)
	}
	if f.list {
		listMutants(cmd.OutOrStdout(), chosen)
		return nil
	}
	if _, err := exec.LookPath("go"); err != nil {
		return cli.Usage(fmt.Errorf("building mutants requires the go command: %w", err))
	}
	found, wrong := map[string]mutants.Find{}, 0
	bar := terminal.NewStepBar(cmd.ErrOrStderr(), len(chosen), "hunting")
	err = f.Run(cmd.Context(), chosen, func(m mutants.Mutant, find mutants.Find) {
		found[m.ID] = find
		right := f.AsItMustBe(m, find)
		if !right {
			wrong++
		}
		if !f.json {
			_ = bar.Clear()
			printMutant(folded(cmd.OutOrStdout()), m, find, right)
		}
		_ = bar.Add(1)
	})
	_ = bar.Finish()
	if err != nil && cmd.Context().Err() == nil {
		return cli.Usage(err)
	}
	left := len(chosen) - len(found)
	if f.json {
		err = json.NewEncoder(cmd.OutOrStdout()).Encode(found)
	} else {
		interrupted := ""
		if left > 0 {
			interrupted = fmt.Sprintf(", %d not tested (interrupted)", left)
		}
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "%d of %d as expected%s\n", len(found)-wrong, len(chosen), interrupted)
	}
	switch {
	case err != nil:
		return err
	case wrong > 0:
		return &cli.ExitError{Code: cli.ExitFailure}
	case left > 0:
		return &cli.ExitError{Code: cli.ExitInterrupted}
	}
	return nil
}

// printMutant prints the result of testing a mutant.
func printMutant(out io.Writer, m mutants.Mutant, f mutants.Find, right bool) {
	fate := "ESCAPED"
	switch {
	case !f.Caught && right:
		fate = "not caught, as expected"
	case f.Caught:
		fate = f.Check + ": " + f.Signature
		if f.Scenario != "" {
			fate = fmt.Sprintf("%s in %s seed %d, run %d", f.Check, f.Scenario, f.Seed, f.Runs)
		}
		if m.Harmless() {
			fate = "CAUGHT, although it changes nothing: " + fate
		} else if !right {
			fate = fmt.Sprintf("ESCAPED from %s: %s", strings.Join(m.Checks, ", "), fate)
		}
	}
	fmt.Fprintf(out, "%-6s %6.1f s  %s: %s\n", m.ID, f.Seconds, m.Bug, fate)
	if s := f.Shrunk; s != nil {
		fmt.Fprintf(out, "       from %s\n       to   %s\n       with %s in %.1f s\n", s.Original, s.Minimal, campaign.FormatCount(s.Runs, "replay"), s.Seconds)
	}
}

// listMutants prints each mutant's bug, its scenarios, and the checks that should catch it.
func listMutants(out io.Writer, all []mutants.Mutant) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer w.Flush()
	fmt.Fprintln(w, "ID\tBUG\tSCENARIOS\tCAUGHT BY")
	for _, m := range all {
		by := strings.Join(m.Checks, " ")
		if m.Harmless() {
			by = "nothing"
		}
		if m.Fast {
			by += " (fast)"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", m.ID, m.Bug, strings.Join(m.Scenarios, " "), by)
	}
}
