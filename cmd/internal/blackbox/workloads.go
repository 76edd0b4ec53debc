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

// The needs of the workloads.
var (
	newestLevel    = need{"the newest feature level from the start", driver.Conditions.AtNewestLevel, exempt.OldLevelSkip}
	noFill         = need{"a cluster without initial data", func(c driver.Conditions) bool { return !c.Filled }, exempt.FilledSkip}
	directoryGroup = need{"a directory group", func(c driver.Conditions) bool { return !c.Static }, exempt.StaticSkip}
	simulation     = need{"a simulation", func(c driver.Conditions) bool { return c.Simulated }, exempt.RealSkip}
	noFaults       = need{"a simulation without faults", func(c driver.Conditions) bool { return c.Calm }, exempt.FaultsSkip}
	rightClocks    = need{"correct clocks", func(c driver.Conditions) bool { return !c.WrongClocks }, exempt.ClockSkip}
	ampleSpace     = need{"no memory or volume limit", func(c driver.Conditions) bool { return !c.LimitsSpace() }, exempt.ScarcitySkip}
	ampleResources = need{"no limit of memory, volumes or load, and no distant node", hasAmpleResources, exempt.ScarcitySkip}
	spaceLimit     = need{"a memory or volume limit", driver.Conditions.LimitsSpace, nil}
	memoryLimit    = need{"a memory limit", func(c driver.Conditions) bool { return c.MemoryBytes > 0 }, nil}
	spaceForCache  = need{"a memory limit of at least 20 KB, and no volume limit", hasSpaceForCache, exempt.ScarcitySkip}
	spaceForApps   = need{"no volume limit, and lasting faults if there is a memory limit", hasSpaceForApplications, exempt.ScarcitySkip}
)

// workloads lists every workload.
var workloads = []workloadKind{
	{name: "appends", run: appends.Run, allowsKeyOrder: true},
	{name: "twins", run: twins.Run},
	{name: "keyspace", run: keyspace.Run, needs: []need{noFill}},
	{name: "flushes", run: runFlushes, alone: true, needs: []need{noFill}},
	{name: "connections", run: connections.Run},
	{name: "times", run: times.Run, needs: []need{newestLevel}, wanted: func(p plan.Plan) bool { return ConditionsOf(p).WrongClocks }},
	{name: "functions", run: functions.Run, needs: []need{newestLevel}, wanted: plan.Plan.Resizes},
	{name: "strings", run: longstrings.Run},
	{
		name: "rotations", run: rotations.Run, allowsKeyOrder: true, needs: []need{newestLevel, ampleResources},
		wanted: func(p plan.Plan) bool { return p.Limits.Effort > 0 || p.Work.Long > 0 },
	},
	{name: "loads", run: loads.Run, allowsKeyOrder: true},
	{
		name: "laggards", run: laggards.Run, alone: true, allowsKeyOrder: true, needs: []need{newestLevel, noFaults, ampleSpace},
		wanted: func(p plan.Plan) bool { return p.Seed%16 == 3 }, // so that a short campaign meets it
	},
	{name: "fills", run: fills.Run, last: fills.EmptyAndWrite, needs: []need{spaceLimit}, wanted: planLimitsSpace},
	{
		name: "evictions", run: evictions.Run, alone: true, allowsKeyOrder: true, needs: []need{memoryLimit, newestLevel, spaceForCache},
		wanted: func(p plan.Plan) bool { return p.Work.Evicting > 0 && p.Seed%2 == 1 }, // the other seeds are left to the other workloads
	},
	{name: "pubsub", run: pubsub.Run, needs: []need{newestLevel}, wanted: testsMessages},
	{name: "events", run: events.Run, needs: []need{newestLevel}, wanted: testsEvents},
	{name: "caches", run: caches.Run, needs: []need{newestLevel}, wanted: testsCaches},
	{
		name: "replicas", run: replicas.Run, needs: []need{newestLevel},
		wanted: func(p plan.Plan) bool { return p.Work.Sessions >= 0.5 || p.Work.Mirrors > 0 },
	},
	{
		name: "users", run: users.Run, needs: []need{newestLevel, directoryGroup},
		wanted: func(plan.Plan) bool { return true }, // few plans meet its needs
	},
	{name: "queues", run: queues.Run, allowsKeyOrder: true, wanted: func(p plan.Plan) bool { return p.Work.Blocking+p.Work.Queues > 0 }},
	{
		name: jobs.Name, run: jobs.Run, allowsKeyOrder: true, needs: []need{newestLevel},
		wanted: func(p plan.Plan) bool { return p.Work.Jobs > 0 || strikesMaster(p) },
	},
	{name: "backups", run: backups.Run, wanted: func(p plan.Plan) bool { return p.Work.Backups > 0 }},
	{name: "streams", run: streams.Run, allowsKeyOrder: true, wanted: func(p plan.Plan) bool { return p.Work.Streams > 0 }},
	{name: "expiry", run: expiry.Run, allowsKeyOrder: true, wanted: func(p plan.Plan) bool { return p.Work.Expiring+p.Work.Extended > 0 }},
	{
		name: "purges", run: purges.Run, alone: true, allowsKeyOrder: true, needs: []need{newestLevel, simulation, rightClocks, ampleResources},
		wanted: func(p plan.Plan) bool { return p.Work.Expiring > 0 && !p.Lasting.Enabled() && p.Seed%8 == 5 },
	},
	{
		name: "drains", run: drains.Run, alone: true, allowsKeyOrder: true, needs: []need{newestLevel, simulation, ampleResources},
		wanted: func(p plan.Plan) bool { return p.Work.Scripts > 0 && !p.Lasting.Enabled() && p.Seed%16 == 6 },
	},
	{
		name: switches.Name, run: switches.Run, allowsKeyOrder: true, wanted: strikesMaster,
		needs: []need{newestLevel, directoryGroup, ampleSpace},
	},
	{name: "slots", run: slots.Run, last: slots.AwaitReplicas, allowsKeyOrder: true},
	{
		name: ApplicationsWorkload, run: applications.Run, allowsKeyOrder: true, needs: []need{newestLevel, spaceForApps},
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

func hasAmpleResources(c driver.Conditions) bool {
	return !c.LimitsSpace() && c.UnreadBytes == 0 && c.FarRoundTrip == 0
}

func hasSpaceForCache(c driver.Conditions) bool {
	return c.MemoryBytes >= evictions.MinMemoryBytes && c.VolumeBytes == 0
}

func hasSpaceForApplications(c driver.Conditions) bool {
	hasDiskSpace := c.VolumeBytes == 0 || (c.Filled && c.MemoryBytes > 0) // the memory limit then bounds the data
	return hasDiskSpace && (c.MemoryBytes == 0 || c.LastingFrom > 0)
}
