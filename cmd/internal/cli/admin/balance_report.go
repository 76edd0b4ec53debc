package admin

import (
	"context"
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/server/status"
)

// A balanceStatus is what balance prints as JSON.
type balanceStatus struct {
	DryRun bool `json:"dryRun,omitempty"`
	// Done is true if the requested moves are complete. Otherwise Pending describes what --wait would wait for.
	Done    bool   `json:"done"`
	Pending string `json:"pending,omitempty"`
	// Requested lists the moves that this command has asked for.
	Requested []status.BalanceChange `json:"requested,omitempty"`
	status.Balance

	nodes    []status.Node
	canceled bool
}

func (r adminRun) reportBalance(ctx context.Context, failure error, v clusterView, requested []status.BalanceChange, b backlog) error {
	s := balanceStatus{DryRun: r.dryRun, Done: b == backlog{}, Pending: b.activity, Requested: requested, Balance: v.PlanBalance()}
	s.canceled = b.canceled
	for _, m := range v.Members {
		s.nodes = append(s.nodes, v.Node(m))
	}
	return r.report(ctx, failure, s, s.print)
}

func (s balanceStatus) print(out io.Writer) error {
	if s.DryRun {
		fmt.Fprint(out, "dry run: nothing was changed; the result would be:\n\n")
	}
	printRemarks(out, "NOTE", s.Notes)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	if s.Automatic {
		fmt.Fprintln(w, "Automatic balancing is on.")
	} else {
		fmt.Fprintln(w, "Automatic balancing is off.")
	}
	fmt.Fprint(w, "\nNODE\tSTATE\tMEMORY\tFULL\tCALLS/S\n")
	for _, n := range s.nodes {
		full := "-"
		if percent, isKnown := s.PercentFull[n.ID]; isKnown {
			full = fmt.Sprint(percent, "%")
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\n", n.ID, n.Describe(), memoryCell(n.Memory), full, callsCell(n))
	}
	printExceptions(w, s.Exceptions)
	printChanges(w, "Requested moves", s.Requested)
	printChanges(w, "Plan", s.Plan)
	switch {
	case !s.Done && s.DryRun:
	case s.canceled:
		fmt.Fprintf(w, "\n%s\n", s.Pending)
	case !s.Done:
		fmt.Fprintf(w, "\n%s\nfollow the moves with 'understudy balance --wait'\n", terminal.Printable(s.Pending))
	case len(s.Plan) == 0:
		fmt.Fprint(w, "\nNothing is planned:\n")
		for _, reason := range s.NoPlanReasons {
			fmt.Fprintln(w, terminal.Wrap("- ", terminal.Printable(reason), terminal.Width(out)))
		}
	case s.Automatic:
		fmt.Fprint(w, "\nThe cluster acts if the imbalance lasts; 'understudy balance run' acts now.\n")
	default:
		fmt.Fprint(w, "\nCarry out the plan with 'understudy balance run --wait'.\n")
	}
	return w.Flush()
}

func printExceptions(w io.Writer, exceptions []status.BalanceChange) {
	if len(exceptions) > 0 {
		fmt.Fprint(w, "\nExceptions to the ring:\nPARTITION\tROLE\tFROM\tTO\tSOURCE\n")
	}
	for _, e := range exceptions {
		source := "plan"
		if e.Manual {
			source = "operator"
		}
		fmt.Fprintf(w, "%s\t%s\n", changeColumns(e), source)
	}
}

func printChanges(w io.Writer, title string, changes []status.BalanceChange) {
	if len(changes) > 0 {
		fmt.Fprintf(w, "\n%s:\nPARTITION\tROLE\tFROM\tTO\tDATA\tREASON\n", title)
	}
	for _, c := range changes {
		size := "-"
		if c.Bytes > 0 {
			size = sizeCell(c.Bytes)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", changeColumns(c), size, textCell(c.Reason))
	}
}

func changeColumns(c status.BalanceChange) string {
	if c.From == 0 {
		return fmt.Sprintf("%d\tleader\t-\t%d", c.Partition, c.To)
	}
	return fmt.Sprintf("%d\treplica\t%d\t%d", c.Partition, c.From, c.To)
}
