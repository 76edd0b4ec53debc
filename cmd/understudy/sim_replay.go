package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/report"
)

// replayFlags say what to show of one run.
type replayFlags struct {
	planFlags
	save  string
	html  string
	trace traceFlags
	story bool

	command string // that shows the run again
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
				return usage(err)
			}
			f.command = f.replayCommand(args[0], drawn)
			if err := f.trace.fits(p); err != nil {
				return usage(err)
			}
			events, err := f.trace.printer(cmd)
			if err != nil {
				return usage(err)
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

// simReplay carries out a plan and prints what the flags ask for. Events, unless nil, shows
// them as they happen.
func simReplay(cmd *cobra.Command, p plan.Plan, f replayFlags, events *show) error {
	out, env := cmd.OutOrStdout(), environment.Until(cmd.Context())
	lenses := f.lenses(out, events)
	var observers []func(*sim.Event)
	for _, v := range lenses {
		if v.see != nil {
			observers = append(observers, v.see)
		}
	}
	report, _ := campaign.Await(cmd.Context(), func() cluster.Report { return env.Run(p, observers...) })
	if env.Interrupted() {
		return interrupted(report)
	}
	for _, v := range lenses {
		if err := v.tell(report); err != nil {
			return err
		}
	}
	printReport(out, report)
	return exitFor(report.Verdict)
}

// A lens is one way to look at a run.
type lens struct {
	see  func(*sim.Event) // as it happens; nil: the report is enough
	tell func(cluster.Report) error
}

// lenses are those that the flags ask for, in the order in which they are told.
func (f replayFlags) lenses(out io.Writer, events *show) (list []lens) {
	if events != nil {
		list = append(list, lens{events.see, func(r cluster.Report) error { events.end(r.Simulated); return nil }})
	}
	if f.story {
		teller := report.NewStory()
		list = append(list, lens{teller.Observe, func(r cluster.Report) error {
			_, err := io.WriteString(out, teller.Tell(r))
			return err
		}})
	}
	if f.save != "" {
		list = append(list, lens{nil, func(r cluster.Report) error {
			return wrote(out, f.save, os.WriteFile(f.save, r.Plan.Encode(), 0o644))
		}})
	}
	if f.html != "" {
		recorder := report.NewRecorder()
		list = append(list, lens{recorder.Observe, func(r cluster.Report) error { return wrote(out, f.html, writePage(f, recorder, r)) }})
	}
	return list
}

// wrote says that a file was written, unless it could not be.
func wrote(out io.Writer, file string, err error) error {
	if err != nil {
		return usage(err)
	}
	_, err = fmt.Fprintf(out, "wrote %s\n", file)
	return err
}

// writePage writes the page of a run that a recorder has seen.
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
	fmt.Fprintf(out, "plan: %d nodes, %d partitions with %d replicas each, %d clients, %d keys, leases %v\n",
		p.Cluster.Nodes, p.Cluster.Partitions, p.Cluster.Replication, p.Work.Clients, p.Work.Keys, p.Cluster.Leases)
	for _, f := range r.Faults {
		fmt.Fprintf(out, "fault: %s %d\n", f.Name, f.Count)
	}
	fmt.Fprintf(out, "operations: %d answered, %d failed, %d unknown; %d entries committed in %d terms\n",
		r.Answered, r.Failed, r.Unknown, r.Decided, r.Terms)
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
	fmt.Fprintf(out, "verdict %v\n", r.Verdict)
	fmt.Fprintf(out, "trace %016x\n", r.Hash)
}

// interrupted ends a command in the middle of a run.
func interrupted(r cluster.Report) error {
	return &exitError{exitInterrupted, fmt.Errorf("interrupted after %v of simulated time", r.Simulated.Round(time.Millisecond))}
}

// traceFlags say which events of a run to print.
type traceFlags struct {
	all       bool
	step      bool
	from      time.Duration
	until     time.Duration
	node      string
	partition int
	kinds     []string
}

func (f *traceFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&f.all, "trace", false, "print the trace: every event that matches the filters")
	flags.DurationVar(&f.from, "from", 0, "trace filter: earliest simulated `time`, such as 2s")
	flags.DurationVar(&f.until, "until", 0, "trace filter: latest simulated `time`; 0 means the end of the run")
	flags.StringVar(&f.node, "node", "", "trace filter: `node` whose events and incoming messages to show, such as 2, or c1 for a client")
	flags.IntVar(&f.partition, "partition", 0, "trace filter: partition `number`, starting at 0")
	flags.StringSliceVar(&f.kinds, "kinds", nil, "trace filter: event `kinds`, such as send,append,crash")
	complete(cmd, "kinds", sim.KindNames())
	flags.BoolVar(&f.step, "step", false, "step through the trace interactively")
}

