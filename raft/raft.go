// Package raft is the Raft consensus algorithm (Ongaro and Ousterhout, "In Search
// of an Understandable Consensus Algorithm"; section numbers are those of the
// paper, or of Ongaro's dissertation where said) as a pure state machine: the caller
// passes time, messages and finished syncs to [Replica.Step], which returns what the
// caller must save, send and apply.
//
// Where the paper leaves a choice:
//
//   - A replica asks for pre-votes before it campaigns, and a leader without contact to
//     a majority steps down. A replica gives no vote while it may still have a leader:
//     this is its vote lease. The leases of leaders, for reads, rely on it.
//   - A message leaves only when the [Save] that it relies on is durable. The leader
//     sends its entries before it has saved them, and counts itself only after that.
//   - No message can make a replica panic. A message that no correct member can have
//     sent is refused and counted in Status.Refused, such as one from a second leader of
//     a term. A replica panics only if its own state contradicts itself.
//
// One write goes through propose, replicate, receiveAppendEntries, receiveAcceptEntries
// and advanceCommit, in replication.go. One read goes through startReads, and without a
// lease through startRound, receiveAcceptHeartbeat and endRounds, in read.go. What is to be
// durable, and the messages that wait for it, go through save.go.
package raft

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
)

// A GroupID names a Raft group of the cluster. Zero names none.
type GroupID uint64

// An ID names a replica within its group.
type ID uint64

const (
	// None is no replica.
	None ID = 0
	// Anyone, in Input.Transfer, lets the leader choose which voter leads next. No replica
	// has this ID.
	Anyone ID = math.MaxUint64
)

// A Term is a time with at most one leader (§5.1).
type Term uint64

// An Index is a position in the log. The first entry has index 1.
type Index uint64

// A Stamp is a hybrid logical timestamp: nanoseconds of Unix time, pushed forward
// where needed so that it grows strictly along a log.
type Stamp uint64

// Numbers beyond these are refused: they leave room to count on without overflow.
const (
	maxTerm  Term  = 1 << 62
	maxIndex Index = 1 << 62
	// MaxStamp is the latest stamp that a [Proposal] may have to exceed. Proposals
	// beyond it are not accepted.
	MaxStamp Stamp = 1<<63 - 1
	// maxEntryStamp leaves as much room above MaxStamp for strictly later entries.
	maxEntryStamp Stamp = 3 << 62
)

// A Kind says what an entry holds.
type Kind uint8

const (
	// Command is an entry for the state machine.
	Command Kind = iota + 1
	// NoOp is the empty entry with which a leader opens its term: until it is
	// committed the leader does not know what is (§5.4.2, §8). [Input.NoOp] asks for
	// further ones.
	NoOp
	// Membership is an entry that holds a configuration.
	Membership
)

// An Entry is one position of the log. Entries and their Data are never changed
// once they exist.
type Entry struct {
	Index Index
	Term  Term
	Stamp Stamp
	Kind  Kind
	Data  []byte
}

// A Vote is what a replica has promised about elections: that it has seen Term, and
// which candidate it voted for in it, if any.
type Vote struct {
	Term Term
	For  ID
}

