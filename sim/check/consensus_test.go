package check_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/check"
)

// A consensusTest feeds events to the checks. Each check has one case that breaks its rule, and one that comes as close
// as the rule allows.
type consensusTest struct {
	*check.Consensus
	found []check.Violation
}

func newConsensusTest() *consensusTest {
	s := &consensusTest{}
	s.Consensus = check.NewConsensus(
		func() time.Duration { return 3 * time.Second },
		func(v check.Violation) { s.found = append(s.found, v) })
	s.AddGroup(1, []check.Node{1, 2, 3})
	return s
}

func (s *consensusTest) sync(n check.Node, vote raft.Vote, entries ...raft.Entry) {
	s.Synced(1, n, raft.Save{Vote: vote, Entries: entries})
}

func entry(i raft.Index, t raft.Term, data string) raft.Entry {
	return raft.Entry{Index: i, Term: t, Stamp: raft.Stamp(i), Kind: raft.Command, Data: []byte(data)}
}

func vote(t raft.Term, n check.Node) raft.Vote { return raft.Vote{Term: t, For: n} }

func TestConsensusChecksCanFail(t *testing.T) {
	cases := []struct {
		check string
		tell  func(s *consensusTest)
	}{
		{check.ElectionSafety, func(s *consensusTest) {
			s.Led(1, 1, 5)
			s.Led(1, 2, 5)
		}},
		{check.OneVote, func(s *consensusTest) {
			s.sync(3, vote(5, 1))
			s.Voted(1, 3, 5, 1)
			s.Restarted(3)
			s.sync(3, vote(5, 2))
			s.Voted(1, 3, 5, 2)
		}},
		{check.DurablePromise, func(s *consensusTest) { s.Voted(1, 3, 5, 1) }},
		{check.DurablePromise, func(s *consensusTest) {
			s.sync(3, vote(5, 0), entry(1, 5, "a"))
			s.Acknowledged(1, 3, 5, 2)
		}},
		{check.TermsAscend, func(s *consensusTest) {
			s.sync(1, vote(5, 1))
			s.sync(1, vote(4, 1))
		}},
		{check.LogMatching, func(s *consensusTest) {
			s.sync(1, vote(5, 1), entry(1, 5, "a"))
			s.sync(2, vote(5, 1), entry(1, 5, "b"))
		}},
		{check.LogMatching, func(s *consensusTest) { s.sync(1, vote(5, 1), entry(2, 5, "hole")) }},
		{check.LogMatching, func(s *consensusTest) {
			s.sync(1, vote(5, 1), entry(1, 5, "a"), entry(2, 4, "older term"))
		}},
		{check.LogMatching, func(s *consensusTest) {
			s.commitA()
			s.Synced(1, 1, raft.Save{Vote: vote(5, 1), Snapshot: snapshot(1, 5, 1, 2, 3)})
			s.Acknowledged(1, 1, 5, 1)
			s.LogPositionSent(1, 1, 3, 4) // an entry left over from a log that had diverged
		}},
		{check.LogMatching, func(s *consensusTest) {
			s.commitA()
			s.Synced(1, 1, raft.Save{Vote: vote(5, 1), Snapshot: snapshot(1, 5, 1, 2, 3)})
			s.Acknowledged(1, 1, 5, 1)
			s.LogPositionSent(1, 1, 1, 6)
		}},
		{check.DecidedStays, func(s *consensusTest) {
			s.commitA()
			s.sync(1, vote(6, 3), entry(1, 6, "b"))
		}},
		{check.LeaderCompleteness, func(s *consensusTest) {
			s.commitA()
			s.Led(1, 3, 6)
		}},
		{check.StateMachineSafety, func(s *consensusTest) {
			s.commitA()
			s.Applied(1, 2, entry(1, 6, "b"), 1)
		}},
		{check.StateEquality, func(s *consensusTest) {
			s.commitA()
			s.Applied(1, 2, entry(1, 5, "a"), 2)
		}},
		{check.StateEquality, func(s *consensusTest) {
			s.StateHashed(1, 1, 64, 7)
			s.StateHashed(1, 2, 64, 8)
		}},
		{check.DurableCommit, func(s *consensusTest) {
			s.sync(1, vote(5, 1), entry(1, 5, "a"))
			s.Applied(1, 1, entry(1, 5, "a"), 1)
		}},
		{check.DurableApplied, func(s *consensusTest) {
			s.commitA()
			s.sync(3, vote(4, 1), entry(1, 4, "old"))
			s.Applied(1, 3, entry(1, 5, "a"), 1)
		}},
		{check.DurableApplied, func(s *consensusTest) {
			s.commitA()
			s.sync(3, vote(5, 1))
			s.Applied(1, 3, entry(1, 5, "a"), 1)
		}},
		{check.SnapshotsHeld, func(s *consensusTest) { s.SnapshotReferenced(1, 1, 1, false) }},
		{check.SnapshotsHeld, func(s *consensusTest) {
			s.commitA()
			s.Synced(1, 1, raft.Save{Vote: vote(5, 1), Snapshot: snapshot(1, 5, 1, 2, 3)})
			s.SnapshotRemoved(1, 1, 1)
		}},
		{check.AppliedAscends, func(s *consensusTest) {
			s.commitA()
			s.Applied(1, 1, entry(1, 5, "a"), 1)
		}},
		{check.CommitAscends, func(s *consensusTest) {
			s.CommitIndexSent(1, raft.Message{Kind: raft.AppendEntries, From: 1, To: 2, Term: 5, Commit: 4})
			s.CommitIndexSent(1, raft.Message{Kind: raft.AppendEntries, From: 1, To: 3, Term: 5, Commit: 3})
		}},
		{check.CommitAscends, func(s *consensusTest) {
			s.CommitIndexSent(1, raft.Message{Kind: raft.Heartbeat, From: 1, To: 2, Term: 5, Round: 1, Commit: 4})
			s.CommitIndexSent(1, raft.Message{Kind: raft.Heartbeat, From: 1, To: 3, Term: 5, Round: 2, Commit: 3})
		}},
		{check.StampsAscend, func(s *consensusTest) {
			late := entry(1, 5, "a")
			late.Stamp = 9
			s.sync(1, vote(5, 1), late, entry(2, 5, "b"))
			s.sync(2, vote(5, 1), late, entry(2, 5, "b"))
			s.Applied(1, 1, late, 1)
			s.Applied(1, 1, entry(2, 5, "b"), 2)
		}},
		{check.StampsAscend, func(s *consensusTest) {
			s.commitA()
			soon := raft.Entry{Index: 2, Term: 6, Stamp: entry(1, 5, "a").Stamp + raft.TermStampGap, Kind: raft.NoOp}
			s.sync(1, vote(6, 1), soon)
			s.sync(2, vote(6, 1), soon)
			s.Applied(1, 1, soon, 2)
		}},
		{check.StampsKeepTime, func(s *consensusTest) {
			s.Epoch, s.Clock = 1<<60, func(n check.Node) raft.Stamp { return 1<<60 + raft.Stamp(n/3)<<56 }
			late := entry(1, 5, "a")
			late.Stamp = 1<<60 + 1<<56
			s.sync(1, vote(5, 1), late)
			s.sync(2, vote(5, 1), late)
			s.Applied(1, 1, late, 1)
		}},
		{check.SnapshotOfDecided, func(s *consensusTest) {
			s.commitA()
			s.Synced(1, 1, raft.Save{Vote: vote(5, 1), Snapshot: snapshot(2, 5, 1, 2, 3)})
		}},
		{check.SnapshotOfDecided, func(s *consensusTest) {
			s.commitA()
			s.Synced(1, 1, raft.Save{Vote: vote(5, 1), Snapshot: snapshot(1, 4, 1, 2, 3)})
		}},
		{check.SnapshotOfDecided, func(s *consensusTest) {
			s.commitA()
			s.Synced(1, 1, raft.Save{Vote: vote(5, 1), Snapshot: snapshot(1, 5, 1, 2)})
		}},
		{check.LogMatching, func(s *consensusTest) {
			s.commitA()
			s.Synced(1, 1, raft.Save{Vote: vote(5, 1), Snapshot: snapshot(1, 5, 1, 2, 3)})
			s.sync(1, vote(5, 1), entry(1, 5, "a"))
		}},
		{check.AppliedAscends, func(s *consensusTest) {
			s.commitA()
			s.Restarted(1)
			s.Applied(1, 1, entry(2, 5, "b"), 2)
		}},
		{check.AppliedAscends, func(s *consensusTest) {
			s.commitA()
			s.Restored(1, 1, 0, 0)
		}},
		{check.AppliedAscends, func(s *consensusTest) {
			s.commitA()
			s.Restored(1, 2, 2, 1)
		}},
		{check.StateEquality, func(s *consensusTest) {
			s.commitA()
			s.Restored(1, 2, 1, 2)
		}},
		{check.DamagedAbstains, func(s *consensusTest) {
			s.Synced(1, 3, raft.Save{Vote: vote(5, 1), Damaged: true})
			s.Voted(1, 3, 5, 1)
		}},
		{check.AppliedAscends, func(s *consensusTest) {
			s.commitA()
			s.SnapshotLost(1, 1, vote(5, 1))
		}},
		{check.DamagedAbstains, func(s *consensusTest) {
			s.SnapshotLost(1, 3, vote(5, 1))
			s.Voted(1, 3, 5, 1)
		}},
		{check.DamagedAbstains, func(s *consensusTest) {
			s.SnapshotLost(1, 3, vote(5, 1))
			s.TermReceived(1, 3, 1)
			s.Synced(1, 3, raft.Save{Vote: vote(5, 1)}) // node 2 has not sent its term
		}},
		{check.DamagedAbstains, func(s *consensusTest) {
			s.SnapshotLost(1, 3, vote(5, 1))
			s.TermReceived(1, 3, 1)
			s.TermReceived(1, 3, 2)
			s.Restarted(3) // terms that were received before a restart may be outdated
			s.Synced(1, 3, raft.Save{Vote: vote(5, 1)})
		}},
		{check.DamagedAbstains, func(s *consensusTest) {
			s.commitA()
			s.ReplicaRemoved(1, 4, tombstone(1, 5))
			s.Synced(1, 4, raft.Save{Vote: vote(6, 1), Floor: raft.Floor{Index: 1, Term: 5}})
			s.Voted(1, 4, 6, 1)
		}},
		{check.TermsAscend, func(s *consensusTest) {
			s.sync(4, vote(6, 1))
			s.ReplicaRemoved(1, 4, tombstone(1, 5))
		}},
		{check.RemovalProven, func(s *consensusTest) {
			s.commitA()
			s.ReplicaRemoved(1, 3, tombstone(1, 5)) // node 3 is still a member
		}},
		{check.RemovalProven, func(s *consensusTest) {
			s.ReplicaRemoved(1, 4, tombstone(1, 4)) // a different entry will be committed at this index
			s.commitA()
		}},
		{check.Recovery, func(s *consensusTest) {
			s.commitA()
			s.JournalRewritten(1, 1, raft.State{Vote: vote(5, 1)})
		}},
		{check.Recovery, func(s *consensusTest) {
			s.commitA()
			s.JournalRewritten(1, 1, raft.State{Vote: vote(6, 0), Entries: []raft.Entry{entry(1, 5, "a")}})
		}},
		{check.ConfigurationsOverlap, func(s *consensusTest) {
			e := members(1, 5, raft.Configuration{Voters: []raft.ID{3, 4, 5}})
			s.syncAll(e, 1, 2, 3, 4, 5)
			s.Applied(1, 1, e, 1)
		}},
		{check.DurableCommit, func(s *consensusTest) {
			// A joint configuration needs a majority of both sets, but only half of the new voters hold the entry.
			e := members(1, 5, raft.Configuration{Voters: []raft.ID{3, 4}, Outgoing: []raft.ID{1, 2, 3}})
			s.syncAll(e, 1, 2, 3)
			s.Applied(1, 1, e, 1)
		}},
		{check.DurableCommit, func(s *consensusTest) {
			// A damaged disk does not count for an entry that it had not acknowledged.
			s.sync(1, vote(5, 1), entry(1, 5, "a"))
			s.sync(2, vote(5, 1), entry(1, 5, "a"))
			s.JournalRewritten(1, 2, raft.State{Vote: vote(5, 1), Damaged: true})
			s.Applied(1, 1, entry(1, 5, "a"), 1)
		}},
		{check.DurableCommit, func(s *consensusTest) {
			// A disk that was repaired without the entry does not count either.
			s.sync(1, vote(5, 1), entry(1, 5, "a"))
			s.sync(2, vote(5, 1), entry(1, 5, "a"))
			s.Acknowledged(1, 2, 5, 1)
			s.JournalRewritten(1, 2, raft.State{Vote: vote(5, 1), Damaged: true})
			s.Synced(1, 2, raft.Save{Vote: vote(5, 1)})
			s.Applied(1, 1, entry(1, 5, "a"), 1)
		}},
		{check.DurableCommit, func(s *consensusTest) {
			// A learner's disk does not count.
			e := members(1, 5, raft.Configuration{Voters: []raft.ID{1, 2, 3}, Learners: []raft.ID{4}})
			s.syncAll(e, 1, 4)
			s.Applied(1, 1, e, 1)
		}},
	}
	for _, c := range cases {
		s := newConsensusTest()
		c.tell(s)
		if len(s.found) == 0 {
			t.Errorf("%s: the consensusTest breaks the rule and nothing was found", c.check)
			continue
		}
		if last := s.found[len(s.found)-1]; last.Check != c.check {
			t.Errorf("%s: found %v", c.check, last)
		}
	}
}

