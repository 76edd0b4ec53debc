package node

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/coordinator"
)

// The marks of this package; [Marks] explains them.
const (
	markRepeated        = "node/command-repeated"
	markMemberSilent    = "node/member-silent"
	markWithdrawn       = "node/withdrawn"
	markMemberBack      = "node/member-back"
	markMemberRestarted = "node/member-reborn"
	markHeartbeatsLate  = "node/pulse-late"
	markHeartbeatStale  = "node/beat-stale"
	markOwnersMoved     = "node/owners-moved"
	markHostedEarly     = "node/hosted-before-recovery"
	markHostedDamaged   = "node/hosted-damaged"
	markDiskFull        = "node/disk-full"
	markReclaimedShort  = "node/reclaimed-short"
	markReclaimedIdle   = "node/reclaimed-idle"
	markLogsFull        = "node/logs-full"
	markLogMemoryFull   = "node/log-memory-full"
	markHandedOver      = "node/handed-over"
	markKept            = "node/hand-over-incomplete"
	markLedMeanwhile    = "node/led-while-leaving"
)

// Marks returns the marks of a node, of the stores on it and of its coordinator.
func Marks() []actors.Mark {
	return append([]actors.Mark{
		{Name: markRepeated, Meaning: "a duplicate command in the log was answered from its session's saved reply"},
		{Name: markMemberSilent, Meaning: "another node was silent for an election timeout"},
		{Name: markWithdrawn, Meaning: "a node gave up its clients and roles because its links were lossy or too slow"},
		{Name: markMemberBack, Meaning: "a node that was silent responded again"},
		{Name: markMemberRestarted, Meaning: "another node restarted before it was detected as down"},
		{Name: markHeartbeatsLate, Meaning: "a node that had been suspended did not mark other nodes as silent"},
		{Name: markHeartbeatStale, Meaning: "a duplicate or late heartbeat from another node did not count as a sign of life"},
		{Name: markOwnersMoved, Meaning: "a replica reported voters that differ from the cluster map"},
		{Name: markHostedEarly, Meaning: "a node was asked to host a group before it had read its journal"},
		{Name: markHostedDamaged, Meaning: "a group with no records was treated as damaged because the journal is damaged"},
		{Name: markDiskFull, Meaning: "a node's partitions rejected growth because its disk was full"},
		{Name: markReclaimedShort, Meaning: "a node started to reclaim disk space because little was left"},
		{Name: markReclaimedIdle, Meaning: "an idle node started to reclaim disk space from obsolete data"},
		{Name: markLogMemoryFull, Meaning: "the logs filled their share of the memory, so one was selected for compaction"},
		{Name: markLogsFull, Meaning: "a node's logs exceeded their total limit, so the longest was selected for compaction"},
		{Name: markHandedOver, Meaning: "a node that was shutting down transferred all its leaderships"},
		{Name: markKept, Meaning: "a node that was shutting down could not transfer all its leaderships"},
		{Name: markLedMeanwhile, Meaning: "a node that was shutting down was elected leader"},
	}, coordinator.Marks()...)
}