// A Config describes a replica and its group.
type Config struct {
	ID ID
	// Voters are the first members of the group: they may vote as long as the log and
	// the snapshot say nothing else, and are the same for all of them at every start.
	// They include ID, or there are none: then the replica was added later, to a group
	// that it does not know yet, and waits for its leader.
	Voters []ID
	// Founders are the first members of a group to which this replica was added later.
	// It asks them whether it is a member when it knows no other replica.
	Founders []ID
	// ElectionTimeout is the shortest time without a leader after which a replica
	// campaigns; each wait is drawn from [ElectionTimeout, 2*ElectionTimeout).
	ElectionTimeout time.Duration
	// HeartbeatInterval is how often a leader sends heartbeats.
	HeartbeatInterval time.Duration
	// QuiesceAfter is the number of heartbeats without work after which a group quiesces.
	// Its replicas then have no deadline, and rely on Input.Liveness to notice a lost
	// leader. Zero: never.
	QuiesceAfter int
	// ClockDrift bounds how much faster one clock may run than another, as a fraction:
	// 0.1 means ten percent. Leases rest on it and on nothing else.
	ClockDrift float64
	// Leases lets a leader answer reads without a round of messages.
	Leases bool
	// FastFailover shortens the wait for an election after Input.Ended and after a restart, at the
	// price of a shorter lease. The replicas of a group may differ in it.
	FastFailover bool
	// Preferred is set for the preferred leader of the group: its first election timeout
	// is short. With FastFailover it also repeats its first pre-votes early.
	Preferred bool
	// BatchBytes limits the data in one message, InflightMessages and InflightBytes
	// what is sent to one follower and not answered, UncommittedBytes what a leader
	// accepts beyond what is committed and in its own storage.
	BatchBytes       int
	InflightMessages int
	InflightBytes    int
	UncommittedBytes int
	// ApplyBytes limits the work of one turn: the size of Output.Committed, with
	// [EntryOverhead] for each entry, unless a single one is larger. After a restart a
	// whole log may be committed at once. Zero: without limit.
	ApplyBytes int
	// TrailingBytes is how much of the log is kept from before the newest snapshot, for
	// followers that are a little behind.
	TrailingBytes int
	// LaggingBytes is how much a leader keeps instead, at most, if that spares a follower the
	// snapshot.
	LaggingBytes int
	// CatchUpBytes is how much a leader keeps, at most, for a follower that is still receiving these entries on the bulk lane.
	CatchUpBytes int
	// SmallLaneBytes is how much may be in flight to a follower on the transport's small lane. Zero is for a transport
	// without lanes.
	SmallLaneBytes int
	// SpareInterval is the least time between two batches of entries for a follower that the majority does not need. It is
	// also the most that this adds to a commit when another follower stalls. Zero sends all entries at once.
	SpareInterval time.Duration
}

// Validate says what is wrong with c, if anything.
func (c Config) Validate() error {
	var faults []error
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if c.ID == None {
		fault("no ID")
	} else if len(c.Voters) > 0 && !slices.Contains(c.Voters, c.ID) {
		fault("replica %d is not among the voters %d", c.ID, c.Voters)
	} else if err := validateMembers(slices.Sorted(slices.Values(c.Voters))); err != nil {
		fault("voters %d: %w", c.Voters, err)
	}
	if c.HeartbeatInterval <= 0 || c.ElectionTimeout <= c.HeartbeatInterval {
		fault("HeartbeatInterval (%v) must be positive and less than ElectionTimeout (%v)", c.HeartbeatInterval, c.ElectionTimeout)
	}
	if !(c.ClockDrift >= 0 && c.ClockDrift < 1) {
		fault("ClockDrift must be at least 0 and less than 1, not %v", c.ClockDrift)
	}
	if min(c.BatchBytes, c.InflightMessages, c.InflightBytes, c.UncommittedBytes) <= 0 {
		fault("limits must be positive: BatchBytes %d, InflightMessages %d, InflightBytes %d, UncommittedBytes %d",
			c.BatchBytes, c.InflightMessages, c.InflightBytes, c.UncommittedBytes)
	}
	if c.TrailingBytes < 0 || c.QuiesceAfter < 0 || c.ApplyBytes < 0 {
		fault("TrailingBytes (%d), QuiesceAfter (%d) and ApplyBytes (%d) must not be negative",
			c.TrailingBytes, c.QuiesceAfter, c.ApplyBytes)
	}
	return errors.Join(faults...)
}

