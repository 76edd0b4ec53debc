package peer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// refuses reports whether the leader refuses a command and a query because of a dispute.
func (s *stage) refuses() bool {
	s.t.Helper()
	s.take()
	s.turn(command(1, "w"), query(2, "q"))
	refusals := []string{"1 Overloaded " + message.Disputed, "2 Overloaded " + message.Disputed}
	return slices.Equal(responses(s.Sent), refusals)
}

func TestDataIsRefusedWhileNoMajorityDecides(t *testing.T) {
	for _, c := range []struct {
		voters  int
		offsets []uint64 // of the replicas 2 and up
		refuses bool
	}{
		{2, []uint64{0}, false},
		{2, []uint64{1}, true},
		{3, []uint64{1}, true},
		{3, []uint64{1, 0}, false},
		{3, []uint64{0, 1}, false},
		{3, []uint64{1, 2}, true},
		{5, []uint64{1, 0}, true},
	} {
		s, _ := leadComparing(t, 0, []raft.ID{1, 2, 3, 4, 5}[:c.voters]...)
		s.compare()
		for i, offset := range c.offsets {
			s.digestFrom(raft.ID(i+2), offset)
		}
		if got := s.refuses(); got != c.refuses || s.status().Comparison.Disputed != got {
			t.Errorf("%+v: refuses: %v, %+v", c, got, s.status().Comparison)
		}
	}
}

func TestADisputeOutlastsARestartUntilItIsSettled(t *testing.T) {
	first, _ := leadComparing(t, 0, 1, 2, 3)
	first.compare()
	first.digestFrom(2, 1)
	expect(t, "the disk's requests", first.files.requests, "write dispute-7-2", "seal dispute-7-2")

	for name, settle := range map[string]func(*stage){
		"the opponent agrees": func(s *stage) { s.digestFrom(2, 0) },
		"a majority agrees":   func(s *stage) { s.digestFrom(3, 0) },
		"an operator decides": func(s *stage) { s.turn(message.RebuildRequest{Source: 1, Comparison: s.status().Comparison.Entry}) },
	} {
		s := startWith(t, raft.State{}, func(c *peer.Config) {
			c.Machine, c.Opponents = &comparingTape{mayEnd: true}, peer.OpponentsIn([]string{"dispute-7-2"})[group]
		}, 1, 2, 3)
		s.elect()
		s.compare()
		if !s.refuses() {
			t.Fatal("the replica serves after its restart")
		}
		settle(s)
		if s.refuses() {
			t.Errorf("%s, but the replica refuses", name)
		}
		expect(t, name, s.files.requests, "remove dispute-7-2")
	}
}

func TestDifferentChecksumsBeginADispute(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &comparingTape{} }, 1, 2, 3)
	s.follow(every)
	s.turn(tells(2, every, 1))
	if !s.status().Comparison.Disputed {
		t.Error("one checksum against another is no dispute")
	}
	s.turn(tells(3, every, every))
	if s.status().Comparison.Disputed {
		t.Error("a majority has not ended the dispute")
	}
}

func TestAFollowerAdoptsTheDataOfATrustedLeader(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &comparingTape{mayEnd: true} }, 1, 2, 3)
	s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Entries: []raft.Entry{word(1, 1, "compare")}, Commit: 1}))
	s.saved()
	s.turn()
	s.digestFrom(2, 1)
	s.turn(message.RebuildRequest{Source: 2, Comparison: 1})
	s.follow(4)
	if got := s.raft(); got.Commit != 4 || got.Delivered != 1 {
		t.Fatalf("it applies entries to its wrong state: %+v", got)
	}
	s.turn(offer(3))
	if !slices.Contains(kinds(s.take()), "snapshot.Fetch") {
		t.Fatal("it does not fetch a snapshot that its log covers")
	}
	s.turn(fetched(3))
	s.turn(snapshot.Loaded{Group: group, Snapshot: state(3), Last: true})
	s.turn()
	if got := s.raft(); got.Snapshot != 3 || got.Delivered != 4 || got.Damaged {
		t.Errorf("after the snapshot: %+v", got)
	}
}

func TestAnIdleReplicaSavesItsCommitIndexOnce(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.CommitSaveInterval = election / 2 }, 1, 2, 3)
	s.follow(3)
	s.take()
	s.pass(election - time.Millisecond)
	if got := saves(s.take()); len(got) != 1 || got[0].Commit != 3 {
		t.Errorf("it has saved %+v", got)
	}
}

func TestAReplicaWithLostEntriesIsQuarantined(t *testing.T) {
	const file = "quarantine-7-2-conflict"
	s := start(t, raft.State{Vote: raft.Vote{Term: 1}, Entries: []raft.Entry{word(1, 1, "a"), word(2, 1, "b")}, Commit: 2}, 1, 2, 3)
	s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 2, Index: 1, LogTerm: 1, Entries: []raft.Entry{word(2, 2, "c")}}))
	if got := saves(s.take()); len(got) > 0 {
		t.Errorf("it has saved %+v", got)
	}
	expect(t, "the disk's requests", s.files.requests, "write "+file, "seal "+file)
	restarted := startWith(t, raft.State{}, func(c *peer.Config) { c.Quarantined = peer.QuarantinedIn([]string{file})[group] }, 1, 2, 3)
	for _, got := range []message.Status{s.status(), restarted.status()} {
		if c := got.Comparison; !strings.Contains(got.Stopped, "last copy") || c.Stage != message.Quarantined || !c.Differs || !c.Conflict {
			t.Errorf("%+v, stopped: %q", c, got.Stopped)
		}
	}
}
