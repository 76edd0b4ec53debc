package admin

import (
	"fmt"
	"io"
	"slices"

	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/ring"
)

// loadColumns formats the MEMORY and CALLS/S of a partition.
func loadColumns(p status.Partition) string {
	switch {
	case p.Partition == ring.Directory || len(p.Replicas) == 0:
		return "-\t-"
	case !slices.ContainsFunc(p.Replicas, func(r status.Replica) bool { return r.Node == p.Leader }):
		return sizeCell(p.DataBytes) + "\t-"
	}
	return fmt.Sprintf("%s\t%d", sizeCell(p.DataBytes), p.CallsPerSecond)
}

func sizeCell(bytes uint64) string { return terminal.Size(int64(bytes)) }

func callsCell(n status.Node) string {
	if n.State == status.NoAnswer {
		return "-"
	}
	return fmt.Sprint(n.CallsPerSecond)
}

// printLibraries writes the memory of the function libraries, if there are any.
func printLibraries(w io.Writer, nodes []status.Node) {
	var most int64
	for _, n := range nodes {
		most = max(most, n.Memory.Libraries)
	}
	if most > 0 {
		fmt.Fprintf(w, "\nFunction libraries: up to %s of a node's memory, with a copy in each partition\n", terminal.Size(most))
	}
}

// printNodeLoads writes the calls of each node, the busiest partition that it leads, and the largest partition that it holds.
func printNodeLoads(w io.Writer, s status.Cluster) {
	busiest, largest := map[uint64]status.Partition{}, map[uint64]status.Partition{}
	for _, p := range s.Partitions {
		if p.CallsPerSecond > busiest[p.Leader].CallsPerSecond {
			busiest[p.Leader] = p
		}
		for _, r := range p.Replicas {
			if p.DataBytes > largest[r.Node].DataBytes {
				largest[r.Node] = p
			}
		}
	}
	fmt.Fprint(w, "\nNODE\tCALLS/S\tBUSIEST-PARTITION\tLARGEST-PARTITION\n")
	for _, n := range s.Nodes {
		busy, large := "-", "-"
		if p, exists := busiest[n.ID]; exists {
			busy = fmt.Sprintf("%d (%d/s)", p.Partition, p.CallsPerSecond)
		}
		if p, exists := largest[n.ID]; exists {
			large = fmt.Sprintf("%d (%s)", p.Partition, sizeCell(p.DataBytes))
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\n", n.ID, callsCell(n), busy, large)
	}
}
