package exempt

// Timing of the protocol.
var (
	SlowNode = simulator(Row{
		Name: "slow-node",
		Checks: "followers-are-loyal voters-wait refusals-have-reasons who-hears-nothing-stands old-terms-are-told " +
			"lonely-leaders-give-up new-leaders-commit joiners-keep-up changes-need-the-living the-removed-are-told " +
			"leavers-hand-over stuck-leaders-yield leaders-take-work silent-senders-are-given-up snapshots-are-paced " +
			"one-witness-is-not-enough grace-is-respected",
		Reason: "A node with a slow CPU, a slow or stuck disk, or a clock that drifts by more than 4% may miss a time limit. Each limit " +
			"starts again 0.4 s after the cause ends. The node must still not vote before its lease has ended on its own clock. A " +
			"slow follower excuses a leader only if the leader has no quorum without it.",
		Manual: "leaders.md#slow-disks",
	})
	SlowController = simulator(Row{
		Name: "slow-controller", Checks: "the-absent-are-called-down moves-are-orderly",
		Reason: "A controller on a slow node need not act in time, until 4 s after the cause ends.",
	})
	HandoverUnderFault = simulator(Row{
		Name: "handover-under-fault", Checks: "leavers-hand-over",
		Reason: "A stopping node may find no successor during a fault other than a crash. The exemption ends 5 s after a cut, a clog, a " +
			"pause or a slow disk. After other faults, which may leave damage or change the members, it lasts for the run.",
		Manual: "operations.md#stop-and-restart",
	})
	InterruptedHandover = simulator(Row{
		Name: "interrupted-handover", Checks: "leavers-hand-over",
		Reason: "A stopping node may keep a group if it was elected in the last 0.4 s, or if its successor went down during the " +
			"handover.",
		Manual: "operations.md#stop-and-restart",
	})
	IgnoredWakeUp = simulator(Row{
		Name: "ignored-wake-up", Checks: "who-hears-nothing-stands",
		Reason: "A quiesced follower may drop committed state from a removed or unmet node, and stay quiesced. The exemption ends when " +
			"the follower answers a new heartbeat.",
	})
	UnmetVoters = simulator(Row{
		Name: "unmet-voters", Checks: "who-hears-nothing-stands",
		Reason: "A restarted replica cannot campaign until another voter has recorded its start.",
	})
	SnapshotFreesSpace = simulator(Row{
		Name: "snapshot-frees-space", Checks: "leaders-take-work",
		Reason: "While a replica that the leader needs waits for disk space, the pieces of one snapshot of each group on its node count " +
			"as progress.",
		Manual: "limits.md#disk-space",
	})
	ExplainedRefusal = simulator(Row{
		Name: "explained-refusal", Checks: "leaders-take-work",
		Reason: "A refusal for a full disk or a locked key does not count, because the checks of disk space and locks bound it.",
		Manual: "guarantees.md#what-errors-mean",
	})
	ElectedDuringRead = simulator(Row{
		Name: "elected-during-read", Checks: "leases-rest-on-loyalty",
		Reason: "A follower that is elected after its leader has confirmed a read needs no lease to answer it. The answer must still be " +
			"fresh.",
	})
)

