package plan

import "slices"

// A Drill is a scripted fault with an exact expected outcome. It runs at the very end of a run, when the
// cluster is healed and all other checks have passed. Drills reach rules that random faults do not.
type Drill string

// The drills for clusters with a fixed map. Divergence and DamagedMemory also run in elastic clusters.
const (
	// Divergence makes one replica compute a different state. It must stop, and another node must take over.
	Divergence Drill = "divergence"
	// Panic makes a Redis command panic after it has changed keys. The command must be undone.
	Panic Drill = "panic"
	// StorePanic makes a write panic where nothing rolls it back. Only its partition may stop.
	StorePanic Drill = "store-panic"
	// DamagedMemory damages the state of one replica, and may copy the damage to others. A comparison must find it.
	DamagedMemory Drill = "damaged-memory"
	// EarlyCommands makes a leader log commands above the feature level of its store. They must be rejected.
	EarlyCommands Drill = "early-commands"
	// LongReplies pipelines reads whose replies do not fit into one response. All must be answered.
	LongReplies Drill = "long-replies"
	// ManyWaiters blocks more commands than one client sends to the leaders. They must keep their order.
	ManyWaiters Drill = "many-waiters"
	// SplitPops pops from keys of two partitions. The run stays below the feature level at which the coordinator orders
	// such keys, so the client itself must prefer the first key.
	SplitPops Drill = "split-pops"
	// Restarts restarts a node again and again, with a few writes in between. Its journal must still be compacted.
	Restarts Drill = "restarts"
	// DeadClients kills a client in the middle of long commands, on nodes with a memory budget of 8 MiB. A queue must keep
	// working. The drill needs a sizes.message of at most 75000.
	DeadClients Drill = "dead-clients"
	// BusyCatchUp lets a follower fetch a snapshot while writes continue.
	BusyCatchUp Drill = "busy-catch-up"
	// QuickestReplica changes the distances between a client and the replicas, and measures its session reads.
	QuickestReplica Drill = "quickest-replica"
)

// The drills for clusters with a fixed map whose links have lanes (network.lanes). They move data over slow links.
const (
	// Burst sends one long pipeline of writes.
	Burst Drill = "burst"
	// ParallelBursts sends many pipelines of writes at once. Short writes must not wait behind them.
	ParallelBursts Drill = "parallel-bursts"
	// LongWrites writes values of several megabytes.
	LongWrites Drill = "long-writes"
	// CatchUp restarts a follower that has missed a lot of data. It catches up from the log or from a snapshot. In half of
	// the runs, the leader compacts its log meanwhile.
	CatchUp Drill = "catch-up"
	// SlowReads reads a lot of data at once.
	SlowReads Drill = "slow-reads"
	// SlowMessages publishes long messages to a subscriber at a follower.
	SlowMessages Drill = "slow-messages"
	// StalledBurst stops a burst midway. Its calls must time out.
	StalledBurst Drill = "stalled-burst"
)

// The drills that need an [Elastic] cluster.
const (
	// FailedTransfer takes a partition away from its preferred leader before the controller sees it lead. The controller
	// must wait before it repeats the transfer.
	FailedTransfer Drill = "failed-transfer"
	// FailedMoves crashes a new node each time a replica moves to it. Other nodes must take its share.
	FailedMoves Drill = "failed-moves"
	// EmptyMember starts an initial member on an empty disk, where only nodes that joined later reach it. All
	// binaries of the run stop at feature level 3, where new nodes learn nothing about the old disk. They must not admit the member.
	EmptyMember Drill = "empty-member"
	// JoinBesideCopy adds a node while a member runs on an old copy of its disk that only the new node reaches. The new node
	// must reject that member.
	JoinBesideCopy Drill = "join-beside-copy"
	// FollowMaster moves the Sentinel master, takes leadership from it with and without a cut link, and then avoids it.
	// Leadership must reach the master in time, unless the master has a cut link or is avoided.
	FollowMaster Drill = "follow-master"
	// SlowMaster slows all disks, then the master's disk briefly, and then the master's disk for a long time. Only in the last
	// case must the leadership and the role of master leave the node.
	SlowMaster Drill = "slow-master"
	// StallingMaster stalls the master's disk again and again. Both roles must leave the node.
	StallingMaster Drill = "stalling-master"
)

// PredictedLoss stops nodes and zones of an [Elastic] cluster for good, and compares the outcome with the prediction of status.
const PredictedLoss Drill = "predicted-loss"

// Outage gives an [Elastic] cluster lasting faults that may stop partitions, and compares what clients notice with what status reports.
// Status must name a partition that has not answered for ten seconds.
const Outage Drill = "outage"

// The drills for the automatic balancing of an [Elastic] cluster.
const (
	// UnevenBytes stores data that must stay where it is, and then data that fills one server.
	UnevenBytes Drill = "uneven-bytes"
	// UnevenCalls sends loads that must move no leader, and then a steady load on one server.
	UnevenCalls Drill = "uneven-calls"
)

// The drills that fill the memory or the volumes of an [Elastic] cluster with an automatic partition count. They need a memory
// limit or a volume size, and three spare servers.
const (
	// FullGrowth adds one server or three. The keys must spread, and writes must resume.
	FullGrowth Drill = "full-growth"
	// UnevenGrowth adds three small servers, although all keys belong to one partition. The change of the partition count must
	// pause before those keys overfill a small server.
	UnevenGrowth Drill = "uneven-growth"
	// RuledGrowth and RuledReplacement are FullGrowth and FullReplacement, after an automatic rule has covered all keys.
	RuledGrowth      Drill = "ruled-growth"
	RuledReplacement Drill = "ruled-replacement"
	// FullReplacement replaces a server. Its successor must receive all its replicas.
	FullReplacement Drill = "full-replacement"
)

// FillsCluster reports whether the drill begins by filling the cluster.
func (d Drill) FillsCluster() bool { return slices.Contains(fullDrills, d) }

var (
	linkDrills  = []Drill{Burst, ParallelBursts, LongWrites, CatchUp, SlowReads, SlowMessages, StalledBurst}
	fixedDrills = append([]Drill{
		Divergence, Panic, StorePanic, DamagedMemory, EarlyCommands, LongReplies, ManyWaiters, SplitPops, Restarts, DeadClients,
		BusyCatchUp, QuickestReplica,
	}, linkDrills...)
	fullDrills    = []Drill{FullGrowth, UnevenGrowth, FullReplacement, RuledGrowth, RuledReplacement}
	elasticDrills = append([]Drill{
		Divergence, DamagedMemory, FailedTransfer, FailedMoves, EmptyMember, JoinBesideCopy, FollowMaster, SlowMaster, StallingMaster,
		PredictedLoss, Outage, UnevenBytes, UnevenCalls,
	}, fullDrills...)
)

func (d Drill) needsTypes() bool {
	typed := []Drill{Panic, StorePanic, DamagedMemory, LongReplies, ManyWaiters, SplitPops, DeadClients}
	return slices.Contains(typed, d) || slices.Contains(linkDrills, d)
}

// validateDrills rejects drills that are unknown, or meant for the other kind of cluster.
func (e Elastic) validateDrills(field string, drills ...Drill) error {
	allowed, cluster := fixedDrills, "a static cluster"
	if e.Enabled() {
		allowed, cluster = elasticDrills, "an elastic cluster"
	}
	for _, d := range drills {
		if d != "" && !slices.Contains(allowed, d) {
			return badField(field, "must be one of %v in %s, not %q", allowed, cluster, d)
		}
	}
	return nil
}