func snapshot(i raft.Index, t raft.Term, voters ...raft.ID) raft.Snapshot {
	return raft.Snapshot{Index: i, Term: t, Stamp: raft.Stamp(i), Configuration: raft.Configuration{Voters: voters}}
}

func members(i raft.Index, t raft.Term, c raft.Configuration) raft.Entry {
	return raft.Entry{Index: i, Term: t, Stamp: raft.Stamp(i), Kind: raft.Membership, Data: c.AppendTo(nil)}
}

// syncAll makes e durable on the given nodes, in a term that node 1 leads.
func (s *consensusTest) syncAll(e raft.Entry, nodes ...check.Node) {
	for _, n := range nodes {
		s.sync(n, vote(5, 1), e)
	}
}

// commitA makes "a" durable on nodes 1 and 2 in term 5 and applies it on node 1.
func (s *consensusTest) commitA() {
	s.sync(1, vote(5, 1), entry(1, 5, "a"))
	s.sync(2, vote(5, 1), entry(1, 5, "a"))
	s.Led(1, 1, 5)
	s.Applied(1, 1, entry(1, 5, "a"), 1)
}

func TestConsensusAllows(t *testing.T) {
	s := newConsensusTest()
	s.sync(3, vote(4, 3), entry(1, 4, "never committed"))
	s.Voted(1, 3, 4, 3)
	s.commitA()
	s.Voted(1, 2, 5, 1)
	s.Voted(1, 2, 5, 1) // a repeated request gets the same vote
	s.Acknowledged(1, 2, 5, 1)
	s.sync(3, vote(5, 0), entry(1, 5, "a")) // its tail was never committed
	s.Led(1, 3, 6)
	s.CommitIndexSent(1, raft.Message{Kind: raft.Heartbeat, From: 1, To: 2, Term: 5, Round: 1})
	s.CommitIndexSent(1, raft.Message{Kind: raft.AppendEntries, From: 1, To: 2, Term: 5, Commit: 1})
	// This heartbeat was delayed until the leader had contact with node 3.
	s.CommitIndexSent(1, raft.Message{Kind: raft.Heartbeat, From: 1, To: 3, Term: 5, Round: 1})
	s.Restarted(1)
	s.CommitIndexSent(1, raft.Message{Kind: raft.Heartbeat, From: 1, To: 2, Term: 6, Round: 1}) // after a restart, the leader has forgotten its commit index
	s.Applied(1, 1, entry(1, 5, "a"), 1)
	if len(s.found) > 0 {
		t.Errorf("found %v", s.found)
	}
}

