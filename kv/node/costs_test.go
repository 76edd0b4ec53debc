package node_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/network"
)

// A costLoad is a number of connections at one node, each of which sends a pipeline and waits for its replies.
type costLoad struct {
	connections, pipeline int
	command               func(r *rand.Rand) []store.Op
}

func randomKey(r *rand.Rand) []byte { return fmt.Append(nil, "key:", r.IntN(20_000)) }

func getCommand(r *rand.Rand) []store.Op { return []store.Op{{Kind: store.Get, Key: randomKey(r)}} }

func setCommand(r *rand.Rand) []store.Op {
	return []store.Op{{Kind: store.Put, Key: randomKey(r), Value: []byte("value")}}
}

// mgetBesideWrites returns an MGET of 16 keys, or one time in twenty a SET.
func mgetBesideWrites(r *rand.Rand) (ops []store.Op) {
	if r.IntN(20) == 0 {
		return setCommand(r)
	}
	for range 16 {
		ops = append(ops, getCommand(r)...)
	}
	return ops
}

var limiter = store.NewScript([]byte(`local used = redis.call('INCR', KEYS[1])
if used == 1 then redis.call('PEXPIRE', KEYS[1], 60000) end
return used`))

func limiterCommand(r *rand.Rand) []store.Op {
	return []store.Op{limiter.Op([][]byte{randomKey(r)}, 1, false)}
}

// The bounds are about a tenth above what the loads cost. Lower them when a change makes a load cheaper.
func TestSimulatedCostsOfSharding(t *testing.T) {
	for name, test := range map[string]struct {
		load            costLoad
		messages, syncs float64 // for each command
	}{
		"one SET":       {costLoad{1, 1, setCommand}, 8, 3.1},
		"SET":           {costLoad{64, 1, setCommand}, 2, 0.23},
		"pipelined SET": {costLoad{8, 16, setCommand}, 1.85, 0.18},
		"pipelined GET": {costLoad{1, 16, getCommand}, 4, 0},
		"MGET":          {costLoad{8, 1, mgetBesideWrites}, 44, 0.16},
		"scripts":       {costLoad{1, 16, limiterCommand}, 9.8, 1.85},
	} {
		t.Run(name, func(t *testing.T) {
			messages, syncs := test.load.measure(t)
			if messages > test.messages || syncs > test.syncs {
				t.Errorf("a command costs %.2f messages and %.3f syncs, want at most %v and %v", messages, syncs, test.messages, test.syncs)
			}
		})
	}
}

// measure runs the load on six nodes with 16 partitions. It returns the messages between nodes and the syncs for each command.
func (l costLoad) measure(t *testing.T) (messages, syncs float64) {
	const warmUp = 1000
	commands := min(2000*l.connections, 16_000) // the batching of many connections varies over thousands of commands
	c := newElasticWith(t, 16, 6)
	c.network.Add("delay", network.Delay{Floor: 200 * time.Microsecond})
	master := c.world.Spawn(1, "master", router.NewActor(router.ActorConfig{Contacts: []actors.NodeID{1}, Home: 1, Once: true}))
	random, answered := rand.New(rand.NewPCG(2, 1)), 0
	var send func(stream uint64)
	send = func(stream uint64) {
		calls, open := make([]*router.Call, l.pipeline), l.pipeline
		done := func(call *router.Call) {
			if call.Err != nil {
				t.Error(call.Err)
			}
			answered, open = answered+1, open-1
			if open == 0 {
				c.world.After(time.Duration(random.IntN(300))*time.Microsecond, func() { send(stream) })
			}
		}
		for i := range calls {
			calls[i] = &router.Call{Ops: l.command(random), Stream: stream, Pipelined: true, Ordered: true, Done: done}
		}
		c.world.Send(master, router.Submit{Calls: calls})
	}
	for stream := range uint64(l.connections) {
		send(stream + 1)
	}
	runFor := func(count int) float64 {
		before := answered
		if !c.world.RunUntil(func() bool { return answered >= before+count }, time.Minute) {
			t.Fatalf("only %d commands were answered", answered)
		}
		return float64(answered - before)
	}
	runFor(warmUp)
	c.world.Observe(sim.KindsOf(sim.Sent, sim.SyncAsked), func(e *sim.Event) {
		switch {
		case e.Kind == sim.SyncAsked:
			syncs++
		case e.From.Node != 0 && e.From.Node != e.To.Node:
			messages++
		}
	})
	measured := runFor(commands)
	return messages / measured, syncs / measured
}
