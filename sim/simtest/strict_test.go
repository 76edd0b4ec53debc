//go:build simtest_strict && !race

package simtest_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/simtest"
)

var garbage []byte

// TestSelectIsTheSameAgain does things between its choices for which the runtime would draw random numbers.
func TestSelectIsTheSameAgain(t *testing.T) {
	t.Setenv("SIMTEST_EXACT", "1")
	choose := func(between func()) (chosen string) {
		simtest.Run(t, simtest.Config{}, func(t *testing.T, c *simtest.Cluster) {
			c.Nodes() // the driver seeds the runtime when it answers
			ready := make(chan struct{})
			close(ready)
			for range 200 {
				between()
				select {
				case <-ready:
					chosen += "a"
				case <-ready:
					chosen += "b"
				}
			}
		})
		return chosen
	}
	want := choose(func() {})
	for name, between := range map[string]func(){
		"allocations":    func() { garbage = make([]byte, 64<<10) },
		"stack traces":   func() { garbage = debug.Stack() },
		"wrapped errors": func() { _ = fmt.Errorf("wrapped: %w", io.EOF) },
	} {
		if got := choose(between); got != want {
			t.Errorf("%s changed the choices from\n%s to\n%s", name, want, got)
		}
	}
}

// TestChanceIsTheSameAgain draws random numbers in a program that blocks threads, so that its goroutines move between
// threads.
func TestChanceIsTheSameAgain(t *testing.T) {
	var drawn [2][]uint64
	for i := range drawn {
		simtest.Run(t, simtest.Config{}, func(t *testing.T, c *simtest.Cluster) {
			rdb := dial(c)
			defer rdb.Close()
			for range 20 {
				go func() { // another thread takes over the processor for this goroutine
					for n := 0; n < 5e7; n++ {
					}
				}()
				pause := syscall.NsecToTimespec(1e6)
				syscall.Nanosleep(&pause, nil)
				rdb.Ping(t.Context())
				drawn[i] = append(drawn[i], rand.Uint64())
			}
		})
	}
	if !slices.Equal(drawn[0], drawn[1]) {
		t.Errorf("two runs of a seed drew\n%x\n%x", drawn[0], drawn[1])
	}
}

// TestCollectionsKeepTheRunTheSame runs long enough for the driver to collect garbage, while goroutines that only timers
// wake draw random numbers.
func TestCollectionsKeepTheRunTheSame(t *testing.T) {
	t.Setenv("SIMTEST_EXACT", "1")
	var drawn [2][]uint64
	for i := range drawn {
		simtest.Run(t, simtest.Config{}, func(t *testing.T, c *simtest.Cluster) {
			c.Nodes() // the driver seeds the runtime when it answers
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			var running sync.WaitGroup
			for g := range 3 {
				running.Go(func() {
					time.Sleep(time.Duration(g) * time.Millisecond)
					for range 300 {
						time.Sleep(time.Second)
						drawn[i] = append(drawn[i], rand.Uint64())
					}
				})
			}
			running.Wait()
			runtime.ReadMemStats(&after)
			if after.NumForcedGC == before.NumForcedGC {
				t.Error("the driver collected no garbage")
			}
		})
	}
	if !slices.Equal(drawn[0], drawn[1]) {
		t.Error("two runs of a seed drew different numbers")
	}
}
