package exempt

// This file has the exemptions of the Redis clients in cmd/internal/blackbox.

const availability = "applications-served connections-kept master-kept"

// Workloads and commands that a run omits.
var (
	OldLevelSkip = frontEnd(Row{
		Name: "old-level-omits", Checks: Vacuous,
		Reason: "Real processes that begin with an earlier release get no workload or command that needs the newest feature level.",
	})
	StaticSkip = frontEnd(Row{
		Name: "static-cluster-omits", Checks: Vacuous,
		Reason: "A cluster without a directory group has no users and records no master, so the workloads for those do not run.",
	})
	FilledSkip = frontEnd(Row{
		Name: "initial-data-omits", Checks: "keyspace-linearizable",
		Reason: "The workloads that count all keys do not run in a cluster with initial data.",
	})
	ClockSkip = frontEnd(Row{
		Name: "wrong-clocks-omit", Checks: "purges-exact twins-reply-alike",
		Reason: "If a clock may be wrong, the workload of mass expiry does not run, and twins claim no stream entries by their idle " +
			"time.",
	})
	RealSkip = frontEnd(Row{
		Name: "real-processes-omit", Checks: "purges-exact drains-complete jobs-are-kept jobs-repeat-only-near-faults",
		Reason: "On real processes, the workloads and workers that need exact timing do not run: mass expiry, long scripts, and " +
			"workers that leave before a reply or read slowly.",
	})
	ScarcitySkip = frontEnd(Row{
		Name: "scarce-resources-omit", Checks: Vacuous,
		Reason: "Workloads that need ample memory, disk space or a short round trip do not run if the plan limits it, or run alone. " +
			"They would measure the limit instead of their feature.",
	})
	FaultsSkip = frontEnd(Row{
		Name: "faults-omit-laggards", Checks: "laggards-harm-nobody paused-clients-kept",
		Reason: "Clients pause for minutes only in simulations without faults, because a fault may close a connection or delay a job.",
	})
	ModeSkip = frontEnd(Row{
		Name: "mode-omits", Checks: Vacuous,
		Reason: "With `--pipeline-order key`, in strict cluster mode and during planned work, only the workloads and commands that " +
			"suit that mode run.",
	})
	LeftToSimulator = frontEnd(Row{
		Name: "left-to-simulator", Checks: "drills vacuous",
		Reason: "A run with Redis clients omits its plan's drill, duplicated packets, real files, short sessions, upgrades, faults of " +
			"simulated clients and absences after healing. The scenario `large-cluster` does not run at all. `sim run` covers " +
			"those.",
	})
	LateStart = frontEnd(Row{
		Name: "late-start", Checks: "laggards-harm-nobody planned-pauses-short",
		Reason: "The clients whose every command has a time limit begin three seconds after the cluster, when it has formed.",
		Manual: "start/guarantees.md#availability",
	})
	DistantLogs = frontEnd(Row{
		Name: "full-logs-at-a-distance", Checks: Vacuous,
		Reason: "A plan with a distant node keeps the production memory for logs, because a small log lets a distant leader complete " +
			"only 2 KB per round trip.",
	})
	SmallData = frontEnd(Row{
		Name: "small-data", Checks: Vacuous,
		Reason: "Under a limit on memory, volumes or unread replies, workloads omit their long values and large collections, which " +
			"would exhaust it for the whole run.",
	})
	PartialRefusals = frontEnd(Row{
		Name:   "scripts-in-full-stores",
		Checks: "refusals-have-no-effect full-store-serves messages-genuine twins-reply-alike script-time-rises",
		Reason: "A full store may refuse a script as a whole, or only some of its commands. Under a memory or volume limit, " +
			"workloads omit the scripts for which they could not tell which happened.",
		Manual: "use/scripts.md#errors-and-limits",
	})
	ShortStrings = frontEnd(Row{
		Name: "short-strings-on-slow-links", Checks: "strings-read-whole",
		Reason: "A long string is read in one part per round trip. On a slow link, strings have only as many parts as a client waits " +
			"for.",
	})
	ManyUnknownWrites = frontEnd(Row{
		Name: "many-unknown-writes", Checks: "keyspace-linearizable libraries-linearizable",
		Reason: "The clients stop writing after six unknown outcomes, because each can double the search for an order. A search that " +
			"still gives up makes its workload vacuous.",
	})
	MixedOutcomes = frontEnd(Row{
		Name: "mixed-outcomes", Checks: "events-exact events-complete twins-hold-alike",
		Reason: "Keys are not checked further once a client cannot tell which commands of a pipeline have changed them.",
	})
	UnrepeatableCommands = frontEnd(Row{
		Name: "unrepeatable-commands", Checks: "twins-reply-alike",
		Reason: "Twins omit the commands whose effect depends on the moment at which they run, or that could create a key outside " +
			"their family. Their scripts omit what a script cannot call, and `SPOP` if an error could hide its reply.",
	})
)

