package check_test

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/check"
)

// A protocolTest feeds messages and the passing of time to the checks. Node 1 is the leader, unless another node sends
// a leader's message.
type protocolTest struct {
	*check.Protocol
	disks *check.Consensus
	now   time.Duration
	asked check.Group // the group to whose leader clients send commands
	found []check.Violation
}

func newProtocolTest() *protocolTest {
	d := &protocolTest{now: time.Minute, asked: 1}
	d.disks = check.NewConsensus(func() time.Duration { return d.now }, func(v check.Violation) { d.found = append(d.found, v) })
	d.disks.AddGroup(1, []check.Node{1, 2, 3})
	d.Protocol = check.NewProtocol(d.disks, time.Second)
	d.elect(1, 5)
	return d
}

// elect lets a majority vote for a node.
func (d *protocolTest) elect(n check.Node, term raft.Term) {
	d.get(raft.Message{Kind: raft.GrantVote, From: n%3 + 1, To: n, Term: term})
}

// open makes node 1 begin its term with an entry, which node 2 may acknowledge, and continue for a while.
func (d *protocolTest) open(acked bool, commit raft.Index) {
	d.save(1, vote(5, 1), opening(1))
	d.say(withChange(opening(1)))
	for round := range uint64(20) {
		d.get(acceptHeartbeat)
		if acked {
			d.get(raft.Message{Kind: raft.AcceptEntries, From: 2, To: 1, Term: 5, Index: 1})
		}
		d.say(raft.Message{Kind: raft.Heartbeat, From: 1, To: 2, Term: 5, Round: round, Commit: commit})
		d.now += 100 * time.Millisecond
	}
}

func (d *protocolTest) say(m raft.Message) { d.MessageSent(1, m) }

func (d *protocolTest) get(m raft.Message) { d.MessageReceived(1, m) }

// quiesceAfterLateEntries quiesces node 2 and delivers a late message of node 3, the previous leader. Node 2 then sends
// nothing for ten seconds, while packets arrive from its leader's node.
func (d *protocolTest) quiesceAfterLateEntries() {
	d.get(quiesce)
	d.say(acceptQuiesce)
	d.get(raft.Message{Kind: raft.AppendEntries, From: 3, To: 2, Term: 4, Commit: 1})
	for range 10 {
		d.wait(time.Second)
		d.PacketReceived(2, 1)
	}
}

// ask delivers a candidate's request after a delay, and sends the given response.
func (d *protocolTest) ask(after time.Duration, q raft.Message, answer raft.MessageKind) {
	d.now += after
	d.get(q)
	d.say(raft.Message{Kind: answer, From: q.To, To: q.From, Term: q.Term})
}

// refuse makes node 2 refuse a request that arrives after a delay. The refusal carries node 2's own term.
func (d *protocolTest) refuse(after time.Duration, q raft.Message, own raft.Term) {
	d.now += after
	d.get(q)
	d.say(raft.Message{Kind: raft.RefusePreVote, From: q.To, To: q.From, Term: own})
}

// wait lets time pass, and calls Tick meanwhile.
func (d *protocolTest) wait(t time.Duration) {
	for end := d.now + t; d.now < end; d.now += 100 * time.Millisecond {
		d.Tick()
	}
}

// read makes node 1 answer a read that arrives some time after node 2, whose clock is fast, has accepted its heartbeat.
func (d *protocolTest) read(after time.Duration) {
	d.ClockDrifts(2, 25_000)
	d.get(heartbeat)
	d.say(acceptHeartbeat)
	d.now += after
	d.Protocol.ReadReceived(readID)
	d.Protocol.ReadAnswered(1, readID)
}

// promise makes node 2 answer a heartbeat that has a lease time, and then get hints that the given nodes have exited.
func (d *protocolTest) promise(leaseTime time.Duration, ended ...check.Node) {
	m := heartbeat
	m.LeaseTime = leaseTime
	d.get(m)
	d.say(acceptHeartbeat)
	for _, n := range ended {
		d.HintReceived(1, 2, n)
	}
}

// admit makes node 1 promote node 4 to voter some time after the start of its term.
func (d *protocolTest) admit(after time.Duration) {
	d.save(1, vote(5, 1), opening(1))
	d.save(2, vote(5, 1), opening(1))
	for end := d.now + after; d.now < end; {
		d.say(heartbeat)
		d.get(acceptHeartbeat)
		d.wait(100 * time.Millisecond)
	}
	d.say(withChange(members(2, 5, voters(1, 2, 3, 4))))
}

// refuseCommands makes node 1 refuse commands for the duration t, and calls meanwhile repeatedly.
func (d *protocolTest) refuseCommands(t time.Duration, meanwhile func()) {
	for end := d.now + t; d.now < end; d.now += 500 * time.Millisecond {
		d.CommandRefused(d.asked, 1)
		meanwhile()
	}
}

