package raft

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/raft/field"
)

// A Change asks for other members: voters, and learners, which receive the log and do not vote. Any set
// of members may replace any other.
type Change struct {
	Voters   []ID
	Learners []ID
	// Epoch orders the changes that a group is asked for: after one of them, those of a lower epoch are
	// refused, whenever they arrive. So once a configuration is committed, no earlier request can undo it.
	Epoch uint64
}

// A ChangeResult says what became of a [Change]: it begins with the entry Index, or it was
// refused and had no effect. Status.Configuration shows how far it has come. The
// zero ChangeResult says that none was asked for.
type ChangeResult struct {
	Index   Index
	Refusal Refusal
}

// A Refusal is why a [Change] was refused.
type Refusal uint8

// The refusals. Zero is none.
const (
	// NotLeader: another replica leads.
	NotLeader Refusal = iota + 1
	// Busy: another change is under way, or the leader is handing over.
	Busy
	// TooEarly: this leader has committed nothing in its term yet.
	TooEarly
	// Invalid: there can be no such group.
	Invalid
	// NothingToDo: the group is like that already, or becoming so.
	NothingToDo
	// Unreachable: too few of the voters that would decide have said lately that they
	// are healthy.
	Unreachable
	// Superseded: the group was asked for a change of a higher epoch before.
	Superseded
)

// String says it in words.
func (r Refusal) String() string {
	words := [...]string{"none", "not leader", "busy", "too early", "invalid", "nothing to do",
		"unreachable", "superseded"}
	return words[min(int(r), len(words)-1)]
}

// changeMembers begins the change c, if there is one and it may begin now.
func (r *Replica) changeMembers(c *Change) {
	if c == nil {
		return
	}
	l, leading := r.role.(*leader)
	if !leading {
		r.out.Change.Refusal = NotLeader
		return
	}
	goal := Configuration{
		Voters:   slices.Sorted(slices.Values(c.Voters)),
		Learners: slices.Sorted(slices.Values(c.Learners)),
		Epoch:    c.Epoch,
	}
	now := r.configuration()
	first := now.firstStep(goal)
	switch {
	case c.Epoch < now.Epoch:
		r.out.Change.Refusal = Superseded
	case goal.Validate() != nil || first.Validate() != nil:
		r.out.Change.Refusal = Invalid
	case goal.Equal(now.outcome()):
		r.out.Change.Refusal = NothingToDo
	case r.commit < l.noOp:
		r.note(changeTooEarly)
		r.out.Change.Refusal = TooEarly
	case !r.mayChangeMembers(l) || (!now.Settled() && !now.cancelledBy(goal)):
		r.note(changeBusy)
		r.out.Change.Refusal = Busy
	case !r.quorumHealthy(l, first):
		r.note(changeUnreachable)
		r.out.Change.Refusal = Unreachable
	default:
		r.noteIf(!now.Settled(), changeCancelled)
		r.appendConfiguration(l, first)
		r.out.Change.Index = r.members.lastChange()
	}
}

// continueChange takes the next step of a change that is under way, also of one that an
// earlier leader began.
func (r *Replica) continueChange(l *leader) {
	c := r.configuration()
	if c.Settled() {
		return
	}
	joining := without(c.Target, c.Voters)
	for _, id := range joining {
		if p := l.progress(id); p != nil {
			p.catchUp.update(p.match, r.log.last(), r.now, r.config.ElectionTimeout)
		}
	}
	if r.mayChangeMembers(l) && r.caughtUp(l, joining) && r.quorumHealthy(l, c.nextStep()) {
		r.noteIf(r.members.lastChange() < l.noOp, changeResumedByNewLeader)
		r.appendConfiguration(l, c.nextStep())
	}
}

