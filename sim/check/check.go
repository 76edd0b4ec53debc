// Package check judges what a simulated cluster was seen to do.
//
// A check relies only on what the harness observed: messages as they left, what is durable on the
// disks, entries as they were applied, answers as clients got them. What a node says of itself proves
// nothing: it is compared with that.
//
// [Consensus] judges what Raft and the disks promise, [Protocol] what replicas owe one another,
// [Contract], [History] and [Sequential] what clients are promised, [Rounds] work across partitions,
// [Transfers] how snapshots travel, and
// [Directory] how the map of an elastic cluster changes. Their methods are named after the event that
// they are told, such as Consensus.Voted.
package check

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// A Group is the number of a Raft group.
type Group uint64

// DirectoryGroup replicates the map of an elastic cluster.
const DirectoryGroup Group = ring.Directory + 1

// String names the partition that the group replicates, whose number is one less, or the directory.
func (g Group) String() string { return ring.GroupName(int(g) - 1) }

// A Node is the number of a server. Its replicas carry the same number.
type Node = raft.ID

// A Violation is a promise that was seen broken.
type Violation struct {
	Check string        // such as "election-safety"
	At    time.Duration // simulated time
	Text  string        // what was expected and what was seen
	Event uint64        // the number of the last event in the trace by then; 0: it is not known
	About About
}

// An About says what a violation is about. What is zero is not known, or there are several.
type About struct {
	Group Group
	Node  Node
	Index raft.Index // of an entry of the group
	Key   string     // the [Domain] of a call in a session
}

// String prints v in one line.
func (v Violation) String() string {
	return fmt.Sprintf("%s at %v: %s", v.Check, v.At, v.Text)
}

// Signature returns what v has in common with violations of other runs that probably have the same
// cause: the check, and the text without what differs from run to run.
func (v Violation) Signature() string {
	line, _, _ := strings.Cut(v.Text, "\n")
	return v.Check + ": " + particulars.ReplaceAllString(line, "#")
}

// particulars are numbers, addresses, lists of them, and quoted text.
var particulars = regexp.MustCompile(`"[^"]*"|\[[^\]]*\]|[0-9][0-9a-fx.µmnsh]*|\b[0-9a-f]{8,}\b`)

// A Verdict is what a run is worth. Only Pass is success.
type Verdict uint8

// The verdicts, from best to worst.
const (
	// Pass: something happened, and no check is violated.
	Pass Verdict = iota
	// Vacuous: nothing is broken, but too little happened to mean anything.
	Vacuous
	// Inconclusive: a check could not finish.
	Inconclusive
	// Violated: a promise was broken.
	Violated
)

// String prints the verdict as the words of the command line.
func (v Verdict) String() string {
	switch v {
	case Pass:
		return "pass"
	case Vacuous:
		return "vacuous"
	case Inconclusive:
		return "inconclusive"
	case Violated:
		return "violation"
	}
	return fmt.Sprintf("verdict(%d)", uint8(v))
}