var readID = check.ReadID{Client: 9, Number: 1, Node: 1}

func (d *protocolTest) save(n check.Node, v raft.Vote, entries ...raft.Entry) {
	d.disks.Synced(1, n, raft.Save{Vote: v, Entries: entries})
}

var (
	heartbeat         = raft.Message{Kind: raft.Heartbeat, From: 1, To: 2, Term: 5, Round: 7}
	acceptHeartbeat   = raft.Message{Kind: raft.AcceptHeartbeat, From: 2, To: 1, Term: 5, Round: 7}
	requestPreVote    = raft.Message{Kind: raft.RequestPreVote, From: 3, To: 2, Term: 6}
	requestVote       = raft.Message{Kind: raft.RequestVote, From: 3, To: 2, Term: 6}
	requestForcedVote = raft.Message{Kind: raft.RequestVote, From: 3, To: 2, Term: 6, Forced: true}
	ownPreVote        = raft.Message{Kind: raft.RequestPreVote, From: 2, To: 3, Term: 7}
	quiesce           = raft.Message{Kind: raft.Quiesce, From: 1, To: 2, Term: 5, Round: 8}
	acceptQuiesce     = raft.Message{Kind: raft.AcceptQuiesce, From: 2, To: 1, Term: 5, Round: 8}
	lead              = raft.Message{Kind: raft.Heartbeat, From: 1, To: 2, Term: 5, Round: 9}
	withChange        = func(entries ...raft.Entry) raft.Message {
		return raft.Message{Kind: raft.AppendEntries, From: 1, To: 2, Term: 5, Entries: entries}
	}
)

func opening(i raft.Index) raft.Entry {
	return raft.Entry{Index: i, Term: 5, Stamp: raft.Stamp(i), Kind: raft.NoOp}
}

func voters(list ...check.Node) raft.Configuration { return raft.Configuration{Voters: list} }

// removal makes node 1 remove node 3 after its first entry is committed.
func (d *protocolTest) removal() {
	d.save(1, vote(5, 1), opening(1))
	d.save(2, vote(5, 1), opening(1))
	d.say(withChange(opening(1), members(2, 5, voters(1, 2))))
}

// heartbeats makes the leader send heartbeats to node 2, and also to node 3 if toAll is set.
func (d *protocolTest) heartbeats(toAll bool) {
	for round := range uint64(8) {
		d.now += 100 * time.Millisecond
		d.get(raft.Message{Kind: raft.AcceptHeartbeat, From: 2, To: 1, Term: 5})
		d.say(raft.Message{Kind: raft.Heartbeat, From: 1, To: 2, Term: 5, Round: round})
		if toAll {
			d.say(raft.Message{Kind: raft.Heartbeat, From: 1, To: 3, Term: 5, Round: round})
		}
	}
}

// heartbeatsTo makes the leader send heartbeats only to node n.
func (d *protocolTest) heartbeatsTo(n raft.ID) {
	for round := range uint64(8) {
		d.now += 100 * time.Millisecond
		d.say(raft.Message{Kind: raft.Heartbeat, From: 1, To: n, Term: 5, Round: round})
	}
}

// reject makes node 2 reject entries the given number of times, each time one index further back. The function term
// returns the term that each rejection suggests.
func (d *protocolTest) reject(times int, term func(i int) raft.Term) {
	for i := range times {
		index := raft.Index(50 - i)
		d.say(raft.Message{Kind: raft.AppendEntries, From: 1, To: 2, Term: 5, Index: index, LogTerm: 5})
		d.deliver(raft.Message{Kind: raft.RejectEntries, From: 2, To: 1, Term: 5, Index: index, LogTerm: term(i)})
	}
}

// deliver reports m as sent and as received.
func (d *protocolTest) deliver(m raft.Message) {
	d.say(m)
	d.get(m)
}