// Calls and their results.
var (
	IdenticalCalls = simulator(Row{
		Name:   "identical-calls",
		Checks: "acknowledged-is-decided definite-failure-stays-invisible session-order sequential-consistency",
		Reason: "While a client has identical calls open, their commands cannot be told apart. One of those commands must have run for " +
			"an acknowledged write, and linearizability checks the results.",
	})
	ForgottenSession = simulator(Row{
		Name: "forgotten-session", Checks: "calls-are-tried-to-the-end waiters-keep-order eviction-makes-room",
		Reason: "A call whose session or reply a store has forgotten may end early with an unknown outcome. A drill then repeats the " +
			"write once, or ends.",
		Manual: "guarantees.md#what-errors-mean",
	})
	AbandonedReply = simulator(Row{
		Name: "abandoned-reply", Checks: "exactly-once",
		Reason: "A store may discard the reply to a pop once its session has been idle for 30 s. The pop must still not run again.",
		Manual: "guarantees.md#popped-jobs",
	})
	FinalRefusal = simulator(Row{
		Name: "final-refusal", Checks: "calls-are-tried-to-the-end",
		Reason: "A call may end before its deadline if a disk is full, if its client is at its load limit, or if the cluster cannot run " +
			"it yet. It must have no effect.",
		Manual: "guarantees.md#what-errors-mean",
	})
	ReadWithDeniedWrite = simulator(Row{
		Name: "read-with-denied-write", Checks: "calls-are-tried-to-the-end availability",
		Reason: "A pipelined read may fail early if it shares a request with a write that its user may no longer make.",
	})
	RefusedUpload = simulator(Row{
		Name: "refused-upload", Checks: "memory-is-limited users-are-confined",
		Reason: "A full node may refuse an upload or a script before it has checked the command, even if the command would have been " +
			"permitted or denied.",
		Manual: "operations.md#memory-limit",
	})
	ClientAtLimit = simulator(Row{
		Name: "client-at-limit", Checks: "overload-is-real minority-contained",
		Reason: "A client with a scaled or lowered load limit may report an overload by itself.",
		Manual: "limits.md#backpressure",
	})
	MovingKeys = simulator(Row{
		Name:   "moving-keys",
		Checks: "linearizability sync-catches-up pools-read-their-writes streams-keep-order clients-rest-too",
		Reason: "In a plan in which keys can move, scans, freshness and the order of pipelines are checked for each key instead of each " +
			"partition. A client cannot know which keys share a partition.",
		Manual: "limits.md#changes-of-the-partition-count",
	})
	RefusedWrite = simulator(Row{
		Name: "refused-write", Checks: "linearizability",
		Reason: "In a plan with limited memory or volumes, any write may be refused for lack of them. It must then have no effect.",
		Manual: "operations.md#memory-limit",
	})
	UnsureWatch = simulator(Row{
		Name: "unsure-watch", Checks: "linearizability",
		Reason: "A watch of an absent key may fail without a write if a store may have forgotten its removals. That holds with small " +
			"limits, an older release or a drill, and outside database 0.",
		Manual: "redis.md#transactions",
	})
	VersionAfterMove = simulator(Row{
		Name: "version-after-move", Checks: "linearizability sequential-consistency",
		Reason: "After a SWAPDB of its database, a move may raise the version of a key. For linearizability, the exemption ends when a " +
			"read has seen the new version.",
		Manual: "limits.md#changes-of-the-partition-count",
	})
	ClockErrors = simulator(Row{
		Name: "clock-errors", Checks: "keys-expire-on-time expired-keys-are-removed eviction-makes-room",
		Reason: "If the errors of the wall clocks add up to 20 s, a key with a TTL may expire at any time. From 5 s, the ages of keys " +
			"are not checked. Deadlines outlive the error that set them, so this lasts for the run.",
		Manual: "guarantees.md#expiry",
	})
	TrustedWrongClocks = simulator(Row{
		Name: "trusted-wrong-clocks", Checks: "stamps-keep-time",
		Reason: "Timestamps may follow wrong clocks after the first minute, or if most clocks are wrong before the first entry.",
		Manual: "guarantees.md#expiry",
	})
	LateConfirmation = simulator(Row{
		Name: "late-confirmation", Checks: "jobs-repeat-only-near-faults",
		Reason: "A job may return to its queue if its confirmation took more than half of the time for which the store waits.",
		Manual: "queues.md#while-an-element-is-unconfirmed",
	})
	LatePop = simulator(Row{
		Name: "late-pop", Checks: "jobs-are-kept",
		Reason: "If a pop runs after healing, the 15 s in which its job must return start then.",
	})
	LateBackup = simulator(Row{
		Name: "late-backup", Checks: "backups-are-complete backups-are-consistent",
		Reason: "A backup that ends more than 20 s after healing is read, but not compared with the model, which has stopped following " +
			"the logs.",
	})
	FlushedCounter = simulator(Row{
		Name: "flushed-counter", Checks: "announced-writes-are-visible",
		Reason: "A counter may be lower than its message announced if a flush has run since.",
	})
	SubscriberAfterFault = simulator(Row{
		Name: "subscriber-after-fault", Checks: "subscribers-stay",
		Reason: "A subscriber may be disconnected until 20 s after a fault. After a change of the cluster, or with small limits, moves " +
			"and catch-ups may come at any later time.",
		Manual: "pubsub.md#when-subscribers-are-disconnected",
	})
	LaggingSubscriber = simulator(Row{
		Name: "lagging-subscriber", Checks: "subscribers-stay",
		Reason: "A subscriber may fall behind and be disconnected in a plan with slow CPUs, lost packets, or small feeds, mailboxes or " +
			"bandwidth.",
		Manual: "pubsub.md#when-subscribers-are-disconnected",
	})
	AutomaticGrowth = simulator(Row{
		Name: "automatic-growth", Checks: "subscribers-stay leaders-stay",
		Reason: "Leaders and shard channels may move without a fault, if nodes join a new cluster or an automatic partition count " +
			"changes.",
		Manual: "partitions.md#change-the-count",
	})
)

