package peer_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
)

func TestLeaderHandsOverIfItsCompactionHoldsUpWrites(t *testing.T) {
	const turn, long = 10 * time.Millisecond, 3 * election
	for _, c := range []struct {
		name   string
		limits peer.DiskLimits
		lasts  time.Duration
		isIdle bool
		want   bool
	}{
		{name: "a long compaction", lasts: long, want: true},
		{name: "a short compaction", lasts: election},
		{name: "no commands", lasts: long, isIdle: true},
		{name: "a follower that compacts too", lasts: long, limits: peer.DiskLimits{Reclaiming: []actors.NodeID{2}}},
		{name: "a full follower", lasts: long, limits: peer.DiskLimits{Full: []peer.FullDisk{{Node: 2}}}},
		{name: "another node that compacts", lasts: long, limits: peer.DiskLimits{Reclaiming: []actors.NodeID{4}}, want: true},
	} {
		s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &sizedTape{} }, 1, 2, 3)
		s.elect()
		c.limits.Share, c.limits.Hold = 1, true
		s.turn(post{node, c.limits})
		if !c.isIdle {
			s.turn(command(1, "pop"))
		}
		handsOver := false
		for range c.lasts / turn {
			s.work(turn)
			handsOver = handsOver || s.raft().TransferTarget != raft.None
		}
		if handsOver != c.want {
			t.Errorf("with %s, the leader hands over: %v, want %v", c.name, handsOver, c.want)
		}
	}
}
