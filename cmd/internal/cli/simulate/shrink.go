package simulate

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/report"
	"github.com/understudy-kv/understudy/sim/shrink"
)

// shrinkFlags are the flags of sim shrink.
type shrinkFlags struct {
	planFlags
	out     string
	limit   time.Duration
	workers int
	json    bool
}

func newSimShrink() *cobra.Command {
	var f shrinkFlags
	cmd := &cobra.Command{
		Use:   "shrink SCENARIO --seed S | PLAN",
		Short: "Reduce a failing run to a minimal plan",
		Long: `Shrink takes a run that fails a check and removes faults, operations, clients, nodes,
conditions and time for as long as the same check fails in the same way. It describes
the remaining run and saves it as a plan, with the description in comments at the top.
You can pass that plan to 'understudy sim replay' or shrink it again. Shrink also tries
smaller plans with other seeds, so the result may have a different seed.

It stops when nothing more can be removed, when the --for limit is reached, or when it is
interrupted. It always saves the smallest plan found so far.`,
		Example: `  understudy sim shrink everything --seed 81213
  understudy sim shrink failing.yaml --out minimal.yaml --for 5m`,
		Args:              oneScenario,
		ValidArgsFunction: completeScenario,
		RunE: func(cmd *cobra.Command, args []string) error {
			p, drawn, err := f.plan(cmd.Flags(), args[0])
			if err != nil {
				return cli.Usage(err)
			}
			if f.out == "" {
				f.out = minimalName(args[0], p, drawn)
			}
			if f.workers < 1 {
				return cli.Usage(fmt.Errorf("--workers %d: must be at least 1", f.workers))
			}
			if f.limit < 0 {
				return cli.Usage(fmt.Errorf("--for %v: must be positive, or 0 for no limit", f.limit))
			}
			return simShrink(cmd, p, f)
		},
	}
	flags := cmd.Flags()
	f.declare(cmd)
	flags.StringVarP(&f.out, "out", "o", "", "`file` to save the smallest plan to (default SCENARIO-SEED-minimal.yaml or PLAN-minimal.yaml)")
	flags.DurationVar(&f.limit, "for", 0, "time limit; 0 continues until nothing more can be removed")
	flags.IntVar(&f.workers, "workers", runtime.GOMAXPROCS(0), "number of plans to try in parallel")
	flags.BoolVar(&f.json, "json", false, "print the result as JSON")
	return cmd
}

// minimalName returns the default of --out. It depends on the scenario and seed, so that earlier results are not
// overwritten.
func minimalName(arg string, p plan.Plan, drawn bool) string {
	name := strings.TrimSuffix(filepath.Base(arg), filepath.Ext(arg))
	if drawn {
		name += fmt.Sprintf("-%d", p.Seed)
	}
	return name + "-minimal.yaml"
}

// A shrinkResult is what the command prints.
type shrinkResult struct {
	Signature string      `json:"signature"`
	Violation string      `json:"violation"`
	Original  shrink.Size `json:"original"`
	Minimal   shrink.Size `json:"minimal"`
	Runs      int         `json:"runs"`
	Seconds   float64     `json:"seconds"`
	Complete  bool        `json:"complete"` // nothing more could be removed
	Plan      string      `json:"plan"`     // the file that holds the minimal plan
	Story     []string    `json:"story"`    // line by line
}

