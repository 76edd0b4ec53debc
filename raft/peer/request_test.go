package peer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
)

func TestFollowerNamesLeader(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(from(2, raft.Message{Kind: raft.Heartbeat, Term: 1, Round: 1}))
	s.turn(command(1, "a"), query(2, "q"))
	sent := s.take()
	expect(t, "answers", responses(sent), "1 NotLeader ", "2 NotLeader ")
	if r := sent[len(sent)-1].Message.(message.Response); r.Leader != 2 {
		t.Errorf("the hint is %d", r.Leader)
	}
}

func TestDeposedLeaderAnswersUnknown(t *testing.T) {
	s := lead(t, 1, 2, 3)
	s.turn(command(1, "a"), command(2, "b"), query(3, "q"))
	s.turn(from(3, raft.Message{Kind: raft.Outdated, Term: s.term() + 1}))
	expect(t, "answers", responses(s.take()), "1 Unknown ", "2 Unknown ", "3 NotLeader ")
}

func TestLeaderWithoutMajority(t *testing.T) {
	s := lead(t, 1, 2, 3)
	s.turn(command(1, "a"), query(2, "q"))
	s.saved()
	s.pass(2 * election)
	expect(t, "answers", responses(s.take()), "1 Unknown ", "2 NotLeader ")
}

// Another leader's entry replaces an entry whose client is waiting.
func TestOverwrittenCommand(t *testing.T) {
	s := lead(t, 1, 2, 3)
	term := s.term()
	s.turn(command(1, "lost"))
	s.saved()
	s.take()
	s.turn(from(3, raft.Message{Kind: raft.AppendEntries, Term: term + 1, Index: 1, LogTerm: term,
		Entries: []raft.Entry{stamped(noOp(2, term+1)), stamped(word(3, term+1, "other"))}}))
	s.saved()
	s.turn(from(3, raft.Message{Kind: raft.AppendEntries, Term: term + 1, Index: 3, LogTerm: term + 1,
		Commit: 3}))
	expect(t, "applied", s.machine.words, "other")
	expect(t, "answers", responses(s.take()), "1 Unknown ")
}

// A leader that was deposed and elected again waits for none of its old commands.
func TestCommandOfEarlierTerm(t *testing.T) {
	s := lead(t, 1, 2, 3)
	s.turn(command(1, "a"))
	s.saved()
	s.turn(from(3, raft.Message{Kind: raft.Outdated, Term: s.term() + 1}))
	expect(t, "when deposed", responses(s.take()), "1 Unknown ")
	s.elect()
	expect(t, "applied", s.machine.words, "a")
	expect(t, "when elected again", responses(s.take()))
}

// Earlier entries in the log are applied first, and answer no client.
func TestCommandAfterEarlierEntries(t *testing.T) {
	s := start(t, raft.State{Vote: raft.Vote{Term: 1}, Entries: []raft.Entry{word(1, 1, "old")}}, 1)
	s.pass(3 * election)
	s.saved() // it leads now, and its no-op entry is under way
	noOp := s.newest
	s.turn(command(1, "new"))
	s.sync(noOp)
	expect(t, "applied", s.machine.words, "old")
	expect(t, "answers", responses(s.take()))
	s.saved()
	expect(t, "answers at last", responses(s.take()), "1 Done new@3")
}

func TestReadWaitsForHeartbeats(t *testing.T) {
	s := lead(t, 1, 2, 3)
	s.pass(heartbeat / 2)
	s.turn(query(1, "q"))
	sent := s.take()
	expect(t, "before any answer", responses(sent))
	round := messages(sent)[len(messages(sent))-1]
	if round.Kind != raft.Heartbeat {
		t.Fatalf("sent %v", messages(sent))
	}
	s.turn(from(2, raft.Message{Kind: raft.AcceptHeartbeat, Term: s.term(), Round: round.Round}))
	expect(t, "when a majority answered", responses(s.take()), "1 Done q= at 2s")
}

