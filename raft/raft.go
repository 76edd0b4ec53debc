package raft

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
)

// A GroupID identifies a Raft group in the cluster. Zero is not a valid group.
type GroupID uint64

// An ID identifies a replica within its group.
type ID uint64

const (
	// None is the zero ID, which identifies no replica.
	None ID = 0
	// Anyone, in Input.Transfer, lets the leader choose which voter leads next. No replica
	// has this ID.
	Anyone ID = math.MaxUint64
)

// A Term is a period with at most one leader (§5.1).
type Term uint64

// An Index is a position in the log. The first entry has index 1.
type Index uint64

// A Stamp is a hybrid logical timestamp: nanoseconds of Unix time, pushed forward
// where needed so that it grows strictly along a log.
type Stamp uint64

// Larger terms and indexes are rejected, so that incrementing them cannot overflow.
const (
	maxTerm  Term  = 1 << 62
	maxIndex Index = 1 << 62
	// MaxStamp is the largest allowed [Proposal.After]. A proposal with a larger value is rejected.
	MaxStamp Stamp = 1<<63 - 1
	// maxEntryStamp is the largest valid stamp of an entry. It leaves a margin for the entries that follow MaxStamp.
	maxEntryStamp Stamp = 3 << 62
)

// A Kind is the type of a log entry.
type Kind uint8

const (
	// Command is an entry for the state machine.
	Command Kind = iota + 1
	// NoOp is the empty entry that a leader appends at the start of its term. Until it is committed, the leader does
	// not know which earlier entries are committed (§5.4.2, §8). [Input.NoOp] requests additional ones.
	NoOp
	// Membership is an entry that holds a configuration.
	Membership
)

// An Entry is a log entry. Its Data is immutable, and missing if the entry was released: see [Replica.Release].
type Entry struct {
	Index Index
	Term  Term
	Stamp Stamp
	Kind  Kind

	releasedBytes uint32 // the length of the missing data; it fits into the padding after Kind

	Data []byte
}

// A Vote is a replica's persistent election state: its current term and the candidate that it voted for in that term,
// if any.
type Vote struct {
	Term Term
	For  ID
}

// A Config describes a replica and its group.
type Config struct {
	ID ID
	// Voters are the initial members of the group. They apply until the log or a snapshot holds a configuration, and
	// every initial member must pass the same list, which includes ID, at every start. The list is empty for a replica
	// that was added later. Such a replica waits to hear from a leader.
	Voters []ID
	// Founders are the initial members of a group that this replica joined later. If it knows no other replica, it asks
	// them whether it is still a member.
	Founders []ID
	// ElectionTimeout is the minimum time without a leader before a replica campaigns. Each timeout is drawn from
	// [ElectionTimeout, 2*ElectionTimeout).
	ElectionTimeout time.Duration
	// HeartbeatInterval is how often a leader sends heartbeats.
	HeartbeatInterval time.Duration
	// QuiesceAfter is the number of idle heartbeat intervals after which a group quiesces. Its replicas then have no
	// deadline, and rely on Input.Liveness to detect a failed leader. Zero disables quiescence.
	QuiesceAfter int
	// ClockDrift bounds how much faster one clock may run than another, as a fraction: 0.1 means ten percent. This is
	// the only assumption that leases make about clocks.
	ClockDrift float64
	// Leases lets a leader answer reads without a round of messages.
	Leases bool
	// FastFailover shortens the wait for an election after Input.Ended and after a restart, at the
	// price of a shorter lease. The replicas of a group may differ in it.
	FastFailover bool
	// Preferred marks the group's preferred leader, whose first election timeout is short. With FastFailover, it also
	// retries its first pre-votes early.
	Preferred bool
	// BatchBytes limits the entry data in one message. InflightMessages and InflightBytes limit the unacknowledged
	// messages to one follower. UncommittedBytes limits the leader's entries that it has not delivered in
	// Output.Committed yet.
	BatchBytes       int
	InflightMessages int
	InflightBytes    int
	UncommittedBytes int
	// ApplyBytes limits the size of Output.Committed, counting [EntryOverhead] for each entry. A single entry may
	// exceed it. This bounds the work of one step, for example when a whole log is committed at once after a restart.
	// Zero means no limit.
	ApplyBytes int
	// TrailingBytes is how much of the log is kept from before the newest snapshot, for
	// followers that are a little behind.
	TrailingBytes int
	// LaggingBytes replaces TrailingBytes on a leader if keeping up to this much avoids sending a snapshot to a
	// follower.
	LaggingBytes int
	// CatchUpBytes is how much a leader keeps, at most, for a follower that is still receiving these entries on the bulk lane,
	// or is fetching the snapshot before them. A larger snapshot raises the limit to its own size, unless the limit is zero.
	CatchUpBytes int
	// LongEntryBytes is the length from which [Replica.Release] drops the data of a command. Zero means never.
	LongEntryBytes int
	// SmallLaneBytes limits the entries in flight to a follower on the transport's small lane (see lane.go). Use zero
	// if the transport has no lanes.
	SmallLaneBytes int
	// SpareInterval is the minimum time between two batches of entries to a follower that the majority does not need.
	// It also bounds the extra commit latency when another follower stalls. Zero sends all entries immediately.
	SpareInterval time.Duration
}

