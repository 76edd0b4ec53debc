package check

// This file names the checks. 'make manual' copies the comment of each block, and the first paragraph of each check's comment, to
// docs/reference/checks.md. A second paragraph has the exact condition.
//
// The checks of sessions also cover the reads that mirrors answer. doc.go has the other conditions that span several checks.
//
// The checks consider an entry committed once any replica has applied it. They do not trust a leader's commit index.

// Commands and transactions.
const (
	// Linearizability: one sequential order of the operations explains all results and respects real time. This also holds for keys in
	// several partitions and for ordered pipelines.
	//
	// The operations on each key have an order that explains every reply, including its versions. Keys with the same hash tag
	// share one order, which includes scans, and in which each command is atomic. The keys of a family, such as <f>a and <f>b,
	// lie in several partitions and also share one order. That order preserves each ordered pipeline, which amounts to strict
	// serializability.
	// Porcupine searches for the order. An unanswered write may take effect at any later time, or never. Unanswered reads and
	// definitely failed writes are omitted. A key with a TTL may be deleted at any moment, and then stays absent until it is
	// written. A blocking pop counts as a pop, or has no effect if it times out.
	Linearizability = "linearizability"
	// ExactlyOnce: a command runs at most once, and no other command has the same ID.
	//
	// If the log contains it again, the reply is the same. The reply to a Redis command is retained regardless of its length.
	ExactlyOnce = "exactly-once"
	// SessionOrder: a write is ordered after everything that its client had already seen.
	//
	// A command does not run after its client has acknowledged it. A write gets a higher stamp than any that its client had seen
	// when it submitted the write.
	SessionOrder = "session-order"
	// StreamOrder: pipelined commands on the same key or hash tag keep their order.
	//
	// A command has no effect until every earlier command with the same key in the same call stream has ended. Pipelined
	// commands also keep their order if they share a hash tag, or if there is only one partition.
	StreamOrder = "streams-keep-order"
	// AcknowledgedDecided: an acknowledged write is committed, and the reply matches its result.
	//
	// A write is acknowledged only after it is committed, and its client receives its actual result. Together with the checks of
	// logs and leaders, this implies that acknowledged writes survive.
	AcknowledgedDecided = "acknowledged-is-decided"
	// DefiniteFailure: a write that was reported as failed never runs.
	//
	// A write never runs if its client received a definite failure. The outcome of a read is never unknown.
	DefiniteFailure = "definite-failure-stays-invisible"
	// TriedToTheEnd: an unanswered call is retried until its deadline.
	//
	// It may end earlier only if it was cancelled, its client crashed, or a store has forgotten its session or its reply. No
	// session expires in a cluster that is younger than the session TTL.
	TriedToTheEnd = "calls-are-tried-to-the-end"
	// OverloadIsReal: a client is told to reduce its load only if a node or the client itself has just reached a limit.
	OverloadIsReal = "overload-is-real"
	// LogsWithinShare: the Raft logs of a node stay within their share of the node's memory.
	LogsWithinShare = "logs-within-share"
	// FreshReads: a read sees everything that was committed before it began.
	//
	// A leader's answer to a read includes every entry of its own or an earlier term that was committed before the read was
	// sent.
	FreshReads = "reads-are-fresh"
	// LeaseDisjointness: a deposed leader serves no read that misses a newer leader's writes.
	//
	// A leader's answer to a read includes every entry that a leader of a later term committed before the read was sent.
	LeaseDisjointness = "leases-are-disjoint"
	// LeasesKept: no other leader can be elected while a leader serves reads from its lease, or while it lets a follower serve a read.
	//
	// When a leader answers a read, so many replicas are bound to it by a lease that the rest cannot elect another leader. A
	// replica is bound if it has answered a heartbeat that arrived after the read, or less than the lease time before it by the
	// replica's clock.
	LeasesKept = "leases-rest-on-loyalty"
)

// Sessions.
const (
	// SequentialConsistency: all writes and all session reads have a single order across all partitions.
	//
	// Writes are ordered by their stamps, and each read returns the state after the writes that precede it. If a session makes a
	// call after another call was answered, the new call comes later in the order. A token continues a session.
	SequentialConsistency = "sequential-consistency"
	// ClosedStaysClosed: once a replica has assumed that it has all writes up to a timestamp, no further write is committed at or
	// below that timestamp.
	//
	// Once a leader has sent a closed stamp with a commit index, or a replica has answered a session read at an index, every
	// later entry has a stamp above the stamp that was claimed to be closed.
	ClosedStaysClosed = "closed-stays-closed"
	// StalenessBounded: a read in a session with MaxStaleness sees everything that was committed more than MaxStaleness before
	// the read began.
	StalenessBounded = "staleness-is-bounded"
	// SyncCatchesUp: after Sync, a session sees everything that the partition had committed before Sync began.
	SyncCatchesUp = "sync-catches-up"
	// PoolsReadTheirWrites: a session that several connections share, as on the replica port, sees every write that its node has
	// acknowledged.
	PoolsReadTheirWrites = "pools-read-their-writes"
	// ReadsOutliveLeaders: the last running replica of a partition still answers a session's reads, if it has everything that the
	// session has seen.
	ReadsOutliveLeaders = "reads-outlive-leaders"
	// ReadsFindQuickReplicas: session reads go to the nearest replica, avoid that replica while it is slow, and are spread over
	// equally fast replicas.
	//
	// A read that follows its session's write takes no second distant round trip. A near follower answers it if it catches up
	// before the distant leader can answer. A session that rarely writes stays with its near replicas in all partitions.
	ReadsFindQuickReplicas = "reads-find-quick-replicas"
)

