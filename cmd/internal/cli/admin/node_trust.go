package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

func newNodeTrust() *cobra.Command {
	var f repairFlags
	cmd := &cobra.Command{
		Use:   "trust NODE --partition PARTITIONS",
		Short: "Replace the replicas that differ from a node's replica with copies of it",
		Long: `Use this when 'understudy compare' has found a difference but quarantined nobody, and you
know that this node holds the right data.

The node takes the lead of the partition. Each replica that differs from it is then replaced
with a copy of it, one at a time. Afterwards the partition serves data commands again. It is
safe to interrupt or repeat the command.`,
		Example: `  understudy node trust 3 --partition 5 --dry-run
  understudy node trust 3 --partition 5`,
		Args: cli.Exactly(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(f.only) == 0 {
				return cli.Usage(errors.New("name the partitions with --partition: 'understudy compare' lists those that differ"))
			}
			return f.runOnNode(cmd, args, func(r replicaRun, v status.View, node ring.NodeID, partitions []int) error {
				if err := checkTrustable(v, node, partitions); err != nil {
					return fmt.Errorf("%w. Nothing was changed", err)
				}
				return r.trustAndReport(cmd.Context(), trustResult{Node: node, Rebuilt: []rebuiltReplica{}, DryRun: f.dryRun}, partitions)
			})
		},
	}
	f.add(cmd, "`partitions` whose replica on the node is right, such as 5 or 0-3,7", "compare, and show what would happen without changing anything")
	return cmd
}

type trustResult struct {
	Node       ring.NodeID         `json:"node"`
	Rebuilt    []rebuiltReplica    `json:"rebuilt"`
	DryRun     bool                `json:"dryRun,omitempty"`
	Partitions []comparedPartition `json:"partitions"`
}

type rebuiltReplica struct {
	Partition int         `json:"partition"`
	Node      ring.NodeID `json:"node"`
}

func checkTrustable(v status.View, node ring.NodeID, partitions []int) error {
	if v.Level < store.LimitsLevel {
		return fmt.Errorf("node trust needs feature level %d, but the cluster has level %d: see 'understudy upgrade'", store.LimitsLevel, v.Level)
	}
	for _, p := range partitions {
		if p >= v.Span() || !v.Owns(node, p) {
			return fmt.Errorf("node %d has no replica of partition %d: see 'understudy status'", node, p)
		}
		if s, answered := v.Answers[node].Replica(p); !answered || s.Stopped != "" || s.Raft.Damaged {
			return fmt.Errorf("the replica of partition %d on node %d is not running: see docs/operate/recovery.md", p, node)
		}
	}
	return nil
}

// differingFrom returns the nodes whose replicas are quarantined, or have another digest than the replica on a node.
func (c comparedPartition) differingFrom(node ring.NodeID) (nodes []ring.NodeID, _ error) {
	i := slices.IndexFunc(c.Replicas, func(r comparedReplica) bool { return r.Node == node })
	if i < 0 || c.Replicas[i].State != stateDone {
		return nil, fmt.Errorf("node %d has no digest of partition %d (%s): see docs/operate/recovery.md", node, c.Partition, c.describeDigests())
	}
	for _, r := range c.Replicas {
		switch {
		case r.State == stateQuarantined: // first, because the partition may need it for a majority
			nodes = slices.Insert(nodes, 0, r.Node)
		case r.State == stateDone && r.Digest != c.Replicas[i].Digest:
			nodes = append(nodes, r.Node)
		}
	}
	return nodes, nil
}

// trust rebuilds the replicas of a partition that differ from the trusted node's. It compares again after each, because
// another leader may have supplied the copy.
func (r replicaRun) trust(ctx context.Context, result *trustResult, partition int) error {
	for rebuilds := 0; ; rebuilds++ {
		compared, err := r.compare(ctx, []int{partition})
		if err != nil {
			return err
		}
		c := compared[0]
		differing, err := c.differingFrom(result.Node)
		if err != nil {
			return err
		}
		if result.DryRun {
			for _, node := range differing {
				result.Rebuilt = append(result.Rebuilt, rebuiltReplica{partition, node})
			}
		}
		if result.DryRun || len(differing) == 0 || rebuilds == 2*len(c.Replicas) {
			result.Partitions = append(result.Partitions, c)
			if result.DryRun || len(differing) > 0 {
				return nil
			}
			return r.endDispute(ctx, partition, result.Node)
		}
		if err := r.replace(ctx, partition, result.Node, differing[0]); err != nil {
			return err
		}
		result.Rebuilt = append(result.Rebuilt, rebuiltReplica{partition, differing[0]})
	}
}

// replace gives the replica on another node the data of the trusted node. A replica that the partition needs for its majority
// cannot be erased, so it adopts that data while it runs.
func (r replicaRun) replace(ctx context.Context, partition int, trusted, other ring.NodeID) error {
	isNeeded := false
	err := r.poll(ctx, func(v status.View) string {
		s, _ := v.Answers[other].Replica(partition)
		isNeeded = !hasStopped(s) && checkRepairable(v, partition, other) != nil
		return ""
	})
	switch {
	case err != nil:
		return err
	case isNeeded:
		return r.adopt(ctx, partition, trusted, other)
	}
	if err := r.displace(ctx, partition, trusted, other); err != nil {
		return err
	}
	return r.rebuild(ctx, other, partition)
}