// Each rule has a case that breaks it, and other cases that come close.
var protocolCases = []struct {
	check  string
	breaks bool
	tell   func(d *protocolTest)
}{
	{check.LeasesKept, true, func(d *protocolTest) { d.read(980 * time.Millisecond) }},
	{check.LeasesKept, false, func(d *protocolTest) { d.read(970 * time.Millisecond) }},
	{check.LeasesKept, false, func(d *protocolTest) { // only a heartbeat that was overtaken is answered
		later := heartbeat
		later.Round += 2
		d.get(later)
		d.read(970 * time.Millisecond)
	}},
	{check.LeasesKept, true, func(d *protocolTest) { // the leader relies on the lease for longer than it declared
		d.promise(400 * time.Millisecond)
		d.read(410 * time.Millisecond)
	}},
	{check.VoteLeasesKept, false, func(d *protocolTest) { // a hint, and the lease time is over
		d.promise(400*time.Millisecond, 1)
		d.ask(400*time.Millisecond, requestVote, raft.GrantVote)
	}},
	{check.VoteLeasesKept, true, func(d *protocolTest) { // a hint does not shorten the lease time
		d.promise(400*time.Millisecond, 1)
		d.ask(370*time.Millisecond, requestVote, raft.GrantVote)
	}},
	{check.VoteLeasesKept, true, func(d *protocolTest) { // the heartbeat has no lease time
		d.promise(0, 1)
		d.ask(900*time.Millisecond, requestVote, raft.GrantVote)
	}},
	{check.VoteLeasesKept, true, func(d *protocolTest) { // the hint is about another node
		d.promise(400*time.Millisecond, 3)
		d.ask(900*time.Millisecond, requestVote, raft.GrantVote)
	}},
	{check.VoteLeasesKept, false, func(d *protocolTest) { // the request waited until the vote lease was over
		d.promise(0)
		d.NodeWorks(2, time.Second)
		d.get(requestPreVote)
		d.now += time.Second
		d.say(raft.Message{Kind: raft.GrantPreVote, From: 2, To: requestPreVote.From, Term: requestPreVote.Term})
	}},
	{check.VoteLeasesKept, true, func(d *protocolTest) { // the request waited, but not long enough
		d.promise(0)
		d.NodeWorks(2, time.Second/2)
		d.get(requestPreVote)
		d.now += time.Second
		d.say(raft.Message{Kind: raft.GrantPreVote, From: 2, To: requestPreVote.From, Term: requestPreVote.Term})
	}},
	{check.VoteLeasesKept, true, func(d *protocolTest) { // a restart does not end a vote lease
		d.promise(400 * time.Millisecond)
		d.NodeUp(2, true)
		d.ask(900*time.Millisecond, requestVote, raft.GrantVote)
	}},
	{check.LeasesKept, false, func(d *protocolTest) { // nodes 3 and 4 are no majority of four
		d.disks.AddGroup(2, []check.Node{1, 2, 3, 4})
		d.MessageReceived(2, heartbeat)
		d.MessageSent(2, acceptHeartbeat)
		d.Protocol.ReadReceived(readID)
		d.Protocol.ReadAnswered(2, readID)
	}},
	{check.LeasesKept, false, func(d *protocolTest) { // the voter's clock may have been this slow
		d.ClockDrifts(2, -25_000)
		d.read(1020 * time.Millisecond)
	}},
	{check.LeasesKept, false, func(d *protocolTest) { // the read arrived earlier, and waited for entries to be applied
		d.get(heartbeat)
		d.say(acceptHeartbeat)
		d.Protocol.ReadReceived(readID)
		d.now += time.Hour
		d.Protocol.ReadAnswered(1, readID)
	}},
	{check.LeasesKept, true, func(d *protocolTest) { // a lease for another leader does not count
		d.get(heartbeat)
		d.say(acceptHeartbeat)
		other := check.ReadID{Client: 9, Number: 1, Node: 3}
		d.Protocol.ReadReceived(other)
		d.Protocol.ReadAnswered(1, other)
	}},
	{check.VoteLeasesKept, true, func(d *protocolTest) {
		d.get(heartbeat)
		d.say(acceptHeartbeat)
		d.ask(900*time.Millisecond, requestPreVote, raft.GrantPreVote)
	}},
	{check.VoteLeasesKept, true, func(d *protocolTest) {
		d.get(heartbeat)
		d.say(acceptHeartbeat)
		d.ask(900*time.Millisecond, requestVote, raft.GrantVote)
	}},
	{check.VoteLeasesKept, false, func(d *protocolTest) {
		d.get(heartbeat)
		d.say(acceptHeartbeat)
		d.ask(900*time.Millisecond, requestForcedVote, raft.GrantVote)
	}},
	{check.VoteLeasesKept, false, func(d *protocolTest) {
		d.get(heartbeat)
		d.say(acceptHeartbeat)
		d.ask(time.Second, requestPreVote, raft.GrantPreVote)
	}},
	{check.VoteLeasesKept, false, func(d *protocolTest) {
		d.get(heartbeat)
		d.say(acceptHeartbeat)
		d.now += time.Second
		d.get(raft.Message{Kind: raft.Heartbeat, From: 3, To: 2, Term: 4, Round: 90})
		d.get(heartbeat) // a duplicate, which proves nothing
		d.say(acceptHeartbeat)
		d.ask(100*time.Millisecond, requestPreVote, raft.GrantPreVote)
	}},
	{check.CandidatesPreVoted, true, func(d *protocolTest) {
		d.say(raft.Message{Kind: raft.RequestVote, From: 2, To: 3, Term: 6})
	}},
	{check.CandidatesPreVoted, false, func(d *protocolTest) {
		d.get(raft.Message{Kind: raft.GrantPreVote, From: 3, To: 2, Term: 6})
		d.say(raft.Message{Kind: raft.RequestVote, From: 2, To: 3, Term: 6})
		d.say(raft.Message{Kind: raft.RequestVote, From: 1, To: 3, Term: 7, Forced: true})
	}},
	{check.CandidatesPreVoted, false, func(d *protocolTest) { // the vote request was delayed for a long time
		d.get(raft.Message{Kind: raft.GrantPreVote, From: 3, To: 2, Term: 6})
		d.get(raft.Message{Kind: raft.GrantPreVote, From: 3, To: 2, Term: 7})
		d.say(raft.Message{Kind: raft.RequestVote, From: 2, To: 1, Term: 6})
	}},
	{check.RefusalsReasoned, false, func(d *protocolTest) { // the heartbeat waited before it was handled
		d.NodeWorks(2, time.Second)
		d.get(heartbeat)
		d.refuse(2*time.Second, requestPreVote, 5)
	}},
	{check.LeadersElected, true, func(d *protocolTest) { d.say(raft.Message{Kind: raft.Heartbeat, From: 2, To: 3, Term: 6}) }},
	{check.LeadersElected, true, func(d *protocolTest) { // a vote for another term and a pre-vote do not count
		d.elect(2, 6)
		d.get(raft.Message{Kind: raft.GrantPreVote, From: 3, To: 2, Term: 7})
		d.say(raft.Message{Kind: raft.Heartbeat, From: 2, To: 3, Term: 7})
	}},
	{check.LeadersElected, true, func(d *protocolTest) { // a restart makes the node forget its votes
		d.elect(2, 6)
		d.NodeUp(2, true)
		d.say(raft.Message{Kind: raft.Heartbeat, From: 2, To: 3, Term: 6})
	}},
	{check.LeadersElected, false, func(d *protocolTest) {
		d.elect(2, 6)
		d.say(raft.Message{Kind: raft.Heartbeat, From: 2, To: 3, Term: 6})
	}},
	{check.LeadersCommit, true, func(d *protocolTest) { d.open(true, 0) }},
	{check.LeadersCommit, false, func(d *protocolTest) { d.open(true, 1) }},
	{check.LeadersCommit, false, func(d *protocolTest) { d.open(false, 0) }},
	{check.LeadersCommit, true, func(d *protocolTest) { // the leader appends nothing until a command arrives
		for range 20 {
			d.say(lead)
			d.get(acceptHeartbeat)
			d.now += 100 * time.Millisecond
		}
	}},
	{check.RefusalsReasoned, true, func(d *protocolTest) {
		d.save(2, vote(6, 0))
		d.ask(time.Second, requestVote, raft.RefuseVote)
	}},
	{check.RefusalsReasoned, false, func(d *protocolTest) {
		d.save(2, vote(6, 1))
		d.ask(time.Second, requestVote, raft.RefuseVote)
	}},
	{check.RefusalsReasoned, false, func(d *protocolTest) {
		d.save(2, vote(6, 0), opening(1))
		d.ask(time.Second, requestVote, raft.RefuseVote)
	}},
	{check.VoteLeasesKept, false, func(d *protocolTest) { // the response is to the later copy of the request
		d.get(heartbeat)
		d.say(acceptHeartbeat)
		d.now += 200 * time.Millisecond
		d.get(requestVote)
		d.ask(time.Second, requestVote, raft.GrantVote)
	}},
	{check.VoteLeasesKept, true, func(d *protocolTest) { // no copy of the request arrived late enough
		d.get(heartbeat)
		d.say(acceptHeartbeat)
		d.now += 200 * time.Millisecond
		d.get(requestVote)
		d.ask(600*time.Millisecond, requestVote, raft.GrantVote)
	}},
	{check.RefusalsReasoned, true, func(d *protocolTest) {
		d.get(heartbeat)
		d.say(acceptHeartbeat)
		d.refuse(2*time.Second, requestPreVote, 5)
	}},
	{check.RefusalsReasoned, false, func(d *protocolTest) {
		d.get(heartbeat)
		d.say(acceptHeartbeat)
		d.refuse(900*time.Millisecond, requestPreVote, 5)
		d.refuse(2*time.Second, requestPreVote, 6)
	}},
	{check.VotersWait, false, func(d *protocolTest) { // its leader's entries arrived after the vote, and then a hint
		d.promise(400 * time.Millisecond)
		d.ask(time.Millisecond, requestForcedVote, raft.GrantVote)
		d.get(withChange(opening(1)))
		d.HintReceived(1, 2, 1)
		d.now += 450 * time.Millisecond
		d.say(ownPreVote)
	}},
	{check.VotersWait, true, func(d *protocolTest) { // the hint was about the leader from before the vote
		d.promise(400*time.Millisecond, 1)
		d.ask(400*time.Millisecond, requestVote, raft.GrantVote)
		d.say(ownPreVote)
	}},
	{check.VotersWait, true, func(d *protocolTest) {
		d.ask(0, requestVote, raft.GrantVote)
		d.now += 900 * time.Millisecond
		d.say(ownPreVote)
	}},
	{check.VotersWait, false, func(d *protocolTest) { // granting a duplicate request does not restart the wait
		d.ask(0, requestVote, raft.GrantVote)
		d.ask(500*time.Millisecond, requestVote, raft.GrantVote)
		d.now += 500 * time.Millisecond
		d.say(ownPreVote)
	}},
	{check.VotersWait, false, func(d *protocolTest) {
		d.ask(0, requestVote, raft.GrantVote)
		d.now += time.Second
		d.say(ownPreVote)
	}},
	{check.SilenceEnds, true, func(d *protocolTest) {
		d.say(acceptHeartbeat)
		d.wait(2 * time.Second)
		d.get(requestPreVote)
		d.wait(time.Second)
	}},
	{check.SilenceEnds, false, func(d *protocolTest) {
		d.say(acceptHeartbeat)
		d.wait(2 * time.Second)
		d.say(ownPreVote)
		d.wait(time.Second)
	}},
	{check.SilenceEnds, false, func(d *protocolTest) { // it cannot send requests until its node has contacted another node
		unmet := true
		d.MayNotSend = func(check.Node, check.Node) bool { return unmet }
		d.say(acceptHeartbeat)
		d.now += 1900 * time.Millisecond
		d.PacketReceived(2, 3)
		unmet = false
		d.wait(1900 * time.Millisecond)
	}},
	{check.SilenceEnds, true, func(d *protocolTest) {
		unmet := true
		d.MayNotSend = func(check.Node, check.Node) bool { return unmet }
		d.say(acceptHeartbeat)
		d.now += 1900 * time.Millisecond
		d.PacketReceived(2, 3)
		unmet = false
		d.wait(3 * time.Second)
	}},
	{check.SilenceEnds, false, func(d *protocolTest) { // it may ignore the entries of a removed node
		d.MayNotSend = func(_, other check.Node) bool { return other == 3 }
		d.quiesceAfterLateEntries()
	}},
	{check.SilenceEnds, true, func(d *protocolTest) { // the entries of a member wake it
		d.quiesceAfterLateEntries()
	}},
	{check.SilenceEnds, true, func(d *protocolTest) { // it must still notice that its leader's node is silent
		d.MayNotSend = func(_, other check.Node) bool { return other == 3 }
		d.quiesceAfterLateEntries()
		d.wait(5 * time.Second)
	}},
	{check.SilenceEnds, true, func(d *protocolTest) {
		d.get(quiesce)
		d.say(acceptQuiesce)
		d.wait(5 * time.Second)
	}},
	{check.SilenceEnds, false, func(d *protocolTest) {
		d.get(quiesce)
		d.say(acceptQuiesce)
		for range 10 {
			d.wait(3 * time.Second)
			d.PacketReceived(2, 1)
			d.get(heartbeat) // a late heartbeat does not wake the replica
		}
	}},
	{check.LonelyLeaders, true, func(d *protocolTest) {
		for range 20 {
			d.say(lead)
			d.now += 100 * time.Millisecond
		}
	}},
	{check.LonelyLeaders, false, func(d *protocolTest) {
		d.save(1, vote(5, 1), opening(1))
		for range 20 {
			d.say(lead)
			d.now += 100 * time.Millisecond
			d.get(raft.Message{Kind: raft.AcceptHeartbeat, From: 3, To: 1, Term: 5})
		}
	}},
	{check.OldTermsTold, true, func(d *protocolTest) {
		d.save(2, vote(6, 0))
		d.say(acceptHeartbeat)
		d.get(heartbeat)
		d.wait(2 * time.Second)
	}},
	{check.OldTermsTold, true, func(d *protocolTest) {
		d.save(2, vote(6, 0))
		d.say(acceptHeartbeat)
		d.get(requestPreVote)
		d.wait(2 * time.Second)
	}},
	{check.OldTermsTold, false, func(d *protocolTest) {
		d.save(2, vote(6, 0))
		d.say(acceptHeartbeat)
		d.get(heartbeat)
		d.get(requestPreVote)
		d.say(raft.Message{Kind: raft.Outdated, From: 2, To: 1, Term: 6})
		d.say(raft.Message{Kind: raft.RefusePreVote, From: 2, To: 3, Term: 6})
		d.wait(2 * time.Second)
	}},
	{check.OldTermsTold, false, func(d *protocolTest) { // a removed replica may be added again
		d.disks.ReplicaRemoved(1, 2, raft.Tombstone{Vote: vote(6, 0), Floor: raft.Floor{Index: 1, Term: 5}, Configuration: voters(1, 3)})
		d.ReplicaRemoved(1, 2)
		d.say(raft.Message{Kind: raft.AskTerm, From: 2, To: 1, Term: 6})
		d.get(heartbeat)
		d.save(2, vote(6, 0), opening(1))
		d.wait(2 * time.Second)
	}},
	{check.ChangesRest, true, func(d *protocolTest) {
		d.save(1, vote(5, 1), opening(1))
		d.say(withChange(opening(1), members(2, 5, voters(1, 2))))
	}},
	{check.ChangesRest, true, func(d *protocolTest) {
		d.removal()
		d.say(withChange(members(3, 5, voters(1))))
	}},
	{check.ChangesRest, false, func(d *protocolTest) {
		d.removal()
		d.save(1, vote(5, 1), members(2, 5, voters(1, 2)))
		d.save(2, vote(5, 1), members(2, 5, voters(1, 2)))
		d.say(withChange(members(3, 5, voters(1))))
	}},
	{check.JoinersKeepUp, true, func(d *protocolTest) { d.admit(3 * time.Second) }},
	{check.JoinersKeepUp, false, func(d *protocolTest) { d.admit(2 * time.Second) }}, // node 4 may have caught up by then
	{check.JoinersKeepUp, false, func(d *protocolTest) {
		d.save(4, vote(5, 1), opening(1))
		d.admit(3 * time.Second)
	}},
	{check.LeaversTold, true, func(d *protocolTest) {
		d.removal()
		d.heartbeats(false)
	}},
	{check.LeaversTold, false, func(d *protocolTest) {
		d.removal()
		d.heartbeats(true)
	}},
	{check.LeaversTold, false, func(d *protocolTest) {
		d.removal()
		d.say(raft.Message{Kind: raft.TellTerm, From: 1, To: 3, Term: 5})
		d.heartbeats(false)
	}},
	{check.LeaversTold, false, func(d *protocolTest) { // an earlier change removed node 2, and had no replica to be sent to
		d.removal()
		d.save(1, vote(5, 1), members(2, 5, voters(1, 2)))
		d.save(2, vote(5, 1), members(2, 5, voters(1, 2)))
		d.save(1, vote(5, 1), members(3, 5, voters(1)))
		back := withChange(members(4, 5, voters(1, 3)))
		back.To = 3
		d.say(back)
		d.heartbeatsTo(3)
	}},
	{check.LeaversTold, false, func(d *protocolTest) { // node 2 learned of the change before it was sent to any replica
		d.removal()
		d.save(1, vote(5, 1), members(2, 5, voters(1, 2)))
		d.save(2, vote(5, 1), members(2, 5, voters(1, 2)))
		d.save(1, vote(5, 1), members(3, 5, voters(1)))
		d.say(raft.Message{Kind: raft.TellTerm, From: 1, To: 2, Term: 5})
		late := withChange(members(3, 5, voters(1)))
		late.To = 3
		d.say(late)
		d.heartbeatsTo(3)
	}},
	{check.SearchSkips, true, func(d *protocolTest) { d.reject(6, func(int) raft.Term { return 3 }) }},
	{check.SearchSkips, false, func(d *protocolTest) { d.reject(30, func(i int) raft.Term { return raft.Term(40 - i) }) }},
	{check.SearchSkips, false, func(d *protocolTest) { // consecutive messages arrive in reverse order
		for i := range raft.Index(30) {
			d.say(raft.Message{Kind: raft.AppendEntries, From: 1, To: 2, Term: 5, Index: 21 + i, LogTerm: 5})
		}
		for i := range raft.Index(30) {
			d.deliver(raft.Message{Kind: raft.RejectEntries, From: 2, To: 1, Term: 5, Index: 50 - i, LogTerm: 3})
		}
	}},
	{check.WishesAnswered, true, func(d *protocolTest) {
		d.say(lead)
		d.AdminRequested(1, 1, 17)
		d.AdminAnswered(16)
		d.CheckAllAnswered()
	}},
	{check.LeadersWork, true, func(d *protocolTest) { d.refuseCommands(7*time.Second, func() {}) }},
	{check.LeadersWork, false, func(d *protocolTest) { d.refuseCommands(5*time.Second, func() {}) }},
	{check.LeadersWork, false, func(d *protocolTest) { // no other replica acknowledges anything in this group
		d.disks.AddGroup(2, []check.Node{1})
		d.asked = 2
		d.refuseCommands(20*time.Second, func() {})
	}},
	{check.LeadersWork, false, func(d *protocolTest) { // a follower fetches a snapshot
		piece := 0
		d.refuseCommands(20*time.Second, func() {
			piece++
			d.PieceDelivered(1, 1, 9, piece)
		})
	}},
	{check.LeadersWork, true, func(d *protocolTest) { // the transfer makes no progress
		d.refuseCommands(7*time.Second, func() { d.PieceDelivered(1, 1, 9, 3) })
	}},
	{check.LeadersWork, false, func(d *protocolTest) { // the leader applies a long entry
		d.refuseCommands(20*time.Second, func() { d.SliceApplied(1, 1) })
	}},
	{check.LeadersWork, true, func(d *protocolTest) { // it keeps refusing after the last slice
		d.refuseCommands(3*time.Second, func() { d.SliceApplied(1, 1) })
		d.refuseCommands(7*time.Second, func() {})
	}},
	{check.LeadersWork, true, func(d *protocolTest) { // only a follower and another group apply long entries
		d.disks.AddGroup(2, []check.Node{1})
		d.CommandRefused(2, 1)
		d.say(raft.Message{Kind: raft.AcceptHeartbeat, From: 2, To: 1, Term: 5})
		d.refuseCommands(7*time.Second, func() {
			d.SliceApplied(1, 2)
			d.SliceApplied(2, 1)
		})
	}},
	{check.LeadersWork, false, func(d *protocolTest) { // a slow snapshot is freeing disk space
		piece := 0
		d.refuseCommands(20*time.Second, func() {
			piece++
			d.AwaitsSpace(1, 1, true)
			d.PieceWritten(2, 1, 9, piece)
		})
	}},
	{check.LeadersWork, true, func(d *protocolTest) { // the leader does not need that space
		piece := 0
		d.refuseCommands(7*time.Second, func() {
			piece++
			d.PieceWritten(2, 1, 9, piece)
		})
	}},
	{check.LeadersWork, true, func(d *protocolTest) { // one snapshot follows another, and none frees enough
		snapshot := raft.Index(0)
		d.refuseCommands(8*time.Second, func() {
			snapshot++
			d.AwaitsSpace(1, 1, true)
			d.PieceWritten(2, 1, snapshot, int(snapshot))
		})
	}},
	{check.LeadersWork, false, func(d *protocolTest) { // the leader is really overloaded
		held := raft.Index(0)
		d.refuseCommands(20*time.Second, func() {
			held++
			d.get(raft.Message{Kind: raft.AcceptEntries, From: 2, To: 1, Term: 5, Index: held})
		})
	}},
	{check.LeadersWork, false, func(d *protocolTest) {
		d.NodeSlow(3)
		d.say(raft.Message{Kind: raft.AcceptHeartbeat, From: 3, To: 1, Term: 5})
		d.refuseCommands(20*time.Second, func() {})
	}},
	{check.WishesAnswered, false, func(d *protocolTest) {
		d.say(lead)
		d.AdminRequested(1, 1, 16)
		d.AdminAnswered(16)
		d.AdminRequested(1, 1, 17)
		d.NodeUp(1, true)
		d.AdminRequested(1, 2, 18) // node 2 has never sent a message
		d.CheckAllAnswered()
	}},
	{check.ChangesNeedLiving, true, func(d *protocolTest) {
		d.NodeDown(2)
		d.now += 3 * time.Second
		d.removal()
	}},
	{check.ChangesNeedLiving, false, func(d *protocolTest) { // the node may have answered just before it went down
		d.NodeDown(2)
		d.now += 2 * time.Second
		d.removal()
	}},
	{check.LeaversHandOver, true, func(d *protocolTest) {
		d.heartbeats(true)
		d.LeadershipHandedOver(1, 0)
		d.heartbeats(true)
	}},
	{check.LeaversHandOver, false, func(d *protocolTest) { // a new process may lead again
		d.heartbeats(true)
		d.LeadershipHandedOver(1, 0)
		d.NodeDown(1)
		d.NodeUp(1, true)
		d.elect(1, 5)
		d.save(1, vote(5, 1), opening(1))
		d.heartbeats(true)
	}},
	{check.LeaversHandOver, false, func(d *protocolTest) { // it was elected during its handover
		d.say(lead)
		d.LeadershipHandedOver(1, 0)
		d.heartbeats(true)
	}},
	{check.LeaversHandOver, true, func(d *protocolTest) {
		d.NodeDown(2)
		d.say(lead)
		d.LeadershipHandedOver(1, 1)
	}},
	{check.LeaversHandOver, false, func(d *protocolTest) {
		d.NodeDown(2)
		d.NodeDown(3)
		d.NodeUp(3, true) // node 3 may not have caught up yet
		d.say(lead)
		d.LeadershipHandedOver(1, 1)
	}},
	{check.LeaversHandOver, false, func(d *protocolTest) { // the only other running node is leaving too
		d.NodeDown(2)
		d.Leaving(3)
		d.say(lead)
		d.LeadershipHandedOver(1, 1)
	}},
	{check.LeaversHandOver, false, func(d *protocolTest) { // it is the only member of a group, and sends nothing there
		d.disks.AddGroup(2, []check.Node{1})
		d.say(lead)
		d.LeadershipHandedOver(1, 1)
	}},
	{check.LeaversHandOver, false, func(d *protocolTest) { // its successor goes down
		d.leave(2, func() { d.NodeDown(2) })
	}},
	{check.LeaversHandOver, true, func(d *protocolTest) { // a node other than the successor goes down
		d.leave(3, func() { d.NodeDown(2) })
	}},
	{check.LeaversHandOver, true, func(d *protocolTest) { // the successor was already down
		d.NodeDown(2)
		d.leave(2, func() {})
	}},
	{check.LeaversHandOver, true, func(d *protocolTest) { // the leader gives up the handover at once
		d.say(lead)
		d.Leaving(1)
		d.say(lead)
		d.LeadershipHandedOver(1, 1)
	}},
	{check.LeaversHandOver, false, func(d *protocolTest) { // it is elected just before its handover times out
		d.Leaving(1)
		d.now += 2 * time.Second
		d.say(lead)
		d.now += time.Millisecond
		d.LeadershipHandedOver(1, 1)
	}},
	{check.LeaversHandOver, false, func(d *protocolTest) {
		d.FaultInjected()
		d.say(lead)
		d.LeadershipHandedOver(1, 1)
	}},
	{check.StuckYield, true, func(d *protocolTest) { d.stick(func() {}) }},
	{check.StuckYield, false, func(d *protocolTest) { d.stick(func() { d.DiskResumed(1) }) }},
	{check.StuckYield, false, func(d *protocolTest) { d.stick(func() { d.NodeSlow(1) }) }},
}

