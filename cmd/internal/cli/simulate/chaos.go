package simulate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/understudy-kv/understudy/cmd/internal/chaos"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
)

// chaosFlags are the flags of chaos.
type chaosFlags struct {
	planFlags
	seeds     int
	budget    time.Duration
	stopAfter int
	workloads []string
	from      string
	data      string
	keep      bool
	html      string
	json      bool
}

func newChaos() *cobra.Command {
	var f chaosFlags
	cmd := &cobra.Command{
		Use:   "chaos SCENARIO...",
		Short: "Inject a scenario's faults into real processes on this machine",
		Long: `Chaos starts a cluster of serve processes on the loopback interface, and injects the faults
that 'understudy sim run' draws for the same scenario and seed. It kills, pauses and restarts
nodes, cuts and slows links, damages files and changes membership. Meanwhile, Redis clients,
Go clients and backups check the cluster's guarantees. It needs no privileges and touches no
other cluster.

SCENARIO is a name from 'understudy sim list', a scenario file or a saved plan. A run takes
about as long as the scenario's duration. It repeats the plan, but not the exact timing, so a
failure may need several runs to appear again. Faults that only the simulator can inject are
named before the run, and a run that injects none of its faults is vacuous.

A run that does not pass keeps its logs, its data, its plan and an HTML page. Ctrl-C stops
all nodes and prints the summary so far.

Exit codes (the worst run determines the code):
    0  every run passed
    1  a check failed, or a node exited unexpectedly
    2  usage error: an invalid flag, name, plan or binary, or a file that cannot be written
    3  inconclusive: the cluster did not start, or the run could not continue
    4  vacuous: a run did too little to be checked
  130  interrupted before any check failed`,
		Example: `  understudy chaos leader-crash
  understudy chaos everything --seed 7 --html run.html
  understudy chaos leader-crash partitioned lost-nodes --for 1h --data-dir /mnt/new-disk
  understudy chaos rolling-crash --from ./understudy-old
  understudy chaos ./plan.yaml --seeds 10 --stop-after 1`,
		ValidArgsFunction: completeScenario,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cli.Usage(errors.New("chaos needs a scenario or plan, such as leader-crash; 'understudy sim list' lists the scenarios"))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			c := chaosCampaign{chaosFlags: f, out: cmd.OutOrStdout(), errs: cmd.ErrOrStderr(), line: cli.NewStatusLine(cmd.ErrOrStderr())}
			if err := c.prepare(cmd.Context(), cmd.Flags(), args); err != nil {
				return cli.Usage(err)
			}
			return c.run(cmd.Context())
		},
	}
	flags := cmd.Flags()
	flags.Uint64Var(&f.seed, "seed", 1, "`number` of the first seed")
	flags.IntVar(&f.seeds, "seeds", 1, "`number` of seeds to run per scenario, or of runs of a plan; with --for, the default is unlimited")
	flags.DurationVar(&f.budget, "for", 0, "`time` after which no new run starts, such as 1h; 0 means no limit")
	flags.IntVar(&f.stopAfter, "stop-after", 0, "`number` of failed runs after which to stop; 0 means no limit")
	f.variation.declare(cmd)
	flags.StringSliceVar(&f.workloads, "workloads", nil,
		"`workloads` to run instead of those that the seed draws: "+strings.Join(chaos.Workloads(), ", "))
	complete(cmd, "workloads", chaos.Workloads())
	flags.StringVar(&f.from, "from", "", "`binary` of an earlier release to start the nodes on; they are upgraded during the run")
	flags.StringVar(&f.data, "data-dir", "", "`directory` in which each run gets a subdirectory for data and logs (default: the temporary directory)")
	cli.NotFromEnvironment(flags, "data-dir") // UNDERSTUDY_DATA_DIR may name the directory of a real node
	flags.BoolVar(&f.keep, "keep", false, "also keep the files of runs that pass")
	flags.StringVar(&f.html, "html", "", "`file` to write the page of the run to; with several runs, the page of the first with the worst verdict")
	flags.BoolVar(&f.json, "json", false, "print the summary as JSON")
	return cmd
}

// A chaosCampaign runs plans on real processes, one after another.
type chaosCampaign struct {
	chaosFlags
	out, errs io.Writer
	line      *cli.StatusLine

	work    campaign.Work
	saved   map[int]plan.Plan // plans from files, by their index in work.Scenarios
	binary  string
	summary *chaos.Summary
	shown   *chaos.Result // the run whose page was written to the --html file
}

