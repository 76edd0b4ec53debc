package peer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

func leftBehind(id actors.NodeID) peer.DiskLimits {
	return peer.DiskLimits{Share: 1, Hold: true, Full: []peer.FullDisk{lastSpace(id)}, LeftBehind: []actors.NodeID{id}}
}

func TestLeaderContinuesWithoutAFollowerThatIsLeftBehind(t *testing.T) {
	for _, otherIsSilent := range []bool{false, true} {
		s := leadWithLaggingVoter(t)
		s.turn(post{node, leftBehind(3)})
		s.passWithout3(3 * time.Second)
		s.turn(post{node, peer.NodeLiveness{Node: 2, Silent: otherIsSilent}})
		q, asked := s.spaceRequestFor("write")
		if continues := asked && q.For == peer.NewGrowth && !q.Members.Has(3); continues == otherIsSilent {
			t.Errorf("the other follower is silent: %v, and a write requests %+v", otherIsSilent, q)
		}
	}
}

func TestFollowerThatIsLeftBehindKeepsItsReserve(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &cappedTape{} }, 1, 2, 3)
	s.follow(1)
	s.turn(post{node, leftBehind(1)})
	s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 1, LogTerm: 1, Entries: []raft.Entry{word(2, 1, "pop")}}))
	var got []peer.Purpose
	for _, sent := range s.take() {
		if q, is := sent.Message.(peer.SpaceRequest); is {
			got = append(got, q.For)
		}
	}
	if !slices.Equal(got, []peer.Purpose{peer.Dispensable}) {
		t.Errorf("it requested space for %v", got)
	}
}

func TestFollowerThatIsLeftBehindStoresDataOnlyIfItIsNeeded(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &cappedTape{} }, 1, 2, 3)
	s.follow(1)
	s.pass(10 * time.Second)
	s.turn(post{node, leftBehind(1)})
	var got []peer.Purpose
	for _, isNeeded := range []bool{false, false, true} {
		entries := []raft.Entry{word(2, 1, strings.Repeat("+", 1000))}
		s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 1, LogTerm: 1, Entries: entries, Needed: isNeeded}))
		for _, sent := range s.take() {
			if q, is := sent.Message.(peer.SpaceRequest); is {
				got = append(got, q.For)
			}
		}
		s.turn(post{node, peer.SpaceAnswer{}})
	}
	if want := []peer.Purpose{peer.Dispensable, peer.Dispensable, peer.Essential}; !slices.Equal(got, want) {
		t.Errorf("it requested space for %v, want %v", got, want)
	}
}

func TestFollowerThatIsLeftBehindRedirectsSessionReads(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &sessionTape{} }, 1, 2, 3)
	s.follow(1)
	s.turn(from(2, raft.Message{Kind: raft.Heartbeat, Term: 1, Index: 1, LogTerm: 1, Commit: 1, Round: 1, Closed: 1}))
	s.turn(sessionQuery(1, 1))
	s.turn(post{node, leftBehind(1)})
	s.turn(sessionQuery(2, 1))
	s.expectResponses("1 Done quick", "2 NotLeader ")
}

func TestOnlyDeletionsCauseSnapshotsForAFollowerThatIsLeftBehind(t *testing.T) {
	machine := &sizedTape{bytes: 1000}
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = machine }, 1, 2, 3)
	s.elect()
	s.turn(post{node, peer.DiskLimits{Full: []peer.FullDisk{lastSpace(3)}, LeftBehind: []actors.NodeID{3}}})
	for i, step := range []struct{ stateBytes, wantSnapshots int }{{1000, 1}, {2000, 0}, {2000, 0}, {1500, 1}} {
		machine.bytes = step.stateBytes
		s.turn(command(uint64(i+1), strings.Repeat("x", 500)))
		s.saved()
		snapshots := 0
		for range 10 * time.Second / heartbeat {
			sent := s.take()
			for _, w := range writes(sent) {
				snapshots++
				done := wrote(w)
				done.Done = true
				s.turn(done)
				s.saved()
			}
			s.answerAs2(messages(sent))
			s.pass(heartbeat)
		}
		if snapshots != step.wantSnapshots {
			t.Errorf("write %d caused %d snapshots, want %d", i+1, snapshots, step.wantSnapshots)
		}
	}
}

func TestFollowerThatIsLeftBehindFetchesOnceSpaceReturns(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &cappedTape{} }, 1, 2, 3)
	s.follow(1)
	isFetch := func(sent actorstest.Sent) bool {
		_, is := sent.Message.(snapshot.Fetch)
		return is
	}
	for _, limits := range []peer.DiskLimits{leftBehind(1), {LeftBehind: []actors.NodeID{1}}} {
		s.turn(post{node, limits})
		s.turn(from(2, raft.Message{Kind: raft.OfferSnapshot, Term: 1, Index: 9, LogTerm: 1, SnapshotKiB: 1}))
		if fetches := slices.ContainsFunc(s.take(), isFetch); fetches != (limits.Full == nil) {
			t.Errorf("with the full disks %v, it fetches a larger snapshot: %v", limits.Full, fetches)
		}
	}
}
