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
			"slow follower excuses a leader only if the leader has no quorum without it. The drill `outage` counts a disk that stays full as slow.",
		Manual: "operate/partitions.md#slow-disks",
	})
	OutdatedAnswer = simulator(Row{
		Name: "outdated-answer", Checks: "one-witness-is-not-enough",
		Reason: "A controller that was paused during its round may keep a node down that was already down, although that node " +
			"answered before the pause.",
	})
	SlowController = simulator(Row{
		Name: "slow-controller", Checks: "the-absent-are-called-down",
		Reason: "A controller on a slow node need not act in time, until 4 s after the cause ends.",
		Manual: "operate/partitions.md#slow-disks",
	})
	HandoverUnderFault = simulator(Row{
		Name: "handover-under-fault", Checks: "leavers-hand-over",
		Reason: "A stopping node may find no successor during a fault of any server's links, disk, CPU or clock rate, or during another " +
			"transfer of leadership. For example, its followers' disks may be stuck. The exemption ends 5 s after the fault.",
		Manual: "operate/running.md#stop-and-restart",
	})
	HandoverDuringChange = simulator(Row{
		Name: "handover-during-change", Checks: "leavers-hand-over",
		Reason: "A stopping node may keep a group that is changing its members, repairing a replica, or catching up after a fault. The " +
			"exemption ends 5 s after the group's running members have caught up.",
		Manual: "operate/running.md#stop-and-restart",
	})
	InterruptedHandover = simulator(Row{
		Name: "interrupted-handover", Checks: "leavers-hand-over",
		Reason: "A stopping node may keep a group if it was elected in the last 0.4 s, or if its successor went down during the " +
			"handover.",
		Manual: "operate/running.md#stop-and-restart",
	})
	IgnoredWakeUp = simulator(Row{
		Name: "ignored-wake-up", Checks: "who-hears-nothing-stands",
		Reason: "A quiesced follower may drop committed state from a removed or unmet node, and stay quiesced. The exemption ends when " +
			"the follower answers a new heartbeat.",
	})
	UnmetVoters = simulator(Row{
		Name: "unmet-voters", Checks: "who-hears-nothing-stands",
		Reason: "A restarted replica cannot campaign until another voter has recorded its start.",
		Manual: "start/guarantees.md#failover",
	})
	SnapshotFreesSpace = simulator(Row{
		Name: "snapshot-frees-space", Checks: "leaders-take-work",
		Reason: "While a replica that the leader needs waits for disk space, the pieces of one snapshot of each group on its node count " +
			"as progress.",
		Manual: "reference/limits.md#disk-space",
	})
	ExplainedRefusal = simulator(Row{
		Name: "explained-refusal", Checks: "leaders-take-work",
		Reason: "A leader may refuse a command for as long as a disk is full, its key is locked, or the partition lacks its feature " +
			"level. The checks of disk space, locks and levels bound those times.",
		Manual: "start/guarantees.md#what-errors-mean",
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
		Name: "forgotten-session", Checks: "calls-are-tried-to-the-end waiters-keep-order",
		Reason: "A call whose session or reply a store has forgotten may end early with an unknown outcome. If that call is a waiter, " +
			"the check of the waiters' order ends.",
		Manual: "start/guarantees.md#what-errors-mean",
	})
	FinalRefusal = simulator(Row{
		Name: "final-refusal", Checks: "calls-are-tried-to-the-end",
		Reason: "A call may end before its deadline while `refused-write` applies to a disk, if its client is at its load limit, or if " +
			"the cluster cannot run it yet. It must have no effect.",
		Manual: "start/guarantees.md#what-errors-mean",
	})
	ReadWithDeniedWrite = simulator(Row{
		Name: "read-with-denied-write", Checks: "calls-are-tried-to-the-end availability",
		Reason: "A pipelined read may fail early if it shares a request with a write that its user may no longer make.",
		Manual: "operate/users.md#when-changes-take-effect",
	})
	DistantMirror = simulator(Row{
		Name: "distant-mirror", Checks: "mirrors-answer",
		Reason: "A mirror of several partitions may leave most reads to the cluster if a leader can need more than 100 ms to answer it.",
		Manual: "use/mirrors.md#reads",
	})
	LostPages = simulator(Row{
		Name: "lost-pages", Checks: "mirrors-answer",
		Reason: "A plan's small mailboxes keep dropping messages after healing. A mirror that loses a page asks again after about a " +
			"second, and meanwhile leaves reads to the cluster. This is excused only if a mailbox overflowed during the counted reads.",
	})
	RefusedUpload = simulator(Row{
		Name: "refused-upload", Checks: "memory-is-limited users-are-confined",
		Reason: "A full node may refuse an upload or a script before it has checked the command, even if the command would have been " +
			"permitted or denied.",
		Manual: "operate/running.md#memory-limit",
	})
	ClientAtLimit = simulator(Row{
		Name: "client-at-limit", Checks: "overload-is-real minority-contained",
		Reason: "A client with a scaled or lowered load limit may report an overload by itself.",
		Manual: "reference/limits.md#backpressure",
	})
	MovingKeys = simulator(Row{
		Name: "moving-keys", Checks: "linearizability sync-catches-up pools-read-their-writes",
		Reason: "A scan may read each key at a different moment if its keys move meanwhile, or lie in two partitions. A session that " +
			"has not yet seen the move of a key may read it in its former partition. That read must still follow every Sync and pooled " +
			"write of that key, but not those of other keys.",
		Manual: "start/guarantees.md#consistency",
	})
	RefusedWrite = simulator(Row{
		Name: "refused-write", Checks: "linearizability",
		Reason: "A write may be refused while a node of its partition holds 97% of its memory limit, or has less than a quarter of its " +
			"volume free beside the space for its next snapshots. The exemption ends 2 s later. If the plan moves keys, the nodes of all " +
			"partitions count. A write that needs half of the memory limit or a 24th of a volume may always be refused. A refused write " +
			"must have no effect.",
		Manual: "operate/running.md#memory-limit",
	})
	UnsureWatch = simulator(Row{
		Name: "unsure-watch", Checks: "linearizability",
		Reason: "A watch of an absent key may fail without a write, because a store may not know that the key has stayed absent. That " +
			"holds for a watch that began below feature level 18, and with scaled thresholds, which let a partition remember only a few " +
			"removals. Outside database 0, it also holds if a SWAPDB has run since the watch began, or at any time in a plan that moves " +
			"keys.",
		Manual: "use/redis.md#transactions",
	})
	VersionAfterMove = simulator(Row{
		Name: "version-after-move", Checks: "linearizability sequential-consistency moved-keys-are-intact",
		Reason: "After a SWAPDB of its database, a move may raise the version of a key. For linearizability, the exemption ends when a " +
			"read has seen the new version. The check of sessions leaves these versions to that check.",
		Manual: "reference/limits.md#changes-of-the-partition-count",
	})
	ClockErrors = simulator(Row{
		Name: "clock-errors", Checks: "keys-expire-on-time expired-keys-are-removed subscribers-catch-up",
		Reason: "While a wall clock is wrong by 30 s or more, and for a minute afterwards, a key with a TTL may expire at any time. A " +
			"deadline from that time may lie beyond the run, so the remaining keys are flushed. A smaller error shifts expiry by no " +
			"more than that error.",
		Manual: "start/guarantees.md#expiry",
	})
	UnequalClocks = simulator(Row{
		Name: "unequal-clocks", Checks: "script-time-rises eviction-makes-room",
		Reason: "TIME need not rise for a script during which a wall clock is wrong by more than a third of a second. Eviction need " +
			"not prefer old keys if a clock is wrong by 5 s during the drill.",
		Manual: "use/scripts.md#commands",
	})
	TrustedWrongClocks = simulator(Row{
		Name: "trusted-wrong-clocks", Checks: "stamps-keep-time",
		Reason: "Timestamps may run as far ahead as the wall clocks of a group's majority have. Unless those clocks were wrong before " +
			"the group's first entry, that takes a minute. Timestamps never fall again.",
		Manual: "start/guarantees.md#expiry",
	})
	LateConfirmation = simulator(Row{
		Name: "late-confirmation", Checks: "jobs-repeat-only-near-faults",
		Reason: "A job may return to its queue if its confirmation took more than half of the time for which the store waits.",
		Manual: "use/queues.md#while-an-element-is-unconfirmed",
	})
	LatePop = simulator(Row{
		Name: "late-pop", Checks: "jobs-are-kept",
		Reason: "If a pop runs after healing, the 15 s in which its job must return start then.",
		Manual: "use/queues.md#while-an-element-is-unconfirmed",
	})
	BackupContents = simulator(Row{
		Name: "backup-contents", Checks: "backups-are-consistent archives-restore",
		Reason: "A backup may keep or drop data whose deadline some log had passed when the backup ended. The model cannot compare the " +
			"members of a HyperLogLog, or geohashes.",
		Manual: "operate/backup.md#restore",
	})
	LargeStep = simulator(Row{
		Name: "large-step", Checks: "steps-run-if-decided locks-are-kept",
		Reason: "The replay of a round does not compare very long values, expiring hash fields, or the keys of a step that changes " +
			"whole databases. It tests the locks of only the first keys of a step. Linearizability still checks what clients see.",
	})
	FlushedCounter = simulator(Row{
		Name: "flushed-counter", Checks: "announced-writes-are-visible",
		Reason: "A counter may be lower than its message announced if a flush has run since.",
	})
	FlushedDeadline = simulator(Row{
		Name: "flushed-deadline", Checks: "subscribers-catch-up",
		Reason: "A key that was written before a flush need not announce its expiry, unless some subscriber has received that event.",
		Manual: "use/pubsub.md#guarantees",
	})
	UncountedReceivers = simulator(Row{
		Name: "uncounted-receivers", Checks: "receivers-are-counted",
		Reason: "During the workload, PUBLISH may report too few receivers, because it does not wait for a node that is slow or cut " +
			"off. The drills require the exact number.",
		Manual: "use/pubsub.md#differences-from-redis",
	})
	SubscriberAfterFault = simulator(Row{
		Name: "subscriber-after-fault", Checks: "subscribers-stay",
		Reason: "A subscriber may be disconnected or refused during a fault of a server or of its own link. The same holds when a " +
			"group changes its members or a replica fetches a snapshot, because a new replica lacks earlier messages. The exemption " +
			"ends 10 s after the fault has ended and the running replicas have caught up.",
		Manual: "use/pubsub.md#when-subscribers-are-disconnected",
	})
	SmallFeed = simulator(Row{
		Name: "small-feed", Checks: "subscribers-stay",
		Reason: "If nodes keep less than 32 KiB of recent messages, a new leader may have dropped a message that a subscriber still " +
			"needs. That subscriber may be disconnected within a second of the election.",
		Manual: "use/pubsub.md#when-subscribers-are-disconnected",
	})
	MovedShardChannel = simulator(Row{
		Name: "moved-shard-channel", Checks: "subscribers-stay",
		Reason: "A subscriber may be disconnected if one of its shard channels has moved. That includes a change of the partitions " +
			"that ended up to 10 s before it connected, of which its node may learn late.",
		Manual: "use/pubsub.md#when-subscribers-are-disconnected",
	})
	AutomaticGrowth = simulator(Row{
		Name: "automatic-growth", Checks: "leaders-stay",
		Reason: "Leaders may move without a fault, if nodes join a new cluster or an automatic partition count changes.",
		Manual: "operate/partitions.md#change-the-count",
	})
	BelowFeatureLevel = simulator(Row{
		Name:   "below-feature-level",
		Checks: "linearizability messages-keep-their-order subscribers-stay minority-contained disk-is-limited memory-is-limited",
		Reason: "Until a client and the servers know of the feature level that offers it, a feature is neither used nor required. That " +
			"concerns the order of pipelines and messages across partitions, pops across partitions, long values, subscriptions, and " +
			"limits on scripts.",
		Manual: "reference/releases.md#releases-and-feature-levels",
	})
	UsersOfAMember = simulator(Row{
		Name: "users-of-a-member", Checks: "users-are-current",
		Reason: "If the directory group does not answer in time, a starting node may begin with the users that another member is " +
			"enforcing. That member may be cut off, and so have missed a change.",
		Manual: "operate/users.md#when-changes-take-effect",
	})
	BoundedSearch = simulator(Row{
		Name: "bounded-search", Checks: "linearizability",
		Reason: "Clients abandon a key once four of its writes have an unknown outcome, and a family of keys once more than four " +
			"writes overlap. They stop swapping and flushing after two unknown outcomes. Each such write doubles the search for a " +
			"valid order.",
	})
)

