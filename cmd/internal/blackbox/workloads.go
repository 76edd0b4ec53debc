package blackbox

import (
	"slices"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/appends"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/applications"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/backups"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/caches"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/connections"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/drains"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/events"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/evictions"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/expiry"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/fills"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/functions"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/jobs"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/keyspace"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/laggards"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/loads"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/longstrings"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/pubsub"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/purges"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/queues"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/replicas"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/rotations"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/slots"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/streams"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/switches"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/times"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/twins"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/users"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// ApplicationsWorkload is the name of the workload that checks availability.
const ApplicationsWorkload = applications.Name

const (
	newestLevel    = "the newest feature level from the start"
	noFill         = "a cluster without initial data"
	ampleResources = "no limit of memory, volumes or load, no distant node, and " + newestLevel
)

// workloads lists every workload, in the order of README.md.
var workloads = []workloadKind{
	{name: "appends", run: appends.Run, allowsKeyOrder: true},
	{name: "twins", run: twins.Run},
	{name: "keyspace", run: keyspace.Run, possible: startsEmpty, needs: noFill, omitted: exempt.FilledSkip},
	{name: "flushes", run: runFlushes, alone: true, possible: startsEmpty, needs: noFill, omitted: exempt.FilledSkip},
	{name: "connections", run: connections.Run},
	{
		name: "times", run: times.Run, omitted: exempt.WrongClocks,
		possible: func(c driver.Conditions) bool { return !c.WrongClocks && c.AtNewestLevel() }, needs: "correct clocks and " + newestLevel,
	},
	{name: "functions", run: functions.Run, possible: driver.Conditions.AtNewestLevel, needs: newestLevel, wanted: plan.Plan.Resizes},
	{name: "strings", run: longstrings.Run},
	{
		name: "rotations", run: rotations.Run, allowsKeyOrder: true, omitted: exempt.ScarcitySkip,
		possible: hasAmpleResources, needs: ampleResources,
		wanted: func(p plan.Plan) bool { return p.Limits.Effort > 0 || p.Work.Long > 0 },
	},
	{name: "loads", run: loads.Run, allowsKeyOrder: true},
	{
		name: "laggards", run: laggards.Run, alone: true, allowsKeyOrder: true, omitted: exempt.FaultsSkip,
		possible: mayTimeJobs, needs: "a simulation without faults, no memory or volume limit, and " + newestLevel,
		wanted: func(p plan.Plan) bool { return p.Seed%16 == 3 }, // so that a short campaign meets it
	},
	{
		name: "fills", run: fills.Run, last: fills.EmptyAndWrite,
		possible: driver.Conditions.LimitsSpace, needs: "a memory or volume limit",
		wanted: planLimitsSpace,
	},
	{
		name: "evictions", run: evictions.Run, alone: true, allowsKeyOrder: true,
		possible: mayEvict, needs: "a memory limit of at least 20 KB, no volume limit, and " + newestLevel,
		wanted: func(p plan.Plan) bool { return p.Work.Evicting > 0 && p.Seed%2 == 1 }, // the other seeds are left to the other workloads
	},
	{
		name: "pubsub", run: pubsub.Run, possible: driver.Conditions.AtNewestLevel, needs: newestLevel,
		wanted: testsMessages,
	},
	{
		name: "events", run: events.Run, possible: driver.Conditions.AtNewestLevel, needs: newestLevel,
		wanted: testsEvents,
	},
	{
		name: "caches", run: caches.Run, possible: driver.Conditions.AtNewestLevel, needs: newestLevel,
		wanted: testsCaches,
	},
	{
		name: "replicas", run: replicas.Run, possible: driver.Conditions.AtNewestLevel, needs: newestLevel,
		wanted: func(p plan.Plan) bool { return p.Work.Sessions >= 0.5 },
	},
	{
		name: "users", run: users.Run, possible: mayHaveUsers, needs: "a directory group and " + newestLevel, omitted: exempt.StaticSkip,
		wanted: func(plan.Plan) bool { return true },
	},
	{name: "queues", run: queues.Run, allowsKeyOrder: true, wanted: func(p plan.Plan) bool { return p.Work.Blocking+p.Work.Queues > 0 }},
	{
		name: jobs.Name, run: jobs.Run, allowsKeyOrder: true, possible: driver.Conditions.AtNewestLevel, needs: newestLevel,
		wanted: func(p plan.Plan) bool { return p.Work.Jobs > 0 || strikesMaster(p) },
	},
	{name: "backups", run: backups.Run, wanted: func(p plan.Plan) bool { return p.Work.Backups > 0 }},
	{name: "streams", run: streams.Run, allowsKeyOrder: true, wanted: func(p plan.Plan) bool { return p.Work.Streams > 0 }},
	{name: "expiry", run: expiry.Run, allowsKeyOrder: true, wanted: func(p plan.Plan) bool { return p.Work.Expiring+p.Work.Extended > 0 }},
	{
		name: "purges", run: purges.Run, alone: true, allowsKeyOrder: true, omitted: exempt.ScarcitySkip,
		possible: mayPurge, needs: "a simulation with correct clocks, " + ampleResources,
		wanted: func(p plan.Plan) bool { return p.Work.Expiring > 0 && !p.Lasting.Enabled() && p.Seed%8 == 5 },
	},
	{
		name: "drains", run: drains.Run, alone: true, allowsKeyOrder: true, omitted: exempt.ScarcitySkip,
		possible: mayDrain, needs: "a simulation with " + ampleResources,
		wanted: func(p plan.Plan) bool { return p.Work.Scripts > 0 && !p.Lasting.Enabled() && p.Seed%16 == 6 },
	},
	{
		name: switches.Name, run: switches.Run, allowsKeyOrder: true, wanted: strikesMaster, omitted: exempt.StaticSkip,
		possible: maySwitch, needs: "a directory group, no memory or volume limit, and " + newestLevel,
	},
	{name: "slots", run: slots.Run, last: slots.AwaitReplicas, allowsKeyOrder: true},
	{
		name: ApplicationsWorkload, run: applications.Run, allowsKeyOrder: true, omitted: exempt.ScarcitySkip,
		possible: mayRunApplications, needs: "no volume limit, lasting faults if there is a memory limit, and " + newestLevel,
		wanted: testsApplications,
	},
}

// runFlushes runs one of the two workloads that send FLUSHALL. They share a row, because each row that runs alone takes seeds
// away from all other workloads.
func runFlushes(w *driver.Workload) {
	if w.Conditions.AtNewestLevel() && w.Rand.IntN(3) == 0 {
		functions.RunFlushes(w)
	} else {
		keyspace.RunFlushes(w)
	}
}

func planLimitsSpace(p plan.Plan) bool { return ConditionsOf(p).LimitsSpace() }

func strikesMaster(p plan.Plan) bool {
	return slices.ContainsFunc(p.Strikes, func(s plan.Strike) bool { return s.Target.Master })
}

func maySwitch(c driver.Conditions) bool { return c.AtNewestLevel() && !c.Static && !c.LimitsSpace() }

func mayTimeJobs(c driver.Conditions) bool {
	return c.Calm && c.AtNewestLevel() && !c.LimitsSpace()
}

func mayPurge(c driver.Conditions) bool { return c.Simulated && !c.WrongClocks && hasAmpleResources(c) }

func mayDrain(c driver.Conditions) bool { return c.Simulated && hasAmpleResources(c) }

func hasAmpleResources(c driver.Conditions) bool {
	return c.AtNewestLevel() && !c.LimitsSpace() && c.UnreadBytes == 0 && c.FarRoundTrip == 0
}

func mayEvict(c driver.Conditions) bool {
	return c.AtNewestLevel() && c.MemoryBytes >= evictions.MinMemoryBytes && c.VolumeBytes == 0
}

// mayHaveUsers is true for few plans, so the users workload runs in all of them.
func mayHaveUsers(c driver.Conditions) bool { return c.AtNewestLevel() && !c.Static }

func mayRunApplications(c driver.Conditions) bool {
	hasDiskSpace := c.VolumeBytes == 0 || (c.Filled && c.MemoryBytes > 0) // the memory limit then bounds the data
	return c.AtNewestLevel() && hasDiskSpace && (c.MemoryBytes == 0 || c.LastingFrom > 0)
}

func startsEmpty(c driver.Conditions) bool { return !c.Filled }
