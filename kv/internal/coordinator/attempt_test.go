package coordinator_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/network"
)

// A cost is the total number of tries in some rounds, and the highest number of attempts in one of them.
type cost struct{ tries, attempts int }

// measure returns the cost of the rounds from now on.
func (w *world) measure() *cost {
	var total cost
	w.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		q, _ := e.Message.(message.Request)
		c, err := store.DecodeCommand(q.Body)
		if err != nil || len(c.Ops) < 2 {
			return
		}
		h, _ := c.Ops[0].StepHeader()
		switch c.Ops[0].Kind {
		case store.Try:
			total.tries++
		case store.Step:
			total.attempts = max(total.attempts, int(h.ID.Attempt))
		}
	})
	return &total
}

// transact runs operations as a transaction, and returns their results.
func (w *world) transact(ops []store.Op) []store.Result {
	w.t.Helper()
	done := false
	c := &router.Call{Ops: append([]store.Op{{Kind: store.Begin, Key: []byte("a")}}, ops...), Done: func(*router.Call) { done = true }}
	w.Send(client, router.Submit{Calls: []*router.Call{c}})
	w.RunUntil(func() bool { return done }, time.Minute)
	if c.Err != nil || c.Results[0].Code != store.OK {
		w.t.Fatalf("%v, %.300v", c.Err, fmt.Sprint(c.Results))
	}
	return c.Results[1:]
}

func TestTransactionContinuesAfterManyErrors(t *testing.T) {
	const failures = 100
	for _, failing := range []string{"LMOVE c a LEFT LEFT", "SMOVE d a x", "XREADGROUP GROUP g me STREAMS {c}s {a}s > >"} {
		w := newWorld(t)
		w.expect(w.start("SET a text", "RPUSH c x", "SADD d x", "XGROUP CREATE {c}s g 0 MKSTREAM"), "[OK][1][1][OK]")
		cost := w.measure()
		results := w.transact(append(w.parse("SET b marker").Ops, slices.Repeat(w.parse(failing).Ops, failures)...))
		if i := slices.IndexFunc(results[1:], func(r store.Result) bool { return r.Code != store.Failed }); i >= 0 || cost.attempts > 2 {
			t.Errorf("%s: command %d has not failed, or %d attempts are too many", failing, i, cost.attempts)
		}
		w.expect(w.start("GET b", "LLEN c", "SCARD d"), "[marker][1][1]")
	}
}

func TestScriptContinuesAfterManyErrors(t *testing.T) {
	for _, test := range []struct {
		name         string
		calls, every int
		most         cost
	}{
		{"in a row", 100, 1, cost{tries: 200, attempts: 2}},
		{"far apart", 1500, 50, cost{tries: 1500, attempts: 5}},
		{"few among many calls", 3000, 1000, cost{tries: 400, attempts: 4}},
	} {
		w := newWorld(t)
		w.do("SET a text", "[OK]")
		cost := w.measure()
		w.do(fmt.Sprintf(`lua local caught = 0
			for i = 1, %d do
			  local ok = pcall(function() redis.call('incr', i %% %d == 0 and 'a' or '{a}n') end)
			  if not ok then caught = caught + 1 redis.call('set', '{a}caught', caught) end
			end
			return {caught, redis.call('incr', 'b')}`, test.calls, test.every), fmt.Sprintf("[%d 1]", test.calls/test.every))
		if cost.tries > test.most.tries || cost.attempts > test.most.attempts {
			t.Errorf("%s: errors took %+v", test.name, *cost)
		}
	}
}

func TestTriesFollowSwappedDatabases(t *testing.T) {
	w := newWorld(t)
	w.do("lua redis.call('select', 1) for i = 1, 30 do redis.call('rpush', '{c}' .. i, i) end return 1", "[1]")
	ops := []store.Op{{Kind: store.Swap, OtherDB: 1}}
	for i := range 30 {
		ops = append(ops, w.parse(fmt.Sprintf("LMOVE {c}%d a LEFT LEFT", i+1)).Ops...)
	}
	cost := w.measure()
	w.transact(ops)
	if cost.attempts > 1 {
		t.Errorf("%d attempts", cost.attempts)
	}
	w.do("LLEN a", "[30]")
}