func TestConsensusAllowsSnapshotsAndChanges(t *testing.T) {
	s := newConsensusTest()
	s.commitA()
	grown := members(2, 5, raft.Configuration{Voters: []raft.ID{1, 2, 3}, Learners: []raft.ID{4, 5}, Target: []raft.ID{3, 4, 5}})
	joint := members(3, 5, raft.Configuration{Voters: []raft.ID{3, 4, 5}, Outgoing: []raft.ID{1, 2, 3}})
	final := members(4, 5, raft.Configuration{Voters: []raft.ID{3, 4, 5}})
	s.sync(3, vote(5, 1), entry(1, 5, "a"))
	s.syncAll(grown, 1, 2, 3)
	s.Applied(1, 1, grown, 2)
	at2 := raft.Snapshot{Index: 2, Term: 5, Stamp: 2, Configuration: raft.Configuration{
		Voters: []raft.ID{1, 2, 3}, Learners: []raft.ID{4, 5}, Target: []raft.ID{3, 4, 5}}}
	for _, n := range []check.Node{1, 4, 5} { // node 1 wrote the snapshot, and the others fetched it
		s.Synced(1, n, raft.Save{Vote: vote(5, 1), Snapshot: at2})
	}
	s.syncAll(joint, 1, 3, 4, 5)
	s.Applied(1, 1, joint, 3)
	s.syncAll(final, 4, 5)
	s.Applied(1, 4, joint, 3)
	s.Applied(1, 4, final, 4) // the previous voters need not hold the entry
	s.JournalRewritten(1, 4, raft.State{Vote: vote(5, 1), Snapshot: at2, Entries: []raft.Entry{joint, final}})
	s.Acknowledged(1, 4, 5, 4)
	s.Led(1, 4, 6)
	if len(s.found) > 0 {
		t.Errorf("found %v", s.found)
	}
}

