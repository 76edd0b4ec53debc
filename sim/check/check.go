package check

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// A Group identifies a Raft group.
type Group uint64

// DirectoryGroup is the group that replicates the map of an elastic cluster.
const DirectoryGroup Group = ring.Directory + 1

// String names the directory group, or the partition that the group replicates. Group n holds partition n-1.
func (g Group) String() string { return ring.GroupName(int(g) - 1) }

// A Node identifies a server. The server's replicas use the same ID.
type Node = raft.ID

// A Violation describes a failed check.
type Violation struct {
	Check string        // such as "election-safety"
	At    time.Duration // simulated time
	Text  string        // what was expected and what was seen
	Event uint64        // the number of the last trace event at that time, or zero if unknown
	About About
}

// An About identifies the subject of a violation. A field is zero if its value is unknown or not unique.
type About struct {
	Group Group
	Node  Node
	Index raft.Index // the index of an entry in the group's log
	Key   string     // the [Domain] of a call in a session
}

// String prints v in one line.
func (v Violation) String() string {
	return fmt.Sprintf("%s at %v: %s", v.Check, v.At, v.Text)
}

// Signature identifies violations that probably have the same cause in different runs. It consists of the check's name
// and the text without the details that vary between runs.
func (v Violation) Signature() string {
	line, _, _ := strings.Cut(v.Text, "\n")
	return v.Check + ": " + particulars.ReplaceAllString(line, "#")
}

// particulars matches the details that vary between runs: numbers, addresses, lists and quoted text.
var particulars = regexp.MustCompile(`"[^"]*"|\[[^\]]*\]|[0-9][0-9a-fx.µmnsh]*|\b[0-9a-f]{8,}\b`)

// A Verdict is the overall result of a run. Only Pass is a success.
type Verdict uint8

// The verdicts, from best to worst.
const (
	// Pass: the run did meaningful work, and no check failed.
	Pass Verdict = iota
	// Vacuous: no check failed, but too little happened for the run to prove anything.
	Vacuous
	// Inconclusive: a check could not finish.
	Inconclusive
	// Violated: a check failed.
	Violated
)

// String returns the verdict as the command line prints it.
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

