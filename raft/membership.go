package raft

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/raft/field"
)

// A Change requests a new set of voters and learners. Learners receive the log and do not vote. Any set of members may
// replace any other.
type Change struct {
	Voters   []ID
	Learners []ID
	// Epoch orders change requests. Once the group has accepted a change, it refuses changes with a lower epoch. A
	// delayed request therefore cannot undo a committed configuration.
	Epoch uint64
}

// A ChangeResult is the outcome of a [Change]. Either the change started with the entry at Index, or it was refused and
// had no effect. Status.Configuration shows its progress. The zero value means that no change was requested.
type ChangeResult struct {
	Index   Index
	Refusal Refusal
}

// A Refusal is why a [Change] was refused.
type Refusal uint8

// The reasons for a refusal. Zero means that the change was not refused.
const (
	// NotLeader: another replica leads.
	NotLeader Refusal = iota + 1
	// Busy: another change or a leadership transfer is in progress.
	Busy
	// TooEarly: this leader has committed nothing in its term yet.
	TooEarly
	// Invalid: the requested configuration is not valid.
	Invalid
	// NothingToDo: the group already has the requested configuration, or is changing to it.
	NothingToDo
	// Unreachable: too few voters of the next configuration have recently reported that they are healthy.
	Unreachable
	// Superseded: the group has already accepted a change with a higher epoch.
	Superseded
)

// String returns a short description of the refusal.
func (r Refusal) String() string {
	words := [...]string{"none", "not leader", "busy", "too early", "invalid", "nothing to do",
		"unreachable", "superseded"}
	return words[min(int(r), len(words)-1)]
}

// changeMembers starts the change c, if it is not nil, or reports why it is refused.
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

// continueChange takes the next step of the change in progress, even if an earlier leader started it.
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

// mayChangeMembers reports whether this leader may append a configuration. The previous configuration must be
// committed, or it could be overwritten by one whose quorums do not overlap with the new one. The leader's no-op entry
// must also be committed, because until then an uncommitted configuration from an earlier leader could still win
// (Ongaro, raft-dev, 2015).
func (r *Replica) mayChangeMembers(l *leader) bool {
	return r.commit >= l.noOp && r.commit >= r.members.lastChange() && l.transfer.to == None
}

// quorumHealthy reports whether a quorum of c is responsive and healthy. Otherwise switching to c could stop the group
// permanently, because it would depend on replicas that are down, or on damaged replicas, which cannot vote until a
// leader has repaired them.
func (r *Replica) quorumHealthy(l *leader, c Configuration) bool {
	return hasQuorum(c, func(id ID) bool {
		p := l.progress(id)
		return id == r.config.ID || (p != nil && r.now < p.health.until)
	})
}

// appendConfiguration appends a configuration, which takes effect immediately.
func (r *Replica) appendConfiguration(l *leader, c Configuration) {
	assert(r.mayChangeMembers(l), "no-op and last configuration are committed: %v; the commit index is %d",
		[2]Index{l.noOp, r.members.lastChange()}, r.commit)
	r.noteIf(c.Joint(), jointConsensus)
	r.appendOwn(l, Membership, Proposal{Data: c.AppendTo(nil)})
	r.updateFollowers(l)
}

// firstStep returns the first configuration on the way from c, which must not be joint, to goal. New voters start as
// learners, so that the group never depends on a replica with an empty log (§4.2.1 of the dissertation).
func (c Configuration) firstStep(goal Configuration) Configuration {
	joining := without(goal.Voters, c.Voters)
	if len(joining) == 0 {
		return c.step(goal)
	}
	return Configuration{Voters: c.Voters, Learners: union(goal.Learners, joining), Target: goal.Voters, Epoch: goal.Epoch}
}

// nextStep returns the configuration that follows c, which must have a change in progress.
func (c Configuration) nextStep() Configuration {
	if c.Joint() {
		return c.outcome()
	}
	return c.step(c.outcome())
}

// outcome returns the configuration that results when the change in c is complete.
func (c Configuration) outcome() Configuration {
	if len(c.Target) == 0 {
		return Configuration{Voters: c.Voters, Learners: c.Learners, Epoch: c.Epoch}
	}
	return Configuration{Voters: c.Target, Learners: without(c.Learners, c.Target), Epoch: c.Epoch}
}

// step returns goal, or the joint configuration that must precede it. Adding or removing a single voter needs no joint
// configuration, because any old and new majorities then overlap (§4.1 of the dissertation).
func (c Configuration) step(goal Configuration) Configuration {
	if len(without(goal.Voters, c.Voters))+len(without(c.Voters, goal.Voters)) > 1 {
		goal.Outgoing = c.Voters
	}
	return goal
}

// cancelledBy reports whether goal cancels the change in progress by requesting the current voters. In a joint
// configuration, Voters already holds the new voters, so it is too late to return to the old ones.
func (c Configuration) cancelledBy(goal Configuration) bool {
	return slices.Equal(goal.Voters, c.Voters)
}