func TestLogPositionFollowsSnapshot(t *testing.T) {
	s := newConsensusTest()
	s.commitA()
	s.Acknowledged(1, 1, 5, 1)
	s.Synced(1, 1, raft.Save{Vote: vote(5, 1), Snapshot: snapshot(1, 5, 1, 2, 3)})
	s.LogPositionSent(1, 1, 3, 4) // created before the snapshot was saved, but sent afterwards
	s.Acknowledged(1, 1, 5, 1)
	s.LogPositionSent(1, 1, 1, 5)
	s.LogPositionSent(1, 1, 4, 6)
	if len(s.found) > 0 {
		t.Errorf("found %v", s.found)
	}
}

func TestUnneededSnapshotsMayBeRemoved(t *testing.T) {
	s := newConsensusTest()
	s.commitA()
	s.syncAll(entry(2, 5, "b"), 1, 2)
	s.Applied(1, 1, entry(2, 5, "b"), 2)
	s.SnapshotRemoved(1, 1, 1) // written, but the log never referred to it
	for i := raft.Index(1); i <= 2; i++ {
		s.SnapshotReferenced(1, 1, i, true)
		s.Synced(1, 1, raft.Save{Vote: vote(5, 1), Snapshot: snapshot(i, 5, 1, 2, 3)})
	}
	s.SnapshotRemoved(1, 1, 1)
	s.DiskDamaged(1)
	s.SnapshotRemoved(1, 1, 2) // the snapshot itself may be the damaged part
	s.SnapshotReferenced(1, 1, 2, false)
	if len(s.found) > 0 {
		t.Errorf("found %v", s.found)
	}
}

