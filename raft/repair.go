package raft

import (
	"math"
	"slices"
	"time"
)

// A repair tracks the recovery of a damaged replica. Such a replica may have lost its term, its vote, and entries that
// it had acknowledged. It becomes healthy in two phases, after which the loss can no longer affect safety:
//
//  1. The vote fence. The replica asks all other members for their terms, and sends nothing else until all have
//     answered. Any vote or acknowledgment that it has forgotten went to a replica that was already in that term, so
//     the highest term in the answers is at least as high. The replica enters that term, called the fence, and treats
//     its vote in it as cast. It then follows and acknowledges entries as usual, but does not vote. If a member does
//     not answer, the fence is also set once a leader has committed an entry that it appended after this process
//     started. No candidate that this replica voted for has that entry, so none of them can win a term after that
//     leader's term (docs/internals/raft.md has the argument).
//  2. Catching up. A committed entry that this replica has lost still exists on other replicas. A leader of the fence's
//     term or a later one is elected without this replica, so it has the entry too. The replica asks such a leader for
//     its last index. Once its own log is durable and matches up to that index, nothing is missing, and it votes again.
//
// Several replicas may be damaged at once, provided that they are not a majority, since data that a whole majority has
// lost cannot be recovered. There must be a leader, or the other replicas must be able to elect one. So a group of one
// is never repaired, and a group of two only if the other replica is already the leader. One case is not covered: the
// replica voted for a newly added member, has lost the entry that added that member, and none of the replicas that it
// asks knows of that member.
type repair struct {
	// round is a random ID that the answers to this process's AskTerm messages echo. It is zero if the replica is not
	// damaged.
	round     uint64
	responses map[ID]repairResponse
	fenced    bool
	// overtaken is true once the group has committed a new entry without this replica. The terms of members that have
	// not answered then no longer matter.
	overtaken bool
	// unknown lists the replicas that sent a message before the fence was set, and are not known to be members.
	unknown []ID
	// newest is the newest committed configuration in the answers, and commit is the index at which it applied.
	newest   Configuration
	commit   Index
	nextAsk  time.Duration
	lastSeen Index // the last log index when AskTerm was last sent
	// target is the last index that the leader of targetTerm reported.
	target     Index
	targetTerm Term
	// endSave is the number of the Save that records the end of the repair.
	endSave uint64
}

// A repairResponse is one member's answer to AskTerm.
type repairResponse struct {
	term    Term
	damaged bool
}

// damaged reports whether this replica may have lost a vote or acknowledged entries.
func (r *Replica) damaged() bool { return r.repair.round != 0 }

// damagedOnDisk reports whether this replica would still be damaged after a crash.
func (r *Replica) damagedOnDisk() bool { return r.damaged() || r.repair.endSave > r.saves.completed }

// beforeFence reports whether this replica is damaged and has not set its vote fence, so that even its term may be too
// low.
func (r *Replica) beforeFence() bool { return r.damaged() && !r.repair.fenced }

// restoredVote returns the vote in s. If damage has left its term behind the log, it returns an empty vote in the term
// of the last entry.
func restoredVote(s State) Vote {
	newest := s.Snapshot.Term
	if n := len(s.Entries); n > 0 {
		newest = s.Entries[n-1].Term
	}
	if s.Damaged && s.Vote.Term < newest {
		return Vote{Term: newest}
	}
	return s.Vote
}

// startRepair marks the replica as damaged. The next step asks the other members for their terms.
func (r *Replica) startRepair() {
	round := 1 + uint64(r.rand(math.MaxInt))
	r.repair = repair{round: round, responses: map[ID]repairResponse{}, nextAsk: r.now}
}

// votingConfigurations returns the configurations in which a lost vote of this replica could count: the newest one
// known to be committed, locally or from an answer, and all later ones in the local log.
func (r *Replica) votingConfigurations() []Configuration {
	d := &r.repair
	if d.commit <= r.commit {
		return r.members.from(r.commit)
	}
	later := configurationLog{changes: slices.Clone(r.members.changes)}
	later.compact(d.commit, d.newest)
	return later.from(d.commit)
}

// responders returns the other replicas that may have received a vote or acknowledgment from this one.
func (r *Replica) responders() []ID {
	var all []ID
	for _, c := range r.votingConfigurations() {
		all = union(all, c.Members())
	}
	return without(all, []ID{r.config.ID})
}

// askResponders sends AskTerm from a damaged replica, once per election timeout.
//
// It asks all members until the fence is set, because a member that had just started may know more by now. It also asks
// all members while there is no leader, because they may have quiesced under a leader that has since been damaged.
//
// Otherwise it asks the members that have not answered or were damaged. It also asks the leader, unless the leader has
// reported its last index and is sending entries.
func (r *Replica) askResponders() {
	if r.now < r.repair.nextAsk {
		return
	}
	d := &r.repair
	leader := r.role.leader(r.config.ID)
	all := !d.fenced || leader == None
	receives := d.targetTerm == r.vote.Term && r.log.last() > d.lastSeen
	for _, id := range union(r.responders(), union(d.unknown, r.query.movedTo)) {
		answer, answered := d.responses[id]
		if all || !answered || answer.damaged || (id == leader && !receives) {
			ask := Message{Kind: AskTerm, To: id, Round: d.round}
			if !d.fenced && answer.term == d.targetTerm {
				ask.Index = d.target // asks the leader to append an entry if its log still ends here
			}
			r.send(ask)
		}
	}
	d.nextAsk, d.lastSeen = r.now+r.config.ElectionTimeout, r.log.last()
}

