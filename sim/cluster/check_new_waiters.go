package cluster

import (
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// watchNewWaiters treats the first response that queues a waiter as a read, for the checks. With that response the
// leader asserts that the keys have no element, and the waiter may time out on that basis.
func (o *monitor) watchNewWaiters() {
	placed := map[check.ReadID]bool{} // waiters that have sent a node their place in the queue, which the node confirms immediately
	waiter := func(q check.ReadID) check.ReadID {
		q.Number = ^q.Number // distinct from the numbers of queries
		return q
	}
	o.world.Observe(sim.KindsOf(sim.Sent, sim.Delivered), func(e *sim.Event) {
		switch m := e.Message.(type) {
		case message.Request:
			hasArrived := e.Kind == sim.Delivered || e.To.Node == e.Node // no packet is delivered within a node
			if !hasArrived || m.Wait == nil || m.Target != nil || (m.Wait.Step != message.Join && m.Wait.Step != message.Try) {
				return
			}
			q := waiter(question(e.From, e.Node, m.Wait.Waiter, m.Client))
			placed[q] = placed[q] || m.Wait.Place != 0
			o.consensus.ReadRequested(groupOf(e.To.Name), q)
			o.protocol.ReadReceived(q)
		case message.Response:
			if e.Kind != sim.Sent || m.Outcome != message.Parked || m.Place == 0 || m.Target != nil || m.Leader != check.Node(e.Node) {
				return
			}
			if q := waiter(question(e.To, e.Node, m.ID, m.Client)); !placed[q] {
				o.consensus.ReadAnswered(groupOf(e.From.Name), q)
				o.protocol.ReadAnswered(groupOf(e.From.Name), q)
			}
		}
	})
}