// Validate returns an error that lists every invalid field of c.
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

// A State is the persistent state from which a replica starts. The caller has already discarded entries that later
// Saves overwrote.
type State struct {
	Vote Vote
	// Snapshot is the newest saved snapshot, and Entries follow it. If it is zero, Entries start at index 1.
	Snapshot Snapshot
	Entries  []Entry
	// Commit is an entry of this log that was known to be committed, or zero. It only serves to detect an [Output.Conflict].
	Commit Index
	// Damaged reports that a saved vote, entries or a snapshot may have been lost. The replica does not vote until it
	// is repaired. If the snapshot's data was lost, Snapshot and Entries must be empty, and Config.Voters should be the
	// last known members.
	Damaged bool
	// Floor is set if the replica was removed and added again ([Tombstone.Rejoin]). It is the last committed entry that
	// the replica may have held before its removal. The replica does not vote until its log has reached that entry
	// again.
	Floor Floor
}

// An Input holds the events since the previous step. Step processes the fields in order.
type Input struct {
	Now   time.Duration // monotonic time
	Wall  Stamp         // wall clock time, which may be wrong; see [Clock]
	Saved uint64        // the number of the newest [Save] known to be durable
	// Captured is a result of [Replica.NextSnapshot] whose state the caller has now stored durably. The replica
	// compacts the log up to it, except for Config.TrailingBytes.
	Captured Snapshot
	// CapturedBytes is the size of the captured state.
	CapturedBytes int
	// Lean makes a leader drop all entries before its snapshot, so that lagging followers get the snapshot instead. It
	// spares the backlog of a follower that is already catching up from a snapshot.
	Lean bool
	// IsSnapshotStale, if not nil, reports whether a follower should wait for a new snapshot, because that would be much
	// shorter than the newest snapshot and the log after it. It must be false if the caller cannot follow Output.Capture.
	IsSnapshotStale func() bool
	// Fetching describes what the caller does about Output.Fetch.
	Fetching FetchReport
	// Installed is a snapshot that was fetched after a [SnapshotOffer]. Its state is
	// durable, and ready to be restored if Output.Restored says so.
	Installed Snapshot
	// Liveness reports members that have become unreachable or reachable.
	Liveness []Liveness
	// MovedTo lists the group's current members according to the caller, and is set while the caller believes that this
	// replica has been removed. The replica also asks these members about its membership, because all members in its
	// own log may be permanently gone.
	MovedTo  []ID
	Messages []Message
	// Ended lists members whose process appears to have exited. It is only a hint, and may be wrong or incomplete.
	Ended     []ID
	Proposals []Proposal
	// WithTime, if not nil, builds the entry's data from a proposal's data. It lets a command record the
	// [Replica.TimeOfDay] at which it was appended, since the entry's stamp may be far ahead of that time.
	WithTime func(data []byte, stamp, now Stamp) []byte
	// Due is the earliest time that changes the caller's state if an entry records it, such as the next expiry, or zero.
	Due Stamp
	// Busy means that the caller cannot accept committed entries in this step.
	Busy bool
	// Distrusted means that the state of the state machine is wrong. The replica then delivers no entries, and fetches and installs
	// any snapshot beyond the delivered entries, even if its log makes that unnecessary.
	Distrusted bool
	// SaveCommit asks for a [Save] even if only its Commit is new.
	SaveCommit bool
	// NoOp asks a leader to append an empty entry, so that the caller can capture a state that is newer than the latest
	// snapshot. Like any proposal, it may be rejected. The outcome is not reported.
	NoOp bool
	// Reads are the IDs, chosen by the caller, of new linearizable reads.
	Reads []uint64
	// FollowerReads are like Reads, but a follower can also serve them (see read_follower.go). Leaders that run an
	// older release ignore the AskCommit message that this requires.
	FollowerReads []uint64
	// Closing lets a leader close stamps beyond the end of its log (see close.go). It must not be set until every
	// replica that may ever lead the group respects [TermStampGap].
	Closing bool
	// SharesJournal turns [Config.SpareInterval] off, because the followers sync for other groups anyway.
	SharesJournal bool
	// Close, if not zero, asks a leader to close its state up to this stamp. The caller repeats it in each step until
	// Output.Closed or a committed entry has reached the stamp.
	Close Stamp
	// Announce asks a leader for an extra round of heartbeats, which tell the followers its commit index and its closed stamp.
	// If it could soon close no further, it also appends an empty entry.
	Announce bool
	// ReadDirectly reports that the caller has relied on [Replica.MayRead] since the last step. That counts as
	// activity, so the group does not quiesce and lose its lease.
	ReadDirectly bool
	// Change, if not nil, requests a membership change.
	Change *Change
	// Transfer asks a leader to transfer leadership to this voter. [Anyone] has no effect during a transfer. Proposals
	// are rejected until the voter leads or an election timeout has passed.
	Transfer ID
	// LastResorts lists the voters that a Transfer to [Anyone] should avoid, for example because they are far away.
	LastResorts []ID
}

