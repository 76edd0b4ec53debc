package hollywood_test

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/hollywood"
)

// An answerer is an actor that runs the functions that it receives as messages or questions.
type answerer struct{ flush func() }

func (answerer) Receive(ctx actors.Context, _ actors.Ref, m actors.Message) {
	if f, ok := m.(func(actors.Context)); ok {
		f(ctx)
	}
}

func (a answerer) Flush(actors.Context) {
	if a.flush != nil {
		a.flush()
	}
}

func (answerer) Answer(_ actors.Context, question actors.Message) bool {
	return question.(func() bool)()
}

func yes() bool { return true }

func TestAskFollowsTheName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := engine(t, hollywood.Config{})
		ask := e.Asker("a")
		expect := func(when string, want bool) {
			t.Helper()
			synctest.Wait()
			if ask(yes) != want {
				t.Errorf("%s: answered is %v", when, !want)
			}
		}
		expect("before the actor exists", false)
		a := e.Spawn("a", answerer{})
		expect("while it is idle", true)
		if ask(func() bool { return false }) {
			t.Error("a declined question counts as answered")
		}
		release := make(chan struct{})
		e.Send(a, func(actors.Context) { <-release })
		expect("during a turn", false)
		close(release)
		expect("after the turn", true)
		e.Send(a, func(ctx actors.Context) { ctx.Stop(a) })
		expect("after it has stopped", false)
		e.Spawn("a", answerer{})
		expect("with its successor", true)
		e.Stop()
		expect("after the engine has stopped", false)
	})
}

func TestWaitingAskerOutlastsATurn(t *testing.T) {
	e := engine(t, hollywood.Config{})
	begun, ended := make(chan struct{}), false
	e.Send(e.Spawn("a", answerer{}), func(actors.Context) {
		close(begun)
		time.Sleep(10 * time.Millisecond)
		ended = true
	})
	<-begun
	if !e.WaitingAsker("a")(func() bool { return ended }) {
		t.Error("the question was declined, or answered during the turn")
	}
}

// The counters have no lock of their own, so the race detector checks this as well.
func TestAnswersSeeOnlyWholeTurns(t *testing.T) {
	e := engine(t, hollywood.Config{})
	var received, flushed, answers int
	a, ask := e.Spawn("a", answerer{flush: func() { flushed = received }}), e.Asker("a")
	const askers, each = 4, 2000
	var wg sync.WaitGroup
	for range askers {
		wg.Go(func() {
			for range each {
				e.Send(a, func(actors.Context) { received++ })
				for !ask(func() bool {
					answers++
					if received != flushed {
						t.Errorf("answered between Receive and Flush: %d received, %d flushed", received, flushed)
					}
					return true
				}) {
					runtime.Gosched()
				}
			}
		})
	}
	wg.Wait()
	if answers != askers*each {
		t.Errorf("%d answers, want %d", answers, askers*each)
	}
}

func TestPanicInAnswerStopsTheEngine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got hollywood.Panic
		e := engine(t, hollywood.Config{Panic: func(p hollywood.Panic) { got = p }})
		e.Spawn("a", answerer{})
		e.Spawn("b", answerer{})
		synctest.Wait()
		if e.Asker("a")(func() bool { panic("broken") }) || got.Actor != ref("a") || got.Value != "broken" {
			t.Errorf("the panic was reported as %+v", got)
		}
		if e.Asker("a")(yes) || e.Asker("b")(yes) {
			t.Error("an actor answers after the panic")
		}
		e.Stop()
	})
}