// Availability.
var (
	PoorLinks = simulator(Row{
		Name: "poor-links", Checks: "availability",
		Reason: "Nodes get 30 s instead of 10 s to measure lossy or congested links.",
		Manual: "guarantees.md#availability",
	})
	LatePackets = simulator(Row{
		Name: "late-packets", Checks: "availability",
		Reason: "While packets are lost or very late, each pause may last 10 s, and calls may time out. Links that flap with cuts below " +
			"a second count as losing packets.",
		Manual: "guarantees.md#availability",
	})
	SlowLeader = simulator(Row{
		Name: "slow-leader", Checks: "availability",
		Reason: "While a node is distant or congested, or has a slow CPU or a slow or failing disk, it may lead. Each pause may then " +
			"last 10 s, and calls may time out.",
		Manual: "guarantees.md#availability",
	})
	SmallLimits = simulator(Row{
		Name: "small-limits", Checks: "availability",
		Reason: "With limits below those of production, each pause may last 10 s, and calls may time out.",
	})
	ThrottledCatchUp = simulator(Row{
		Name: "throttled-catch-up", Checks: "availability",
		Reason: "With small limits, a replica may catch up for minutes. If a lasting fault begins at healing, its 10 s start when every " +
			"partition has accepted a write.",
	})
	StallingLinks = simulator(Row{
		Name: "stalling-links", Checks: "availability status-is-true",
		Reason: "On an ordered link, a very late packet holds up all heartbeats, so no majority is healthy. Such delays end before the " +
			"status is checked. They end before the last check of availability if they average a second.",
	})
	NewCluster = simulator(Row{
		Name: "new-cluster", Checks: "availability",
		Reason: "If a lasting fault begins before a new cluster has reached its feature level, only reads and writes of strings are " +
			"checked.",
		Manual: "cluster.md#readiness",
	})
	AbsenceNeedsMajority = simulator(Row{
		Name: "absence-needs-majority", Checks: "availability minority-contained",
		Reason: "A lasting fault is skipped if some group would have no healthy majority, or if a change of members may need every " +
			"node.",
		Manual: "guarantees.md#tolerated-failures",
	})
	FlappingSubscriber = simulator(Row{
		Name: "flapping-subscriber", Checks: "availability",
		Reason: "Subscribers avoid a flapping node, because only the Redis front end would send them away.",
	})
	CallersWithoutRoom = simulator(Row{
		Name: "callers-without-room", Checks: "availability",
		Reason: "In a plan with limited memory or volumes, no client waits for jobs or messages, because a full node may refuse them.",
	})
	SlowHealthyNodes = simulator(Row{
		Name: "slow-healthy-nodes", Checks: "minority-contained",
		Reason: "A write may take 15 s instead of 5 s if lost or late packets, slow links or slow CPUs also affect the healthy nodes.",
	})
	RefusalBesideFullDisk = simulator(Row{
		Name: "refusal-beside-full-disk", Checks: "availability",
		Reason: "While another program fills a disk, a refusal for lack of space counts as service. After 30 s, minority-contained " +
			"checks such refusals.",
		Manual: "operations.md#full-disk",
	})
	FullDiskWithoutController = simulator(Row{
		Name: "full-disk-without-controller", Checks: "minority-contained",
		Reason: "In a static cluster, the partitions of a faulty node may refuse data for that node's disk, because only a controller " +
			"leaves a disk behind. No built-in scenario keeps such a disk full for long enough, but a scenario file can.",
	})
	MemoryAtLimit = simulator(Row{
		Name: "memory-at-limit", Checks: "availability minority-contained",
		Reason: "A write may be refused if a node holds 97% of its memory limit. For minority-contained, that must be a healthy " +
			"replica, during the write or in the second before it.",
		Manual: "operations.md#memory-limit",
	})
	FullVolume = simulator(Row{
		Name: "full-volume", Checks: "availability minority-contained progress memory-is-limited",
		Reason: "A write may fail while a node needs more than 75% of its volume for its snapshots. A deletion must then succeed " +
			"instead. The memory drill ends if a limited volume keeps refusing its write.",
		Manual: "operations.md#full-disk",
	})
	LowVolume = simulator(Row{
		Name: "low-volume", Checks: "minority-contained",
		Reason: "A full disk is left behind only if the other replicas have ample space. A write may therefore be refused while a " +
			"healthy replica needs more than 65% of its volume for its snapshots alone.",
		Manual: "operations.md#full-disk",
	})
	InterruptedRound = simulator(Row{
		Name: "interrupted-round", Checks: "progress",
		Reason: "If an outage of the directory group stops partition 0 during a round, another partition may stay locked. The write " +
			"must then succeed in a second outage.",
		Manual: "across-partitions.md#failures",
	})
)

