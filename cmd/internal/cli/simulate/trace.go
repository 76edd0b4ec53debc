package simulate

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
)

// traceFlags select the events of a run to print.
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

// printer returns a printer for the selected events, or nil without --trace and --step.
func (f *traceFlags) printer(cmd *cobra.Command) (*eventPrinter, error) {
	chosen, err := f.filter(cmd)
	if err != nil || (!f.all && !f.step) {
		return nil, err
	}
	out := cmd.OutOrStdout()
	if !f.step {
		return &eventPrinter{chosen: chosen, errs: cmd.ErrOrStderr(), each: func(e *sim.Event) { fmt.Fprintln(out, e) }}, nil
	}
	s, err := newStepper(cmd.Context(), cmd.InOrStdin(), out)
	if err != nil {
		return nil, err
	}
	return &eventPrinter{chosen: chosen, errs: cmd.ErrOrStderr(), each: s.observe, last: s.end}, nil
}

// An eventPrinter prints the events of a run that pass a filter.
type eventPrinter struct {
	chosen eventFilter
	each   func(*sim.Event)
	last   func() // called at the end, unless it is nil
	errs   io.Writer
	count  int
}

// observe prints an event if it passes the filter.
func (s *eventPrinter) observe(e *sim.Event) {
	if s.chosen(e) {
		s.count++
		s.each(e)
	}
}

// end finishes the output after a run of the given length. It warns if no event has passed the filter, which is
// probably a mistake.
func (s *eventPrinter) end(took time.Duration) {
	if s.count == 0 {
		fmt.Fprintf(s.errs, "understudy: no event matches the filters; the run ended at %v\n", took)
	} else if s.last != nil {
		s.last()
	}
}

// fits returns an error if the filters name a node or partition that the plan does not have.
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
		return nil // nodes get their IDs during the run
	}
	if (!n.IsClient() && n > actors.NodeID(p.Cluster.Nodes)) || (n.IsClient() && n&^actors.ClientBit > actors.NodeID(p.Work.Clients)) {
		return fmt.Errorf("--node %s: this run has nodes 1 to %d and clients c1 to c%d", f.node, p.Cluster.Nodes, p.Work.Clients)
	}
	return nil
}

// An eventFilter reports whether an event should be printed.
type eventFilter func(*sim.Event) bool

// filter validates the filter flags, and combines them into one filter.
func (f *traceFlags) filter(cmd *cobra.Command) (eventFilter, error) {
	for _, name := range []string{"from", "until", "node", "partition", "kinds"} {
		if cmd.Flags().Changed(name) && !f.all && !f.step {
			return nil, fmt.Errorf("--%s filters the trace; add --trace or --step", name)
		}
	}
	var tests []eventFilter
	for _, part := range []func(*cobra.Command) (eventFilter, error){f.inTime, f.onNode, f.ofPartition, f.ofKinds} {
		test, err := part(cmd)
		if err != nil {
			return nil, err
		}
		if test != nil {
			tests = append(tests, test)
		}
	}
	return func(e *sim.Event) bool {
		return !slices.ContainsFunc(tests, func(test eventFilter) bool { return !test(e) })
	}, nil
}

// inTime returns the filter for --from and --until. The next three methods each return the filter for one flag, or nil
// if that flag is not given.
func (f *traceFlags) inTime(*cobra.Command) (eventFilter, error) {
	if f.from < 0 || f.until < 0 {
		return nil, fmt.Errorf("--from %v --until %v: times must not be negative", f.from, f.until)
	}
	if f.until != 0 && f.until < f.from {
		return nil, fmt.Errorf("--until %v is before --from %v", f.until, f.from)
	}
	return func(e *sim.Event) bool { return e.At >= f.from && (f.until == 0 || e.At <= f.until) }, nil
}

func (f *traceFlags) onNode(*cobra.Command) (eventFilter, error) {
	if f.node == "" {
		return nil, nil
	}
	n, err := parseNode(f.node)
	return func(e *sim.Event) bool { return concernsNode(e, n) }, err
}

func (f *traceFlags) ofPartition(cmd *cobra.Command) (eventFilter, error) {
	if !cmd.Flags().Changed("partition") {
		return nil, nil
	}
	if f.partition < 0 {
		return nil, fmt.Errorf("--partition %d: partitions are numbered from 0", f.partition)
	}
	return func(e *sim.Event) bool { return concernsPartition(e, f.partition) }, nil
}

func (f *traceFlags) ofKinds(*cobra.Command) (eventFilter, error) {
	if len(f.kinds) == 0 {
		return nil, nil
	}
	kinds, err := parseKinds(f.kinds)
	return func(e *sim.Event) bool { return kinds.Has(e.Kind) }, err
}

// parseNode parses a node's name as traces print it.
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

// concernsNode reports whether an event happens on a node, or is a message to it. Notes from the simulator concern
// every node.
func concernsNode(e *sim.Event, n actors.NodeID) bool {
	return e.Node == n || e.Kind == sim.Noted || e.To.Node == n
}

// nodeWideKinds are the kinds of events that affect all partitions of a node: disk operations, halts and panics.
var nodeWideKinds = sim.KindsOf(sim.SyncAsked, sim.SyncDone, sim.OpenAsked, sim.OpenDone, sim.DiskAsked, sim.DiskDone, sim.Halted, sim.Panicked)

// concernsPartition reports whether an event involves a replica of a partition, or appends a journal record for it.
// Node-wide events and notes from the simulator concern every partition.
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
		return mayHoldGroup(e.Record, g)
	}
	return nodeWideKinds.Has(e.Kind) || (e.From.Name == "" && e.To.Name == "")
}

// mayHoldGroup reports whether an appended record may hold changes of a group. That is assumed for any record that is
// not a journal batch.
func mayHoldGroup(record []byte, g raft.GroupID) bool {
	changes, err := journal.DecodeBatch(record)
	return err != nil || slices.ContainsFunc(changes, func(c journal.Change) bool { return c.Group == g })
}