// Errors and replies.
var (
	UnreadReplies = frontEnd(Row{
		Name: "unread-replies", Checks: "errors-documented connections-kept",
		Reason: "With a reduced limit for unread replies, a node may close a connection with the error for that limit. The outcome of " +
			"its commands is then unknown.",
		Manual: "reference/limits.md#closed-connections",
	})
	PipelineInParts = frontEnd(Row{
		Name: "pipeline-in-parts", Checks: "errors-documented",
		Reason: "The first command of a pipeline may return `CLUSTERDOWN` or `LOADING` although a later write succeeds, if the " +
			"pipeline arrived in several packets. The node cannot know that more commands follow.",
		Manual: "use/redis.md#errors",
	})
	OverloadedPipeline = frontEnd(Row{
		Name: "overloaded-pipeline", Checks: "service-resumes",
		Reason: "After `OVERLOADED`, a client repeats the commands of its pipeline one by one.",
		Manual: "start/guarantees.md#what-errors-mean",
	})
	CaughtRefusal = frontEnd(Row{
		Name: "caught-refusal", Checks: "errors-documented",
		Reason: "A script in a transaction that took effect may return a refusal that it has caught.",
		Manual: "use/scripts.md#errors-and-limits",
	})
	RefusalInDialogue = frontEnd(Row{
		Name: "refusal-in-dialogue", Checks: "replies-as-documented",
		Reason: "After a refusal, the remaining replies of that connection are not compared, because the refusal may have aborted a " +
			"transaction.",
	})
	OversizedTransaction = frontEnd(Row{
		Name: "oversized-transaction", Checks: "twins-reply-alike",
		Reason: "A transaction or script of more than 40 MiB may be rejected for the memory budget, although some of its commands " +
			"would succeed alone. It must then have no effect.",
		Manual: "reference/limits.md#large-commands",
	})
	CutScriptError = frontEnd(Row{
		Name: "cut-script-error", Checks: "twins-reply-alike",
		Reason: "An error that passes through a script is compared only up to the 16 KiB at which Lua cuts it.",
		Manual: "use/scripts.md#errors-and-limits",
	})
	Estimates = frontEnd(Row{
		Name: "estimates", Checks: "twins-reply-alike",
		Reason: "The numbers of `MEMORY USAGE`, `OBJECT IDLETIME` and `OBJECT FREQ` are estimates, and are not compared.",
		Manual: "use/redis.md#differences-from-redis",
	})
	RoughTimes = frontEnd(Row{
		Name: "rough-times", Checks: "twins-reply-alike twins-hold-alike",
		Reason: "Twins run a command at different moments, so relative TTLs are compared only roughly, and the idle and delivery " +
			"times of streams not at all. Nor is a reply of `DUMP` that contains such times.",
	})
	RepeatedLibraryChange = frontEnd(Row{
		Name: "repeated-library-change", Checks: "libraries-linearizable",
		Reason: "Loading the same text again, or deleting an absent library, may succeed or fail. Neither changes a library.",
		Manual: "use/scripts.md#functions",
	})
	CommittedUserChange = frontEnd(Row{
		Name: "committed-user-change", Checks: "errors-documented",
		Reason: "A change of users may return the error that it is committed. It then counts as having taken effect.",
		Manual: "operate/users.md#when-changes-take-effect",
	})
	ForgottenRemovals = frontEnd(Row{
		Name: "forgotten-removals", Checks: "watch-needs-change",
		Reason: "`WATCH` of a missing key may fail needlessly if partitions remember few removals: with small thresholds or an old " +
			"feature level.",
		Manual: "use/redis.md#transactions",
	})
	UnwatchedGroups = frontEnd(Row{
		Name: "unwatched-groups", Checks: "watch-sees-writes",
		Reason: "As in Redis, `WATCH` protects the entries of a stream, but not its consumer groups.",
		Manual: "use/redis.md#transactions",
	})
	LateConnection = frontEnd(Row{
		Name: "late-connection", Checks: "former-masters-fenced",
		Reason: "A client may reach the master that a Sentinel has named after that node has learned of its successor. The node " +
			"cannot tell that connection from a direct client, so the writes that the client abandons on it are not fenced.",
		Manual: "start/guarantees.md#changes-of-the-master",
	})
	SplitQueue = frontEnd(Row{
		Name: "split-queue", Checks: "drains-complete",
		Reason: "A script may run out of steps while a move has left its keys in two partitions, because it then earns none.",
		Manual: "use/scripts.md#removing-much-data",
	})
	LargeNodes = frontEnd(Row{
		Name: "large-nodes", Checks: "memory-limit-holds",
		Reason: "A partition may hold twice the memory limit while all its replicas are on nodes with that limit, and for one second " +
			"afterwards. A new cluster begins with all partitions on its first node.",
		Manual: "operate/running.md#memory-limit",
	})
)

