package simulate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/library"
)

// runFlags are the flags of sim run.
type runFlags struct {
	seeds      int
	first      uint64
	budget     time.Duration
	shard      string
	stopAfter  int
	repeat     float64
	workers    int
	json       bool
	marks      bool
	exemptions bool
	junit      string
	plans      string
	profile    string
	variation
}

func newSimRun() *cobra.Command {
	var f runFlags
	cmd := &cobra.Command{
		Use:   "run [SCENARIO...]",
		Short: "Run scenarios with many seeds and check every run",
		Long: `Run simulates each scenario with many seeds, on all cores, and checks every run. Each seed
generates a different cluster, workload and set of faults. SCENARIO is a name from
'understudy sim list' or a YAML file. Without arguments, all built-in scenarios take turns:
one seed of each, then ten seeds of 'combined', which mixes several other scenarios.
The slow scenario 'large-cluster' runs only when it is named.

Runs that fail the same check with the same message are reported together, with the
shortest run as the example. Results do not depend on the number of workers. Press Ctrl-C
once to stop and print the summary so far, or twice to exit immediately.

` + simExitCodes,
		Example: `  understudy sim run                                    # 100 seeds of every scenario, 1000 of combined
  understudy sim run everything --seeds 1000
  understudy sim run calm everything --for 10m --stop-after 1
  understudy sim run ./mine.yaml --seed 500 --seeds 10 --json
  understudy sim run --for 1h --shard 3/16 --junit sim.xml --save-plans failing`,
		ValidArgsFunction: completeScenario,
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.budget > 0 && !cmd.Flags().Changed("seeds") {
				f.seeds = 0
			} else if f.seeds < 1 {
				return cli.Usage(fmt.Errorf("--seeds %d: must be at least 1; to run for a fixed time instead, use --for 10m", f.seeds))
			}
			return simRun(cmd, args, f)
		},
	}
	f.declare(cmd)
	return cmd
}

func (f *runFlags) declare(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.IntVar(&f.seeds, "seeds", 100, "`number` of seeds to run per scenario; with --for, the default is unlimited")
	flags.Uint64Var(&f.first, "seed", 1, "`number` of the first seed")
	flags.DurationVar(&f.budget, "for", 0, "`time` after which no new run starts, such as 10m; 0 means no limit")
	flags.StringVar(&f.shard, "shard", "0/1", "`shard` of the runs to execute, numbered from 0: 3/16 is the fourth of 16")
	flags.IntVar(&f.stopAfter, "stop-after", 0, "`number` of failed runs after which to stop; 0 means no limit")
	flags.Float64Var(&f.repeat, "repeat", 0.05, "`fraction` of runs, from 0 to 1, to repeat in another process as a determinism check")
	flags.IntVar(&f.workers, "workers", runtime.GOMAXPROCS(0), "`number` of simulations to run in parallel")
	flags.BoolVar(&f.json, "json", false, "print the summary as JSON")
	flags.BoolVar(&f.marks, "marks", false, "print how many runs reached each mark (a rarely executed code path)")
	flags.BoolVar(&f.exemptions, "exemptions", false, "print in how many runs each exemption excused a failure or skipped a test")
	flags.StringVar(&f.junit, "junit", "", "`file` to write the summary to as JUnit XML")
	f.variation.declare(cmd)
	flags.StringVar(&f.plans, "save-plans", "", "`directory` in which to save the plan of the shortest run of each distinct failure")
	flags.StringVar(&f.profile, "cpuprofile", "", "`file` to write a CPU profile to, for 'go tool pprof'")
}

// maxSeeds is the limit for --seeds. It is far more than any campaign can run.
const maxSeeds = min(1<<40, math.MaxInt)