func TestReplicaBeginsAnewWithoutSnapshot(t *testing.T) {
	s := newConsensusTest()
	s.commitA()
	s.Synced(1, 1, raft.Save{Vote: vote(5, 1), Snapshot: snapshot(1, 5, 1, 2, 3)})
	s.Restarted(1)
	// A damaged journal is rewritten, and the snapshot is lost.
	s.JournalRewritten(1, 1, raft.State{Vote: vote(5, 1), Snapshot: snapshot(1, 5, 1, 2, 3), Damaged: true})
	s.SnapshotLost(1, 1, vote(5, 1))
	s.Synced(1, 1, raft.Save{Vote: vote(5, 1), Entries: []raft.Entry{entry(1, 5, "a")}, Damaged: true})
	s.Applied(1, 1, entry(1, 5, "a"), 1)
	if len(s.found) > 0 {
		t.Errorf("found %v", s.found)
	}
}

// An acknowledgement that was sent before the disk was damaged may reach the leader afterwards.
func TestAcknowledgedBeforeDamageCounts(t *testing.T) {
	s := newConsensusTest()
	s.sync(1, vote(5, 1), entry(1, 5, "a"))
	s.sync(2, vote(5, 1), entry(1, 5, "a"))
	s.Acknowledged(1, 2, 5, 1)
	s.JournalRewritten(1, 2, raft.State{Vote: vote(5, 1), Damaged: true})
	s.SnapshotLost(1, 2, vote(5, 1))
	s.Applied(1, 1, entry(1, 5, "a"), 1)
	if len(s.found) > 0 {
		t.Errorf("found %v", s.found)
	}
}

