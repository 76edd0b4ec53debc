package peer

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// The marks of this package. [Marks] explains them.
const (
	markBeginsDamaged      = "peer/begins-damaged"
	markPanicked           = "peer/panicked"
	markSnapshotLost       = "peer/snapshot-lost"
	markRestored           = "peer/restored"
	markRestoredInVain     = "peer/restored-in-vain"
	markStateDropped       = "peer/state-dropped"
	markOverCeiling        = "peer/over-ceiling"
	markCopyDropped        = "peer/copy-dropped"
	markRefusedUnlogged    = "peer/refused-unlogged"
	markParked             = "peer/parked-for-space"
	markEntriesParked      = "peer/entries-parked"
	markEntriesDivided     = "peer/entries-divided"
	markEntriesDropped     = "peer/entries-dropped"
	markFetchFailed        = "peer/fetch-failed"
	markCapturedEarly      = "peer/captured-when-asked"
	markSnapshotDamaged    = "peer/snapshot-damaged"
	markCaptureGivenUp     = "peer/capture-given-up"
	markCaptureObsolete    = "peer/capture-obsolete"
	markFollowerRead       = "peer/follower-read"
	markMetLock            = "peer/met-lock"
	markEviction           = "peer/eviction"
	markAwaitedEviction    = "peer/awaited-eviction"
	markAwaitsFeed         = "peer/awaits-feed"
	markThrottled          = "peer/throttled"
	markAwaitsMemory       = "peer/awaits-memory"
	markReadAwaitsMemory   = "peer/read-awaits-memory"
	markSwept              = "peer/swept"
	markUploadRefused      = "peer/upload-refused"
	markAbandoned          = "peer/commands-abandoned"
	markRefusedRestoring   = "peer/turned-away"
	markChangeAnswered     = "peer/change-done-already"
	markRemoved            = "peer/left"
	markReAdded            = "peer/recalled"
	markSliced             = "peer/job-suspended"
	markDelayed            = "peer/delayed-for-memory"
	markNoMemoryForEntries = "peer/no-memory-for-entries"
	markHeldByCapture      = "peer/held-by-capture"
	markHeldByCompaction   = "peer/held-by-compaction"
	markHeldByLoad         = "peer/held-by-load"
	markLoadedToSend       = "peer/loaded-to-send"
	markKeptForArchive     = "peer/kept-for-archive"
	markLoadedToApply      = "peer/loaded-to-apply"
	markWaitsForLink       = "peer/read-waits-for-link"
	markReleasedGone       = "peer/released-entries-gone"
	markDownloadGone       = "peer/download-gone"

	// MarkStateRebuilt is reached when a running replica returns to its own snapshot, and applies entries a second time.
	MarkStateRebuilt = "peer/state-rebuilt"

	markCompared           = "peer/compared"
	markDigestSkipped      = "peer/digest-skipped"
	markDigestGaveWay      = "peer/digest-gave-way"
	markDigestLackedMemory = "peer/digest-lacked-memory"
	markDigestsDiffer      = "peer/digests-differ"
	markQuarantined        = "peer/quarantined"
	markErased             = "peer/erased"
)