// A State is what a replica has saved before it starts. Later entries have replaced earlier ones
// from the same index on.
type State struct {
	Vote Vote
	// Snapshot is the newest one saved; Entries follow it. The zero Snapshot says
	// that Entries begin with index 1.
	Snapshot Snapshot
	Entries  []Entry
	// Damaged says that something which was saved may be missing: a vote, entries or a
	// snapshot. The replica does not vote until it is repaired. If the state of the
	// snapshot is missing, then Snapshot is zero, there are no Entries, and Config.Voters
	// should be the last known members.
	Damaged bool
	// Floor is set if the replica was removed and added again ([Tombstone.Rejoin]). It is
	// the last committed entry that the replica may have held before: it does not vote
	// until its log has reached that again.
	Floor Floor
}

// An Input is everything that happened to a replica in one turn. The fields are taken
// in their order.
type Input struct {
	Now   time.Duration // on a monotonic clock
	Wall  Stamp         // the time of day, which may be wrong: see [Clock]
	Saved uint64        // the number of the newest [Save] known to be durable
	// Captured is the [Replica.NextSnapshot] of a state that is in durable storage now.
	// The log before it is dropped, except for Config.TrailingBytes.
	Captured Snapshot
	// CapturedBytes is the length of that state.
	CapturedBytes int
	// Lean has a leader keep no entries from before its snapshot, so that followers get the snapshot instead.
	Lean bool
	// Installed is a snapshot that was fetched after a [SnapshotOffer]. Its state is
	// durable, and ready to be restored if Output.Restored says so.
	Installed Snapshot
	// Liveness tells which other members are silent or alive again.
	Liveness []Liveness
	// MovedTo is where the caller believes the group to be, for as long as it believes that this replica
	// is no member. These replicas are asked as well: all that the log names may be gone for good.
	MovedTo  []ID
	Messages []Message
	// Ended are members whose process seems to have ended. Such a hint may be false or missing.
	Ended     []ID
	Proposals []Proposal
	// WithTime, unless nil, returns the data of the entry for a proposal: so a command can tell the
	// [Replica.TimeOfDay] at which it was appended, of which its stamp may be far ahead.
	WithTime func(data []byte, stamp, now Stamp) []byte
	// Busy says that the caller takes no committed entries in this step.
	Busy bool
	// NoOp asks a leader for an empty entry, so that there is a newer state to capture
	// than that of the newest snapshot. Like any proposal it may be refused; there is no
	// answer.
	NoOp bool
	// Reads are linearizable reads that start now, each under a number of the
	// caller's choice.
	Reads []uint64
	// FollowerReads are like Reads, but a follower serves them too: see read_follower.go. Earlier releases do not
	// answer the question that it asks for them.
	FollowerReads []uint64
	// Closing lets a leader close stamps beyond its log: see close.go. It must not be set before every replica that
	// may ever lead the group keeps [TermStampGap].
	Closing bool
	// SharesJournal turns [Config.SpareInterval] off, because the followers sync for other groups anyway.
	SharesJournal bool
	// Close asks a leader to close its state up to this stamp, unless it is zero. The caller repeats it in each step
	// until Output.Closed or a committed entry has reached the stamp.
	Close Stamp
	// ReadDirectly says that the caller has relied on [Replica.MayRead] since the last step. That counts as work, so
	// the group does not quiesce and lose its lease.
	ReadDirectly bool
	// Change asks for other members, unless it is nil.
	Change *Change
	// Transfer asks this replica, if it leads, to transfer its leadership to that voter.
	// [Anyone] has no effect while a transfer is under way. Until the voter leads, or an
	// election timeout has passed, no proposals are accepted.
	Transfer ID
}

// hasWork reports whether in asks a leader for something.
func (in *Input) hasWork() bool {
	return len(in.Proposals) > 0 || in.NoOp || len(in.Reads)+len(in.FollowerReads) > 0 || in.ReadDirectly || in.Close > 0 ||
		in.Change != nil || in.Transfer != None
}

