package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// The journal cannot refuse what a replica has put into its log, and a burst of writes can fill a small volume before
// the node has seen any of them. A replica therefore uses only its share of the free space without asking. Beyond that
// share, it parks commands and its leader's entries until its owner has answered a [SpaceRequest]. To the sender, this
// looks like a slow network.

// SpaceRequest asks the owner of a peer for disk space. A peer has at most one request outstanding.
type SpaceRequest struct {
	Group raft.GroupID
	Bytes int
	For   Purpose
	// Members are the replicas that have to store the command, if the request is for a command.
	Members *raft.Configuration
}

// A Purpose says what a [SpaceRequest] is for, which determines its priority.
type Purpose uint8

// The purposes.
const (
	NewGrowth      Purpose = iota // a command that may need more space
	AcceptedGrowth                // a leader's entries that hold such commands, or that a starved node can do without
	Essential                     // entries that add no data, or without which the group cannot continue
	NoGrowth                      // a command that adds no data, such as a pop
	Deletion                      // a command that only deletes, and may use the last free space
	Upload                        // a piece of a command that adds no data, which is stored until the command is complete
	Backlog                       // entries that add no data and that the group can commit without this replica, which a snapshot can replace
)

// SpaceAnswer answers a [SpaceRequest].
type SpaceAnswer struct {
	Granted bool
	// Busy says that the space is not there yet, but is being freed.
	Busy bool
}

// admission is the state of the commands and entries that use disk space or wait for it.
type admission struct {
	pending  int              // bytes that are admitted and not yet applied
	retired  int              // snapshotState.appliedData when pending was last reduced
	parked   []parked         // a queue; its first element waits for the node's answer
	dropped  bool             // the last parked entries were dropped for lack of space
	funded   int              // the sum of [funds.bytes] of the commands in the log
	ceilings int              // how many of these commands have a ceiling
	answered *answeredRequest // the answer for the parked command that is being resumed, or nil
	asking   bool             // a SpaceRequest is outstanding
}

// An answeredRequest is a [SpaceRequest] with the node's answer.
type answeredRequest struct {
	SpaceRequest
	granted bool
}

// addsData reports whether the request was for data, and not only for the journal. A final ceiling voids a grant of new data.
func (a *answeredRequest) addsData(final bool) bool {
	return a.For == Upload || (a.For == NewGrowth && !final)
}

// A parked item waits for disk space. It is either a client's command or a leader's message with entries.
type parked struct {
	space   SpaceRequest
	command command
	entries *raft.Message
	sender  actors.Ref // of the entries
	since   time.Duration
}

func (w *parked) memoryBytes() int {
	if w.entries != nil {
		return w.space.Bytes
	}
	return len(w.command.request.Body)
}

const (
	// tinyBytes is the size up to which data is admitted beyond the share, so that elections and short deletions do not
	// wait.
	tinyBytes = 256
	// maxParkedBytes limits the memory of parked commands and entries. Their senders repeat whatever does not fit.
	maxParkedBytes = 32 << 20
	// maxParkedTime is how long a command that adds data waits behind others. It is shorter than the time after which
	// a client sends the command again. Without it, the queue fills with copies and with commands whose sessions have
	// expired, and these use all the space that compaction frees.
	maxParkedTime = 500 * time.Millisecond
	// restartGrace is how long a restarted follower waits for other voters before it stores data that it has no room for.
	// After a restart of the whole cluster, the first leader does not know which entries are committed.
	restartGrace = 10 * time.Second
)

// retire subtracts the applied bytes from the pending bytes. Bytes that never reached the log are forgotten once the
// whole log is applied.
func (a *admission) retire(applied int, drained bool) {
	a.pending, a.retired = max(a.pending-(applied-a.retired), 0), applied
	if drained {
		a.pending = 0
	}
}

// withinShare reports whether the given number of bytes may be admitted without a request.
func (s *spaceState) withinShare(bytes int) bool {
	if s.limits.Hold {
		return bytes == 0
	}
	return s.limits.Share == 0 || bytes <= tinyBytes || s.pending+bytes <= s.limits.Share
}

func (a *admission) parkedBytes() (bytes int) {
	for i := range a.parked {
		bytes += a.parked[i].memoryBytes()
	}
	return bytes
}

// park adds w to the queue for disk space. It reports false if the queue is full.
func (p *Peer) park(ctx actors.Context, w parked) bool {
	s, limits := &p.space, &p.memory.limits
	waiting := s.parkedBytes()
	exceedsShare := waiting > 0 && limits.Waiting > 0 && (waiting >= 2*limits.Waiting || limits.WaitingFull)
	if waiting >= p.queueBytes(maxParkedBytes) || exceedsShare {
		return false
	}
	ctx.Mark(markParked)
	w.space.Group, w.since = p.config.Group, ctx.Now()
	s.parked = append(s.parked, w)
	p.askForSpace(ctx)
	return true
}

