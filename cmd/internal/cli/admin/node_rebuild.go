package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// repairFlags are the flags of the subcommands that repair replicas, whose argument is one node.
type repairFlags struct {
	replicaFlags
	only   []string
	dryRun bool
}

func (f *repairFlags) add(cmd *cobra.Command, partitionHelp, dryRunHelp string) {
	f.replicaFlags.add(cmd)
	cmd.Flags().StringArrayVar(&f.only, "partition", nil, partitionHelp)
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, dryRunHelp)
}

// runOnNode checks the command line, connects to the cluster, and calls repair with the named node and partitions.
func (f *repairFlags) runOnNode(cmd *cobra.Command, args []string, repair func(replicaRun, status.View, ring.NodeID, []int) error) error {
	partitions, err := parsePartitions(f.only)
	if err := cmp.Or(checkNodeNames(args), err); err != nil {
		return cli.Usage(err)
	}
	return f.run(cmd, func(r replicaRun, v status.View) error {
		ids, err := resolveNodes(v.Map, args)
		if err != nil {
			return err
		}
		return repair(r, v, ids[0], partitions)
	})
}

func newNodeRebuild() *cobra.Command {
	var f repairFlags
	cmd := &cobra.Command{
		Use:   "rebuild NODE",
		Short: "Replace a node's stopped replicas with copies from the other nodes",
		Long: `Delete the data of the node's stopped replicas, wait until the other replicas have repaired
them, and compare the result. Use this for a replica that 'understudy compare' has
quarantined, once you are sure that the majority is right. If the replica holds the last copy
of some writes, copy the node's data directory first.

The command changes nothing unless a majority of each partition's replicas is working. It
never deletes a running replica.`,
		Example: `  understudy node rebuild 3 --dry-run
  understudy node rebuild 3 --partition 5`,
		Args: cli.Exactly(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.runOnNode(cmd, args, func(r replicaRun, v status.View, node ring.NodeID, partitions []int) error {
				stopped, err := chooseRebuilds(v, node, partitions)
				if err != nil {
					return fmt.Errorf("%w. Nothing was changed", err)
				}
				return r.rebuildAndReport(cmd.Context(), rebuildResult{Node: node, Rebuilt: stopped, DryRun: f.dryRun})
			})
		},
	}
	f.add(cmd, "`partitions` to rebuild, such as 5 or 0-3,7 (default: all that have stopped)", "show what would happen without changing anything")
	return cmd
}

type rebuildResult struct {
	Node       ring.NodeID         `json:"node"`
	Rebuilt    []int               `json:"rebuilt"`
	DryRun     bool                `json:"dryRun,omitempty"`
	Partitions []comparedPartition `json:"partitions,omitempty"`
}

func hasStopped(s message.Status) bool { return s.Stopped != "" && s.Stopped != message.Restoring }

// chooseRebuilds returns the partitions to rebuild on a node, if all of them can be rebuilt.
func chooseRebuilds(v status.View, node ring.NodeID, only []int) ([]int, error) {
	if _, isMember := v.Member(node); !isMember {
		return nil, fmt.Errorf("node %d is not a member: see 'understudy node list'", node)
	}
	if !v.Answers[node].Recovered {
		return nil, fmt.Errorf("node %d is not up: see 'understudy status'", node)
	}
	var stopped []int
	for _, s := range append(slices.Clip(v.Answers[node].Replicas), v.Answers[node].Directory) {
		if p := wire.Partition(s.Group); hasStopped(s) && (only == nil || slices.Contains(only, p)) {
			stopped = append(stopped, p)
		}
	}
	for _, p := range only {
		if !slices.Contains(stopped, p) {
			return nil, fmt.Errorf("node %d has no stopped replica of partition %d", node, p)
		}
	}
	if len(stopped) == 0 {
		return nil, fmt.Errorf("node %d has no stopped replica", node)
	}
	for _, p := range stopped {
		if err := checkRepairable(v, p, node); err != nil {
			return nil, err
		}
	}
	return stopped, nil
}

// checkRepairable returns an error unless a partition has a leader and a majority of intact, running voters without the
// replica on a node.
func checkRepairable(v status.View, partition int, without ring.NodeID) error {
	mostWork := func(voters []raft.ID) bool {
		working := 0
		for _, id := range voters {
			s, answered := v.Answers[ring.NodeID(id)].Replica(partition)
			if answered && s.Stopped == "" && !s.Raft.Damaged && ring.NodeID(id) != without {
				working++
			}
		}
		return 2*working > len(voters)
	}
	leader, _ := v.Answers[v.Leader(partition)].Replica(partition)
	if c := leader.Raft.Configuration; mostWork(c.Voters) && (!c.Joint() || mostWork(c.Outgoing)) {
		return nil
	}
	return fmt.Errorf("%s has no leader with a working majority to copy from, apart from node %d: see 'understudy status'",
		ring.GroupName(partition), without)
}

// rebuild has one replica erased, and waits for its repair.
func (r replicaRun) rebuild(ctx context.Context, node ring.NodeID, partition int) error {
	var request *message.RebuildRequest
	var obstacle error
	label, lastProgress := "rebuilding "+ring.GroupName(partition), time.Now()
	erased := false
	err := r.poll(ctx, func(v status.View) string {
		s, hosted := v.Answers[node].Replica(partition)
		wasRemoved := !hosted && v.Answers[node].Recovered && !slices.Contains(v.Holders(partition), node)
		isRepaired := hosted && s.Stopped == "" && !s.Raft.Damaged
		if wasRemoved || isRepaired {
			obstacle = nil
			return ""
		}
		obstacle = checkRepairable(v, partition, node)
		switch {
		case obstacle != nil:
		case !hosted:
			obstacle = fmt.Errorf("node %d does not answer", node)
		case !hasStopped(s):
			erased, lastProgress = true, time.Now()
			return label + ": copying from the leader"
		default:
			request = cmp.Or(request, &message.RebuildRequest{Applied: s.Raft.Delivered})
			if !erased {
				r.send(node, partition, *request)
			}
			obstacle = fmt.Errorf("the replica on node %d is stopped: see 'understudy status'", node)
		}
		if time.Since(lastProgress) >= r.timeout {
			return ""
		}
		return label
	})
	if err == nil && obstacle != nil {
		return fmt.Errorf("%s has not finished: %w", label, obstacle)
	}
	return err
}

func (r replicaRun) rebuildAndReport(ctx context.Context, result rebuildResult) (err error) {
	if !result.DryRun {
		for _, p := range result.Rebuilt {
			if err := r.rebuild(ctx, result.Node, p); err != nil {
				return err
			}
		}
		// A complete comparison also ends the other replicas' alert.
		partitions := slices.DeleteFunc(slices.Clone(result.Rebuilt), func(p int) bool { return p == ring.Directory })
		result.Partitions, err = r.compare(ctx, partitions)
		if err != nil {
			return err
		}
	}
	names := status.GroupNames(result.Rebuilt)
	switch {
	case r.json:
		err = json.NewEncoder(r.out).Encode(result)
	case result.DryRun:
		_, err = fmt.Fprintf(r.out, "node %d would delete its data of %s, and copy it from the other replicas\n", result.Node, names)
	default:
		fmt.Fprintf(r.out, "rebuilt %s on node %d\n\n", names, result.Node)
		err = r.printComparisons(result.Partitions)
	}
	return cmp.Or(err, comparisonError(result.Partitions))
}