// Availability.
var (
	PoorLinks = simulator(Row{
		Name: "poor-links", Checks: "availability",
		Reason: "Nodes get 30 s instead of 10 s to measure lossy or congested links.",
		Manual: "start/guarantees.md#availability",
	})
	LatePackets = simulator(Row{
		Name: "late-packets", Checks: "availability",
		Reason: "While packets are lost or very late, each pause may last 10 s, and calls may time out. Links that flap with cuts below " +
			"a second count as losing packets.",
		Manual: "start/guarantees.md#availability",
	})
	SlowLeader = simulator(Row{
		Name: "slow-leader", Checks: "availability",
		Reason: "While a node is distant or congested, or has a slow CPU or a slow or failing disk, it may lead. Each pause may then " +
			"last 10 s, and calls may time out.",
		Manual: "start/guarantees.md#availability",
	})
	SaturatedLeader = simulator(Row{
		Name: "saturated-leader", Checks: "availability",
		Reason: "A distant leader that accepts less than 1,000 uncommitted bytes commits fewer writes than the clients send, and " +
			"refused writes keep no place in a queue. A write may wait for as long as that leader refuses its router at least every " +
			"3 s, and applies other entries in between.",
		Manual: "reference/limits.md#backpressure",
	})
	SmallVolumes = simulator(Row{
		Name: "small-volumes", Checks: "availability",
		Reason: "If volumes are small, each pause may last 10 s, and calls may time out, because writes wait while snapshots free " +
			"space.",
		Manual: "reference/limits.md#disk-space",
	})
	ThrottledCatchUp = simulator(Row{
		Name: "throttled-catch-up", Checks: "availability",
		Reason: "With small limits, a replica may catch up for minutes. If a lasting fault begins at healing, its 10 s start when every " +
			"partition has accepted a write.",
		Manual: "operate/nodes.md#catch-up",
	})
	StallingLinks = simulator(Row{
		Name: "stalling-links", Checks: "availability status-is-true memory-is-limited clients-rest-too terms-at-rest groups-rest",
		Reason: "On an ordered link, a very late packet holds up all heartbeats, so no majority is healthy. Such delays end before the " +
			"status is checked. If they average a second, they keep causing elections. They then end before the last check of " +
			"availability, or at the latest before the memory limit and the idle cluster are checked.",
		Manual: "start/guarantees.md#availability",
	})
	NewCluster = simulator(Row{
		Name: "new-cluster", Checks: "availability",
		Reason: "If a lasting fault begins before a new cluster has reached its feature level, only reads and writes of strings are " +
			"checked.",
		Manual: "operate/nodes.md#readiness",
	})
	AbsenceNeedsMajority = simulator(Row{
		Name: "absence-needs-majority", Checks: "availability minority-contained",
		Reason: "A lasting fault is skipped, and a write beside it may fail, if some group would have no healthy majority. It is also " +
			"skipped while a change of members may need every node, and after a node has lost its disk or its record of disk IDs.",
		Manual: "start/guarantees.md#tolerated-failures",
	})
	FlappingSubscriber = simulator(Row{
		Name: "flapping-subscriber", Checks: "availability",
		Reason: "Subscribers avoid a flapping node, because only the Redis front end would send them away.",
	})
	CallersWithoutRoom = simulator(Row{
		Name: "callers-without-room", Checks: "availability",
		Reason: "A client stops waiting for a job or a message that was refused for lack of memory or disk space. Another client, " +
			"which adds data, checks such refusals.",
	})
	RefusalBesideFullDisk = simulator(Row{
		Name: "refusal-beside-full-disk", Checks: "availability",
		Reason: "While another program fills a disk, a refusal for lack of space counts as service. After 30 s, minority-contained " +
			"checks such refusals.",
		Manual: "operate/running.md#full-disk",
	})
	FullDiskWithoutController = simulator(Row{
		Name: "full-disk-without-controller", Checks: "minority-contained",
		Reason: "In a static cluster, the partitions of a faulty node may refuse data for that node's disk, because only a controller " +
			"leaves a disk behind. No built-in scenario keeps such a disk full for long enough, but a scenario file can.",
		Manual: "../CHANGELOG.md#from-release-01",
	})
	MemoryAtLimit = simulator(Row{
		Name: "memory-at-limit", Checks: "availability minority-contained",
		Reason: "A write may be refused if a node holds 97% of its memory limit. For minority-contained, that must be a healthy " +
			"replica, during the write or in the second before it.",
		Manual: "operate/running.md#memory-limit",
	})
	FullVolume = simulator(Row{
		Name: "full-volume", Checks: "availability minority-contained progress memory-is-limited",
		Reason: "A write may fail while a node needs more than 75% of its volume for its snapshots. A deletion must then succeed " +
			"instead. The memory drill ends if a limited volume keeps refusing its write.",
		Manual: "operate/running.md#full-disk",
	})
	LowVolume = simulator(Row{
		Name: "low-volume", Checks: "minority-contained",
		Reason: "A full disk is left behind only if the other replicas have ample space. A write may therefore be refused while a " +
			"healthy replica needs more than 65% of its volume for its snapshots alone.",
		Manual: "operate/running.md#full-disk",
	})
	LowPartition = simulator(Row{
		Name: "low-partition", Checks: "minority-contained",
		Reason: "A node is left behind in all its partitions or in none. All partitions of a node whose volume another program has " +
			"filled may therefore refuse data while, in one of them, every other replica needs more than 65% of its volume.",
		Manual: "operate/running.md#full-disk",
	})
	InterruptedRound = simulator(Row{
		Name: "interrupted-round", Checks: "progress",
		Reason: "If an outage of the directory group stops partition 0 during a round, another partition may stay locked. The write " +
			"must then succeed in a second outage.",
		Manual: "use/related-keys.md#failures",
	})
)