// Damaged disks.
var (
	HaltOnFaultyDisk = simulator(Row{
		Name: "halt-on-faulty-disk", Checks: "recovery",
		Reason: "A node may exit while its writes or syncs fail, or while it runs on an empty disk or an old copy. The exemption ends " +
			"when the disk is repaired.",
		Manual: "guarantees.md#tolerated-failures",
	})
	DamagedFile = simulator(Row{
		Name: "damaged-file", Checks: "recovery what-is-sent-is-kept status-is-true logs-are-compacted",
		Reason: "On a disk that the harness has damaged, a snapshot may be corrupt, or be deleted during a transfer. Until its replica " +
			"is repaired, the snapshot may also be missing, and the replica's status is not compared.",
		Manual: "troubleshooting.md#damage",
	})
	WipedMember = simulator(Row{
		Name: "wiped-member", Checks: "convergence",
		Reason: "A member whose disk was wiped must never take part again, so it need not catch up.",
		Manual: "troubleshooting.md#lost-disk",
	})
	ShieldedNode = simulator(Row{
		Name: "shielded-node", Checks: "old-copies-fall-silent",
		Reason: "A node that cannot know of another node's later runs is cut off from that node's old copy, which it would mistake for " +
			"the original.",
		Manual: "guarantees.md#failures-that-are-not-tolerated",
	})
	ReadAtOldCopy = simulator(Row{
		Name: "read-at-old-copy", Checks: "old-copies-fall-silent",
		Reason: "A node on an old copy of its disk may answer one more round of reads after another node has contacted it.",
		Manual: "guarantees.md#failures-that-are-not-tolerated",
	})
	RealFiles = simulator(Row{
		Name: "real-files", Checks: "recovery",
		Reason: "The offline read before each start is skipped on real files.",
	})
	LastCopy = simulator(Row{
		Name: "last-copy", Checks: "recovery",
		Reason: "A disk is neither damaged nor lost if a group could lose its last intact copy or its majority. Plans with a fixed map " +
			"and changes of members omit all damage.",
		Manual: "guarantees.md#failures-that-are-not-tolerated",
	})
)

