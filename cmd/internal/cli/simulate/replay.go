package simulate

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/report"
)

// replayFlags are the flags of sim replay.
type replayFlags struct {
	planFlags
	save  string
	html  string
	trace traceFlags
	story bool

	command       string // the command line that replays the run
	shrinkCommand string // empty for a plan, which is usually the result of shrinking
	// frontendCommand runs the same scenario with Redis clients.
	frontendCommand string
}

func newSimReplay() *cobra.Command {
	var f replayFlags
	cmd := &cobra.Command{
		Use:   "replay SCENARIO --seed S | PLAN",
		Short: "Replay one seed or plan and inspect the run",
		Long: `Replay runs one seed exactly as 'sim run' did. It prints the verdict and a line
'trace HEX' with a hash of all events. Runs with the same hash are identical.

A seed generates a plan from a scenario: the cluster size, the workload, and the time
and target of every fault. --save-plan writes the plan to a file, which you can edit and
replay in place of a scenario and seed. A saved plan does not depend on later changes
to its scenario.

The exit codes are the same as for 'understudy sim run'.`,
		Example: `  understudy sim replay everything --seed 81213
  understudy sim replay everything --seed 81213 --html run.html
  understudy sim replay everything --seed 81213 --trace | less
  understudy sim replay everything --seed 81213 --trace --from 2s --until 3s --node 2 --kinds send,append
  understudy sim replay everything --seed 81213 --step --partition 1
  understudy sim replay everything --seed 81213 --story
  understudy sim replay everything --seed 81213 --save-plan plan.yaml
  understudy sim replay plan.yaml`,
		Args:              oneScenario,
		ValidArgsFunction: completeScenario,
		RunE: func(cmd *cobra.Command, args []string) error {
			p, drawn, err := f.plan(cmd.Flags(), args[0])
			if err != nil {
				return cli.Usage(err)
			}
			f.command = f.replayCommand(args[0], drawn)
			f.frontendCommand = frontendCommand(args[0])
			if drawn {
				f.shrinkCommand = campaign.Command(cli.Program, "shrink", f.arguments(args[0], drawn)...)
			}
			if err := f.trace.fits(p); err != nil {
				return cli.Usage(err)
			}
			events, err := f.trace.printer(cmd)
			if err != nil {
				return cli.Usage(err)
			}
			return simReplay(cmd, p, f, events)
		},
	}
	flags := cmd.Flags()
	f.declare(cmd)
	flags.StringVar(&f.save, "save-plan", "", "`file` to save the plan to, including the node that each fault hit")
	flags.StringVar(&f.html, "html", "", "`file` to write an HTML page to, with a space-time diagram and the clients' operations")
	f.trace.add(cmd)
	flags.BoolVar(&f.story, "story", false, "print a summary of the run in sentences, up to the first violation")
	return cmd
}

// simReplay runs a plan and prints the outputs that the flags select. If events is not nil, it prints events as they
// happen.
func simReplay(cmd *cobra.Command, p plan.Plan, f replayFlags, events *eventPrinter) error {
	out, env := cmd.OutOrStdout(), environment.Until(cmd.Context())
	outputs := f.outputs(out, events)
	var observers []func(*sim.Event)
	for _, v := range outputs {
		if v.observe != nil {
			observers = append(observers, v.observe)
		}
	}
	report, _ := campaign.Await(cmd.Context(), func() cluster.Report { return env.Run(p, observers...) })
	if env.Interrupted() {
		return interrupted(report)
	}
	for _, v := range outputs {
		if err := v.finish(report); err != nil {
			return err
		}
	}
	printReport(folded(out), report)
	runVerdict(report, f).print(out)
	fmt.Fprintf(out, "\nverdict %v\ntrace %016x\n", report.Verdict, report.Hash) // scripts read the last lines
	return exitFor(report.Verdict)
}

// A replayOutput is one form in which a run is presented, such as the trace or the HTML page.
type replayOutput struct {
	observe func(*sim.Event) // receives each event; nil if the output needs only the report
	finish  func(cluster.Report) error
}

// outputs returns the outputs that the flags select, in the order in which they are written.
func (f replayFlags) outputs(out io.Writer, events *eventPrinter) (list []replayOutput) {
	if events != nil {
		list = append(list, replayOutput{events.observe, func(r cluster.Report) error { events.end(r.Simulated); return nil }})
	}
	if f.story {
		teller := report.NewStory()
		list = append(list, replayOutput{teller.Observe, func(r cluster.Report) error {
			_, err := io.WriteString(folded(out), teller.Tell(r))
			return err
		}})
	}
	if f.save != "" {
		list = append(list, replayOutput{nil, func(r cluster.Report) error {
			return wrote(out, f.save, os.WriteFile(f.save, r.Plan.Encode(), 0o644))
		}})
	}
	if f.html != "" {
		recorder := report.NewRecorder()
		list = append(list, replayOutput{recorder.Observe, func(r cluster.Report) error { return wrote(out, f.html, writePage(f, recorder, r)) }})
	}
	return list
}

// wrote prints the name of a written file. If err is not nil, it returns err as a usage error instead.
func wrote(out io.Writer, file string, err error) error {
	if err != nil {
		return cli.Usage(err)
	}
	_, err = fmt.Fprintf(out, "wrote %s\n", file)
	return err
}

// writePage writes the HTML page of a recorded run.
func writePage(f replayFlags, seen *report.Recorder, r cluster.Report) error {
	file, err := os.Create(f.html)
	if err != nil {
		return err
	}
	if err := report.Write(file, seen, r, f.command); err != nil {
		file.Close()
		return fmt.Errorf("%s: %w", f.html, err)
	}
	return file.Close()
}

func printReport(out io.Writer, r cluster.Report) {
	p := r.Plan
	count := campaign.FormatCount
	fmt.Fprintf(out, "plan: %s, %s with %s, %s, %s, leases %v\n", count(p.Cluster.Nodes, "node"), count(p.Cluster.Partitions, "partition"),
		count(p.Cluster.Replication, "replica"), count(p.Work.Clients, "client"), count(p.Work.Keys, "key"), p.Cluster.Leases)
	for _, f := range r.Faults {
		fmt.Fprintf(out, "fault: %s %d\n", campaign.FaultLabel(f.Name), f.Count)
	}
	fmt.Fprintf(out, "operations: %d answered, %d refused, %d with an unknown outcome\ncommitted: %s in %s\n",
		r.Answered, r.Failed, r.Unknown, count(r.Decided, "entry"), count(r.Terms, "term"))
	fmt.Fprintf(out, "longest pause: %v\n", r.Pauses)
	for _, v := range r.Violations {
		fmt.Fprintf(out, "violation: %v\n", v)
	}
	if m, found := r.Judgement.Unexplained(); found {
		fmt.Fprintln(out, m)
	}
	for _, m := range r.Missing {
		fmt.Fprintf(out, "missing: %s\n", m)
	}
}

// interrupted returns the error for a run that a signal has stopped.
func interrupted(r cluster.Report) error {
	return &cli.ExitError{Code: cli.ExitInterrupted, Cause: fmt.Errorf("interrupted after %v of simulated time", r.Simulated.Round(time.Millisecond))}
}