// Expiry, messages and caches.
var (
	WrongClocks = frontEnd(Row{
		Name: "wrong-clocks", Checks: "expiry-is-punctual invalidations-prompt events-complete script-time-rises jobs-are-kept",
		Reason: "A deadline may be off by as much as the wall clocks have differed from each other and from the true time. `TIME` may " +
			"go back by that much if it is above a second, and a job may return later by that much, up to 15 seconds. An error " +
			"counts for a minute after its end, plus twice the lead of a clock that was ahead.",
		Manual: "start/guarantees.md#expiry",
	})
	FastTimers = frontEnd(Row{
		Name: "fast-timers", Checks: "waits-end",
		Reason: "A blocking command may time out early by the fraction by which the fastest clock runs fast during its wait.",
	})
	UnremovedKeys = frontEnd(Row{
		Name: "unremoved-keys", Checks: "purges-exact",
		Reason: "As in Redis, `DBSIZE` may count expired keys that await removal, if the cluster may have a single partition.",
		Manual: "start/guarantees.md#expiry",
	})
	FlushedBeforeExpiry = frontEnd(Row{
		Name: "flushed-before-expiry", Checks: "invalidations-prompt",
		Reason: "No invalidation is expected for the expiry of a key that may have been flushed first.",
	})
	BroadcastExpiry = frontEnd(Row{
		Name: "broadcast-expiry", Checks: "caches-invalidated",
		Reason: "A cache in `BCAST` mode need not hear of the expiry of a hash field, because another client's write may have removed " +
			"its TTL. Nor need it hear of an expiry that wrong clocks may delay beyond the run. Its entries must still be " +
			"current.",
	})
	LostRedirectTarget = frontEnd(Row{
		Name: "lost-redirect-target", Checks: "errors-documented replies-as-documented",
		Reason: "Tracking may reject or report a redirect whose target the node has disconnected.",
		Manual: "use/pubsub.md#when-subscribers-are-disconnected",
	})
	NearFaults = frontEnd(Row{
		Name: "near-faults", Checks: "subscribers-connected subscribers-counted messages-complete invalidations-prompt replica-reads-recent " +
			"permissions-enforced permissions-granted waits-end",
		Reason: "What the manual guarantees only without faults is not required from the start of a fault or an operator's command " +
			"until ten seconds after its end. After a host was silent, that time is at least as long as the silence. Nor is it " +
			"required on real processes, or if the plan loses, reorders or delays messages or slows machines throughout.",
		Manual: "use/pubsub.md#order",
	})
	MovedChannel = frontEnd(Row{
		Name: "moved-channel", Checks: "subscribers-connected",
		Reason: "A subscriber may be disconnected within 100 ms of the move of one of its shard channels.",
		Manual: "use/pubsub.md#when-subscribers-are-disconnected",
	})
)