// runner validates the flags, and returns the campaign that they describe.
func (f runFlags) runner(names []string) (campaign.Runner, error) {
	switch {
	case f.workers < 1:
		return campaign.Runner{}, fmt.Errorf("--workers %d: must be at least 1", f.workers)
	case f.seeds > maxSeeds || f.first > math.MaxUint64-uint64(f.seeds):
		return campaign.Runner{}, fmt.Errorf("--seeds %d with --seed %d: at most %d seeds are allowed, and all must be below %d", f.seeds, f.first, maxSeeds, uint64(math.MaxUint64))
	case f.budget < 0:
		return campaign.Runner{}, fmt.Errorf("--for %v: must be positive, or 0 for no limit", f.budget)
	case f.stopAfter < 0:
		return campaign.Runner{}, fmt.Errorf("--stop-after %d: must be positive, or 0 for no limit", f.stopAfter)
	case !(f.repeat >= 0 && f.repeat <= 1):
		return campaign.Runner{}, fmt.Errorf("--repeat %v: must be between 0 and 1", f.repeat)
	}
	shard, err := campaign.ParseShard(f.shard)
	if err != nil {
		return campaign.Runner{}, fmt.Errorf("--shard: %w", err)
	}
	vary, err := f.read()
	if err != nil {
		return campaign.Runner{}, err
	}
	chosen, err := choose(names)
	if err != nil {
		return campaign.Runner{}, err
	}
	for i := range chosen {
		vary(&chosen[i].Scenario)
		f.warnOfAdjustments(chosen[i].Name, chosen[i].Scenario)
	}
	work := campaign.Work{Scenarios: chosen, First: sim.Seed(f.first), Seeds: f.seeds, Shard: shard, Program: cli.Program}
	if work.Len() == 0 {
		return campaign.Runner{}, fmt.Errorf("--shard %v is empty with --seeds %d; use more --seeds or fewer shards", shard, f.seeds)
	}
	return campaign.Runner{
		Work: work, Workers: f.workers, Environment: environment, Limit: f.budget, StopAfter: f.stopAfter,
		Repeat: f.repeat, Repeater: process{},
	}, nil
}

// combinedWeight is how many seeds of the combined scenario run for each seed of another scenario. Combinations allow
// far more distinct plans than any single scenario.
const combinedWeight = 10

// choose loads the named scenarios. Without names, it returns all built-in scenarios except the large one.
func choose(names []string) (list []campaign.Scenario, err error) {
	if len(names) == 0 {
		for _, s := range library.All() {
			if s.Name == library.Large {
				continue
			}
			one := campaign.Scenario{Name: s.Name, Scenario: s}
			if s.Name == library.Combined {
				one.Weight = combinedWeight
			}
			list = append(list, one)
		}
		return list, nil
	}
	seen := map[string]bool{}
	for _, name := range names {
		s, err := library.Find(name)
		if err != nil {
			return nil, err
		}
		if seen[name] {
			return nil, fmt.Errorf("scenario %s is listed twice; to run it more often, increase --seeds", name)
		}
		seen[name] = true
		list = append(list, campaign.Scenario{Name: name, Scenario: s})
	}
	return list, nil
}

// collectorPercent is GOGC during a campaign. Simulations have small, short-lived heaps, and campaigns run up to twice
// as fast as with the default of 100.
const collectorPercent = 400

// ballastBytes is the size of an allocation that counts as live heap, so that the collector runs less often while the
// real heap is tiny. The ballast is never written, so it takes no physical memory.
const ballastBytes = 8 * cli.MiB

func simRun(cmd *cobra.Command, names []string, f runFlags) error {
	r, err := f.runner(names)
	if err != nil {
		return cli.Usage(err)
	}
	junit, err := f.prepare()
	if err != nil {
		return cli.Usage(err)
	}
	stop, err := profile(f.profile)
	if err != nil {
		return cli.Usage(err)
	}
	defer stop()
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(collectorPercent)
		defer runtime.KeepAlive(make([]byte, ballastBytes))
	}
	failures := folded(cmd.OutOrStdout())
	if f.json {
		failures = io.Discard
	}
	sum, failed := runCampaign(cmd.Context(), r, failures, cmd.ErrOrStderr())
	failed = errors.Join(failed, f.write(sum, r.Work, cmd.OutOrStdout(), junit))
	if !f.json {
		campaignVerdict(sum, r.Work).print(cmd.OutOrStdout())
	}
	return exitOf(sum, failed)
}

// prepare creates the output files and directories, so that a bad path is reported before the campaign instead of hours
// later.
func (f runFlags) prepare() (junit *os.File, err error) {
	if f.plans != "" {
		if err := os.MkdirAll(f.plans, 0o755); err != nil {
			return nil, fmt.Errorf("--save-plans: %w", err)
		}
	}
	if f.junit == "" {
		return nil, nil
	}
	if junit, err = os.Create(f.junit); err != nil {
		return nil, fmt.Errorf("--junit: %w", err)
	}
	return junit, nil
}