// A catchUp measures how fast a follower catches up with a growing log. In each round it receives what
// the leader held when the round began. Once a round takes less than an election timeout, the follower
// can become a voter without delaying the others (§4.2.1 of the dissertation).
type catchUp struct {
	target  Index         // the index that ends the current round; zero if no round is running
	started time.Duration // when the current round started
	fast    bool          // the previous round took less than an election timeout
}

// update records that the follower's log matches up to match, while the leader's log ends at last.
func (u *catchUp) update(match, last Index, now, limit time.Duration) {
	if u.target != 0 && match >= u.target {
		*u = catchUp{fast: now-u.started < limit}
	}
	if u.target == 0 && match < last {
		u.target, u.started = last, now
	}
}

// caughtUp reports whether every joining voter has the whole log or is catching up fast enough. Each must also have the
// entry that added it, because until then it could conclude that it was removed, and leave.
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

// newFollowers returns the initial progress of all followers in a new term. It includes removed followers whose removal
// is not known to be committed.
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

// possibleMembers returns the members of the last committed configuration and of all later ones.
func (r *Replica) possibleMembers() (all []ID) {
	for _, c := range r.members.from(r.commit) {
		all = union(all, c.Members())
	}
	return all
}

// newProgress returns the progress of a follower whose log is unknown. Replication starts at index next, and the
// follower counts as recently active.
func (r *Replica) newProgress(id ID, next Index) progress {
	return progress{id: id, next: next, lastContact: r.now, clockReadings: noReadings}
}

// updateFollowers adapts the leader's followers to a new configuration. A removed follower is kept until it has learned
// of its removal.
func (r *Replica) updateFollowers(l *leader) {
	c, entry := r.configuration(), r.members.lastChange()
	for i := range l.followers {
		p := &l.followers[i]
		switch {
		case c.Has(p.id) && p.removal.entry != 0: // added again; it may have deleted its state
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
	entry Index         // the entry that removed the follower; zero while it is a member
	until time.Duration // when to stop waiting for its answer; zero until the removal is committed
	round uint64        // the heartbeat round whose answer proves that it knows; zero until it has the entry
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
		if n.round == 0 && p.match >= n.entry { // the next heartbeat tells it that the entry is committed
			n.round = l.reads.lastRound + 1
		}
	}
}

// leaveIfRemoved shuts this replica down if its log proves that it was removed: it was a member, and the last
// configuration is committed and does not include it. A leader must first transfer its leadership.
//
// A replica learns of its removal from its log, or from the replicas that it asks when it has no leader (askIfMember).
// A committed configuration without it is sufficient proof, because the other members have all entries up to there and
// no longer need its vote. Only a [Tombstone] remains.
//
// The proof may be outdated if the replica is being added again. That is harmless. The replica does not count toward a
// quorum until it has acknowledged the entry that adds it, which it does not have yet. It rejoins like any other
// removed replica.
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

// A membershipQuery tracks the requests with which a replica without a leader asks whether it is still a member.
type membershipQuery struct {
	round uint64 // random ID that the answers echo
	// newest is the newest configuration in the answers that does not prove a removal.
	newest  configurationEntry
	movedTo []ID // Input.MovedTo
}

const maxQueryRound = 1<<31 - 1

// updateMovedTo records Input.MovedTo. A follower without a deadline gets an election timeout, after which it asks
// these replicas.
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

// receiveMembership handles the committed configuration in an answer to AskTerm. This replica was removed if neither
// that configuration nor a later one in its own log includes it, and the configuration is newer than its floor.
// Otherwise the configuration's members are asked next, because the sender may have left the group long ago.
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
		if f.Index < r.knownCommit() || !r.conflictsWith(m.TermStarts) { // a removal would delete the entries too
			r.leave(f, c)
		}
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

// ReachedBy reports whether a log whose last entry has the given index and term contains the entry f. Since f was
// committed, every log that is at least as up to date as f contains it (§5.4.1).
func (f Floor) ReachedBy(last Index, term Term) bool {
	return term > f.Term || (term == f.Term && last >= f.Index)
}

// floorReached reports whether the log contains every committed entry that this replica had before it was removed.
func (r *Replica) floorReached() bool {
	return r.floor.ReachedBy(r.log.last(), r.log.term(r.log.last()))
}

// A Tombstone is what a node keeps of a removed replica. It holds the replica's vote, which still applies if the
// replica is added again, and proof of the removal for other replicas that ask.
type Tombstone struct {
	Vote Vote
	// Floor is the last entry that the replica knew to be committed, from its own log or from another replica.
	Floor Floor
	// Configuration is the configuration at Floor. It does not include the replica.
	Configuration Configuration
	// Damaged reports that the replica had lost data, possibly including a later Vote.
	Damaged bool
}

// Answer returns the reply of the removed replica id to m, if there is one. A heartbeat may mean that the replica was
// added again, so the reply is AskTerm. The reply to AskTerm is the proof of the removal. Other messages get no reply.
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

// Rejoin returns the initial state of replica id if m proves that it is a member again. m is an answer to the AskTerm
// from [Tombstone.Answer], and is proof if it holds a later committed configuration that includes id.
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
