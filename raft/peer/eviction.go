package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/message"
)

// Every replica reports its evictable memory to its node, and every node answers with a [Quota]. The leader keeps
// the evictable memory below the lowest quota of the members. A quota is a level and not an amount to free, so
// the leader can follow each write without a new message, and a late or repeated message evicts nothing twice.

// An Evicting [StateMachine] has items that its leader may remove to free memory. It is also [Metered] and [Expiring].
type Evicting interface {
	// Evictable returns how much of its memory may be evicted, and a number that identifies the rules for that. The number
	// is zero if nothing is ever evicted. If the result is not complete, it is too high, and the call has to be repeated.
	Evictable() (bytes int, rules uint64, complete bool)
	// ChooseVictims returns a command that evicts up to about the given memory, or nil. It directly follows a complete
	// result of Evictable. The command must be safe to apply to any later state.
	ChooseVictims(bytes int) []byte
	// TakeReads summarizes the queries since the last call, and AddReads takes the summary of another replica. Neither
	// affects the replicated state.
	TakeReads() []byte
	AddReads(summary []byte)
	// AddsData reports whether [Metered.WithoutGrowth] would refuse a part of a command.
	AddsData(command []byte) bool
}

// EvictableMemory reports to a peer's owner how the memory of its state machine is divided.
type EvictableMemory struct {
	Group            raft.GroupID
	Rules            uint64 // see [Evicting.Evictable]; if it is zero, so are the sizes
	Evictable, Fixed int
}

// A Quota is a node's limit for the evictable memory of each of its replicas.
type Quota struct {
	// Rules are the rules of eviction under which the node has measured its memory. Zero means no quota.
	Rules uint64
	Bytes int
	// Suffices says that eviction can keep the node below its memory limit.
	Suffices bool
}

// Quotas informs a peer of the quotas of all nodes that have one. The map is shared and never modified.
type Quotas map[actors.NodeID]Quota

// RecentReads carries the result of [Evicting.TakeReads] to the other replicas. It may be lost.
type RecentReads struct{ Summary []byte }

// AppendTo appends the encoding of r to b.
func (r RecentReads) AppendTo(b []byte) []byte { return field.AppendBytes(b, 1, r.Summary) }

// DecodeRecentReads is the inverse of [RecentReads.AppendTo]. The result aliases b.
func DecodeRecentReads(b []byte) (r RecentReads, err error) {
	d := field.NewReader(b)
	for d.Next() {
		if d.Number == 1 {
			r.Summary = d.Bytes()
		}
	}
	return r, d.Err("recent reads")
}

// evictionState is what a peer knows about eviction.
type evictionState struct {
	quotas     Quotas
	rules      uint64 // of the applied state
	scope      message.ScopeState
	reported   EvictableMemory // as last sent to the owner
	nextChoice time.Duration   // the earliest time to look for victims again, after none were found
	nextReads  time.Duration   // the earliest time to send [RecentReads]
	// giveUpAt is when commands cease to wait for a full node, because eviction has made no progress. It is zero while no
	// node is full.
	giveUpAt time.Duration

	waiting      []awaitingEviction // the oldest first
	waitingBytes int
	nextNotice   time.Duration
}

// An awaitingEviction is a command that waits until eviction has made room.
type awaitingEviction struct {
	command
	until time.Duration
}

const (
	// evictionBatch is the fraction of its quota that a leader evicts in addition, so that one entry serves many writes.
	evictionBatch = 256
	// choicePause is the time between two searches for victims while all of them are locked.
	choicePause = 10 * time.Millisecond
	// readsInterval is the least time between two [RecentReads].
	readsInterval = 20 * time.Millisecond
	// maxEvictionStall is how long commands wait for a full node while this group evicts nothing.
	maxEvictionStall = 10 * time.Second
	// maxStepWait is how long a step waits before it is admitted anyway. Its round may have locked all victims.
	maxStepWait = 200 * time.Millisecond
)