// stick makes the leader's disk hang for some seconds, and calls then halfway through.
func (d *protocolTest) stick(then func()) {
	d.save(1, vote(5, 1), opening(1))
	d.DiskStuck(1)
	d.SaveRequested(1, 1)
	for i := range 7 {
		if i == 3 {
			then()
		}
		d.heartbeats(true)
	}
}

// leave makes node 1 ask a successor to take over, calls then, and makes node 1 report that it kept its group.
func (d *protocolTest) leave(successor check.Node, then func()) {
	d.say(lead)
	d.now += time.Millisecond
	d.Leaving(1)
	d.say(raft.Message{Kind: raft.TimeoutNow, From: 1, To: successor, Term: 5})
	d.now += time.Millisecond
	then()
	d.now += 2 * time.Second
	d.LeadershipHandedOver(1, 1)
}

func TestProtocolChecks(t *testing.T) {
	for i, c := range protocolCases {
		d := newProtocolTest()
		c.tell(d)
		if failed := slices.ContainsFunc(d.found, func(v check.Violation) bool { return v.Check == c.check }); failed != c.breaks {
			t.Errorf("case %d: %s failed: %v, want %v: %v", i, c.check, failed, c.breaks, d.found)
		}
		if !c.breaks && len(d.found) > 0 {
			t.Errorf("case %d breaks no rule: %v", i, d.found)
		}
	}
}

// If a node is slow or paused, the arrival time of a message says nothing about when the node handled it.
func TestExemptNodes(t *testing.T) {
	hasty := func(d *protocolTest) {
		d.get(heartbeat)
		d.say(acceptHeartbeat)
		d.ask(900*time.Millisecond, requestPreVote, raft.GrantPreVote)
		d.ask(100*time.Millisecond, requestVote, raft.GrantVote)
		d.say(ownPreVote)
		d.wait(5 * time.Second)
	}
	for name, excuse := range map[string]func(d *protocolTest){ // any order: the iterations are independent
		"tardy":  func(d *protocolTest) { d.NodeSlow(2) },
		"absent": func(d *protocolTest) { d.NodeDown(2) },
	} {
		d := newProtocolTest()
		excuse(d)
		if name == "absent" {
			d.say(acceptHeartbeat)
			d.wait(5 * time.Second)
		} else {
			d.get(raft.Message{Kind: raft.GrantPreVote, From: 3, To: 2, Term: 7})
			hasty(d)
		}
		if len(d.found) > 0 {
			t.Errorf("%s: %v", name, d.found)
		}
	}
}
