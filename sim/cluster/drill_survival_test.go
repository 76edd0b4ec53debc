package cluster

import (
	"testing"

	"github.com/understudy-kv/understudy/sim/plan"
)

// After the last loss, node 9 has capacity for a lost replica only once partition 4 has left it. Balancing can move that partition
// only after its other move has ended.
func TestPredictionIncludesBalancingAfterOtherMoves(t *testing.T) {
	p, err := plan.Parse("survival.yaml", []byte(`
plan: 1
scenario: predicted-losses
seed: 10300013
duration: 2s
cluster: {nodes: 9, partitions: 5, replication: 3, leases: true, zones: 1}
elastic: {start: members, grace: 4s, spare: 0}
workload: {clients: 1, keys: 4, pause: 300ms, reads: 0.3}
network: {latency: 1ms}
disk: {sync: 1ms}
sizes: {memory: 100000}
faults:
  - {at: 684.63046ms, for: 764.950209ms, kind: crash, target: 1, after: 26, struck: 1}
  - {at: 1.675370852s, for: 184.067578ms, kind: crash, target: 6, after: 43, struck: 6}
drill: predicted-loss
`))
	if err != nil {
		t.Fatal(err)
	}
	if report := Run(p); len(report.Violations) > 0 {
		t.Error(report)
	}
}
