package cluster

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestDirectoryOutageIsRepeatedIfItInterruptsRound(t *testing.T) {
	p, err := plan.Parse("outage.yaml", []byte(`
plan: 1
scenario: outage
seed: 790031
duration: 1s
cluster: {nodes: 4, partitions: 3, replication: 3}
elastic: {start: members, grace: 5s, spare: 0}
workload: {clients: 1, keys: 3, pause: 100ms, notifications: 1.0, publishing: 0.2}
network: {latency: 2ms}
disk: {sync: 2ms}
`))
	if err != nil {
		t.Fatal(err)
	}
	r := newRun(p)
	r.build(nil)
	defer r.world.Close()
	r.heal()
	r.checkSettled()
	lockAll := &router.Call{Ops: []store.Op{enableNotifications}, Partition: router.Everywhere, Timeout: usualTimeout, Done: func(*router.Call) {}}
	r.world.Send(r.clients[0], router.Submit{Calls: []*router.Call{lockAll}})
	if !r.waitFor(func() bool { return r.monitor.rounds.Locked(1) }, healLimit) {
		t.Fatal("the round did not lock partition 1")
	}
	r.checkWithoutDirectory()
	if crashes := r.world.Stats().Crashes; crashes != 4 || len(r.violations) > 0 {
		t.Errorf("%d servers crashed, want two in each of two outages; violations: %v", crashes, r.violations)
	}
}
