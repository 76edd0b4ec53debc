package router_test

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/disk"
	"github.com/understudy-kv/understudy/sim/network"
)

// A queueWorld is three simulated nodes and three clients. Node 1 leads the partition of the keys b, c
// and f, node 2 that of a and d.
type queueWorld struct {
	*sim.World
	t    *testing.T
	net  *network.Network
	sent map[string]int // requests by their WaitStep, and "raft"
}

const (
	ann = clients + 1 + iota
	bob
	eve
)

// moment is enough for a few round trips, and too short for any timer.
const moment = 40 * time.Millisecond

var servers = []actors.NodeID{1, 2, 3}

func newQueueWorld(t *testing.T, seed sim.Seed, once bool) *queueWorld {
	w := &queueWorld{t: t, sent: map[string]int{}}
	w.net = network.New(func(purpose string, keys ...uint64) network.Stream { return seed.Stream(purpose, keys...) })
	w.net.Add("delay", network.Delay{Floor: time.Millisecond})
	w.World = sim.New(sim.Config{Seed: seed, Network: w.net, Codec: node.Codec{},
		NewDisk: func(n actors.NodeID, after func(time.Duration, func())) sim.Disk {
			chance := seed.Stream("disk", uint64(n))
			return disk.New(disk.Config{After: after, LatencyStream: chance, CrashStream: chance, Sync: disk.Latency{Floor: time.Millisecond}})
		}})
	config := node.Default(ring.Map{
		Cluster: 1, Epoch: 1, Level: store.Level,
		Members: []ring.Member{{ID: 1}, {ID: 2}, {ID: 3}}, Owners: [][]ring.NodeID{{1, 2, 3}, {2, 3, 1}},
	})
	config.Machine = func(raft.GroupID) peer.StateMachine {
		m := node.NewMachine(time.Duration(store.SessionTTL))
		m.Apply(raft.Entry{Kind: raft.Command, Stamp: 1, Data: store.RaiseCommand(store.Level)})
		return m
	}
	for _, id := range servers {
		w.AddNode(id, func(spawn func(string, actors.Actor) actors.Ref) { spawn(wire.Name, node.New(config)) })
	}
	w.Run(2 * time.Second)
	for id := ann; id <= eve; id++ {
		w.AddNode(id, func(spawn func(string, actors.Actor) actors.Ref) {
			spawn("client", router.NewActor(router.ActorConfig{Contacts: servers, Once: once, Limit: 512, LimitBytes: 2 << 20, Timeout: time.Minute}))
		})
	}
	w.Run(moment)
	w.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if q, is := e.Message.(message.Request); is && q.Wait != nil {
			w.sent[q.Wait.Step.String()]++
		} else if _, is := e.Message.(raft.Message); is {
			w.sent["raft"]++
		}
	})
	return w
}

func (w *queueWorld) tell(to actors.NodeID, m actors.Message) {
	w.Send(actors.Ref{Node: to, Name: "client"}, m)
}

// A redisCall is a command and how it is: "sent", "parked", "nil", a code, or the words of its reply.
type redisCall struct {
	router.Call
	state string
	then  func()
}

var replyLengths = regexp.MustCompile(`[*$]\d+\r\n`)

func (w *queueWorld) start(from actors.NodeID, command string) *redisCall {
	c := &redisCall{state: "sent", then: func() {}}
	c.Ops, c.Block = []store.Op{store.DoOp(bytes.Fields([]byte(command)))}, true
	c.Parked = func() { c.state = "parked" }
	c.Done = func(*router.Call) {
		switch {
		case c.Err != nil:
			c.state = c.Err.(*router.Error).Code.String()
		case c.Results[0].Code == store.Absent:
			c.state = "nil"
		default:
			c.state = strings.Join(strings.Fields(replyLengths.ReplaceAllString(string(c.Results[0].Value), "")), " ")
		}
		w.After(0, c.then)
	}
	w.tell(from, router.Submit{Calls: []*router.Call{&c.Call}})
	return c
}

