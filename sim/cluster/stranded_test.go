package cluster

import (
	"testing"

	"github.com/understudy-kv/understudy/sim/plan"
)

// Node 1 is full and leads one partition. It cannot hear the leader of the other one, so it misses the deletions that
// would let it accept data again.
func TestFullNodeCutFromOneLeaderRecovers(t *testing.T) {
	p, err := plan.Parse("stranded.yaml", []byte(`
plan: 1
scenario: full-minorities
seed: 7410018
duration: 17s
cluster: {nodes: 3, partitions: 2, replication: 3, leases: true}
workload: {clients: 2, keys: 4, pause: 200ms, reads: 0.4, types: 0.2}
network: {latency: 1ms}
disk: {sync: 2ms}
sizes: {memory: 40000}
absent: [{node: 1, how: cut-off, peer: 2}]
lasting: {from: 4s, to: 17s}
`))
	if err != nil {
		t.Fatal(err)
	}
	if report := Run(p); len(report.Violations) > 0 {
		t.Error(report)
	}
}