// hasWork reports whether in contains a request that a leader must act on.
func (in *Input) hasWork() bool {
	return len(in.Proposals) > 0 || in.NoOp || len(in.Reads)+len(in.FollowerReads) > 0 || in.ReadDirectly || in.Close > 0 ||
		in.Announce || in.Change != nil || in.Transfer != None
}

// A Proposal is a command for the log.
type Proposal struct {
	// After is a stamp that the entry's stamp must exceed. It is the newest stamp that the client has seen.
	After Stamp
	Data  []byte
}

// An Output lists what the caller must do after a step, in the order of the fields. The Output and its slices are valid
// until the next Step, but the caller may retain the entries and messages in them.
type Output struct {
	// Conflict, if not zero, is a committed entry that the group has lost: see conflict.go. The caller must ignore the other
	// fields, must not call Step again, and should keep the replica's data.
	Conflict Index
	// Save must be made durable after all earlier Saves. The caller then passes its Number in Input.Saved. If Number is
	// zero, there is nothing to save.
	Save Save
	// Messages may be sent immediately. Any Save that they depend on is already durable.
	Messages []Message
	// Restored, if not zero, equals Input.Installed, and the caller must replace the state machine's state with it. If
	// it is zero, the installed snapshot is no longer needed.
	Restored Snapshot
	// Committed entries must be applied, in order, before Reads are served. They are durable locally and on a majority.
	// Config.ApplyBytes limits them.
	Committed []Entry
	// Closed is a stamp up to which the state after Committed is closed: no later entry is or will be committed at or
	// below it. It never decreases, and may be lower than the stamp of that state.
	Closed Stamp
	// More reports that more committed entries are ready. The caller should apply Committed, collect new input and call
	// Step again immediately.
	More bool
	// Accepted describes the proposals that were appended: the first Accepted.Count of Input.Proposals, starting at
	// index Accepted.First. The remaining proposals had no effect.
	Accepted Accepted
	// LogFull reports that the remaining proposals were rejected because of Config.UncommittedBytes.
	LogFull bool
	// Reads may be served once Committed has been applied.
	Reads []uint64
	// Refused lists the reads that this replica cannot serve. They must be retried at another replica.
	Refused []uint64
	// Fetch, if not zero, is a snapshot that this replica needs in order to catch up. It is repeated while the need
	// lasts, and may name a newer snapshot each time. An older snapshot is useful while the leader's log continues it.
	Fetch SnapshotOffer
	// Capture asks for a new snapshot, unless one is being captured: see Input.IsSnapshotStale.
	Capture bool
	// Change is the result of Input.Change.
	Change ChangeResult
	// Removed, if not nil, means that this replica has been removed from its group and that no other replica needs its
	// log. The caller must not call Step again. It must make the tombstone durable, and then delete the replica's other
	// data.
	Removed *Tombstone
	// Marks are the rare branches that were taken, for tests.
	Marks Marks
}