// Mirrors.
const (
	// MirrorChangesTrue: a watcher receives each key's values in the order in which they were written. It receives the changes of a
	// transaction within one partition in one batch.
	//
	// After each batch, the watcher's keys of each partition are a state of that partition, and no earlier state than before. So
	// it gets no value that never existed, and no deletion that never happened. A key that may have moved within the mirror's age
	// is judged by itself, and the expiry of a key may be reported after later changes. A watcher is woken whenever it has something to take.
	MirrorChangesTrue = "mirror-changes-are-true"
	// MirrorAgeTrue: a mirror has every write that was committed longer ago than the age that it reports.
	MirrorAgeTrue = "mirror-age-is-true"
	// MirrorReadsFollowChanges: once a mirror's watcher has received a change, the sessions of the same client read nothing older.
	MirrorReadsFollowChanges = "mirror-reads-follow-changes"
	// MirrorsContinue: a mirror ends only if it is closed, exceeds its memory limit, or its user loses the permission.
	//
	// Its first load may also fail below its feature level, or in an outage if the owner has not asked it to keep trying.
	MirrorsContinue = "mirrors-continue"
	// MirrorsConverge: after healing, each mirror has the same data as the store and is within its memory limit. Replaying its
	// reported changes also gives that data.
	MirrorsConverge = "mirrors-converge"
	// MirrorsAnswer: in a healed cluster, a mirror answers most reads at once, although another client keeps writing its keys.
	MirrorsAnswer = "mirrors-answer"
	// MirrorsAreFree: a mirror that nobody reads causes no log entry.
	MirrorsAreFree = "unread-mirrors-are-free"
)

// Work across partitions.
const (
	// StepsAtomic: a partition's step takes effect if and only if its round was committed. It takes effect once, and has the same
	// result as its dry run.
	//
	// A Decide commits only steps that their partitions hold. A committed step takes effect exactly once, with the same effect
	// as its dry run. No other step changes a key, except that locking may remove expired data.
	StepsAtomic = "steps-run-if-decided"
	// LocksKept: nothing reads, changes or expires a locked key.
	//
	// From a step to its release, no read is answered from its keys, no command runs on them, and they do not change or expire.
	LocksKept = "locks-are-kept"
	// CoordinatorsFenced: late requests from an earlier round or coordinator have no effect.
	//
	// A partition accepts steps only in the order of their IDs. Partition 0 accepts no epoch of an earlier term, and no decision
	// of an earlier epoch.
	CoordinatorsFenced = "coordinators-are-fenced"
	// ResultsDecided: the coordinator returns no result before its round is decided.
	//
	// The coordinator returns results, even those of reads, only with the stamp of a committed Decide.
	ResultsDecided = "results-follow-decisions"
	// RoundStampsAscend: the timestamp of a round's decision is later than the locking of its steps, and earlier than their execution.
	RoundStampsAscend = "round-stamps-ascend"
	// LocksReleased: no lock remains after healing. After a coordinator crash, its locks are released within two seconds of the
	// election.
	//
	// A healed cluster keeps no lock. The locks of a crashed coordinator are released within two seconds after the partitions
	// have leaders again.
	LocksReleased = "locks-are-released"
	// LockWaitsShort: without faults, a command waits for the locks of at most two rounds.
	//
	// Many slow calls do not share a round, and failing commands do not cost an attempt each.
	LockWaitsShort = "lock-waits-are-short"
	// FailuresContained: a partition without a majority does not block calls that use only other partitions.
	//
	// While a partition other than 0 has no majority, calls that avoid it take at most two seconds, even if they share keys with
	// a call that needs it.
	FailuresContained = "failures-are-contained"
)

// Changing the partition count.
const (
	// OneOwner: every key belongs to exactly one partition, because all partitions commit each reassignment of keys together.
	//
	// Every key has exactly one owner. All partitions commit each layout together, and run commands only on the keys that it
	// gives them. After a move, each key is in its new partition and in no other.
	OneOwner = "keys-have-one-owner"
	// KeysIntact: moving keys to another partition preserves their values, expiry times and versions, and creates no key.
	//
	// A version may rise in a database that was swapped.
	KeysIntact = "moved-keys-are-intact"
	// CountKept: the controller lowers the partition count only after an operator has left no more nodes than replicas.
	CountKept = "partition-count-is-kept"
	// ResizesEnd: after healing, the cluster reaches the partition count that was last requested, or the right automatic count for its
	// nodes. This also holds while clients write keys in ascending order.
	//
	// Within the time of [MovesEnd], the map and the logs have the partition count that was last requested, or an automatic
	// count that is right for the nodes.
	ResizesEnd = "partition-changes-end"
	// RulesFollowed: after healing, the keys of each prefix rule are in one partition, unless they might overfill a node.
	//
	// Within the time of [MovesEnd], the keys of each prefix rule are in one partition, and no removed rule is in force.
	RulesFollowed = "rules-are-followed"
)

