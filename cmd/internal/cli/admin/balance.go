package admin

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/ring"
)

const untilMoved = "the replicas and leaders have moved"

func newBalance() *cobra.Command {
	cmd := adminCommand{
		until: untilMoved, readOnly: true,
		do: func(ctx context.Context, r adminRun, _ []string) error { return r.showBalance(ctx) },
	}.command(&cobra.Command{
		Use:   "balance",
		Short: "Show or make the moves that relieve filling and busy nodes",
		Long: `The ring gives all nodes about the same number of replicas and leaders.
Balancing adds exceptions to it where that leaves a node filling or busy.

Without a subcommand, this command changes nothing. It shows the exceptions and
the plan for the present sizes and rates. FULL is the share of a node's memory
limit or disk space that it uses once the requested moves are complete. Keys
that may be evicted do not count.`,
		Example: `  understudy balance
  understudy balance run --wait
  understudy balance on
  understudy balance move 7 2 5 --dry-run`,
	})
	cmd.AddCommand(newBalanceRun(), newBalanceReset(),
		newBalanceMode(ring.BalanceOn, &cobra.Command{
			Use:   "on",
			Short: "Let the cluster balance itself",
			Long: `Let the cluster carry out a plan once the imbalance has lasted. To act at once,
use 'understudy balance run'.`,
		}),
		newBalanceMode(ring.BalanceOff, &cobra.Command{
			Use:   "off",
			Short: "Stop automatic balancing",
			Long: `Stop adding exceptions. The present exceptions stay, and their moves continue.
To remove them, use 'understudy balance reset'.`,
		}),
		newBalanceByHand(2, &cobra.Command{
			Use:   "move PARTITION FROM TO",
			Short: "Move one replica to another node",
			Long: `Move a partition's replica from the node FROM to the node TO. Automatic balancing
leaves it there until 'understudy balance reset', unless the move only returns
the replica to its place on the ring.

The command fails and changes nothing if the replica does not fit, or if the
partition's replicas would be spread less evenly over the zones.`,
			Example: `  understudy balance move 7 2 5 --wait   # partition 7, from node 2 to node 5`,
		}),
		newBalanceByHand(1, &cobra.Command{
			Use:   "lead PARTITION NODE",
			Short: "Move one partition's leader to another of its replicas",
			Long: `Make NODE the partition's leader whenever it is able to lead. Automatic balancing
leaves the leader there until 'understudy balance reset'.`,
			Example: `  understudy balance lead 7 5 --wait`,
		}))
	return cmd
}

func newBalanceRun() *cobra.Command {
	return adminCommand{
		until: untilMoved,
		do:    func(ctx context.Context, r adminRun, _ []string) error { return r.runBalance(ctx) },
	}.command(&cobra.Command{
		Use:   "run",
		Short: "Carry out the plan now",
		Long: fmt.Sprintf(`Request the moves of the present plan, even if automatic balancing is off.

One plan has only a few moves. With --wait, the command therefore plans again
after they are complete, until the plan is empty. It fails if that takes more
than %d plans, or if the cluster cancels a move.`, maxPlans),
	})
}

func newBalanceMode(mode ring.BalanceMode, cmd *cobra.Command) *cobra.Command {
	return adminCommand{
		until: untilMoved,
		do:    func(ctx context.Context, r adminRun, _ []string) error { return r.editBalance(ctx, setMode(mode)) },
	}.command(cmd)
}

// newBalanceByHand returns a subcommand that takes a partition and so many nodes.
func newBalanceByHand(nodes int, cmd *cobra.Command) *cobra.Command {
	var p int
	return adminCommand{
		until: untilMoved,
		parse: func(args []string) (err error) {
			if len(args) != 1+nodes {
				return fmt.Errorf("expected %d arguments, but got %d: write 'understudy balance %s'", 1+nodes, len(args), cmd.Use)
			}
			if p, err = parsePartition(args[0]); err != nil {
				return err
			}
			return checkNodeNames(args[1:])
		},
		do: func(ctx context.Context, r adminRun, args []string) error {
			return r.editBalance(ctx, moveByHand(p, args[1:]))
		},
	}.command(cmd)
}

func newBalanceReset() *cobra.Command {
	var partitions []int
	return adminCommand{
		until: untilMoved, takesPartitions: true,
		parse: func(args []string) error {
			for _, text := range args {
				p, err := parsePartition(text)
				if err != nil {
					return err
				}
				partitions = append(partitions, p)
			}
			return nil
		},
		do: func(ctx context.Context, r adminRun, _ []string) error {
			return r.editBalance(ctx, resetExceptions(partitions))
		},
	}.command(&cobra.Command{
		Use:   "reset [PARTITION...]",
		Short: "Return replicas and leaders to their places on the ring",
		Long: `Remove the exceptions of the given partitions, or of all partitions. The command
fails and changes nothing if the replicas do not fit on their former nodes.
While automatic balancing is on, it may add exceptions again.`,
		Example: `  understudy balance reset 7 --wait`,
	})
}

func parsePartition(text string) (int, error) {
	p, err := strconv.Atoi(text)
	if err != nil || p < 0 {
		return 0, fmt.Errorf("%q is not the number of a partition: see 'understudy status'", text)
	}
	return p, nil
}
