package archive

import (
	"math"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A release is the last notice that the replicas of a partition were sent.
type release struct {
	index raft.Index
	at    time.Duration
}

// releaseEntries notifies all replicas of the entries that are durable in the archive, which they then need not keep. An
// unchanged notice is repeated at times, because it may have been lost, or a replica may have restarted.
func (f *Follower) releaseEntries(ends []backup.LogEnd) {
	for partition, end := range ends[:min(len(ends), len(f.m.Owners))] {
		if partition == len(f.released) {
			f.released = append(f.released, release{})
		}
		index, last := min(end.Index, f.copiedByAll(partition)), &f.released[partition]
		if index == 0 || (index == last.index && f.ctx.Now() < last.at+f.config.Tuning.IdleInterval) {
			continue
		}
		*last = release{index, f.ctx.Now()}
		notice := message.Request{Read: true, LogFrom: math.MaxInt64, Archived: index} // an earlier release answers with an empty page
		for _, holder := range f.m.Holders(partition) {
			f.ctx.Send(actors.Ref{Node: actors.NodeID(holder), Name: message.PeerName(wire.Group(partition))}, notice)
		}
	}
}

// copiedByAll returns the last entry of a partition that no generation still has to copy.
func (f *Follower) copiedByAll(partition int) raft.Index {
	least := raft.Index(math.MaxInt64)
	for _, t := range f.tasks {
		if ends := t.writer.state.ends; partition < len(ends) && ends[partition].Index != 0 {
			least = min(least, ends[partition].Index)
		}
	}
	return least
}