// After healing.
var (
	SlowCopy = simulator(Row{
		Name: "slow-copy",
		Checks: "progress convergence groups-rest nothing-piles-up moves-end nodes-become-ready the-removed-leave-nothing " +
			"locks-are-released backups-finish archives-continue disk-is-limited space-is-reclaimed",
		Reason: "A time limit is renewed while data is being copied, up to the time that the size of the data explains.",
		Manual: "cluster.md#catch-up",
	})
	SmallWindow = simulator(Row{
		Name:   "small-window",
		Checks: "progress convergence groups-rest moves-end backups-finish archives-continue space-is-reclaimed subscribers-catch-up",
		Reason: "If a plan limits the messages in flight, a time limit grows by one round trip for each window that a replica lacks.",
	})
	FreeSlices = simulator(Row{
		Name: "free-slices", Checks: "progress",
		Reason: "In a healed cluster, only the first eight slices of a long command take simulated time, because the checks expect " +
			"prompt answers.",
	})
	RunningAbsentee = simulator(Row{
		Name: "running-absentee", Checks: "groups-rest",
		Reason: "Groups need not rest while an absent node is running, because it keeps asking for votes.",
	})
	DeadMemberHoldsLevel = simulator(Row{
		Name: "dead-member-holds-level", Checks: "moves-end users-are-served",
		Reason: "A dead member may keep the feature level low. If the plan needs the level, the simulated operator removes that member.",
		Manual: "upgrading.md#upgrade-a-cluster",
	})
	SuspectAfterHealing = simulator(Row{
		Name: "suspect-after-healing", Checks: "controller-rests",
		Reason: "A sync of 25 ms or a very late packet makes an idle controller measure again. It must be idle in a second measurement.",
		Manual: "leaders.md#slow-disks",
	})
	BackgroundEntries = simulator(Row{
		Name: "background-entries", Checks: "waiting-is-free",
		Reason: "The controller's disk probes and one entry that begins a comparison do not count as work of blocked clients.",
	})
	PostponedCompaction = simulator(Row{
		Name: "postponed-compaction", Checks: "journals-are-compacted",
		Reason: "A journal gets 6 s to be compacted, because it keeps entries for 5 s after a backup's last read.",
	})
	ArchiveBehind = simulator(Row{
		Name: "archive-behind", Checks: "journals-are-compacted",
		Reason: "A journal may grow twice as much while it keeps entries that the archive lacks.",
		Manual: "archive.md#outages-and-gaps",
	})
	FailedSnapshot = simulator(Row{
		Name: "failed-snapshot", Checks: "logs-are-compacted",
		Reason: "A failed snapshot is repeated only when the log has grown again. On a disk whose file operations have failed, the log " +
			"may therefore be longer by one threshold for each failure, and by one more for the entries that crossed them.",
	})
	UnrecordedSnapshot = simulator(Row{
		Name: "unrecorded-snapshot", Checks: "status-is-true logs-are-compacted",
		Reason: "The status of a replica is not compared while its journal is recording a new snapshot.",
	})
	LargeStores = simulator(Row{
		Name: "large-stores", Checks: "logs-within-share",
		Reason: "Logs may hold a tenth of the size of their stores, if that exceeds their share.",
	})
	UnsyncedEntries = simulator(Row{
		Name: "unsynced-entries", Checks: "logs-within-share",
		Reason: "Entries that are not durable yet do not count, because one command of a plan may exceed the whole share.",
	})
	OldRepair = simulator(Row{
		Name: "old-repair", Checks: "ready-means-one-may-stop",
		Reason: "Below feature level 4, a group need not tolerate a failure during its repair, because those releases drop the dead " +
			"owner first.",
	})
	DeposedLeader = simulator(Row{
		Name: "deposed-leader", Checks: "ready-means-one-may-stop",
		Reason: "A replica may become ready although it is behind, if it has caught up with a leader that does not know that it was " +
			"deposed.",
		Manual: "cluster.md#readiness",
	})
)