// askForSpace sends the request of the queue's first element, unless that request is outstanding.
func (p *Peer) askForSpace(ctx actors.Context) {
	if s := &p.space; len(s.parked) > 0 && !s.asking {
		s.asking = true
		ctx.Send(p.config.Owner, s.parked[0].space)
	}
}

// resumeParked passes the node's answer to the queue's first element, and sends the next request.
func (p *Peer) resumeParked(ctx actors.Context, m SpaceAnswer) {
	s := &p.space
	if len(s.parked) == 0 {
		return // the answer is for an earlier replica of this group
	}
	w := s.parked[0]
	s.parked, s.asked = slices.Delete(s.parked, 0, 1), true
	switch {
	case w.entries == nil && !p.running():
		p.respond(ctx, w.command.client, notLeader)
	case w.entries == nil && m.Busy:
		p.respond(ctx, w.command.client, overloaded)
	case w.entries == nil:
		s.answered = &answeredRequest{w.space, m.Granted}
		p.admit(ctx, &w.command)
		s.answered = nil
	case m.Granted && p.running():
		s.pending, s.dropped = s.pending+w.space.Bytes, false
		w.entries.Delayed = true
		p.receiveRaft(ctx, w.sender, *w.entries)
	default: // the entries behind these are useless without them
		ctx.Mark(markEntriesDropped)
		s.dropped = !m.Busy
		s.parked = slices.DeleteFunc(s.parked, func(w parked) bool { return w.entries != nil })
	}
	p.rejectOverdue(ctx)
	s.asking = false
	p.askForSpace(ctx)
}

// rejectOverdue rejects the commands that have waited for maxParkedTime. Their clients back off and retry.
func (p *Peer) rejectOverdue(ctx actors.Context) {
	s := &p.space
	s.parked = slices.DeleteFunc(s.parked, func(w parked) bool {
		overdue := w.space.For == NewGrowth && ctx.Now()-w.since >= maxParkedTime
		if overdue {
			p.respond(ctx, w.command.client, overloaded)
		}
		return overdue
	})
}

// admitEntries reports whether a message may be passed to the replica now. Otherwise it parks the message. Entries keep
// their order.
func (p *Peer) admitEntries(ctx actors.Context, from actors.Ref, m raft.Message) bool {
	s, size := &p.space, 0
	if len(m.Entries) == 0 || s.limits.Share == 0 {
		return true
	}
	for i := range m.Entries {
		size += len(m.Entries[i].Data)
	}
	isFull := slices.ContainsFunc(s.limits.Full, func(d FullDisk) bool { return d.Node == ctx.Self().Node })
	overfills := isFull && slices.ContainsFunc(m.Entries, p.grows) // the leader does not know yet that this disk is full
	if s.withinShare(size) && len(s.parked) == 0 && !overfills {
		s.pending += size
		return true
	}
	request := SpaceRequest{Bytes: size, For: p.purposeOfEntries(ctx.Now(), &m)}
	p.park(ctx, parked{space: request, sender: from, entries: new(m)})
	if m.Term > p.status.Vote.Term || p.status.Leader == raft.None { // the replica must learn of the new leader at once
		m.Entries = nil
		p.receiveRaft(ctx, from, m)
	}
	return false
}

// purposeOfEntries returns the purpose under which a follower requests the space for its leader's entries.
func (p *Peer) purposeOfEntries(now time.Duration, m *raft.Message) Purpose {
	committed := m.Commit > m.Index // the group has continued without this replica
	grows := slices.ContainsFunc(m.Entries, p.grows)
	awaitsOthers := grows && len(p.status.Configuration.Voters) > 2 && now-p.startedAt < restartGrace
	switch {
	case p.space.dropped && !committed && !awaitsOthers: // the group may be unable to continue without them
		return Essential
	case grows:
		return AcceptedGrowth
	case p.savesSpaceForSnapshots() && slices.ContainsFunc(m.Entries, p.doesMoreThanDelete):
		return AcceptedGrowth
	case committed && slices.ContainsFunc(m.Entries, p.doesMoreThanDelete):
		return Backlog
	case p.disks().deletionsOnly && len(p.status.Configuration.Voters) > 2:
		// Deletions of absent keys and the steps of refused rounds free nothing, and there may be any number of them.
		return Backlog
	}
	return Essential
}

// savesSpaceForSnapshots reports whether this node is exhausted and already lacks the space to catch up, while the group
// can do without it. Every entry that it stored would raise how much has to be deleted before a snapshot fits.
func (p *Peer) savesSpaceForSnapshots() bool {
	voters, starved := p.status.Configuration.Voters, false
	for _, d := range p.space.limits.Full {
		if raft.ID(d.Node) == p.config.Raft.ID {
			starved = d.Starved && d.Exhausted
		} else if d.Exhausted && slices.Contains(voters, raft.ID(d.Node)) {
			return false
		}
	}
	return starved && len(voters) > 2
}