func TestDamagedDiskBecomesHealthy(t *testing.T) {
	s := newConsensusTest()
	s.commitA()
	mustBe := func(when string, expendable bool) {
		t.Helper()
		if s.DiskExpendable(1, 2) != expendable {
			t.Errorf("%s: the group can do without node 2: %v", when, !expendable)
		}
	}
	mustBe("all are whole", true)
	sound := s.CopyDisk(1)
	s.DiskDamaged(1)
	mustBe("node 1 has lost something", false)
	damaged := s.CopyDisk(1)
	s.DiskReplaced(1, sound)
	mustBe("and has an older copy of its disk for a while", false)
	s.DiskReplaced(1, damaged)
	mustBe("and has its own disk again", false)
	s.JournalRewritten(1, 1, raft.State{Vote: vote(5, 1), Entries: []raft.Entry{entry(1, 5, "a")}})
	mustBe("and has copied its journal", false)
	s.SnapshotLost(1, 1, vote(5, 1))
	mustBe("and has noticed", false)
	s.Synced(1, 1, raft.Save{Vote: vote(5, 1), Entries: []raft.Entry{entry(1, 5, "a")}, Damaged: true})
	mustBe("and is being repaired", false)
	s.Synced(1, 1, raft.Save{Vote: vote(5, 1)})
	mustBe("and is whole again", true)
}

func TestCanCommit(t *testing.T) {
	s := newConsensusTest()
	s.commitA()
	mustBe := func(when string, decides bool, present ...check.Node) {
		t.Helper()
		if s.CanCommit(1, func(n check.Node) bool { return slices.Contains(present, n) }) != decides {
			t.Errorf("%s: %v decide: %v", when, present, !decides)
		}
	}
	mustBe("all are whole", true, 1, 3)
	mustBe("all are whole", false, 1)
	s.DiskDamaged(2)
	mustBe("node 2 has lost something", true, 1, 3)
	mustBe("node 2 has lost something", false, 1, 2)
	s.Synced(1, 2, raft.Save{Vote: vote(5, 1)})
	s.sync(1, vote(5, 1), members(2, 5, raft.Configuration{Voters: []raft.ID{1, 2}}))
	mustBe("a change of members may come", false, 1, 2, 3)
}

func TestDamagedSnapshotIsReplaced(t *testing.T) {
	s := newConsensusTest()
	for i := raft.Index(1); i <= 3; i++ {
		s.syncAll(entry(i, 5, "a"), 1, 2)
	}
	s.Led(1, 1, 5)
	for i := raft.Index(1); i <= 3; i++ {
		s.Applied(1, 1, entry(i, 5, "a"), 1)
	}
	save := func(i raft.Index) {
		s.Synced(1, 1, raft.Save{Vote: vote(5, 1), Snapshot: snapshot(i, 5, 1, 2, 3)})
	}
	mustBe := func(when string, expendable bool) {
		t.Helper()
		if s.DiskExpendable(1, 2) != expendable {
			t.Errorf("%s: the group can do without node 2: %v", when, !expendable)
		}
	}
	save(2)
	s.SnapshotDamaged(1, 1, 1)
	mustBe("nothing rests on what is damaged", true)
	s.SnapshotDamaged(1, 1, 2)
	mustBe("what the log rests on is damaged", false)
	s.Synced(1, 1, raft.Save{Vote: vote(5, 1)})
	mustBe("and the replica works on", false)
	s.JournalRewritten(1, 1, raft.State{Vote: vote(5, 1), Snapshot: snapshot(2, 5, 1, 2, 3), Entries: []raft.Entry{entry(3, 5, "a")}})
	mustBe("and has copied its journal", false)
	save(3)
	mustBe("and has another one", true)
	s.SnapshotDamaged(1, 1, 3)
	s.Restarted(1)
	s.SnapshotLost(1, 1, vote(5, 1))
	mustBe("and begins anew", false)
	s.TermReceived(1, 1, 2)
	s.TermReceived(1, 1, 3)
	s.Synced(1, 1, raft.Save{Vote: vote(5, 1)})
	mustBe("and is repaired", true)
	if len(s.found) > 0 {
		t.Errorf("found %v", s.found)
	}
}

func TestLateLeaderLacksLaterTerms(t *testing.T) {
	s := newConsensusTest()
	s.Led(1, 1, 5)
	s.sync(1, vote(5, 1), entry(1, 5, "a"))
	s.sync(2, vote(5, 1), entry(1, 5, "a"))
	s.Applied(1, 1, entry(1, 5, "a"), 1)
	s.Led(1, 3, 4) // its votes for term 4 were delayed for a long time
	if len(s.found) > 0 {
		t.Errorf("found %v", s.found)
	}
}

