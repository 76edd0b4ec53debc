package message

import "github.com/understudy-kv/understudy/raft"

// A DirectRead is a query that a replica answers between its turns, as an [actors.Answerer]. It never leaves the
// process. A replica that would have to wait for anything declines it, and the caller sends a [Request] instead.
type DirectRead struct {
	// Query is the state machine's input, and also receives its result.
	Query any
	// Timed says that the result may depend on the wall clock even if nothing expires.
	Timed bool
	// Reached has the same meaning as [Request.Reached].
	Reached raft.Stamp
	// Confirmed, unless zero, is the Stamp of this replica's response to a linearizable query that was sent after the
	// read began. The read then needs no lease, and Observed is set in its result.
	Confirmed raft.Stamp
	// NeedsConfirmation is set if the replica declines because it has neither a lease nor Confirmed.
	NeedsConfirmation bool
	// Stamp, Observed and Position are set as in a [Response].
	Stamp, Observed raft.Stamp
	Position        raft.Index
}
