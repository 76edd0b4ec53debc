package hollywood_test

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/hollywood"
)

// A script adapts a function to the Actor interface.
type script func(ctx actors.Context, from actors.Ref, m actors.Message)

func (s script) Receive(ctx actors.Context, from actors.Ref, m actors.Message) { s(ctx, from, m) }

// A scriptWithFlush is a script that also implements Flush.
type scriptWithFlush struct {
	script
	flush func(ctx actors.Context)
}

func (s scriptWithFlush) Flush(ctx actors.Context) { s.flush(ctx) }

// An envelope is a message with its sender and recipient.
type envelope struct {
	from, to actors.Ref
	m        actors.Message
}

// A fakeTransport records every message that it is given.
type fakeTransport chan envelope

func (fakeTransport) Flush() {}

func (p fakeTransport) Queue(from, to actors.Ref, m actors.Message) { p <- envelope{from, to, m} }

const node = actors.NodeID(7)

func ref(name string) actors.Ref { return actors.Ref{Node: node, Name: name} }

// engine returns an engine that fails the test on a panic or a halt, unless c sets its own hooks.
func engine(t testing.TB, c hollywood.Config) *hollywood.Engine {
	t.Helper()
	c.Node = node
	if c.Halt == nil {
		c.Halt = func(err error) { t.Errorf("halted: %v", err) }
	}
	if c.Panic == nil {
		c.Panic = func(p hollywood.Panic) { t.Errorf("%v", p) }
	}
	e, err := hollywood.New(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Stop)
	return e
}

// collector returns an actor that forwards every message except Started to the returned channel.
func collector() (actors.Actor, chan envelope) {
	received := make(chan envelope, 1<<16)
	return script(func(ctx actors.Context, from actors.Ref, m actors.Message) {
		if _, ok := m.(actors.Started); !ok {
			received <- envelope{from, ctx.Self(), m}
		}
	}), received
}

func TestNodeZeroIsRefused(t *testing.T) {
	if _, err := hollywood.New(hollywood.Config{}); err == nil {
		t.Error("New accepted node ID 0")
	}
}

func TestRemoteMessages(t *testing.T) {
	post := make(fakeTransport, 10)
	e := engine(t, hollywood.Config{})
	e.SetTransport(post)
	there := actors.Ref{Node: 9, Name: "there"}
	e.Spawn("here", script(func(ctx actors.Context, _ actors.Ref, m actors.Message) {
		ctx.Send(there, "hello")
	}))
	if got, want := <-post, (envelope{ref("here"), there, "hello"}); got != want {
		t.Errorf("the transport got %v, want %v", got, want)
	}
	e.Send(there, "from outside")
	if got, want := <-post, (envelope{actors.Ref{}, there, "from outside"}); got != want {
		t.Errorf("the transport got %v, want %v", got, want)
	}
}

func TestMessagesToUnknownActors(t *testing.T) {
	post := make(fakeTransport, 10)
	var log bytes.Buffer
	e := engine(t, hollywood.Config{Transport: post, Log: slog.New(slog.NewTextHandler(&log, nil))})
	e.Send(actors.Ref{}, 1)
	e.Send(ref("ghost"), 2)
	e.Deliver(actors.Ref{Node: 9, Name: "there"}, ref("ghost"), 3)
	e.Deliver(actors.Ref{Node: 9, Name: "there"}, actors.Ref{Node: 8, Name: "there"}, 4)
	e.Stop()
	if len(post) > 0 || log.Len() > 0 {
		t.Errorf("transport got %d messages, the log %q", len(post), log.String())
	}
}