func TestReadSeesAcknowledgedCommands(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Raft.Leases = true }, 1)
	s.elect()
	s.turn(command(1, "a"))
	s.saved()
	s.turn(query(2, "q"))
	expect(t, "answers", responses(s.take()), "1 Done a@2", "2 Done q=a at 2.000000001s")
}

// A new leader does not know yet what is committed.
func TestReadWaitsForNoOp(t *testing.T) {
	s := start(t, raft.State{Vote: raft.Vote{Term: 1}, Entries: []raft.Entry{word(1, 1, "a")}}, 1)
	s.pass(3 * election)
	s.saved()
	if now := s.raft(); now.Role != raft.Leader || now.Commit != 0 {
		t.Fatalf("the no-op entry is not under way: %+v", now)
	}
	s.turn(query(1, "q"))
	s.pass(heartbeat)
	expect(t, "before the no-op entry is durable", responses(s.take()))
	s.saved()
	expect(t, "when it is", responses(s.take()), "1 Done q=a at 3s")
}

func TestFullLogIsOverloaded(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Raft.UncommittedBytes = 150 }, 1)
	s.elect()
	s.take()
	s.turn(command(1, strings.Repeat("a", 50)), command(2, strings.Repeat("b", 100)), command(3, "c"))
	expect(t, "answers", responses(s.Sent), "2 Overloaded ", "3 Overloaded ")
	s.saved()
	s.take()
	s.turn(command(4, "d"))
	s.saved()
	expect(t, "when there is capacity again", responses(s.take()), "4 Done d@3")
}

// Only the commands that the log has not taken may be rejected.
func TestLogTakesSomeCommandsOfATurn(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Raft.UncommittedBytes = 500 }, 1)
	s.elect()
	s.exchange("3 Overloaded 1 Done a@2 2 Done b@3", command(1, "a"), command(2, "b"), command(3, strings.Repeat("c", 500)))
}

func TestMaxPending(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.MaxPending = 3 }, 1, 2, 3)
	s.elect()
	s.take()
	s.turn(command(1, "a"), query(2, "q"))
	s.turn(command(3, "b"), command(4, "c"), query(5, "q"))
	expect(t, "answers", responses(s.take()), "4 Overloaded ", "5 Overloaded ")
	s.turn(from(3, raft.Message{Kind: raft.Outdated, Term: s.term() + 1}))
	s.take()
	s.turn(command(6, "d"))
	expect(t, "after all reads were refused", responses(s.take()), "6 NotLeader ")
}

func TestAnsweredRequestsFreePending(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.MaxPending = 2 }, 1)
	s.elect()
	for id := range uint64(10) {
		s.take()
		s.turn(command(id, "a"), query(id, "q"))
		s.saved()
		if got := responses(s.Sent); len(got) != 2 || strings.Contains(strings.Join(got, ""), "Overloaded") {
			t.Fatalf("round %d: %q", id, got)
		}
	}
}

func TestTooLargeRequest(t *testing.T) {
	s := lead(t, 1)
	s.turn(message.Request{ID: 1, Body: make([]byte, peer.MaxBodyBytes+1)})
	got := responses(s.take())
	if len(got) != 1 || !strings.Contains(got[0], "1 Refused a request of 25165825 bytes exceeds the limit") {
		t.Errorf("answers: %q", got)
	}
	s.turn(message.Request{ID: 2, Body: make([]byte, peer.MaxBodyBytes)})
	s.saved()
	if got := responses(s.take()); len(got) != 1 || !strings.HasPrefix(got[0], "2 Done") {
		t.Errorf("the largest request was answered with %.50q", got)
	}
}