// do runs a command until it is parked or done, and no longer.
func (w *queueWorld) do(from actors.NodeID, command, want string) *redisCall {
	w.t.Helper()
	c := w.start(from, command)
	w.RunUntil(func() bool { return c.state != "sent" }, 10*time.Second)
	w.expect(0, c, want)
	return c
}

func (w *queueWorld) expect(after time.Duration, c *redisCall, want string) {
	w.t.Helper()
	w.Run(after)
	if c.state != want {
		w.t.Fatalf("%v: %q, want %q", &c.Call, c.state, want)
	}
}

func (w *queueWorld) cut(from, to actors.NodeID) (lift func()) {
	return w.net.Add("cut", network.Cut{From: []actors.NodeID{from}, To: []actors.NodeID{to}})
}

// expectEmptyClients demands that the clients hold nothing any more.
func (w *queueWorld) expectEmptyClients() {
	w.Run(2 * time.Second)
	for id := ann; id <= eve; id++ {
		w.tell(id, router.Audit{Done: func(h router.Holdings) {
			h.Room = 0
			if h != (router.Holdings{}) {
				w.t.Errorf("%v holds %+v", id, h)
			}
		}})
	}
	w.Run(moment)
}

const wrongType = "-WRONGTYPE Operation against a key holding the wrong kind of value"

