package raft

import (
	"math"
	"slices"
	"time"
)

// A repair is the way of a replica whose disk has lost something to become healthy again. The
// replica may have lost its vote, its term, and entries that it has acknowledged. It is healthy
// when this can have no consequences any more:
//
//  1. The vote fence. The replica asks all other members for their terms, and sends nothing else
//     before all have answered. A promise that it has forgotten went to a replica that had entered
//     the term of the promise before. So the highest term in the answers is at least that term. The
//     replica enters it and counts its vote there as given. From then on it follows and
//     acknowledges like any follower, but does not vote.
//     If a member stays silent, the fence is also set when a leader has committed an entry that it
//     appended after this process began. No candidate that this replica has voted for holds that
//     entry, so none can win a later term than that leader's (docs/internals/raft.md has the argument).
//  2. Catching up. A committed entry whose acknowledgement is forgotten is held by others. A leader
//     of the term of the fence or a later one is elected without this replica, so it holds the
//     entry, too. The replica learns where the log of such a leader ends. When its own log is
//     durable and equal up to there, nothing is missing, and it votes again.
//
// Other replicas may be damaged as well, if the damaged ones together are no majority: what all of a
// majority have forgotten is lost. There must be a leader, or the others must be able to elect one:
// a group of one is never repaired, and a group of two only if the other replica leads already.
// One case is not covered: a
// vote for a candidate that was added to the group, if this replica has forgotten that and none of
// the replicas that it asks knows it.
type repair struct {
	// round marks the answers to the questions of this process. Zero: nothing is missing.
	round     uint64
	responses map[ID]repairResponse
	fenced    bool
	// overtaken says that the group has committed a new entry without this replica, so that the
	// terms of silent members do not matter.
	overtaken bool
	// unknown are the replicas that sent a message before the fence, and that were not known to
	// be members.
	unknown []ID
	// newest is the newest committed configuration in the answers. It was in force at the
	// index commit.
	newest   Configuration
	commit   Index
	nextAsk  time.Duration
	lastSeen Index // the end of the log when it last asked
	// target is the end of the log of the leader of targetTerm.
	target     Index
	targetTerm Term
	// endSave is the number of the Save that records the end of the repair.
	endSave uint64
}

// A repairResponse is the answer of a member.
type repairResponse struct {
	term    Term
	damaged bool
}

// damaged reports whether this replica may have forgotten a promise.
func (r *Replica) damaged() bool { return r.repair.round != 0 }

// damagedOnDisk reports whether this replica would be damaged after a crash.
func (r *Replica) damagedOnDisk() bool { return r.damaged() || r.repair.endSave > r.saves.completed }

// beforeFence reports whether this replica may even have forgotten the term of a promise.
func (r *Replica) beforeFence() bool { return r.damaged() && !r.repair.fenced }

// restoredVote is the vote in s. If that is older than the log, because of damage, it is no vote in the
// term of the last entry.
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

// startRepair lets the next turn ask the others.
func (r *Replica) startRepair() {
	round := 1 + uint64(r.rand(math.MaxInt))
	r.repair = repair{round: round, responses: map[ID]repairResponse{}, nextAsk: r.now}
}

// votingConfigurations are the configurations in which a promise of this replica may count: the newest
// that is known to be committed, here or in an answer, and those after it in this log.
func (r *Replica) votingConfigurations() []Configuration {
	d := &r.repair
	if d.commit <= r.commit {
		return r.members.from(r.commit)
	}
	later := configurationLog{changes: slices.Clone(r.members.changes)}
	later.compact(d.commit, d.newest)
	return later.from(d.commit)
}

// responders are all other replicas that may have received a promise of this one.
func (r *Replica) responders() []ID {
	var all []ID
	for _, c := range r.votingConfigurations() {
		all = union(all, c.Members())
	}
	return without(all, []ID{r.config.ID})
}

// askResponders has a damaged replica ask other members for their terms, once in an election timeout:
//
//   - all of them until the fence is set, because a member that has just started may know more by
//     now; and while there is no leader, because the others may have quiesced under a leader that
//     is damaged;
//   - then those that have not answered or were damaged, and the leader, unless it has told the end
//     of its log and is sending entries.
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
				ask.Index = d.target // a leader appends an entry unless it has one after this
			}
			r.send(ask)
		}
	}
	d.nextAsk, d.lastSeen = r.now+r.config.ElectionTimeout, r.log.last()
}

// askUnknownSender handles all other messages before the fence is set. If the sender is not known to be
// a member it is asked, too: this replica may have forgotten the configuration that names it.
func (r *Replica) askUnknownSender(m Message) {
	d := &r.repair
	known := slices.Contains(d.unknown, m.From) || slices.Contains(r.responders(), m.From)
	if !known && len(d.unknown) < maxMembers {
		d.unknown = append(d.unknown, m.From)
		r.send(Message{Kind: AskTerm, To: m.From, Round: d.round})
	}
}

// receiveAskTerm answers with the durable term of this replica, the committed configuration and, if it
// leads, the end of its log. An idle leader appends the entry that a damaged replica waits for.
func (r *Replica) receiveAskTerm(m Message) {
	answer := Message{Kind: TellTerm, To: m.From, Round: m.Round, Commit: r.commit, LogTerm: r.log.term(r.commit)}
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

// forgetMatch lets the leader probe what a follower holds, because that may be damaged. It does nothing
// while the leader is probing already: that may take longer than the follower waits before it asks
// again.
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

// receiveTellTerm handles an answer. Of each leader only the first end of the log counts: a follower
// might never reach the later ones.
func (r *Replica) receiveTellTerm(m Message) {
	r.receiveMembership(m)
	d := &r.repair
	if !r.damaged() || m.Round != d.round {
		return // the question was of an earlier process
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

// knowsFence reports whether no forgotten vote can elect a leader in a later term than those in the
// answers.
func (r *Replica) knowsFence() bool { return r.repair.overtaken || r.allResponded() }

// allResponded reports whether all responders have answered, and the damaged ones among them are no
// majority together with this replica.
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

// raiseVoteFence enters the highest term in the answers. This replica never votes in it or an earlier
// one.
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

// finishRepair ends the repair when nothing is missing any more. Members that were not known
// when the fence was made have answered by now, and none of them is in a later term.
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
	r.saves.voteSave = r.saves.issued + 1 // a Save that says so
	r.repair = repair{endSave: r.saves.voteSave}
	f.until = r.now + f.timeout
}
