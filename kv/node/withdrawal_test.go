package node

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

func TestSlowerClockMissesNoHeartbeats(t *testing.T) {
	const interval = 100 * time.Millisecond
	for _, c := range []struct {
		gap    time.Duration
		misses int
	}{
		{interval, 0},
		{interval * 13 / 7, 0}, // one clock is 30% fast, and the other is 30% slow
		{2*interval - interval/10, 1},
		{3 * interval, 2},
		{30 * interval, gapMisses},
	} {
		var counter missCounter
		counter.add(time.Minute, c.gap, interval)
		if len(counter) != c.misses {
			t.Errorf("a gap of %v counts as %d missing heartbeats, want %d", c.gap, len(counter), c.misses)
		}
	}
}

func TestLastPoorLinkStaysWithTheWithdrawnEnd(t *testing.T) {
	// standingOf returns what a node concludes from its only poor link.
	standingOf := func(self, other actors.NodeID, own, reported linkReport) standing {
		h := &heartbeats{
			owner: actors.Ref{Node: self}, interval: 100 * time.Millisecond, timeout: time.Second,
			withdrawal: withdrawal{trouble: own.trouble, standing: own.standing},
			members:    []member{{id: other, run: 1, link: linkMeter{poor: true}, report: reported}},
		}
		return h.compareTrouble(time.Second)
	}
	in, out := linkReport{trouble: 1, standing: sound}, linkReport{trouble: 1, standing: withdrawn}
	for _, c := range []struct {
		name       string
		two, three linkReport
		want       actors.NodeID
	}{
		{"neither has withdrawn", in, in, 3},
		{"the lower ID is only a suspect", linkReport{trouble: 1, standing: suspect}, in, 3},
		{"the lower ID has withdrawn", out, in, 2},
		{"the higher ID has withdrawn", in, out, 3},
		{"both have withdrawn", out, out, 3},
		{"the other end has more trouble", out, linkReport{trouble: 2, standing: sound}, 3},
	} {
		two, three := standingOf(2, 3, c.two, c.three) == suspect, standingOf(3, 2, c.three, c.two) == suspect
		if two != (c.want == 2) || three != (c.want == 3) {
			t.Errorf("%s: node 2 is a suspect: %v, node 3: %v, want only node %v", c.name, two, three, c.want)
		}
	}
}

func TestWithdrawnLeaderHandsOverIfAFitOwnerCanLead(t *testing.T) {
	for _, c := range []struct {
		name      string
		withdrawn withdrawnMembers
		isDown    bool // node 3
		want      bool
	}{
		{name: "alone", withdrawn: withdrawnMembers{1}, want: true},
		{name: "with another owner", withdrawn: withdrawnMembers{1, 2}, want: true},
		{name: "with all owners", withdrawn: withdrawnMembers{1, 2, 3}},
		{name: "beside an owner that is down", withdrawn: withdrawnMembers{1}, isDown: true},
		{name: "only another owner", withdrawn: withdrawnMembers{2}},
	} {
		m := ring.Map{Members: []ring.Member{{ID: 1}, {ID: 2}, {ID: 3, Down: c.isDown}}, Owners: [][]ring.NodeID{{1, 2, 3}}}
		n := &Node{self: 1, config: Config{Map: m}, peers: []hostedPeer{{group: wire.Group(0)}}, leaders: []ring.NodeID{1}}
		var ctx actorstest.Context
		n.noteWithdrawals(&ctx, c.withdrawn)
		if handsOver := len(ctx.Sent) > 0; handsOver != c.want {
			t.Errorf("%s: the leader hands over: %v, want %v", c.name, handsOver, c.want)
		}
	}
}