// reset empties o for a new step and reuses its slices. It clears large fields only if they are set, which is cheaper.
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
	o.Conflict, o.LogFull, o.Capture = 0, false, false
	o.Fetch, o.Change, o.Removed, o.Marks = SnapshotOffer{}, ChangeResult{}, nil, 0
}

// A Save is a set of changes that must become durable together.
type Save struct {
	Number uint64
	// Vote is the replica's current term and vote.
	Vote Vote
	// Snapshot, if not zero, replaces all entries up to its index. If the log has no matching entry at that index, it
	// replaces the whole log. The snapshot's data is already durable.
	Snapshot Snapshot
	// Entries replace the log from the index of the first entry onward. They apply after Snapshot.
	Entries []Entry
	// Commit, Damaged and Floor become the fields of the same names in the [State] at the next start.
	Commit  Index
	Damaged bool
	Floor   Floor
}

// Accepted describes consecutive proposals that were appended to the log.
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
	wallClock     Stamp         // the Clock's reading in this step
	machineOffset time.Duration // Input.Wall minus Input.Now
	// majorityOffset is the majority's wall clock time minus Input.Now, or unknownOffset. A follower has it from its leader.
	majorityOffset time.Duration

	role role
	vote Vote
	log  log
	// snapshot is the newest snapshot that was captured or installed. The log may retain older entries for slow
	// followers.
	snapshot  Snapshot
	members   configurationLog
	saves     saveQueue
	commit    Index // the last entry known to be committed
	delivered Index // the last entry returned in Output.Committed
	closing   bool  // Input.Closing
	closed    Stamp // Output.Closed
	// announced is the highest known closed stamp. The entries that precede it may not have been delivered yet.
	announced closedStamp
	// voteLease is the time until which this replica refuses to vote, because it may have a leader. It survives changes
	// of role and term.
	voteLease   time.Duration
	promise     time.Duration // end of the part of voteLease that a leader may rely on
	quickRounds int           // remaining fast retries of the pre-vote; see failover.go
	firstRounds int           // remaining early pre-votes in a new group, whose replicas may still be starting
	contact     leaderContact
	lastLeader  ID // the most recent leader, which may be the only other known replica
	repair      repair
	floor       Floor // State.Floor
	wasMember   bool  // this replica has been in a configuration since it reached its floor
	query       membershipQuery
	silent      []ID // unreachable members according to Input.Liveness; sorted
	refused     uint64

	leaderCommit Index // see [Status.LeaderCommit]
	savedCommit  Index // the newest Save.Commit, or State.Commit
	// keepsBacklog is true while the log retains entries before the snapshot because of Config.CatchUpBytes.
	keepsBacklog bool

	// These fields are copied from the Input.
	lean            bool
	distrusted      bool
	isSnapshotStale func() bool
	fetching        FetchReport

	out Output
}

