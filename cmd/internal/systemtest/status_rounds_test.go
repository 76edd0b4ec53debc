package systemtest

import (
	"context"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// The coordinator is frozen at a moment when it holds locks, and then killed.
func TestLocksOfKilledCoordinator(t *testing.T) {
	p := startLoggedCluster(t, "--partitions", "4")
	c, err := p.Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var load sync.WaitGroup
	defer load.Wait()
	defer cancel()
	keys := []string{"a", "b", "c", "d"} // one key in each partition
	ask := func(nodes []ring.NodeID) status.View {
		if ctx.Err() != nil {
			t.Fatal("the test has not finished within a minute")
		}
		answers := map[ring.NodeID]wire.NodeStatus{}
		status.Ask(ctx, c, nodes, answers)
		return status.View{Answers: answers}.WithMap(c.Map().Map)
	}
	all := []ring.NodeID{1, 2, 3}
	var coordinator ring.NodeID
	var survivors []ring.NodeID
	loading, stopLoad := context.WithCancel(ctx)
	defer stopLoad()
	for _, command := range []string{"MSET a 1 b 1 c 1 d 1", "GET a"} {
		conn, err := processes.Dial(loading, p.Redis[1], nil)
		if err != nil {
			t.Fatal(err)
		}
		load.Go(func() {
			defer conn.Close()
			for ; loading.Err() == nil; cli.Sleep(loading, time.Millisecond) {
				_, _ = conn.Ask(command) // the status shows whether any succeeds
			}
		})
	}
	for locked := false; !locked; time.Sleep(5 * time.Millisecond) {
		s := status.Summarize(ask(all)).Rounds
		if s == nil || s.Coordinator == 0 || min(s.Rounds, s.Calls, s.Attempts, s.LockWaits) == 0 {
			continue
		}
		coordinator, survivors = s.Coordinator, ring.Without(all, []ring.NodeID{s.Coordinator})
		process := p.Commands[coordinator-1].Process
		_ = process.Signal(syscall.SIGSTOP) // the status shows whether it runs
		time.Sleep(50 * time.Millisecond)
		if s = status.Summarize(ask(survivors)).Rounds; s == nil || s.LockAge < 0.025 {
			_ = process.Signal(syscall.SIGCONT)
			continue
		}
		locked = true
	}
	stopLoad()
	killed := time.Now()
	p.End(int(coordinator-1), syscall.SIGKILL)
	var reads sync.WaitGroup
	answered := make([]time.Duration, len(keys))
	for i, key := range keys {
		reads.Go(func() {
			if _, _, err := c.Get(ctx, key); err != nil {
				t.Errorf("GET %s: %v", key, err)
			}
			answered[i] = time.Since(killed)
		})
	}
	var elected time.Duration // a time at which there was no successor yet
	for at := time.Since(killed); ask(survivors).Leader(0) == 0; at = time.Since(killed) {
		elected = at
		time.Sleep(2 * time.Millisecond)
	}
	reads.Wait()
	t.Logf("after the kill, the election took %v, and the reads of all keys %v", elected, slices.Max(answered))
	if wait := slices.Max(answered) - elected; wait > 2*time.Second {
		t.Errorf("the keys stayed locked for %v after the election", wait)
	}
}