// doesMoreThanDelete reports whether a leader would have refused e if only the space for deletions had been left.
func (p *Peer) doesMoreThanDelete(e raft.Entry) bool {
	return p.stored != nil && e.Kind == raft.Command && !p.capped.Deletes(e.Data)
}

// grows reports whether a leader with a full disk would have refused a part of e.
func (p *Peer) grows(e raft.Entry) bool {
	return p.stored != nil && e.Kind == raft.Command && p.stored.Grows(e.Data)
}

// A groupDisks summarizes the disks of a group's members.
type groupDisks struct {
	full, exhausted, deletionsOnly bool
	headroom                       int // the smallest headroom among the full disks
}

// disks returns the state of the members' disks. Another node that cannot write at all counts as failed instead of
// full, as long as a majority can do without it.
func (p *Peer) disks() (g groupDisks) {
	c, blocked := &p.status.Configuration, 0
	for _, d := range p.space.limits.Full {
		switch id := raft.ID(d.Node); {
		case d.Blocked && id != p.config.Raft.ID:
			if slices.Contains(c.Voters, id) {
				blocked++
			}
		case slices.Contains(c.Members(), id) && !p.ignoresDiskOf(id):
			if !g.full || d.Headroom < g.headroom {
				g.headroom = d.Headroom
			}
			g.full, g.exhausted = true, g.exhausted || d.Exhausted
			g.deletionsOnly = g.deletionsOnly || d.DeletionsOnly
		}
	}
	if blocked > 0 && 2*blocked >= len(c.Voters) {
		return groupDisks{full: true, exhausted: true}
	}
	return g
}

// admitToDisk returns the body to propose if a command is admitted now. Otherwise it has parked, answered or dropped the command.
//
// If there is no space, it removes the operations that may add data from the command. Such a refusal is logged if
// possible, because only then does it also hold for other copies of the request.
func (p *Peer) admitToDisk(ctx actors.Context, c *command) (body []byte, isAdmitted bool) {
	s, m, body := &p.space, p.stored, c.request.Body
	disks, answered := p.disks(), s.answered
	s.answered = nil // the answer does not apply to the locked commands that a release proposes again
	unlimited := s.limits.Share == 0 && !disks.full && answered == nil
	if unlimited || m == nil || p.leadingTerm() == 0 {
		s.pending += len(body)
		return body, true
	}
	if len(body) > tinyBytes && p.dropsCopy(ctx, c) {
		return nil, false
	}
	denied := answered != nil && !answered.granted
	takesLastSpace := disks.deletionsOnly && !p.capped.Deletes(body)
	if takesLastSpace || (denied && answered.For != NewGrowth) {
		p.refuseUnlogged(ctx, c.client)
		return nil, false
	}
	c.funds.final = c.funds.final || disks.full || denied
	if c.funds.final {
		reduced, onlyGrowth := m.WithoutDiskGrowth(body)
		// At an old feature level, the machine cannot mark a refusal in the command.
		if onlyGrowth && (disks.exhausted || m.Grows(reduced)) {
			p.refuseUnlogged(ctx, c.client)
			return nil, false
		}
		body = p.capped.WithoutExcess(reduced, p.headroom())
	}
	// What remains of a denied command may still be too long, so it needs another request.
	mayPark := (answered == nil || denied) && !c.isBlocking()
	if mayPark && (disks.exhausted || !s.withinShare(len(body))) {
		purpose := NoGrowth
		if !c.funds.final && m.Grows(body) {
			purpose = NewGrowth
		} else if p.capped.Deletes(body) {
			purpose = Deletion
		}
		p.parkCommand(ctx, c, len(body), purpose)
		return nil, false
	}
	if grantsGrowth := answered != nil && answered.granted && answered.addsData(c.funds.final); grantsGrowth {
		c.funds.bytes = answered.Bytes
		s.funded += answered.Bytes
	}
	s.pending += len(body)
	return body, true
}

// dropsCopy reports whether to drop a command because an earlier copy is proposed and not applied yet. The reply to that copy
// answers both. A client repeats its command when replicas are slow, and every copy would take space on all of them.
func (p *Peer) dropsCopy(ctx actors.Context, c *command) bool {
	isInLog := c.turn == nil && p.commands.anyPending(c.isCopyOf)
	if isInLog {
		ctx.Mark(markCopyDropped)
	}
	return isInLog
}

// parkCommand makes a command wait until the node has answered a request for the given number of bytes.
func (p *Peer) parkCommand(ctx actors.Context, c *command, bytes int, purpose Purpose) {
	request := SpaceRequest{Bytes: bytes, For: purpose, Members: p.storingMembers()}
	if !p.park(ctx, parked{space: request, command: *c}) {
		p.respond(ctx, c.client, overloaded)
	}
}

// refuseUnlogged rejects a command for lack of disk space, without a log entry.
func (p *Peer) refuseUnlogged(ctx actors.Context, c client) {
	ctx.Mark(markRefusedUnlogged)
	p.respond(ctx, c, message.Response{Outcome: message.Overloaded, Body: []byte(message.DiskFull)})
}