// A Proposal is a command for the log.
type Proposal struct {
	// After is a stamp that the entry must exceed: the newest its client has seen.
	After Stamp
	Data  []byte
}

// An Output is everything that the caller must do about an [Input], in the order
// of its fields. It and its slices are valid until the next Step; entries and messages
// in them may be kept.
type Output struct {
	// Save is to be made durable, in order with earlier Saves. Once it is, its
	// Number goes into Input.Saved. Number zero means nothing to save.
	Save Save
	// Messages may leave at once: nothing they promise rests on a Save that is not
	// known to be durable.
	Messages []Message
	// Restored, unless zero, is Input.Installed, and its state is to take the place of
	// that of the state machine. If it is zero the snapshot is not wanted any more.
	Restored Snapshot
	// Committed entries are to be applied, in order, before Reads are served. They
	// are durable here and on a majority. Config.ApplyBytes limits them.
	Committed []Entry
	// Closed is a stamp up to which the state after Committed is closed: no later entry is or will be committed at
	// or below it. It never falls, and may be lower than the stamp of that state.
	Closed Stamp
	// More says that further entries wait to be handed out. The caller applies these,
	// collects new input, and steps again at once.
	More bool
	// Accepted says which of Input.Proposals are in the log now: the first
	// Accepted.Count of them, from Accepted.First on. The others had no effect.
	Accepted Accepted
	// LogFull says that those others were rejected because of Config.UncommittedBytes.
	LogFull bool
	// Reads may be served now from the state after Committed.
	Reads []uint64
	// Refused reads must be tried elsewhere: this replica cannot answer them.
	Refused []uint64
	// Fetch, unless zero, is a snapshot that this replica needs to catch up. It is repeated
	// until it is not needed any more, and may name a newer one each time. The caller may
	// finish fetching an older one, which helps too.
	Fetch SnapshotOffer
	// Change says what became of Input.Change.
	Change ChangeResult
	// Removed, unless nil, says that this replica is no member of its group any more, and
	// that no other replica needs its log. The caller must not step it again. It makes the
	// tombstone durable, and then removes everything else that this replica saved.
	Removed *Tombstone
	// Marks are the rare branches that were taken, for tests.
	Marks Marks
}

// reset empties o for a new turn and keeps the memory of its lists. It clears large fields only if
// they are set, which is cheaper.
func (o *Output) reset() {
	if o.Save.Number > 0 {
		o.Save = Save{}
	}
	if o.Restored.Index > 0 {
		o.Restored = Snapshot{}
	}
	clear(o.Messages)
	o.Messages, o.Reads, o.Refused = o.Messages[:0], o.Reads[:0], o.Refused[:0]
	o.Committed, o.Closed, o.More, o.Accepted = nil, 0, false, Accepted{}
	o.LogFull = false
	o.Fetch, o.Change, o.Removed, o.Marks = SnapshotOffer{}, ChangeResult{}, nil, 0
}

// A Save is what must become durable together.
type Save struct {
	Number uint64
	// Vote is what the replica promises from now on.
	Vote Vote
	// Snapshot, unless zero, replaces all entries up to its index. If the log holds another
	// entry at that index, or none, it replaces the whole log. The state that it names is
	// durable already.
	Snapshot Snapshot
	// Entries replace everything in the log from the index of the first of them on,
	// after Snapshot was taken into account.
	Entries []Entry
	// Damaged is what State.Damaged will be at the next start, and Floor State.Floor.
	Damaged bool
	Floor   Floor
}

// Accepted is a run of proposals that entered the log.
type Accepted struct {
	First Index
	Term  Term
	Count int
}

