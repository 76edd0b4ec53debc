package peer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// beat sends a heartbeat with the leader's commit index, and returns the follower's report.
func (s *stage) beat(commit raft.Index) raft.FetchReport {
	s.saved()
	s.take()
	s.turn(from(2, raft.Message{Kind: raft.Heartbeat, Term: 1, Round: uint64(commit), Commit: commit}))
	answers := messages(s.take())
	if len(answers) != 1 {
		s.t.Fatalf("the answers to a heartbeat are %v", answers)
	}
	answer := answers[0]
	return raft.FetchReport{Index: answer.Hint, Paused: answer.Paused}
}

func TestOnlyARunningFetchAsksForABacklog(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	for i, c := range []struct {
		progress snapshot.Progress
		stage    message.CatchUpStage
		report   raft.FetchReport
	}{
		{snapshot.Progress{LacksSpace: true}, message.AwaitingSpace, raft.FetchReport{Paused: true}},
		{snapshot.Progress{Index: 3, Queued: true}, message.AwaitingTransfer, raft.FetchReport{Index: 3, Paused: true}},
		{snapshot.Progress{Index: 3, Received: 1, Pieces: 4}, message.FetchingSnapshot, raft.FetchReport{Index: 3}},
	} {
		s.turn(offer(3))
		s.turn(c.progress)
		if report, stage := s.beat(raft.Index(3+i)), s.status().CatchUp.Stage; report != c.report || stage != c.stage {
			t.Errorf("after %+v, the replica is %v and reports %+v", c.progress, stage, report)
		}
	}
}

func TestReplicaFollowsTheLogAfterAQuickRound(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(offer(3))
	s.beat(4)
	s.install(3)
	for _, c := range []struct {
		entry raft.Index
		took  time.Duration
		want  message.CatchUpStage
	}{
		{4, time.Minute, message.ReplayingLog},
		{5, heartbeat, message.FollowingLog},
	} {
		s.Time += c.took
		s.beat(c.entry + 1) // the leader stays ahead
		entries := []raft.Entry{word(c.entry, 1, "w")}
		s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Index: c.entry - 1, LogTerm: 1, Commit: c.entry, Entries: entries}))
		s.saved()
		if got := s.status(); got.Raft.Delivered != c.entry || got.CatchUp.Stage != c.want {
			t.Errorf("after a round of %v, the replica is %v at entry %d", c.took, got.CatchUp.Stage, got.Raft.Delivered)
		}
	}
}

func TestFollowerThatIsLeftBehindFetchesNothingUntilItHasSpace(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &cappedTape{} }, 1, 2, 3)
	large := from(2, raft.Message{Kind: raft.OfferSnapshot, Term: 1, Index: 3, LogTerm: 1, SnapshotKiB: 1 << 10})
	s.turn(post{node, leftBehind(1)})
	s.take()
	s.turn(large)
	expect(t, "without space", asked(s.take()))
	if !s.beat(3).Paused {
		t.Error("it asks for a backlog")
	}
	s.turn(from(2, raft.Message{Kind: raft.OfferSnapshot, Term: 1, Index: 3, LogTerm: 1, SnapshotKiB: 1 << 10, Needed: true}))
	expect(t, "while its group needs it", asked(s.take()), "fetch 3@1 from 2")
	s.turn(post{node, peer.DiskLimits{}}, large)
	expect(t, "with space", asked(s.take()), "fetch 3@1 from 2")
}

func TestFullFollowerGetsASnapshotInPlaceOfALongerBacklog(t *testing.T) {
	for _, c := range []struct{ stateBytes, wantSnapshots int }{{1000, 1}, {30_000, 0}} {
		s := startWith(t, raft.State{}, func(config *peer.Config) { config.Machine = &sizedTape{bytes: c.stateBytes} }, 1, 2, 3)
		s.elect()
		s.turn(command(1, strings.Repeat("x", 20_000)))
		s.saved()
		s.passWithout3(heartbeat)
		s.turn(post{node, peer.DiskLimits{Full: []peer.FullDisk{{Node: 3}}}})
		if got := len(writes(s.take())); got != c.wantSnapshots {
			t.Errorf("with a state of %d bytes, the leader began %d snapshots", c.stateBytes, got)
		}
	}
}

func TestOfferSaysWhetherTheGroupHasStoppedCommitting(t *testing.T) {
	s := leadWithLaggingVoter(t)
	s.passWithout3(heartbeat)
	s.turn(post{node, journal.Compact{Group: group}})
	s.keep()
	s.saved()
	s.turn(post{node, peer.DiskLimits{Full: []peer.FullDisk{{Node: 3, Starved: true}}}})
	// Both followers answer heartbeats, and neither stores an entry.
	lastOfferAfter := func(d time.Duration) (offer raft.Message) {
		for ; d > 0; d -= heartbeat {
			s.pass(heartbeat)
			for _, m := range messages(s.take()) {
				switch {
				case m.Kind == raft.Heartbeat:
					s.turn(from(m.To, obedience(m)))
				case m.Kind == raft.AppendEntries && m.To == 3:
					s.turn(from(3, raft.Message{Kind: raft.RejectEntries, Term: m.Term, Index: m.Index}))
				case m.Kind == raft.OfferSnapshot:
					offer = m
				}
			}
		}
		return offer
	}
	for _, step := range []struct {
		name         string
		write        bool
		wait         time.Duration
		wantIsNeeded bool
	}{
		{"all entries are committed", false, 3 * time.Second, false},
		{"an entry has waited for one second", true, time.Second, false},
		{"it has waited for three seconds", false, 2 * time.Second, true},
	} {
		if step.write {
			s.turn(command(2, "delete"))
			s.saved()
		}
		if offer := lastOfferAfter(step.wait); offer.To != 3 || offer.Needed != step.wantIsNeeded {
			t.Errorf("%s: the last offer is %v, and says that its receiver is needed: %v", step.name, offer, offer.Needed)
		}
	}
}

func TestEntriesSayWhetherTheGroupHasStoppedCommitting(t *testing.T) {
	for wait, wantIsNeeded := range map[time.Duration]bool{time.Second: false, 3 * time.Second: true} {
		s := leadWithLaggingVoter(t)
		// Both followers answer heartbeats, and neither stores the first write.
		for left := wait; left > 0; left -= heartbeat {
			s.pass(heartbeat)
			for _, m := range messages(s.take()) {
				if m.Kind == raft.Heartbeat {
					s.turn(from(m.To, obedience(m)))
				}
			}
		}
		s.turn(command(2, "delete"))
		s.saved()
		sent := messages(s.take())
		at := slices.IndexFunc(sent, func(m raft.Message) bool { return m.To == 3 && len(m.Entries) > 0 })
		if at < 0 || sent[at].Needed != wantIsNeeded {
			t.Errorf("after %v without a commit, it sent %v, want entries for voter 3 with Needed = %v", wait, sent, wantIsNeeded)
		}
	}
}
