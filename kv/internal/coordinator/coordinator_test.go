package coordinator_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim"
)

func TestCommandsAcrossPartitions(t *testing.T) {
	w := newWorld(t)
	for _, step := range [][2]string{
		{"MSET a 1 b 2 c 3", "[OK]"},
		{"MGET a b c d", "[1 2 3 nil]"},
		{"MSETNX d 4 a 0", "[0]"},
		{"RENAME a d", "[OK]"},
		{"DEL a b c d", "[3]"},
		{"RPUSH a x y z", "[3]"},
		{"LMOVE a b LEFT RIGHT", "[x]"},
		{"BLPOP c d b 1", "[b x]"},
		{"BLMOVE c a LEFT LEFT 0.1", "[nil]"},
		{"SET c text", "[OK]"},
		{"LMOVE a c LEFT RIGHT", "[-WRONGTYPE Operation against a key holding the wrong kind of value]"},
		{"lua redis.call('set', 'd', redis.call('lpop', 'a')) return redis.call('mget', 'c', 'd')", "[text y]"},
		{"lua return redis.call('keys', '*')", "[a c d]"},
		{"lua local r = redis.call('scan', 0, 'count', 2) return {r[2], redis.call('scan', r[1])}", "[c d 0 a]"},
		{"lua redis.call('set', 'b', redis.call('xadd', '{a}s', '*', 'f', 1)) return redis.call('dbsize')", "[5]"},
		{"lua return redis.call('xrange', '{a}s', '-', '+')[1][1] == redis.call('get', 'b')", "[1]"},
		{"lua redis.call('del', 'a', 'c') string.rep('x', 1e9)", "[-ERR script "},
		{"lua redis.call('del', 'd') redis.call('lpush', 'c', 1) redis.call('del', 'a')", "[-WRONGTYPE"},
		{"EXISTS a c d", "[2]"},
	} {
		c := w.start(step[0])[0]
		w.RunUntil(func() bool { return c.reply != "" }, time.Minute)
		if !strings.HasPrefix(c.reply, step[1]) {
			t.Fatalf("%s: %s, want %s", step[0], c.reply, step[1])
		}
	}
}

func TestPipelineIsOneRound(t *testing.T) {
	w, decisions := newWorld(t), 0
	w.onCommand(func(c store.Command) {
		if c.Ops[0].Kind == store.Decide {
			decisions++
		}
	})
	w.expect(w.start("SET a 1", "INCR b", "GET a", "RPUSH c x", "RPOPLPUSH c d", "LLEN d"), "[OK][1][1][1][x][1]")
	w.expect(w.start("GET a", "GET b", "LRANGE d 0 -1", "MGET a b"), "[1][1][x][1 1]")
	if decisions != 1 {
		t.Fatalf("%d decisions, want one for the writes and none for the reads", decisions)
	}
}

func TestWaitersMoveElementsAcrossPartitions(t *testing.T) {
	w := newWorld(t)
	move, pop, read := w.start("BLMOVE a b LEFT LEFT 0"), w.start("BLPOP c b 0"), w.start("XREAD BLOCK 0 STREAMS {a}s {c}s $ $")
	w.Run(time.Second)
	w.within(100*time.Millisecond, "RPUSH a x", "[1]")
	w.expect(append(move, pop...), "[x][b x]")
	w.do("XADD {c}s 1-1 f v", "[1-1]")
	w.expect(read, "[{c}s 1-1 f v]")
}

func TestLongValuesCrossPartitions(t *testing.T) {
	if testing.Short() {
		t.Skip("it sends long values through a simulated cluster")
	}
	w, long := newWorld(t), strings.Repeat("x", 5<<20)
	w.do("MSET a "+long+" b y", "[OK]")
	w.do("RENAME a c", "[OK]")
	w.do("lua return {redis.call('get', 'b'), redis.call('get', 'c')}", "[y "+long+"]")
}

func TestCallThatExceedsTheDisksDoesNotStopOthers(t *testing.T) {
	for _, script := range []string{
		"redis.call('del', 'a') redis.call('srem', '{b}s', string.rep('x', 1e6))",
		"redis.call('del', 'a') redis.call('srem', '{b}s', string.rep('x', 6e6))",
		"redis.call('del', 'a', 'b') return string.rep('x', 6e6)",
	} {
		w := newWorld(t)
		for _, d := range w.disks {
			d.Resize(200 << 10)
		}
		w.Run(time.Second)
		w.do("MSET a 1 b 2", "[OK]")
		long := w.start("lua " + script)
		w.within(time.Second, "MSET {a}x 1 {b}x 2", "[OK]")
		w.expect(long, "[Overloaded]")
		w.do("MGET a b", "[1 2]")
	}
}

// onCommand calls f with each command that is sent to a replica.
func (w *world) onCommand(f func(store.Command)) {
	w.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if q, is := e.Message.(message.Request); is && !q.Read && strings.HasPrefix(e.To.Name, "peer") {
			if c, err := store.DecodeCommand(q.Body); err == nil && len(c.Ops) > 0 {
				f(c)
			}
		}
	})
}

// crashAt crashes nodes when the coordinator next sends a command that f accepts.
func (w *world) crashAt(f func(store.Command) bool, nodes ...actors.NodeID) {
	crashed := false
	w.onCommand(func(c store.Command) {
		if !crashed && f(c) {
			crashed = true
			w.After(0, func() {
				for _, id := range nodes {
					w.Crash(id)
				}
			})
		}
	})
}

func isStep(c store.Command) bool    { return c.Ops[0].Kind == store.Step && len(c.Ops) > 1 }
func isDecide(c store.Command) bool  { return c.Ops[0].Kind == store.Decide }
func isRelease(c store.Command) bool { return c.Ops[0].Kind == store.Step && len(c.Ops) == 1 }

func TestCallRunsOnceWhenItsCoordinatorCrashes(t *testing.T) {
	for i, moment := range []func(store.Command) bool{isStep, isDecide, isRelease} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			w := newWorld(t)
			w.crashAt(moment, 1)
			w.within(3*time.Second, "lua return {redis.call('incr', 'a'), redis.call('incr', 'c')}", "[1 1]")
			w.within(3*time.Second, "MGET a c", "[1 1]")
		})
	}
}

func TestPartitionWithoutMajorityStopsOnlyItsOwnWork(t *testing.T) {
	w := newWorld(t)
	w.crashAt(isStep, 4, 5)
	lost := w.start("MSET a 1 c 1")
	w.Run(10 * time.Millisecond)
	w.within(time.Second, "SET c 2", "[OK]")
	w.within(20*time.Millisecond, "MSET c 3 d 3", "[OK]")
	w.expect(lost, "[Unavailable]")
	w.Restart(4)
	w.Run(5 * time.Second)
	w.do("MGET a c", "[nil 3]")
}

func TestPipelinesContinueWithoutACoordinator(t *testing.T) {
	w := newWorld(t)
	w.crashAt(isDecide, 1, 2)
	w.do("MSET {a}locked 1 c 1", "[Unknown]")
	w.do("GET {a}locked", "[Unavailable]")
	w.expect(w.start("SET a 1", "INCR a", "GET a"), "[OK][2][2]")
	w.Restart(1)
	w.Run(5 * time.Second)
	c := w.start("EXISTS {a}locked c")[0]
	w.Run(time.Second)
	if c.reply != "[0]" && c.reply != "[2]" {
		t.Fatalf("%s of two keys exist", c.reply)
	}
}
