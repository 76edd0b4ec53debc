package hollywood_test

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/hollywood"
	"github.com/understudy-kv/understudy/actors/internal/testsize"
)

// This test looks for lost wake-ups by sending each message just as the actor's previous turn ends. It sends one
// message at a time, because a second message would wake the actor and hide the bug.
func TestSingleMessageWakesActor(t *testing.T) {
	const delays = 256
	rounds, spins := 300_000, 1<<12
	if testing.Short() { // the race detector makes each round and each spin much slower
		rounds, spins = 30_000, 1<<7
	}
	e := engine(t, hollywood.Config{})
	var turns, sink atomic.Int64
	e.Spawn("a", script(func(_ actors.Context, _ actors.Ref, m actors.Message) {
		if m == (ball{}) {
			turns.Add(1)
		}
	}))
	for round := range int64(rounds) {
		e.Send(ref("a"), ball{})
		began := time.Now()
		for n := 1; turns.Load() <= round; n++ { // busy-wait: after a sleep, the turn would long be over
			if n%spins == 0 {
				runtime.Gosched()
				if time.Since(began) > 10*time.Second {
					t.Fatalf("message %d was queued but never delivered", round)
				}
			}
		}
		for range round % delays { // vary the timing relative to the end of the turn
			sink.Add(1)
		}
	}
}

// This test blocks 500 actors at the same time, which requires a goroutine for each. It then releases them and checks
// that the goroutines exit.
func TestIdleActorsHaveNoGoroutine(t *testing.T) {
	const actorsAtOnce, enough = 500, 100
	before := runtime.NumGoroutine()
	e := engine(t, hollywood.Config{})
	working, gate := make(chan bool, actorsAtOnce), make(chan bool)
	open := sync.OnceFunc(func() { close(gate) })
	t.Cleanup(open) // otherwise Stop would hang after a failure
	for i := range actorsAtOnce {
		e.Spawn(fmt.Sprint("a", i), script(func(actors.Context, actors.Ref, actors.Message) {
			working <- true
			<-gate // block until all actors are running
		}))
	}
	eventually(t, "all actors to run at the same time", func() bool { return len(working) == actorsAtOnce })
	open()
	eventually(t, "most goroutines to end", func() bool { return runtime.NumGoroutine()-before < enough })
	e.Stop()
	eventually(t, "all goroutines to end", func() bool { return runtime.NumGoroutine() <= before })
}

// Many goroutines send to an actor with short turns, to cover every interleaving of a send with the end of a turn.
func TestMessageDuringTurnIsDelivered(t *testing.T) {
	const senders, each = 8, 5000
	e := engine(t, hollywood.Config{})
	done := make(chan bool)
	received := 0
	e.Spawn("a", script(func(_ actors.Context, _ actors.Ref, m actors.Message) {
		if m != (ball{}) {
			return
		}
		if received++; received == senders*each {
			close(done)
		}
	}))
	for range senders {
		go func() {
			for i := range each {
				e.Send(ref("a"), ball{})
				if i%7 == 0 {
					runtime.Gosched()
				}
			}
		}()
	}
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Fatalf("a queued message was never delivered")
	}
}

// A countingTransport counts the messages that have been flushed, and the flushes that had at least one message.
type countingTransport struct{ queued, left, writes atomic.Int64 }

func (c *countingTransport) Queue(_, _ actors.Ref, _ actors.Message) { c.queued.Add(1) }

func (c *countingTransport) Flush() {
	if n := c.queued.Swap(0); n > 0 {
		c.writes.Add(1)
		c.left.Add(n)
	}
}

// forwarder is an actor that forwards each ball to another node.
var forwarder = script(func(ctx actors.Context, _ actors.Ref, m actors.Message) {
	if m == (ball{}) {
		ctx.Send(actors.Ref{Node: node + 1}, m)
	}
})

// Concurrent calls of Visit must not leave a message undelivered or unflushed. Each round waits for its own messages,
// so that a later message cannot hide a lost wake-up.
func TestVisitorsLeaveNothingBehind(t *testing.T) {
	const visitors = 3
	rounds := 20_000
	if testsize.Short() {
		rounds = 2000
	}
	var transport countingTransport
	e := engine(t, hollywood.Config{Transport: &transport})
	to := []actors.Ref{e.Spawn("a", forwarder), e.Spawn("b", forwarder)}
	for round := range int64(rounds) {
		for i := range visitors {
			go e.Visit(func() { e.Send(to[i%2], ball{}) })
		}
		for began := time.Now(); transport.left.Load() < (round+1)*visitors; runtime.Gosched() {
			if time.Since(began) > 10*time.Second {
				t.Fatalf("a message of round %d was never flushed", round)
			}
		}
	}
}

func TestMessagesOfOneVisitLeaveTogether(t *testing.T) {
	var transport countingTransport
	e := engine(t, hollywood.Config{Transport: &transport})
	a, b := e.Spawn("a", forwarder), e.Spawn("b", forwarder)
	eventually(t, "a visit that ends with one write", func() bool {
		left, writes := transport.left.Load(), transport.writes.Load()
		e.Visit(func() { e.Send(a, ball{}); e.Send(b, ball{}) })
		return transport.left.Load() == left+2 && transport.writes.Load() == writes+1
	})
}

func TestBusyActorHoldsUpNothing(t *testing.T) {
	for name, busy := range map[string]func(*testing.T, actors.Context){
		"one long turn":     func(t *testing.T, _ actors.Context) { <-t.Context().Done() },
		"turns without end": func(_ *testing.T, ctx actors.Context) { ctx.Send(ctx.Self(), ball{}) },
	} {
		t.Run(name, func(t *testing.T) {
			var transport countingTransport
			e := engine(t, hollywood.Config{Transport: &transport})
			e.Send(e.Spawn("before", forwarder), ball{})
			e.Spawn("busy", script(func(ctx actors.Context, _ actors.Ref, _ actors.Message) { busy(t, ctx) }))
			eventually(t, "the message sent before the busy actor started", func() bool { return transport.left.Load() == 1 })
			e.Send(e.Spawn("behind", forwarder), ball{})
			eventually(t, "the message sent after the busy actor started", func() bool { return transport.left.Load() == 2 })
		})
	}
}

func TestVisitEnds(t *testing.T) {
	e := engine(t, hollywood.Config{})
	var turns atomic.Int64
	e.Visit(func() {
		e.Spawn("a", script(func(ctx actors.Context, _ actors.Ref, _ actors.Message) {
			turns.Add(1)
			ctx.Send(ctx.Self(), ball{})
		}))
	})
	during := turns.Load()
	eventually(t, "a turn after the visit", func() bool { return turns.Load() > during })
}

func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	for end := time.Now().Add(10 * time.Second); !is(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for %s; %d goroutines", what, runtime.NumGoroutine())
		}
	}
}