// mayChangeMembers reports whether this leader may append a configuration: the one before must be
// committed. Otherwise that may be overwritten by another, with which the next one need not overlap.
// The no-op entry of the leader must be committed, too: before that, a predecessor may have left
// another configuration (Ongaro, raft-dev, 2015).
func (r *Replica) mayChangeMembers(l *leader) bool {
	return r.commit >= l.noOp && r.commit >= r.members.lastChange() && l.transfer.to == None
}

// quorumHealthy reports whether a quorum of c answers and is healthy. Otherwise the change could stop the
// group for good: it could need replicas that are down, or damaged ones, which do not vote before a
// leader has repaired them.
func (r *Replica) quorumHealthy(l *leader, c Configuration) bool {
	return hasQuorum(c, func(id ID) bool {
		p := l.progress(id)
		return id == r.config.ID || (p != nil && r.now < p.health.until)
	})
}

// appendConfiguration appends a configuration, which is in force from then on.
func (r *Replica) appendConfiguration(l *leader, c Configuration) {
	assert(r.mayChangeMembers(l), "no-op and last configuration are committed: %v; the commit index is %d",
		[2]Index{l.noOp, r.members.lastChange()}, r.commit)
	r.noteIf(c.Joint(), jointConsensus)
	r.appendOwn(l, Membership, Proposal{Data: c.AppendTo(nil)})
	r.updateFollowers(l)
}

// firstStep is the first configuration on the way from c, which is not joint, to goal. New voters are
// learners first, so that the group never depends on a replica with an empty log (§4.2.1 of the
// dissertation).
func (c Configuration) firstStep(goal Configuration) Configuration {
	joining := without(goal.Voters, c.Voters)
	if len(joining) == 0 {
		return c.step(goal)
	}
	return Configuration{Voters: c.Voters, Learners: union(goal.Learners, joining), Target: goal.Voters, Epoch: goal.Epoch}
}

// nextStep is the configuration that follows c, which is not settled.
func (c Configuration) nextStep() Configuration {
	if c.Joint() {
		return c.outcome()
	}
	return c.step(c.outcome())
}

// outcome is the settled configuration that c leads to.
func (c Configuration) outcome() Configuration {
	if len(c.Target) == 0 {
		return Configuration{Voters: c.Voters, Learners: c.Learners, Epoch: c.Epoch}
	}
	return Configuration{Voters: c.Target, Learners: without(c.Learners, c.Target), Epoch: c.Epoch}
}

// step is goal, or the joint configuration before it. That is not needed if only one voter is added or
// removed, because then any two majorities overlap (§4.1 of the dissertation).
func (c Configuration) step(goal Configuration) Configuration {
	if len(without(goal.Voters, c.Voters))+len(without(c.Voters, goal.Voters)) > 1 {
		goal.Outgoing = c.Voters
	}
	return goal
}

// cancelledBy reports whether goal cancels the change that is under way in c, because it has the present
// voters. In a joint configuration these are the new ones: then it is too late to return to the old
// ones.
func (c Configuration) cancelledBy(goal Configuration) bool {
	return slices.Equal(goal.Voters, c.Voters)
}

// A catchUp measures how fast a follower catches up with a growing log. In each round it receives what
// the leader held when the round began. Once a round takes less than an election timeout, the follower
// can become a voter without delaying the others (§4.2.1 of the dissertation).
type catchUp struct {
	target  Index         // of the round under way; zero if there is none
	started time.Duration // when that round was
	fast    bool          // the last round was short enough
}

// update notes that the follower holds the log up to match, of a log that ends with last.
func (u *catchUp) update(match, last Index, now, limit time.Duration) {
	if u.target != 0 && match >= u.target {
		*u = catchUp{fast: now-u.started < limit}
	}
	if u.target == 0 && match < last {
		u.target, u.started = last, now
	}
}

