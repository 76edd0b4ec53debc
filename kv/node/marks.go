package node

import "github.com/understudy-kv/understudy/actors"

// The marks of this package; [Marks] explains them.
const (
	markRepeated        = "node/command-repeated"
	markMemberSilent    = "node/member-silent"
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
	markHandedOver      = "node/handed-over"
	markKept            = "node/hand-over-incomplete"
	markLedMeanwhile    = "node/led-while-leaving"
)

// Marks returns the marks of a node and of the stores on it.
func Marks() []actors.Mark {
	return []actors.Mark{
		{Name: markRepeated, Meaning: "a command was in the log again, and was answered with what its session remembered"},
		{Name: markMemberSilent, Meaning: "another node was silent for an election timeout"},
		{Name: markMemberBack, Meaning: "a node that was silent is heard again"},
		{Name: markMemberRestarted, Meaning: "another node came back as a new process without having been missed"},
		{Name: markHeartbeatsLate, Meaning: "a node that was suspended itself took no other for silent"},
		{Name: markHeartbeatStale, Meaning: "a heartbeat of another node that is repeated or late did not count as a sign of life"},
		{Name: markOwnersMoved, Meaning: "a replica told of other voters than those of the map"},
		{Name: markHostedEarly, Meaning: "a node was asked to host a group before it had read its journal"},
		{Name: markHostedDamaged, Meaning: "a group without any record was taken for damaged, because the journal is damaged"},
		{Name: markDiskFull, Meaning: "a node had its partitions refuse to grow because its disk was full"},
		{Name: markReclaimedShort, Meaning: "a node began to free disk space because little was left"},
		{Name: markReclaimedIdle, Meaning: "an idle node began to free the disk space of obsolete data"},
		{Name: markLogsFull, Meaning: "the logs of a node were too long together, and the longest was to be compacted"},
		{Name: markHandedOver, Meaning: "a node that is going to be stopped handed over all that it led"},
		{Name: markKept, Meaning: "a node that is going to be stopped could not hand over all that it led"},
		{Name: markLedMeanwhile, Meaning: "a node that is going to be stopped was elected"},
	}
}