// prepare validates the flags and loads the scenarios, so that usage errors are reported before any node starts.
func (c *chaosCampaign) prepare(ctx context.Context, flags *pflag.FlagSet, names []string) (err error) {
	switch {
	case c.budget < 0:
		return fmt.Errorf("--for %v: must be positive, or 0 for no limit", c.budget)
	case c.stopAfter < 0:
		return fmt.Errorf("--stop-after %d: must be positive, or 0 for no limit", c.stopAfter)
	case c.budget > 0 && !flags.Changed("seeds"):
		c.seeds = 0
	case c.seeds < 1:
		return fmt.Errorf("--seeds %d: must be at least 1; to run for a fixed time instead, use --for 10m", c.seeds)
	case c.seeds > maxSeeds || c.seed > math.MaxUint64-uint64(c.seeds):
		return fmt.Errorf("--seeds %d with --seed %d: at most %d seeds are allowed, and all must be below %d", c.seeds, c.seed, maxSeeds, uint64(math.MaxUint64))
	}
	for _, name := range c.workloads {
		if !slices.Contains(chaos.Workloads(), name) {
			return fmt.Errorf("--workloads: %q is not a workload%s", name, plan.SuggestOrList(name, chaos.Workloads()))
		}
	}
	c.work = campaign.Work{First: sim.Seed(c.seed), Seeds: c.seeds, Shard: campaign.Shard{Of: 1}, Program: cli.Program}
	c.saved = map[int]plan.Plan{}
	for _, name := range names {
		if err := c.load(flags, name); err != nil {
			return err
		}
	}
	if c.binary, err = os.Executable(); err != nil {
		return err
	}
	if c.from != "" {
		if c.from, err = findOldBinary(ctx, c.from); err != nil {
			return fmt.Errorf("--from: %w", err)
		}
	}
	dir, err := c.newDir()
	if err != nil {
		return err
	}
	if err := os.Remove(dir); err != nil || c.html == "" {
		return err
	}
	if err := checkWritable(c.html); err != nil {
		return fmt.Errorf("--html: %w", err)
	}
	return nil
}

// load adds a scenario or a saved plan to the work.
func (c *chaosCampaign) load(flags *pflag.FlagSet, name string) error {
	p, drawn, err := c.plan(flags, name)
	if err != nil {
		return err
	}
	s := campaign.Scenario{Name: name}
	if drawn {
		vary, _ := c.read()                // plan has validated the flags
		s.Scenario, _ = library.Find(name) // plan has found the scenario
		vary(&s.Scenario)
		if c.seeds != 1 && c.nodes == 0 {
			p.Cluster.Nodes = max(p.Cluster.Nodes, s.Cluster.Nodes.Max) // another seed may draw the maximum
		}
	} else {
		c.saved[len(c.work.Scenarios)] = p
	}
	c.work.Scenarios = append(c.work.Scenarios, s)
	if err := (chaos.Config{Plan: p, From: c.from, Only: c.workloads}).Check(); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// findOldBinary returns the absolute path of the binary to upgrade from.
func findOldBinary(ctx context.Context, name string) (string, error) {
	path, err := filepath.Abs(name)
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(path); err != nil {
		if path, err = exec.LookPath(name); err != nil {
			return "", fmt.Errorf("the binary %s does not exist", name)
		}
	}
	if _, err := exec.LookPath(path); err != nil {
		return "", fmt.Errorf("%s is not an executable file", name)
	}
	return path, chaos.CheckOldBinary(ctx, path)
}

// checkWritable returns an error unless a file can be written. It leaves the file as it is.
func checkWritable(path string) error {
	_, missing := os.Lstat(path)
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	if missing != nil {
		defer os.Remove(path)
	}
	return file.Close()
}

// newDir creates the directory of one run.
func (c *chaosCampaign) newDir() (dir string, err error) {
	if c.data != "" {
		err = os.MkdirAll(c.data, 0o700)
	}
	if err == nil {
		dir, err = os.MkdirTemp(c.data, "understudy-chaos-")
	}
	if err != nil {
		return "", fmt.Errorf("cannot create a directory for the run: %w; choose another place with --data-dir", err)
	}
	return dir, nil
}

func (c *chaosCampaign) run(ctx context.Context) error {
	if !signal.Ignored(syscall.SIGHUP) {
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP) // the terminal was closed
		defer stop()
	}
	c.summary = chaos.NewSummary(c.work)
	began, end := time.Now(), campaign.Complete
	var failed error
	for i := 0; i < c.work.Len() && end == campaign.Complete; i++ {
		failed = c.runOne(ctx, c.work.At(i))
		last := i+1 == c.work.Len()
		switch {
		case failed != nil:
			end = campaign.Broken
		case ctx.Err() != nil:
			end = campaign.Interrupted
		case !last && c.stopAfter > 0 && c.summary.Failing() >= c.stopAfter:
			end = campaign.Enough
		case !last && c.budget > 0 && time.Since(began) >= c.budget:
			end = campaign.TimeUp
		}
	}
	c.summary.Finish(time.Since(began), end)
	if c.json {
		encoder := json.NewEncoder(c.out)
		encoder.SetEscapeHTML(false)
		failed = errors.Join(failed, encoder.Encode(c.summary))
	} else {
		fmt.Fprintln(c.out)
		c.summary.Print(folded(c.out))
	}
	return exitOf(c.summary.Summary, failed)
}

