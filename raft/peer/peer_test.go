package peer_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
)

// expect compares lists of words.
func expect(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: %q, not %q", what, got, want)
	}
}

func TestOrderOfOutput(t *testing.T) {
	s := lead(t, 1, 2)
	s.turn(command(1, "a"))
	s.saved()
	s.take()
	s.turn(from(2, raft.Message{Kind: raft.AcceptEntries, Term: s.term(), Index: 2}), command(2, "b"))
	expect(t, "sent", kinds(s.take()), "journal.Append", "AppendEntries", "message.Response")
}

func TestOneStepForEachTurn(t *testing.T) {
	s := lead(t, 1, 2)
	s.turn(command(1, "a"), query(2, "q"), command(3, "b"), command(4, "c"))
	sent := s.take()
	if got := saves(sent); len(got) != 1 || len(got[0].Entries) != 3 {
		t.Errorf("three commands of one turn were saved as %v", got)
	}
	if got := messages(sent); len(got) != 2 || len(got[1].Entries) != 3 { // a heartbeat for the read
		t.Errorf("three commands of one turn were sent as %v", got)
	}
}

func TestVoteIsDurableBeforeSent(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(from(2, raft.Message{Kind: raft.RequestVote, Term: 1}))
	if got := saves(s.Sent); len(got) != 1 || got[0].Vote != (raft.Vote{Term: 1, For: 2}) {
		t.Fatalf("saved %v", got)
	}
	s.turn()
	expect(t, "before the sync", kinds(s.Sent), "journal.Append")
	s.saved()
	expect(t, "after the sync", kinds(s.Sent), "journal.Append", "GrantVote")
}

func TestEntriesAreDurableBeforeAcknowledged(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Entries: []raft.Entry{noOp(1, 1)}}))
	if got := saves(s.Sent); len(got) != 1 || len(got[0].Entries) != 1 {
		t.Fatalf("saved %v", got)
	}
	if got := messages(s.Sent); len(got) > 0 {
		t.Errorf("before the sync it sent %v", got)
	}
	s.saved()
	if got := messages(s.Sent); len(got) != 1 || got[0].Kind != raft.AcceptEntries {
		t.Errorf("after the sync it sent %v", got)
	}
}

// A group of one voter has no other copy, so a command may be neither answered nor read before it is on the only disk.
func TestGroupOfOneAnswersDurableCommands(t *testing.T) {
	s := lead(t, 1)
	s.turn(command(1, "a"))
	s.turn(query(2, "q"))
	s.pass(heartbeat)
	expect(t, "before the sync", responses(s.take()), "2 Done q= at 2s")
	s.turn(command(3, "b"))
	s.saved()
	expect(t, "after the sync", responses(s.take()), "1 Done a@2", "3 Done b@3")
}

func TestEarlierSync(t *testing.T) {
	s := lead(t, 1)
	s.turn(command(1, "a"))
	first := s.newest
	s.turn(command(2, "b"))
	s.sync(first)
	expect(t, "after the first sync", responses(s.take()), "1 Done a@2")
}

func TestCommand(t *testing.T) {
	s := lead(t, 1, 2, 3)
	s.turn(message.Request{ID: 9, Seen: 5e9, Body: []byte("a")})
	s.saved()
	expect(t, "with one copy", responses(s.take()))
	s.turn(from(3, raft.Message{Kind: raft.AcceptEntries, Term: s.term(), Index: 2}))
	sent := s.take()
	expect(t, "with two", responses(sent), "9 Done a@2")
	want := message.Response{ID: 9, Outcome: message.Done, Leader: 1, Body: []byte("a@2"), Stamp: 5e9 + 1, Position: 2}
	if got := sent[len(sent)-1].Message; !reflect.DeepEqual(got, want) {
		t.Errorf("answered %+v", got)
	}
}