// Damaged disks.
var (
	HaltOnFaultyDisk = simulator(Row{
		Name: "halt-on-faulty-disk", Checks: "recovery",
		Reason: "A node may exit while its writes or syncs fail, or while it runs on an empty disk or an old copy. The exemption ends " +
			"when the disk is repaired.",
		Manual: "start/guarantees.md#tolerated-failures",
	})
	DamagedFile = simulator(Row{
		Name: "damaged-file", Checks: "recovery what-is-sent-is-kept status-is-true logs-are-compacted",
		Reason: "A snapshot that the harness has damaged may be unreadable, or be deleted during a transfer. Until a damaged replica " +
			"is repaired, its snapshot may also be missing, and its status is not compared.",
		Manual: "operate/troubleshooting.md#damage",
	})
	WipedMember = simulator(Row{
		Name: "wiped-member", Checks: "convergence",
		Reason: "A member whose disk was wiped must never take part again, so it need not catch up.",
		Manual: "operate/troubleshooting.md#lost-disk",
	})
	OutdatedDisk = simulator(Row{
		Name: "outdated-disk", Checks: "one-map-per-epoch users-are-current levels-are-kept",
		Reason: "The maps, users and feature level of a process are not checked if it has started on an empty disk or an old copy. " +
			"Other checks require that it takes no part.",
		Manual: "start/guarantees.md#failures-that-are-not-tolerated",
	})
	ShieldedNode = simulator(Row{
		Name: "shielded-node", Checks: "old-copies-fall-silent",
		Reason: "A node that cannot know of another node's later runs is cut off from that node's old copy, which it would mistake for " +
			"the original.",
		Manual: "start/guarantees.md#failures-that-are-not-tolerated",
	})
	RealFiles = simulator(Row{
		Name: "real-files", Checks: "recovery old-copies-fall-silent",
		Reason: "On real files, the offline read before each start is skipped, and no node gets an old copy of its disk.",
	})
	LastCopy = simulator(Row{
		Name: "last-copy", Checks: "recovery",
		Reason: "A disk is neither damaged nor lost, and the replication factor does not fall below three, if a group could then lose " +
			"its last intact copy or its majority. Plans with a fixed map and changes of members omit all damage.",
		Manual: "start/guarantees.md#failures-that-are-not-tolerated",
	})
)