func simShrink(cmd *cobra.Command, p plan.Plan, f shrinkFlags) error {
	ctx := cmd.Context()
	first, _ := campaign.Await(ctx, func() cluster.Report { return environment.Until(ctx).RunUntilViolation(p) })
	if ctx.Err() != nil {
		return interrupted(first)
	}
	if first.Verdict != check.Violated {
		return cli.Usage(fmt.Errorf("seed %d of %s fails no check (verdict: %v), so there is nothing to shrink", p.Seed, p.Scenario, first.Verdict))
	}
	if err := os.WriteFile(f.out, first.Plan.Encode(), 0o644); err != nil { // finds a bad path before the slow work
		return cli.Usage(err)
	}
	if f.limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, f.limit)
		defer cancel()
	}
	known, started := shrink.FailureOf(first), time.Now()
	progress := newShrinkProgress(cmd.ErrOrStderr(), time.Now)
	minimal := shrink.Runner{Environment: environment, Workers: f.workers}.Minimize(ctx, known, progress.update)
	progress.Clear()
	result := shrinkResult{
		Signature: known.Signature, Violation: known.Signature,
		Original: shrink.SizeOf(known.Plan), Minimal: shrink.SizeOf(minimal),
		Runs: progress.runs, Seconds: time.Since(started).Seconds(), Complete: ctx.Err() == nil, Plan: f.out,
	}
	if err := result.write(cmd.Context(), p, minimal); err != nil {
		return cli.Usage(err)
	}
	if f.json {
		return json.NewEncoder(cmd.OutOrStdout()).Encode(result)
	}
	result.print(folded(cmd.OutOrStdout()))
	return nil
}

// write saves the minimal plan, with its story in comments at the top. After an interrupt, it omits the story if the
// run that produces it takes too long.
func (r *shrinkResult) write(ctx context.Context, from, minimal plan.Plan) error {
	story := report.NewStory()
	last, finished := campaign.Await(ctx, func() cluster.Report { return environment.RunUntilViolation(minimal, story.Observe) })
	if !finished {
		return os.WriteFile(r.Plan, minimal.Encode(), 0o644)
	}
	text := fmt.Sprintf("Shrunk from seed %d of %s:\n", from.Seed, from.Scenario) + story.Tell(last)
	r.Violation, r.Story = last.Violations[0].String(), strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	return os.WriteFile(r.Plan, append(comment(text), last.Plan.Encode()...), 0o644)
}

// comment turns text into YAML comments. It writes microseconds as "us", as plans do.
func comment(text string) []byte {
	var b []byte
	for line := range strings.Lines(strings.ReplaceAll(text, "µ", "u")) {
		b = append(append(b, "# "...), line...)
	}
	return b
}

func (r shrinkResult) print(out io.Writer) {
	first, _, _ := strings.Cut(r.Violation, "\n") // the story tells the rest
	fmt.Fprintf(out, "violation  %s\n", first)
	fmt.Fprintf(out, "from       %v\n", r.Original)
	fmt.Fprintf(out, "to         %v\n", r.Minimal)
	fmt.Fprintf(out, "after      %s in %.1f s", campaign.FormatCount(r.Runs, "run"), r.Seconds)
	if !r.Complete {
		fmt.Fprint(out, "; further shrinking may be possible")
	}
	fmt.Fprint(out, "\n\n")
	for _, line := range r.Story {
		fmt.Fprintln(out, line)
	}
	fmt.Fprintf(out, "\nwrote      %s\n", r.Plan)
	fmt.Fprintf(out, "replay     %s\n", campaign.Command(cli.Program, "replay", r.Plan, "--html", "run.html"))
}

// A shrinkProgress shows the progress of shrinking.
type shrinkProgress struct {
	*cli.StatusLine
	now   func() time.Time
	began time.Time
	shown time.Time // when the line was last updated
	runs  int
}

func newShrinkProgress(out io.Writer, now func() time.Time) *shrinkProgress {
	return &shrinkProgress{StatusLine: cli.NewStatusLine(out), now: now, began: now(), shown: now()}
}

// update shows the progress, unless the previous update was too recent.
func (p *shrinkProgress) update(to shrink.Progress) {
	p.runs = to.Runs
	now := p.now()
	if now.Sub(p.shown) < p.Every {
		return
	}
	p.shown = now
	line := fmt.Sprintf("shrinking (%s pass), %s in %.0f s: %v", to.Pass, campaign.FormatCount(to.Runs, "run"), now.Sub(p.began).Seconds(), to.Size)
	p.Show(line, func(width int) string { return line[:min(len(line), width)] })
}