// caughtUp reports whether every replica that is to become a voter holds the whole log, or is in a round
// that is short enough. It must hold the entry that added it: until then it may take itself for
// removed, and leave.
func (r *Replica) caughtUp(l *leader, joining []ID) bool {
	added := max(r.members.lastChange(), r.snapshot.Index)
	return !slices.ContainsFunc(joining, func(id ID) bool {
		p := l.progress(id)
		if p == nil || p.match < added || !r.recentlyActive(p) {
			return true
		}
		u := &p.catchUp
		return u.target != 0 && !(u.fast && r.now-u.started < r.config.ElectionTimeout)
	})
}

// newFollowers is the progress of all followers at the beginning of a term. It includes removed ones
// whose removal is not known to be committed.
func (r *Replica) newFollowers() []progress {
	var all []progress
	for _, id := range without(r.possibleMembers(), []ID{r.config.ID}) {
		p := r.newProgress(id, r.log.last()+1)
		if !r.configuration().Has(id) {
			p.removal.entry = r.members.lastChange()
		}
		all = append(all, p)
	}
	return all
}

// possibleMembers is the members of all configurations that may be in force at some replica.
func (r *Replica) possibleMembers() (all []ID) {
	for _, c := range r.members.from(r.commit) {
		all = union(all, c.Members())
	}
	return all
}

// newProgress is the progress of a follower of which nothing is known. It counts as recently active. The
// entry next is the first that it is sent.
func (r *Replica) newProgress(id ID, next Index) progress {
	return progress{id: id, next: next, lastContact: r.now, clockReadings: noReadings}
}

// updateFollowers follows a new configuration. A removed follower stays until it knows that it was
// removed.
func (r *Replica) updateFollowers(l *leader) {
	c, entry := r.configuration(), r.members.lastChange()
	for i := range l.followers {
		p := &l.followers[i]
		switch {
		case c.Has(p.id) && p.removal.entry != 0: // it may have left, and forgotten everything
			*p = r.newProgress(p.id, entry)
		case !c.Has(p.id) && p.removal.entry == 0:
			p.removal.entry = entry
		}
	}
	for _, id := range c.Members() {
		if id != r.config.ID && l.progress(id) == nil {
			l.followers = append(l.followers, r.newProgress(id, entry))
		}
	}
}

// A removalNotice tracks whether a removed follower knows of its removal.
type removalNotice struct {
	entry Index         // the entry that removed it; zero: it is a member
	until time.Duration // when it is dropped without an answer; zero: the removal is not committed
	round uint64        // an answer to this round proves that it knows; zero: it lacks the entry
}

// dropRemoved drops removed followers once they know that their removal is committed, so that they do
// not campaign, or when they do not answer in time.
func (r *Replica) dropRemoved(l *leader) {
	removed := false
	for i := range l.followers {
		removed = removed || l.followers[i].removal.entry != 0
	}
	if !removed {
		return
	}
	l.followers = slices.DeleteFunc(l.followers, func(p progress) bool {
		informed := p.removal.until != 0 && p.removal.round != 0 && p.answeredRound >= p.removal.round
		late := p.removal.until != 0 && r.now >= p.removal.until
		r.noteIf(informed, removalNoticed)
		r.noteIf(late && !informed, removalNoticeGivenUp)
		return informed || late
	})
	for i := range l.followers {
		p := &l.followers[i]
		n := &p.removal
		if n.entry == 0 || r.commit < n.entry {
			continue
		}
		if n.until == 0 {
			n.until = r.now + r.config.ElectionTimeout
		}
		if n.round == 0 && p.match >= n.entry { // the heartbeats of the next round will tell it
			n.round = l.reads.lastRound + 1
		}
	}
}

