package message

import (
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
)

// A CatchUp describes how far a replica is from following its leader's log.
type CatchUp struct {
	Stage CatchUpStage
	// Percent is the progress of [FetchingSnapshot] or [LoadingSnapshot].
	Percent uint8
	// Outrun, on a leader, lists the followers that had to start again because their backlog exceeded its bound.
	Outrun []raft.ID
}

// A CatchUpStage says what a replica that is behind is doing.
type CatchUpStage uint8

// The stages. Their numbers are part of the format.
const (
	FollowingLog     CatchUpStage = iota // also for a leader, and for earlier releases
	ReplayingLog                         // it needs no snapshot, but applies entries long after they were committed
	AwaitingTransfer                     // other snapshots are transferred first
	AwaitingSpace                        // the snapshot does not fit on its disk
	FetchingSnapshot
	LoadingSnapshot
)

// NeedsSnapshot reports whether the replica cannot store entries until it has installed a snapshot.
func (s CatchUpStage) NeedsSnapshot() bool { return s > ReplayingLog }

// String describes the stage.
func (s CatchUpStage) String() string {
	switch s {
	case FollowingLog:
		return "following the log"
	case ReplayingLog:
		return "replaying the log"
	case AwaitingTransfer:
		return "queued for a snapshot"
	case AwaitingSpace:
		return "waiting for disk space"
	case FetchingSnapshot:
		return "fetching a snapshot"
	case LoadingSnapshot:
		return "loading a snapshot"
	}
	return "catching up"
}

func (c CatchUp) appendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(c.Stage))
	b = field.AppendNumber(b, 2, uint64(c.Percent))
	for _, id := range c.Outrun {
		b = field.AppendNumber(b, 3, uint64(id))
	}
	return b
}

func (c *CatchUp) decode(b []byte) error {
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			c.Stage = CatchUpStage(d.Byte())
		case 2:
			c.Percent = d.Byte()
		case 3:
			id := raft.ID(d.Uint())
			d.Check(id != raft.None && len(c.Outrun) < maxListed)
			c.Outrun = append(c.Outrun, id)
		}
	}
	return d.Err("catch-up")
}
