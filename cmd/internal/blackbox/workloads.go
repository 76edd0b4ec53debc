package blackbox

import "github.com/understudy-kv/understudy/sim/plan"

const newestLevel = "the newest feature level from the start"

// workloads lists every workload, in the order of docs/client-checks.md.
var workloads = []workloadKind{
	{name: "appends", run: runAppends, allowsKeyOrder: true},
	{name: "twins", run: runTwins},
	{name: "keyspace", run: runKeyspace},
	{name: "flushes", run: runFlushes, alone: true},
	{name: "connections", run: runConnections},
	{
		name: "times", run: runTimes,
		possible: func(c Conditions) bool { return hasRightClocks(c) && atNewestLevel(c) }, needs: "correct clocks and " + newestLevel,
	},
	{name: "strings", run: runStrings},
	{name: "loads", run: runLoads, allowsKeyOrder: true},
	{name: "fills", run: runFills, wanted: planLimitsSpace, possible: limitsSpace, needs: "a memory or volume limit", last: emptyAndWrite},
	{name: "pubsub", run: runPubSub, possible: atNewestLevel, needs: newestLevel, wanted: func(p plan.Plan) bool { return p.Work.Publishing >= 0.5 }},
	{name: "events", run: runEvents, possible: atNewestLevel, needs: newestLevel, wanted: func(p plan.Plan) bool { return p.Work.Notifications >= 0.5 }},
	{name: "caches", run: runCaches, possible: atNewestLevel, needs: newestLevel, wanted: func(p plan.Plan) bool { return p.Work.Tracking >= 0.5 }},
	{name: "replicas", run: runReplicas, possible: atNewestLevel, needs: newestLevel, wanted: func(p plan.Plan) bool { return p.Work.Sessions >= 0.5 }},
	{name: "users", run: runUsers, possible: mayHaveUsers, needs: "a directory group and " + newestLevel, wanted: func(plan.Plan) bool { return true }},
	{name: "queues", run: runQueues, allowsKeyOrder: true, wanted: func(p plan.Plan) bool { return p.Work.Blocking+p.Work.Queues > 0 }},
	{name: "backups", run: runBackups, wanted: func(p plan.Plan) bool { return p.Work.Backups > 0 }},
	{name: "streams", run: runStreams, allowsKeyOrder: true, wanted: func(p plan.Plan) bool { return p.Work.Streams > 0 }},
	{name: "expiry", run: runExpiry, allowsKeyOrder: true, wanted: func(p plan.Plan) bool { return p.Work.Expiring+p.Work.Extended > 0 }},
	{name: "slots", run: runSlots, allowsKeyOrder: true},
	{
		name: ApplicationsWorkload, run: runApplications, allowsKeyOrder: true,
		possible: mayRunApplications, needs: "no memory or volume limit, and " + newestLevel,
		wanted: func(p plan.Plan) bool { return p.Lasting.Enabled() },
	},
}