var waitingScripts = map[string]func(w *queueWorld){
	"first come first served, however far": func(w *queueWorld) {
		w.net.Add("far", network.Only{From: []actors.NodeID{ann}, To: servers, Rule: network.Delay{Floor: moment}})
		first, second := w.do(ann, "blpop b 0", "parked"), w.do(bob, "blpop c b b 0", "parked")
		w.start(eve, "rpush b x y")
		w.Run(moment / 2)
		newcomer := w.do(eve, "blpop b 1", "parked")
		w.expect(moment, first, "b x")
		w.expect(0, second, "b y")
		w.expect(time.Second, newcomer, "nil")
	},
	"a push is answered after the moves that it begins": func(w *queueWorld) {
		w.do(ann, "brpoplpush b c 0", "parked")
		w.do(bob, "blmove c f left right 0", "parked")
		began := w.Now()
		w.do(eve, "rpush b x", ":1")
		w.do(eve, "lrange f 0 -1", "x")
		if w.Now()-began > moment {
			w.t.Errorf("it took %v", w.Now()-began)
		}
	},
	"a waiter that finds nothing keeps its place": func(w *queueWorld) {
		greedy, next := w.do(ann, "blmpop 0 1 b left count 9", "parked"), w.do(bob, "blpop b 0", "parked")
		last := w.do(ann, "blpop b 1", "parked")
		w.do(eve, "rpush b x y", ":2")
		w.do(eve, "rpush b z", ":1")
		w.expect(0, greedy, "b x y")
		w.expect(0, next, "b z")
		w.expect(time.Second, last, "nil")
	},
	"types": func(w *queueWorld) {
		list, sorted := w.do(ann, "blpop b 1", "parked"), w.do(ann, "bzpopmin b 0", "parked")
		w.do(eve, "zadd b 1 x 2 y", ":2")
		w.expect(0, sorted, "b x 1")
		w.do(bob, "blpop c b 0", wrongType)
		w.do(eve, "setbit f 0 1", ":0")
		w.do(bob, "blpop f 0", wrongType)
		w.expect(time.Second, list, "nil")
	},
	"bad arguments": func(w *queueWorld) {
		w.do(ann, "blpop b -1", "-ERR timeout is negative")
		w.do(ann, "blpop "+strings.Repeat("b ", 1<<16+1)+"0", "Invalid")
	},
	"several partitions": func(w *queueWorld) {
		c := w.do(ann, "brpop a b 0", "parked")
		w.do(eve, "rpush b x y", ":2")
		w.do(eve, "rpush a z", ":1")
		w.expect(0, c, "b y")
		w.net.Add("far", network.Only{From: []actors.NodeID{ann}, To: []actors.NodeID{2}, Rule: network.Delay{Floor: moment}})
		w.do(ann, "brpop c a b 0.001", "a z")
		w.do(ann, "brpop c a b 0.001", "b x")
		w.do(ann, "brpop c a b 0.001", "nil")
	},
	"a lost Leave pops nothing and delays no other": func(w *queueWorld) {
		gone, next := w.do(ann, "blpop b 0", "parked"), w.do(bob, "blpop b 0", "parked")
		lift := w.cut(ann, 1)
		w.tell(ann, router.Unblock{Call: &gone.Call})
		w.expect(moment, gone, "nil")
		lift()
		w.start(eve, "rpush b x")
		w.expect(moment, next, "b x")
	},
	"no timeout beside an element that an earlier waiter leaves": func(w *queueWorld) {
		gone := w.do(ann, "blpop b 0", "parked")
		lift := w.cut(1, ann)
		w.start(eve, "rpush b x")
		w.Run(moment)
		next := w.start(bob, "blpop b 0.01")
		w.Run(2 * moment)
		w.tell(ann, router.Unblock{Call: &gone.Call})
		w.expect(moment, next, "b x")
		lift()
	},
	"a timeout although the key is never empty": func(w *queueWorld) {
		w.net.Add("far", network.Only{From: []actors.NodeID{ann}, To: servers, Rule: network.Delay{Floor: moment}})
		for range 20 {
			w.do(ann, "blpop b 0", "parked")
		}
		var last *redisCall
		for i := range 20 {
			w.start(eve, "rpush b x")
			w.Run(moment / 2)
			switch i {
			case 1:
				last = w.start(bob, "blpop b 0.01")
			case 10:
				w.expect(0, last, "nil")
			}
		}
	},
	"a lost Ready costs no place": func(w *queueWorld) {
		first := w.do(ann, "blpop b 0", "parked")
		w.do(bob, "blpop b 1", "parked")
		w.After(moment, w.cut(1, ann))
		w.do(eve, "rpush b x", ":1")
		w.expect(0, first, "b x")
	},
	"a pop that has run outlasts the timeout": func(w *queueWorld) {
		c := w.do(ann, "blpop b 0.1", "parked")
		w.start(eve, "rpush b x")
		w.RunUntil(func() bool { return w.sent["Take"] > 0 }, moment)
		w.After(moment, w.cut(1, ann))
		w.expect(2*time.Second, c, "b x")
	},
	"a lost pop is not repeated for a caller who has left": func(w *queueWorld) {
		c := w.do(ann, "blpop b 0", "parked")
		w.After(moment, w.cut(ann, 1))
		w.start(eve, "rpush b x")
		w.Run(moment)
		w.tell(ann, router.Unblock{Call: &c.Call})
		w.expect(2*time.Second, c, "nil")
		w.do(eve, "llen b", ":1")
	},
	"dead waiters hold up a line once": func(w *queueWorld) {
		for range 20 {
			w.do(ann, "blpop b 0", "parked")
		}
		c := w.do(bob, "blpop b 0", "parked")
		w.Crash(ann)
		push := w.start(eve, "rpush b x")
		w.expect(time.Second/2+moment, push, ":1")
		w.expect(3*time.Second, c, "b x")
	},
	"a paused client keeps its turn": func(w *queueWorld) {
		first, second := w.do(ann, "blpop b 0", "parked"), w.do(bob, "blpop b a 0", "parked")
		third := w.do(bob, "blpop b 4", "parked")
		w.Pause(ann)
		w.do(eve, "rpush b x y", ":2")
		w.Run(2 * time.Second)
		w.Resume(ann)
		w.expect(time.Second, first, "b x")
		w.expect(0, second, "b y")
		w.expect(2*time.Second, third, "nil")
	},
	"a slow client keeps its turn": func(w *queueWorld) {
		first, second := w.do(ann, "blpop b 0", "parked"), w.do(bob, "blpop b 9", "parked")
		w.net.Add("far", network.Only{From: []actors.NodeID{ann}, To: servers, Rule: network.Delay{Floor: 1500 * time.Millisecond}})
		w.do(eve, "rpush b x", ":1")
		w.expect(10*time.Second, first, "b x")
		w.expect(0, second, "nil")
	},
	"many keys": func(w *queueWorld) {
		w.do(eve, "rpush b x y z", ":3")
		w.do(ann, "blpop "+strings.Repeat("c ", message.MaxWaitKeys)+"b 0", "b x")
		w.do(ann, "blmpop 0 3 a c b right count 2", "b z y")
		c := w.do(ann, "bzmpop 0 2 b a max", "parked")
		w.do(eve, "zadd a 1 x 2 y", ":2")
		w.expect(0, c, "a y 2")
	},
	"crowds cost few messages and keep their order": func(w *queueWorld) {
		const crowd, queues = 500, " a b c d q0 q1 q2 q3 q4 q5 q6 q7 q8 q9 "
		w.crowd(ann)
		w.crowd(bob)
		var calls []*redisCall
		for i := range 150 {
			calls = append(calls, w.do([]actors.NodeID{ann, bob}[i%2], "blpop a b 0", "parked"))
		}
		for i, c := range calls {
			w.do(eve, fmt.Sprintf("rpush %c %d", "ab"[i/7%2], i), ":1")
			w.expect(0, c, fmt.Sprintf("%c %d", "ab"[i/7%2], i))
		}
		clear(w.sent)
		calls = nil
		for range crowd {
			calls = append(calls, w.start(ann, "brpop"+queues+"1"))
		}
		w.do(eve, "rpush q3"+strings.Repeat(" x", crowd/2), fmt.Sprint(":", crowd/2))
		w.Run(2 * time.Second)
		for i, c := range calls {
			w.expect(0, c, []string{"q3 x", "nil"}[i/(crowd/2)])
		}
		if w.sent["Join"] > 2*crowd {
			w.t.Errorf("sent %v", w.sent)
		}
		w.do(eve, "setbit d 0 1", ":0")
		for range 100 {
			calls[0] = w.start(ann, "brpop a d 1")
		}
		w.expect(time.Second, calls[0], wrongType)
		w.Run(30 * time.Second)
	},
	"a client that was dropped gets its place back": func(w *queueWorld) {
		c := w.do(ann, "blpop b 0", "parked")
		w.do(bob, "blpop b 5", "parked")
		w.Pause(ann)
		w.Run(3 * time.Second)
		w.Resume(ann)
		w.Run(moment)
		w.do(eve, "rpush b x", ":1")
		w.expect(0, c, "b x")
	},
	"leader killed":  func(w *queueWorld) { w.expectPlacesKept(func() { w.Crash(1) }) },
	"leader cut off": func(w *queueWorld) { w.expectPlacesKept(func() { w.net.Add("apart", network.Partition{{1}, {2, 3}}) }) },
	"leader reached through a follower": func(w *queueWorld) {
		w.expectPlacesKept(func() {
			w.net.Add("apart", network.Partition{{1}, {ann}})
			w.Run(time.Second)
		})
	},
	"cancelled and shut": func(w *queueWorld) {
		cancelled, shut := w.do(ann, "blpop b 0", "parked"), w.do(bob, "blpop a b 0", "parked")
		w.tell(ann, router.Cancel{Call: &cancelled.Call})
		w.tell(bob, router.Shut{})
		w.expect(moment, cancelled, "Unavailable")
		w.expect(0, shut, "Unavailable")
	},
	"limits of their own, and no cost while idle": func(w *queueWorld) {
		var calls []*redisCall
		for range 2000 {
			calls = append(calls, w.start(ann, "blpop b 20"))
		}
		w.do(ann, "rpush c x", ":1")
		w.expect(10*time.Second, calls[len(calls)-1], "parked")
		clear(w.sent)
		w.Run(5 * time.Second)
		if len(w.sent) != 1 || w.sent["Renew"] > 25 {
			w.t.Errorf("sent %v", w.sent)
		}
		wide := "blpop " + strings.Repeat(strings.Repeat("c", 250)+"{b} ", message.MaxWaitKeys) + "1"
		for range 64 {
			w.start(ann, wide)
		}
		w.do(ann, wide, "Overloaded")
		w.expect(6*time.Second, calls[0], "nil")
	},
}