// A Replica is one member of a group. It is not safe for concurrent use.
type Replica struct {
	config        Config
	rand          func(n int) int
	now           time.Duration
	clock         Clock
	wallClock     Stamp         // the time of day in this turn
	machineOffset time.Duration // of Input.Wall from Input.Now
	role          role
	vote          Vote
	log           log
	// snapshot is the newest one that was captured or installed. The log may go back
	// further, for followers that are slow.
	snapshot  Snapshot
	members   configurationLog
	saves     saveQueue
	commit    Index // the last entry known to be committed
	delivered Index // the last one handed out in Output.Committed
	closing   bool  // Input.Closing
	closed    Stamp // Output.Closed
	// announced is the highest closed stamp that is known. The entries before it may not be delivered yet.
	announced closedStamp
	// voteLease is the time until which this replica gives no vote, because it may have a
	// leader. It survives every change of role and term.
	voteLease   time.Duration
	promise     time.Duration // the end of the part of voteLease that a leader may rely on
	quickRounds int           // of pre-votes, that are left: see failover.go
	firstRounds int           // likewise in a new group, whose other replicas may not have started yet
	contact     leaderContact
	lastLeader  ID // may be the only other replica that this one knows
	repair      repair
	floor       Floor // State.Floor
	wasMember   bool  // a configuration above the floor has named this replica
	query       membershipQuery
	silent      []ID // from Input.Liveness; sorted
	refused     uint64

	leaderCommit Index // see [Status.LeaderCommit]
	// keepsBacklog says that the log holds entries from before the snapshot because of Config.CatchUpBytes.
	keepsBacklog bool
	out          Output
}

// New returns a replica that continues from the state s at the time now. The function rand returns
// a uniformly distributed number in [0, n); election timeouts rely on it. New panics if c is not
// valid, or if no replica can have saved s.
func New(c Config, s State, now time.Duration, rand func(n int) int) *Replica {
	if err := c.Validate(); err != nil {
		panic("raft: invalid Config: " + err.Error())
	}
	r := &Replica{config: c, rand: rand, now: now, vote: restoredVote(s), floor: s.Floor}

	assert(s.Snapshot.Index > 0 || s.Snapshot.Equal(Snapshot{}), "recovered %v; at index %d", s.Snapshot, 0)
	assert(s.Snapshot.Term <= r.vote.Term, "recovered the vote %+v; there is %v", s.Vote, s.Snapshot)
	r.members.base = Configuration{Voters: slices.Sorted(slices.Values(c.Voters))}
	if s.Snapshot.Index > 0 {
		r.members.base = s.Snapshot.Configuration
		assert(r.members.base.Validate() == nil, "recovered %v; its members are %v", s.Snapshot, r.members.base)
	}
	r.snapshot, r.commit, r.delivered = s.Snapshot, s.Snapshot.Index, s.Snapshot.Index
	r.log.reset(s.Snapshot.position())
	r.log.entries = make([]Entry, 0, len(s.Entries))
	for _, e := range s.Entries {
		assert(e.Term <= r.vote.Term, "recovered the vote %+v; there is entry %v", s.Vote, e)
		r.append(e)
	}
	r.saves.durable, r.saves.firstUnsaved = r.log.last(), r.log.last()+1
	r.clock = NewClock(r.log.stamp(r.log.last()))
	if s.Damaged {
		r.startRepair()
	}

	// The replica may have had a leader just before it stopped, so its vote lease begins
	// anew. In term zero it had none, because it answers a leader only after it has saved
	// the term. Then it may vote at once, and campaign early if it is preferred.
	f := r.becomeFollower(None)
	r.voteLease, r.promise = r.now, r.now
	if r.vote.Term > 0 {
		r.voteLease = r.now + c.ElectionTimeout
		r.promise = r.voteLease
		r.campaignSoon(f)
	} else if c.Preferred {
		f.until = r.now + c.HeartbeatInterval
		if c.FastFailover {
			r.firstRounds = maxQuickRounds
		}
	}
	return r
}