// Expiry, blocking commands and streams.
const (
	// ExpiryOnTime: keys expire no earlier or later than clock differences explain.
	//
	// The history has a linearization in which every key expires at a time that the servers' clocks permit, and in which PTTL
	// predicts that time.
	ExpiryOnTime = "keys-expire-on-time"
	// ExpiredRemoved: unless a clock is off by 30 s, an idle partition removes its expired keys.
	ExpiredRemoved = "expired-keys-are-removed"
	// ExpiredStayAbsent: no read or write finds an expired key, even if the clocks go back before the key is removed.
	ExpiredStayAbsent = "expired-keys-stay-absent"
	// ExpiredFieldsStayAbsent: no command finds a hash field that has expired, even if it is still stored.
	ExpiredFieldsStayAbsent = "expired-fields-stay-absent"
	// MajorityTime: if wall clocks differ by half a second or more, keys expire by the clocks of the majority.
	MajorityTime = "the-majority-keeps-time"
	// StampsAscend: each log entry has a later timestamp than the previous entry.
	//
	// Stamps strictly increase along a log, and increase by more than a second at a new leader's first entry.
	StampsAscend = "stamps-ascend"
	// StampsKeepTime: a jump of one node's wall clock does not shift the timestamps of log entries.
	//
	// When a wall clock jumps, stamps do not follow it for at least a minute.
	StampsKeepTime = "stamps-keep-time"
	// WaitersServed: after healing, no client stays blocked while an element is available.
	//
	// In a healed cluster, no blocking pop keeps waiting while one of its keys has an element, or after its timeout.
	WaitersServed = "waiters-are-served"
	// WaitersInOrder: blocked clients are served in the order of their arrival, with the documented exceptions.
	//
	// While a healed partition keeps its leader, blocking pops receive a key's elements in arrival order, even if a new pop
	// arrives together with an element. A waiter may be skipped if its command does not arrive within 500 ms.
	WaitersInOrder = "waiters-keep-order"
	// WaitersTimeOut: a blocking pop times out neither early nor late.
	//
	// A blocking pop times out when its timeout has passed, never earlier, and never if its key had an element for it.
	WaitersTimeOut = "waiters-time-out-on-time"
	// PushesWait: a push is answered after the pops that it triggers.
	//
	// A push is answered as soon as its waiters have taken their elements, or after 500 ms if a waiter does not respond.
	PushesWait = "pushes-wait-for-pops"
	// WaitingIsFree: blocked clients add no log entries.
	//
	// Waiters add nothing to the log, and a client sends one request every 200 ms for all of its waiters.
	WaitingIsFree = "waiting-is-free"
	// JobsKept: with redelivery, an acknowledged job is received by a worker or is in its queue again within 15 seconds.
	JobsKept = "jobs-are-kept"
	// JobsNotRepeated: a job that a worker has received returns to its queue only if a fault prevented its confirmation.
	JobsNotRepeated = "jobs-repeat-only-near-faults"
)

// Pub/sub and client tracking.
const (
	// MessagesCommitted: a subscriber receives only messages on its channels, and only from commands that were committed and not
	// undone.
	MessagesCommitted = "messages-were-committed"
	// MessagesGapless: a subscriber receives every message that was published after it subscribed exactly once, unless it is
	// disconnected first.
	//
	// A subscriber receives each partition's later messages once, in order and without a gap, and none outside its subscription.
	MessagesGapless = "messages-have-no-gaps"
	// MessagesOrdered: the messages of commands that share a key or a connection arrive in the order of those commands.
	//
	// A subscriber receives the messages of commands that share a key or a connection in the order in which the commands took
	// effect, whichever partitions the messages pass through.
	MessagesOrdered = "messages-keep-their-order"
	// AnnouncedWritesVisible: after a node has delivered a message or an invalidation, its session reads see the writes that
	// came before it.
	AnnouncedWritesVisible = "announced-writes-are-visible"
	// ScriptTimeRises: while the clocks roughly agree, a script gets a later result from TIME than every earlier script that shares a
	// key with it.
	ScriptTimeRises = "script-time-rises"
	// SubscribersCatchUp: after healing, every subscriber has received all its messages or has been disconnected.
	SubscribersCatchUp = "subscribers-catch-up"
	// SubscribersStay: a subscriber is refused or disconnected only after a fault, and a single leader change does not disconnect it.
	SubscribersStay = "subscribers-stay"
	// ReceiversCounted: PUBLISH and PUBSUB never count too many subscribers, and without faults they count all.
	//
	// PUBLISH never reports more receivers than there were, and without faults it reports all, promptly.
	ReceiversCounted = "receivers-are-counted"
	// ChannelsIsolated: a Go client receives only the messages of its own channels, and does not delay the publishers of other
	// channels.
	ChannelsIsolated = "channels-are-isolated"
	// KeyEventsInOrder: a subscriber of keyspace notifications receives each key's committed events once, in order and without a
	// gap.
	KeyEventsInOrder = "key-events-in-order"
	// ExpiryAnnounced: without faults, the expiry of a key that nobody reads is announced within a second.
	ExpiryAnnounced = "expiry-is-announced"
	// CachesCoherent: after healing, the cache of every tracking connection matches the store.
	//
	// Without faults, an invalidation precedes the response to the write.
	CachesCoherent = "caches-are-coherent"
)