// Other nodes' clocks may have been arbitrarily wrong, and clients remember their stamps.
func TestStampsSeenByClients(t *testing.T) {
	s := lead(t, 1)
	century := raft.Stamp(time.Unix(0, 0).AddDate(100, 0, 0).UnixNano())
	s.turn(
		message.Request{ID: 1, Seen: ^raft.Stamp(0), Body: []byte("a")}, // no stamp could follow this one
		message.Request{ID: 2, Seen: century, Body: []byte("b")},
		message.Request{ID: 3, Seen: ^raft.Stamp(0), Read: true, Body: []byte("c")},
	)
	s.saved()
	expect(t, "answers", responses(s.take()),
		"1 Refused the request's timestamp 18446744073709551615 exceeds the limit of 9223372036854775807", "3 Done c= at 2s", "2 Done b@2")
}

func TestStampFreesCapacityInFullMachine(t *testing.T) {
	s := lead(t, 1)
	s.machine.expiresAfter = 90e9
	s.turn(message.Request{ID: 1, Seen: 5e9, Body: []byte("a")}, message.Request{ID: 2, Body: []byte("b")})
	s.saved()
	var stamps []raft.Stamp
	for _, e := range s.machine.applied {
		stamps = append(stamps, e.Stamp)
	}
	if n := len(stamps); n < 2 || !slices.Equal(stamps[n-2:], []raft.Stamp{90e9 + 1, 90e9 + 2}) {
		t.Errorf("stamps: %d", stamps)
	}
}

// stamped makes an entry that follows the entries of the stage's leader.
func stamped(e raft.Entry) raft.Entry {
	e.Stamp += 1 << 40
	return e
}

// relayed returns a request that asks to be relayed to the leader.
func relayed(q message.Request) message.Request {
	q.Relay = true
	return q
}

func TestFollowerForwards(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(relayed(query(1, "q")))
	expect(t, "answers without a leader", responses(s.take()), "1 NotLeader ")

	s.turn(from(2, raft.Message{Kind: raft.Heartbeat, Term: 1, Round: 1}))
	s.take()
	s.turn(relayed(command(2, "a")))
	var handed *message.Request
	for _, e := range s.take() {
		if q, is := e.Message.(message.Request); is && e.To == replica(2) {
			handed = &q
		}
	}
	if handed == nil || handed.Relay || handed.Client == nil || *handed.Client != alice || string(handed.Body) != "a" {
		t.Fatalf("the leader was handed %v", handed)
	}

	answer := message.Response{ID: 2, Outcome: message.Done, Leader: 2, Body: []byte("yes"), Client: handed.Client}
	s.turn(post{replica(2), answer})
	expect(t, "answers", responses(s.take()), "2 Done yes")
	for _, other := range []actors.Ref{alice, {Node: 2, Name: "node"}} {
		s.turn(post{other, answer})
		expect(t, "answers of another actor", responses(s.take()))
	}
}

// Two followers that each take the other for the leader do not pass a request back and forth.
func TestForwardedRequestIsNotForwarded(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(from(2, raft.Message{Kind: raft.Heartbeat, Term: 1, Round: 1}))
	s.take()
	q := relayed(command(1, "a"))
	q.Client = &alice
	s.turn(post{replica(3), q})
	for _, e := range s.take() {
		r, is := e.Message.(message.Response)
		if !is {
			t.Errorf("sent %v to %v", e.Message, e.To)
			continue
		}
		if e.To != replica(3) || r.Outcome != message.NotLeader || r.Client == nil || *r.Client != alice {
			t.Errorf("answered %v for %v to %v", r, r.Client, e.To)
		}
	}
}

func TestLeaderAnswersRelayRequest(t *testing.T) {
	s := lead(t, 1)
	s.turn(relayed(query(1, "q")))
	if got := responses(s.take()); len(got) != 1 || got[0][:6] != "1 Done" {
		t.Errorf("answers %q", got)
	}
}

// change asks for other voters.
func change(id uint64, voters ...raft.ID) post {
	return post{operator, message.ChangeRequest{ID: id, Voters: voters}}
}

