package peer

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// The marks of this package. [Marks] explains them.
const (
	markBeginsDamaged    = "peer/begins-damaged"
	markSnapshotLost     = "peer/snapshot-lost"
	markRestored         = "peer/restored"
	markRestoredInVain   = "peer/restored-in-vain"
	markRefusedUnlogged  = "peer/refused-unlogged"
	markParked           = "peer/parked-for-space"
	markEntriesDropped   = "peer/entries-dropped"
	markFetchFailed      = "peer/fetch-failed"
	markCapturedEarly    = "peer/captured-when-asked"
	markSnapshotDamaged  = "peer/snapshot-damaged"
	markCaptureGivenUp   = "peer/capture-given-up"
	markAbandoned        = "peer/commands-abandoned"
	markRefusedRestoring = "peer/turned-away"
	markChangeAnswered   = "peer/change-done-already"
	markRemoved          = "peer/left"
	markReAdded          = "peer/recalled"
	markSliced           = "peer/job-suspended"
	markDownloadGone     = "peer/download-gone"
)

// Marks returns the marks of a peer, among them those of its replica: see
// [raft.Mark].
func Marks() []actors.Mark {
	return append([]actors.Mark{
		{Name: markBeginsDamaged, Meaning: "a replica began to work that has lost a part of its memory"},
		{Name: markSnapshotLost, Meaning: "the snapshot that a replica was to begin with is lost"},
		{Name: markRestored, Meaning: "the state of a fetched snapshot took the place of the machine"},
		{Name: markRestoredInVain, Meaning: "the log had overtaken a fetched snapshot by the time its state was built"},
		{Name: markRefusedUnlogged, Meaning: "a write was refused without a log entry, because a disk had no space even for that"},
		{Name: markParked, Meaning: "a write waited until its node had granted disk space for it"},
		{Name: markEntriesDropped, Meaning: "a follower ignored entries for which its disk had no space"},
		{Name: markFetchFailed, Meaning: "a snapshot that the replica needs could not be fetched"},
		{Name: markCapturedEarly, Meaning: "a snapshot was begun before it was due, because it was asked for"},
		{Name: markSnapshotDamaged, Meaning: "the snapshot that the log rests on was found to be damaged while the replica runs"},
		{Name: markCaptureGivenUp, Meaning: "a snapshot was given up because the state is going to be another"},
		{Name: markAbandoned, Meaning: "clients were answered that the outcome of their command is not known, because the leadership ended"},
		{Name: markRefusedRestoring, Meaning: "a replica that is still being restored was sent a request"},
		{Name: markRemoved, Meaning: "a replica left because it was removed from its group"},
		{Name: markReAdded, Meaning: "a replica that had left was called back, because it was added again"},
		{Name: markSliced, Meaning: "a turn ended in the middle of a long entry or query"},
		{Name: markDownloadGone, Meaning: "a client asked for a piece of a long answer that the replica does not hold"},
		{Name: markChangeAnswered, Meaning: "a change of members was asked for that has been made"},
	}, marksOfRaft()...)
}

func marksOfRaft() (list []actors.Mark) {
	for _, m := range raft.EveryMark() {
		list = append(list, actors.Mark{Name: m.String(), Meaning: m.Meaning()})
	}
	return list
}

// markReplica passes on the marks of the replica.
func markReplica(ctx actors.Context, marks raft.Marks) {
	for m := range marks.All() {
		ctx.Mark(m.String())
	}
}

// markMachine passes on the marks of the state machine.
func markMachine(ctx actors.Context, machine StateMachine) {
	if m, marks := machine.(Marker); marks {
		for _, name := range m.Reached() {
			ctx.Mark(name)
		}
	}
}