// Drills.
var (
	ElectionInDrill = simulator(Row{
		Name: "election-in-drill", Checks: Drills,
		Reason: "An election that the drill did not cause voids its expectations about time and order, but not those about the results " +
			"of commands.",
		Manual: "guarantees.md#failover",
	})
	SlowSyncInDrill = simulator(Row{
		Name: "slow-sync-in-drill", Checks: Drills,
		Reason: "A sync of more than 50 ms voids the drill's expectations about time and order, but not those about the results of " +
			"commands.",
	})
	SessionAtClockJump = simulator(Row{
		Name: "session-at-clock-jump", Checks: "progress",
		Reason: "While a partition has no majority with the right time, its timestamps may jump and end a session. A write with an " +
			"unknown outcome then ends the drill.",
		Manual: "guarantees.md#tolerated-failures",
	})
	DrillNeedsFixedMap = simulator(Row{
		Name: "drill-needs-fixed-map", Checks: Drills,
		Reason: "The drills of expiry, blocking commands, sessions, subscribers and rounds are skipped in an elastic cluster, whose " +
			"controller may move their partition.",
	})
	DrillNeedsExactTimes = simulator(Row{
		Name: "drill-needs-exact-times", Checks: Drills,
		Reason: "Those drills are also skipped without two clients, or with slow nodes or links, small limits or a wiped disk. The " +
			"drills of expiry also need exact clocks.",
	})
	SteadyDrill = simulator(Row{
		Name: "steady-drill", Checks: Drills,
		Reason: "Drills run without very late packets. The drill of a slow master also removes the rare long syncs, which would be real " +
			"stalls on a slow disk.",
	})
	DrillLacksPrecondition = simulator(Row{
		Name: "drill-lacks-precondition", Checks: Drills,
		Reason: "A drill is skipped if the cluster lacks the replicas, partitions, feature level or settings that it needs. A test " +
			"requires that each drill which a scenario names runs.",
	})
	DrillExceedsLimits = simulator(Row{
		Name: "drill-exceeds-limits", Checks: Drills,
		Reason: "A drill is skipped or shortened if its data would exceed the plan's volumes, feeds, journals, memory budget or message " +
			"size.",
	})
	FailedPreparation = simulator(Row{
		Name: "failed-preparation", Checks: "waiters-are-served waiters-keep-order memory-is-limited",
		Reason: "The rest of a drill is skipped if one of its writes fails, as small sessions, memory or volumes can cause.",
	})
	TwoLimits = simulator(Row{
		Name: "two-limits", Checks: "disk-is-limited space-is-reclaimed eviction-makes-room",
		Reason: "The drills of full disks and of eviction are skipped if the other limit would refuse their writes first. The drill of " +
			"full disks is also skipped if a later drill fills the cluster.",
	})
	EnlargedVolume = simulator(Row{
		Name: "enlarged-volume", Checks: "memory-is-limited expired-keys-are-removed expired-keys-stay-absent",
		Reason: "The drills of memory and expiry enlarge a volume that cannot hold their data.",
	})
	DuplicatedRefusal = simulator(Row{
		Name: "duplicated-refusal", Checks: "disk-is-limited",
		Reason: "On a network that duplicates packets, an unknown outcome counts as a refusal for a full disk, because another copy of " +
			"the request may have been accepted.",
	})
	StarvedReplica = simulator(Row{
		Name: "starved-replica", Checks: "disk-is-limited",
		Reason: "The space that nodes keep free is not checked while a replica lags behind the data that fills its volume, or on a node " +
			"that was left behind.",
		Manual: "operations.md#full-disk",
	})
	UnevictableData = simulator(Row{
		Name: "unevictable-data", Checks: "eviction-makes-room",
		Reason: "If data that cannot be evicted fills 80% of the memory limit, the drill deletes it or skips a step.",
		Manual: "eviction.md#guarantees",
	})
	EvictionAfterMove = simulator(Row{
		Name: "eviction-after-move", Checks: "memory-is-limited",
		Reason: "A refused write is repeated if keys were evicted while the layout changed, because moved keys can take a partition " +
			"above its quota.",
		Manual: "eviction.md#when-keys-are-evicted",
	})
	LiftedMemoryLimit = simulator(Row{
		Name: "lifted-memory-limit", Checks: "moves-end partition-changes-end eviction-makes-room memory-is-limited",
		Reason: "The simulated operator lifts the memory limit if the cluster asks for memory and the data cannot fit. The eviction " +
			"drill then skips the steps that need a limit.",
		Manual: "partitions.md#a-full-cluster",
	})
)

// Plans.
var (
	FaultWithoutTarget = simulator(Row{
		Name: "fault-without-target", Checks: Vacuous,
		Reason: "A fault may have no effect if it is scheduled fewer than eight times, or if it needs a leader, a spare node, a second " +
			"node or data on a disk.",
	})
	StackedSlowdown = simulator(Row{
		Name: "stacked-slowdown", Checks: Vacuous,
		Reason: "A slow disk is not slowed down again, because two slowdowns would exceed every timeout.",
	})
	NoFlushes = simulator(Row{
		Name: "no-flushes", Checks: "linearizability",
		Reason: "A plan with streams or jobs has no FLUSHALL, because the checks of those workloads need their data to stay.",
	})
	NoWatchedExpiry = simulator(Row{
		Name: "no-watched-expiry", Checks: "expiry-is-announced",
		Reason: "A plan with clock jumps gives no TTL to the keys of keyspace notifications, because a jump may move the deadline " +
			"beyond the run.",
	})
	WindowForDistance = simulator(Row{
		Name: "window-for-distance", Checks: "availability progress convergence",
		Reason: "A plan with a distant node gets at least 1,000 bytes in flight. With a smaller window, a far link has an eighth of its " +
			"delay.",
	})
	TwoServers = simulator(Row{
		Name: "two-servers", Checks: Vacuous,
		Reason: "A swarm of two nodes has a third of the faults, because each fault stops both.",
	})
	CombinedScenario = simulator(Row{
		Name: "combined-scenario", Checks: "vacuous linearizability convergence",
		Reason: "A combined scenario has at least three replicas, short pauses and pipelines, and faster snapshots for long values. " +
			"Otherwise its runs would do too little, or take too long to check.",
	})
)

