package goclients

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
)

// A Kind says how a command is run. A read that shares a request with a write counts as a write.
type Kind uint8

const (
	read        Kind = iota
	replicaRead      // a session read, which any replica may answer
	write
	crossPartitionRead // this kind and the next go to the coordinator
	crossPartitionWrite
	// Kinds is the number of kinds.
	Kinds
)

// String returns the label of k in the metrics.
func (k Kind) String() string {
	return [Kinds]string{"read", "replica_read", "write", "cross_partition_read", "cross_partition_write"}[k]
}

// A request is what a [Meter] remembers until the response.
type request struct {
	arrived  time.Duration
	commands uint32 // zero for a piece of a long command, which matters only if it has a problem
	kind     Kind
}

// describe reports false for a request that does no work for an application, such as a search for the leader. It counts
// commands like [store.Store.Calls], because the encoding of a batch does not show which keys belong to one caller.
func describe(to actors.Ref, q *message.Request) (r request, isWork bool) {
	if q.Target != nil {
		to = *q.Target
	}
	group, isReplica := message.GroupOf(to.Name)
	switch {
	case to.Name == wire.CoordinatorName && q.Read:
		r.kind = crossPartitionRead
	case to.Name == wire.CoordinatorName:
		r.kind = crossPartitionWrite
	case !isReplica || group == wire.DirectoryGroup:
		return r, false
	case !q.Read:
		r.kind = write
	case q.Reached != 0:
		r.kind = replicaRead
	default:
		r.kind = read
	}
	for kind := range store.KindsIn(q.Body) {
		switch {
		case kind == store.Piece:
			return r, true
		case kind == store.Begin || kind == store.Require: // they only frame and guard other operations
		case kind == store.Size || kind.IsControl(): // sessions, backups and settings use them
		default:
			r.commands++
		}
	}
	return r, r.commands > 0
}