func TestDeliverKeepsSender(t *testing.T) {
	e := engine(t, hollywood.Config{})
	a, received := collector()
	e.Spawn("a", a)
	there := actors.Ref{Node: 9, Name: "there"}
	e.Deliver(there, ref("a"), "hello")
	if got, want := <-received, (envelope{there, ref("a"), "hello"}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestFlushOnceForWaitingMessages(t *testing.T) {
	const messages = 100
	e := engine(t, hollywood.Config{})
	started, release, done := make(chan bool), make(chan bool), make(chan bool)
	var received, flushes, after int
	e.Spawn("busy", scriptWithFlush{
		script: func(_ actors.Context, _ actors.Ref, m actors.Message) {
			if _, ok := m.(actors.Started); ok {
				started <- true
				<-release
				return
			}
			received++
		},
		flush: func(actors.Context) {
			flushes++
			if received == messages {
				after = flushes
				close(done)
			}
		},
	})
	<-started
	for i := range messages {
		e.Send(ref("busy"), i)
	}
	release <- true
	<-done
	if after != 2 {
		t.Errorf("%d flushes for Started and a full mailbox, want 2", after)
	}
}

func TestManyMessagesArriveInOrder(t *testing.T) {
	const messages = 20_000
	e := engine(t, hollywood.Config{})
	a, received := collector()
	e.Spawn("a", a)
	e.Spawn("sender", script(func(ctx actors.Context, _ actors.Ref, m actors.Message) {
		for i := range messages {
			ctx.Send(ref("a"), i)
		}
	}))
	for i := range messages {
		if got := <-received; got.m != i {
			t.Fatalf("message %d is %v", i, got.m)
		}
	}
}

func TestStopWithinBatch(t *testing.T) {
	e := engine(t, hollywood.Config{})
	started, release := make(chan bool), make(chan bool)
	var received []actors.Message
	var flushes atomic.Int64
	e.Spawn("mortal", scriptWithFlush{
		script: func(ctx actors.Context, _ actors.Ref, m actors.Message) {
			received = append(received, m)
			switch m {
			case actors.Started{}:
				started <- true
				<-release
			case "stop":
				ctx.Stop(ctx.Self())
				release <- true
			}
		},
		flush: func(actors.Context) { flushes.Add(1) },
	})
	<-started
	e.Send(ref("mortal"), "stop")
	e.Send(ref("mortal"), "too late")
	release <- true
	<-release
	e.Stop()
	if len(received) != 2 || flushes.Load() != 1 {
		t.Errorf("received %v and %d flushes, want Started, a flush and stop", received, flushes.Load())
	}
}

func TestActorsOfOtherNodesAreNotStopped(t *testing.T) {
	e := engine(t, hollywood.Config{})
	a, received := collector()
	e.Spawn("a", a)
	e.Spawn("stopper", script(func(ctx actors.Context, _ actors.Ref, _ actors.Message) {
		ctx.Stop(actors.Ref{Node: 9, Name: "a"})
		ctx.Stop(ref("ghost"))
		ctx.Send(ref("a"), "still here")
	}))
	if got := <-received; got.m != "still here" {
		t.Errorf("got %v", got)
	}
}

func TestStopWaitsForRunningActors(t *testing.T) {
	e := engine(t, hollywood.Config{})
	running, release := make(chan bool), make(chan bool)
	var finished atomic.Bool
	e.Spawn("slow", script(func(actors.Context, actors.Ref, actors.Message) {
		running <- true
		<-release
		finished.Store(true)
	}))
	<-running
	stopped := make(chan bool)
	go func() {
		e.Stop()
		stopped <- finished.Load()
	}()
	time.Sleep(time.Millisecond) // if Stop fails to wait, this gives it time to return
	release <- true
	if !<-stopped {
		t.Error("Stop returned while an actor was running")
	}
}

func TestStoppedEngine(t *testing.T) {
	post := make(fakeTransport, 10)
	e := engine(t, hollywood.Config{Transport: post})
	a, received := collector()
	e.Spawn("a", a)
	e.Stop()
	e.Send(ref("a"), 1)
	e.Deliver(actors.Ref{Node: 9, Name: "there"}, ref("a"), 2)
	e.Send(actors.Ref{Node: 9, Name: "there"}, 3)
	if got := e.Spawn("b", a); got != ref("b") {
		t.Errorf("Spawn returned %v", got)
	}
	e.Send(ref("b"), 4)
	e.Stop()
	if len(received) > 0 || len(post) > 0 {
		t.Errorf("%d messages arrived and %d left after Stop", len(received), len(post))
	}
}

func TestDuplicateNamePanics(t *testing.T) {
	e := engine(t, hollywood.Config{})
	a, _ := collector()
	e.Spawn("a", a)
	defer func() {
		if v, ok := recover().(string); !ok || !strings.Contains(v, "7/a exists already") {
			t.Errorf("recovered %q", v)
		}
	}()
	e.Spawn("a", a)
}

func TestRandomNumbersDiffer(t *testing.T) {
	e := engine(t, hollywood.Config{})
	draws := make(chan uint64, 2)
	draw := script(func(ctx actors.Context, _ actors.Ref, _ actors.Message) { draws <- ctx.Rand() })
	e.Spawn("a", draw)
	e.Spawn("b", draw)
	if a, b := <-draws, <-draws; a == b {
		t.Errorf("two actors drew %d", a)
	}
}

// A fakeStorage records which actors have opened a disk.
type fakeStorage struct {
	owners []actors.Ref
	post   func(actors.Message)
}

func (c *fakeStorage) For(owner actors.Ref, post func(actors.Message)) actors.Disk {
	c.owners, c.post = append(c.owners, owner), post
	return fakeDisk{storage: c}
}

type fakeDisk struct {
	actors.Disk // nil: the test calls only the methods below
	storage     *fakeStorage
}

func (d fakeDisk) OpenLog(log string) { d.storage.post(actors.LogOpened{Log: log}) }

func (fakeDisk) AppendLog(string, []byte) {}

func (d fakeDisk) SyncLog(log string, m uint64) { d.storage.post(actors.LogSynced{Log: log, Mark: m}) }

func TestDiskAnswersOwner(t *testing.T) {
	storage := &fakeStorage{}
	e := engine(t, hollywood.Config{Storage: storage})
	done := make(chan envelope)
	e.Spawn("a", script(func(ctx actors.Context, from actors.Ref, m actors.Message) {
		switch m := m.(type) {
		case actors.Started:
			ctx.Disk().OpenLog("x")
		case actors.LogOpened:
			ctx.Disk().SyncLog(m.Log, 5)
		case actors.LogSynced:
			done <- envelope{from, ctx.Self(), m}
		}
	}))
	want := envelope{actors.Ref{}, ref("a"), actors.LogSynced{Log: "x", Mark: 5}}
	if got := <-done; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
	e.Stop()
	storage.post(actors.LogSynced{}) // a late completion is dropped
	if len(storage.owners) != 1 || storage.owners[0] != ref("a") {
		t.Errorf("the disk was opened for %v", storage.owners)
	}
}

func TestNodeWithoutStorage(t *testing.T) {
	panics := make(chan hollywood.Panic, 1)
	e := engine(t, hollywood.Config{Panic: func(p hollywood.Panic) { panics <- p }})
	e.Spawn("a", script(func(ctx actors.Context, _ actors.Ref, _ actors.Message) { ctx.Disk() }))
	if p := <-panics; p.Value != "hollywood: this node has no storage" {
		t.Errorf("panicked with %v", p.Value)
	}
}

func TestLogNamesActor(t *testing.T) {
	var log bytes.Buffer
	e := engine(t, hollywood.Config{Log: slog.New(slog.NewTextHandler(&log, nil))})
	logged := make(chan bool)
	e.Spawn("a", script(func(ctx actors.Context, _ actors.Ref, _ actors.Message) {
		ctx.Log().Info("hello")
		close(logged)
	}))
	<-logged
	if !strings.Contains(log.String(), "actor=7/a") {
		t.Errorf("the log says %q", log.String())
	}
}

var errDisk = errors.New("disk full")

func TestPanic(t *testing.T) {
	panics := make(chan hollywood.Panic, 1)
	e := engine(t, hollywood.Config{Panic: func(p hollywood.Panic) { panics <- p }})
	e.Spawn("victim", script(func(_ actors.Context, _ actors.Ref, m actors.Message) {
		if m == "poison" {
			panic("two leaders")
		}
	}))
	e.Spawn("poisoner", script(func(ctx actors.Context, _ actors.Ref, _ actors.Message) {
		ctx.Send(ref("victim"), "poison")
	}))
	p := <-panics
	if p.Actor != ref("victim") || p.From != ref("poisoner") || p.Message != "poison" || p.Value != "two leaders" {
		t.Errorf("got %v", p)
	}
	if !strings.Contains(string(p.Stack), "TestPanic") {
		t.Errorf("the stack does not show where it happened:\n%s", p.Stack)
	}
	for _, want := range []string{"actor 7/victim panicked: two leaders", `string poison from 7/poisoner`} {
		if !strings.Contains(p.String(), want) {
			t.Errorf("%q is not in\n%v", want, p)
		}
	}
}

func TestPanicInFlush(t *testing.T) {
	panics := make(chan hollywood.Panic, 1)
	e := engine(t, hollywood.Config{Panic: func(p hollywood.Panic) { panics <- p }})
	e.Spawn("victim", scriptWithFlush{
		script: func(actors.Context, actors.Ref, actors.Message) {},
		flush:  func(actors.Context) { panic("too late") },
	})
	if p := <-panics; p.Message != nil || !strings.Contains(p.String(), "in Flush") {
		t.Errorf("got %v", p)
	}
}

func TestPanicEndsActor(t *testing.T) {
	panics := make(chan bool, 1)
	e := engine(t, hollywood.Config{Panic: func(hollywood.Panic) { panics <- true }})
	started, release := make(chan bool), make(chan bool)
	calls := 0
	e.Spawn("victim", script(func(actors.Context, actors.Ref, actors.Message) {
		if calls++; calls == 1 {
			started <- true
			<-release
			panic("once is enough")
		}
	}))
	<-started
	e.Send(ref("victim"), 1)
	release <- true
	<-panics
	e.Send(ref("victim"), 2)
	e.Stop()
	if calls != 1 {
		t.Errorf("the actor was called %d times", calls)
	}
}

func TestHalt(t *testing.T) {
	post := make(fakeTransport, 10)
	halted := make(chan error, 1)
	e := engine(t, hollywood.Config{Transport: post, Halt: func(err error) { halted <- err }})
	neighbour, received := collector()
	e.Spawn("neighbour", neighbour)
	e.Spawn("halter", script(func(ctx actors.Context, _ actors.Ref, _ actors.Message) {
		ctx.Halt(errDisk)
		ctx.Send(actors.Ref{Node: 9, Name: "there"}, "a promise that is not durable")
		ctx.Send(ref("neighbour"), "likewise")
		ctx.Halt(errors.New("a second reason"))
	}))
	if err := <-halted; !errors.Is(err, errDisk) {
		t.Errorf("halted because of %v", err)
	}
	e.Stop()
	if len(post) > 0 || len(received) > 0 || len(halted) > 0 {
		t.Errorf("after Halt: %d messages left, %d arrived, %d more halts", len(post), len(received), len(halted))
	}
}

// TestProcessEnds checks that the default Halt and Panic hooks exit the process. It reruns itself in a subprocess.
func TestProcessEnds(t *testing.T) {
	if how := os.Getenv("HOLLYWOOD_TEST_END"); how != "" {
		endProcess(how)
		select {}
	}
	tests := []struct {
		how  string
		code int
		want []string
	}{
		{"panic", 2, []string{"actor 7/a panicked: broken", "on actors.Started", "endProcess"}},
		{"halt", 2, []string{"the node cannot continue", "disk full"}},
	}
	for _, test := range tests {
		t.Run(test.how, func(t *testing.T) {
			c := exec.Command(os.Args[0], "-test.run=^TestProcessEnds$")
			c.Env = append(os.Environ(), "HOLLYWOOD_TEST_END="+test.how)
			out, err := c.CombinedOutput()
			var exit *exec.ExitError
			if !errors.As(err, &exit) || exit.ExitCode() != test.code {
				t.Errorf("ended with %v, want code %d", err, test.code)
			}
			for _, want := range test.want {
				if !strings.Contains(string(out), want) {
					t.Errorf("%q is not in the output:\n%s", want, out)
				}
			}
		})
	}
}

func endProcess(how string) {
	e, err := hollywood.New(hollywood.Config{Node: node})
	if err != nil {
		panic(err)
	}
	e.Spawn("a", script(func(ctx actors.Context, _ actors.Ref, _ actors.Message) {
		if how == "panic" {
			panic("broken")
		}
		ctx.Halt(errDisk)
	}))
}
