package status

import (
	"fmt"
	"slices"
)

// clusterModeFindings reports that the nodes that have answered disagree about --cluster-mode.
func (s Cluster) clusterModeFindings() []finding {
	var strict, mixed []uint64
	for _, n := range s.Nodes {
		if n.StrictCluster {
			strict = append(strict, n.ID)
		} else if n.State != NoAnswer {
			mixed = append(mixed, n.ID)
		}
	}
	if len(strict) == 0 || len(mixed) == 0 {
		return nil
	}
	const effect = "cluster clients count some keys and subscribers more than once"
	return []finding{{
		cause:       fmt.Sprintf("--cluster-mode is strict on %s but not on %s", Numbered("node", strict), Numbered("node", mixed)),
		consequence: effect, effect: effect, remedy: "restart the nodes with the same value",
	}}
}

// clusterModeNotes suggests strict mode if cluster clients would spread their load with it.
func (s Cluster) clusterModeNotes() []string {
	hasOneMaster := func(n Node) bool { return n.HasClusterClients && !n.StrictCluster }
	if len(s.Partitions) < 2 || len(s.Nodes) < 2 || !slices.ContainsFunc(s.Nodes, hasOneMaster) {
		return nil
	}
	return []string{"Redis cluster clients spread their commands over the nodes only in strict mode: if they need more throughput, move " +
		"other clients to the standalone port, and restart the nodes with --cluster-mode strict"}
}
