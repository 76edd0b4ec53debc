package router_test

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/router"
)

// startRepeated starts a command that three copies follow in its pipeline.
func (w *queueWorld) startRepeated(command string) *redisCall {
	c := w.start(bob, command)
	c.Repeats = 3
	return c
}

func TestRepeatedPops(t *testing.T) {
	for name, test := range map[string]struct {
		script      func(w *queueWorld) *redisCall
		first, left string
		repeated    int
	}{
		"all copies find elements": {func(w *queueWorld) *redisCall {
			w.do(eve, "rpush b 1 2 3 4 5", ":5")
			return w.startRepeated("blpop b 0")
		}, "b 1", "5", 3},
		"the queue runs empty": {func(w *queueWorld) *redisCall {
			w.do(eve, "rpush b 1 2", ":2")
			return w.startRepeated("blpop b 0")
		}, "b 1", "", 1},
		"a command that has waited leaves the next waiter its element": {func(w *queueWorld) *redisCall {
			c := w.startRepeated("blpop b 0")
			w.expect(moment, c, "parked")
			next := w.do(ann, "blpop b 0", "parked")
			w.do(eve, "rpush b 1 2 3", ":3")
			w.expect(moment, next, "b 2")
			return c
		}, "b 1", "3", 0},
		"several keys": {func(w *queueWorld) *redisCall {
			w.do(eve, "rpush b 1 2", ":2")
			return w.startRepeated("blpop b c 0")
		}, "b 1", "2", 0},
		"the outcome is unknown": {func(w *queueWorld) *redisCall {
			w.do(eve, "rpush b 1 2 3 4 5", ":5")
			defer w.cut(1, bob)()
			c := w.startRepeated("blpop b 0")
			w.Run(moment)
			w.tell(bob, router.Cancel{Call: &c.Call})
			return c
		}, "Unknown", "5", 3},
	} {
		t.Run(name, func(t *testing.T) {
			w := newQueueWorld(t, 1, true)
			w.do(bob, "llen b", ":0") // finds the leader
			c := test.script(w)
			w.expect(moment, c, test.first)
			if c.Repeated != test.repeated || (c.Err == nil && len(c.Results) != 1+c.Repeated) {
				t.Errorf("%d copies ran with %d results, want %d copies", c.Repeated, len(c.Results), test.repeated)
			}
			w.do(eve, "lrange b 0 -1", test.left)
			w.expectEmptyClients()
		})
	}
}