// printer returns what shows the events that the flags choose, or nil if they choose none.
func (f *traceFlags) printer(cmd *cobra.Command) (*show, error) {
	chosen, err := f.filter(cmd)
	if err != nil || (!f.all && !f.step) {
		return nil, err
	}
	out := cmd.OutOrStdout()
	if !f.step {
		return &show{chosen: chosen, errs: cmd.ErrOrStderr(), each: func(e *sim.Event) { fmt.Fprintln(out, e) }}, nil
	}
	s, err := newStepper(cmd.Context(), cmd.InOrStdin(), out)
	if err != nil {
		return nil, err
	}
	return &show{chosen: chosen, errs: cmd.ErrOrStderr(), each: s.see, last: s.end}, nil
}

// A show shows events of a run.
type show struct {
	chosen chooses
	each   func(*sim.Event)
	last   func() // called at the end, unless it is nil
	errs   io.Writer
	count  int
}

// see takes the next event of the run.
func (s *show) see(e *sim.Event) {
	if s.chosen(e) {
		s.count++
		s.each(e)
	}
}

// end is told how long the run took. That nothing was shown may be a mistake.
func (s *show) end(took time.Duration) {
	if s.count == 0 {
		fmt.Fprintf(s.errs, "understudy: no event matches the filters; the run ended at %v\n", took)
	} else if s.last != nil {
		s.last()
	}
}

// fits refuses to choose what a plan does not have: nothing would be shown.
func (f *traceFlags) fits(p plan.Plan) error {
	if f.partition >= p.Cluster.Partitions {
		return fmt.Errorf("--partition %d: this run has partitions 0 to %d", f.partition, p.Cluster.Partitions-1)
	}
	if f.node == "" {
		return nil
	}
	n, err := parseNode(f.node)
	if err != nil {
		return err
	}
	if !n.IsClient() && p.Elastic.Enabled() {
		return nil // the run decides which ids are given
	}
	if (!n.IsClient() && n > actors.NodeID(p.Cluster.Nodes)) || (n.IsClient() && n&^actors.ClientBit > actors.NodeID(p.Work.Clients)) {
		return fmt.Errorf("--node %s: this run has nodes 1 to %d and clients c1 to c%d", f.node, p.Cluster.Nodes, p.Work.Clients)
	}
	return nil
}

// chooses reports whether an event is to be printed.
type chooses func(*sim.Event) bool

// filter returns what the flags choose, or what is wrong with them.
func (f *traceFlags) filter(cmd *cobra.Command) (chooses, error) {
	for _, name := range []string{"from", "until", "node", "partition", "kinds"} {
		if cmd.Flags().Changed(name) && !f.all && !f.step {
			return nil, fmt.Errorf("--%s filters the trace; add --trace or --step", name)
		}
	}
	var tests []chooses
	for _, part := range []func(*cobra.Command) (chooses, error){f.inTime, f.onNode, f.ofPartition, f.ofKinds} {
		test, err := part(cmd)
		if err != nil {
			return nil, err
		}
		if test != nil {
			tests = append(tests, test)
		}
	}
	return func(e *sim.Event) bool {
		return !slices.ContainsFunc(tests, func(test chooses) bool { return !test(e) })
	}, nil
}

// inTime and those after it return what one flag chooses, or nil if it is not given.
func (f *traceFlags) inTime(*cobra.Command) (chooses, error) {
	if f.from < 0 || f.until < 0 {
		return nil, fmt.Errorf("--from %v --until %v: times must not be negative", f.from, f.until)
	}
	if f.until != 0 && f.until < f.from {
		return nil, fmt.Errorf("--until %v is before --from %v", f.until, f.from)
	}
	return func(e *sim.Event) bool { return e.At >= f.from && (f.until == 0 || e.At <= f.until) }, nil
}

func (f *traceFlags) onNode(*cobra.Command) (chooses, error) {
	if f.node == "" {
		return nil, nil
	}
	n, err := parseNode(f.node)
	return func(e *sim.Event) bool { return concernsNode(e, n) }, err
}

func (f *traceFlags) ofPartition(cmd *cobra.Command) (chooses, error) {
	if !cmd.Flags().Changed("partition") {
		return nil, nil
	}
	if f.partition < 0 {
		return nil, fmt.Errorf("--partition %d: partitions are numbered from 0", f.partition)
	}
	return func(e *sim.Event) bool { return concernsPartition(e, f.partition) }, nil
}

func (f *traceFlags) ofKinds(*cobra.Command) (chooses, error) {
	if len(f.kinds) == 0 {
		return nil, nil
	}
	kinds, err := parseKinds(f.kinds)
	return func(e *sim.Event) bool { return kinds.Has(e.Kind) }, err
}

// parseNode reads a node as a trace prints it.
func parseNode(text string) (actors.NodeID, error) {
	number, isClient := strings.CutPrefix(text, "c")
	n, err := strconv.ParseUint(number, 10, 32)
	if err != nil || n == 0 {
		return 0, fmt.Errorf("--node %s: must be a node number such as 2, or a client such as c1", text)
	}
	if isClient {
		return actors.ClientBit | actors.NodeID(n), nil
	}
	return actors.NodeID(n), nil
}

