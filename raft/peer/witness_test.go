package peer_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

func TestACopyIsNoSecondWitness(t *testing.T) {
	type report struct {
		offset  uint64 // from the digest of replica 1
		witness raft.ID
	}
	for name, c := range map[string]struct {
		reports     []report // of the replicas 2 and up
		quarantined bool
	}{
		"two witnesses":                      {[]report{{1, 2}, {1, 3}}, true},
		"a replica and its copy":             {[]report{{1, 2}, {1, 2}}, false},
		"a copy of an earlier release":       {[]report{{1, 0}, {1, 2}}, false},
		"two copies of a removed replica":    {[]report{{1, 9}, {1, 9}}, false},
		"copies of two removed replicas":     {[]report{{1, 8}, {1, 9}}, true},
		"its own copy and another witness":   {[]report{{1, 1}, {1, 3}}, true},
		"two of four witnesses":              {[]report{{1, 2}, {1, 2}, {1, 4}, {0, 5}}, false},
		"two of three witnesses":             {[]report{{1, 2}, {1, 2}, {1, 4}, {0, 1}}, true},
		"most witnesses, but too few voters": {[]report{{1, 2}, {1, 3}, {0, 1}, {0, 1}}, false},
	} {
		s, _ := leadComparing(t, 0, []raft.ID{1, 2, 3, 4, 5}[:1+len(c.reports)]...)
		s.compare()
		own := s.status().Comparison
		for i, r := range c.reports {
			s.turn(post{replica(raft.ID(i + 2)), peer.Digest{Entry: own.Entry, Hash: own.Digest + r.offset, Witness: r.witness}})
		}
		if got := s.status().Comparison; !got.Differs || (got.Stage == message.Quarantined) != c.quarantined {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestTheChecksumsOfCopiesStopNobody(t *testing.T) {
	s := follower(t, every, 1, 2, 3)
	s.turn(tells(2, every, 1), post{replica(3), peer.Checksum{Index: every, Hash: 1, Witness: 2}})
	s.follow(2 * every)
	s.mustRun("against the leader and its copy")
}

// capturedWitness has the replica write a snapshot, and returns the witness that it records.
func (s *stage) capturedWitness() raft.ID {
	s.take()
	s.turn(journal.Compact{})
	last, _ := s.keep()
	return last.Witness
}

func TestTheWitnessPassesThroughSnapshots(t *testing.T) {
	for recorded, want := range map[raft.ID]raft.ID{9: 9, raft.None: 2} {
		s := start(t, raft.State{}, 1, 2, 3)
		s.turn(offer(3))
		s.turn(fetched(3))
		for i := range 3 {
			loaded := piece(3, i)
			loaded.Witness = recorded
			s.turn(loaded)
		}
		s.saved()
		s.follow(4)
		if got := s.capturedWitness(); got != want {
			t.Errorf("after a snapshot of witness %d from replica 2, the witness is %d", recorded, got)
		}
	}
}

// startCopy starts a leader on a snapshot of replica 2.
func startCopy(t *testing.T, interval time.Duration) *stage {
	s := startWith(t, raft.State{Vote: raft.Vote{Term: 1}, Snapshot: state(3)}, func(c *peer.Config) {
		c.Machine, c.CompareInterval = &comparingTape{mayEnd: true}, interval
	}, 1, 2, 3)
	s.turn(snapshot.Loaded{Group: group, Snapshot: state(3), Last: true, Witness: 2})
	s.elect()
	return s
}

func (m *comparingTape) Restore() peer.Restorer              { return m }
func (m *comparingTape) Add([]byte) error                    { return nil }
func (m *comparingTape) Machine() (peer.StateMachine, error) { return m, nil }

func TestACopyIsAWitnessOnlyAfterAllWereEqual(t *testing.T) {
	for name, c := range map[string]struct {
		offsets []uint64
		want    raft.ID
	}{
		"incomplete": {[]uint64{0}, 2},
		"different":  {[]uint64{0, 1}, 2},
		"equal":      {[]uint64{0, 0}, 1},
	} {
		s := startCopy(t, 0)
		s.compare()
		for i, offset := range c.offsets {
			s.digestFrom(raft.ID(i+2), offset)
		}
		if got := s.capturedWitness(); got != c.want {
			t.Errorf("%s: the witness is %d", name, got)
		}
	}
}

func TestACopyHastensTheNextComparison(t *testing.T) {
	for witness, isCompared := range map[raft.ID]bool{raft.None: false, 1: true} {
		s, _ := leadComparing(t, 24*time.Hour, 1, 2, 3)
		s.turn(post{replica(2), peer.Checksum{Index: every, Hash: every, Witness: witness}})
		s.work(2 * time.Minute)
		if got := s.status().Comparison; (got.Entry != 0) != isCompared {
			t.Errorf("two minutes after a checksum with witness %d: %+v", witness, got)
		}
	}
}

func TestAReplicaYieldsOnlyToATrustedLeaderThatDiffers(t *testing.T) {
	for name, c := range map[string]struct {
		request      message.RebuildRequest
		leaderOffset uint64
		quarantined  bool
	}{
		"the leader differs":    {message.RebuildRequest{Trusted: 2, Comparison: 1}, 1, true},
		"the leader agrees":     {message.RebuildRequest{Trusted: 2, Comparison: 1}, 0, false},
		"a follower differs":    {message.RebuildRequest{Trusted: 3, Comparison: 1}, 0, false},
		"an earlier comparison": {message.RebuildRequest{Trusted: 2}, 1, false},
		"nobody is trusted":     {message.RebuildRequest{Applied: 1, Comparison: 1}, 1, false},
	} {
		s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &comparingTape{mayEnd: true} }, 1, 2, 3)
		entry := word(1, 1, "compare")
		s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Entries: []raft.Entry{entry}, Commit: 1}))
		s.saved()
		s.turn()
		s.digestFrom(2, c.leaderOffset)
		s.digestFrom(3, 2)
		s.turn(c.request, c.request) // a duplicate must not erase the replica
		if got := s.status(); (got.Comparison.Stage == message.Quarantined) != c.quarantined || got.Raft.Damaged {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
