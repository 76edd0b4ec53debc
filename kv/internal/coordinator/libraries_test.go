package coordinator_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
)

const libraryBytes = 20_000

// runOp runs one operation, and returns its reply.
func (w *world) runOp(op store.Op, partition int) string {
	w.t.Helper()
	done := false
	call := &router.Call{Ops: []store.Op{op}, Partition: partition, Done: func(*router.Call) { done = true }}
	w.Send(client, router.Submit{Calls: []*router.Call{call}})
	w.RunUntil(func() bool { return done }, time.Minute)
	if !done || call.Err != nil {
		w.t.Fatalf("%v: %v", op, call.Err)
	}
	w.Run(time.Second) // for the releases
	return strings.TrimSpace(string(call.Results[0].Value))
}

func (w *world) loadVersion(version int) {
	w.t.Helper()
	text := fmt.Appendf(nil, `#!lua name=lib
		redis.register_function('f', function(keys) for _, key in ipairs(keys) do redis.call('incr', key) end return %d end) --%s`,
		version, strings.Repeat("-", libraryBytes))
	change := functions.Change{Action: functions.Load, Policy: functions.Replace, Argument: text}
	if got := w.runOp(store.ChangeLibrariesOp(change), router.Everywhere); !strings.HasSuffix(got, "lib") {
		w.t.Fatalf("the load has failed: %s", got)
	}
}

// expectVersion calls the function once for each list of keys, which have one letter each.
func (w *world) expectVersion(version int, lists ...string) {
	w.t.Helper()
	for _, list := range lists {
		keys := slices.Collect(slices.Chunk([]byte(list), 1))
		if got := w.runOp(store.FunctionOp([]byte("f"), keys, len(keys), false), 0); got != fmt.Sprint(":", version) {
			w.t.Fatalf("with the keys %q, the function has returned %s instead of %d", list, got, version)
		}
	}
}

// countLongMessages returns the number of messages that may hold the library, from now on.
func (w *world) countLongMessages() *int {
	count := new(int)
	w.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if encoded, _ := (node.Codec{}).Append(nil, e.Message); len(encoded) > libraryBytes/8 {
			*count++
		}
	})
	return count
}

func TestCallsDoNotSendTheLibrary(t *testing.T) {
	w := newWorld(t)
	w.loadVersion(1)
	w.loadVersion(2)
	long := w.countLongMessages()
	w.expectVersion(2, "", "a", "b", "c", "d", "ab", "acd")
	if *long > 0 {
		t.Errorf("%d messages were long", *long)
	}
	w.loadVersion(3)
	if *long == 0 {
		t.Error("a load has sent no long message")
	}
}

// A change needs every partition, so a reload that succeeds without partition 3 has not locked it.
func TestAnIdenticalReloadNeedsOnlyPartitionZero(t *testing.T) {
	w := newWorld(t)
	w.loadVersion(1)
	for n := actors.NodeID(4); n <= 6; n++ {
		w.Crash(n)
	}
	w.Run(3 * time.Second)
	w.loadVersion(1)
	w.expectVersion(1, "bc")
}

func (w *world) requestResize(from, to int) {
	m := &w.clusterMap
	m.Epoch++
	m.Resize = ring.Resize{Partitions: to, Epoch: m.Epoch, From: from}
	for n := range actors.NodeID(3) {
		w.Send(actors.Ref{Node: n + 1, Name: wire.CoordinatorName}, wire.ClusterMap{Map: *m})
	}
}

// resize waits until the partition count has changed.
func (w *world) resize(from, to int) {
	w.t.Helper()
	var layout ring.Layout
	w.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if status, is := e.Message.(wire.CoordinatorStatus); is && status.Layout.Number > layout.Number {
			layout = status.Layout
		}
	})
	w.requestResize(from, to)
	for began := w.Now(); layout.Epoch != w.clusterMap.Epoch || layout.Changing(); w.Run(time.Second) {
		if w.Now()-began > time.Minute {
			w.t.Fatalf("the change has reached %v", layout)
		}
		for n := range actors.NodeID(3) {
			w.Send(actors.Ref{Node: n + 1, Name: wire.Name}, wire.StatusRequest{})
		}
	}
}

// At this scale, a round holds only one copy of the library.
func TestReusedPartitionsGetTheLibraries(t *testing.T) {
	w := newScaledWorld(t, 60)
	w.loadVersion(1)
	w.resize(4, 1)
	w.loadVersion(2)
	w.resize(1, 4)
	w.expectVersion(2, "a", "b", "c", "d", "abcd")
}

// reverseDuringLibraryCopy returns to one partition, when partition 1 has the library and no key has moved.
func (w *world) reverseDuringLibraryCopy(beforeReversal func()) {
	w.t.Helper()
	w.resize(4, 1)
	w.loadVersion(1)
	copies := 0
	w.Observe(sim.KindsOf(sim.Marked), func(e *sim.Event) {
		if e.Text == "coordinator/libraries-copied-ahead" {
			copies++
		}
	})
	w.requestResize(1, 4)
	if !w.RunUntil(func() bool { return copies == 2 }, time.Minute) {
		w.t.Fatal("the library was not copied ahead of the keys")
	}
	beforeReversal()
	w.resize(4, 1)
}

func TestEarlyReversalFreesTheCopiesOfLibraries(t *testing.T) {
	w := newScaledWorld(t, 60)
	memory := map[int]uint64{}
	w.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if status, is := e.Message.(wire.NodeStatus); is {
			for _, replica := range status.Replicas {
				memory[wire.Partition(replica.Group)] = replica.Summary.MemoryBytes
			}
		}
	})
	w.reverseDuringLibraryCopy(func() {})
	if memory[0] < libraryBytes || memory[1]+memory[2]+memory[3] > 0 {
		t.Errorf("the groups use %v bytes, but only partition 0 should hold the library", memory)
	}
	w.resize(1, 4)
	w.expectVersion(1, "a", "b", "c", "d", "abcd")
}

func TestEarlyReversalNeedsNoNewPartition(t *testing.T) {
	w := newScaledWorld(t, 60)
	w.reverseDuringLibraryCopy(func() {
		for n := actors.NodeID(4); n <= 6; n++ {
			w.Crash(n)
		}
	})
	w.expectVersion(1, "abcd")
}