func parseKinds(names []string) (sim.Kinds, error) {
	var kinds sim.Kinds
	for _, name := range names {
		k, known := sim.ParseKind(strings.TrimSpace(name))
		if !known {
			return 0, fmt.Errorf("--kinds %s: unknown event kind; valid kinds are %s", name, strings.Join(sim.KindNames(), ", "))
		}
		kinds |= sim.KindsOf(k)
	}
	return kinds, nil
}

// concernsNode reports whether an event happens on a node, or is a message to it. What
// the harness notes concerns all.
func concernsNode(e *sim.Event, n actors.NodeID) bool {
	return e.Node == n || e.Kind == sim.Noted || e.To.Node == n
}

// shared are the events of actors that serve all partitions of a node which concern them
// all: the disk, and the end of the node.
var shared = sim.KindsOf(sim.SyncAsked, sim.SyncDone, sim.OpenAsked, sim.OpenDone, sim.DiskAsked, sim.DiskDone, sim.Halted, sim.Panicked)

// concernsPartition reports whether a replica of a partition takes part in an event, or
// has something in the record that is appended. What happens to nodes, and what the
// harness notes, concerns all.
func concernsPartition(e *sim.Event, partition int) bool {
	g := wire.Group(partition)
	from, sends := message.GroupOf(e.From.Name)
	to, takes := message.GroupOf(e.To.Name)
	switch applied, is := e.Message.(cluster.Applied); {
	case is:
		return applied.Group == g
	case sends || takes:
		return (sends && from == g) || (takes && to == g)
	case e.Kind == sim.Appended:
		return records(e.Record, g)
	}
	return shared.Has(e.Kind) || (e.From.Name == "" && e.To.Name == "")
}

// records reports whether a record may hold something of a group: if it is of no journal,
// it concerns all.
func records(record []byte, g raft.GroupID) bool {
	changes, err := journal.DecodeBatch(record)
	return err != nil || slices.ContainsFunc(changes, func(c journal.Change) bool { return c.Group == g })
}

// errNoTerminal explains why --step does not work.
var errNoTerminal = errors.New("--step needs a terminal on standard input; use --trace instead")

// stepHelp says what a stepper understands.
const stepHelp = `enter: next event   n: next event on this node   20: skip ahead 20 events   2.5s: skip to that time
/term=3: next event containing that text   q: stop stepping and finish the run   ?: this help`

// A stepper shows events and asks after each how to go on. The world stands still
// meanwhile.
type stepper struct {
	typed <-chan string   // lines; closed at their end
	done  <-chan struct{} // closed by an interrupt
	out   io.Writer
	over  bool
	skip  int           // how many events are not shown
	node  actors.NodeID // on which the next one must be, unless zero
	at    time.Duration // from when on it must be
	text  string        // which it must say
}

// newStepper returns a stepper for people at a terminal, or an error if in is none.
func newStepper(ctx context.Context, in io.Reader, out io.Writer) (*stepper, error) {
	if file, ok := in.(*os.File); !ok || !term.IsTerminal(int(file.Fd())) {
		return nil, errNoTerminal
	}
	fmt.Fprintln(out, stepHelp)
	return &stepper{typed: typed(in), done: ctx.Done(), out: out}, nil
}

// typed hands out the lines of in. A read from a terminal cannot be interrupted, so this goes
// on until the process ends.
func typed(in io.Reader) <-chan string {
	lines := make(chan string)
	go func() {
		defer close(lines)
		for s := bufio.NewScanner(in); s.Scan(); {
			lines <- s.Text()
		}
	}()
	return lines
}

// see takes the next event.
func (s *stepper) see(e *sim.Event) {
	if s.over || (s.node != 0 && e.Node != s.node) || e.At < s.at {
		return
	}
	if s.skip > 0 {
		s.skip--
		return
	}
	line := e.String()
	if !strings.Contains(line, s.text) {
		return
	}
	s.node, s.at, s.text = 0, 0, ""
	fmt.Fprintln(s.out, line)
	for !s.ask(e) {
		fmt.Fprintln(s.out, stepHelp)
	}
}

// ask reads how to go on after e, and reports whether it understood.
func (s *stepper) ask(e *sim.Event) bool {
	fmt.Fprint(s.out, "> ")
	select {
	case answer, more := <-s.typed:
		if more {
			return s.take(strings.TrimSpace(answer), e)
		}
	case <-s.done:
	}
	fmt.Fprintln(s.out)
	s.over = true
	return true
}

// take goes on as the answer says, and reports whether it understood it.
func (s *stepper) take(answer string, e *sim.Event) bool {
	if text, is := strings.CutPrefix(answer, "/"); is && text != "" {
		s.text = text
		return true
	}
	if n, err := strconv.Atoi(answer); err == nil && n > 0 {
		s.skip = n - 1
		return true
	}
	if at, err := time.ParseDuration(answer); err == nil && at > 0 {
		s.at = at
		return true
	}
	switch answer {
	case "":
	case "n":
		s.node = e.Node
	case "q":
		s.over = true
	default:
		return false
	}
	return true
}

// end says that nothing more comes, unless the user has ended the run.
func (s *stepper) end() {
	if !s.over {
		fmt.Fprintln(s.out, "end of the trace")
	}
}