// crowd gives a client so many tickets for 30 s that it holds further ones back.
func (w *queueWorld) crowd(from actors.NodeID) {
	w.do(from, "blpop"+strings.Repeat(" {a}idle {b}idle", 1<<8)+" 30", "parked")
}

// expectPlacesKept has a fault strike between three waiters and a newcomer.
func (w *queueWorld) expectPlacesKept(fault func()) {
	calls := []*redisCall{w.do(ann, "blpop b 0", "parked"), w.do(bob, "blpop b 0", "parked"), w.do(ann, "blpop b 0", "parked")}
	w.Run(10 * time.Second)
	fault()
	w.start(eve, "rpush b 0 1 2 3")
	calls = append(calls, w.start(eve, "blpop b 0"))
	w.Run(4 * time.Second)
	for i, c := range calls {
		w.expect(0, c, fmt.Sprint("b ", i))
	}
}

func TestWaiting(t *testing.T) {
	for name, script := range waitingScripts {
		for _, once := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/once=%v", name, once), func(t *testing.T) {
				w := newQueueWorld(t, 1, once)
				script(w)
				w.expectEmptyClients()
			})
		}
	}
}

func TestPresentElementTakesOneRequest(t *testing.T) {
	w := newQueueWorld(t, 1, true)
	w.do(eve, "rpush b x", ":1")
	w.do(ann, "blpop b 0", "b x")
	delete(w.sent, "raft")
	if len(w.sent) != 1 || w.sent["Try"] != 1 {
		t.Errorf("sent %v", w.sent)
	}
}

