package peer_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
)

func lastSpace(id actors.NodeID) peer.FullDisk {
	return peer.FullDisk{Node: id, Starved: true, Exhausted: true, DeletionsOnly: true}
}

// leadWithLaggingVoter returns the leader of three voters, with an entry that voter 3 has not received.
func leadWithLaggingVoter(t *testing.T) *stage {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = &classifyingTape{} }, 1, 2, 3)
	s.elect()
	s.turn(command(1, "write"))
	s.saved()
	return s
}

// passWithout3 lets time pass while only voter 2 answers.
func (s *stage) passWithout3(d time.Duration) {
	for ; d > 0; d -= heartbeat {
		s.answerAs2(messages(s.take()))
		s.pass(heartbeat)
	}
}

func (s *stage) answerAs2(sent []raft.Message) {
	for _, m := range sent {
		if answer := obedience(m); m.To == 2 && answer.Kind != 0 {
			s.turn(from(2, answer))
		}
	}
}

// spaceRequestFor sends a command, and returns the request for disk space that it causes.
func (s *stage) spaceRequestFor(body string) (peer.SpaceRequest, bool) {
	s.turn(command(2, body))
	return s.takeSpaceRequest()
}

// takeSpaceRequest takes the replica's messages, and returns the first request for disk space among them.
func (s *stage) takeSpaceRequest() (peer.SpaceRequest, bool) {
	for _, sent := range s.take() {
		if q, is := sent.Message.(peer.SpaceRequest); is {
			return q, true
		}
	}
	return peer.SpaceRequest{}, false
}

func TestPopsSpareTheLastSpaceOfANeededFollower(t *testing.T) {
	for exhausted, want := range map[actors.NodeID]bool{2: false, 3: true} {
		s := leadWithLaggingVoter(t)
		s.turn(post{node, peer.DiskLimits{Share: 1, Full: []peer.FullDisk{lastSpace(exhausted)}}})
		s.passWithout3(time.Second)
		if _, got := s.spaceRequestFor("pop"); got != want {
			t.Errorf("with node %d exhausted, a pop requests space: %v, want %v", exhausted, got, want)
		}
	}
}

func TestReclaimingFollowerDoesNotBecomeStalled(t *testing.T) {
	const long = 3 * time.Second
	for _, c := range []struct {
		name          string
		before, after time.Duration // how long voter 3 lags before and after it reclaims space
		wantHeeded    bool
	}{
		{"it has just finished", 0, heartbeat, true},
		{"it stores nothing afterwards", 0, time.Second, false},
		{"it was stalled before", long, 0, false},
	} {
		s := leadWithLaggingVoter(t)
		s.passWithout3(c.before)
		s.turn(post{node, peer.DiskLimits{Share: 1, Reclaiming: []actors.NodeID{3}}})
		s.passWithout3(long)
		s.turn(post{node, peer.DiskLimits{Share: 1, Hold: true}})
		s.passWithout3(c.after)
		if q, asked := s.spaceRequestFor("write"); !asked || q.Members.Has(3) != c.wantHeeded {
			t.Errorf("%s: a write needs space on %v, want voter 3 included: %v", c.name, q.Members, c.wantHeeded)
		}
	}
}
