package journal

import "github.com/understudy-kv/understudy/actors"

// The marks of this package. [Marks] explains them.
const (
	markTailRepaired        = "journal/tail-repaired"
	markUnfinishedDropped   = "journal/unfinished-dropped"
	markReplacedLeft        = "journal/replaced-left"
	markSalvaged            = "journal/salvaged"
	markBegun               = "journal/generation-begun"
	markSwitched            = "journal/generation-switched"
	markAbandoned           = "journal/generation-abandoned"
	markBoth                = "journal/both-written"
	markCopiedInPieces      = "journal/copied-in-pieces"
	markGroupCopiedInPieces = "journal/group-copied-in-pieces"
	markLoadedForCopy       = "journal/loaded-for-copy"
	markAsked               = "journal/snapshot-asked"
	markLost                = "journal/group-lost"
	markSyncFailed          = "journal/sync-failed"
)

// Marks returns the marks of a journal.
func Marks() []actors.Mark {
	return []actors.Mark{
		{Name: markTailRepaired, Meaning: "recovery truncated an incomplete write at the end of a log"},
		{Name: markUnfinishedDropped, Meaning: "recovery found a generation left incomplete by a crash and used the previous one"},
		{Name: markReplacedLeft, Meaning: "recovery found an old generation that a crash had left behind"},
		{Name: markSalvaged, Meaning: "recovery salvaged the readable part of damaged logs"},
		{Name: markBegun, Meaning: "a new generation was started because the current one had grown"},
		{Name: markSwitched, Meaning: "the new generation replaced the current one"},
		{Name: markAbandoned, Meaning: "the new generation was deleted because the volume had no space to complete it"},
		{Name: markBoth, Meaning: "an append went to both generations because old records were still being copied"},
		{Name: markCopiedInPieces, Meaning: "old records were copied in more than one piece"},
		{Name: markGroupCopiedInPieces, Meaning: "the old records of one group were copied in more than one piece"},
		{Name: markLoadedForCopy, Meaning: "entries that had left memory were read again to copy them"},
		{Name: markAsked, Meaning: "a group was asked for a snapshot because its log takes up most of the space"},
		{Name: markLost, Meaning: "a group restarted with an empty state because its snapshot was lost"},
		{Name: markSyncFailed, Meaning: "a sync failed and the node stopped"},
	}
}