// The names of the checks, each with what it demands. docs/simulation-checks.md lists them in short.
//
// An entry is committed, for a check, when some replica has applied it, not when a leader says so.
const (
	// ElectionSafety: a term of a group has one leader. It shows in AppendEntries and
	// Heartbeat.
	ElectionSafety = "election-safety"
	// OneVote: a node votes for one candidate in a term, across restarts. A vote that was lost to
	// damage does not count once the group has committed an entry that its candidate lacks.
	OneVote = "one-vote-per-term"
	// DurablePromise: a vote that is sent is on the disk of its node, and so is every entry
	// that is acknowledged.
	DurablePromise = "durable-before-promise"
	// TermsAscend: the term on a disk never goes down.
	TermsAscend = "terms-never-go-back"
	// LogMatching: logs have no gaps, terms along them never go down, and equal index and term
	// mean equal logs up to there. What a replica says of its log, in requests for votes and in
	// rejections, goes on from the snapshot that its disk says it follows.
	LogMatching = "log-matching"
	// DecidedStays: a durable entry that was committed is not replaced.
	DecidedStays = "decided-entries-stay"
	// LeaderCompleteness: a leader holds, durably, everything that was committed before its
	// term. It is judged by its first message as leader.
	LeaderCompleteness = "leader-completeness"
	// StateMachineSafety: all replicas apply the same entry at an index.
	StateMachineSafety = "state-machine-safety"
	// DurableCommit: when an entry is first applied, a quorum of disks holds it and all before
	// it: a majority of the voters, and of those before them while members change. A disk that
	// was damaged since counts for what it had acknowledged.
	DurableCommit = "durable-before-commit"
	// DurableApplied: a replica that applies an entry holds it, durably, and no other one in
	// its place. The paper demands that of a majority only; this core of each replica.
	DurableApplied = "durable-before-applied"
	// SnapshotsHeld: the snapshot that a log follows, by what is durable of it, is complete on
	// the same disk when that is said, and is not removed before another one is named.
	SnapshotsHeld = "named-snapshots-are-there"
	// CommitAscends: until its process ends, a leader does not take back what it said is committed.
	CommitAscends = "commit-never-goes-back"
	// AppliedAscends: a replica applies indexes one after the other, after each start from 1 or
	// from its snapshot on.
	AppliedAscends = "applied-never-goes-back"
	// StampsAscend: stamps grow strictly along a log, and by more than a second where a leader
	// begins.
	StampsAscend = "stamps-ascend"
	// StampsKeepTime: no clock that jumps takes the stamps along within a minute.
	StampsKeepTime = "stamps-keep-time"
	// StateEquality: after an index the state of all replicas has the same hash, however they
	// came to it. The hash of all answers is compared after each entry; that of all that is
	// held, sessions included, now and then.
	StateEquality = "replicas-agree"
	// DivergedStop: a replica whose state differs from the majority's stops within 256 entries, and no other does.
	DivergedStop = "diverged-replicas-stop"
	// PanicsUndone: a Redis command that panics gets an error and changes nothing, and other commands keep their effect.
	PanicsUndone = "panics-are-undone"
	// SnapshotOfDecided: a snapshot on a disk is of an index, term and configuration that were
	// committed.
	SnapshotOfDecided = "snapshots-are-of-what-was-decided"
	// DamagedAbstains: a replica whose disk says that it has lost something does not vote, and
	// counts itself repaired only when all others have told it their terms, or have committed
	// a new entry without it. One whose disk was
	// wiped says nothing. One that was removed and is back does not vote before its log has
	// come as far as when it left.
	DamagedAbstains = "damaged-replicas-abstain"
	// RemovalProven: a replica that leaves its group, which its tombstone shows, is not in the
	// configuration that was committed by then.
	RemovalProven = "only-the-removed-leave"
	// NothingLeft: in a healed cluster no node holds a log or a snapshot of a group of which it
	// is no member.
	NothingLeft = "the-removed-leave-nothing"
	// ConfigurationsOverlap: every quorum of a committed configuration meets every quorum of
	// the one before.
	ConfigurationsOverlap = "configurations-overlap"
	// LeaseDisjointness: no leader answers a read when, before it was asked, a leader of a
	// later term had something committed that it does not know.
	LeaseDisjointness = "leases-are-disjoint"
	// FreshReads: the same of what was committed in its own term or before.
	FreshReads = "reads-are-fresh"
	// ExactlyOnce: a command runs once, no other one has its name, and if it is in the log
	// again the answer is the same. That to a Redis command is not forgotten, however long it is.
	ExactlyOnce = "exactly-once"
	// SessionOrder: a command does not run when its client has acknowledged it already; a write
	// is stamped above all that its client knew when it asked.
	SessionOrder = "session-order"
	// StreamOrder: nothing comes of a command that shares a key and a stream with an earlier
	// one before that one is over. Pipelined commands also keep their order if they share a hash tag or
	// the only partition.
	StreamOrder = "streams-keep-order"
	// DefiniteFailure: a write of which its client was told that it failed for certain never
	// runs. The outcome of a read is never unknown.
	DefiniteFailure = "definite-failure-stays-invisible"
	// AcknowledgedDecided: a write that is acknowledged was committed before, and its client is
	// told what came of it. With the checks of logs and of leaders it follows that acknowledged
	// writes survive.
	AcknowledgedDecided = "acknowledged-is-decided"
	// TriedToTheEnd: a call ends without an answer when its time is over; earlier only if it
	// was cancelled, if its client crashed, or if a store had forgotten its session or its
	// answer. No session expires in a cluster that is younger than a session's lifetime.
	TriedToTheEnd = "calls-are-tried-to-the-end"
	// OverloadIsReal: a client is told to reduce its load only if a node or the client itself has just reached a limit.
	OverloadIsReal = "overload-is-real"
	// Linearizability: the operations on each key have an order that explains every answer,
	// versions included. Commands and scans on keys that share a tag have one that all these
	// keys have in common, with nothing between the operations of a command. So have the keys of
	// a family, which lie in several partitions, and that order keeps the order of each ordered
	// pipeline: it is strict serializability. Porcupine searches the order: a write without an answer may take effect at any later time or never, and reads
	// without an answer and writes that failed for certain are left out. A key with a time to
	// live may be deleted at any moment, and then stays absent until it is written. A blocking pop
	// is a pop, or has no effect if it times out.
	Linearizability = "linearizability"
	// SequentialConsistency: all writes and all reads in sessions have one order over all partitions. Writes
	// are ordered by their stamps, each read returns what the writes before it left, and a call that a session
	// makes after the answer to another one comes later. A token continues a session.
	SequentialConsistency = "sequential-consistency"
	// ClosedStaysClosed: once a leader has sent a closed stamp with a commit index, or a replica has answered
	// a session read from the state after an index, no later index is committed at or below that stamp.
	ClosedStaysClosed = "closed-stays-closed"
	// StalenessBounded: a read in a session with MaxStaleness sees everything that was committed longer than that
	// before it began.
	StalenessBounded = "staleness-is-bounded"
	// SyncCatchesUp: after Sync, a session sees everything that the partition had committed before Sync began.
	SyncCatchesUp = "sync-catches-up"
	// PoolsReadTheirWrites: a pooled session, as on the replica port, sees every write that its router has
	// acknowledged.
	PoolsReadTheirWrites = "pools-read-their-writes"
	// ReadsOutliveLeaders: the last running replica of a partition answers the sessions that it has caught up with.
	ReadsOutliveLeaders = "reads-outlive-leaders"
	// ExpiredFieldsStayAbsent: no command finds a hash field that has expired, even if it is still stored.
	ExpiredFieldsStayAbsent = "expired-fields-stay-absent"
	// ExpiryOnTime: unless a clock is off by 20 s, there is such an order in which no key expires earlier or
	// later than the clocks of the servers explain, and in which PTTL tells when it will.
	ExpiryOnTime = "keys-expire-on-time"
	// ExpiredRemoved: with such clocks a partition without work removes the keys that expire.
	ExpiredRemoved = "expired-keys-are-removed"
	// ExpiredStayAbsent: no read or write finds a key that has expired, also if clocks go back before it is removed.
	ExpiredStayAbsent = "expired-keys-stay-absent"
	// MajorityTime: where clocks differ by minutes, keys expire by the time of the majority.
	MajorityTime = "the-majority-keeps-time"
	// WaitersServed: in a healed cluster no blocking pop goes on waiting while one of its keys has
	// an element, or after its timeout.
	WaitersServed = "waiters-are-served"
	// WaitersInOrder: while a healed partition keeps its leader, blocking pops get the elements of a
	// key in the order in which they came, also if one comes together with an element. One may be
	// passed over whose command has not come within 500 ms.
	WaitersInOrder = "waiters-keep-order"
	// WaitersTimeOut: a blocking pop ends without an element when its timeout is over and not before, and not if
	// its key had an element for it.
	WaitersTimeOut = "waiters-time-out-on-time"
	// PushesWait: a push is answered as soon as its waiters have taken their elements, and after 500 ms if one
	// is silent.
	PushesWait = "pushes-wait-for-pops"
	// WaitingIsFree: waiters add nothing to the log, and their client sends one request in 200 ms for all.
	WaitingIsFree = "waiting-is-free"
	// MessagesCommitted: a subscriber receives only messages of committed commands that were not undone, on their channels.
	MessagesCommitted = "messages-were-committed"
	// MessagesGapless: a subscriber receives each partition's later messages once, in order and without a gap, and none
	// outside its subscription.
	MessagesGapless = "messages-have-no-gaps"
	// MessagesOrdered: a subscriber receives the messages of commands that share a key or a connection in the order in
	// which the commands took effect, whichever partitions the messages pass through.
	MessagesOrdered = "messages-keep-their-order"
	// AnnouncedWritesVisible: after a node has delivered a message or an invalidation, its session reads see the writes
	// that came before it.
	AnnouncedWritesVisible = "announced-writes-are-visible"
	// ScriptTimeRises: while the clocks roughly agree, TIME rises from each script to the next that uses one of its keys.
	ScriptTimeRises = "script-time-rises"
	// SubscribersCatchUp: after healing, every subscriber has received all its messages or was closed.
	SubscribersCatchUp = "subscribers-catch-up"
	// SubscribersStay: no subscriber is refused or closed without a fault, nor because of one leader change.
	SubscribersStay = "subscribers-stay"
	// ReceiversCounted: PUBLISH never reports more receivers than there were, and without faults it reports all, promptly.
	ReceiversCounted = "receivers-are-counted"
	// CachesCoherent: after healing, the cache of every tracking connection matches the store. Without faults, an
	// invalidation precedes the response to the write.
	CachesCoherent = "caches-are-coherent"
	// KeyEventsInOrder: a subscriber of keyspace notifications receives each key's committed events once, in order and
	// without a gap.
	KeyEventsInOrder = "key-events-in-order"
	// ExpiryAnnounced: without faults, the expiry of a key that nobody reads is announced within a second.
	ExpiryAnnounced = "expiry-is-announced"
	// StepsAtomic: a Decide names only steps that their partitions hold. Such a step runs for real once, with the
	// effect of its dry run. No other step changes a key, except that locking may remove what has expired.
	StepsAtomic = "steps-run-if-decided"
	// LocksKept: from a step to its release, no read is answered from its keys, no command runs on them, and they do
	// not change or expire.
	LocksKept = "locks-are-kept"
	// CoordinatorsFenced: a partition accepts steps only in the order of their IDs. Partition 0 accepts no epoch of an
	// earlier term, and no decision of an earlier epoch.
	CoordinatorsFenced = "coordinators-are-fenced"
	// ResultsDecided: the coordinator returns results, even those of reads, only with the stamp of a committed Decide.
	ResultsDecided = "results-follow-decisions"
	// RoundStampsAscend: a Decide is stamped above its steps, and below their real runs.
	RoundStampsAscend = "round-stamps-ascend"
	// OneOwner: every key has exactly one owner. All partitions commit each layout together, and run commands only on the
	// keys that it gives them. After a move, each key is in its new partition and in no other.
	OneOwner = "keys-have-one-owner"
	// KeysIntact: a move keeps the value, the deadlines and the version of each key, and adds no key. A version may rise
	// in a database that was swapped.
	KeysIntact = "moved-keys-are-intact"
	// LocksReleased: a healed cluster keeps no lock. The locks of a crashed coordinator are released within two seconds
	// after the partitions have leaders again.
	LocksReleased = "locks-are-released"
	// LockWaitsShort: without faults, a command waits for the locks of at most two rounds. Many slow calls do not share a
	// round, and failing commands do not cost an attempt each.
	LockWaitsShort = "lock-waits-are-short"
	// FailuresContained: while a partition other than 0 has no majority, calls that avoid it take at most two seconds,
	// even if they share keys with a call that needs it.
	FailuresContained = "failures-are-contained"
	// MemoryLimited: a healed partition that is filled to sizes.memory soon refuses to grow, still
	// deletes, and then grows again.
	MemoryLimited = "memory-is-limited"
	// DiskLimited: nodes whose volumes fill up warn before they refuse to grow, never have a log wait for space
	// that their own data has taken, restart, serve reads and deletions, and grow again when space is free.
	DiskLimited = "disk-is-limited"
	// SpaceReclaimed: after all keys were deleted, an idle node gives most of its disk space back.
	SpaceReclaimed = "space-is-reclaimed"
	// MovesFit: no move takes a node to its memory limit. The controller reports the moves that wait for room.
	MovesFit = "moves-fit-in-memory"
	// NoPanic: no actor or Redis command panics, no packet fails to decode, and nothing that was sent or
	// appended is changed afterwards.
	NoPanic = "no-panic"
	// Recovery: no node halts unless its disk was made to fail in this run, every durable
	// record and undamaged snapshot can be read, and a rewritten journal holds what the old one held.
	Recovery = "recovery"
	// Progress: operations end by their deadline, and a healed cluster accepts writes in every
	// partition, also while a minority stays away, or while the directory has no majority.
	Progress = "progress"
	// Availability: while a minority has lasting faults, every client is served again within 10 s, in each partition
	// and with each feature of the workload. After that, no call fails or waits for as long as an election takes,
	// unless the plan makes calls slow; then no client waits for more than 10 s.
	Availability = "availability"
	// Convergence: in a healed cluster every member applies everything that is committed,
	// unless its disk was wiped.
	Convergence = "convergence"
	// TermsAtRest: a cluster that has converged soon begins no new term for 3 s.
	TermsAtRest = "terms-at-rest"
	// NothingPilesUp: then every mailbox gets empty, no disk has anything left to do, no file
	// stays half written, and no node holds more than two generations of its journal or two
	// snapshots of a group.
	NothingPilesUp = "nothing-piles-up"
	// ClientsRest: before that no client holds anything of the calls that are over, and each
	// that was told to send less at a time, because a leader had no room, sends more with every
	// answer.
	ClientsRest = "clients-rest-too"
	// LeadersStay: where no fault and no condition disturbs a cluster, each partition keeps its
	// first leader.
	LeadersStay = "leaders-stay"
	// LeadersWork: a leader does not refuse commands as overloaded for five election timeouts
	// while no replica acknowledges anything new.
	LeadersWork = "leaders-take-work"
	// TurnsShort: a replica applies no more at a time than sizes.turn says, unless it is a
	// single entry: meanwhile it sends no heartbeat.
	TurnsShort = "turns-are-short"
	// FloodsEnd: in no second of simulated time there is ten times as much to do as in the
	// busiest of clusters that work. What floods goes on until memory is full, so the run ends
	// there.
	FloodsEnd = "floods-end"
	// GroupsRest: in the end there comes a second in which no replica says anything to another
	// one and no server writes to its journal; the same while servers that stay away are merely
	// down.
	GroupsRest = "groups-rest"
	// LogsCompacted: at rest a replica keeps no more of its log from before its snapshot than
	// sizes.trailing says, and behind it no more than after what another one is due.
	LogsCompacted = "logs-are-compacted"
	// JournalsCompacted: at rest a journal has not grown by more than after what it is
	// rewritten, and the entries that no snapshot replaces fill no more than a few generations.
	JournalsCompacted = "journals-are-compacted"
	// RealFiles: the production code of disks, on real files, answers what the model of the
	// disk allows. After a crash it recovers every log and file that was promised, no record
	// that was not appended, and nothing that was removed. What was removed, and temporary
	// files after a crash, take no room.
	RealFiles = "real-files"

	// The checks of [Protocol], of what replicas owe one another.

	// CandidatesPreVoted: a candidate was told by a majority that they would vote for it, or was
	// asked by its leader to campaign.
	CandidatesPreVoted = "candidates-were-polled"
	// VoteLeasesKept: a replica that has answered a heartbeat grants no pre-vote, and no vote
	// that its leader does not want, for an election timeout from when the heartbeat came.
	// A restart does not end that. A hint that the leader's process has ended shortens it to the
	// lease time that the heartbeat names.
	VoteLeasesKept = "followers-are-loyal"
	// RefusalsReasoned: a replica refuses a vote if it has voted, has lost something or has the
	// longer log; a pre-vote also if it may have a live leader.
	RefusalsReasoned = "refusals-have-reasons"
	// VotersWait: a replica that has voted for another one asks for no pre-vote for an election
	// timeout, unless it gets a hint that the process of its new leader has ended.
	VotersWait = "voters-wait"
	// SilenceEnds: a voter that hears of no leader for longer than the longest election timeout
	// campaigns, whichever others do. One whose group is quiesced does when no packet of its
	// leader's node comes.
	SilenceEnds = "who-hears-nothing-stands"
	// LonelyLeaders: a leader that hears from no other replica for an election timeout leads no
	// more, unless it decides alone.
	LonelyLeaders = "lonely-leaders-give-up"
	// OldTermsTold: a replica that campaigns or leads in a term that is over is told so by each
	// that it reaches.
	OldTermsTold = "old-terms-are-told"
	// ChangesRest: a leader begins a change of members when the change before it and the first
	// entry of its term are on a quorum of disks.
	ChangesRest = "changes-rest-on-decisions"
	// LeadersElected: a leader was told by a majority that they voted for it in that very term.
	LeadersElected = "leaders-were-elected"
	// LeadersCommit: a leader puts an entry of its term into the log, and commits it within an
	// election timeout after it was told that a majority holds it.
	LeadersCommit = "new-leaders-commit"
	// LeaversTold: a leader that goes on sends something to each replica that it has removed.
	LeaversTold = "the-removed-are-told"
	// SearchSkips: the search for where two logs part does not go back entry by entry through a
	// term.
	SearchSkips = "logs-are-searched-by-terms"
	// WishesAnswered: a replica that is asked for other members, or another leader, answers in
	// the end.
	WishesAnswered = "wishes-are-answered"
	// JoinersKeepUp: a replica that is made a voter holds all that its leader held for longer
	// than two rounds of catching up may take.
	JoinersKeepUp = "joiners-keep-up"
	// ChangesNeedLiving: no leader begins a configuration in which nothing can be committed
	// without members that have been gone for two election timeouts.
	ChangesNeedLiving = "changes-need-the-living"
	// LeaversHandOver: a node that is going to be stopped leads nothing once it has said so. It
	// keeps no group in which enough others have been up for long, if nothing but ends of
	// processes ever befell the cluster.
	LeaversHandOver = "leavers-hand-over"
	// StuckYield: a leader gives up when its disk has ended nothing for four election timeouts,
	// if the others can decide without it.
	StuckYield = "stuck-leaders-yield"
	// LeasesKept: when a leader answers a read, so many replicas had answered heartbeats that
	// came less than their lease time, by their clocks, before the read did, or later, that
	// no majority was left to elect another leader.
	LeasesKept = "leases-rest-on-loyalty"

	// StatusTrue: what a replica says at rest of its term, its log and its size, its commit
	// index and its snapshot is what was seen. A node answers each that asks for its status,
	// tells of all its replicas, of nothing that is wrong with itself, and calls those nodes
	// silent that are down, and no others; its map has the members and the leaders of the
	// partitions that it has replicas of. No message carries what no node can have sent.
	StatusTrue = "status-is-true"

	// The checks of [Transfers], of snapshots on their way.

	// SentIsKept: a snapshot is not removed while a node that was given a piece of it may come
	// back for the others: half of the time after which an idle transfer ends, unless it said
	// that it wants no more, or was told that there is no more.
	SentIsKept = "what-is-sent-is-kept"
	// ReadIsKept: no node removes a file while it waits for a piece of it.
	ReadIsKept = "what-is-read-is-kept"
	// SnapshotsPaced: no server sends more of snapshots than it may, to all others together,
	// nor later what it did not send earlier.
	SnapshotsPaced = "snapshots-are-paced"
	// SentOnce: over links without loss, a burst or a catch-up sends at most 1.3 times its data.
	SentOnce = "data-is-sent-once"
	// LinksUsed: it takes at most 1.5 times as long as its links need, plus two seconds.
	LinksUsed = "links-are-used"
	// Backpressure: while data moves over slow links, no call fails, no subscriber is closed and no leader is replaced.
	Backpressure = "slow-links-cause-no-errors"
	// StallsTimeOut: calls whose data has stopped moving end at their deadlines.
	StallsTimeOut = "stalled-calls-time-out"
	// SilentSenders: a node that fetches a snapshot does not go on asking one of which nothing
	// comes for twice its fetch timeout.
	SilentSenders = "silent-senders-are-given-up"

	// The checks of elastic clusters: those of [Directory], then those after healing.

	// OneMap: from the second epoch on, each map of a node is the one that the directory has
	// committed under that epoch, and each change of the map adds one to it.
	OneMap = "one-map-per-epoch"
	// EpochsAscend: a process takes no map that is older than its own, and starts with none that is
	// older than the last one that its node has sealed.
	EpochsAscend = "epochs-never-go-back"
	// IDsOnce: no server gets an id that another one has, or had.
	IDsOnce = "ids-are-given-once"
	// FoundersStay: all maps name the same founders, and a replica whose log names no members yet
	// takes these for the voters, or none.
	FoundersStay = "founders-never-change"
	// HoldersKnown: the newest map names each member of a group as an owner or in a move, and a
	// move ends only when its configuration is committed. So no group counts on a node that is
	// forgotten, or of which an operator is told that it holds nothing.
	HoldersKnown = "maps-name-all-holders"
	// CopiesKept: no move leaves a group with fewer owners that are not dead, or fewer that are not
	// down, than it had and the replication factor asks for. No healthy replica goes while an unhealthy one stays.
	CopiesKept = "copies-are-kept"
	// GraceKept: a member is down only after it was absent for two rounds. Its downtime changes no faster
	// than time passes, and does not fall while its process is gone. Until it is dead it loses no replica that the ring gives it.
	GraceKept = "grace-is-respected"
	// WitnessesNeeded: the controller does not call a node down that has served all the while and
	// that most others have heard.
	WitnessesNeeded = "one-witness-is-not-enough"
	// AbsenceNoticed: the controller soon calls a node down that answers that it does not serve, or that
	// gives no answer and is cut off from all that do, in either direction. Then it notes the downtime in the map.
	AbsenceNoticed = "the-absent-are-called-down"
	// MovesOrderly: a move adds at most one node, which is active and up, and drops at most one that is not
	// dead. It begins when the goal has been the same for a while. The directory moves first, then the groups
	// with the fewest healthy replicas. A node receives four replicas at a time. A move that takes too long is
	// called off. A new member becomes active only when it serves.
	MovesOrderly = "moves-are-orderly"
	// LeadersFit: the controller hands a partition only to a node that has served for a while, has caught up,
	// reaches the healthy replicas, and has not just failed to take it.
	LeadersFit = "only-fit-nodes-lead"
	// LevelsAgreed: the map gets a feature level only when all members run a release that has it, and never
	// loses it. A partition gets it only when all members have such a map on disk. Initial members that have
	// never started do not count.
	LevelsAgreed = "levels-wait-for-all"
	// FirstLevelReached: an undisturbed new cluster reaches the newest feature level within seconds, also without
	// an initial member that has never started.
	FirstLevelReached = "new-clusters-offer-everything"
	// LevelsKept: no client sends a request above the feature level of the newest map, no log holds a command
	// above its own level, and a store has the level of its log.
	LevelsKept = "levels-are-kept"
	// PlacedWell: when no move is left, each partition has as many living owners as the replication factor
	// asks for, the directory has three or five, and no node holds much more than its fair share.
	PlacedWell = "replicas-are-spread"
	// DeadReplaced: a node that is lost becomes dead and holds nothing, without an operator if
	// enough others are left.
	DeadReplaced = "the-dead-are-replaced"
	// MovesEnd: within a minute and the grace no member is joining or being removed, none that runs
	// is down, no move is left, and the voters of each group are the owners that the ring gives it.
	// All partitions have the newest level, unless a dead member holds it up.
	MovesEnd = "moves-end"
	// ResizesEnd: by then the map and the logs have the partition count that was last requested, or an automatic count
	// that suits the nodes.
	ResizesEnd = "partition-changes-end"
	// CountKept: the controller lowers the partition count only after an operator has left no more nodes than replicas.
	CountKept = "partition-count-is-kept"
	// LeadersSpread: by then each of several partitions is led by the first of its owners that is not avoided.
	LeadersSpread = "leaders-spread"
	// LeadersPlaced: the only partition is led by the Sentinel master. Avoided nodes and nodes with a slow disk hand over
	// both roles if another node can take them, and no role moves without such a reason.
	LeadersPlaced = "leaders-placed"
	// ReadyMeansSafe: a node first becomes ready with all that its groups had committed when it started. When
	// all members are ready, or replaced by one that is, each group that has or had three voters keeps a
	// healthy majority without any one of them, unless the operator has asked for fewer.
	ReadyMeansSafe = "ready-means-one-may-stop"
	// ReadyAtLast: in a healed cluster every node becomes ready.
	ReadyAtLast = "nodes-become-ready"
	// JoinsSucceed: a server with an empty disk is admitted, whatever member its flags once replaced.
	JoinsSucceed = "joins-succeed"
	// ReturnedStay: a member whose replacement was only inferred from its address is not removed once it is up again.
	ReturnedStay = "returned-members-stay"
	// OutdatedSilent: a server that is a majority by itself on an old copy of its disk answers nothing once a
	// node that knew its newer state has contacted it, and nothing after a restart either.
	OutdatedSilent = "old-copies-fall-silent"
	// ControllerRests: after that the map stays, and the controller seldom asks for a status.
	ControllerRests = "controller-rests"
	// UsersCurrent: a node starts to serve only with the users that were committed before it started, unless it has never
	// seen a user and has asked in vain. It never goes back to older users, and in a healed cluster it has the newest.
	UsersCurrent = "users-are-current"
	// UsersPrivate: only the maps for the root actors of nodes carry the users.
	UsersPrivate = "users-stay-private"
	// BackupsComplete: a backup holds every write that was committed before it began.
	BackupsComplete = "backups-are-complete"
	// BackupsConsistent: a backup equals the state of all partitions at one timestamp.
	BackupsConsistent = "backups-are-consistent"
	// BackupsFinish: a backup survives all faults, and ends once they have healed.
	BackupsFinish = "backups-finish"
)
