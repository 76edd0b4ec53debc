package router_test

import (
	"errors"
	"fmt"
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
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/network"
)

// A fakeCluster is a cluster without consensus: one store, and three nodes of which at most
// one leads and may use it. To a client it looks like a cluster with many faults: leaders change
// and say so, wrongly or not at all, commands run late, after their leader is gone, or never,
// and clocks jump.
type fakeCluster struct {
	*sim.World
	chance *sim.Stream
	store  *store.Store
	leader actors.NodeID
	stamp  raft.Stamp
	ahead  raft.Stamp // how far the clocks have jumped
}

const (
	clients = actors.ClientBit
	epoch   = raft.Stamp(1e18)
)

func (b *fakeCluster) wall() raft.Stamp { return epoch + b.ahead + raft.Stamp(b.Now()) }

// A replica is one node of a fakeCluster.
type replica struct{ *fakeCluster }

// decided tells a replica what came of a command that it proposed.
type decided struct {
	client actors.Ref
	message.Response
}

func (r replica) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case message.Request:
		r.sentRequest(ctx, from, m)
	case decided:
		ctx.Send(m.client, m.Response)
	case wire.MapRequest:
		ctx.Send(from, r.clusterMap())
	}
}

func (r replica) sentRequest(ctx actors.Context, from actors.Ref, q message.Request) {
	answer := message.Response{ID: q.ID, Stamp: r.stamp}
	switch {
	case ctx.Self().Node != r.leader:
		answer.Outcome, answer.Leader = message.NotLeader, raft.ID(r.chance.IntN(5))
	case r.chance.Chance(0.05):
		answer.Outcome = message.Overloaded
	case q.Read:
		answer.Outcome, answer.Body = message.Done, r.store.Read(q.Body)
	default:
		r.After(r.chance.Exp(10*time.Millisecond), func() { r.decide(ctx.Self(), from, q) })
		return
	}
	ctx.Send(from, answer)
}

// decide runs a command. If its leader is gone it may be lost, and is answered
// Unknown in any case.
func (b *fakeCluster) decide(self, from actors.Ref, q message.Request) {
	deposed := b.leader != self.Node
	answer := message.Response{ID: q.ID, Outcome: message.Unknown}
	if !deposed || b.chance.Chance(0.5) {
		b.stamp = max(b.stamp, q.Seen, b.wall()) + 1
		body := b.store.Apply(uint64(b.stamp), q.Body)
		if !deposed {
			answer.Outcome, answer.Body = message.Done, body
		}
	}
	answer.Stamp = b.stamp
	b.Send(self, decided{from, answer})
}

func (b *fakeCluster) clusterMap() wire.ClusterMap {
	return wire.ClusterMap{
		Map: ring.Map{
			Cluster: 1, Epoch: 1,
			Members: []ring.Member{{ID: 1}, {ID: 2}, {ID: 3}},
			Owners:  [][]ring.NodeID{{1, 2, 3}},
		},
		Leaders: []ring.NodeID{uint64(b.leader)},
		Stamp:   b.wall(),
	}
}

// newFakeCluster returns a cluster and a client of it, and begins to depose leaders. Messages
// are lost and reordered; unless once is set they are also repeated.
func newFakeCluster(seed sim.Seed, once bool) (*fakeCluster, actors.Ref) {
	net := network.New(func(purpose string, keys ...uint64) network.Stream {
		return seed.Stream(purpose, keys...)
	})
	net.Add("delay", network.Delay{Floor: time.Millisecond, Mean: time.Millisecond})
	net.Add("reorder", network.Reorder{Chance: 0.2, Max: 30 * time.Millisecond})
	net.Add("loss", network.Loss{Chance: 0.05})
	if !once {
		net.Add("duplicate", network.Duplicate{Chance: 0.1, Late: 500 * time.Millisecond})
	}
	b := &fakeCluster{
		World:  sim.New(sim.Config{Seed: seed, Network: net, Codec: node.Codec{}}),
		chance: seed.Stream("board"),
		store:  store.New(),
	}
	for id := actors.NodeID(1); id <= 3; id++ {
		b.AddNode(id, func(spawn func(string, actors.Actor) actors.Ref) {
			spawn(wire.Name, replica{b})
			spawn(message.PeerName(wire.Group(0)), replica{b})
		})
	}
	b.AddNode(clients, func(spawn func(string, actors.Actor) actors.Ref) {
		spawn("client/1", router.NewActor(router.ActorConfig{
			Contacts: []actors.NodeID{1, 2, 3}, Once: once, Resend: 300 * time.Millisecond,
		}))
	})
	b.changeLeader()
	return b, actors.Ref{Node: clients, Name: "client/1"}
}