func TestMachineAppliesEveryEntry(t *testing.T) {
	s := lead(t, 1)
	s.turn(command(1, "a"))
	s.saved()
	if got := s.machine.applied; len(got) != 2 || got[0].Kind != raft.NoOp || got[1].Kind != raft.Command {
		t.Errorf("applied %v", got)
	}
}

func TestRestartedPeerAppliesCommittedEntries(t *testing.T) {
	entries := []raft.Entry{noOp(1, 1), word(2, 1, "a"), word(3, 3, "b")}
	s := start(t, raft.State{Vote: raft.Vote{Term: 3}, Entries: entries}, 1, 2, 3)
	s.turn(query(1, "q"))
	expect(t, "before it heard of a leader", responses(s.take()), "1 NotLeader ")
	if len(s.machine.applied) > 0 {
		t.Errorf("applied %v", s.machine.applied)
	}
	s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 3, Index: 3, LogTerm: 3, Commit: 2}))
	expect(t, "after the leader told its commit index", s.machine.words, "a")
}

func TestOwnerLearnsLeader(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(from(2, raft.Message{Kind: raft.Heartbeat, Term: 4, Round: 1}))
	s.turn(from(2, raft.Message{Kind: raft.Heartbeat, Term: 4, Round: 2}))
	s.turn(from(3, raft.Message{Kind: raft.Heartbeat, Term: 5, Round: 1}))
	s.turn(from(3, raft.Message{Kind: raft.Heartbeat, Term: 6, Round: 1}))
	s.pass(2 * election)
	var got []peer.LeaderInfo
	for _, e := range s.take() {
		if led, is := e.Message.(peer.LeaderInfo); is && e.To == node {
			got = append(got, led)
		}
	}
	all := []raft.ID{1, 2, 3}
	want := []peer.LeaderInfo{{group, 2, 4, all}, {group, 3, 5, all}, {group, 3, 6, all}, {group, raft.None, 6, all}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the owner heard %v", got)
	}
}

func TestOneTimer(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	for i := range uint64(50) {
		s.turn(from(2, raft.Message{Kind: raft.Heartbeat, Term: 1, Round: i}))
		s.pass(heartbeat / 2)
		if n, _ := s.Timers(); n != 1 {
			t.Fatalf("%d timers run", n)
		}
	}
	// Every heartbeat postpones the deadline. The timer is reset only when it fires.
	if n := s.Set; n > 5 {
		t.Errorf("%d timers were started in 25 heartbeats", n)
	}
}

// A new leader's first heartbeat is due long before its election timeout would have been.
func TestEarlierDeadline(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.elect()
	if running, first := s.Timers(); running != 1 || first > s.Time+heartbeat {
		t.Errorf("%d timers run, the first until %v; it is %v", running, first, s.Time)
	}
}

func TestInvalidMessagesAreIgnored(t *testing.T) {
	vote := raft.Message{Kind: raft.RequestVote, From: 2, To: 1, Term: 9}
	big := word(1, 9, "")
	big.Data = make([]byte, peer.MaxBodyBytes+1)
	huge := raft.Message{Kind: raft.AppendEntries, From: 2, To: 1, Term: 9, Entries: []raft.Entry{big}}
	misdirected := vote
	misdirected.To = 3
	cases := map[string]post{
		"in the name of another":      {replica(3), vote},
		"by a client":                 {alice, vote},
		"by another actor":            {actors.Ref{Node: 2, Name: "node"}, vote},
		"by a peer of another group":  {actors.Ref{Node: 2, Name: message.PeerName(group + 1)}, vote},
		"without sender":              {actors.Ref{}, vote},
		"to another":                  {replica(2), misdirected},
		"with an entry that is huge":  {replica(2), huge},
		"of a kind that is not known": from(2, raft.Message{Kind: 200, Term: 9}),
	}
	for name, p := range cases { // any order: the cases are independent
		s := start(t, raft.State{}, 1, 2, 3)
		s.turn(p)
		if len(s.Sent) > 0 || s.term() != 0 || s.raft().Refused != 1 {
			t.Errorf("%s: sent %v, status %+v", name, s.Sent, s.raft())
		}
	}
}