// Step handles everything that happened in a turn, which may be only that time has passed, and
// returns what the caller must do. The Input stays the caller's; the Output is valid until the next
// Step.
func (r *Replica) Step(in *Input) *Output {
	assert(in.Now >= r.now, "time went back from %v to %v", r.now, in.Now)
	r.now, r.wallClock = in.Now, r.clock.Read(in.Now, in.Wall)
	r.readMachineClock(in.Wall)
	r.out.reset()
	r.closing = in.Closing

	// What happened.
	r.completeSaves(in.Saved)
	if in.Captured.Index > 0 {
		r.snapshotCaptured(in.Captured, in.CapturedBytes)
	}
	if _, leading := r.role.(*leader); leading && in.Lean {
		r.log.compact(r.snapshot.Index, 0)
	}
	if in.Installed.Index > 0 {
		r.installSnapshot(in.Installed)
	}
	if len(in.Liveness) > 0 {
		r.updateLiveness(in.Liveness)
	}
	r.updateMovedTo(in.MovedTo)
	for i := range in.Messages {
		r.receive(&in.Messages[i])
	}
	r.suspectLeader(in.Ended)

	// What is asked for.
	if l, leading := r.role.(*leader); leading && in.hasWork() {
		r.wakeLeader(l)
	}
	r.propose(in)
	r.startReads(in.Reads)
	r.startFollowerReads(in.FollowerReads)
	if in.Change != nil || in.Transfer != None {
		r.changeMembers(in.Change)
		r.transfer(in.Transfer)
	}

	// What is due.
	if r.damaged() {
		r.askResponders()
	}
	if r.now >= r.role.deadline(r) {
		r.timeout()
	}
	if l, leading := r.role.(*leader); leading {
		r.advanceCommit(l)
		r.transferIfRemoved(l)
		r.continueChange(l)
		r.dropRemoved(l)
		r.closeUpTo(l, in.Close)
		r.confirmReads(l)
		r.postponeSpares(l, !in.SharesJournal && !in.Lean)
		r.replicate(l)
		r.answerQuestions(l)
		r.sendTimeoutNow(l)
	}
	if f, following := r.role.(*follower); following {
		r.commitAnswered(f)
	}
	if r.keepsBacklog {
		r.endCatchUp()
	}
	r.finishRepair()
	r.leaveIfRemoved()
	r.save()
	if !in.Busy {
		r.deliver()
	}
	r.out.Closed = r.updateClosed()
	if l, leading := r.role.(*leader); leading {
		r.out.Reads = l.reads.serve(r.out.Reads, r.delivered)
	}
	if f, following := r.role.(*follower); following {
		r.serveFollowerReads(&f.reads)
	}
	assert(r.log.base.Index <= r.snapshot.Index && r.snapshot.Index <= r.delivered,
		"the newest snapshot is %v; the log follows %v", &r.snapshot, [2]Index{r.log.base.Index, r.delivered})
	assert(r.delivered <= r.commit && r.commit <= r.log.last(), "delivered up to %d; committed and held %v",
		r.delivered, [2]Index{r.commit, r.log.last()})
	return &r.out
}

// Never is the [Replica.Deadline] of a replica that waits for nothing.
const Never time.Duration = 1 << 61

// Deadline is when Step must be called even if nothing happens.
func (r *Replica) Deadline() time.Duration {
	if r.damaged() {
		return min(r.repair.nextAsk, r.role.deadline(r))
	}
	if f, following := r.role.(*follower); following {
		return min(f.deadline(r), f.reads.deadline())
	}
	if l, leading := r.role.(*leader); leading {
		return min(l.deadline(r), l.nextBatch())
	}
	return r.role.deadline(r)
}

// receive handles one message. It refuses what no correct member can have sent, and compares the
// terms (§5.1), before dispatch calls the method for its kind.
func (r *Replica) receive(m *Message) {
	if !r.valid(m) {
		r.refused++
		return
	}
	r.wakeFor(m)
	switch {
	case m.Kind == AskTerm:
		r.receiveAskTerm(*m)
	case m.Kind == TellTerm || m.Kind == TellDamage:
		r.receiveTellTerm(*m)
	case r.beforeFence():
		r.askUnknownSender(*m) // to do anything else could break a forgotten promise
	case r.reconcileTerm(m):
		r.dispatch(*m)
	}
}

