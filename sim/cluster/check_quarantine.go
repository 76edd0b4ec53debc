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

// A quarantine watches a server on an old copy of its disk on which it is a majority by itself. Such a server cannot
// know better, and begins a second history. So the workload does not reach it, and the checks of the first history do
// not see it. The quarantine reads from it instead, and checks that it answers nothing once a node that knew its newer
// state has contacted it.
type quarantine struct {
	*run
	node   actors.NodeID
	newest uint64 // the run of the server that the others know, which the copy lacks
	over   bool
	lifts  []func()
	// recorded means that a process has halted on this copy, and had a disk on which to record why.
	recorded bool

	// The state of the current process.
	started   bool                     // its replicas have answered
	met       map[actors.NodeID]uint64 // the runs of other nodes that it knows, according to its heartbeats
	contacted bool
	late      int    // rounds of reads that it has answered since it was contacted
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
	q.lifts = append(q.lifts, q.network.Add("quarantine", network.Partition{{q.node}, others}))
}

// read sends a round of reads to all groups of the server.
func (q *quarantine) read() {
	if q.over {
		return
	}
	if q.world.Up(q.node) && !q.world.Paused(q.node) {
		q.round++
		for p := range q.groups() {
			q.world.Send(peerOf(q.node, p), message.Request{ID: q.round, Read: true})
		}
	}
	q.world.After(quarantineRound, q.read)
}

func (q *quarantine) observe(e *sim.Event) {
	if q.over || e.Node != q.node {
		return
	}
	switch e.Kind {
	case sim.Restarted:
		q.started, q.contacted, q.late = false, q.recorded, 0
		clear(q.met)
	case sim.Halted:
		if text := e.Err.Error(); !q.recorded && strings.Contains(text, "older copy") && !strings.Contains(text, "has not recorded") {
			q.recorded = true
			q.cutOff(q.others(q.node)) // so that later processes have only their disk to rely on
		}
	case sim.Panicked:
		q.monitor.observe(e)
	case sim.Received:
		if b, is := e.Message.(node.Heartbeat); is && q.started && !q.contacted && b.KnownRun == q.newest {
			// A sender whose own history the server cannot check yet may be the one that is outdated.
			met := q.met[e.From.Node]
			q.contacted, q.judged = met == 0 || met == b.RunID || met == b.PastRun, q.round
		}
	case sim.Sent:
		q.sent(e)
	}
}

// sent checks the answers to reads. One round may overtake the news on its way through the server's actors.
func (q *quarantine) sent(e *sim.Event) {
	switch m := e.Message.(type) {
	case node.Heartbeat:
		q.met[e.To.Node] = m.KnownRun
	case message.Response:
		q.started = true
		if e.To != (actors.Ref{}) || m.Outcome != message.Done || !q.contacted || m.ID <= q.judged {
			return
		}
		q.judged, q.late = q.round, q.late+1
		if q.late == 2 {
			q.monitor.fail(check.OutdatedSilent, check.Node(q.node),
				fmt.Sprintf("node %v served reads from an old copy of its disk after it was contacted by a node that knew its newer state", q.node))
		}
	}
}

// A refusal is the process of a server that may not start on its disk.
type refusal struct{ reason error }

// Receive implements [actors.Actor].
func (p refusal) Receive(ctx actors.Context, _ actors.Ref, _ actors.Message) { ctx.Halt(p.reason) }
