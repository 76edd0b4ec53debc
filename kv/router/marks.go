package router

import "github.com/understudy-kv/understudy/actors"

// The marks of this package. [Marks] explains them.
const (
	markUnknown          = "client/outcome-unknown"
	markNoEffect         = "client/failed-for-certain"
	markRedirectLoop     = "client/redirected-in-circles"
	markSilentLeader     = "client/leader-silent"
	markResent           = "client/resent"
	markElsewhere        = "client/sent-elsewhere"
	markLeaderOutsideMap = "client/leader-outside-map"
	markOverloaded       = "client/leader-overloaded"
	markFailedOverloaded = "client/crowded-out"
	markLate             = "client/late-answer"
	markLimitReached     = "client/no-room-in-batch"
	markMapAgain         = "client/map-asked-again"
	markUploaded         = "client/command-in-pieces"
	markScriptSpans      = "client/script-spans-partitions"
	markReadTwice        = "client/read-twice"
	markReadChanged      = "client/changed-between-reads"
	markBlocked          = "client/blocked"
	markScriptAttached   = "client/script-attached"
	markCountMissing     = "client/script-lacks-count"
	markUnpredictable    = "client/script-unpredictable"
	markMisplaced        = "client/misplaced"
	markWaiterMoved      = "client/waiter-moved"
	markPremature        = "client/partition-below-level"

	markMirrorBusy            = "client/mirror-busy"
	markAwaitsCaller          = "client/reply-awaits-room"
	markReadsDivided          = "client/reads-divided"
	markWritersExpected       = "client/writers-expected"
	markWritesGathered        = "client/writes-gathered"
	markConfirmationsGathered = "client/confirmations-gathered"
)

// Marks returns the marks of a client.
func Marks() []actors.Mark {
	return []actors.Mark{
		{Name: markUnknown, Meaning: "a write ended without a reply, so its outcome is unknown"},
		{Name: markNoEffect, Meaning: "a call ended without a reply but is known to have had no effect"},
		{Name: markRedirectLoop, Meaning: "a leader hint was ignored because redirects had formed a loop"},
		{Name: markSilentLeader, Meaning: "a client stopped using a leader that did not respond"},
		{Name: markUploaded, Meaning: "a large command was sent in pieces"},
		{Name: markScriptAttached, Meaning: "a call was resent with the text of a script that its store lacked"},
		{Name: markScriptSpans, Meaning: "a script was resent to the coordinator because it used a key of another partition"},
		{Name: markCountMissing, Meaning: "a script was undone and resent because it needed a number of subscribers"},
		{Name: markUnpredictable, Meaning: "a router gave up predicting the channels of a script, and used the coordinator"},
		{Name: markReadTwice, Meaning: "a read across partitions needed a second pass, because a key might have changed recently"},
		{Name: markReadChanged, Meaning: "a key changed between the two passes of a read across partitions"},
		{Name: markMisplaced, Meaning: "a call reached a partition from which one of its keys had moved"},
		{Name: markWaiterMoved, Meaning: "a blocked client followed its keys to other partitions"},
		{Name: markBlocked, Meaning: "a call was returned because it waited for a lock or for another partition"},
		{Name: markPremature, Meaning: "a call was returned because its partition lacked a feature level that the map had"},
		{Name: markAwaitsCaller, Meaning: "a call waited until its caller had memory for the reply, or had divided the call"},
		{Name: markReadsDivided, Meaning: "a series of reads was replaced by one call for each command"},
		{Name: markWritersExpected, Meaning: "a router made its next writes wait until the writers of a wave had returned"},
		{Name: markWritesGathered, Meaning: "writes waited for more writes, to share a batch"},
		{Name: markConfirmationsGathered, Meaning: "confirmations waited for the previous read at a follower, to share the next"},
		{Name: markMirrorBusy, Meaning: "a mirror needed several turns for an update"},
		{Name: markResent, Meaning: "a call was resent to a leader that was answering other calls"},
		{Name: markElsewhere, Meaning: "pending calls were resent to another node that turned out to be the leader"},
		{Name: markLeaderOutsideMap, Meaning: "a hint named a leader that has no replica according to the cluster map"},
		{Name: markOverloaded, Meaning: "an overloaded leader temporarily rejected a call"},
		{Name: markFailedOverloaded, Meaning: "a call failed without effect because of overload"},
		{Name: markLate, Meaning: "a reply arrived for a call that had already finished"},
		{Name: markLimitReached, Meaning: "a call was resent because its batch had reached a limit"},
		{Name: markMapAgain, Meaning: "the cluster map was requested again because no reply arrived"},
	}
}

// note records a mark for the next [Actor.Flush], because most of the actor's functions have no context.
func (a *Actor) note(mark string) { a.marks = append(a.marks, mark) }

func (a *Actor) reportMarks(ctx actors.Context) {
	for _, m := range a.marks {
		ctx.Mark(m)
	}
	a.marks = a.marks[:0]
}