// runOne runs one plan and reports its result.
func (c *chaosCampaign) runOne(ctx context.Context, run campaign.Run) error {
	p, saved := c.saved[run.Scenario]
	if !saved {
		p = c.work.Plan(run)
	}
	run.Seed = p.Seed
	dir, err := c.newDir()
	if err != nil {
		return err
	}
	name := c.work.Scenarios[run.Scenario].Name
	title := fmt.Sprintf("%s seed %d", name, p.Seed)
	config := chaos.Config{Plan: p, Program: c.binary, From: c.from, Only: c.workloads, Dir: dir, Progress: c.progress(title)}
	chaos.PrintOmissions(folded(c.errs), c.summary.Note(config.Omissions()))

	began := time.Now()
	result, failed := chaos.Run(ctx, config)
	c.line.Clear()
	verdict, took := result.Verdict(), time.Since(began)
	if verdict != check.Inconclusive {
		c.summary.Add(run, result, took)
	}
	out := c.out
	if c.json {
		out = io.Discard
	}
	fmt.Fprintf(out, "%s %s (%v)\n", strings.ToUpper(verdict.String()), title, took.Round(time.Second))
	result.PrintProblems(folded(out))

	replay := c.replay(name, p, saved)
	interrupted := verdict == check.Inconclusive && failed == nil
	if c.html != "" && (c.shown == nil || (!interrupted && verdict > c.shown.Verdict())) {
		c.shown = result
		failed = errors.Join(failed, writeChaosPage(c.html, result, replay))
	}
	if !c.keep && (verdict == check.Pass || interrupted) {
		return errors.Join(failed, os.RemoveAll(dir))
	}
	page := filepath.Join(dir, "run.html")
	c.summary.Kept = append(c.summary.Kept, chaos.Kept{
		Scenario: name, Seed: uint64(p.Seed), Verdict: verdict.String(), Directory: dir, Page: page, Replay: replay,
	})
	fmt.Fprintf(out, "  files:  %s\n  page:   %s\n  replay: %s\n", dir, page, replay)
	return errors.Join(failed, writeChaosPage(page, result, replay))
}

func writeChaosPage(path string, result *chaos.Result, replay string) error {
	var page bytes.Buffer
	if err := result.WritePage(&page, replay); err != nil {
		return err
	}
	return os.WriteFile(path, page.Bytes(), 0o644)
}

// progress returns the function that shows what a run is doing.
func (c *chaosCampaign) progress(title string) func(activity string) {
	if c.work.Len() > 1 {
		title = fmt.Sprintf("run %d, %s", c.summary.Runs+1, title)
	}
	var shownAt time.Time
	return func(activity string) {
		if time.Since(shownAt) >= c.line.Every {
			shownAt = time.Now()
			text := title + ": " + activity
			c.line.Show(text, func(width int) string { return fmt.Sprintf("%.*s", width, text) })
		}
	}
}

// replay returns the command that runs a plan again.
func (c *chaosCampaign) replay(name string, p plan.Plan, saved bool) string {
	f := c.planFlags
	f.seed = uint64(p.Seed)
	words := append([]string{cli.Program, "chaos"}, f.arguments(name, !saved)...)
	if len(c.workloads) > 0 {
		words = append(words, "--workloads", strings.Join(c.workloads, ","))
	}
	if c.from != "" {
		words = append(words, "--from", c.from)
	}
	return campaign.ShellCommand(words...)
}
