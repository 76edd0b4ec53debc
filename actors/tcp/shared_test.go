package tcp

import (
	"testing"

	"github.com/understudy-kv/understudy/actors"
)

func TestNodesShareAConnection(t *testing.T) {
	refused := make(chan actors.NodeID, maxHints)
	low := start(t, Config{Node: 1})
	high := start(t, Config{Node: 2, OnRefused: func(id actors.NodeID) { refused <- id }})
	low.Learn(2, high.addr())
	high.Learn(1, low.addr())
	usesOwn := func(p *process, to actors.NodeID) bool { return p.route(to, small) == p.peers[to].lanes[small].queue }

	low.talk(high, "first")
	if !usesOwn(high, 1) {
		t.Error("node 2 relies on a connection before it has dialed node 1's address")
	}
	high.talk(low, "second")
	if usesOwn(high, 1) || !usesOwn(low, 2) {
		t.Error("the nodes do not share node 1's connection")
	}
	high.talk(low, "third")

	low.Close()
	eventually(t, "a report that node 1 has exited", func() bool {
		high.Send(high.ref("a"), low.ref("b"), "lost")
		return len(refused) > 0
	})
}
