package router

import "github.com/understudy-kv/understudy/raft/message"

// An answer is what a response means for the copy of a request that it answers.
type answer uint8

const (
	noAnswer answer = iota
	// inDoubt: the node cannot tell whether the copy will have an effect, or its response is of a later release.
	inDoubt
	// replied: the response holds the store's reply, or a piece of it.
	replied
	// working: the node is still working on the request.
	working
	// rejected: no node would ever accept the request.
	rejected

	// The other answers are refusals. The copy has had no effect, but a later copy may be accepted.

	notLeader
	parked      // the pop of a waiter has no turn
	overloaded  // the leader has no capacity
	diskFull    // a replica has no disk space, so less load would not help
	locked      // a key is locked, or the coordinator cannot reach a partition
	premature   // the partition has yet to reach the feature level of the command
	disputed    // the replicas hold different data, and no majority has decided
	handingOver // the leader takes no commands for a moment, although it has capacity
	ahead       // the node has yet to verify the stamp that a user's request names
	denied      // the user may not send the request
)

func (a answer) isRefusal() bool { return a >= notLeader }

// classify returns the meaning of a response. No other function looks at the text of a refusal.
func classify(r *message.Response) answer {
	switch r.Outcome {
	case message.Done, message.Piece:
		return replied
	case message.Working:
		return working
	case message.Refused:
		return rejected
	case message.Denied:
		return denied
	case message.NotLeader:
		return notLeader
	case message.Parked:
		return parked
	case message.Overloaded:
		switch string(r.Body) {
		case message.DiskFull:
			return diskFull
		case message.Blocked:
			return locked
		case message.Premature:
			return premature
		case message.Disputed:
			return disputed
		case message.HandingOver:
			return handingOver
		case message.Ahead:
			return ahead
		}
		return overloaded
	}
	return inDoubt
}