// New returns a replica that starts from the state s at the time now. rand must return a uniformly distributed number
// in [0, n), and is used for election timeouts. New panics if c is invalid or s is inconsistent.
func New(c Config, s State, now time.Duration, rand func(n int) int) *Replica {
	if err := c.Validate(); err != nil {
		panic("raft: invalid Config: " + err.Error())
	}
	r := &Replica{config: c, rand: rand, now: now, vote: restoredVote(s), floor: s.Floor, majorityOffset: unknownOffset}

	assert(s.Snapshot.Index > 0 || s.Snapshot.Equal(Snapshot{}), "recovered %v; at index %d", s.Snapshot, 0)
	assert(s.Snapshot.Term <= r.vote.Term, "recovered the vote %+v; there is %v", s.Vote, s.Snapshot)
	r.members.base = Configuration{Voters: slices.Sorted(slices.Values(c.Voters))}
	if s.Snapshot.Index > 0 {
		r.members.base = s.Snapshot.Configuration
		assert(r.members.base.Validate() == nil, "recovered %v; its members are %v", s.Snapshot, r.members.base)
	}
	r.snapshot, r.commit, r.delivered = s.Snapshot, s.Snapshot.Index, s.Snapshot.Index
	r.log.longEntryBytes = c.LongEntryBytes
	r.log.reset(s.Snapshot.position())
	r.log.entries = make([]Entry, 0, len(s.Entries))
	for _, e := range s.Entries {
		assert(e.Term <= r.vote.Term, "recovered the vote %+v; there is entry %v", s.Vote, e)
		r.append(e)
	}
	r.saves.durable, r.saves.firstUnsaved = r.log.last(), r.log.last()+1
	r.savedCommit = max(min(s.Commit, r.log.last()), r.commit) // a damaged log may end earlier
	r.clock = NewClock(r.log.stamp(r.log.last()))
	if s.Damaged {
		r.startRepair()
	}

	// The replica may have had a leader just before it stopped, so it starts with a full vote lease. In term zero it
	// cannot have had one, because it saves a term before it answers a leader. It may then vote immediately, and
	// campaign early if it is the preferred leader.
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

// Step processes the events in the input, which may be only the passage of time, and returns what the caller must do.
// The caller keeps ownership of the Input. The Output is valid until the next Step.
func (r *Replica) Step(in *Input) *Output {
	assert(in.Now >= r.now, "time went back from %v to %v", r.now, in.Now)
	gap := in.Now - r.now
	r.now, r.wallClock = in.Now, r.clock.Read(in.Now, in.Wall)
	r.readMachineClock(in.Wall, gap)
	r.out.reset()
	r.closing, r.distrusted = in.Closing, in.Distrusted
	r.lean, r.isSnapshotStale, r.fetching = in.Lean, in.IsSnapshotStale, in.Fetching

	// Process events.
	r.completeSaves(in.Saved)
	if in.Captured.Index > 0 {
		r.snapshotCaptured(in.Captured, in.CapturedBytes)
	}
	if _, leading := r.role.(*leader); leading && in.Lean && !r.keepsBacklog {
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

	// Process the caller's requests.
	if l, leading := r.role.(*leader); leading && in.hasWork() {
		r.wakeLeader(l)
	}
	if l, leading := r.role.(*leader); leading && l.timeStage != timeConfirmed {
		r.followMajority(l)
	}
	r.propose(in)
	r.startReads(in.Reads)
	r.startFollowerReads(in.FollowerReads)
	if in.Change != nil || in.Transfer != None {
		r.changeMembers(in.Change)
		r.transfer(in.Transfer, in.LastResorts)
	}

	// Handle timeouts and advance pending work.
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
		if in.Announce {
			r.announce(l)
		}
		r.confirmReads(l)
		r.postponeSpares(l, !in.SharesJournal && !in.Lean)
		r.replicate(l)
		r.advanceRecoveries(l)
		r.answerQuestions(l)
		r.sendTimeoutNow(l)
	}
	if f, following := r.role.(*follower); following {
		r.commitAnswered(f)
	}
	if r.keepsBacklog {
		r.releaseBacklog()
	}
	r.finishRepair()
	r.leaveIfRemoved()
	if in.SaveCommit {
		r.saves.probeSave = r.saves.issued + 1
	}
	r.save()
	if !in.Busy && !in.Distrusted {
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

// Never is the [Replica.Deadline] of a replica that has no pending timeout.
const Never time.Duration = 1 << 61

// Deadline returns the time at which Step must be called even if there is no input.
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

// receive handles one message. It rejects invalid messages and compares terms (§5.1) before it dispatches on the kind.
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
		r.askUnknownSender(*m) // handling the message could contradict a lost vote
	case r.reconcileTerm(m):
		r.dispatch(*m)
	}
}

// reconcileTerm applies the term rules of §5.1 to m and reports whether m should be handled. Pre-votes are exempt,
// because they refer to a term that no replica has entered. During a vote lease, vote requests are ignored (§4.2.3 of
// the dissertation) unless they belong to a leadership transfer.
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
		// Tell the sender that its term is over. Otherwise this replica, with its later term, could neither follow the
		// leader nor be elected while the others hold vote leases.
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
	// The remaining kinds matter only for their term, which reconcileTerm has handled.
}

// deliver adds to the output the entries that are committed and locally durable. An entry that is not locally durable
// could be lost in a crash after its effect was visible, since a group with one voter has no other copy.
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

// assert panics if an invariant is broken, because continuing could violate Raft's safety. It must never be used on the
// contents of a message, since invalid messages are rejected instead. On failure, format is applied to the two values.
func assert[B, S any](ok bool, format string, believed B, seen S) {
	if !ok {
		panic("raft: " + fmt.Sprintf(format, believed, seen))
	}
}
