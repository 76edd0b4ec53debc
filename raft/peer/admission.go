package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/internal/members"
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
	// Divisible says that the replica will request space for fewer entries if this request is denied.
	Divisible bool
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
	Dispensable                   // entries for a replica that is left behind, which must not use the space that its node keeps
)

// SpaceAnswer answers a [SpaceRequest].
type SpaceAnswer struct {
	Granted bool
	// Busy says that the space is not there yet, but is being freed.
	Busy bool
}

// admission is the state of the commands and entries that use disk space or wait for it.
type admission struct {
	pending  int             // bytes that are admitted and not yet applied
	retired  int             // snapshotState.appliedBytes when pending was last reduced
	parked   []parkedEntries // the oldest first
	dropped  bool            // the last parked entries were dropped for lack of space
	funded   int             // the sum of [funds.bytes] of the commands in the log
	ceilings int             // how many of these commands have a ceiling
	asking   bool            // a SpaceRequest is outstanding
	askedFor *waitingCommand // the command that it is for, or nil if it is for the first parked entries

	heldSince time.Duration // since when this leader has been under [DiskLimits.Hold] without handing over, or zero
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

// parkedEntries are a leader's message whose entries wait for disk space at a follower.
type parkedEntries struct {
	space   SpaceRequest
	message raft.Message
	sender  actors.Ref
}

const (
	// tinyBytes is the size up to which data is admitted beyond the share, so that elections and short deletions do not
	// wait.
	tinyBytes = 256
	// restartGrace is how long a restarted follower waits for other voters before it stores data that it has no space for.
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

// parkedBytes returns the memory of the commands and entries that wait for disk space.
func (p *Peer) parkedBytes() int {
	bytes := p.waiting.queues[diskSpaceGate].bytes
	for i := range p.space.parked {
		bytes += p.space.parked[i].space.Bytes
	}
	return bytes
}

// isParkingFull reports whether no more commands or entries can wait for disk space. Their senders repeat them.
func (p *Peer) isParkingFull() bool {
	bytes, limits := p.parkedBytes(), &p.memory.limits
	exceedsShare := limits.Waiting > 0 && (bytes >= 2*limits.Waiting || limits.WaitingFull)
	return bytes > 0 && (exceedsShare || bytes >= p.maxWaitingBytes())
}

// askForSpace sends the request for the first entries or the first command that waits, unless a request is outstanding. The
// command then waits for the answer without a timeout, so that the space is not freed in vain.
func (p *Peer) askForSpace(ctx actors.Context) {
	s := &p.space
	switch {
	case s.asking:
	case len(s.parked) > 0:
		first := &s.parked[0]
		s.asking, first.space.Divisible = true, len(first.message.Entries) > 1 && p.members().Own().Disk < members.Full
		ctx.Send(p.config.Owner, first.space)
	case p.waiting.has(diskSpaceGate):
		w := p.waiting.queues[diskSpaceGate].commands[0]
		s.asking, s.askedFor, w.deadline = true, w, raft.Never
		ctx.Send(p.config.Owner, w.space)
	}
}

// receiveSpaceAnswer passes the node's answer to the command or the entries that it is for, and sends the next request.
func (p *Peer) receiveSpaceAnswer(ctx actors.Context, m SpaceAnswer) {
	s := &p.space
	if !s.asking {
		return // the answer is for an earlier replica of this group
	}
	s.asked = true
	switch w := s.askedFor; {
	case w == nil:
		p.resumeEntries(ctx, m)
	case !slices.Contains(p.waiting.queues[diskSpaceGate].commands, w): // the replica has ceased to lead meanwhile
	case m.Busy:
		p.refuseWaiting(ctx, p.waiting.take(diskSpaceGate, 0))
	default:
		p.waiting.take(diskSpaceGate, 0)
		w.funds.answered = &answeredRequest{w.space, m.Granted}
		p.admit(ctx, &w.command, diskSpaceGate)
	}
	s.asking, s.askedFor = false, nil
	p.askForSpace(ctx)
}

// resumeEntries passes the first parked entries to the replica, divides them, or drops all parked entries.
func (p *Peer) resumeEntries(ctx actors.Context, m SpaceAnswer) {
	s := &p.space
	if denied := !m.Granted && !m.Busy; denied && p.running() && s.parked[0].space.Divisible {
		p.divideParked(ctx)
		return
	}
	if !m.Granted || !p.running() { // the entries behind these are useless without them
		ctx.Mark(markEntriesDropped)
		s.parked, s.dropped = nil, !m.Busy
		return
	}
	first := s.parked[0]
	s.parked = slices.Delete(s.parked, 0, 1)
	s.pending, s.dropped = s.pending+first.space.Bytes, false
	first.message.Delayed = true
	p.receiveRaft(ctx, first.sender, first.message)
}

// divideParked replaces the first parked message with two messages that each hold half of its entries. A leader sizes
// its messages without regard to this disk, which may have space for the entries once it can compact between them.
func (p *Peer) divideParked(ctx actors.Context) {
	ctx.Mark(markEntriesDivided)
	whole := p.space.parked[0]
	head, tail := whole.message, whole.message
	half := len(whole.message.Entries) / 2
	head.Entries, tail.Entries = head.Entries[:half:half], tail.Entries[half:]
	tail.Index, tail.LogTerm = head.Entries[half-1].Index, head.Entries[half-1].Term
	p.space.parked = slices.Replace(p.space.parked, 0, 1, p.parkable(ctx, whole.sender, head), p.parkable(ctx, whole.sender, tail))
}

// parkable returns a leader's message together with the request for the space that its entries need.
func (p *Peer) parkable(ctx actors.Context, from actors.Ref, m raft.Message) parkedEntries {
	request := SpaceRequest{Group: p.config.Group, Bytes: dataBytes(m.Entries), For: p.purposeOfEntries(ctx.Now(), &m)}
	return parkedEntries{space: request, message: m, sender: from}
}

func dataBytes(entries []raft.Entry) (bytes int) {
	for i := range entries {
		bytes += len(entries[i].Data)
	}
	return bytes
}

// admitEntries reports whether a message may be passed to the replica now. Otherwise it parks the message. Entries keep
// their order.
func (p *Peer) admitEntries(ctx actors.Context, from actors.Ref, m raft.Message) bool {
	s := &p.space
	if len(m.Entries) == 0 || s.limits.Share == 0 {
		return true
	}
	size := dataBytes(m.Entries)
	isFull := p.members().Own().Disk >= members.Full
	overfills := isFull && slices.ContainsFunc(m.Entries, p.grows) // the leader does not know yet that this disk is full
	if s.withinShare(size) && len(s.parked) == 0 && !overfills {
		s.pending += size
		return true
	}
	if !p.isParkingFull() {
		ctx.Mark(markEntriesParked)
		s.parked = append(s.parked, p.parkable(ctx, from, m))
		p.askForSpace(ctx)
	}
	if m.Term > p.status.Vote.Term || p.status.Leader == raft.None { // the replica must learn of the new leader at once
		m.Entries = nil
		p.receiveRaft(ctx, from, m)
	}
	return false
}

// purposeOfEntries returns the purpose under which a follower requests the space for its leader's entries.
func (p *Peer) purposeOfEntries(now time.Duration, m *raft.Message) Purpose {
	committed := m.Commit > m.Index // the group has continued without this replica
	mayBeNeeded := !committed || m.Needed
	grows := slices.ContainsFunc(m.Entries, p.grows)
	hasRestarted := len(p.status.Configuration.Voters) > 2 && now-p.startedAt < restartGrace
	// A distant voter commits later than the leader repeats its entries, so a follower that is left behind waits to be asked.
	isSpared := p.members().FallsBehind() && !m.Needed
	awaitsOthers := grows && (hasRestarted || isSpared)
	switch {
	case p.space.dropped && mayBeNeeded && !awaitsOthers: // the group may be unable to continue without them
		return Essential
	case p.members().FallsBehind() && slices.ContainsFunc(m.Entries, p.doesMoreThanDelete):
		return Dispensable
	case grows:
		return AcceptedGrowth
	case p.members().SavesSpace() && slices.ContainsFunc(m.Entries, p.doesMoreThanDelete):
		return AcceptedGrowth
	case committed && slices.ContainsFunc(m.Entries, p.doesMoreThanDelete):
		return Backlog
	case p.members().Disks().DeletionsOnly && len(p.status.Configuration.Voters) > 2:
		// Deletions of absent keys and the steps of refused rounds free nothing, and there may be any number of them.
		return Backlog
	}
	return Essential
}

// doesMoreThanDelete reports whether a leader would have refused e if only the space for deletions had been left.
func (p *Peer) doesMoreThanDelete(e raft.Entry) bool {
	return p.features.stored && e.Kind == raft.Command && !p.machine.Deletes(e.Data)
}

// grows reports whether a leader with a full disk would have refused a part of e.
func (p *Peer) grows(e raft.Entry) bool {
	return p.features.stored && e.Kind == raft.Command && p.machine.Grows(e.Data)
}

// admitToDisk returns the body to propose if a command is admitted now. Otherwise it has parked, answered or dropped the command.
//
// If there is no space, it removes the operations that may add data from the command. Such a refusal is logged if
// possible, because only then does it also hold for other copies of the request.
func (p *Peer) admitToDisk(ctx actors.Context, c *command) (body []byte, isAdmitted bool) {
	s, m, body := &p.space, p.machine, c.request.Body
	worstDisk, answered := p.members().Disks().Worst, c.funds.answered
	full, exhausted := worstDisk >= members.Full, worstDisk >= members.Exhausted
	c.funds.answered = nil
	needsGrant := p.exceedsFixedHeadroom(body)
	unlimited := s.limits.Share == 0 && !full && answered == nil && !needsGrant
	if unlimited || !p.features.stored || p.leadingTerm() == 0 {
		s.pending += len(body)
		return body, true
	}
	if len(body) > tinyBytes && p.dropsCopy(ctx, c) {
		return nil, false
	}
	denied := answered != nil && !answered.granted
	takesLastSpace := p.members().LogsOnlyDeletions() && !p.machine.Deletes(body)
	if takesLastSpace || (denied && answered.For != NewGrowth) {
		p.refuseUnlogged(ctx, c.client)
		return nil, false
	}
	c.funds.final = c.funds.final || full || denied
	if c.funds.final {
		reduced, onlyGrowth := m.WithoutDiskGrowth(body)
		// At an old feature level, the machine cannot mark a refusal in the command.
		if onlyGrowth && (exhausted || m.Grows(reduced)) {
			p.refuseUnlogged(ctx, c.client)
			return nil, false
		}
		body = p.machine.WithoutExcess(reduced, p.headroom())
	}
	// What remains of a denied command may still be too long, so it needs another request.
	mayPark := (answered == nil || denied) && !c.isBlocking()
	isTooLong := !s.withinShare(len(body)) || (needsGrant && !c.funds.final)
	if mayPark && (exhausted || isTooLong) {
		purpose := NoGrowth
		if !c.funds.final && m.Grows(body) {
			purpose = NewGrowth
		} else if p.machine.Deletes(body) {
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

// parkCommand makes a command wait until the node has answered a request for the given number of bytes.
func (p *Peer) parkCommand(ctx actors.Context, c *command, bytes int, purpose Purpose) {
	storing := &raft.Configuration{Voters: p.members().MustStore()}
	request := SpaceRequest{Group: p.config.Group, Bytes: bytes, For: purpose, Members: storing}
	p.enqueue(ctx, &waitingCommand{command: *c, gate: diskSpaceGate, space: request})
	p.askForSpace(ctx)
}

// refuseUnlogged rejects a command for lack of disk space, without a log entry.
func (p *Peer) refuseUnlogged(ctx actors.Context, c client) {
	ctx.Mark(markRefusedUnlogged)
	p.respond(ctx, c, message.Response{Outcome: message.Overloaded, Body: []byte(message.DiskFull)})
}
