package router

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A bell notes when it rang.
type bell struct {
	timer
	due  time.Duration
	rang bool
}

func (b *bell) expire(actors.Context) { b.rang = true }

func TestTimerWheelAccuracy(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	var w timerWheel
	var bells []*bell
	now := time.Duration(0)
	for range 5000 {
		for range rng.IntN(4) {
			b := &bell{due: now + time.Duration(rng.Int64N(int64(3*wheelTicks*tick)))}
			w.set(&b.timer, b, b.due)
			bells = append(bells, b)
		}
		if next, some := w.next(); some && rng.IntN(2) == 0 {
			now = max(now, next)
		} else {
			now += time.Duration(rng.Int64N(int64(4 * tick)))
		}
		w.advance(nil, now)
		kept := bells[:0]
		for _, b := range bells {
			if b.rang != (int64(now/tick) > int64(b.due/tick)) {
				t.Fatalf("due at %v, now %v: rang is %v", b.due, now, b.rang)
			}
			if !b.rang {
				kept = append(kept, b)
			}
		}
		bells = kept
	}
}

func TestTimerWheelNext(t *testing.T) {
	rng := rand.New(rand.NewPCG(7, 8))
	for range 5000 {
		w := timerWheel{at: rng.Int64N(5000)}
		start := time.Duration(w.at) * tick
		b := &bell{due: start + time.Duration(rng.Int64N(int64(wheelTicks*tick)))}
		w.set(&b.timer, b, b.due)
		next, some := w.next()
		if !some || next < b.due || next > b.due+tick {
			t.Fatalf("due at %v, next is %v, %v", b.due, next, some)
		}
	}
}

func TestRemovedTimer(t *testing.T) {
	var w timerWheel
	stays, leaves := &bell{}, &bell{}
	w.set(&stays.timer, stays, tick)
	w.set(&leaves.timer, leaves, tick)
	leaves.remove()
	w.advance(nil, 10*tick)
	if leaves.rang || !stays.rang {
		t.Errorf("stays: %v, leaves: %v", stays.rang, leaves.rang)
	}
	if _, some := w.next(); some {
		t.Error("an empty wheel has a next alarm")
	}
}

func TestResetTimer(t *testing.T) {
	var w timerWheel
	b := &bell{}
	w.set(&b.timer, b, tick)
	w.set(&b.timer, b, 100*tick)
	w.advance(nil, 50*tick)
	if b.rang {
		t.Error("it rang at its old time")
	}
	w.advance(nil, 101*tick)
	if !b.rang {
		t.Error("it did not ring at its new time")
	}
}