// accept lets replica 2 acknowledge the log of the leader up to an index.
func (s *stage) accept(i raft.Index) {
	s.turn(from(2, raft.Message{Kind: raft.AcceptEntries, Term: s.term(), Index: i}))
}

// A leader that has only appended the first entry of a change may fail, and the next leader may not know of the change.
func TestChange(t *testing.T) {
	s := lead(t, 1, 2, 3)
	s.turn(change(1, 1, 2))
	s.saved()
	expect(t, "before", responses(s.take()))
	s.accept(2)
	expect(t, "after", responses(s.take()), "1 Done ")
}

func TestChangeOfDeposedLeaderIsUnknown(t *testing.T) {
	s := lead(t, 1, 2, 3)
	s.turn(change(1, 1, 2))
	s.saved()
	s.turn(from(3, raft.Message{Kind: raft.Outdated, Term: s.term() + 1}))
	expect(t, "answers", responses(s.take()), "1 Unknown ")
}

func TestChangeFollowsCommands(t *testing.T) {
	s := lead(t, 1, 2, 3)
	s.turn(change(1, 1, 2), command(2, "a"))
	s.saved()
	s.accept(3)
	expect(t, "answers", responses(s.take()), "2 Done a@2", "1 Done ")
}

func TestChangeAtFollower(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(from(2, raft.Message{Kind: raft.Heartbeat, Term: 1, Round: 1}))
	s.turn(change(1, 1, 2))
	expect(t, "answers", responses(s.take()), "1 NotLeader ")
}

func TestOneChangeForEachTurn(t *testing.T) {
	s := lead(t, 1, 2, 3)
	s.turn(change(1, 1, 2), change(2, 1, 3))
	s.saved()
	s.accept(2)
	expect(t, "answers", responses(s.take()), "2 Overloaded busy", "1 Done ")
	if got := s.raft().Configuration; !got.Equal(raft.Configuration{Voters: []raft.ID{1, 2}}) {
		t.Errorf("the group is %v", got)
	}
}

func TestChangeDuringChange(t *testing.T) {
	s := lead(t, 1, 2, 3)
	s.turn(change(1, 1, 2, 3, 4))
	s.turn(change(2, 1, 2))
	expect(t, "answers", responses(s.take()), "2 Overloaded busy")
}

func TestChangeWithoutHealthyQuorum(t *testing.T) {
	s := lead(t, 1, 2, 3, 4, 5)
	for range 12 { // replicas 4 and 5 fall silent
		s.pass(heartbeat)
		for _, m := range messages(s.take()) {
			if m.Kind == raft.Heartbeat && m.To <= 3 {
				s.turn(from(m.To, obedience(m)))
			}
		}
	}
	s.take()
	s.turn(change(1, 1, 4, 5))
	expect(t, "answers", responses(s.take()), "1 Overloaded unreachable")
}

func TestInvalidChanges(t *testing.T) {
	for name, q := range map[string]message.ChangeRequest{ // any order: the cases are independent
		"no voters":     {ID: 1},
		"a voter twice": {ID: 1, Voters: []raft.ID{1, 2, 2}},
		"no replica":    {ID: 1, Voters: []raft.ID{raft.None, 1}},
		"both":          {ID: 1, Voters: []raft.ID{1, 2}, Learners: []raft.ID{2}},
	} {
		s := lead(t, 1, 2, 3)
		s.turn(post{operator, q})
		expect(t, name, responses(s.take()), "1 Refused invalid")
	}
}

func TestChangeToPresentMembers(t *testing.T) {
	s := lead(t, 1, 2, 3)
	s.turn(change(1, 3, 2, 1))
	expect(t, "when nothing ever changed", responses(s.take()), "1 Done ")
	s.turn(change(2, 1, 2))
	s.turn(change(3, 1, 2))
	expect(t, "while it is not committed", responses(s.take()), "3 Overloaded nothing to do")
	s.saved()
	s.accept(2)
	s.turn(change(4, 1, 2))
	expect(t, "when it is", responses(s.take()), "2 Done ", "4 Done ")
}

