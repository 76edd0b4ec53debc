package cluster

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/plan"
)

// A cluster begins on its large first server, and then copies its partitions to the servers that join.
func TestOnLargeServers(t *testing.T) {
	const duration = 20 * time.Second
	p := plan.Draw(leaderCrashes, 1)
	p.Strikes, p.Duration, p.Cluster.Large, p.Limits.Memory = nil, duration, 1, 1<<20
	p.Elastic = plan.Elastic{Start: plan.FromInit, Grace: time.Minute}
	l := Open(p)
	defer l.Close()
	l.World().RunUntil(l.run.over, duration)
	key := []byte("key")
	if !l.OnLargeServers(key, 0, 0) || !l.OnLargeServers(key, 0, duration) {
		t.Error("the key did not begin on the large server alone")
	}
	if l.OnLargeServers(key, duration/2, duration) {
		t.Errorf("the key is still only on the large server, although the owners are %v", l.run.groupMap().Owners)
	}
}
