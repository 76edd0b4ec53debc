package coordinator_test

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
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/scale"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/disk"
	"github.com/understudy-kv/understudy/sim/network"
)

// A world is six simulated nodes and a client. Nodes 1 to 3 hold partitions 0 to 2, and nodes 4 to 6 hold partition 3.
// The keys b, c, d and a, and keys with these hash tags, lie in the partitions 0 to 3.
type world struct {
	*sim.World
	t     *testing.T
	net   *network.Network
	disks []*disk.Disk

	clusterMap ring.Map
}

var client = actors.Ref{Node: actors.ClientBit | 1, Name: "client"}

func newWorld(t *testing.T) *world { return newScaledWorld(t, 0) }

func newScaledWorld(t *testing.T, s scale.Percent) *world {
	return newWorldOf(t, s, [][]ring.NodeID{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}, {4, 5, 6}}, 0)
}

// newWorldOf returns a world with other partitions, and with a memory budget unless that is zero.
func newWorldOf(t *testing.T, s scale.Percent, owners [][]ring.NodeID, memoryBudget int64) *world {
	const seed = sim.Seed(1)
	w := &world{t: t, net: network.New(func(purpose string, keys ...uint64) network.Stream { return seed.Stream(purpose, keys...) })}
	w.net.Add("delay", network.Delay{Floor: 100 * time.Microsecond})
	w.World = sim.New(sim.Config{Seed: seed, Network: w.net, Codec: node.Codec{},
		NewDisk: func(n actors.NodeID, after func(time.Duration, func())) sim.Disk {
			chance := seed.Stream("disk", uint64(n))
			d := disk.New(disk.Config{After: after, LatencyStream: chance, CrashStream: chance, Sync: disk.Latency{Floor: time.Millisecond}})
			w.disks = append(w.disks, d)
			return d
		}})
	m := ring.Map{Cluster: 1, Epoch: 1, Level: store.Level, Owners: owners}
	for id := range slices.Max(slices.Concat(owners...)) {
		m.Members = append(m.Members, ring.Member{ID: id + 1})
	}
	w.clusterMap = m
	config := node.Default(m)
	config.Scale, config.Router.Scale, config.MemoryBudget = s, s, memoryBudget
	config.Machine = func(g raft.GroupID) peer.StateMachine {
		machine := node.NewMachine(time.Duration(store.SessionTTL))
		node.SetScale(machine, s)
		machine.Apply(raft.Entry{Kind: raft.Command, Stamp: 1, Data: store.RaisePartition(store.Level, wire.Partition(g), m.Partitions())})
		return machine
	}
	for _, member := range m.Members {
		w.AddNode(actors.NodeID(member.ID), func(spawn func(string, actors.Actor) actors.Ref) { spawn(wire.Name, node.New(config)) })
	}
	w.Run(2 * time.Second)
	w.AddNode(client.Node, func(spawn func(string, actors.Actor) actors.Ref) {
		spawn(client.Name, router.NewActor(router.ActorConfig{Contacts: []actors.NodeID{1, 2}, Once: true, Scale: s}))
	})
	w.Run(100 * time.Millisecond)
	return w
}

// A command is a Redis command or a script, together with its reply. The reply is empty until the command has ended,
// and then holds the words of the result or the code of a failure.
type command struct {
	router.Call
	reply string
}

var replyLengths = regexp.MustCompile(`[*$]\d+\r\n`)

// parse translates the text of a command. A text that begins with "lua " is a script.
func (w *world) parse(text string) *command {
	var t store.Translation
	args, problem := bytes.Fields([]byte(text)), ""
	if script, is := strings.CutPrefix(text, "lua "); is {
		problem = t.TranslateScript(store.NewScript([]byte(script)), [][]byte{[]byte("0")}, false, false)
	} else {
		problem = t.Translate(redis.Find(args), args, false)
	}
	if problem != "" {
		w.t.Fatalf("%s: %s", text, problem)
	}
	c := &command{Call: router.Call{Ops: t.Ops, Block: redis.Find(args).Is(redis.Blocking)}}
	c.Done = func(*router.Call) {
		var out reply.Writer
		if c.Err != nil {
			out.Status(c.Err.(*router.Error).Code.String())
		} else if c.Results[0].Code == store.Absent && c.Block {
			out.Null()
		} else {
			t.Render(&out, c.Results)
		}
		text := strings.NewReplacer("$-1", "nil", "+", "", ":", "").Replace(replyLengths.ReplaceAllString(string(out.Buf), ""))
		c.reply = fmt.Sprint(strings.Fields(text))
	}
	return c
}

// start submits commands as one ordered pipeline of a connection, or a single command without a connection.
func (w *world) start(texts ...string) (commands []*command) {
	var calls []*router.Call
	for _, text := range texts {
		c := w.parse(text)
		if len(texts) > 1 {
			c.Stream, c.Pipelined, c.Ordered = 1, true, true
		}
		commands, calls = append(commands, c), append(calls, &c.Call)
	}
	w.Send(client, router.Submit{Calls: calls})
	return commands
}

// expect waits for commands, and compares their replies.
func (w *world) expect(commands []*command, want string) {
	w.t.Helper()
	var got string
	for _, c := range commands {
		w.RunUntil(func() bool { return c.reply != "" }, time.Minute)
		got += c.reply
	}
	if got != want {
		w.t.Fatalf("%.100v: %.300s, want %.300s", &commands[0].Call, got, want)
	}
}

func (w *world) do(text, want string) {
	w.t.Helper()
	w.expect(w.start(text), want)
}

// within fails unless a command has its reply in time.
func (w *world) within(limit time.Duration, text, want string) {
	w.t.Helper()
	began := w.Now()
	w.do(text, want)
	if w.Now()-began > limit {
		w.t.Fatalf("%s took %v; the limit is %v", text, w.Now()-began, limit)
	}
}
