package coordinator

import "github.com/understudy-kv/understudy/actors"

// The marks of this package.
const (
	markOpened      = "coordinator/epoch-opened"
	markWrongGuess  = "coordinator/wrong-guess"
	markPostponed   = "coordinator/call-postponed"
	markUnreachable = "coordinator/partition-unreachable"
	markRepeated    = "coordinator/call-repeated"
	markInDoubt     = "coordinator/decision-unknown"
	markAborted     = "coordinator/call-undone"
	markBug         = "coordinator/command-panicked"
	markGathered    = "coordinator/callers-gathered"

	markMoved         = "coordinator/keys-moved"
	markMovePaused    = "coordinator/move-paused"
	markWritersHeld   = "coordinator/writers-held"
	markCopyRestarted = "coordinator/copy-restarted"
	markCopiedLocked  = "coordinator/copied-under-lock"

	markLibrariesCopied = "coordinator/libraries-copied"
	markLibrariesAhead  = "coordinator/libraries-copied-ahead"
)

// Marks returns the marks of the coordinator.
func Marks() []actors.Mark {
	return []actors.Mark{
		{Name: markOpened, Meaning: "a coordinator took over and released all partitions"},
		{Name: markWrongGuess, Meaning: "a round needed another attempt because a result was not the one guessed"},
		{Name: markPostponed, Meaning: "a call was taken out of its round, to run in a later one"},
		{Name: markUnreachable, Meaning: "a call was refused because the coordinator could not reach one of its partitions"},
		{Name: markRepeated, Meaning: "a decision was refused because one of its calls had run before or was not admitted"},
		{Name: markInDoubt, Meaning: "a coordinator did not learn whether its round was committed"},
		{Name: markAborted, Meaning: "a round committed nothing because its only call failed after a write"},
		{Name: markBug, Meaning: "a command across partitions panicked, which must never happen"},
		{Name: markGathered, Meaning: "the coordinator began to wait for the next calls of the clients that a round had answered"},
		{Name: markMoved, Meaning: "a round moved a range of keys and changed the layout"},
		{Name: markMovePaused, Meaning: "keys could not move, because a partition had no capacity or no leader"},
		{Name: markWritersHeld, Meaning: "a move locked all keys that had yet to move, because writers were outrunning the change"},
		{Name: markCopyRestarted, Meaning: "a long value changed while it was being copied to another partition"},
		{Name: markCopiedLocked, Meaning: "a long value that kept changing was copied while its key was locked"},
		{Name: markLibrariesCopied, Meaning: "a move found partitions that lacked the function libraries"},
		{Name: markLibrariesAhead, Meaning: "a round only copied function libraries, because too many partitions lacked them"},
	}
}
