package simtest

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

func TestWaitingForAProcessorIsNoObstacle(t *testing.T) {
	for _, test := range []struct {
		name, state string
		cpuTime     time.Duration
		looks       int // after which the run ends
	}{
		{"loop on an idle machine", "runnable", pause, 20},
		{"loop beside other threads", "runnable", 8 * pause, 20},
		{"busy machine", "runnable", pause / 50, 1000},
		{"collection on a busy machine", "wait for GC cycle", pause / 50, 1000},
		{"deadlock", "sync.Mutex.Lock", 0, 2},
		{"real connection", "IO wait", 0, 8},
		{"system call", "syscall", 0, 20},
		{"other wait", "semacquire", 0, 20},
	} {
		g := &goroutine{state: test.state}
		sights := slices.Repeat([]sight{{inside: []*goroutine{g}, computes: g.computes(), cpuTime: test.cpuTime}}, test.looks)
		if hopeless(sights[1:]) || !hopeless(sights) {
			t.Errorf("%s: the run does not end after exactly %d inspections", test.name, test.looks)
		}
	}
}

func TestInspectionsSeeComputingGoroutines(t *testing.T) {
	var done atomic.Bool
	defer done.Store(true)
	go func() {
		for !done.Load() {
		}
	}()
	if !new(watchdog).look().computes {
		t.Error("the inspection has missed a goroutine in a loop")
	}
}
