package systemtest

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/server"
)

func dialNode(t *testing.T, address string) *client.Client {
	t.Helper()
	c, err := client.New(t.Context(), client.Config{Addresses: []string{address}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// fillKeys writes the keys key0, key1 and so on.
func fillKeys(t *testing.T, c *client.Client, n int) {
	t.Helper()
	var writers sync.WaitGroup
	for i := range n {
		writers.Go(func() {
			if err := c.Put(t.Context(), fmt.Sprint("key", i), make([]byte, 4<<10)); err != nil {
				t.Error(err)
			}
		})
	}
	writers.Wait()
}

func TestPartitionCountChangesUnderLoad(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const keys, counters = 600, 4
	config := server.LocalConfig{Partitions: 1, DataDir: t.TempDir()}
	cluster, err := server.StartLocal(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cluster.Shutdown(context.Background()) }()
	m := &testMachine{t: t, address: cluster.Addrs()[0]}
	c := dialNode(t, m.address)
	fillKeys(t, c, keys)

	load, cancel := context.WithCancel(t.Context())
	var workers sync.WaitGroup
	stop := func() {
		cancel()
		workers.Wait()
	}
	defer stop()
	for i := range counters {
		workers.Go(func() {
			for want := int64(1); want == 1 || load.Err() == nil; want++ {
				if got, err := c.Increment(t.Context(), fmt.Sprint("key", i, "-counter"), 1); got != want || err != nil {
					t.Errorf("counter %d is %d, want %d (%v)", i, got, want, err)
					return
				}
			}
		})
	}
	m.ask("dry run: nothing was changed\nchanging from 1 to 5 partitions", "partitions", "5", "--dry-run")
	m.ask("the cluster has 5 partitions", "partitions", "5", "--wait", "1m")
	m.ask(`"done":true,"partitions":2,`, "partitions", "2", "--wait", "1m", "--json")
	stop()
	m.ask("partitions        2\nautomatic growth  off\n", "partitions")
	m.ask("1          8192-16383", "status")

	m.ask("run 'understudy partitions auto' to return to 1 partition", "status")
	m.ask("turning automatic growth on\nthe cluster returns to 1 partition", "partitions", "auto", "--dry-run")
	m.ask(`"done":true,"partitions":1,"automaticGrowth":true`, "partitions", "auto", "--wait", "1m", "--json")
	m.ask("5, but 3 until more nodes join", "settings", "--replication-factor", "5", "--wait", "1m")

	// The restarted cluster takes its initial count from the directory, and has four spare groups.
	if err := cluster.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	config.Partitions = 0
	restarted, err := server.StartLocal(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	cluster = restarted
	if got, err := dialNode(t, cluster.Addrs()[0]).DBSize(t.Context()); got != keys+counters || err != nil {
		t.Errorf("the cluster has %d keys, want %d (%v)", got, keys+counters, err)
	}
}

// A partition that a recovery rebuilds as empty has no record of the earlier changes of the count and the rules, but must
// still own its keys.
func TestRecoverAfterChangeOfCount(t *testing.T) {
	t.Parallel()
	const keys, count = 100, 4
	first, second := newMachine(t), newMachine(t)
	if code, errs := first.init("--partitions", "1", "--replication-factor", "1"); code != cli.ExitOK {
		t.Fatal(errs)
	}
	first.serve().says("node 1 of 1")
	fillKeys(t, dialNode(t, first.address), keys)
	second.serve("--join", first.address).settles(1, 2)
	first.ask("active", "rules", "add", "key1", "key2")
	first.ask("the cluster has 4 partitions", "partitions", fmt.Sprint(count), "--wait", "1m")
	first.settles(1, 2)
	before := first.storedMap()
	if before.Owns(1, before.Locate([]byte("key1"))) == before.Owns(1, before.Locate([]byte("key2"))) || before.Layout.Rules.Len() != 2 {
		t.Fatalf("each node should hold the keys of one rule: %v", before.Layout)
	}
	second.stop()
	first.stop()

	report, plan := filepath.Join(t.TempDir(), "report"), filepath.Join(t.TempDir(), "plan")
	for _, step := range [][]string{
		{"intact", "inspect", "--data-dir", first.dir, "--out", report},
		{"ALL KEYS ARE LOST", "plan", report, "--out", plan},
		{"now belongs", "apply", plan, "--data-dir", first.dir, "--accept-loss"},
	} {
		if code, out, errs := understudy(t, append([]string{"recover"}, step[1:]...)...); code != cli.ExitOK || !strings.Contains(out, step[0]) {
			t.Fatalf("%q: exit code %d: %s%s", step, code, out, errs)
		}
	}
	first.serve().says("node 1 of 1")
	c := dialNode(t, first.address)
	for i := range keys {
		key := fmt.Sprint("key", i)
		kept := before.Owns(1, before.Locate([]byte(key)))
		if found, err := c.Exists(t.Context(), key); found != kept || err != nil {
			t.Fatalf("%s exists: %v, want %v (%v)", key, found, kept, err)
		}
	}
	fillKeys(t, c, keys)
	first.ask("the cluster has 1 partition", "partitions", "1", "--wait", "1m")
	if got, err := c.DBSize(t.Context()); got != keys || err != nil {
		t.Errorf("the cluster has %d keys, want %d (%v)", got, keys, err)
	}
}
