package cluster

import (
	"fmt"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/network"
)

// A quarantine watches a server that runs on an old copy of its disk, on which it is a majority by itself. Such a
// server cannot tell that it is outdated, and starts a second history. The workload therefore does not reach it, and
// the checks of the real history do not see it. Instead, the quarantine sends it reads, and checks that it stops
// answering once a node that knew its newer state has contacted it.
type quarantine struct {
	run    *run
	node   actors.NodeID
	newest uint64 // the ID of the server's newest run, which the other nodes know and the copy does not
	over   bool
	lifts  []func()
	// recorded means that a process has halted on this copy, and was able to write the reason to the disk.
	recorded bool

	// The state of the current process.
	started   bool                     // its replicas have answered
	met       map[actors.NodeID]uint64 // the run IDs of other nodes that it knows, according to its heartbeats
	contacted bool
	round     uint64 // the current round of reads, which is also the ID of its requests
	judged    uint64 // answers up to this round do not count
}

// quarantineRound is the time between two rounds of reads.
const quarantineRound = 100 * time.Millisecond

// quarantine begins to watch n, which is down, and returns the function that ends the quarantine.
func (r *run) quarantine(n actors.NodeID, newest uint64) (release func()) {
	q := &quarantine{run: r, node: n, newest: newest, met: map[actors.NodeID]uint64{}}
	r.world.Hide(n)
	r.monitor.hidden = n
	q.cutOff(append(r.clientNodes(), Operator))
	r.world.Observe(sim.AllKinds, q.observe)
	q.read()
	return func() {
		q.over, r.monitor.hidden = true, 0
		r.world.Hide(0)
		for _, lift := range q.lifts {
			lift()
		}
	}
}

func (q *quarantine) cutOff(others []actors.NodeID) {
	q.lifts = append(q.lifts, q.run.network.Add("quarantine", network.Partition{{q.node}, others}))
}

// read sends a round of reads to all groups of the server.
func (q *quarantine) read() {
	if q.over {
		return
	}
	if q.run.world.Up(q.node) && !q.run.world.Paused(q.node) {
		q.round++
		for p := range q.run.groups() {
			q.run.world.Send(peerOf(q.node, p), message.Request{ID: q.round, Read: true})
		}
	}
	q.run.world.After(quarantineRound, q.read)
}

func (q *quarantine) observe(e *sim.Event) {
	if e.Kind == sim.Crashed && e.Node == q.node { // the workloads do not see the events of a hidden node
		q.run.endConnections(q.node)
	}
	if q.over || e.Node != q.node {
		return
	}
	switch e.Kind {
	case sim.Restarted:
		q.started, q.contacted = false, q.recorded
		clear(q.met)
	case sim.Halted:
		if text := e.Err.Error(); !q.recorded && strings.Contains(text, "older copy") && !strings.Contains(text, "has not recorded") {
			q.recorded = true
			q.cutOff(q.run.others(q.node)) // so that later processes have only their disk to rely on
		}
	case sim.Panicked:
		q.run.monitor.observe(e)
	case sim.Received:
		if b, is := e.Message.(node.Heartbeat); is && q.started && !q.contacted && b.KnownRun == q.newest {
			// If the server cannot verify the sender's history yet, the sender may be the outdated node.
			met := q.met[e.From.Node]
			q.contacted, q.judged = met == 0 || met == b.RunID || met == b.PastRun, q.round
		}
	case sim.Sent:
		q.sent(e)
	}
}

// sent checks the answers to reads. Reads that were sent after the contact must not succeed.
func (q *quarantine) sent(e *sim.Event) {
	switch m := e.Message.(type) {
	case node.Heartbeat:
		q.met[e.To.Node] = m.KnownRun
	case message.Response:
		q.started = true
		if e.To != (actors.Ref{}) || m.Outcome != message.Done || !q.contacted || m.ID <= q.judged {
			return
		}
		q.judged = q.round
		q.run.monitor.fail(check.OutdatedSilent, check.Node(q.node),
			fmt.Sprintf("node %v served reads from an old copy of its disk after it was contacted by a node that knew its newer state", q.node))
	}
}

// A refusal is the root actor of a server that must not start on its disk. It halts at once.
type refusal struct{ reason error }

// Receive implements [actors.Actor].
func (p refusal) Receive(ctx actors.Context, _ actors.Ref, _ actors.Message) { ctx.Halt(p.reason) }
