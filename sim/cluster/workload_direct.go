package cluster

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim/check"
)

// directShare is the fraction of reads that are first tried as a Redis connection would try them: at a replica, between
// its turns. The others keep the ordinary read path under test.
const directShare = 0.25

// tryDirectly reports whether a replica has answered the only operation of a thread at once. The replicas are asked in
// turn, starting at a random replica, so a leader that was replaced has the same chance as its successor.
func (t *thread) tryDirectly(e *operation) bool {
	needsRouter := e.blocks || e.spans() || (t.keysMove && e.ops[0].Keyless()) || e.syncs || !e.onlyReads()
	if !t.direct || len(t.running) > 1 || needsRouter {
		return false
	}
	chance := t.world.Stream("direct", uint64(t.client.Node), uint64(t.number), uint64(t.turns))
	if !chance.Chance(directShare) {
		return false
	}
	partition := e.partitions[0]
	read := &router.DirectRead{ShortRead: store.ShortRead{Ops: e.ops}, Session: e.call.Session}
	servers := t.servers()
	first := chance.IntN(len(servers))
	for i := range servers {
		n := servers[(first+i)%len(servers)]
		if read.Try(func(question actors.Message) bool { return t.monitor.ask(peerOf(n, partition), question) }) {
			call := &router.Call{Ops: e.ops, Results: read.Results, Stamp: read.Stamp(), Session: e.call.Session}
			t.world.Send(t.client, router.Observed{Stamp: call.Stamp, Call: call})
			t.done(e, call)
			return true
		}
	}
	return false
}

// ask passes a direct read to a replica. The checks see an answer as a request and its response in the same instant.
func (o *monitor) ask(replica actors.Ref, question actors.Message) bool {
	if replica.Node == o.hidden || !o.world.Ask(replica, question) {
		return false
	}
	o.directReads++
	g, q := groupOf(replica.Name), check.ReadID{Number: o.directReads, Node: check.Node(replica.Node)}
	r := question.(*message.DirectRead)
	if r.Confirmed != 0 { // the confirmation was already checked as a read, and only the client knows when this read began
		return true
	}
	if r.Observed != 0 {
		o.consensus.SessionReadRequested(g, q, r.Reached)
		o.consensus.SessionReadAnswered(g, q, r.Position)
		o.countSessionAnswer(g, r.Position)
		return true
	}
	o.consensus.ReadRequested(g, q)
	o.protocol.ReadReceived(q)
	o.consensus.ReadAnswered(g, q)
	o.protocol.ReadAnswered(g, q)
	return true
}

// Ask makes a replica answer a direct read between its turns, and checks the answer.
func (l *Live) Ask(replica actors.Ref, question actors.Message) bool {
	return l.run.monitor.ask(replica, question)
}