// Blocked, slow and paused clients.
var (
	DrainedPop = frontEnd(Row{
		Name: "drained-pop", Checks: "waits-end",
		Reason: "A pop behind other commands of its pipeline may time out early while its node is stopping.",
		Manual: "reference/limits.md#draining-clients",
	})
	MovedWaiter = frontEnd(Row{
		Name: "moved-waiter", Checks: "waiters-served-in-order",
		Reason: "A client may be overtaken if one of its keys moves while it waits, or if its node may not yet know of such a move.",
		Manual: "use/redis.md#blocking",
	})
	SkippedWaiter = frontEnd(Row{
		Name: "skipped-waiter", Checks: "waiters-served-in-order",
		Reason: "A client may be overtaken if its node has seemed to refuse connections, or after 400 ms of a wait that is near a " +
			"fault.",
		Manual: "use/redis.md#blocking",
	})
	JobNearFault = frontEnd(Row{
		Name: "job-near-fault", Checks: "jobs-repeat-only-near-faults",
		Reason: "A received job may return to its queue if its pop began within five seconds after a fault, or ended within a second " +
			"before one. A node that stays down or cut off counts only when that begins and ends. Planned work is no fault.",
		Manual: "use/queues.md#what-no-server-can-prevent",
	})
	SlowConfirmation = frontEnd(Row{
		Name: "slow-confirmation", Checks: "jobs-repeat-only-near-faults",
		Reason: "While `busy-run` or `throttled-run` lets commands take seconds, a confirmation can take as long. A received job may " +
			"then return if its pop ended within four seconds before a fault.",
		Manual: "use/queues.md#what-no-server-can-prevent",
	})
	JobLostAgain = frontEnd(Row{
		Name: "job-lost-again", Checks: "jobs-are-kept",
		Reason: "The 15 seconds within which a job must return begin again after an unanswered pop that may have taken it once more. " +
			"They also begin again five seconds after a later fault begins or ends, or after a majority returns.",
		Manual: "use/queues.md#what-no-server-can-prevent",
	})
	StalledQueues = frontEnd(Row{
		Name: "stalled-queues", Checks: "jobs-are-kept",
		Reason: "The return of a job is a write, and waits like other commands. So the 15 seconds begin again after a push or pop has " +
			"taken longer than 15 seconds to succeed, or after the queues could not be read for that long.",
		Manual: "use/queues.md#job-queues",
	})
	MemoryHogs = frontEnd(Row{
		Name: "memory-hogs", Checks: "laggards-harm-nobody paused-clients-kept",
		Reason: "While two stalled clients exhaust a reduced memory for commands, a paused client may be closed, and a fast client " +
			"may wait until they are closed.",
		Manual: "reference/limits.md#slow-clients",
	})
)

