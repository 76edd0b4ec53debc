package peer

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/internal/members"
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

// A MemoryLimited [StateMachine] refuses a write that alone exceeds the memory limit of a member.
type MemoryLimited interface {
	// WithMemoryLimit returns a command whose writes have no effect if they store more than the given bytes.
	WithMemoryLimit(command []byte, bytes int) []byte
}

// EvictableMemory reports to a peer's owner how the memory of its state machine is divided. While there are rules, one
// follows each [MemoryUse], and the sum of its sizes replaces that report.
type EvictableMemory struct {
	Group            raft.GroupID
	Rules            uint64 // see [Evicting.Evictable]; if it is zero, so are the sizes
	Evictable, Fixed int
	// Stopped says that the replica evicts nothing under any rules. Its last [MemoryUse] stays reserved for it.
	Stopped bool
}

// A Quota is a node's limit for the evictable memory of each of its replicas.
type Quota struct {
	// Rules are the rules of eviction under which the node has measured its memory. Zero means that nothing is evicted for it.
	Rules uint64
	Bytes int
	// Suffices says that eviction can keep the node below its memory limit.
	Suffices bool
	// WriteBytes is the most that one write can ever store on the node, or zero without a memory limit. It does not depend on Rules.
	WriteBytes int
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
}

const (
	// evictionBatch is the fraction of its quota that a leader evicts in addition, so that one entry serves many writes.
	// It is at most maxBatchBytes, because commands wait while the entry is applied. A higher rate of writes still makes longer
	// entries.
	evictionBatch, maxBatchBytes = 256, 64 << 10
	// choicePause is the time between two searches for victims while all of them are locked.
	choicePause = 10 * time.Millisecond
	// readsInterval is the least time between two [RecentReads].
	readsInterval = 20 * time.Millisecond
)

// receiveEviction handles the messages of this file.
func (p *Peer) receiveEviction(m actors.Message) {
	switch m := m.(type) {
	case Quotas:
		p.eviction.quotas, p.memberTable.current = m, false
	case RecentReads:
		if p.running() {
			p.machine.AddReads(m.Summary)
		}
	}
}

// manageEviction does the work of one turn: it reports the evictable memory, shares the reads, and proposes victims. It
// returns when the peer needs its next turn.
func (p *Peer) manageEviction(ctx actors.Context) (deadline time.Duration) {
	e, now := &p.eviction, p.input.Now
	if p.halfApplied() || !p.hasState() {
		return raft.Never
	}
	bytes, rules, complete := p.machine.Evictable()
	e.scope = scopeState(bytes, rules, complete)
	if rules == 0 && e.rules == 0 {
		return raft.Never
	}
	if rules != e.rules || !p.memoryLimits().Full {
		e.rules, e.giveUpAt = rules, 0
	}
	p.reportEvictable(ctx, bytes)
	p.shareReads(ctx)
	deadline = now
	if complete {
		deadline = p.proposeVictims(ctx, bytes)
	}
	if p.waiting.has(evictionGate) && p.awaitsEviction(now) {
		return min(deadline, e.giveUpAt)
	}
	return deadline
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

// reportEvictable sends the owner a change of the rules, a change of the sizes by [Config.MemoryStep], or the division of the
// last [MemoryUse].
func (p *Peer) reportEvictable(ctx actors.Context, bytes int) {
	last, m := p.eviction.reported, EvictableMemory{Group: p.config.Group, Rules: p.eviction.rules}
	if m.Rules != 0 {
		m.Evictable, m.Fixed = bytes, p.machine.MemoryBytes()-bytes
	}
	change := max(m.Evictable-last.Evictable, last.Evictable-m.Evictable) + max(m.Fixed-last.Fixed, last.Fixed-m.Fixed)
	isExhausted := m.Evictable == 0 && last.Evictable > 0
	isUndivided := p.memoryBytes != last.Evictable+last.Fixed
	hasNewSizes := p.config.MemoryStep > 0 && (change >= p.config.MemoryStep || isExhausted || isUndivided)
	if m.Rules == last.Rules && !hasNewSizes {
		return
	}
	if m.Rules != 0 {
		p.memoryBytes = m.Evictable + m.Fixed
	}
	p.eviction.reported = m
	ctx.Send(p.config.Owner, m)
}

// shareReads sends the recent reads to all other members, because any of them may lead next. It sets no timer: reads
// matter only when there are writes, and those bring turns.
func (p *Peer) shareReads(ctx actors.Context) {
	if p.input.Now < p.eviction.nextReads {
		return
	}
	summary := p.machine.TakeReads()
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
	allowed := min(bytes, p.memoryLimits().EvictableBytes)
	if allowed == bytes {
		return raft.Never
	}
	// After a refusal, a tick goes first, because reads may be waiting for it.
	if earliest := max(e.nextChoice, p.expiry.notBefore+choicePause); now < earliest {
		return earliest
	}
	command := p.machine.ChooseVictims(bytes - allowed + min(allowed/evictionBatch, p.config.Scale.Bytes(maxBatchBytes)))
	if command == nil {
		e.nextChoice = now + choicePause
		return e.nextChoice
	}
	ctx.Mark(markEviction)
	p.expiry.ticking, e.giveUpAt = true, 0
	eviction := p.newCommand(message.Request{Body: command}, clientAt(ctx.Self(), 0))
	p.admit(ctx, &eviction, diskSpaceGate) // it frees memory, so only a full disk can delay it
	return now
}

// withMemoryLimit returns what to propose for a command, so that no write stores more than the smallest member can hold.
func (p *Peer) withMemoryLimit(command []byte) []byte {
	lowest := p.memoryLimits().WriteBytes
	if lowest == members.Unlimited {
		return command
	}
	return p.machine.WithMemoryLimit(command, lowest)
}

// expectsMemory reports whether eviction is going to free memory on all full members. It is called while there is one.
func (p *Peer) expectsMemory(now time.Duration) bool {
	e := &p.eviction
	if e.rules == 0 || p.leadingTerm() == 0 || p.memoryLimits().EvictionFails {
		return false
	}
	if e.giveUpAt == 0 {
		e.giveUpAt = now + maxEvictionStall
	}
	return now < e.giveUpAt
}

// awaitsEviction reports whether commands that add data have to wait for eviction.
func (p *Peer) awaitsEviction(now time.Duration) bool {
	return p.memoryLimits().Full && p.expectsMemory(now)
}