// slowWorld has links of 15 ms to the nodes of partition 3, of which the coordinator has no replica.
func slowWorld(t *testing.T) *world {
	w := newWorld(t)
	for near := range actors.NodeID(3) {
		for far := range actors.NodeID(3) {
			w.net.Add("slow", network.Slow{A: 1 + near, B: 4 + far, Wait: 15 * time.Millisecond})
		}
	}
	return w
}

const slowScript = "lua for i = 1, 13 do local _ = redis.call('get', '{a}' .. i) end redis.call('incr', 'b') return 1"

// slowCall is an upper bound on the time that slowScript takes without other calls.
const slowCall = 500 * time.Millisecond

func TestSlowCallsAreAnsweredAndLetOthersPass(t *testing.T) {
	const calls = 30
	blind, asking := [2]string{"MSET {a}x 1 d 2", "[OK]"}, [2]string{"MSETNX {a}y 1 {d}y 2", "[1]"}
	for _, test := range []struct {
		texts      int // the number of different texts among the slow scripts
		limit      time.Duration
		bystanders [][2]string
	}{
		{1, 3 * slowCall / 2, [][2]string{blind, asking}},
		{3, 3 * slowCall, [][2]string{blind, asking}},
		{calls, 8 * slowCall, [][2]string{blind, asking}},
	} {
		w := slowWorld(t)
		var load []*command
		for i := range calls {
			load = append(load, w.start(fmt.Sprint(slowScript, " -- ", i%test.texts))...)
		}
		w.Run(2 * time.Second)
		for _, bystander := range test.bystanders {
			w.within(test.limit, bystander[0], bystander[1])
		}
		w.expect(load, strings.Repeat("[1]", calls))
		w.do("GET b", fmt.Sprintf("[%d]", calls))
	}
}

func TestCallsThatOutlastTheTimeoutAreAnswered(t *testing.T) {
	w := slowWorld(t)
	long := w.start(strings.Replace(slowScript, "13", "250", 1))
	pipeline := w.start(slices.Repeat([]string{slowScript}, 20)...)
	w.Run(time.Second)
	w.do("MSET a 1 c 2", "[OK]")
	w.expect(append(long, pipeline...), strings.Repeat("[1]", 21))
}

func TestScriptPassesManyScriptsThatAreKnownToBeSlow(t *testing.T) {
	const texts, quickScript = 8, "lua return redis.call('exists', '{a}x', '{d}x')"
	w := slowWorld(t)
	w.do(quickScript, "[0]")
	for i := range texts {
		w.do(fmt.Sprint(slowScript, " -- ", i), "[1]")
	}
	for i := range 4 * texts {
		w.start(fmt.Sprint(slowScript, " -- ", i%texts))
	}
	w.Run(time.Second)
	w.within(4*slowCall, quickScript, "[0]")
}

func TestWriteThatTimesOutAtALockHasNoEffect(t *testing.T) {
	w := slowWorld(t)
	w.do("SET c text", "[OK]")
	// The error refutes a guess, so the reads run in the second attempt, which holds the lock.
	long := w.start("lua if not pcall(function() redis.call('incr', 'c') end) then " + strings.Replace(slowScript[4:], "13", "250", 1) + " end")
	w.Run(time.Second)
	w.do("SET c other", "[Unavailable]")
	w.expect(long, "[1]")
	w.do("GET c", "[text]")
}

// A script follows a chain of keys. Another client extends the chain just before each step, which costs an attempt.
func TestAttemptsAreLimitedByTheirWork(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs a round up to its work limit")
	}
	for links, want := range map[int]string{40: "[41]", 2000: "[-ERR the command was not complete after"} {
		w, added := slowWorld(t), 0
		w.onCommand(func(c store.Command) {
			if isStep(c) && c.Ops[1].Kind == store.Exists && added < links {
				added++
				w.After(0, func() { w.start(fmt.Sprintf("SET {a}%d x", added)) })
			}
		})
		c := w.start("lua local n = redis.call('incr', 'b') while redis.call('exists', '{a}' .. n) == 1 do n = n + 1 end return n")[0]
		w.RunUntil(func() bool { return c.reply != "" }, time.Hour)
		if !strings.HasPrefix(c.reply, want) {
			t.Errorf("%d links: %s", links, c.reply)
		}
	}
}
