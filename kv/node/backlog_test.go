package node

import (
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/raft/peer"
)

func TestBacklogsShareOneBound(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name                string
		data, first, second int // in MiB
		isMemoryShort       bool
		dropped             string
	}{
		{"one backlog takes all of it", 205, 42, 0, false, ""},
		{"the largest backlog gives way", 205, 20, 23, false, "second"},
		{"free memory raises it", 105, 46, 46, false, ""},
		{"the process needs the memory", 205, 20, 10, true, "first"},
		{"the data alone exceeds the budget", 600, 20, 10, true, ""},
	} {
		n := &Node{config: Config{MemoryBudget: 512 * mib, IsMemoryShort: func() bool { return c.isMemoryShort }}}
		n.logMemory.shares = n.config.logShares()
		n.peers = []hostedPeer{
			{ref: actors.Ref{Name: "first"}, logMemory: peer.LogMemory{Backlog: c.first * mib, State: c.data * mib}},
			{ref: actors.Ref{Name: "second"}, logMemory: peer.LogMemory{Backlog: c.second * mib}},
		}
		for _, p := range n.peers {
			n.logMemory.count(p.logMemory, 1)
		}
		var ctx actorstest.Context
		n.limitBacklogs(&ctx)
		n.tickBacklogs(&ctx)
		dropped := ""
		for _, sent := range ctx.Sent {
			dropped += sent.To.Name
		}
		if dropped != c.dropped {
			t.Errorf("%s: dropped %q, want %q", c.name, dropped, c.dropped)
		}
	}
}

func TestBacklogBoundIgnoresThePartitionCount(t *testing.T) {
	var n Node
	c := Default(n.config.Map).Raft
	if got := n.shareLinks(c, 64).CatchUpBytes; got != c.CatchUpBytes {
		t.Errorf("one of 64 partitions may keep %d of %d bytes", got, c.CatchUpBytes)
	}
}