// Elections.
const (
	// ElectionSafety: a group has at most one leader per term.
	//
	// Leaders are recognized by their AppendEntries and Heartbeat messages.
	ElectionSafety = "election-safety"
	// OneVote: a node votes for at most one candidate per term, even across restarts.
	//
	// A vote that was lost to disk damage no longer counts once the group has committed an entry that the candidate lacks.
	OneVote = "one-vote-per-term"
	// LeadersElected: a leader has received votes for its term from a majority.
	LeadersElected = "leaders-were-elected"
	// LeaderCompleteness: a new leader has every committed entry.
	//
	// A leader's disk holds every entry that was committed before its term. This is checked when the leader sends its first
	// message.
	LeaderCompleteness = "leader-completeness"
	// TermsAscend: the term stored on a disk never decreases.
	TermsAscend = "terms-never-go-back"
	// CandidatesPreVoted: a candidate has won a pre-vote or is the target of a leadership transfer.
	//
	// A replica campaigns only after a majority has granted it a pre-vote, or its leader has asked it to campaign.
	CandidatesPreVoted = "candidates-were-polled"
	// VoteLeasesKept: a follower grants no vote shortly after acknowledging a heartbeat.
	//
	// For an election timeout after it received a heartbeat that it answered, a replica grants no pre-vote, and no vote unless
	// its leader is handing over. This also holds across a restart. A hint that the leader's process has exited shortens the
	// period to the lease time in the heartbeat.
	VoteLeasesKept = "followers-are-loyal"
	// RefusalsReasoned: a replica rejects a vote request only for a valid reason.
	//
	// A replica refuses a vote only if it has already voted, has lost data, or has the longer log. It may also refuse a pre-vote
	// if it may have a live leader.
	RefusalsReasoned = "refusals-have-reasons"
	// VotersWait: a replica waits an election timeout after voting before it campaigns.
	//
	// After voting for another replica, a replica requests no pre-votes for an election timeout, unless it gets a hint that its
	// new leader's process has exited.
	VotersWait = "voters-wait"
	// SilenceEnds: a voter that hears from no leader campaigns.
	//
	// A voter campaigns if it hears from no leader for longer than the maximum election timeout, even while others are
	// campaigning. In a quiesced group, it campaigns when no packets arrive from its leader's node.
	SilenceEnds = "who-hears-nothing-stands"
	// OldTermsTold: a leader or candidate from an old term is informed of the newer term.
	//
	// Every replica that receives a message from a candidate or leader of an outdated term responds with the newer term.
	OldTermsTold = "old-terms-are-told"
	// LonelyLeaders: an isolated leader steps down.
	//
	// A leader steps down if it hears from no other replica for an election timeout, unless it is a quorum by itself.
	LonelyLeaders = "lonely-leaders-give-up"
	// StuckYield: a leader whose disk hangs gives up leadership.
	//
	// A leader steps down when its disk has completed no operation for four election timeouts, provided that the other members
	// are a quorum.
	StuckYield = "stuck-leaders-yield"
	// LeaversHandOver: a node transfers its leaderships during a graceful shutdown.
	//
	// A node that is shutting down leads no group after it has reported that its handover is complete. If the only faults so far
	// were process exits, it hands over every group in which enough other members have been up for a while.
	LeaversHandOver = "leavers-hand-over"
	// LeadersStay: in a run without faults or adverse conditions, each partition keeps its first leader.
	LeadersStay = "leaders-stay"
	// LeadersWork: a leader does not keep reporting overload while its group makes no progress.
	//
	// A leader does not refuse commands as overloaded for five election timeouts while no replica acknowledges anything new.
	// One snapshot on a node whose replica waits for disk space counts as progress too. So does each slice of a long entry that
	// the leader itself applies.
	LeadersWork = "leaders-take-work"
	// LeadersCommit: a new leader promptly commits an entry in its term.
	//
	// A new leader appends an entry of its own term, and commits it within an election timeout after a majority has acknowledged
	// it.
	LeadersCommit = "new-leaders-commit"
)

// Replication.
const (
	// LogMatching: logs with the same index and term are identical up to that entry.
	//
	// Logs have no gaps, and their terms never decrease. If two logs have an entry with the same index and term, they are
	// identical up to that entry. The log positions that a replica sends in vote requests and rejections are consistent with the
	// snapshot recorded on its disk.
	LogMatching = "log-matching"
	// StateMachineSafety: all replicas apply the same entry at each index.
	StateMachineSafety = "state-machine-safety"
	// StateEquality: all replicas have the same state after each index, no matter how they reached it.
	//
	// A hash of all replies is compared after every entry. A hash of the whole state, including sessions, is compared
	// periodically.
	StateEquality = "replicas-agree"
	// DivergedStop: a replica whose state differs from the majority's stops within 256 entries, and no other replica stops.
	DivergedStop = "diverged-replicas-stop"
	// SoundNotAccused: an intact replica is never quarantined, even if a majority of the replicas have copied the same damage.
	SoundNotAccused = "sound-replicas-stay"
	// DamageContained: damage to a replica's memory is found before a move drops an intact replica, and an operator can have the
	// damaged replicas rebuilt.
	//
	// A damaged replica must be quarantined, unless a replica has fetched a snapshot since all were found equal.
	DamageContained = "damage-is-contained"
	// PanicsContained: a panic in a partition's state machine stops only that partition, and loses no data.
	PanicsContained = "panics-are-contained"
	// DecidedStays: a committed entry on a disk is never overwritten.
	DecidedStays = "decided-entries-stay"
	// CommitAscends: a leader's commit index never decreases.
	//
	// The commit index that a leader sends never decreases during the life of its process.
	CommitAscends = "commit-never-goes-back"
	// AppliedAscends: a replica applies consecutive indexes.
	//
	// After each start, it begins at index 1 or after its snapshot.
	AppliedAscends = "applied-never-goes-back"
	// SearchSkips: the search for a log conflict skips whole terms.
	//
	// A leader that searches for the point where a follower's log diverges skips whole terms, instead of going back one entry at
	// a time.
	SearchSkips = "logs-are-searched-by-terms"
	// TurnsShort: applying entries does not hold up heartbeats.
	//
	// A replica applies at most sizes.turn bytes per turn, unless they are a single entry, because it sends no heartbeats during
	// a turn.
	TurnsShort = "turns-are-short"
	// BackgroundBounded: no single log entry expires, redelivers, evicts or moves more data than the limit for one entry.
	BackgroundBounded = "background-work-is-bounded"
	// HeavyWritesTakeTurns: a node applies only one write that needs much working memory at a time.
	HeavyWritesTakeTurns = "heavy-writes-take-turns"
	// FloodsEnd: messages do not multiply without limit.
	//
	// No second of simulated time has ten times as many events as the busiest healthy cluster produces. Such a flood would
	// continue until memory is full, so it ends the run.
	FloodsEnd = "floods-end"
	// PanicsUndone: a Redis command that panics gets an error and changes nothing, and other commands keep their effect.
	PanicsUndone = "panics-are-undone"
	// NoPanic: nothing panics, every message decodes, and no message changes after it is sent.
	//
	// No actor or Redis command panics, no packet fails to decode, and nothing that was sent or appended is changed afterwards.
	NoPanic = "no-panic"
)