// Placement.
var (
	EstimatedRoom = simulator(Row{
		Name: "estimated-room", Checks: "moves-leave-room moves-fit-in-memory balance-relieves", Placement: true,
		Reason: "A controller may act on any size of the last 5 s, and may consider a disk 15 points fuller than its snapshots make it.",
	})
	RecentUploads = simulator(Row{
		Name: "recent-uploads", Checks: "moves-leave-room", Placement: true,
		Reason: "What sessions have held for less than 5 s does not count toward a partition's size.",
	})
	MovingReplica = simulator(Row{
		Name: "moving-replica", Checks: "ready-means-one-may-stop", Placement: true,
		Reason: "A replica that is being added or removed need not have caught up when its node becomes ready.",
		Manual: "cluster.md#readiness",
	})
	OperatorAddsNode = simulator(Row{
		Name: "operator-adds-node", Checks: "the-dead-are-replaced", Placement: true,
		Reason: "The simulated operator adds a node if too few are left, or if healing would grow their data by more than half.",
		Manual: "cluster.md#heal",
	})
	OperatorDeletesData = simulator(Row{
		Name: "operator-deletes-data", Checks: "moves-end", Placement: true,
		Reason: "The simulated operator deletes data if the controller asks for disk space, and a node's share comes close to its " +
			"volume.",
		Manual: "cluster.md#heal",
	})
	RuleWaitsForRoom = simulator(Row{
		Name: "rule-waits-for-room", Checks: "rules-are-followed", Placement: true,
		Reason: "A prefix rule may wait unless its keys certainly fit. Drills cover rules in full clusters.",
	})
	SmallServerDrill = simulator(Row{
		Name: "small-server-drill", Checks: "moves-fit-in-memory", Placement: true,
		Reason: "The drill with a small node is skipped with tiny limits, with an automatic partition count, and before the drills of " +
			"placement.",
	})
	UnforeseenRoom = simulator(Row{
		Name: "unforeseen-room", Checks: "status-is-true", Placement: true,
		Reason: "Healing may complete although status has predicted no room, if balancing has made several plans. This excuses an " +
			"imprecision of the prediction.",
	})
	RepeatedPrediction = simulator(Row{
		Name: "repeated-prediction", Checks: "status-is-true", Placement: true,
		Reason: "The prediction of healing is repeated if balancing changes the placement during the grace period.",
	})
	UnequalShares = simulator(Row{
		Name: "unequal-shares", Checks: "replicas-are-spread", Placement: true,
		Reason: "Shares are counted without the exceptions of balancing, and within each zone. A node may hold an eighth more than its " +
			"share, plus one replica.",
	})
	RepeatedChoice = simulator(Row{
		Name: "repeated-choice", Checks: "balance-rests", Placement: true,
		Reason: "A new controller may repeat a choice once, and the count starts again when the number of groups changes.",
	})
	UncertainDestinations = simulator(Row{
		Name: "uncertain-destinations", Checks: "moves-leave-room", Placement: true,
		Reason: "The destinations of balancing are not checked in a cluster that evicts keys. Replicas that were already waiting do not " +
			"count, because they may never arrive.",
	})
	LateMemoryReports = simulator(Row{
		Name: "late-memory-reports", Checks: "moves-fit-in-memory", Placement: true,
		Reason: "While keys spread in a full cluster, a node may exceed its allowance by a sixteenth, because the coordinator's reports " +
			"lack the last two rounds.",
	})
)

// Comparisons of replicas.
var CopiedWitness = simulator(Row{
	Name: "copied-witness", Checks: "damage-is-contained", Manual: "comparing.md#if-replicas-differ",
	Reason: "If a replica has fetched a snapshot since all were found equal, damage has to be reported, but need not be quarantined.",
})
