package hollywood

import (
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/anthdm/hollywood/actor"

	"github.com/understudy-kv/understudy/actors"
)

// A tap replaces a process in Hollywood's registry and records the messages that Hollywood routes to it.
type tap struct {
	*process
	seen chan any
}

func (t tap) Send(to *actor.PID, m any, from *actor.PID) {
	t.seen <- m
	t.process.Send(to, m, from)
}

// A runner is an actor that runs the functions that it is sent.
type runner struct{}

func (runner) Receive(ctx actors.Context, _ actors.Ref, m actors.Message) {
	if f, ok := m.(func(actors.Context)); ok {
		f(ctx)
	}
}

// A stackTransport reports the call stack of each message that it is given.
type stackTransport chan string

func (s stackTransport) Queue(_, _ actors.Ref, _ actors.Message) { s <- string(debug.Stack()) }
func (stackTransport) Flush()                                    {}

// A postStorage gives the test the function that delivers disk completions to an actor.
type postStorage chan func(actors.Message)

func (s postStorage) For(_ actors.Ref, post func(actors.Message)) actors.Disk {
	s <- post
	return nil
}

func next[T any](t *testing.T, c <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-c:
	case <-time.After(20 * time.Second):
		t.Fatal("the message did not pass through Hollywood")
	}
	return v
}

func newTestEngine(t *testing.T, c Config) *Engine {
	c.Node = 7
	e, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Stop)
	return e
}

// This test fails if any kind of message bypasses Hollywood's engine, registry or remoter.
func TestHollywoodCarriesEveryMessage(t *testing.T) {
	transport, storage := make(stackTransport, 1), make(postStorage, 1)
	e := newTestEngine(t, Config{Transport: transport, Storage: storage})
	a, b, far := e.Spawn("a", runner{}), e.Spawn("b", runner{}), actors.Ref{Node: 9, Name: "far"}
	tapped := tap{e.spawned["a"], make(chan any, 10)}
	e.hollywood.Registry.Remove(tapped.pid)
	e.hollywood.SpawnProc(tapped)
	inA := func(f func(actors.Context)) {
		e.Send(a, f)
		next(t, tapped.seen)
	}
	for _, c := range []struct {
		source string
		send   func()
		want   any
	}{
		{"outside", func() { e.Send(a, "outside") }, "outside"},
		{"actor", func() { e.Send(b, func(ctx actors.Context) { ctx.Send(a, "local") }) }, "local"},
		{"itself", func() { inA(func(ctx actors.Context) { ctx.Send(a, "self") }) }, "self"},
		{"network", func() { e.Deliver(far, a, "remote") }, "remote"},
		{"timer", func() { inA(func(ctx actors.Context) { ctx.After(time.Millisecond, "due") }) }, timerFired{}},
		{"disk", func() {
			inA(func(ctx actors.Context) { ctx.Disk() })
			next(t, storage)(actors.LogSynced{Mark: 5})
		}, actors.LogSynced{Mark: 5}},
	} {
		c.send()
		if next(t, tapped.seen) != c.want {
			t.Errorf("Hollywood did not route %v from the %s", c.want, c.source)
		}
	}
	e.Send(far, "from outside")
	e.Send(b, func(ctx actors.Context) { ctx.Send(far, "from an actor") })
	for range 2 {
		if stack := next(t, transport); !strings.Contains(stack, "anthdm/hollywood/actor.(*Engine).send") {
			t.Errorf("Hollywood did not call the transport:\n%s", stack)
		}
	}
}

// A disk completion can pass the check in post just before its actor is replaced by another with the same name. The new
// actor must not receive it.
func TestCompletionOfEarlierActorIsDropped(t *testing.T) {
	e := newTestEngine(t, Config{})
	a := e.Spawn("a", runner{})
	earlier := e.spawned["a"]
	e.stop(a)
	e.Spawn("a", runner{})
	received := make(chan string, 2)
	e.send(earlier.pid, func(actors.Context) { received <- "stale" }, earlier.runtime)
	e.spawned["a"].post(func(actors.Context) { received <- "own" })
	if got := next(t, received); got != "own" {
		t.Errorf("the new actor received a %s completion", got)
	}
}

type discard struct{}

func (discard) Queue(_, _ actors.Ref, _ actors.Message) {}
func (discard) Flush()                                  {}

func TestSendingDoesNotAllocate(t *testing.T) {
	e := newTestEngine(t, Config{Transport: discard{}})
	a, client := e.Spawn("a", runner{}), actors.Ref{Node: actors.ClientBit | 12345, Name: "client"}
	p, done := e.spawned["a"], make(chan bool, 1)
	finish := func(actors.Context) { done <- true }
	sendAll := func(ctx actors.Context) {
		ctx.Send(client, 1)
		e.Deliver(client, a, 2)
		p.post(3)
		ctx.Send(a, finish)
	}
	if n := testing.AllocsPerRun(200, func() { e.Send(a, sendAll); <-done }); n > 0 {
		t.Errorf("%v allocations for five messages", n)
	}
}

func TestPIDCacheIsBounded(t *testing.T) {
	var c pids
	for i := range actors.NodeID(maxPIDs + 10) {
		r := actors.Ref{Node: actors.ClientBit | i, Name: "client"}
		if got := refOf(c.of(r)); got != r || len(c.byRef) > maxPIDs {
			t.Fatalf("%v became %v, with %d PIDs cached", r, got, len(c.byRef))
		}
	}
}
