package router

import (
	"cmp"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A DirectRead is a short read of one partition that the replica on the caller's own node answers at once, without
// passing the [Actor]. So it is not ordered with any [Call]: the caller must have none pending that it may not overtake.
type DirectRead struct {
	store.ShortRead
	// Session is as in a [Call].
	Session *Session
	// Confirmation, unless nil, is done and covers this read.
	Confirmation *Confirmation
	// Partition is where the keys are. [Client.DirectReads] sets it.
	Partition int

	request message.DirectRead
	floor   *floor // of the partition, for a pooled session
}

// Observed reports the stamp of a direct read to an [Actor], so that later writes are stamped above it.
type Observed struct {
	Stamp uint64
	// Call, unless nil, is the finished read, so that a trace can show it. The actor does not use it.
	Call *Call
}

// DirectReads returns a function that tries a read at the replica of a partition on the client's own node, and reports
// whether the read has results. The argument returns the function that asks an actor of that node, as an engine of
// actors/hollywood does.
func (c *Client) DirectReads(asker func(name string) func(actors.Message) bool) func(partition int, r *DirectRead) bool {
	type replica struct {
		ask   func(actors.Message) bool
		floor *floor
	}
	list := func() *[]replica {
		var replicas []replica
		for i, floor := range *c.floors.Load() {
			replicas = append(replicas, replica{asker(message.PeerName(wire.Group(i))), floor})
		}
		return &replicas
	}
	var known shared[[]replica]
	known.Store(list())
	return func(partition int, r *DirectRead) bool {
		replicas := known.Load()
		if partition >= len(*replicas) { // groups have been added
			replicas = list()
			known.Store(replicas)
		}
		r.Partition, r.floor = partition, (*replicas)[partition].floor
		if !r.Try((*replicas)[partition].ask) {
			return false
		}
		c.queue.observed.raise(r.request.Stamp)
		return true
	}
}

// Try passes the read to a function that asks a replica, and reports whether it has results.
func (r *DirectRead) Try(ask func(question actors.Message) bool) bool {
	s, reached := r.Session, raft.Stamp(0)
	if s != nil {
		// Only the actor can verify a token, which it does at the session's first call, or keep MaxStaleness.
		if s.cluster.get() == 0 || s.config.MaxStaleness != 0 {
			return false
		}
		if s.config.Pooled && (r.floor == nil || s.announcements.Load() > r.floor.announcements.Load()) {
			return false
		}
		reached = s.reached(r.floor)
	}
	g := r.Confirmation.grantFor(r.Partition)
	r.request = message.DirectRead{Query: &r.ShortRead, Reached: reached, Confirmed: g.confirmed}
	for i := range r.Ops {
		r.request.Timed = r.request.Timed || r.Ops[i].Kind == store.Do // any Redis command may use the time, as XPENDING does
	}
	if !ask(&r.request) {
		return false
	}
	r.Confirmation.noteRead(r.Partition, g, r.request.Observed)
	if s != nil {
		s.Observe(cmp.Or(r.request.Observed, r.request.Stamp))
	}
	return true
}

// NeedsConfirmation reports whether a read without results might succeed with a new [Confirmation].
func (r *DirectRead) NeedsConfirmation() bool { return r.Session == nil && r.request.NeedsConfirmation }

// Stamp returns the timestamp of the state that the read observed.
func (r *DirectRead) Stamp() uint64 { return uint64(r.request.Stamp) }