// Storage and snapshots.
const (
	// DurablePromise: votes and entries are synced before they are acknowledged.
	//
	// A node sends a vote, or acknowledges an entry, only after that vote or entry is durable on its disk.
	DurablePromise = "durable-before-promise"
	// DurableCommit: when an entry is first applied, it and all earlier entries are on a quorum of disks.
	//
	// A quorum is a majority of the voters, and during a membership change also a majority of the previous voters. A disk that
	// has been damaged still counts for the entries that it acknowledged before.
	DurableCommit = "durable-before-commit"
	// DurableApplied: a replica syncs an entry before applying it.
	//
	// A replica applies an entry only if that same entry is durable on its own disk. The Raft paper requires this only of a
	// majority, but package raft guarantees it for every replica.
	DurableApplied = "durable-before-applied"
	// Recovery: synced records and snapshots survive a restart, and the recover subcommand would read the same data. A node halts only
	// after a disk fault.
	//
	// No node halts unless a fault was injected into its disk. Every durable record and every undamaged snapshot is readable,
	// and a rewritten journal has the same content as its predecessor.
	Recovery = "recovery"
	// RealFiles: the production storage code, running on real files, returns only results that the disk model allows.
	//
	// After a crash it recovers every log and file that it reported as durable, no record that was never appended, and nothing
	// that was removed. Removed data occupies no space, nor do temporary files after a crash.
	RealFiles = "real-files"
	// DiskLimited: a node warns before its disk fills, and then rejects every command that adds data until space is freed.
	//
	// A node whose volume fills up warns before it rejects new data. Its log never waits for space that its own data occupies.
	// It can restart, serves reads and deletions, and accepts new data again when space is free.
	DiskLimited = "disk-is-limited"
	// SpaceReclaimed: an idle node frees the disk space of deleted keys.
	//
	// After all keys are deleted, an idle node releases most of its disk space.
	SpaceReclaimed = "space-is-reclaimed"
	// MemoryLimited: a partition at its memory limit rejects new data until keys are deleted.
	//
	// A healed partition that is filled to sizes.memory soon rejects writes that add data. It still accepts deletions, and then
	// accepts new data again. A single write above the limit is refused, and evicts nothing.
	MemoryLimited = "memory-is-limited"
	// EvictionsPermitted: a key is evicted only if the current eviction setting allows it, the key is not locked, and it has not been
	// written since the leader chose it.
	//
	// After healing, all partitions have the last setting.
	EvictionsPermitted = "evictions-are-permitted"
	// EvictionMakesRoom: in a healed cluster, no write is refused for lack of memory while keys of any database can be evicted.
	EvictionMakesRoom = "eviction-makes-room"
	// SnapshotOfDecided: a snapshot contains only committed state.
	//
	// The index, term and configuration of every snapshot on a disk were committed.
	SnapshotOfDecided = "snapshots-are-of-what-was-decided"
	// SnapshotsHeld: the snapshot that a log depends on is on disk.
	//
	// When a log durably refers to a snapshot, that snapshot is complete on the same disk. It is not removed until the log
	// refers to another snapshot.
	SnapshotsHeld = "named-snapshots-are-there"
	// SentIsKept: a snapshot is not deleted while another node is fetching it.
	//
	// After sending a piece of a snapshot, a node keeps the snapshot for at least half of the idle timeout, because the receiver
	// may request more. It may remove the snapshot earlier if the receiver has cancelled, or was told that the snapshot is gone.
	SentIsKept = "what-is-sent-is-kept"
	// ReadIsKept: a file is not deleted while it is being read.
	//
	// No node removes a file while a read of that file is pending.
	ReadIsKept = "what-is-read-is-kept"
	// SnapshotsPaced: snapshot transfers respect the rate limit.
	//
	// No server exceeds its rate limit for sending snapshots, summed over all receivers. Unused bandwidth is not saved up for
	// later.
	SnapshotsPaced = "snapshots-are-paced"
	// SilentSenders: a fetch from an unresponsive node is abandoned.
	//
	// A node that fetches a snapshot stops asking a sender that has not answered for twice the fetch timeout.
	SilentSenders = "silent-senders-are-given-up"
	// DeadClients: long pushes and pops succeed within 8 s after a client has died during an upload, and within 33 s after it
	// has died during a long reply.
	//
	// What a partition keeps for clients that have died delays other clients only for the documented time.
	DeadClients = "dead-clients-are-forgotten"
)