// These are the names of the checks, each with the rule that it enforces. docs/checks.md has a summary.
//
// The checks consider an entry committed once any replica has applied it. They do not trust a leader's commit index.
const (
	// ElectionSafety: a group has at most one leader per term. Leaders are recognized by their AppendEntries and
	// Heartbeat messages.
	ElectionSafety = "election-safety"
	// OneVote: a node votes for at most one candidate per term, even across restarts. A vote that was lost to disk
	// damage no longer counts once the group has committed an entry that the candidate lacks.
	OneVote = "one-vote-per-term"
	// DurablePromise: a node sends a vote, or acknowledges an entry, only after that vote or entry is durable on its
	// disk.
	DurablePromise = "durable-before-promise"
	// TermsAscend: the term stored on a disk never decreases.
	TermsAscend = "terms-never-go-back"
	// LogMatching: logs have no gaps, and their terms never decrease. If two logs have an entry with the same index and
	// term, they are identical up to that entry. The log positions that a replica sends in vote requests and rejections
	// are consistent with the snapshot recorded on its disk.
	LogMatching = "log-matching"
	// DecidedStays: a committed entry on a disk is never overwritten.
	DecidedStays = "decided-entries-stay"
	// LeaderCompleteness: a leader's disk holds every entry that was committed before its term. This is checked when
	// the leader sends its first message.
	LeaderCompleteness = "leader-completeness"
	// StateMachineSafety: all replicas apply the same entry at each index.
	StateMachineSafety = "state-machine-safety"
	// DurableCommit: when an entry is first applied, it and all earlier entries are on a quorum of disks. A quorum is a
	// majority of the voters, and during a membership change also a majority of the previous voters. A disk that has
	// been damaged still counts for the entries that it acknowledged before.
	DurableCommit = "durable-before-commit"
	// DurableApplied: a replica applies an entry only if that same entry is durable on its own disk. The Raft paper
	// requires this only of a majority, but package raft guarantees it for every replica.
	DurableApplied = "durable-before-applied"
	// SnapshotsHeld: when a log durably refers to a snapshot, that snapshot is complete on the same disk. It is not
	// removed until the log refers to another snapshot.
	SnapshotsHeld = "named-snapshots-are-there"
	// CommitAscends: the commit index that a leader sends never decreases during the life of its process.
	CommitAscends = "commit-never-goes-back"
	// AppliedAscends: a replica applies consecutive indexes. After each start, it begins at index 1 or after its
	// snapshot.
	AppliedAscends = "applied-never-goes-back"
	// StampsAscend: stamps strictly increase along a log, and increase by more than a second at a new leader's first
	// entry.
	StampsAscend = "stamps-ascend"
	// StampsKeepTime: when a wall clock jumps, stamps do not follow it for at least a minute.
	StampsKeepTime = "stamps-keep-time"
	// StateEquality: all replicas have the same state after each index, no matter how they reached it. A hash of all
	// replies is compared after every entry. A hash of the whole state, including sessions, is compared periodically.
	StateEquality = "replicas-agree"
	// DivergedStop: a replica whose state differs from the majority's stops within 256 entries, and no other replica
	// stops.
	DivergedStop = "diverged-replicas-stop"
	// PanicsUndone: a Redis command that panics gets an error and changes nothing, and other commands keep their effect.
	PanicsUndone = "panics-are-undone"
	// SnapshotOfDecided: the index, term and configuration of every snapshot on a disk were committed.
	SnapshotOfDecided = "snapshots-are-of-what-was-decided"
	// DamagedAbstains: a replica whose disk records a loss of data does not vote. It considers itself repaired only
	// after all other members have sent it their terms, or have committed a new entry without it. A replica whose disk
	// was wiped sends nothing. A replica that was removed and added again does not vote until its log is as long as it
	// was at the removal.
	DamagedAbstains = "damaged-replicas-abstain"
	// RemovalProven: a replica writes its tombstone, and so leaves its group, only if the committed configuration
	// excludes it.
	RemovalProven = "only-the-removed-leave"
	// NothingLeft: in a healed cluster no node holds a log or a snapshot of a group of which it
	// is no member.
	NothingLeft = "the-removed-leave-nothing"
	// ConfigurationsOverlap: every quorum of a committed configuration intersects every quorum of the previous
	// configuration.
	ConfigurationsOverlap = "configurations-overlap"
	// LeaseDisjointness: a leader's answer to a read includes every entry that a leader of a later term committed
	// before the read was sent.
	LeaseDisjointness = "leases-are-disjoint"
	// FreshReads: a leader's answer to a read includes every entry of its own or an earlier term that was committed
	// before the read was sent.
	FreshReads = "reads-are-fresh"
	// ExactlyOnce: a command runs once, and no other command has the same ID. If the log contains it again, the reply
	// is the same. The reply to a Redis command is retained regardless of its length.
	ExactlyOnce = "exactly-once"
	// SessionOrder: a command does not run after its client has acknowledged it. A write gets a higher stamp than any
	// that its client had seen when it submitted the write.
	SessionOrder = "session-order"
	// StreamOrder: a command has no effect until every earlier command with the same key in the same call stream has
	// ended. Pipelined commands also keep their order if they share a hash tag, or if there is only one partition.
	StreamOrder = "streams-keep-order"
	// DefiniteFailure: a write never runs if its client received a definite failure. The outcome of a read is never
	// unknown.
	DefiniteFailure = "definite-failure-stays-invisible"
	// AcknowledgedDecided: a write is acknowledged only after it is committed, and its client receives its actual
	// result. Together with the checks of logs and leaders, this implies that acknowledged writes survive.
	AcknowledgedDecided = "acknowledged-is-decided"
	// TriedToTheEnd: an unanswered call is retried until its deadline. It may end earlier only if it was cancelled, its
	// client crashed, or a store has forgotten its session or its reply. No session expires in a cluster that is
	// younger than the session TTL.
	TriedToTheEnd = "calls-are-tried-to-the-end"
	// OverloadIsReal: a client is told to reduce its load only if a node or the client itself has just reached a limit.
	OverloadIsReal = "overload-is-real"
	// LogsWithinShare: the logs of a node stay within their share of its memory.
	LogsWithinShare = "logs-within-share"
	// Linearizability: the operations on each key have an order that explains every reply, including its versions. Keys
	// with the same hash tag share one order, which includes scans, and in which each command is atomic. The keys of a
	// family, which lie in several partitions, also share one order. That order preserves each ordered pipeline, which
	// amounts to strict serializability.
	//
	// Porcupine searches for the order. An unanswered write may take effect at any later time, or never. Unanswered
	// reads and definitely failed writes are omitted. A key with a TTL may be deleted at any moment, and then stays
	// absent until it is written. A blocking pop counts as a pop, or has no effect if it times out.
	Linearizability = "linearizability"
	// SequentialConsistency: all writes and all session reads have a single order across all partitions. Writes are
	// ordered by their stamps, and each read returns the state after the writes that precede it. If a session makes a
	// call after another call was answered, the new call comes later in the order. A token continues a session.
	SequentialConsistency = "sequential-consistency"
	// ClosedStaysClosed: once a leader has sent a closed stamp with a commit index, or a replica has answered a session
	// read at an index, every later entry has a stamp above the stamp that was claimed to be closed.
	ClosedStaysClosed = "closed-stays-closed"
	// StalenessBounded: a read in a session with MaxStaleness sees everything that was committed more than MaxStaleness
	// before the read began.
	StalenessBounded = "staleness-is-bounded"
	// SyncCatchesUp: after Sync, a session sees everything that the partition had committed before Sync began.
	SyncCatchesUp = "sync-catches-up"
	// PoolsReadTheirWrites: a pooled session, as on the replica port, sees every write that its router has
	// acknowledged.
	PoolsReadTheirWrites = "pools-read-their-writes"
	// ReadsOutliveLeaders: the last running replica of a partition still answers every session whose position it has
	// reached.
	ReadsOutliveLeaders = "reads-outlive-leaders"
	// ExpiredFieldsStayAbsent: no command finds a hash field that has expired, even if it is still stored.
	ExpiredFieldsStayAbsent = "expired-fields-stay-absent"
	// ExpiryOnTime: unless a clock is off by 20 s, the history has a linearization in which every key expires at a time
	// that the servers' clocks permit, and in which PTTL predicts that time.
	ExpiryOnTime = "keys-expire-on-time"
	// ExpiredRemoved: unless a clock is off by 20 s, an idle partition removes its expired keys.
	ExpiredRemoved = "expired-keys-are-removed"
	// ExpiredStayAbsent: no read or write finds an expired key, even if the clocks go back before the key is removed.
	ExpiredStayAbsent = "expired-keys-stay-absent"
	// MajorityTime: if clocks differ by minutes, keys expire by the time of the majority.
	MajorityTime = "the-majority-keeps-time"
	// WaitersServed: in a healed cluster, no blocking pop keeps waiting while one of its keys has an element, or after
	// its timeout.
	WaitersServed = "waiters-are-served"
	// WaitersInOrder: while a healed partition keeps its leader, blocking pops receive a key's elements in arrival
	// order, even if a new pop arrives together with an element. A waiter may be skipped if its command does not arrive
	// within 500 ms.
	WaitersInOrder = "waiters-keep-order"
	// WaitersTimeOut: a blocking pop times out when its timeout has passed, never earlier, and never if its key had an
	// element for it.
	WaitersTimeOut = "waiters-time-out-on-time"
	// PushesWait: a push is answered as soon as its waiters have taken their elements, or after 500 ms if a waiter does
	// not respond.
	PushesWait = "pushes-wait-for-pops"
	// WaitingIsFree: waiters add nothing to the log, and a client sends one request every 200 ms for all of its
	// waiters.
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
	// StepsAtomic: a Decide commits only steps that their partitions hold. A committed step takes effect exactly once,
	// with the same effect as its dry run. No other step changes a key, except that locking may remove expired data.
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
	// MemoryLimited: a healed partition that is filled to sizes.memory soon rejects writes that add data. It still
	// accepts deletions, and then accepts new data again.
	// A single write above the limit is refused, and evicts nothing.
	MemoryLimited = "memory-is-limited"
	// EvictionsPermitted: a key is evicted only if the setting at that moment covers it, no round has locked it, and it has
	// not been written since the leader chose it. After healing, all partitions have the last setting.
	EvictionsPermitted = "evictions-are-permitted"
	// EvictionMakesRoom: in a healed cluster, no write is refused for lack of memory while keys can be evicted.
	EvictionMakesRoom = "eviction-makes-room"
	// JobsKept: with redelivery, an acknowledged job is received by a worker or is in its queue again within 15 seconds.
	JobsKept = "jobs-are-kept"
	// JobsNotRepeated: a job that a worker has received returns to its queue only if a fault prevented its confirmation.
	JobsNotRepeated = "jobs-repeat-only-near-faults"
	// DiskLimited: a node whose volume fills up warns before it rejects new data. Its log never waits for space that
	// its own data occupies. It can restart, serves reads and deletions, and accepts new data again when space is free.
	DiskLimited = "disk-is-limited"
	// SpaceReclaimed: after all keys are deleted, an idle node releases most of its disk space.
	SpaceReclaimed = "space-is-reclaimed"
	// MovesFit: no move takes a node to its memory limit. The controller reports the moves that are waiting for memory.
	MovesFit = "moves-fit-in-memory"
	// NoPanic: no actor or Redis command panics, no packet fails to decode, and nothing that was sent or
	// appended is changed afterwards.
	NoPanic = "no-panic"
	// Recovery: no node halts unless a fault was injected into its disk. Every durable record and every undamaged
	// snapshot is readable, and a rewritten journal has the same content as its predecessor.
	Recovery = "recovery"
	// Progress: operations end by their deadlines, and a healed cluster accepts writes in every partition. This also
	// holds while a minority of the servers is absent, or while the directory group has no majority.
	Progress = "progress"
	// Availability: while a minority of the servers has lasting faults, every client is served again within 10 s, in
	// each partition and for each feature of the workload. After that, no call fails or waits as long as an election
	// takes. If the plan makes calls slow, the limit for a wait remains 10 s.
	Availability = "availability"
	// Convergence: in a healed cluster every member applies everything that is committed,
	// unless its disk was wiped.
	Convergence = "convergence"
	// TermsAtRest: soon after a cluster has converged, 3 s pass without a new term.
	TermsAtRest = "terms-at-rest"
	// NothingPilesUp: in an idle cluster, every mailbox drains, no disk operation is pending, and no file remains half
	// written. No node keeps more than two journal generations, or more than two snapshots of a group.
	NothingPilesUp = "nothing-piles-up"
	// ClientsRest: in a healed cluster, no client retains state for finished calls. A client that an overloaded leader
	// has throttled widens its window again with every reply.
	ClientsRest = "clients-rest-too"
	// LeadersStay: in a run without faults or adverse conditions, each partition keeps its first leader.
	LeadersStay = "leaders-stay"
	// LeadersWork: a leader does not refuse commands as overloaded for five election timeouts
	// while no replica acknowledges anything new.
	LeadersWork = "leaders-take-work"
	// TurnsShort: a replica applies at most sizes.turn bytes per turn, unless they are a single entry, because it sends
	// no heartbeats during a turn.
	TurnsShort = "turns-are-short"
	// FloodsEnd: no second of simulated time has ten times as many events as the busiest healthy cluster produces. Such
	// a flood would continue until memory is full, so it ends the run.
	FloodsEnd = "floods-end"
	// GroupsRest: an idle cluster eventually has a whole second in which replicas exchange no messages and no server
	// writes to its journal. This also holds while some servers are absent, provided that they are simply down.
	GroupsRest = "groups-rest"
	// LogsCompacted: an idle replica keeps at most sizes.trailing of its log before its snapshot. The log after the
	// snapshot is shorter than the threshold for the next snapshot.
	LogsCompacted = "logs-are-compacted"
	// JournalsCompacted: an idle journal has grown by less than the threshold for rewriting it. The entries that no
	// snapshot covers fill at most a few generations.
	JournalsCompacted = "journals-are-compacted"
	// RealFiles: the production storage code, running on real files, returns only results that the disk model allows.
	// After a crash it recovers every log and file that it reported as durable, no record that was never appended, and
	// nothing that was removed. Removed data occupies no space, nor do temporary files after a crash.
	RealFiles = "real-files"

	// The checks of [Protocol], which cover how replicas behave toward each other.

	// CandidatesPreVoted: a replica campaigns only after a majority has granted it a pre-vote, or its leader has asked
	// it to campaign.
	CandidatesPreVoted = "candidates-were-polled"
	// VoteLeasesKept: for an election timeout after it received a heartbeat that it answered, a replica grants no
	// pre-vote, and no vote unless its leader is handing over. This also holds across a restart. A hint that the
	// leader's process has exited shortens the period to the lease time in the heartbeat.
	VoteLeasesKept = "followers-are-loyal"
	// RefusalsReasoned: a replica refuses a vote only if it has already voted, has lost data, or has the longer log. It
	// may also refuse a pre-vote if it may have a live leader.
	RefusalsReasoned = "refusals-have-reasons"
	// VotersWait: after voting for another replica, a replica requests no pre-votes for an election timeout, unless it
	// gets a hint that its new leader's process has exited.
	VotersWait = "voters-wait"
	// SilenceEnds: a voter campaigns if it hears from no leader for longer than the maximum election timeout, even
	// while others are campaigning. In a quiesced group, it campaigns when no packets arrive from its leader's node.
	SilenceEnds = "who-hears-nothing-stands"
	// LonelyLeaders: a leader steps down if it hears from no other replica for an election timeout, unless it is a
	// quorum by itself.
	LonelyLeaders = "lonely-leaders-give-up"
	// OldTermsTold: every replica that receives a message from a candidate or leader of an outdated term responds with
	// the newer term.
	OldTermsTold = "old-terms-are-told"
	// ChangesRest: a leader begins a membership change only when the previous change and the first entry of its term
	// are on a quorum of disks.
	ChangesRest = "changes-rest-on-decisions"
	// LeadersElected: a leader has received votes for its term from a majority.
	LeadersElected = "leaders-were-elected"
	// LeadersCommit: a new leader appends an entry of its own term, and commits it within an election timeout after a
	// majority has acknowledged it.
	LeadersCommit = "new-leaders-commit"
	// LeaversTold: a leader that stays in office sends a message to each replica that it has removed.
	LeaversTold = "the-removed-are-told"
	// SearchSkips: a leader that searches for the point where a follower's log diverges skips whole terms, instead of
	// going back one entry at a time.
	SearchSkips = "logs-are-searched-by-terms"
	// WishesAnswered: a replica eventually answers every request for a membership change or a leadership transfer.
	WishesAnswered = "wishes-are-answered"
	// JoinersKeepUp: a replica that is promoted to voter holds every entry that its leader has had for longer than two
	// catch-up rounds.
	JoinersKeepUp = "joiners-keep-up"
	// ChangesNeedLiving: no leader begins a configuration whose quorum needs members that have been down for two
	// election timeouts.
	ChangesNeedLiving = "changes-need-the-living"
	// LeaversHandOver: a node that is shutting down leads no group after it has reported that its handover is complete.
	// If the only faults so far were process exits, it hands over every group in which enough other members have been
	// up for a while.
	LeaversHandOver = "leavers-hand-over"
	// StuckYield: a leader steps down when its disk has completed no operation for four election timeouts, provided
	// that the other members are a quorum.
	StuckYield = "stuck-leaders-yield"
	// LeasesKept: when a leader answers a read, so many replicas are bound to it by a lease that the rest cannot elect
	// another leader. A replica is bound if it has answered a heartbeat that arrived after the read, or less than the
	// lease time before it by the replica's clock.
	LeasesKept = "leases-rest-on-loyalty"

	// StatusTrue: an idle replica reports the term, log, log size, commit index and snapshot that the harness has
	// observed. A node answers every status request, lists all its replicas, and reports no problem with itself. It
	// reports exactly those nodes as silent that are down. Its map has the correct members and leaders for the
	// partitions that it replicates. No message contains data that no node can have sent.
	StatusTrue = "status-is-true"

	// The checks of [Transfers], which cover the sending of snapshots.

	// SentIsKept: after sending a piece of a snapshot, a node keeps the snapshot for at least half of the idle timeout,
	// because the receiver may request more. It may remove the snapshot earlier if the receiver has cancelled, or was
	// told that the snapshot is gone.
	SentIsKept = "what-is-sent-is-kept"
	// ReadIsKept: no node removes a file while a read of that file is pending.
	ReadIsKept = "what-is-read-is-kept"
	// SnapshotsPaced: no server exceeds its rate limit for sending snapshots, summed over all receivers. Unused
	// bandwidth is not saved up for later.
	SnapshotsPaced = "snapshots-are-paced"
	// SentOnce: over links without loss, a burst or a catch-up sends at most 1.3 times its data.
	SentOnce = "data-is-sent-once"
	// LinksUsed: a burst or a catch-up takes at most 1.5 times as long as the bandwidth of its links requires, plus two
	// seconds.
	LinksUsed = "links-are-used"
	// Backpressure: while data moves over slow links, no call fails, no subscriber is closed and no leader is replaced.
	Backpressure = "slow-links-cause-no-errors"
	// StallsTimeOut: calls whose data has stopped moving end at their deadlines.
	StallsTimeOut = "stalled-calls-time-out"
	// DeadClients: what a partition keeps for clients that have died delays other clients only for the documented time.
	DeadClients = "dead-clients-are-forgotten"
	// SilentSenders: a node that fetches a snapshot stops asking a sender that has not answered for twice the fetch
	// timeout.
	SilentSenders = "silent-senders-are-given-up"

	// The checks of elastic clusters. The checks of [Directory] come first, followed by the checks that run after
	// healing.

	// OneMap: from the second epoch on, every map that a node uses is the map that the directory group committed for
	// that epoch. Each change of the map increments the epoch.
	OneMap = "one-map-per-epoch"
	// EpochsAscend: a process never adopts a map older than its current map, and never starts with a map older than the
	// last one that its node made durable.
	EpochsAscend = "epochs-never-go-back"
	// IDsOnce: no server gets an ID that another server has or had.
	IDsOnce = "ids-are-given-once"
	// FoundersStay: all maps list the same initial members. A replica whose log has no configuration yet uses either
	// these members as the voters, or no voters.
	FoundersStay = "founders-never-change"
	// HoldersKnown: the newest map lists every member of a group as an owner or in a move, and a move ends only when
	// its configuration is committed. So no group depends on a node that has left the map, or that an operator sees as
	// empty.
	HoldersKnown = "maps-name-all-holders"
	// CopiesKept: a move never reduces a group's owners that are not dead, or its owners that are not down, below the
	// replication factor. No healthy replica is dropped while an unhealthy replica stays.
	CopiesKept = "copies-are-kept"
	// GraceKept: a member is marked down only after it was absent for two status rounds. Its recorded downtime changes
	// no faster than time passes, and does not decrease while its process is down. Until it is declared dead, it keeps
	// every replica that the ring assigns to it.
	GraceKept = "grace-is-respected"
	// WitnessesNeeded: the controller does not mark a node down if the node has been serving continuously and most
	// other nodes hear its heartbeats.
	WitnessesNeeded = "one-witness-is-not-enough"
	// AbsenceNoticed: the controller soon marks a node down if the node reports that it is not serving, or if it does
	// not answer and is cut off, in either direction, from all nodes that do. The controller then records the downtime
	// in the map.
	AbsenceNoticed = "the-absent-are-called-down"
	// MovesOrderly: a move adds at most one node, which is active and up, and drops at most one node that is not dead.
	// It begins only after the target placement has been stable for a while. The directory group moves first, followed
	// by the groups with the fewest healthy replicas. A node receives at most four replicas at a time. A move that
	// takes too long is cancelled. A new member becomes active only when it is serving.
	MovesOrderly = "moves-are-orderly"
	// LeadersFit: the controller transfers a partition's leadership only to a node that has been serving for a while,
	// has caught up, can reach the healthy replicas, and has not just failed to take over.
	LeadersFit = "only-fit-nodes-lead"
	// LevelsAgreed: the map's feature level rises only when all members run a release that supports the new level, and
	// it never falls. A partition's level rises only when all members have stored a map with that level. Initial
	// members that have never started do not count. While a member holds the level, only the operator raises it.
	LevelsAgreed = "levels-wait-for-all"
	// FirstLevelReached: an undisturbed new cluster reaches the newest feature level within seconds, even if an initial
	// member has never started.
	FirstLevelReached = "new-clusters-offer-everything"
	// LevelsKept: no client sends a request above the feature level of the newest map, no log holds a command
	// above its own level, and a store has the level of its log.
	LevelsKept = "levels-are-kept"
	// PlacedWell: when all moves are done, each partition has as many living owners as the replication factor, the
	// directory group has three or five, and no node holds much more than its fair share.
	PlacedWell = "replicas-are-spread"
	// DeadReplaced: a lost node is declared dead and its replicas are moved away. No operator is needed if enough other
	// nodes remain.
	DeadReplaced = "the-dead-are-replaced"
	// MovesEnd: within a minute plus the grace period after healing, no member is joining or being removed, no running
	// member is marked down, and no move remains. The voters of each group are the owners that the ring assigns. All
	// partitions have the newest feature level, unless a dead member blocks it.
	MovesEnd = "moves-end"
	// ResizesEnd: within the time of [MovesEnd], the map and the logs have the partition count that was last requested,
	// or an automatic count that suits the nodes.
	ResizesEnd = "partition-changes-end"
	// RulesFollowed: within the same time, the keys of each prefix rule are in one partition, and no removed rule is in force.
	RulesFollowed = "rules-are-followed"
	// CountKept: the controller lowers the partition count only after an operator has left no more nodes than replicas.
	CountKept = "partition-count-is-kept"
	// LeadersSpread: within the time of [MovesEnd], each of several partitions is led by the first of its owners that
	// is not avoided.
	LeadersSpread = "leaders-spread"
	// LeadersPlaced: the only partition is led by the Sentinel master. Avoided nodes and nodes with a slow disk hand over
	// both roles if another node can take them, and no role moves without such a reason.
	LeadersPlaced = "leaders-placed"
	// ReadyMeansSafe: when a node first becomes ready, it has everything that its groups had committed when it started.
	// When every member is ready, or is replaced by a ready node, each group that has or had three voters keeps a
	// healthy majority after the loss of any one node, unless the operator has asked for fewer replicas.
	ReadyMeansSafe = "ready-means-one-may-stop"
	// ReadyAtLast: in a healed cluster every node becomes ready.
	ReadyAtLast = "nodes-become-ready"
	// JoinsSucceed: a server with an empty disk is admitted, even if its flags name a member that it replaced earlier.
	JoinsSucceed = "joins-succeed"
	// ReturnedStay: a member whose replacement was only inferred from its address is not removed once it is up again.
	ReturnedStay = "returned-members-stay"
	// OutdatedSilent: a server that is a majority by itself on an old copy of its disk answers nothing once a
	// node that knew its newer state has contacted it, and nothing after a restart either.
	OutdatedSilent = "old-copies-fall-silent"
	// ControllerRests: once all moves are done, the map stops changing and the controller rarely requests a status.
	ControllerRests = "controller-rests"
	// UsersCurrent: a node starts serving only when it has the users that were committed before it started, unless it
	// has never seen a user and its request for them went unanswered. It never reverts to older users, and in a healed
	// cluster it has the newest users.
	UsersCurrent = "users-are-current"
	// UsersPrivate: the users are included only in the maps that are sent to the root actors of nodes.
	UsersPrivate = "users-stay-private"
	// BackupsComplete: a backup holds every write that was committed before it began.
	BackupsComplete = "backups-are-complete"
	// BackupsConsistent: a backup equals the state of all partitions at one timestamp.
	BackupsConsistent = "backups-are-consistent"
	// BackupsFinish: a backup survives all faults, and ends once they have healed.
	BackupsFinish = "backups-finish"
	// ArchivesRestore: an archive restores every moment that it lists, as the state of all partitions at that timestamp,
	// and keeps listing it for as long as it should.
	ArchivesRestore = "archives-restore"
	// ArchivesContinue: an archive survives all faults and catches up. Only removed entries leave a gap in it.
	ArchivesContinue = "archives-continue"
	// ArchivesSurviveOutages: while the nodes have room, they keep the entries for a known archive whose follower is down.
	ArchivesSurviveOutages = "archives-survive-outages"
)
