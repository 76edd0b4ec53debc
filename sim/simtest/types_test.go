package simtest_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// Clusters support all commands from the start, even if no controller has raised their feature level.
func TestTypesExpiryAndBlocking(t *testing.T) {
	for _, elastic := range []string{"", "init", "static"} {
		t.Run("start="+elastic, func(t *testing.T) {
			simtest.Run(t, simtest.Config{Scenario: quietScenario(t, elastic), Seeds: 1}, func(t *testing.T, c *simtest.Cluster) {
				ctx, producer, consumer := t.Context(), dial(c), dial(c)
				defer producer.Close()
				defer consumer.Close()
				if err := producer.Set(ctx, "lock", "mine", 5*time.Second).Err(); err != nil {
					t.Fatal(err)
				}
				c.Strike(plan.Strike{Kind: plan.Transfer, Target: c.Leader("jobs"), For: time.Second})
				time.AfterFunc(6*time.Second, func() { producer.RPush(ctx, "jobs", "first") })
				if job, err := consumer.BLPop(ctx, time.Minute, "jobs").Result(); err != nil || job[1] != "first" {
					t.Errorf("popped %q, %v", job, err)
				}
				if n, err := consumer.Exists(ctx, "lock").Result(); n != 0 || err != nil {
					t.Errorf("%d locks after their time, %v", n, err)
				}
			})
		})
	}
}

// quietScenario returns the file of a scenario without faults. Its upgrades, if any, come long after the start.
func quietScenario(t *testing.T, start string) string {
	text := `name: quiet
duration: 1h
cluster: {nodes: 3, partitions: 2, replication: 3}
workload: {clients: 1, keys: 1, pause: 1s}
network: {latency: 1ms}
disk: {sync: 1ms}
`
	if start != "" {
		text += "elastic: {grace: 5s, start: " + start + "}"
	}
	path := filepath.Join(t.TempDir(), "quiet.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