// Slow links.
const (
	// SentOnce: over links without loss, a burst or a catch-up sends at most 1.3 times its data.
	SentOnce = "data-is-sent-once"
	// CatchUpsEnd: a follower that catches up during writes receives at most 1.5 times the data, if the leader can keep the log
	// entries that it misses. A leader keeps no such entries for a stalled follower.
	CatchUpsEnd = "catch-ups-end"
	// LinksUsed: a burst or a catch-up takes at most 1.5 times as long as the bandwidth of its links requires, plus two seconds.
	LinksUsed = "links-are-used"
	// Backpressure: while data moves over slow links, no call fails, no subscriber is closed and no leader is replaced.
	Backpressure = "slow-links-cause-no-errors"
	// StallsTimeOut: calls whose data has stopped moving end at their deadlines.
	StallsTimeOut = "stalled-calls-time-out"
)

// Backups.
const (
	// BackupsComplete: a backup holds every write that was committed before it began.
	BackupsComplete = "backups-are-complete"
	// BackupsConsistent: a backup equals the state of all partitions at one timestamp.
	BackupsConsistent = "backups-are-consistent"
	// BackupsFinish: a backup survives all faults, and ends once they have healed.
	BackupsFinish = "backups-finish"
	// ArchivesRestore: an archive restores every moment that it lists, as the state of all partitions at that timestamp.
	//
	// An archive restores every moment that it lists, as the state of all partitions at that timestamp, and keeps listing it for
	// as long as it should.
	ArchivesRestore = "archives-restore"
	// ArchivesContinue: continuous archiving survives all faults, and catches up afterwards.
	//
	// Only removed entries leave a gap in it.
	ArchivesContinue = "archives-continue"
	// ArchivesSurviveOutages: while the nodes have disk space, an outage of the process that writes the archive leaves no gap, even if
	// every replica takes several snapshots meanwhile.
	//
	// While the nodes have space, they keep the entries for a known archive whose follower is down.
	ArchivesSurviveOutages = "archives-survive-outages"
)

// Raft membership.
const (
	// ConfigurationsOverlap: the quorums of successive configurations intersect.
	//
	// Every quorum of a committed configuration intersects every quorum of the previous configuration.
	ConfigurationsOverlap = "configurations-overlap"
	// ChangesRest: a membership change starts only after the previous change is committed.
	//
	// A leader begins a membership change only when the previous change and the first entry of its term are on a quorum of
	// disks.
	ChangesRest = "changes-rest-on-decisions"
	// ChangesNeedLiving: a new configuration does not depend on nodes that are down.
	//
	// No leader begins a configuration whose quorum needs members that have been down for two election timeouts.
	ChangesNeedLiving = "changes-need-the-living"
	// JoinersKeepUp: a new member becomes a voter only after catching up.
	//
	// A replica that is promoted to voter holds every entry that its leader has had for longer than two catch-up rounds.
	JoinersKeepUp = "joiners-keep-up"
	// WishesAnswered: every request to change members or transfer leadership gets a reply.
	//
	// A replica eventually answers every request for a membership change or a leadership transfer.
	WishesAnswered = "wishes-are-answered"
	// DamagedAbstains: a replica that lost data does not vote until it is repaired.
	//
	// A replica whose disk records a loss of data does not vote. It considers itself repaired only after all other members have
	// sent it their terms, or have committed a new entry without it. A replica whose disk was wiped sends nothing. A replica
	// that was removed and added again does not vote until its log is as long as it was at the removal.
	DamagedAbstains = "damaged-replicas-abstain"
	// RemovalProven: a replica leaves its group only after its removal is committed.
	//
	// A replica writes its tombstone, and so leaves its group, only if the committed configuration excludes it.
	RemovalProven = "only-the-removed-leave"
	// LeaversTold: a leader notifies the replicas that it removes.
	//
	// A leader that stays in office sends a message to each replica that it has removed.
	LeaversTold = "the-removed-are-told"
	// NothingLeft: a removed replica's log and snapshots are deleted.
	//
	// In a healed cluster no node holds a log or a snapshot of a group of which it is no member.
	NothingLeft = "the-removed-leave-nothing"
)