// askUnknownSender handles every message other than AskTerm and its answers until the fence is set. If the sender is
// not a known member, it is also asked for its term, because this replica may have lost the configuration that added
// it.
func (r *Replica) askUnknownSender(m Message) {
	d := &r.repair
	known := slices.Contains(d.unknown, m.From) || slices.Contains(r.responders(), m.From)
	if !known && len(d.unknown) < maxMembers {
		d.unknown = append(d.unknown, m.From)
		r.send(Message{Kind: AskTerm, To: m.From, Round: d.round})
	}
}

// receiveAskTerm answers with this replica's durable term and committed configuration. A leader also reports its last
// index and, if it is idle, appends the entry that a damaged replica is waiting for.
func (r *Replica) receiveAskTerm(m Message) {
	answer := Message{Kind: TellTerm, To: m.From, Round: m.Round, Commit: r.commit, LogTerm: r.log.term(r.commit)}
	answer.TermStarts = r.termStarts(r.commit)
	if c := r.members.at(r.commit); len(c.Voters) > 0 {
		answer.Data = c.AppendTo(nil)
	}
	if r.damaged() {
		answer.Kind = TellDamage
	}
	if l, leading := r.role.(*leader); leading {
		answer.Index = r.log.last()
		if p := l.progress(m.From); p != nil {
			if p.removal.until != 0 {
				p.removal.until = r.now // the answer tells it that it was removed
			} else {
				r.forgetMatch(l, p)
			}
		}
		if m.Index == r.log.last() && r.accepts(l, Proposal{}) {
			r.appendOwn(l, NoOp, Proposal{})
		}
	}
	r.send(answer)
}

// forgetMatch resets a follower's match index and probes its log, because the follower may have lost entries. It does
// not restart a probe that is in progress, since probing may take longer than the interval between the follower's
// AskTerm messages.
func (r *Replica) forgetMatch(l *leader, p *progress) {
	p.health = healthLease{}
	if p.match == 0 {
		return
	}
	r.note(followerMatchForgotten)
	p.match = 0
	p.probe(r.log.last() + 1)
	p.probed = true
	r.sendEntries(l, p, nil)
}

// receiveTellTerm handles an answer to AskTerm. Only the first last index that each leader reports becomes the repair
// target, because a follower might never reach a target that keeps moving.
func (r *Replica) receiveTellTerm(m Message) {
	r.receiveMembership(m)
	d := &r.repair
	if !r.damaged() || m.Round != d.round {
		return // not an answer to the current repair
	}
	if c, err := DecodeConfiguration(m.Data); err == nil && m.Commit > d.commit {
		d.newest, d.commit = c, m.Commit
	}
	d.responses[m.From] = repairResponse{term: max(m.Term, d.responses[m.From].term), damaged: m.Kind == TellDamage}
	if m.Index > 0 && m.Term > d.targetTerm {
		d.target, d.targetTerm = m.Index, m.Term
	}
	// Before the fence this replica has acknowledged nothing, so the others have committed the entry.
	if !d.fenced && m.Index > 0 && m.Term == d.targetTerm && m.Commit > d.target {
		d.overtaken = true
	}
	if !d.fenced && r.knowsFence() {
		d.fenced, d.unknown = true, nil
		r.note(damagedFenced)
		r.raiseVoteFence()
	}
}

// knowsFence reports whether it is certain that no lost vote can elect a leader in a term beyond those in the answers.
func (r *Replica) knowsFence() bool { return r.repair.overtaken || r.allResponded() }

// allResponded reports whether all responders have answered, and the damaged replicas, including this one, are not a
// majority.
func (r *Replica) allResponded() bool {
	for _, id := range r.responders() {
		if _, answered := r.repair.responses[id]; !answered {
			return false
		}
	}
	forgetful := func(id ID) bool { return id == r.config.ID || r.repair.responses[id].damaged }
	return !slices.ContainsFunc(r.votingConfigurations(), func(c Configuration) bool {
		return len(c.Voters) == 0 || hasQuorum(c, forgetful)
	})
}

// raiseVoteFence enters the highest term in the answers. This replica never votes in that term or an earlier one.
func (r *Replica) raiseVoteFence() {
	spent := Vote{Term: max(r.vote.Term, r.repair.targetTerm, 1), For: r.config.ID}
	for _, id := range r.responders() {
		spent.Term = max(spent.Term, r.repair.responses[id].term)
	}
	if spent.Term > r.vote.Term {
		r.setVote(spent)
		r.becomeFollower(None)
	} else if r.vote.For == None {
		r.setVote(spent)
	}
}

// finishRepair ends the repair once the log has reached the target. Members that were discovered after the fence was
// set must also have answered, and none of them may be in a later term.
func (r *Replica) finishRepair() {
	f, following := r.role.(*follower)
	if !following || !r.repair.fenced || r.repair.targetTerm != r.vote.Term ||
		min(max(f.matched, r.commit), r.saves.durable) < r.repair.target || !r.knowsFence() {
		return
	}
	r.raiseVoteFence()
	if r.repair.targetTerm != r.vote.Term {
		return
	}
	r.note(damagedRepaired)
	r.saves.voteSave = r.saves.issued + 1 // force a Save that clears Damaged
	r.repair = repair{endSave: r.saves.voteSave}
	f.until = r.now + f.timeout
}
