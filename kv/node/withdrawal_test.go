package node

import (
	"testing"
	"time"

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