// reconcileTerm brings the terms of this replica and of m together (§5.1) and reports
// whether m is of the term they have in common. Pre-votes are about a term that no replica
// is in, and under a vote lease later terms of candidates are ignored (§4.2.3 of the
// dissertation), unless the leader itself wants to be replaced.
func (r *Replica) reconcileTerm(m *Message) bool {
	switch {
	case m.Kind == RequestPreVote || m.Kind == GrantPreVote:
		return true
	case m.Kind == RequestVote && !m.Forced && r.holdsVoteLease():
		r.noteIf(m.Term > r.vote.Term, voteIgnoredByLease)
		return false
	case m.Term > r.vote.Term:
		r.setVote(Vote{Term: m.Term})
		r.becomeFollower(None)
	case m.Term < r.vote.Term:
		// The leader must learn that its term is over. Otherwise a replica with a later term
		// could neither follow it nor, while others hold vote leases, be elected.
		switch m.Kind {
		case RequestVote, AppendEntries, Heartbeat, OfferSnapshot, TimeoutNow, Quiesce:
			r.note(oldTermCorrected)
			r.send(Message{Kind: Outdated, To: m.From})
		}
		return false
	}
	return true
}

func (r *Replica) dispatch(m Message) {
	switch m.Kind {
	case RequestPreVote:
		r.receiveRequestPreVote(m)
	case GrantPreVote:
		r.receiveGrantPreVote(m)
	case RequestVote:
		r.receiveRequestVote(m)
	case GrantVote:
		r.receiveGrantVote(m)
	case AppendEntries:
		r.receiveAppendEntries(m)
	case AcceptEntries:
		r.receiveAcceptEntries(m)
	case RejectEntries:
		r.receiveRejectEntries(m)
	case Heartbeat:
		r.receiveHeartbeat(m)
	case AcceptHeartbeat:
		r.receiveAcceptHeartbeat(m)
	case OfferSnapshot:
		r.receiveOfferSnapshot(m)
	case TimeoutNow:
		r.receiveTimeoutNow(m)
	case Quiesce:
		r.receiveQuiesce(m)
	case AcceptQuiesce:
		r.receiveAcceptQuiesce(m)
	case AskCommit:
		r.receiveAskCommit(m)
	case TellCommit:
		r.receiveTellCommit(m)
	}
	// The others only bring a term.
}

// deliver hands out the entries that are committed and durable here. An entry that is not durable
// here could be lost in a crash after the state machine had shown its effect: a group of one voter
// has no other copy.
func (r *Replica) deliver() {
	last := min(r.commit, r.saves.durable)
	if last <= r.delivered {
		return
	}
	if end := r.log.limit(r.delivered+1, last, r.config.ApplyBytes); end < last {
		last, r.out.More = end, true // the caller has other duties, such as heartbeats
	}
	r.out.Committed = r.log.slice(r.delivered+1, last)
	r.delivered = last
	if l, leading := r.role.(*leader); leading {
		l.undeliveredBytes -= sizeOf(r.out.Committed)
		assert(l.undeliveredBytes >= 0 && (l.undeliveredBytes == 0) == (last == r.log.last()),
			"%d bytes are undelivered; delivered up to %d", l.undeliveredBytes, last)
	}
}

// assert panics if an invariant does not hold, because to go on could break promises to other
// replicas. It must never check the content of a message: that is refused instead. Format has
// verbs for what was believed and what was seen; it is used only on failure.
func assert[B, S any](ok bool, format string, believed B, seen S) {
	if !ok {
		panic("raft: " + fmt.Sprintf(format, believed, seen))
	}
}