func TestConverged(t *testing.T) {
	s := newConsensusTest()
	s.commitA()
	err := s.Converged(1)
	if err == nil || !strings.Contains(err.Error(), "node 2 has applied the log of partition 0 only up to entry 0 of 1") {
		t.Fatalf("Converged: %v", err)
	}
	if lag := s.Lag(1); lag != 1 {
		t.Errorf("Lag is %d", lag)
	}
	if err := s.ConvergedExcept(1, 2); err == nil || !strings.Contains(err.Error(), "node 3 has applied") {
		t.Errorf("without node 2: %v", err)
	}
	s.Applied(1, 2, entry(1, 5, "a"), 1)
	if err := s.ConvergedExcept(1, 3); err != nil {
		t.Errorf("without node 3: %v", err)
	}
	s.sync(3, vote(5, 0), entry(1, 5, "a"))
	s.Applied(1, 3, entry(1, 5, "a"), 1)
	if err := s.Converged(1); err != nil || s.Lag(1) != 0 {
		t.Errorf("Converged: %v, %d entries are lacking", err, s.Lag(1))
	}
}

// A member that was removed and added again needs the log up to its removal, and then the whole log.
func TestLagAfterReturn(t *testing.T) {
	members := func(i raft.Index, ids ...raft.ID) raft.Entry {
		return raft.Entry{Index: i, Term: 5, Stamp: raft.Stamp(i), Kind: raft.Membership, Data: raft.Configuration{Voters: ids}.AppendTo(nil)}
	}
	log := []raft.Entry{entry(1, 5, "a"), entry(2, 5, "b"), members(3, 1, 2), members(4, 1, 2, 3), entry(5, 5, "c")}
	for _, c := range []struct {
		name  string
		held  int // entries in the log of node 3
		floor raft.Index
		want  int
	}{
		{"does not know of its removal", 1, 0, 2 + 5},
		{"knows that it is back", 0, 4, 5},
		{"holds what brought it back", 4, 0, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newConsensusTest()
			s.MembershipRequested(1)
			for n := range check.Node(2) {
				s.sync(n+1, vote(5, 1), log...)
			}
			for _, e := range log {
				s.Applied(1, 1, e, 1)
				s.Applied(1, 2, e, 1)
			}
			s.Synced(1, 3, raft.Save{Vote: vote(5, 0), Entries: log[:c.held], Floor: raft.Floor{Index: c.floor, Term: 5}})
			for _, e := range log[:c.held] {
				s.Applied(1, 3, e, 1)
			}
			if lag := s.Lag(1); lag != c.want || len(s.found) > 0 {
				t.Errorf("Lag is %d, want %d; found %v", lag, c.want, s.found)
			}
		})
	}
}

// tombstone returns the tombstone of a replica that was removed by the entry at index i in the given term.
func tombstone(i raft.Index, term raft.Term) raft.Tombstone {
	return raft.Tombstone{Floor: raft.Floor{Index: i, Term: term}, Configuration: raft.Configuration{Voters: []raft.ID{1, 2, 3}}}
}

func TestRemovedReplicaHoldsNothing(t *testing.T) {
	s := newConsensusTest()
	s.sync(4, vote(5, 1), entry(1, 5, "a"))
	s.commitA()
	if !s.HoldsLog(1, 4) {
		t.Error("an entry on a disk is not noticed")
	}
	left := tombstone(1, 5)
	left.Vote = vote(5, 1)
	s.ReplicaRemoved(1, 4, left)
	if s.HoldsLog(1, 4) || s.HoldsLog(1, 9) || len(s.found) > 0 {
		t.Errorf("a tombstone is taken for a log, or found %v", s.found)
	}
}

// A node whose disk was wiped must not send any more messages, and no check waits for it.
func TestWipedDisk(t *testing.T) {
	s := newConsensusTest()
	s.commitA()
	s.sync(3, vote(5, 0), entry(1, 5, "a"))
	s.Applied(1, 3, entry(1, 5, "a"), 1)
	s.MessageSent(1, 2)
	s.DiskWiped(2)
	if err := s.Converged(1); err != nil || s.HoldsLog(1, 2) || s.DiskExpendable(1, 3) || len(s.found) > 0 {
		t.Errorf("Converged: %v; node 2 holds a log: %t; found %v", err, s.HoldsLog(1, 2), s.found)
	}
	s.MessageSent(1, 2)
	if len(s.found) != 1 || s.found[0].Check != check.DamagedAbstains {
		t.Errorf("found %v", s.found)
	}
}