func TestEachElementOnceUnderFaults(t *testing.T) {
	for seed := range sim.Seed(8) {
		w := newQueueWorld(t, seed, seed%2 == 0)
		w.net.Add("reorder", network.Reorder{Chance: 0.2, Max: 30 * time.Millisecond})
		w.net.Add("loss", network.Loss{Chance: 0.05})
		if seed%2 != 0 {
			w.net.Add("duplicate", network.Duplicate{Chance: 0.1, Late: 500 * time.Millisecond})
		}
		copies := 1
		if seed < 3 {
			w.crowd(ann)
			copies = 20
		}
		var pushed, popped []string
		var consume func(actors.NodeID, string)
		consume = func(from actors.NodeID, command string) {
			c := w.start(from, command)
			c.then = func() {
				consume(from, command)
				if c.state != "nil" {
					popped = append(popped, c.state)
				}
			}
		}
		for _, command := range []string{"blpop b 0", "brpop a b 0.3", "blpop c b 0.05", "blpop d a 0"} {
			for range copies {
				consume(ann, command)
			}
			consume(bob, command)
		}
		for i := range 200 {
			pushed = append(pushed, fmt.Sprintf("%c %d", "abcd"[i%4], i))
			w.start(eve, "rpush "+pushed[i])
			victim := servers[i%3]
			if i%50 == 10 {
				w.Crash(victim)
				w.After(3*time.Second, func() { w.Restart(victim) })
			}
			w.Run(100 * time.Millisecond)
		}
		w.RunUntil(func() bool { return len(popped) >= len(pushed) }, time.Minute)
		slices.Sort(pushed)
		slices.Sort(popped)
		if !slices.Equal(pushed, popped) {
			t.Errorf("seed %d: %d were pushed, %d popped: %v", seed, len(pushed), len(popped), popped)
		}
	}
}