// Marks returns the marks of a peer, including its replica's marks: see [raft.Mark].
func Marks() []actors.Mark {
	return append([]actors.Mark{
		{Name: markBeginsDamaged, Meaning: "a replica started with corrupt or missing data"},
		{Name: markDelayed, Meaning: "a command waited because the log or a snapshot had no memory for it"},
		{Name: markHeldByCapture, Meaning: "a leader started a leadership transfer because commands waited for its slow snapshot"},
		{Name: markHeldByCompaction, Meaning: "a leader started a leadership transfer because commands waited for its node to free disk space"},
		{Name: markHeldByLoad, Meaning: "a leader started a leadership transfer because it could not read committed entries from its journal"},
		{Name: markNoMemoryForEntries, Meaning: "a follower dropped entries because it had no memory for them"},
		{Name: markLoadedToSend, Meaning: "a message to a follower waited for entries that had left memory"},
		{Name: markKeptForArchive, Meaning: "a snapshot replaced entries that the archive lacked, so the replica kept them"},
		{Name: markLoadedToApply, Meaning: "entries that had left memory were read again to apply them"},
		{Name: markWaitsForLink, Meaning: "a read with a long result waited because the link to its client was backed up"},
		{Name: markReleasedGone, Meaning: "a follower needed entries that had left both memory and the journal"},
		{Name: markSnapshotLost, Meaning: "the snapshot that a replica needed at startup was lost"},
		{Name: markRestored, Meaning: "a fetched snapshot replaced the state machine"},
		{Name: markRestoredInVain, Meaning: "the log had overtaken a fetched snapshot by the time the snapshot was loaded"},
		{Name: markStateDropped, Meaning: "a follower dropped its state before it loaded a fetched snapshot"},
		{Name: MarkStateRebuilt, Meaning: "a follower rebuilt the state that it had dropped, because a fetched snapshot was not installed"},
		{Name: markFollowerRead, Meaning: "a follower answered a linearizable read from its own state"},
		{Name: markEviction, Meaning: "a leader proposed to evict keys"},
		{Name: markAwaitedEviction, Meaning: "a command waited for eviction because a node was full"},
		{Name: markAwaitsFeed, Meaning: "a long command that publishes waited until earlier messages were delivered"},
		{Name: markThrottled, Meaning: "a leader delayed a command, because clients were outrunning a change of the partition count"},
		{Name: markAwaitsMemory, Meaning: "a large command waited for its turn to use the node's working memory"},
		{Name: markReadAwaitsMemory, Meaning: "a large read waited for its turn to use the node's working memory"},
		{Name: markSwept, Meaning: "a leader proposed to free the pieces or the long replies of silent clients"},
		{Name: markUploadRefused, Meaning: "a leader refused a command that can never fit into the node's working memory"},
		{Name: markOverCeiling, Meaning: "a command added more data than its entry permitted, so the leader asked for disk space"},
		{Name: markCopyDropped, Meaning: "a leader did not log a second copy of a command, because it was long or disk space was short"},
		{Name: markRefusedUnlogged, Meaning: "a write was rejected without a log entry, because a disk had no space even for the entry"},
		{Name: markParked, Meaning: "a write waited until its node had granted disk space for it"},
		{Name: markEntriesParked, Meaning: "a follower kept entries back until its node had granted disk space for them"},
		{Name: markEntriesDivided, Meaning: "a follower divided a message that was too long for the free space on its disk"},
		{Name: markEntriesDropped, Meaning: "a follower ignored entries for which its disk had no space"},
		{Name: markFetchFailed, Meaning: "a snapshot that a replica needed could not be fetched"},
		{Name: markCapturedEarly, Meaning: "a snapshot was started early on request"},
		{Name: markSnapshotDamaged, Meaning: "a running replica found that its latest snapshot was damaged"},
		{Name: markCaptureGivenUp, Meaning: "a snapshot was abandoned because the state was about to be replaced"},
		{Name: markCaptureObsolete, Meaning: "a snapshot started over because most of its data had been deleted"},
		{Name: markMetLock, Meaning: "a command waited for a key that a round had locked"},
		{Name: markAbandoned, Meaning: "clients received an unknown outcome because the leader stepped down"},
		{Name: markRefusedRestoring, Meaning: "a replica received a request while it was still being restored"},
		{Name: markPanicked, Meaning: "a replica stopped because its state machine panicked"},
		{Name: markCompared, Meaning: "a replica compared its digest with the digests of all voters"},
		{Name: markDigestGaveWay, Meaning: "a snapshot canceled a digest"},
		{Name: markDigestSkipped, Meaning: "a comparison began while a replica was writing a snapshot"},
		{Name: markDigestLackedMemory, Meaning: "a digest was canceled because it kept too many old values"},
		{Name: markDigestsDiffer, Meaning: "a replica received a digest that differed from its own"},
		{Name: markQuarantined, Meaning: "a replica stopped because its data differed from a majority's"},
		{Name: markErased, Meaning: "a stopped replica deleted its data in order to be rebuilt"},
		{Name: markRemoved, Meaning: "a replica stopped because it was removed from its group"},
		{Name: markReAdded, Meaning: "a removed replica was restarted because it was added again"},
		{Name: markSliced, Meaning: "a turn ended in the middle of a long entry or query"},
		{Name: markDownloadGone, Meaning: "a client requested a piece of a large reply that the replica does not have"},
		{Name: markChangeAnswered, Meaning: "a membership change was requested that had already been made"},
	}, marksOfRaft()...)
}

func marksOfRaft() (list []actors.Mark) {
	for _, m := range raft.EveryMark() {
		list = append(list, actors.Mark{Name: m.String(), Meaning: m.Meaning()})
	}
	return list
}

// markGate leaves the mark of a gate at which a command begins to wait.
func markGate(ctx actors.Context, rule *gateRule) { ctx.Mark(rule.mark) }

// markReplica passes on the marks of the replica.
func markReplica(ctx actors.Context, marks raft.Marks) {
	for m := range marks.All() {
		ctx.Mark(m.String())
	}
}

// markMachine passes on the marks of the state machine.
func markMachine(ctx actors.Context, m Marker) {
	for _, name := range m.Reached() {
		ctx.Mark(name)
	}
}