// runCampaign runs a campaign and shows its progress. It prints each distinct failure when it first occurs.
func runCampaign(ctx context.Context, r campaign.Runner, out, errs io.Writer) (*campaign.Summary, error) {
	line, began := cli.NewStatusLine(errs), time.Now()
	defer line.Clear()
	return r.Run(ctx, func(o campaign.Outcome) {
		line.Clear()
		fmt.Fprintf(out, "FAIL %s seed %d: %v\n     replay: %s\n",
			r.Work.Scenarios[o.Scenario].Name, o.Seed, campaign.OneLine(o.Problems()[0]), r.Work.Reproduce(o))
	}, line.Every, func(sum *campaign.Summary) {
		p := campaign.Progress{Summary: sum, Elapsed: time.Since(began), Limit: r.Limit, Stopping: ctx.Err() != nil}
		line.Show(p.String(), p.Bar)
	})
}

// write writes the summary in all requested forms. It continues after an error, because the campaign may have taken
// hours.
func (f runFlags) write(sum *campaign.Summary, work campaign.Work, out io.Writer, junit *os.File) error {
	var failed error
	if f.plans != "" {
		failed = savePlans(sum, f.plans)
	}
	if junit != nil {
		if err := errors.Join(sum.WriteJUnit(junit), junit.Close()); err != nil {
			failed = errors.Join(failed, fmt.Errorf("--junit: %w", err))
		}
	}
	if f.json {
		encoder := json.NewEncoder(out)
		encoder.SetEscapeHTML(false)
		whole := struct {
			*campaign.Summary
			Unchecked []uncheckedScenario `json:"unchecked"`
		}{sum, findUnchecked(work)}
		return errors.Join(failed, encoder.Encode(whole))
	}
	if f.marks {
		sum.PrintMarks(out)
	}
	if f.exemptions {
		exempt.Counts(sum.Exemptions).Print(out, sum.Runs)
	}
	sum.Print(folded(out))
	return failed
}

// savePlans saves the plan of each failure's example run.
func savePlans(sum *campaign.Summary, folder string) error {
	for i := range sum.Failures {
		failure := &sum.Failures[i]
		path := filepath.Join(folder, failure.FileName())
		if err := os.WriteFile(path, failure.Example.Report.Plan.Encode(), 0o644); err != nil {
			return fmt.Errorf("--save-plans: %w", err)
		}
		sum.SetPlanFile(failure, path)
	}
	return nil
}

// exitOf returns the error that sets a campaign's exit code. A failed check takes precedence over the error failed,
// which is still printed.
func exitOf(sum *campaign.Summary, failed error) error {
	verdict := sum.Verdict()
	switch {
	case verdict == check.Violated:
		return &cli.ExitError{Code: cli.ExitFailure, Cause: failed}
	case sum.End == campaign.Broken:
		return &cli.ExitError{Code: cli.ExitInconclusive, Cause: failed}
	case failed != nil:
		return cli.Usage(failed)
	case sum.End == campaign.Interrupted:
		return &cli.ExitError{Code: cli.ExitInterrupted}
	}
	return exitFor(verdict)
}

// exitFor returns the error that sets the exit code for a verdict.
func exitFor(v check.Verdict) error {
	switch v {
	case check.Pass:
		return nil
	case check.Violated:
		return &cli.ExitError{Code: cli.ExitFailure}
	case check.Vacuous:
		return &cli.ExitError{Code: cli.ExitVacuous}
	}
	return &cli.ExitError{Code: cli.ExitInconclusive}
}

// profile writes a CPU profile to path until stop is called. It does nothing if path is empty.
func profile(path string) (stop func(), err error) {
	if path == "" {
		return func() {}, nil
	}
	file, err := os.Create(path)
	if err != nil {
		return nil, fmt.Errorf("--cpuprofile: %w", err)
	}
	if err := pprof.StartCPUProfile(file); err != nil {
		file.Close()
		return nil, fmt.Errorf("--cpuprofile: %w", err)
	}
	return func() {
		pprof.StopCPUProfile()
		file.Close()
	}, nil
}