// The entry that adds a member may not have arrived yet.
func TestMessageOfUnknownReplica(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(from(4, raft.Message{Kind: raft.RequestVote, Term: 9}))
	if s.term() != 9 || s.raft().Refused != 0 {
		t.Errorf("status %+v", s.raft())
	}
}

func TestGarbageIsLoggedRarely(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	for range 1000 {
		s.turn(post{alice, raft.Message{Kind: raft.RequestVote, From: 2, To: 1, Term: 9}})
	}
	if n := s.raft().Refused; n != 1000 {
		t.Errorf("%d messages were counted", n)
	}
	if n := s.logged; n != 10 { // the powers of two up to 512
		t.Errorf("%d messages were logged", n)
	}
}

func TestStatus(t *testing.T) {
	s := lead(t, 1)
	s.turn(command(1, "a"))
	s.saved()
	got := s.status()
	if got.Group != group || got.Summary != (message.Summary{Items: 1, Hash: 2}) || got.Raft.Delivered != 2 {
		t.Errorf("status %+v", got)
	}
}

func noOp(i raft.Index, term raft.Term) raft.Entry {
	return raft.Entry{Index: i, Term: term, Stamp: raft.Stamp(i), Kind: raft.NoOp}
}

func word(i raft.Index, term raft.Term, w string) raft.Entry {
	return raft.Entry{Index: i, Term: term, Stamp: raft.Stamp(i), Kind: raft.Command, Data: []byte(w)}
}

// quiesced returns a peer that its leader, replica 2, has quiesced.
func quiesced(t *testing.T) *stage {
	t.Helper()
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Commit: 1, Entries: []raft.Entry{word(1, 1, "a")}}))
	s.saved()
	s.turn(from(2, raft.Message{Kind: raft.Quiesce, Term: 1, Index: 1, LogTerm: 1, Round: 1}))
	if !s.raft().Quiesced {
		t.Fatalf("it is not quiescent: %+v", s.raft())
	}
	s.take()
	return s
}

func TestQuiescentPeerHasNoTimer(t *testing.T) {
	s := quiesced(t)
	if n, _ := s.Timers(); n > 0 {
		t.Errorf("%d timers run", n)
	}
	s.turn(from(2, raft.Message{Kind: raft.Heartbeat, Term: 1, Round: 2}))
	if n, _ := s.Timers(); n != 1 {
		t.Errorf("awake, %d timers run", n)
	}
}

func TestLivenessWakesPeer(t *testing.T) {
	for name, news := range map[string]peer.NodeLiveness{ // any order: the cases are independent
		"its leader is silent":      {Node: 2, Silent: true},
		"its leader has restarted":  {Node: 2},
		"another node is silent":    {Node: 3, Silent: true},
		"a node of other groups is": {Node: 9, Silent: true},
	} {
		s := quiesced(t)
		s.turn(news)
		if s.raft().Quiesced != (news.Node != 2) {
			t.Errorf("%s: %+v", name, s.raft())
		}
		s.pass(2 * election)
		if campaigns := len(s.take()) > 0; campaigns != (news.Node == 2) {
			t.Errorf("%s: it campaigns: %v", name, campaigns)
		}
	}
}

// An offer to quiesce from a leader that is silent is stale.
func TestNoQuiescenceUnderSilentLeader(t *testing.T) {
	for _, silent := range []bool{false, true} {
		s := quiesced(t)
		s.turn(peer.NodeLiveness{Node: 2, Silent: silent})
		s.turn(from(2, raft.Message{Kind: raft.Quiesce, Term: 1, Index: 1, LogTerm: 1, Round: 2}))
		if s.raft().Quiesced == silent {
			t.Errorf("silent %v: %+v", silent, s.raft())
		}
	}
}