// Backups and descriptions of the cluster.
var (
	SlowSnapshots = frontEnd(Row{
		Name: "slow-snapshots", Checks: "backups-succeed slots-converge purges-exact",
		Reason: "If snapshots travel in small pieces or at a low rate, a backup and a replica's catch-up get the time that their " +
			"data needs, and purges use fewer keys. Queues omit elements that would take more than 10,000 pieces.",
		Manual: "operate/backup.md#resources-and-failures",
	})
	SharedSnapshotRate = frontEnd(Row{
		Name: "shared-snapshot-rate", Checks: "backups-succeed",
		Reason: "At a low snapshot rate, a backup gets that time once more if it overlaps another backup, and once more if a fault " +
			"may have made a replica need a snapshot.",
		Manual: "operate/backup.md#resources-and-failures",
	})
	FailingSpoolFiles = frontEnd(Row{
		Name: "failing-spool-files", Checks: "backups-succeed",
		Reason: "A backup that begins while faults may keep a real node from writing files can fail with the error of its temporary " +
			"file.",
		Manual: "operate/backup.md#resources-and-failures",
	})
	DownReplicas = frontEnd(Row{
		Name: "down-replicas", Checks: "slots-converge",
		Reason: "`WAIT` may count one replica less than a master lists for each node that is down, because it reports the lowest " +
			"count of all partitions.",
		Manual: "use/redis.md#differences-from-redis",
	})
	StaticReplicaLists = frontEnd(Row{
		Name: "static-replica-lists", Checks: "slots-converge",
		Reason: "Nodes without a directory group need not list the same replicas, because they do not learn of new ones.",
		Manual: "../CHANGELOG.md#from-release-01",
	})
	StoppedNode = frontEnd(Row{
		Name: "stopped-node", Checks: "every-port-serves slots-converge users-spread backups-succeed",
		Reason: "A node that has left the cluster or lost its disk need not serve, or finish a backup. If any other node does not " +
			"answer, `every-port-serves` fails, and the other final checks skip that node.",
	})
	TooFar = frontEnd(Row{
		Name: "too-far", Checks: "every-port-serves",
		Reason: "One end of a link whose round trip stays above 400 ms may turn clients away, if the other end serves.",
		Manual: "operate/partitions.md#nodes-out-of-service",
	})
)