// changeLeader deposes the leader, and will do so again. Sometimes clocks jump.
func (b *fakeCluster) changeLeader() {
	b.leader = actors.NodeID(b.chance.IntN(4))
	if b.chance.Chance(0.1) {
		b.ahead += 2 * raft.Stamp(store.SessionTTL)
	}
	b.After(b.chance.Exp(300*time.Millisecond), b.changeLeader)
}

// An appendCall is one call that appends its number to a key.
type appendCall struct {
	router.Call
	text string
	key  string
}

// work submits calls over ten seconds and returns them when all are done.
func work(t *testing.T, b *fakeCluster, to actors.Ref) (appends []*appendCall) {
	done := 0
	for i := range 300 {
		k := &appendCall{text: fmt.Sprintf("%d.", i), key: string(rune('a' + b.chance.IntN(3)))}
		k.Call = router.Call{
			Ops:     []store.Op{{Kind: store.Append, Key: []byte(k.key), Value: []byte(k.text)}},
			Stream:  uint64(b.chance.IntN(3)),
			Timeout: b.chance.Between(200*time.Millisecond, 3*time.Second),
			Done:    func(*router.Call) { done++ },
		}
		appends = append(appends, k)
	}
	for _, k := range appends {
		b.Send(to, router.Submit{Calls: []*router.Call{&k.Call}})
		b.Run(b.chance.Exp(30 * time.Millisecond))
	}
	b.RunUntil(func() bool { return done == len(appends) }, 20*time.Second)
	if done != len(appends) {
		t.Fatalf("%d of %d calls are done", done, len(appends))
	}
	b.Run(10 * time.Second) // whatever is still under way arrives
	return appends
}

// value returns the texts that were appended to a key.
func (b *fakeCluster) value(t *testing.T, key string) []string {
	query := store.Command{Ops: []store.Op{{Kind: store.Get, Key: []byte(key)}}}
	reply, err := store.DecodeReply(b.store.Read(query.AppendTo(nil)))
	if err != nil {
		t.Fatal(err)
	}
	return strings.SplitAfter(string(reply.Results[0].Value), ".")
}

func TestCallsUnderFaults(t *testing.T) {
	ended := map[string]int{}
	for seed := range sim.Seed(60) {
		once := seed%2 == 0
		b, to := newFakeCluster(seed, once)
		appends := work(t, b, to)
		values := map[string][]string{}
		for _, key := range []string{"a", "b", "c"} {
			values[key] = b.value(t, key)
		}
		for i, k := range appends {
			ended[codeOf(k.Err)]++
			count := 0
			for _, text := range values[k.key] {
				if text == k.text {
					count++
				}
			}
			bad := count > 1
			switch {
			case k.Err == nil:
				bad = count != 1
			case !errors.Is(k.Err, router.ErrUnknown):
				bad = count != 0
			}
			if bad {
				t.Errorf("seed %d: call %d ended with %v and is there %d times", seed, i, k.Err, count)
			}
		}
		checkOrder(t, seed, appends, values)
	}
	if ended["ok"] == 0 || ended["Unknown"] == 0 || ended["Unavailable"] == 0 {
		t.Errorf("the faults were one-sided: %v", ended)
	}
}

func codeOf(err error) string {
	if e, ok := errors.AsType[*router.Error](err); ok {
		return e.Code.String()
	}
	return "ok"
}

// checkOrder demands that calls of one stream on one key that returned took effect
// in the order they were submitted.
func checkOrder(t *testing.T, seed sim.Seed, appends []*appendCall, values map[string][]string) {
	t.Helper()
	type line struct {
		stream uint64
		key    string
	}
	last := map[line]int{}
	for i, k := range appends {
		if k.Stream == 0 || k.Err != nil {
			continue
		}
		at := slices.Index(values[k.key], k.text)
		l := line{k.Stream, k.key}
		if at < last[l] {
			t.Errorf("seed %d: call %d took effect before an earlier one of its stream", seed, i)
		}
		last[l] = at
	}
}