// receiveEviction handles the messages of this file.
func (p *Peer) receiveEviction(m actors.Message) {
	switch m := m.(type) {
	case Quotas:
		p.eviction.quotas = m
	case RecentReads:
		if p.evicting != nil && p.running() {
			p.evicting.AddReads(m.Summary)
		}
	}
}

// manageEviction does the work of one turn: it reports the evictable memory, shares the reads, proposes victims, and
// resumes the commands that have waited. It returns when the peer needs its next turn.
func (p *Peer) manageEviction(ctx actors.Context) (deadline time.Duration) {
	e, now := &p.eviction, p.input.Now
	if p.evicting == nil || p.halfApplied() || !p.hasState() {
		return p.resumeAwaitingEviction(ctx)
	}
	bytes, rules, complete := p.evicting.Evictable()
	e.scope = scopeState(bytes, rules, complete)
	if rules == 0 && e.rules == 0 {
		return p.resumeAwaitingEviction(ctx)
	}
	if rules != e.rules || !p.memoryFull() {
		e.rules, e.giveUpAt = rules, 0
	}
	p.reportEvictable(ctx, bytes)
	p.shareReads(ctx)
	deadline = now
	if complete {
		deadline = p.proposeVictims(ctx, bytes)
	}
	return min(deadline, p.resumeAwaitingEviction(ctx))
}

// scopeState interprets the results of [Evicting.Evictable].
func scopeState(bytes int, rules uint64, complete bool) message.ScopeState {
	switch {
	case rules != 0 && !complete:
		return message.ScopeUnexamined
	case rules != 0 && bytes == 0:
		return message.ScopeEmpty
	}
	return message.ScopeInUse
}

// reportEvictable sends the owner a change of the rules, or a change of the sizes by [Config.MemoryStep].
func (p *Peer) reportEvictable(ctx actors.Context, bytes int) {
	last, m := p.eviction.reported, EvictableMemory{Group: p.config.Group, Rules: p.eviction.rules}
	if m.Rules != 0 {
		m.Evictable, m.Fixed = bytes, p.metered.MemoryBytes()-bytes
	}
	change := max(m.Evictable-last.Evictable, last.Evictable-m.Evictable) + max(m.Fixed-last.Fixed, last.Fixed-m.Fixed)
	isExhausted := m.Evictable == 0 && last.Evictable > 0
	if m.Rules != last.Rules || (p.config.MemoryStep > 0 && (change >= p.config.MemoryStep || isExhausted)) {
		p.eviction.reported = m
		ctx.Send(p.config.Owner, m)
	}
}

// shareReads sends the recent reads to all other members, because any of them may lead next. It sets no timer: reads
// matter only when there are writes, and those bring turns.
func (p *Peer) shareReads(ctx actors.Context) {
	if p.input.Now < p.eviction.nextReads {
		return
	}
	summary := p.evicting.TakeReads()
	if len(summary) == 0 {
		return
	}
	p.eviction.nextReads = p.input.Now + readsInterval
	for _, id := range p.status.Configuration.Members() {
		if id != p.config.Raft.ID && isMet(actors.NodeID(id), p.outbox.members, p.outbox.unmet) {
			ctx.Send(p.address(ctx, id), RecentReads{summary})
		}
	}
}

// proposeVictims proposes an eviction if the evictable memory exceeds a quota. The command takes the place of a
// tick, so only one is in flight. It returns when the peer needs its next turn.
func (p *Peer) proposeVictims(ctx actors.Context, bytes int) (deadline time.Duration) {
	e, now := &p.eviction, p.input.Now
	if p.leadingTerm() == 0 || p.expiry.ticking {
		return raft.Never
	}
	allowed := bytes
	for _, id := range p.status.Configuration.Members() {
		if a := e.quotas[actors.NodeID(id)]; a.Rules == e.rules && !p.isStalled(id) {
			allowed = min(allowed, a.Bytes)
		}
	}
	if allowed == bytes {
		return raft.Never
	}
	// After a refusal, a tick goes first, because reads may be waiting for it.
	if earliest := max(e.nextChoice, p.expiry.notBefore+choicePause); now < earliest {
		return earliest
	}
	command := p.evicting.ChooseVictims(bytes - allowed + allowed/evictionBatch)
	if command == nil {
		e.nextChoice = now + choicePause
		return e.nextChoice
	}
	ctx.Mark(markEviction)
	p.expiry.ticking, e.giveUpAt = true, 0
	p.admit(ctx, p.newCommand(message.Request{Body: command}, clientAt(ctx.Self(), 0)))
	return now
}