// Cluster management.
const (
	// OneMap: each version number (epoch) belongs to exactly one cluster map.
	//
	// From the second epoch on, every map that a node uses is the map that the directory group committed for that epoch. Each
	// change of the map increments the epoch.
	OneMap = "one-map-per-epoch"
	// EpochsAscend: a node never returns to an older cluster map.
	//
	// A process never adopts a map older than its current map, and never starts with a map older than the last one that its node
	// made durable.
	EpochsAscend = "epochs-never-go-back"
	// IDsOnce: node IDs are never reused.
	//
	// No server gets an ID that another server has or had.
	IDsOnce = "ids-are-given-once"
	// FoundersStay: the list of initial members never changes.
	//
	// All maps list the same initial members. A replica whose log has no configuration yet uses either these members as the
	// voters, or no voters.
	FoundersStay = "founders-never-change"
	// HoldersKnown: the cluster map lists every member of each group.
	//
	// The newest map lists every member of a group as an owner or in a move, and a move ends only when its configuration is
	// committed. So no group depends on a node that has left the map, or that an operator sees as empty.
	HoldersKnown = "maps-name-all-holders"
	// CopiesKept: a move never drops a replica that is still needed.
	//
	// A move never reduces a group's owners that are not dead, or its owners that are not down, below the replication factor. No
	// healthy replica is dropped while an unhealthy replica stays.
	CopiesKept = "copies-are-kept"
	// MovesOrderly: moves change one replica at a time, and overload no node.
	//
	// A move adds at most one node, which is active and up, and drops at most one node that is not dead. A node receives at most
	// four replicas at a time. A node that keeps failing holds up no move. A new member becomes active only when it is serving.
	MovesOrderly = "moves-are-orderly"
	// MovesFit: no move takes a node to its memory limit.
	//
	// The controller reports the moves that are waiting for memory.
	MovesFit = "moves-fit-in-memory"
	// MovesLeaveRoom: automatic moves leave free memory and disk space for writes on their destination.
	//
	// A move that nobody has requested fills at most 90% of its destination's memory limit and disk space, and healing at most 85%.
	// It may go further if it relieves a node that lacks room, or if its partition has no room for writes anyway.
	MovesLeaveRoom = "moves-leave-room"
	// BalanceSafe: balancing never reduces the number of failures that the cluster tolerates.
	//
	// Exceptions to the ring keep the number of replicas and their spread over the zones, also while replicas move.
	BalanceSafe = "balance-is-safe"
	// BalanceRests: balancing moves no replica or leader without need.
	//
	// Even, light and shifting loads and caches move nothing, a steady load settles, and an operator's choices stay in force.
	BalanceRests = "balance-rests"
	// BalanceRelieves: balancing moves replicas away from nodes that are filling up, and leaders away from busy nodes.
	//
	// In a healed cluster, no single move of a replica or a leader remains that would clearly help the fullest or busiest node.
	BalanceRelieves = "balance-relieves"
	// WitnessesNeeded: a serving node that most nodes can reach is not marked down.
	//
	// The controller does not mark a node down if the node has been serving continuously and most other nodes hear its
	// heartbeats.
	WitnessesNeeded = "one-witness-is-not-enough"
	// AbsenceNoticed: an unreachable node is marked down.
	//
	// The controller soon marks a node down if the node reports that it is not serving, or if it does not answer and is cut off,
	// in either direction, from all nodes that do. The controller then records the downtime in the map.
	AbsenceNoticed = "the-absent-are-called-down"
	// GraceKept: a node is replaced only after the grace period.
	//
	// A member is marked down only after it was absent for two status rounds. Its recorded downtime changes no faster than time
	// passes, and does not decrease while its process is down. Until it is declared dead, it keeps every replica that the ring
	// assigns to it.
	GraceKept = "grace-is-respected"
	// LeadersFit: leadership moves only to healthy nodes that have caught up.
	//
	// The controller transfers a partition's leadership only to a node that has been serving for a while, has caught up, can
	// reach the healthy replicas, and has not just failed to take over.
	LeadersFit = "only-fit-nodes-lead"
	// ReadyMeansSafe: when all nodes are ready, any one node can stop safely.
	//
	// When a node first becomes ready, it has everything that its groups had committed when it started. When every member is
	// ready, or is replaced by a ready node, each group that has or had three voters keeps a healthy majority after the loss of
	// any one node, unless the operator has asked for fewer replicas.
	ReadyMeansSafe = "ready-means-one-may-stop"
	// JoinsSucceed: a node with an empty disk can join.
	//
	// A server with an empty disk is admitted, even if its flags name a member that it replaced earlier.
	JoinsSucceed = "joins-succeed"
	// UsersCurrent: a node that starts serves only with the current users, and every node receives each change.
	//
	// A node starts serving only when it has the users that were committed before it started, unless it has never seen a user
	// and its request for them went unanswered. It never reverts to older users, and in a healed cluster it has the newest
	// users.
	UsersCurrent = "users-are-current"
	// UsersPrivate: the cluster map that clients receive never includes the users, whose records contain password hashes.
	//
	// The users are included only in the maps that are sent to the root actors of nodes.
	UsersPrivate = "users-stay-private"
	// UsersConfined: Go clients stay within their permissions.
	//
	// A user reads, changes or receives only what some version of its rules allowed during the call.
	UsersConfined = "users-are-confined"
	// UsersServed: permitted calls are never denied.
	//
	// That also holds beside a denied call in the same batch. In a healed cluster, each user can write to every partition, whatever
	// the clocks have shown.
	UsersServed = "users-are-served"
	// ForgeriesFail: a user cannot read or change anything with requests that the Go client would never send.
	//
	// A user changes and learns nothing by sending fields, operations or messages that the Go client never sends.
	ForgeriesFail = "forgeries-fail"
	// ReturnedStay: a member that returns with its data is not removed.
	//
	// A member whose replacement was only inferred from its address is not removed once it is up again.
	ReturnedStay = "returned-members-stay"
	// OutdatedSilent: a node on an old copy of its disk stops serving once another node contacts it.
	//
	// A server that is a majority by itself on an old copy of its disk answers nothing once a node that knew its newer state has
	// contacted it, and nothing after a restart either.
	OutdatedSilent = "old-copies-fall-silent"
	// LevelsAgreed: the feature level rises only when all members support it.
	//
	// The map's feature level rises only when all members run a release that supports the new level, and it never falls. A
	// partition's level rises only when all members have stored a map with that level. Initial members that have never started
	// do not count. While a member holds the level, only the operator raises it.
	LevelsAgreed = "levels-wait-for-all"
	// LevelsKept: no command above the feature level is sent or logged.
	//
	// No client sends a request above the feature level of the newest map, no log holds a command above its own level, and a
	// store has the level of its log.
	LevelsKept = "levels-are-kept"
	// FirstLevelReached: an undisturbed new cluster reaches the newest feature level within seconds, even if an initial member
	// has never started.
	FirstLevelReached = "new-clusters-offer-everything"
)

