package systemtest

import (
	"context"
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/server/setup"
)

// TestAcknowledgedWritesSurviveKill writes continuously while the nodes are killed and restarted, first one by one and
// then all together. Afterwards every acknowledged write must be readable.
func TestAcknowledgedWritesSurviveKill(t *testing.T) {
	skipIfShort(t)
	p, err := startNodes(t.Context(), 3, t.TempDir(), "--partitions", "4")
	if err != nil {
		t.Fatal(err)
	}
	defer p.Stop()
	w := startWriters(t, p, 4)
	for i := range p.Commands {
		w.waitFor(t, 50)
		p.End(i, syscall.SIGKILL)
		w.waitFor(t, 50) // the other nodes keep serving
		if err := p.Start(i); err != nil {
			t.Fatal(err)
		}
		if err := p.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for i := range p.Commands {
		p.End(i, syscall.SIGKILL)
	}
	for i := range p.Commands {
		if err := p.Start(i); err != nil {
			t.Fatal(err)
		}
	}
	if err := p.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.stop()
	w.readBack(t)
}

// writers are clients that each write increasing numbers to their own key, and record the last acknowledged number.
type writers struct {
	client *client.Client
	cancel context.CancelFunc
	wait   sync.WaitGroup
	mu     sync.Mutex
	acked  []int // by writer: the newest number acknowledged
	total  int
	failed []error
}

func startWriters(t *testing.T, p *localCluster, n int) *writers {
	t.Helper()
	return startPacedWriters(t, p, n, 0)
}

// startPacedWriters starts writers that pause after each write.
func startPacedWriters(t *testing.T, p *localCluster, n int, pause time.Duration) *writers {
	t.Helper()
	var addresses []string
	for _, m := range p.Members {
		member, err := setup.ParseMember(m)
		if err != nil {
			t.Fatal(err)
		}
		addresses = append(addresses, member.Address)
	}
	return startWritersWith(t, client.Config{Addresses: addresses}, n, pause)
}

func startWritersWith(t *testing.T, config client.Config, n int, pause time.Duration) *writers {
	t.Helper()
	config.Timeout = 30 * time.Second
	c, err := client.New(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	ctx, cancel := context.WithCancel(t.Context())
	w := &writers{client: c, cancel: cancel, acked: make([]int, n)}
	for i := range n {
		w.wait.Go(func() { w.write(ctx, i, pause) })
	}
	return w
}

func key(writer int) string { return fmt.Sprintf("writer-%d", writer) }

func (w *writers) write(ctx context.Context, writer int, pause time.Duration) {
	for number := 1; ctx.Err() == nil; number++ {
		time.Sleep(pause)
		err := w.client.Put(ctx, key(writer), fmt.Append(nil, number))
		if err != nil && ctx.Err() != nil {
			return
		}
		w.mu.Lock()
		if err != nil { // the write may or may not have happened, and the next number overwrites it
			w.failed = append(w.failed, err)
			w.mu.Unlock()
			continue
		}
		w.acked[writer] = number
		w.total++
		w.mu.Unlock()
	}
}

// waitFor returns once n more writes were acknowledged.
func (w *writers) waitFor(t *testing.T, n int) {
	t.Helper()
	goal := w.count() + n
	for end := time.Now().Add(time.Minute); w.count() < goal; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%d writes were acknowledged; timed out waiting for %d", w.count(), goal)
		}
	}
}

func (w *writers) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.total
}

func (w *writers) stop() {
	w.cancel()
	w.wait.Wait()
}

// readBack checks that each key holds at least the last acknowledged number. It may hold a later number that was in
// flight when the writer stopped.
func (w *writers) readBack(t *testing.T) {
	t.Helper()
	for writer, acked := range w.acked {
		value, found, err := w.client.Get(t.Context(), key(writer))
		var number int
		_, scanned := fmt.Sscan(string(value), &number)
		if err != nil || !found || scanned != nil || number < acked {
			t.Errorf("%s holds %q (%v); %d was acknowledged", key(writer), value, err, acked)
		}
	}
	t.Logf("%d writes acknowledged", w.total)
}