// sourceRequest names the trusted node as a source. An earlier release would take it for a request to erase a stopped replica,
// so its Applied matches no replica.
func sourceRequest(v status.View, partition int, trusted ring.NodeID) message.RebuildRequest {
	return message.RebuildRequest{Source: raft.ID(trusted), Comparison: readComparison(v, partition, 0).Entry, Applied: math.MaxInt64}
}

// adopt makes the trusted node the leader of a partition, and has the replica on another node install a new snapshot from it.
func (r replicaRun) adopt(ctx context.Context, partition int, trusted, other ring.NodeID) error {
	var obstacle error
	wrongUpTo, deadline := raft.Index(math.MaxInt64), time.Now().Add(r.timeout)
	err := r.poll(ctx, func(v status.View) string {
		s, _ := v.Answers[other].Replica(partition)
		request := sourceRequest(v, partition, trusted)
		switch leader := v.Leader(partition); {
		case s.Raft.Snapshot > wrongUpTo:
			obstacle = nil
			return ""
		case leader != trusted:
			obstacle = fmt.Errorf("node %d has not taken the lead of partition %d: see 'understudy status'", trusted, partition)
			r.send(leader, partition, message.RebuildRequest{Trusted: request.Source, Comparison: request.Comparison})
		default:
			if s.Raft.Delivered > 0 && (wrongUpTo == math.MaxInt64 || s.CatchUp.Stage.NeedsSnapshot()) {
				wrongUpTo, deadline = s.Raft.Delivered, time.Now().Add(beginLimit)
			}
			obstacle = fmt.Errorf("node %d has not copied partition %d: check that both nodes run this release, and repeat the command", other, partition)
			r.send(other, partition, request)
		}
		if time.Now().After(deadline) {
			return ""
		}
		return fmt.Sprintf("partition %d: copying the data to node %d", partition, other)
	})
	return cmp.Or(err, obstacle)
}

// endDispute makes the replicas that equal the trusted node's serve again, even if a replica that has differed is down.
func (r replicaRun) endDispute(ctx context.Context, partition int, trusted ring.NodeID) error {
	var obstacle error
	began := time.Now()
	err := r.poll(ctx, func(v status.View) string {
		obstacle = nil
		for _, replica := range readComparison(v, partition, 0).Replicas {
			if replica.report.Differs {
				r.send(replica.Node, partition, sourceRequest(v, partition, trusted))
			}
			if replica.report.Disputed {
				obstacle = fmt.Errorf("node %d still refuses the commands of partition %d: repeat the command", replica.Node, partition)
			}
		}
		if obstacle == nil || time.Since(began) >= r.timeout {
			return ""
		}
		return fmt.Sprintf("partition %d: resuming data commands", partition)
	})
	return cmp.Or(err, obstacle)
}

// displace makes the trusted node the leader of a partition, and has the replica on another node quarantined.
func (r replicaRun) displace(ctx context.Context, partition int, trusted, other ring.NodeID) error {
	var obstacle error
	began := time.Now()
	err := r.poll(ctx, func(v status.View) string {
		s, _ := v.Answers[other].Replica(partition)
		request := message.RebuildRequest{Trusted: raft.ID(trusted), Comparison: readComparison(v, partition, 0).Entry}
		obstacle = checkRepairable(v, partition, other)
		switch leader := v.Leader(partition); {
		case obstacle != nil:
		case leader != trusted:
			obstacle = fmt.Errorf("node %d has not taken the lead of partition %d: see 'understudy status'", trusted, partition)
			r.send(leader, partition, request)
		case hasStopped(s):
			return ""
		default:
			obstacle = fmt.Errorf("the replica of partition %d on node %d has not stopped: repeat the command", partition, other)
			r.send(other, partition, request)
		}
		if time.Since(began) >= r.timeout {
			return ""
		}
		return fmt.Sprintf("partition %d: stopping the replica on node %d", partition, other)
	})
	return cmp.Or(err, obstacle)
}

func (r replicaRun) trustAndReport(ctx context.Context, result trustResult, partitions []int) (err error) {
	for _, p := range partitions {
		if err := r.trust(ctx, &result, p); err != nil {
			return err
		}
	}
	if r.json {
		err = json.NewEncoder(r.out).Encode(result)
	} else {
		err = r.printTrust(result)
	}
	if result.DryRun {
		return err
	}
	lacksOnlyAbsent := func(c comparedPartition) bool { return c.Result == resultIncomplete && c.has(stateNoAnswer) }
	return cmp.Or(err, comparisonError(slices.DeleteFunc(result.Partitions, lacksOnlyAbsent)))
}

func (r replicaRun) printTrust(result trustResult) error {
	verb := "rebuilt"
	if result.DryRun {
		verb = "would rebuild"
	}
	for _, replica := range result.Rebuilt {
		fmt.Fprintf(r.out, "%s partition %d on node %d from node %d\n", verb, replica.Partition, replica.Node, result.Node)
	}
	if len(result.Rebuilt) == 0 {
		fmt.Fprintf(r.out, "no replica was found to differ from node %d\n", result.Node)
	}
	fmt.Fprintln(r.out)
	return r.printComparisons(result.Partitions)
}