func TestAdminRequestsOfClientsAreIgnored(t *testing.T) {
	s := lead(t, 1, 2, 3)
	s.turn(
		post{alice, message.ChangeRequest{ID: 1, Voters: []raft.ID{1}}},
		post{alice, message.TransferRequest{ID: 2, To: 2}},
		change(3, 1, raft.ID(actors.ClientBit|1)),
		post{operator, message.ChangeRequest{ID: 4, Voters: []raft.ID{1}, Learners: []raft.ID{raft.ID(actors.ClientBit | 1)}}},
	)
	expect(t, "answers", responses(s.take()),
		"1 Refused clients cannot change the members of a group",
		"2 Refused clients cannot choose the leader of a group",
		"3 Refused a client cannot be a member", "4 Refused a client cannot be a member")
	if now := s.raft(); now.Last != 1 || now.TransferTarget != raft.None {
		t.Errorf("it had an effect: %+v", now)
	}
}

// transfer asks for another leader.
func transfer(id uint64, to raft.ID) post {
	return post{operator, message.TransferRequest{ID: id, To: to}}
}

func TestTransferToAnyVoter(t *testing.T) {
	s := lead(t, 1, 2, 3)
	s.turn(transfer(1, raft.None))
	sent := s.take()
	expect(t, "answers", responses(sent), "1 Done ")
	if now := s.raft(); now.TransferTarget == raft.None {
		t.Errorf("it goes on as before: %+v", now)
	}
	if m := messages(sent); len(m) == 0 || m[len(m)-1].Kind != raft.TimeoutNow {
		t.Errorf("no replica was told to campaign: %v", m)
	}
}

func TestCommandsDuringTransfer(t *testing.T) {
	s := lead(t, 1, 2, 3)
	s.turn(transfer(1, 3))
	s.turn(command(2, "a"))
	expect(t, "answers", responses(s.take()), "1 Done ", "2 Overloaded handing over")
}

func TestTransferInGroupOfOne(t *testing.T) {
	s := lead(t, 1)
	s.turn(transfer(1, raft.None))
	expect(t, "answers", responses(s.take()), "1 Refused there is no other voter in this group")
}

func TestTransferAtFollower(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(from(2, raft.Message{Kind: raft.Heartbeat, Term: 1, Round: 1}))
	s.turn(transfer(1, raft.None))
	expect(t, "answers", responses(s.take()), "1 NotLeader ")
}

func TestTransferToNonVoter(t *testing.T) {
	s := lead(t, 1, 2, 3)
	s.turn(transfer(1, 9))
	s.turn(transfer(2, 1))
	s.turn(transfer(3, 2))
	s.turn(transfer(4, 9))
	expect(t, "answers", responses(s.take()), "1 Refused replica 9 is not another voter in this group",
		"2 Refused replica 1 is not another voter in this group", "3 Done ",
		"4 Refused replica 9 is not another voter in this group")
	if now := s.raft(); now.TransferTarget != 2 {
		t.Errorf("it hands over to %d", now.TransferTarget)
	}
}

func TestOneTransferForEachTurn(t *testing.T) {
	s := lead(t, 1, 2, 3)
	s.turn(transfer(1, 2), transfer(2, 3))
	expect(t, "answers", responses(s.take()), "2 Overloaded ", "1 Done ")
	if now := s.raft(); now.TransferTarget != 2 {
		t.Errorf("it hands over to %d", now.TransferTarget)
	}
}

// A leader that is deposed in the same turn does not transfer the leadership.
func TestTransferAtDeposedLeader(t *testing.T) {
	s := lead(t, 1, 2, 3)
	s.turn(transfer(1, 2), change(2, 1, 2), from(3, raft.Message{Kind: raft.Outdated, Term: s.term() + 1}))
	expect(t, "answers", responses(s.take()), "2 NotLeader ", "1 NotLeader ")
}
