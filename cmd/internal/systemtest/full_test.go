package systemtest

import (
	"errors"
	"fmt"
	"testing"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

const fullLimit = "--max-memory=1MiB"

// fullCluster starts three nodes with one partition, and fills them to their memory limit. It returns the number of keys.
func fullCluster(t *testing.T) (all []*testMachine, keys int) {
	t.Helper()
	all = []*testMachine{newMachine(t), newMachine(t), newMachine(t)}
	if code, errs := all[0].init("--partitions", "1"); code != cli.ExitOK {
		t.Fatal(errs)
	}
	all[0].serve(fullLimit).says("node 1 of 1")
	all[1].serve(fullLimit, "--join", all[0].address).says("node 2 of")
	all[2].serve(fullLimit, "--join", all[0].address).says("node 3 of")
	all[0].settles(1, 2, 3)
	all[0].ask("", "partitions", "1") // this waits for the feature level, which the limit needs too
	for c := dialNode(t, all[0].address); keys < 1000; keys++ {
		err := c.Put(t.Context(), fmt.Sprint("key", keys), make([]byte, 4<<10))
		if errors.Is(err, client.ErrOutOfMemory) {
			return all, keys
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	t.Fatal("the cluster does not get full")
	return nil, 0
}

func TestFullClusterGrows(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	all, keys := fullCluster(t)
	newMachine(t).serve(fullLimit, "--join", all[0].address).says("node 4 of")
	all[0].settles(1, 2, 3, 4)
	all[0].ask("the cluster has 16 partitions", "partitions", "16", "--wait", "1m")
	c := dialNode(t, all[0].address)
	const more = 100 // enough for every partition
	for i := range more {
		eventuallyNil(t, func() error { return c.Put(t.Context(), fmt.Sprint("new", i), nil) })
	}
	if got, err := c.DBSize(t.Context()); got != int64(keys+more) || err != nil {
		t.Errorf("the cluster has %d keys, want %d (%v)", got, keys+more, err)
	}
}

func TestFullClusterRefillsReplacedNode(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	all, keys := fullCluster(t)
	all[2].stop()
	newMachine(t).serve(fullLimit, "--join", all[0].address, "--replace", "3").settles(1, 2, 4)
	all[0].stop() // the successor is now a part of every majority
	if got, err := dialNode(t, all[1].address).DBSize(t.Context()); got != int64(keys) || err != nil {
		t.Errorf("the cluster has %d keys, want %d (%v)", got, keys, err)
	}
}
