package hollywood_test

import (
	"bytes"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/hollywood"
)

type releaser struct {
	script
	release func()
}

func (r releaser) Release() { r.release() }

func TestRelease(t *testing.T) {
	for how, end := range map[string]func(actors.Context){
		"engine stops": func(actors.Context) {},
		"actor stops":  func(ctx actors.Context) { ctx.Stop(ctx.Self()) },
		"halt":         func(ctx actors.Context) { ctx.Halt(errDisk) },
		"panic":        func(actors.Context) { panic("broken") },
	} {
		synctest.Test(t, func(t *testing.T) {
			e := engine(t, hollywood.Config{Halt: func(error) {}, Panic: func(hollywood.Panic) {}})
			var running atomic.Bool
			var own, other atomic.Int64
			e.Spawn("idle", releaser{func(actors.Context, actors.Ref, actors.Message) {}, func() { other.Add(1) }})
			e.Spawn("a", releaser{
				script: func(ctx actors.Context, _ actors.Ref, _ actors.Message) {
					running.Store(true)
					defer running.Store(false)
					defer time.Sleep(time.Second)
					end(ctx)
				},
				release: func() {
					own.Add(1)
					if running.Load() {
						t.Errorf("%s: released during Receive", how)
					}
				},
			})
			synctest.Wait()
			e.Stop()
			e.Stop()
			if own.Load() != 1 || other.Load() != 1 {
				t.Errorf("%s: released %d and %d times, want once each", how, own.Load(), other.Load())
			}
		})
	}
}

func TestReleaseDoesNotWaitForEngineStop(t *testing.T) {
	e := engine(t, hollywood.Config{})
	released := make(chan bool)
	e.Spawn("a", releaser{func(ctx actors.Context, _ actors.Ref, _ actors.Message) { ctx.Stop(ctx.Self()) }, func() { close(released) }})
	<-released
}

func TestPanicInRelease(t *testing.T) {
	var got any
	e := engine(t, hollywood.Config{Panic: func(p hollywood.Panic) { got = p.Value }})
	e.Spawn("a", releaser{func(actors.Context, actors.Ref, actors.Message) {}, func() { panic("broken") }})
	e.Stop()
	if got != "broken" {
		t.Errorf("the hook got %v", got)
	}
}

// synctest also fails this test if an engine leaks a goroutine.
func TestEnginesAreIndependent(t *testing.T) {
	var global bytes.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&global, &slog.HandlerOptions{Level: slog.LevelDebug})))
	synctest.Test(t, func(t *testing.T) {
		log, failed := slog.New(slog.DiscardHandler), make(chan bool)
		broken := engine(t, hollywood.Config{Log: log, Panic: func(hollywood.Panic) { close(failed) }})
		sound := engine(t, hollywood.Config{Log: log})
		a, received := collector()
		sound.Spawn("a", a)
		broken.Spawn("a", script(func(actors.Context, actors.Ref, actors.Message) { panic("broken") }))
		<-failed
		there := actors.Ref{Node: 9, Name: "there"}
		sound.Send(ref("ghost"), 1)
		sound.Deliver(there, ref("ghost"), 2)
		sound.Send(there, 3) // dropped, because there is no transport, but not counted as a dead letter
		sound.Send(ref("a"), 4)
		<-received
		sound.Stop()
		broken.Stop()
		if sound.DeadLetters() != 2 || broken.DeadLetters() != 0 {
			t.Errorf("%d and %d dead letters, want 2 and 0", sound.DeadLetters(), broken.DeadLetters())
		}
	})
	if global.Len() > 0 {
		t.Errorf("the default logger got %q", &global)
	}
}