// Availability.
const (
	// Availability: while a minority has lasting faults, every client is served again within 10 seconds, and then keeps being
	// served.
	//
	// While a minority of the servers has lasting faults, every client is served again within 10 s, in each partition and for
	// each feature of the workload. After that, no call fails or waits as long as an election takes. If the plan makes calls
	// slow, the limit for a wait remains 10 s.
	Availability = "availability"
	// MinorityContained: after 30 seconds, a minority of nodes with faulty disks or links blocks no more writes than if those nodes
	// were down.
	//
	// Once the disks or links of some servers have been faulty for 30 s, every kind of write succeeds in each partition whose
	// other replicas are a majority and have capacity. A replica that was at its memory limit within the last 5 s has none.
	MinorityContained = "minority-contained"
)

// After healing.
const (
	// Progress: every partition accepts writes, even while a minority of the nodes has lasting faults.
	//
	// Operations end by their deadlines, and a healed cluster accepts writes in every partition. This also holds while a
	// minority of the servers is absent, or while the directory group has no majority. A quarter of the elastic runs test
	// the latter, with a write to a partition that keeps its majority.
	Progress = "progress"
	// Convergence: every replica applies all committed entries.
	//
	// In a healed cluster every member applies everything that is committed, unless its disk was wiped.
	Convergence = "convergence"
	// TermsAtRest: no more elections take place.
	//
	// Soon after a cluster has converged, 3 s pass without a new term.
	TermsAtRest = "terms-at-rest"
	// GroupsRest: idle groups send and write nothing.
	//
	// An idle cluster eventually has a whole second in which replicas exchange no messages and no server writes to its journal.
	// This also holds while some servers are absent, provided that they are simply down.
	GroupsRest = "groups-rest"
	// NothingPilesUp: queues drain, and no obsolete files remain.
	//
	// In an idle cluster, every mailbox drains, no disk operation is pending, and no file remains half written. No node keeps
	// more than two journal generations, or more than two snapshots of a group.
	NothingPilesUp = "nothing-piles-up"
	// ClientsRest: in a healed cluster, no client retains state for finished calls.
	//
	// A client that an overloaded leader has throttled widens its window again with every reply.
	ClientsRest = "clients-rest-too"
	// LogsCompacted: an idle replica keeps at most sizes.trailing bytes of the log entries that its snapshot covers.
	//
	// The log after the snapshot is shorter than the threshold for the next snapshot.
	LogsCompacted = "logs-are-compacted"
	// JournalsCompacted: an idle node's journal has grown by less than the threshold for its next compaction.
	//
	// The entries that no snapshot covers fill at most a few generations.
	JournalsCompacted = "journals-are-compacted"
	// StatusTrue: each node's status matches what the simulator observed.
	//
	// An idle replica reports the term, log, log size, commit index and snapshot that the harness has observed. A node answers
	// every status request, lists all its replicas, and reports no problem with itself. It reports exactly those nodes as silent
	// that are down. Its map has the correct members and leaders for the partitions that it replicates. No message contains data
	// that no node can have sent. The summary names a partition that has left clients unanswered for ten seconds, and does not call
	// a partition unavailable that has promptly answered deletions for that long.
	StatusTrue = "status-is-true"
	// ReadyAtLast: in a healed cluster every node becomes ready.
	ReadyAtLast = "nodes-become-ready"
	// DeadReplaced: the replicas of lost nodes are rebuilt elsewhere.
	//
	// A lost node is declared dead and its replicas are moved away. No operator is needed if enough other nodes remain.
	DeadReplaced = "the-dead-are-replaced"
	// MovesEnd: all joins, removals and moves finish.
	//
	// Within a minute plus the grace period after healing, no member is joining or being removed, no running member is marked
	// down, and no move remains. The voters of each group are the owners that the ring assigns. All partitions have the newest
	// feature level, unless a dead member blocks it.
	MovesEnd = "moves-end"
	// PlacedWell: each partition has enough replicas, spread evenly across the nodes.
	//
	// When all moves are done, each partition has as many living owners as the replication factor, the directory group follows
	// its placement setting, and no node holds much more than its fair share.
	PlacedWell = "replicas-are-spread"
	// LeadersSpread: in a cluster with several partitions, each partition is led by its preferred node.
	//
	// Within the time of [MovesEnd], each of several partitions is led by the first of its owners that is not avoided.
	LeadersSpread = "leaders-spread"
	// LeadersPlaced: in a cluster with one partition, the Sentinel master leads that partition.
	//
	// Avoided nodes and nodes with a slow disk hand over both roles if another node can take them, and no role moves without
	// such a reason.
	LeadersPlaced = "leaders-placed"
	// ControllerRests: the cluster map stops changing.
	//
	// Once all moves are done, the map stops changing and the controller rarely requests a status.
	ControllerRests = "controller-rests"
)