// leaveIfRemoved ends this replica if its log proves that it was removed: it was a member, and the last
// configuration in the log is committed and does not name it. A leader has to transfer its leadership
// first.
//
// A removed replica learns this from its log, or from the replicas that it asks when it finds no
// leader (askIfMember). A committed configuration without it is proof: the other members hold all that
// was decided up to there, and decide without this replica from then on. Only a [Tombstone] stays.
//
// The proof may be out of date, because the replica is being added again. That does no harm: the
// replica does not count before it has acknowledged the entry that adds it, and it does not hold that
// entry. It is then added like any removed replica.
func (r *Replica) leaveIfRemoved() {
	c := r.configuration()
	if c.Has(r.config.ID) {
		r.wasMember = r.wasMember || r.floorReached()
		return
	}
	_, leading := r.role.(*leader)
	proven := r.commit > r.floor.Index && r.commit >= r.members.lastChange()
	if r.wasMember && !leading && proven && len(c.Voters) > 0 {
		r.leave(Floor{r.commit, r.log.term(r.commit)}, c)
	}
}

// leave tells the caller that this replica was removed.
func (r *Replica) leave(f Floor, c Configuration) {
	r.out.Removed = &Tombstone{Vote: r.vote, Floor: f, Configuration: c, Damaged: r.damaged()}
}

// A membershipQuery is the question of a replica without a leader whether it is still a member.
type membershipQuery struct {
	round uint64 // marks the answers
	// newest is the newest configuration in the answers that does not prove a removal.
	newest  configurationEntry
	movedTo []ID // from the Input
}

const maxQueryRound = 1<<31 - 1

// updateMovedTo notes where the group is said to be. A follower without a deadline gets one, and asks
// then.
func (r *Replica) updateMovedTo(ids []ID) {
	if slices.Equal(ids, r.query.movedTo) {
		return
	}
	r.query.movedTo = ids
	if f, following := r.role.(*follower); following && len(ids) > 0 && f.deadline(r) == Never {
		r.wakeFollower(f)
	}
}

// askIfMember asks other replicas whether this one is still a member. It is called when an election
// timeout has passed without a leader. It reports false if no other replica is known.
func (r *Replica) askIfMember() bool {
	if r.query.round == 0 {
		r.query.round = 1 + uint64(r.rand(maxQueryRound))
	}
	known := union(r.possibleMembers(), r.query.movedTo)
	if r.query.newest.index > r.commit {
		known = union(known, r.query.newest.configuration.Members())
	}
	known = without(union(known, []ID{r.lastLeader}), []ID{None, r.config.ID})
	if len(known) == 0 && r.vote.Term > 0 { // in term zero it has not received any message yet
		known = r.config.Founders
	}
	for _, id := range known {
		r.send(Message{Kind: AskTerm, To: id, Round: r.query.round})
	}
	return len(known) > 0
}

// receiveMembership handles the configuration in an answer. If it is committed and does not name this
// replica, and no later one in its log does, this replica was removed. If it does name this replica, or is
// not newer than the floor, its members are asked next: the sender may have left long ago.
func (r *Replica) receiveMembership(m Message) {
	_, leading := r.role.(*leader)
	asked := m.Round != 0 && (m.Round == r.query.round || m.Round == r.repair.round)
	f := Floor{m.Commit, m.LogTerm}
	if leading || !asked || !validPosition(f.Index, f.Term) || f.Index < r.commit {
		return
	}
	c, err := DecodeConfiguration(m.Data)
	if err != nil {
		return
	}
	addedLater := slices.ContainsFunc(r.members.changes, func(e configurationEntry) bool {
		return e.index > f.Index && e.configuration.Has(r.config.ID)
	})
	switch {
	case !c.Has(r.config.ID) && !addedLater && f.Index > r.floor.Index:
		r.leave(f, c)
	case f.Index > r.query.newest.index:
		r.query.newest = configurationEntry{f.Index, c}
	}
}

// A Floor is the last committed entry that a replica may have held before it was removed and added
// again. The replica does not vote until its log has reached the floor again, because others may have
// counted on its copy of these entries. The zero Floor is below every log.
type Floor struct {
	Index Index
	Term  Term
}