// Availability.
var (
	LossyNetwork = frontEnd(Row{
		Name: "lossy-network", Checks: availability,
		Reason: "Availability is not checked while every link loses more than 1% of its packets, because no majority is healthy then.",
		Manual: "start/guarantees.md#availability",
	})
	SlowHardware = frontEnd(Row{
		Name: "slow-hardware", Checks: availability,
		Reason: "A link or a disk that takes more than 50 ms, and a machine that takes more than 200 µs for each step, is unhealthy. " +
			"The other nodes must serve if they are a majority.",
		Manual: "start/guarantees.md#availability",
	})
	UnformedCluster = frontEnd(Row{
		Name: "unformed-cluster", Checks: availability,
		Reason: "The guarantee begins when a new cluster is ready. In its first six seconds, nodes may close connections and change " +
			"the master. If faults interrupt its growth from one node, availability is checked from three seconds after their " +
			"end.",
		Manual: "start/guarantees.md#availability",
	})
	OneWayStatic = frontEnd(Row{
		Name: "one-way-fault-in-static-cluster", Checks: availability,
		Reason: "The nodes of a static cluster do not report whom they hear, so its availability is not checked while a link fails " +
			"in one direction.",
	})
	StaticSlowDisk = frontEnd(Row{
		Name: "slow-disk-in-static-cluster", Checks: "applications-served",
		Reason: "A static cluster has no controller, so a node with a slow disk keeps leading. Each pause may then last 10 s, and " +
			"requests may time out.",
		Manual: "../CHANGELOG.md#from-release-01",
	})
	StaticMaster = frontEnd(Row{
		Name: "static-master", Checks: "master-kept",
		Reason: "No directory group records the master of a static cluster, so a Sentinel may choose again after its own fault.",
		Manual: "../CHANGELOG.md#from-release-01",
	})
	WideFault = frontEnd(Row{
		Name: "wide-fault", Checks: availability + " jobs-repeat-only-near-faults",
		Reason: "Every node counts as failing while the fault `swizzle` cuts off one server after another, or while a fault hits a " +
			"client of real processes.",
	})
	DamagedDisk = frontEnd(Row{
		Name: "damaged-disk", Checks: availability,
		Reason: "A node with a damaged journal or snapshot counts as unhealthy until its last replica is repaired. The other nodes " +
			"must serve.",
		Manual: "start/guarantees.md#tolerated-failures",
	})
	ShortTimeout = frontEnd(Row{
		Name: "short-timeout", Checks: "applications-served",
		Reason: "If the run shortens the nodes' timeout to a second or less, a request that has taken that long may get an error. " +
			"Nobody need be served while a node is slow, and for ten seconds afterwards.",
		Manual: "start/guarantees.md#failover",
	})
	FullDiskPause = frontEnd(Row{
		Name: "full-disk-pause", Checks: "applications-served",
		Reason: "Requests may fail for 30 seconds after another program has filled a node's disk.",
		Manual: "operate/running.md#full-disk",
	})
	BusyRun = frontEnd(Row{
		Name: "busy-run", Checks: "applications-served closed-clients-ignored planned-pauses-short",
		Reason: "Commands can take seconds without a fault on saturated real processes, on a simulated network that loses messages, " +
			"because it never retransmits them, and in planned work with the smallest log memory. Requests may then fail, and a " +
			"node may notice a closed connection late. An application must still be served every ten seconds.",
	})
	CutOfOnlyVoter = frontEnd(Row{
		Name: "cut-of-only-voter", Checks: "closed-clients-ignored",
		Reason: "The only voter of a group cannot tell a network cut from the failure of the other nodes, which it must outlast. So it " +
			"may start commands of clients that left during the cut. This is excused only while no group has a majority without that " +
			"node, as when a new cluster gains its first replicas. It is never excused after a pause.",
		Manual: "start/guarantees.md#changes-of-the-master",
	})
	ThrottledRun = frontEnd(Row{
		Name: "throttled-run", Checks: "applications-served",
		Reason: "Clients can saturate nodes whose plan has tiny limits for bandwidth, batches, queues or load. A request may then " +
			"time out or get `OVERLOADED`. An application must still be served every ten seconds.",
		Manual: "start/guarantees.md#what-errors-mean",
	})
	ShortCuts = frontEnd(Row{
		Name: "short-cuts", Checks: "applications-served flapping-nodes-left",
		Reason: "Cuts below 1.5 seconds act like packet loss. While they recur, they excuse timeouts and pauses of up to ten " +
			"seconds, and their node may keep its clients. Within 30 seconds of the first cut, it may withdraw and close each " +
			"connection once. It may refuse the same client again for the length of one cut and half a second, because it " +
			"cannot report its withdrawal during a cut.",
		Manual: "start/guarantees.md#availability",
	})
	DistantWithoutLanes = frontEnd(Row{
		Name: "distant-without-lanes", Checks: "applications-served",
		Reason: "On a simulated network that reorders messages, a distant node excuses timeouts and pauses of up to ten seconds, " +
			"because leaders send long entries several times.",
	})
	DistantTinyBatches = frontEnd(Row{
		Name: "distant-tiny-batches", Checks: "applications-served",
		Reason: "If a plan reduces the batches of feeds to at most eight events, a subscriber may pause for up to ten seconds " +
			"while a node is distant. A feed sends one batch per round trip, so it then carries fewer than thirty events per " +
			"second. In production, a batch holds 4,096 events.",
	})
	OrderedFailover = frontEnd(Row{
		Name: "ordered-failover", Checks: availability + " failovers-obeyed",
		Reason: "`SENTINEL FAILOVER`, `node lead`, and draining, removing or avoiding the master each excuse one switch. Each " +
			"Sentinel may change its answer once, and the former master may close its standalone connections until 2.5 seconds " +
			"after the switch. While a node is slow, the duration of the switch is added to the allowed pause.",
		Manual: "use/sentinel.md#move-the-master",
	})
	SlowMaster = frontEnd(Row{
		Name: "slow-master", Checks: availability,
		Reason: "A master with a slow disk, or with three stalls in two minutes, may hand over and close each standalone connection " +
			"once.",
		Manual: "operate/partitions.md#slow-disks",
	})
	TwoElections = frontEnd(Row{
		Name: "two-elections", Checks: "connections-kept",
		Reason: "A subscriber may be disconnected after two faults within ten seconds, because their elections add up.",
		Manual: "use/pubsub.md#when-subscribers-are-disconnected",
	})
	ClosedInSilence = frontEnd(Row{
		Name: "closed-in-silence", Checks: "connections-kept",
		Reason: "A blocked client may learn late that a silent host has closed its connection. TCP's backoff can take as long as the " +
			"fault has lasted.",
		Manual: "start/guarantees.md#availability",
	})
	LargePlanned = frontEnd(Row{
		Name: "large-command-in-planned-work", Checks: "planned-pauses-short",
		Reason: "A large command may take two seconds, because it also waits for memory behind other large commands.",
		Manual: "reference/limits.md#large-commands",
	})
)
