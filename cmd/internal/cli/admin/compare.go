package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

func newCompare() *cobra.Command {
	var f replicaFlags
	cmd := &cobra.Command{
		Use:   "compare [PARTITION...]",
		Short: "Check that the replicas of each partition hold the same data",
		Long: `Compare the replicas of all partitions, or of the given ones, while they keep serving. The
cluster also does this by itself once a day.

A replica that differs from an agreeing majority is quarantined: it stops, and keeps its
data until you run 'understudy node rebuild'. A recent copy does not count towards that
majority. If no majority decides, the partition refuses data commands until you name the
right replica with 'understudy node trust'.

The exit code is 1 if replicas differ, and 3 if some replica could not be compared.`,
		Example: `  understudy compare
  understudy compare 0-3,7 --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			partitions, err := parsePartitions(args)
			if err != nil {
				return cli.Usage(err)
			}
			return f.run(cmd, func(r replicaRun, v status.View) error {
				if len(partitions) == 0 {
					for p := range v.Span() {
						partitions = append(partitions, p)
					}
				}
				if last := slices.Max(partitions); last >= v.Span() {
					return cli.Usage(fmt.Errorf("there is no partition %d: the last partition is %d", last, v.Span()-1))
				}
				return r.compareAndReport(cmd.Context(), partitions)
			})
		},
	}
	f.add(cmd)
	return cmd
}

// A comparedPartition is the outcome of one partition's comparison.
type comparedPartition struct {
	Partition int               `json:"partition"`
	Result    string            `json:"result"`
	Entry     raft.Index        `json:"entry,omitempty"`
	Replicas  []comparedReplica `json:"replicas"`
}

// The values of comparedPartition.Result.
const (
	resultEqual      = "equal"
	resultDiffers    = "differs"
	resultIncomplete = "incomplete"
	resultNoLeader   = "no-leader"
	resultAlone      = "one-replica"
)

type comparedReplica struct {
	Node   ring.NodeID `json:"node"`
	State  string      `json:"state"`
	Digest string      `json:"digest,omitempty"`

	report message.Comparison
}

// The values of comparedReplica.State.
const (
	stateDone        = "done"
	stateRunning     = "running"
	stateNotBegun    = "not-begun"
	stateCanceled    = "canceled"
	stateQuarantined = "quarantined"
	stateStopped     = "stopped"
	stateNoAnswer    = "no-answer"
)

// readComparison describes the newest comparison of a partition that has begun after an entry.
func readComparison(v status.View, partition int, after raft.Index) comparedPartition {
	c := comparedPartition{Partition: partition}
	owners := slices.Sorted(slices.Values(v.OwnersOf(partition)))
	for _, id := range owners {
		if s, _ := v.Answers[id].Replica(partition); s.Comparison.Entry > after {
			c.Entry = max(c.Entry, s.Comparison.Entry)
		}
	}
	var digests []string
	for _, id := range owners {
		r := readReplica(v, id, partition, c.Entry)
		c.Replicas = append(c.Replicas, r)
		if r.Digest != "" {
			digests = append(digests, r.Digest)
		}
	}
	switch {
	case c.has(stateQuarantined), slices.ContainsFunc(digests, func(d string) bool { return d != digests[0] }):
		c.Result = resultDiffers
	case len(owners) == 1:
		c.Result = resultAlone
	case len(digests) == len(owners):
		c.Result = resultEqual
	case v.Unavailable(partition):
		c.Result = resultNoLeader
	default:
		c.Result = resultIncomplete
	}
	return c
}

func readReplica(v status.View, id ring.NodeID, partition int, entry raft.Index) comparedReplica {
	s, answered := v.Answers[id].Replica(partition)
	r := comparedReplica{Node: id, report: s.Comparison}
	switch {
	case !answered:
		r.State = stateNoAnswer
	case r.report.Stage == message.Quarantined:
		r.State = stateQuarantined
	case s.Stopped != "":
		r.State = stateStopped
	case entry == 0 || r.report.Entry != entry:
		r.State = stateNotBegun
	case r.report.Stage == message.Digesting:
		r.State = stateRunning
	case r.report.Stage == message.NoDigest:
		r.State = stateCanceled
	default:
		r.State, r.Digest = stateDone, fmt.Sprintf("%016x", r.report.Digest)
	}
	return r
}

func (c comparedPartition) has(state string) bool {
	return slices.ContainsFunc(c.Replicas, func(r comparedReplica) bool { return r.State == state })
}

// isExchanging reports whether the replicas may still act on digests that the view already shows.
func (c comparedPartition) isExchanging() bool {
	isUndecided := c.Result == resultDiffers && !c.has(stateQuarantined)
	lacksDigests := slices.ContainsFunc(c.Replicas, func(r comparedReplica) bool { return r.report.Stage == message.Digested })
	return lacksDigests && (c.Result == resultEqual || isUndecided)
}

func (c comparedPartition) percent() uint8 {
	least := uint8(100)
	for _, r := range c.Replicas {
		if r.State == stateRunning {
			least = min(least, r.report.Percent)
		}
	}
	return least
}

const (
	// compareAttempts is how often a comparison is begun if replicas cancel it.
	compareAttempts = 4
	// beginLimit is how long a leader may take to begin a comparison, because it finishes its snapshot first.
	beginLimit = 5 * time.Minute
)

// compareOnce requests one comparison, and waits for its outcome.
func (r replicaRun) compareOnce(ctx context.Context, partition int, label string) (c comparedPartition, err error) {
	const unknown = ^raft.Index(0)
	after, began, lastProgress := unknown, time.Now(), time.Now()
	err = r.poll(ctx, func(v status.View) string {
		leader := v.Leader(partition)
		if s, leads := v.Answers[leader].Replica(partition); leads && after == unknown {
			after = s.Raft.Commit
		}
		c = readComparison(v, partition, after)
		switch {
		case c.Result == resultAlone:
		case c.Entry == 0 && leader != 0 && !v.Unavailable(partition) && time.Since(began) < beginLimit:
			r.send(leader, partition, message.CompareRequest{After: after})
			lastProgress = time.Now()
			return label + ": waiting for the leader to begin"
		case c.has(stateRunning):
			lastProgress = time.Now()
			return fmt.Sprintf("%s: %d%%", label, c.percent())
		case v.LacksMajority(partition):
		case (c.has(stateNotBegun) || c.isExchanging()) && time.Since(lastProgress) < r.timeout:
			return label + ": waiting for its replicas"
		}
		return ""
	})
	return c, err
}

// compare compares one partition at a time, which keeps the load on the nodes low.
func (r replicaRun) compare(ctx context.Context, partitions []int) ([]comparedPartition, error) {
	results := make([]comparedPartition, len(partitions))
	for i, p := range partitions {
		for range compareAttempts {
			var err error
			results[i], err = r.compareOnce(ctx, p, fmt.Sprintf("comparing partition %d (%d of %d)", p, i+1, len(partitions)))
			if err != nil {
				return nil, err
			}
			if !results[i].has(stateCanceled) {
				break
			}
		}
	}
	r.progress.line.Clear()
	return results, nil
}

func (r replicaRun) compareAndReport(ctx context.Context, partitions []int) error {
	results, err := r.compare(ctx, partitions)
	if err != nil {
		return err
	}
	if r.json {
		return cmp.Or(json.NewEncoder(r.out).Encode(map[string]any{"partitions": results}), comparisonError(results))
	}
	return cmp.Or(r.printComparisons(results), comparisonError(results))
}

func (r replicaRun) printComparisons(results []comparedPartition) error {
	table := tabwriter.NewWriter(r.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "PARTITION\tRESULT\tENTRY\tDIGESTS")
	for _, c := range results {
		entry := "-"
		if c.Entry != 0 {
			entry = fmt.Sprint(c.Entry)
		}
		fmt.Fprintf(table, "%d\t%s\t%s\t%s\n", c.Partition, c.Result, entry, c.describeDigests())
	}
	return table.Flush()
}

// describeDigests groups the nodes by their digest, or by the reason why they have none.
func (c comparedPartition) describeDigests() string {
	nodes := map[string][]uint64{}
	var groups []string
	for _, r := range c.Replicas {
		text := cmp.Or(r.Digest, r.State)
		if nodes[text] == nil {
			groups = append(groups, text)
		}
		nodes[text] = append(nodes[text], r.Node)
	}
	for i, text := range groups {
		groups[i] = status.Numbered("node", nodes[text]) + ": " + text
	}
	return strings.Join(groups, "; ")
}

// comparisonError returns nil if all replicas were found equal.
func comparisonError(results []comparedPartition) error {
	var differing, unfinished []int
	advice := "see 'understudy status'"
	for _, c := range results {
		switch c.Result {
		case resultDiffers:
			differing = append(differing, c.Partition)
		case resultIncomplete, resultNoLeader:
			unfinished = append(unfinished, c.Partition)
		}
		if c.has(stateCanceled) {
			advice = "a snapshot or a lack of memory cancels a comparison, so repeat it when there are fewer writes"
		}
	}
	switch {
	case len(differing) > 0:
		return fmt.Errorf("the replicas of %s hold different data: see docs/operate/recovery.md#if-replicas-differ",
			status.GroupNames(differing))
	case len(unfinished) > 0:
		cause := fmt.Errorf("not all replicas of %s were compared: %s", status.GroupNames(unfinished), advice)
		return &cli.ExitError{Code: cli.ExitInconclusive, Cause: cause}
	}
	return nil
}