// ReachedBy reports whether a log that ends with the entry last of term holds the entry f. It does if it
// is as up to date as f (§5.4.1), because f was committed.
func (f Floor) ReachedBy(last Index, term Term) bool {
	return term > f.Term || (term == f.Term && last >= f.Index)
}

// floorReached reports whether the log holds all that this replica ever held of what was
// committed.
func (r *Replica) floorReached() bool {
	return r.floor.ReachedBy(r.log.last(), r.log.term(r.log.last()))
}

// A Tombstone is what a node keeps of a replica that was removed from its group: its promises, which
// still bind if it is added again, and the proof of its removal, for other replicas that ask.
type Tombstone struct {
	Vote Vote
	// Floor is the last entry that was known to be committed, there or elsewhere.
	Floor Floor
	// Configuration is the one in force at the Floor. It does not name the replica.
	Configuration Configuration
	// Damaged says that the replica had lost something, perhaps a later Vote.
	Damaged bool
}

// Answer returns the answer of the removed replica id to m. A heartbeat of a leader, which may have added
// the replica again, is answered with AskTerm; AskTerm is answered with the proof of the removal. Other
// messages have no answer.
func (t Tombstone) Answer(id ID, m Message) (Message, bool) {
	answer := Message{From: id, To: m.From, Term: max(t.Vote.Term, t.Floor.Term), Round: m.Round}
	switch m.Kind {
	case Heartbeat, Quiesce:
		answer.Kind, answer.Round = AskTerm, 0
	case AskTerm:
		answer.Kind, answer.Commit, answer.LogTerm = TellDamage, t.Floor.Index, t.Floor.Term
		answer.Data = t.Configuration.AppendTo(nil)
	default:
		return Message{}, false
	}
	return answer, true
}

// Rejoin returns the first state of the replica id if m, an answer to the AskTerm of [Tombstone.Answer],
// proves that it is a member again: a configuration that was committed later names it.
func (t Tombstone) Rejoin(id ID, m Message) (State, bool) {
	c, err := DecodeConfiguration(m.Data)
	f := Floor{m.Commit, m.LogTerm}
	if (m.Kind != TellTerm && m.Kind != TellDamage) || err != nil || !c.Has(id) ||
		!validPosition(f.Index, f.Term) || f.Index <= t.Floor.Index || f.Term < t.Floor.Term {
		return State{}, false
	}
	return State{Vote: t.Vote, Floor: f, Damaged: t.Damaged}, true
}

// AppendTo appends the encoding of t to b: a protobuf message with the fields vote,
// index and term of the floor, configuration and damaged, numbered from 1.
func (t Tombstone) AppendTo(b []byte) []byte {
	b = field.AppendElement(b, 1, t.Vote.AppendTo(nil))
	b = field.AppendNumber(b, 2, uint64(t.Floor.Index))
	b = field.AppendNumber(b, 3, uint64(t.Floor.Term))
	b = field.AppendElement(b, 4, t.Configuration.AppendTo(nil))
	return field.AppendBool(b, 5, t.Damaged)
}

// DecodeTombstone is the inverse of [Tombstone.AppendTo].
func DecodeTombstone(b []byte) (Tombstone, error) {
	var t Tombstone
	d := field.NewReader(b)
	for d.Next() {
		var err error
		switch d.Number {
		case 1:
			t.Vote, err = DecodeVote(d.Bytes())
		case 2:
			t.Floor.Index = Index(d.Uint())
		case 3:
			t.Floor.Term = Term(d.Uint())
		case 4:
			t.Configuration, err = DecodeConfiguration(d.Bytes())
		case 5:
			t.Damaged = d.Bool()
		}
		d.Check(err == nil)
	}
	d.Check(len(t.Configuration.Voters) > 0 && validPosition(t.Floor.Index, t.Floor.Term))
	if err := d.Err("raft tombstone"); err != nil {
		return Tombstone{}, err
	}
	return t, nil
}
