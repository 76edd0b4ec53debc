package peer

import (
	"bytes"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// The journal cannot refuse what a replica has put into its log, and a burst of writes can fill a small volume
// before the node has seen any of them. So a replica takes only its share of the free space unasked. Beyond
// that it parks commands, and entries from its leader, until its owner has answered a [SpaceRequest]. To the
// sender that is a slow network.

// SpaceRequest asks the owner of a peer for disk space. A peer has one at a time.
type SpaceRequest struct {
	Group raft.GroupID
	Bytes int
	For   Purpose
}

// A Purpose says how much depends on a [SpaceRequest].
type Purpose uint8

// The purposes.
const (
	NewGrowth      Purpose = iota // a command that may need more space
	AcceptedGrowth                // such commands, in entries of a leader
	Essential                     // deletions, or entries without which the group cannot continue
)

// SpaceAnswer answers a [SpaceRequest].
type SpaceAnswer struct {
	Granted bool
	// Busy says that the space is not there yet, but is being freed.
	Busy bool
}

type admission struct {
	pending int          // bytes admitted and not applied
	retired int          // snapshotState.appliedData when pending was last reduced
	parked  []parked     // the first waits for the answer
	dropped bool         // the last entries that were parked have found no space
	answer  *SpaceAnswer // while a command that was parked is received again
}

// parked is a command with its client, or a message with entries and its sender.
type parked struct {
	space   SpaceRequest
	command message.Request
	client  client
	entries *raft.Message
	since   time.Duration
}

const (
	// tinyBytes are admitted beyond the share, so that elections and short deletions do not wait.
	tinyBytes = 256
	// maxParkedBytes limits the memory of what waits; senders repeat what is beyond it.
	maxParkedBytes = 32 << 20
	// maxParkedTime is how long a command that adds data waits behind others. It is shorter than the time after which
	// a client sends the command again. Without it, the queue fills with copies and with commands whose sessions have
	// expired, and these use all the space that compaction frees.
	maxParkedTime = 500 * time.Millisecond
)

// retire takes what was applied off the pending bytes. Bytes that never reached the log go when all is applied.
func (a *admission) retire(applied int, drained bool) {
	if a.pending, a.retired = max(a.pending-(applied-a.retired), 0), applied; drained {
		a.pending = 0
	}
}

// withinShare reports whether so many bytes need no request.
func (s *spaceState) withinShare(bytes int) bool {
	if s.limits.Hold {
		return bytes == 0
	}
	return s.limits.Share == 0 || bytes <= tinyBytes || s.pending+bytes <= s.limits.Share
}

// park reports false if too much waits already.
func (p *Peer) park(ctx actors.Context, w parked) bool {
	s, waiting := &p.snapshots.space, 0
	for i := range s.parked {
		waiting += s.parked[i].space.Bytes
	}
	if waiting >= maxParkedBytes {
		return false
	}
	ctx.Mark(markParked)
	w.space.Group, w.since = p.config.Group, ctx.Now()
	if s.parked = append(s.parked, w); len(s.parked) == 1 && s.answer == nil { // otherwise resumeParked asks
		ctx.Send(p.config.Owner, w.space)
	}
	return true
}

// resumeParked continues with what waited for the answer, and asks for the next.
func (p *Peer) resumeParked(ctx actors.Context, m SpaceAnswer) {
	s := &p.snapshots.space
	if len(s.parked) == 0 {
		return // it is for the replica that this one has replaced
	}
	w := s.parked[0]
	s.parked, s.asked = slices.Delete(s.parked, 0, 1), true
	switch {
	case w.entries == nil && !p.running():
		p.respond(ctx, w.client, message.Response{Outcome: message.NotLeader})
	case w.entries == nil && m.Busy:
		p.respond(ctx, w.client, message.Response{Outcome: message.Overloaded})
	case w.entries == nil:
		s.answer = &m
		p.receiveRequest(ctx, w.command, w.client)
		s.answer = nil
	case m.Granted && p.running():
		s.pending, s.dropped = s.pending+w.space.Bytes, false
		p.receiveRaft(ctx, w.client.ref, *w.entries)
	default: // the entries behind these are of no use without them
		ctx.Mark(markEntriesDropped)
		s.dropped = !m.Busy
		s.parked = slices.DeleteFunc(s.parked, func(w parked) bool { return w.entries != nil })
	}
	p.rejectOverdue(ctx)
	if len(s.parked) > 0 {
		ctx.Send(p.config.Owner, s.parked[0].space)
	}
}

// rejectOverdue rejects the commands that have waited for maxParkedTime. Their clients back off and retry.
func (p *Peer) rejectOverdue(ctx actors.Context) {
	s := &p.snapshots.space
	s.parked = slices.DeleteFunc(s.parked, func(w parked) bool {
		overdue := w.space.For == NewGrowth && ctx.Now()-w.since >= maxParkedTime
		if overdue {
			p.respond(ctx, w.client, message.Response{Outcome: message.Overloaded})
		}
		return overdue
	})
}

// admitEntries reports whether the replica may have a message now. Entries keep their order.
func (p *Peer) admitEntries(ctx actors.Context, from actors.Ref, m raft.Message) bool {
	s, size := &p.snapshots.space, 0
	if len(m.Entries) == 0 || s.limits.Share == 0 {
		return true
	}
	for i := range m.Entries {
		size += len(m.Entries[i].Data)
	}
	if s.withinShare(size) && len(s.parked) == 0 {
		s.pending += size
		return true
	}
	request := SpaceRequest{Bytes: size, For: AcceptedGrowth}
	if stuck := s.dropped && m.Commit <= m.Index; stuck || !slices.ContainsFunc(m.Entries, p.grows) {
		request.For = Essential
	}
	p.park(ctx, parked{space: request, client: client{ref: from}, entries: new(m)})
	return false
}

// grows reports whether a leader with a full disk would have refused some of e.
func (p *Peer) grows(e raft.Entry) bool {
	return p.stored != nil && e.Kind == raft.Command && p.stored.Grows(e.Data)
}

// fullDisk reports whether the disk of a member is full, and whether one is exhausted. Another node that cannot
// write at all counts as failed instead, as long as a majority can do without it.
func (p *Peer) fullDisk() (full, exhausted bool) {
	c, blocked := &p.status.Configuration, 0
	for _, d := range p.snapshots.space.limits.Full {
		switch id := raft.ID(d.Node); {
		case d.Blocked && id != p.config.Raft.ID:
			if slices.Contains(c.Voters, id) {
				blocked++
			}
		case slices.Contains(c.Members(), id):
			full, exhausted = true, exhausted || d.Exhausted
		}
	}
	lacksMajority := blocked > 0 && 2*blocked >= len(c.Voters)
	return full || lacksMajority, exhausted || lacksMajority
}

// admitToDisk reports whether to propose a command now. Otherwise it has parked or answered it.
//
// Without space it takes out of the command what may grow. Such a refusal is logged if possible, because only
// then it also holds for other copies of the request.
func (p *Peer) admitToDisk(ctx actors.Context, q *message.Request, c client) bool {
	s := &p.snapshots.space
	full, exhausted := p.fullDisk()
	denied := s.answer != nil && !s.answer.Granted
	// What remains of a denied command may still be too long, so it asks again.
	mayPark := (s.answer == nil || denied) && q.Wait == nil && c.turn == nil
	if !full && !denied && (!mayPark || s.withinShare(len(q.Body))) {
		s.pending += len(q.Body)
		return true
	}
	m := p.stored
	if m == nil || p.leadingTerm() == 0 {
		return true
	}
	if full || denied {
		reduced, onlyGrowth := m.WithoutDiskGrowth(q.Body)
		// A machine may be too old to mark a refusal.
		if denied && bytes.Equal(reduced, q.Body) || onlyGrowth && (exhausted || m.Grows(reduced)) {
			ctx.Mark(markRefusedUnlogged)
			p.respond(ctx, c, message.Response{Outcome: message.Overloaded, Body: []byte(message.DiskFull)})
			return false
		}
		q.Body = reduced
	}
	if mayPark && !s.withinShare(len(q.Body)) {
		request := SpaceRequest{Bytes: len(q.Body), For: Essential}
		if m.Grows(q.Body) {
			request.For = NewGrowth
		}
		if !p.park(ctx, parked{space: request, command: *q, client: c}) {
			p.respond(ctx, c, message.Response{Outcome: message.Overloaded})
		}
		return false
	}
	s.pending += len(q.Body)
	return true
}