// expectsMemory reports whether eviction is going to make room on all full members. It is called while there is one. A
// node that has not yet measured its memory under the current rules gets the benefit of the doubt.
func (p *Peer) expectsMemory(now time.Duration) bool {
	e := &p.eviction
	if e.rules == 0 || p.leadingTerm() == 0 {
		return false
	}
	for _, id := range p.config.Full {
		if a := e.quotas[id]; a.Rules == e.rules && !a.Suffices && p.heedsMemoryOf(id) {
			return false
		}
	}
	if e.giveUpAt == 0 {
		e.giveUpAt = now + maxEvictionStall
	}
	return now < e.giveUpAt
}

// admitToEviction reports whether to propose a command now. Otherwise the command waits for eviction, or was answered. A
// blocking command has waited for its turn already.
func (p *Peer) admitToEviction(ctx actors.Context, c *command) bool {
	e := &p.eviction
	isExempt := e.rules == 0 || c.isBlocking() || c.awaitedEviction
	if isExempt || !p.memoryFull() || !p.expectsMemory(ctx.Now()) || !p.evicting.AddsData(c.request.Body) {
		return true
	}
	if len(e.waiting) >= p.config.MaxPending || e.waitingBytes >= p.queueBytes(maxLockWaitBytes) {
		p.respond(ctx, c.client, blocked)
		return false
	}
	ctx.Mark(markAwaitedEviction)
	w := awaitingEviction{command: *c, until: raft.Never}
	if c.isStep {
		w.until = ctx.Now() + maxStepWait
	}
	e.waiting, e.waitingBytes = append(e.waiting, w), e.waitingBytes+len(c.request.Body)
	return false
}

// resumeAwaitingEviction admits the commands whose wait is over, and keeps the other clients waiting. It returns when the
// peer needs its next turn.
func (p *Peer) resumeAwaitingEviction(ctx actors.Context) (deadline time.Duration) {
	e, now := &p.eviction, p.input.Now
	if len(e.waiting) == 0 {
		return raft.Never
	}
	keepsWaiting := p.memoryFull() && p.expectsMemory(now)
	var resumed []awaitingEviction
	deadline = e.giveUpAt
	e.waiting = slices.DeleteFunc(e.waiting, func(w awaitingEviction) bool {
		if keepsWaiting && now < w.until {
			deadline = min(deadline, w.until)
			return false
		}
		resumed = append(resumed, w)
		return true
	})
	for _, w := range resumed {
		e.waitingBytes -= len(w.request.Body)
		w.awaitedEviction = true
		p.admit(ctx, &w.command)
	}
	if len(resumed) > 0 {
		return now
	}
	if now >= e.nextNotice {
		e.nextNotice = now + noticeInterval
		round := newNoticeRound(ctx, p.status.Leader)
		for i := range e.waiting {
			round.notify(e.waiting[i].client.ReturnAddress, &e.waiting[i].noticeAt)
		}
	}
	return min(deadline, e.nextNotice)
}

// refuseAwaitingEviction answers the waiting commands of a replica that stops.
func (p *Peer) refuseAwaitingEviction(ctx actors.Context) {
	for _, w := range p.eviction.waiting {
		p.respond(ctx, w.client, notLeader)
	}
	p.eviction.waiting, p.eviction.waitingBytes = nil, 0
}