// Node 1 leads term 5 and has applied index 1. Node 3 knows nothing of this.
func TestReadsAreFresh(t *testing.T) {
	of := func(n check.Node) check.ReadID { return check.ReadID{Client: 9, Number: 1, Node: n} }
	cases := map[string]struct {
		check string // the check that must fail, or empty
		tell  func(s *consensusTest)
	}{
		"read of what is committed": {"", func(s *consensusTest) {
			s.ReadRequested(1, of(1))
			s.ReadAnswered(1, of(1))
		}},
		"read from before another leader committed": {check.LeaseDisjointness, func(s *consensusTest) {
			s.Led(1, 3, 4)
			s.ReadRequested(1, of(3))
			s.ReadAnswered(1, of(3))
		}},
		"read from before this leader committed": {check.FreshReads, func(s *consensusTest) {
			s.Restarted(1)
			s.ReadRequested(1, of(1))
			s.ReadAnswered(1, of(1))
		}},
		"answer to a read that was not seen": {"", func(s *consensusTest) { s.ReadAnswered(1, of(3)) }},
	}
	for name, c := range cases {
		s := newConsensusTest()
		s.commitA()
		c.tell(s)
		s.expect(t, name, c.check)
	}
}

// A read may or may not see an entry that is committed while the read is in flight.
func TestReadMayMissLaterWrites(t *testing.T) {
	s, q := newConsensusTest(), check.ReadID{Client: 9, Number: 1, Node: 3}
	s.ReadRequested(1, q)
	s.commitA()
	s.ReadRequested(1, q) // a second copy; the answer may be to the first
	s.ReadAnswered(1, q)
	s.expect(t, "asked before", "")
	s.ReadRequested(1, q) // the answer was lost, and another copy of the first request is still in flight
	s.ReadAnswered(1, q)
	s.expect(t, "asked before, and answered", "")
}

func (s *consensusTest) expect(t *testing.T, name, want string) {
	t.Helper()
	switch {
	case want == "" && len(s.found) > 0:
		t.Errorf("%s: %v", name, s.found)
	case want != "" && (len(s.found) != 1 || s.found[0].Check != want):
		t.Errorf("%s: %v, want one violation of %s", name, s.found, want)
	}
}

// quiesced sets up an idle replica with two entries, of which its snapshot covers the first, and returns its status.
func settledReplica() (*consensusTest, raft.Status) {
	s := newConsensusTest()
	s.commitA()
	s.syncAll(entry(2, 5, "bc"), 1, 2)
	s.Applied(1, 1, entry(2, 5, "bc"), 2)
	s.Synced(1, 1, raft.Save{Vote: vote(5, 1), Snapshot: snapshot(1, 5, 1, 2, 3)})
	return s, raft.Status{
		ID: 1, Vote: vote(5, 1), Commit: 2, Delivered: 2, Durable: 2, Last: 2, Snapshot: 1, First: 2,
		LogBytes: 2 + raft.EntryOverhead,
	}
}

func TestStatusMustBeTrue(t *testing.T) {
	s, truth := settledReplica()
	s.StatusReported(1, truth)
	trailing := truth
	trailing.First, trailing.LogBytes = 1, 3+2*raft.EntryOverhead // entries kept for a follower that lags slightly
	s.StatusReported(1, trailing)
	if len(s.found) > 0 {
		t.Errorf("the truth is refused: %v", s.found)
	}
	for what, lie := range map[string]func(*raft.Status){ // any order: the iterations are independent
		"term":      func(r *raft.Status) { r.Vote.Term++ },
		"last":      func(r *raft.Status) { r.Last++ },
		"durable":   func(r *raft.Status) { r.Durable-- },
		"commit":    func(r *raft.Status) { r.Commit-- },
		"delivered": func(r *raft.Status) { r.Delivered-- },
		"snapshot":  func(r *raft.Status) { r.Snapshot-- },
		"weight":    func(r *raft.Status) { r.LogBytes++ },
		"refused":   func(r *raft.Status) { r.Refused++ },
	} {
		s, stated := settledReplica()
		lie(&stated)
		s.StatusReported(1, stated)
		if len(s.found) == 0 || s.found[0].Check != check.StatusTrue {
			t.Errorf("%s: found %v", what, s.found)
		}
	}
}

func TestDiskUntouched(t *testing.T) {
	s, _ := settledReplica()
	if !s.DiskUntouched(1, 1) || s.DiskUntouched(1, 4) {
		t.Error("1 is a member and sound, 4 is no member")
	}
	s.DiskDamaged(1)
	if s.DiskUntouched(1, 1) {
		t.Error("the harness has damaged the disk of 1")
	}
}