// After healing.
var (
	SlowCopy = simulator(Row{
		Name: "slow-copy",
		Checks: "progress convergence groups-rest nothing-piles-up moves-end nodes-become-ready the-removed-leave-nothing " +
			"locks-are-released backups-finish archives-continue disk-is-limited space-is-reclaimed",
		Reason: "A time limit is renewed while data is being copied, up to the time that the size of the data explains.",
		Manual: "operate/nodes.md#catch-up",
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
		Name: "dead-member-holds-level", Checks: "moves-end users-are-served mirrors-converge mirrors-answer",
		Reason: "A dead member may keep the feature level too low for users or mirrors. If the plan needs the level, the simulated operator removes that member.",
		Manual: "operate/upgrading.md#upgrade-a-cluster",
	})
	SuspectAfterHealing = simulator(Row{
		Name: "suspect-after-healing", Checks: "controller-rests",
		Reason: "A sync of 25 ms or a very late packet makes an idle controller measure again. It must be idle in a second measurement.",
		Manual: "operate/partitions.md#slow-disks",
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
		Manual: "operate/archive.md#outages-and-gaps",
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
	UnsyncedEntries = simulator(Row{
		Name: "unsynced-entries", Checks: "logs-within-share",
		Reason: "Entries that are not durable yet do not count, because one command of a plan may exceed the whole share.",
	})
	OversizedState = simulator(Row{
		Name: "oversized-state", Checks: "logs-within-share",
		Reason: "Logs may exceed their share while they take at most a twentieth of the memory of the node's data. The data is then far " +
			"larger than any budget with that share allows, and the node would otherwise spend its time on snapshots.",
	})
	OldRepair = simulator(Row{
		Name: "old-repair", Checks: "ready-means-one-may-stop",
		Reason: "Below feature level 4, a group need not tolerate a failure during its repair, because those releases drop the dead " +
			"owner first.",
		Manual: "../CHANGELOG.md#from-release-02",
	})
)

// Drills.
var (
	OutlastedSession = simulator(Row{
		Name: "outlasted-session", Checks: "eviction-makes-room",
		Reason: "A plan may shorten sessions so much that a write outlasts its session while it waits for eviction. Its outcome is then " +
			"unknown, and the drill sends it again as a new write. Each of the two writes may push its job once.",
		Manual: "start/guarantees.md#what-errors-mean",
	})
	LossyDrill = simulator(Row{
		Name: "lossy-drill", Checks: "progress",
		Reason: "While the drill of damaged memory loses a tenth of all messages, a write may time out, because its router doubles the " +
			"wait before each resend. The next write must succeed.",
		Manual: "start/guarantees.md#availability",
	})
	SampledDrill = simulator(Row{
		Name: "sampled-drill", Checks: Drills,
		Reason: "To save time, the outage of the directory group and the report of a cut link run in a quarter of the plans, and the " +
			"jump of all clocks in half. The drills of slow rounds run only with transfers.",
	})
	SessionAtClockJump = simulator(Row{
		Name: "session-at-clock-jump", Checks: "progress",
		Reason: "While a partition has no majority with the right time, its timestamps may jump and end a session. A write with an " +
			"unknown outcome then ends the drill.",
		Manual: "start/guarantees.md#tolerated-failures",
	})
	DrillNeedsFixedMap = simulator(Row{
		Name: "drill-needs-fixed-map", Checks: Drills,
		Reason: "The drills of expiry, blocking commands, sessions, subscribers and rounds are skipped in an elastic cluster, whose " +
			"controller may move their partition.",
	})
	DrillNeedsExactTimes = simulator(Row{
		Name: "drill-needs-exact-times", Checks: Drills,
		Reason: "The drills of expiry, blocking commands, sessions, subscribers and rounds are skipped without two clients, or with " +
			"slow nodes or links, small limits or a wiped disk. The drills of expiry also need exact clocks.",
	})
	SteadyDrill = simulator(Row{
		Name: "steady-drill", Checks: Drills,
		Reason: "Drills run without very late packets. The drill of a slow master also removes the rare long syncs, which would be " +
			"real stalls on a slow disk. While disks are slow, it lets Raft move the leader, but not the master.",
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
		Name: "failed-preparation", Checks: "waiters-are-served waiters-keep-order memory-is-limited caches-are-coherent",
		Reason: "A step of a drill is skipped if the call that prepares it fails, as small sessions, memory or volumes can cause.",
	})
	TwoLimits = simulator(Row{
		Name: "two-limits", Checks: "disk-is-limited space-is-reclaimed eviction-makes-room",
		Reason: "The drills of full disks and of eviction are skipped if the other limit would refuse their writes first. The drill of " +
			"full disks is also skipped if a later drill fills the cluster.",
	})
	UploadSessions = simulator(Row{
		Name: "upload-sessions", Checks: "space-is-reclaimed",
		Reason: "An empty node may use 32 more bytes for each large command whose write session has not expired. The session keeps a " +
			"late copy of the command from running again.",
		Manual: "reference/limits.md#disk-space",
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
	TimeoutWhileFilling = simulator(Row{
		Name: "timeout-while-filling", Checks: "disk-is-limited",
		Reason: "A write of the drill that fills the disks may time out, because writes wait while snapshots free space. It counts " +
			"neither as stored nor as refused. The drill still requires a refusal, and a successful write after space has returned.",
		Manual: "reference/limits.md#disk-space",
	})
	StarvedReplica = simulator(Row{
		Name: "starved-replica", Checks: "disk-is-limited",
		Reason: "The space that nodes keep free is not checked while a replica lags behind the data that fills its volume, or on a node " +
			"that was left behind.",
		Manual: "operate/running.md#full-disk",
	})
	UnevictableData = simulator(Row{
		Name: "unevictable-data", Checks: "eviction-makes-room",
		Reason: "If data that cannot be evicted fills 80% of the memory limit, the drill deletes it or skips a step.",
		Manual: "use/eviction.md#guarantees",
	})
	EvictionAfterMove = simulator(Row{
		Name: "eviction-after-move", Checks: "memory-is-limited",
		Reason: "A refused write is repeated if keys were evicted while the layout changed, because moved keys can take a partition " +
			"above its quota.",
		Manual: "use/eviction.md#when-keys-are-evicted",
	})
	LiftedMemoryLimit = simulator(Row{
		Name: "lifted-memory-limit", Checks: "moves-end partition-changes-end eviction-makes-room memory-is-limited",
		Reason: "The simulated operator lifts the memory limit if the cluster asks for memory and the data cannot fit. The eviction " +
			"drill then skips the steps that need a limit.",
		Manual: "operate/partitions.md#a-full-cluster",
	})
)

// Plans.
var (
	FaultWithoutTarget = simulator(Row{
		Name: "fault-without-target", Checks: Vacuous,
		Reason: "A fault may have no effect if it is scheduled fewer than eight times, or if it needs a leader, a spare node, a second " +
			"node or data on a disk.",
	})
	StackedDiskFault = simulator(Row{
		Name: "stacked-disk-fault", Checks: Vacuous,
		Reason: "A disk that is already slow is not slowed down again, because two slowdowns would exceed every timeout. A full disk " +
			"is not filled again.",
	})
	NoFlushes = simulator(Row{
		Name: "no-flushes", Checks: "linearizability",
		Reason: "A plan with streams or jobs has no FLUSHALL, because the checks of those workloads need their data to stay.",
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
		Manual: "operate/nodes.md#readiness",
	})
	OperatorAddsNode = simulator(Row{
		Name: "operator-adds-node", Checks: "the-dead-are-replaced", Placement: true,
		Reason: "The simulated operator adds a node if too few are left, or if healing would grow their data by more than half.",
		Manual: "operate/nodes.md#heal",
	})
	OperatorDeletesData = simulator(Row{
		Name: "operator-deletes-data", Checks: "moves-end", Placement: true,
		Reason: "The simulated operator deletes data if the controller asks for disk space, and a node's share comes close to its " +
			"volume.",
		Manual: "operate/nodes.md#heal",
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
	WeakerRing = simulator(Row{
		Name: "weaker-ring", Checks: "balance-relieves", Placement: true,
		Reason: "A replica need not return to its place on the ring if the cluster would then depend on a zone whose loss it survives now.",
		Manual: "operate/partitions.md#balancing-bytes-and-calls",
	})
	EvictingDestinations = simulator(Row{
		Name: "evicting-destinations", Checks: "moves-leave-room", Placement: true,
		Reason: "Moves are not judged in a cluster that evicts keys, because its nodes are full on purpose.",
	})
	LateMemoryReports = simulator(Row{
		Name: "late-memory-reports", Checks: "moves-fit-in-memory", Placement: true,
		Reason: "While keys spread in a full cluster, a node may exceed its allowance by a sixteenth, because the coordinator's reports " +
			"lack the last two rounds.",
	})
	GrowthWithoutRelief = simulator(Row{
		Name: "growth-without-relief", Checks: "partition-changes-end moves-end memory-is-limited disk-is-limited", Placement: true,
		Reason: "A full cluster that grows need not accept writes again unless the placement relieves every node by 5%. Keys need not " +
			"spread if they cannot fit.",
	})
)

// Comparisons of replicas.
var CopiedWitness = simulator(Row{
	Name: "copied-witness", Checks: "damage-is-contained", Manual: "operate/recovery.md#if-replicas-differ",
	Reason: "If a replica has fetched a snapshot since all were found equal, damage has to be reported, but need not be quarantined.",
})
