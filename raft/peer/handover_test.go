package peer_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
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

func TestLeaderHandsOverIfItCannotReadCommittedEntries(t *testing.T) {
	const turn = 10 * time.Millisecond
	for readTime, want := range map[time.Duration]bool{election: false, 3 * election: true} {
		limits := ample
		limits.Cached, limits.Pending = 0, 1
		s := startWith(t, raft.State{}, func(c *peer.Config) { c.Logs, c.Raft.LongEntryBytes = limits, 4 }, 1, 2, 3)
		s.elect()
		s.turn(command(1, "long"))
		s.saved()
		s.take()
		s.turn(from(2, raft.Message{Kind: raft.AcceptEntries, Term: s.term(), Index: 2}))
		started := loads(s.take())
		if len(started) != 1 {
			t.Fatalf("the leader has started %d loads, want 1", len(started))
		}
		handsOver := false
		for elapsed := turn; elapsed < 4*election; elapsed += turn {
			if elapsed == readTime {
				s.turn(journal.Loaded{Group: group, Entries: []raft.Entry{started[0].Entries[0].WithData([]byte("long"))}})
			}
			s.work(turn)
			handsOver = handsOver || s.raft().TransferTarget != raft.None
		}
		if handsOver != want {
			t.Errorf("with a read that takes %v, the leader hands over: %v, want %v", readTime, handsOver, want)
		}
	}
}
