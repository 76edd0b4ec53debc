package router

import (
	"bytes"
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

// A batch combines calls of streams into one command for their partition. Together they cost one request, one response
// and, if they write, one log entry. The operations stay independent, so callers can only notice that they run at the
// same moment.
//
// The batch is itself a call, which is sent, retried and abandoned on behalf of its members.
type batch struct {
	Call
	members  []batchMember // in the order of their streams
	streams  int           // how often the stream changes among the members
	parted   bool          // the command needs [store.Command.Parts]
	scripts  attachedTexts
	observed raft.Stamp    // see [Call.observe]
	refusal  restartReason // why a store has refused it as a whole, if it is misplaced, premature, fenced or too long

	denials      []store.Result // the results of a copy that was [store.Denied]
	tooLongBytes int            // the length of the reply that was too long
}

// A batchMember is a call and its part of the operations.
type batchMember struct {
	call      *Call
	from, to  int
	series    bool // each of its operations is a part
	cancelled bool // call is a placeholder for a canceled call
}

// A batch is short enough for others to wait for it, and for a store to remember its reply.
const (
	maxBatchOps   = 128 // the length of a part fits into a byte
	maxBatchBytes = 32 << 10
	// A batch may grow to these limits with pipelined calls that would otherwise wait for its reply. The limit on
	// arguments bounds the work of a store. The limit on bytes depends on the link: see [partition.strideBytes].
	maxPipelineOps, maxPipelineArgs, maxPipelineBytes = 1024, 4096, 1 << 20
	// maxUnpartedBytes is half of the lowest memory limit that a node accepts.
	maxUnpartedBytes = 512 << 10
	// A store compiles the scripts of a batch without a pause.
	maxBatchScriptBytes = 128 << 10
	// maxFreeBatches is how many finished batches are kept for reuse.
	maxFreeBatches = 256
)

// batchFirst replaces the first calls of a queue by a batch, if there are several that fit together. They have
// not been sent.
func (p *partition) batchFirst(queue *list[*Call]) {
	first := queue.first.value
	followed := func(at position) bool { return at.next != nil && first.fitsBehind(at.next.call) }
	several := (queue.count > 1 && first.fits(queue.first.next.value)) || slices.ContainsFunc(first.positions, followed)
	several = several || first.isSpanningSeries()
	if !several || !first.batchable(first.write) {
		return
	}
	b, queued := p.newBatchFor(first, asBatch), first.stage
	b.add(first)
	for queue.first != nil && b.fits(queue.first.value) && b.scripts.hasCapacityFor(queue.first.value) {
		b.add(queue.first.value)
	}
	b.moveToFront(queued)
}

// newBatchFor returns a batch without members that has the settings of a call.
func (p *partition) newBatchFor(first *Call, role childRole) *batch {
	a := p.actor
	b := a.newBatch()
	b.begin(a)
	b.kind, b.batch = batchOfCalls, b
	b.partition = p
	b.inherit(first, role)
	b.shareDeadline(first)
	b.parted = p == a.coordinator // without parts, the coordinator would treat it as a single call
	return b
}

func (a *Actor) newBatch() *batch {
	last := len(a.freeBatches) - 1
	if last < 0 {
		return new(batch)
	}
	b := a.freeBatches[last]
	a.freeBatches = a.freeBatches[:last]
	return b
}

// add makes c a member. It also adds the pipelined calls behind c that then wait only for members.
func (b *batch) add(c *Call) {
	b.take(c)
	for _, at := range c.positions {
		if at.next != nil && b.unblocks(at.next.call) && b.fitsBehind(at.next.call) && b.scripts.hasCapacityFor(at.next.call) {
			b.add(at.next.call)
		}
	}
}

// take makes c a member.
func (b *batch) take(c *Call) {
	c.moveTo(batched)
	c.deadline.remove()
	c.batch = b
	if n := len(b.members); n == 0 || b.members[n-1].call.Stream != c.Stream {
		b.streams++
	}
	b.members = append(b.members, batchMember{call: c, from: len(b.Ops), to: len(b.Ops) + len(c.Ops), series: c.isSpanningSeries()})
	b.Ops, b.bytes, b.args = append(b.Ops, c.Ops...), b.bytes+c.bytes, b.args+c.args
	b.ReplyBytes, b.unreservedBytes = b.ReplyBytes+c.ReplyBytes, b.unreservedBytes+c.unreservedBytes
	b.scripts.add(c)
	b.MasterEpoch = max(b.MasterEpoch, c.MasterEpoch)
	// If many replies are errors, a store may be unable to remember them.
	manyReplies := b.write && b.args > 0 && len(b.Ops) > b.actor.config.Scale.Count(maxBatchOps)
	b.parted = b.parted || manyReplies || c.needsPart(b.write) || b.mayExceedMemoryLimit()
}

// mayExceedMemoryLimit reports whether a store could refuse b as one write that can never fit. Without parts, it cannot tell
// the Puts of several callers from an MSET.
func (b *batch) mayExceedMemoryLimit() bool {
	a := b.actor
	return b.write && b.args == 0 && b.bytes > a.config.Scale.Bytes(maxUnpartedBytes) && a.maps.current.Level >= store.MemoryLevel
}

// parts returns the [store.Command.Parts] of b.
func (b *batch) parts() []uint8 {
	parts := make([]uint8, 0, len(b.Ops))
	for _, m := range b.members {
		if !m.series {
			parts = append(parts, uint8(m.to-m.from))
			continue
		}
		for range m.to - m.from {
			parts = append(parts, 1)
		}
	}
	return parts
}

// unblocks reports whether c waits for nothing but members of b.
func (b *batch) unblocks(c *Call) bool {
	behindOther := func(at position) bool { return at.prev != nil && at.prev.call.batch != b }
	if c.batch != nil || slices.ContainsFunc(c.positions, behindOther) {
		return false
	}
	c.actor.relocate(c)
	if c.partition != b.partition || c.actor.isPremature(c) {
		return false
	}
	return b.write || !c.actor.isSessionRead(c) || c.partition.freshEnough(c)
}

// batchable reports whether c may share a command that writes, or one that reads. Calls without a stream join
// no batch, because they are often cancelled, and a write that leaves its batch cannot be known to have had no effect.
func (c *Call) batchable(write bool) bool {
	if c.Stream == 0 || c.unbatched || c.keyless() {
		return false
	}
	if c.lackingBytes > 0 || c.awaitsCounts() || c.mustDivide() {
		return false
	}
	if write && c.isReadSeries() { // it may have to run again, which it cannot after the writes behind it
		return false
	}
	s := c.actor.config.Scale
	if len(c.Ops) > s.Count(maxBatchOps) || c.bytes > s.Bytes(maxPipelineBytes) || c.scriptBytes() > s.Bytes(maxBatchScriptBytes) {
		return false
	}
	return (write && c.Pipelined && c.actor.maps.current.Level >= store.TypesLevel) || !c.needsPart(write)
}

// needsPart reports whether c can share a writing or reading command only as one of its [store.Command.Parts].
func (c *Call) needsPart(write bool) bool {
	for i := range c.Ops {
		if o := &c.Ops[i]; !o.Batchable() || o.IsWrite() != write {
			return true
		}
	}
	return false
}

// fitsBehind reports whether a call that waits for c may share its command, and so its deadline.
func (c *Call) fitsBehind(next *Call) bool {
	if next.bounced && c.bytes+next.bytes > c.actor.config.Scale.Bytes(maxBatchBytes) {
		return false // a long call that keeps reaching the batch limit would be logged again each time
	}
	if !c.repliesFit(next, true) {
		return false
	}
	shareDeadline := c.Pipelined && next.Pipelined && next.deadline.tick <= c.deadline.tick
	withinLimits := c.partition.fitsPipeline(len(c.Ops)+len(next.Ops), c.args+next.args, c.bytes+next.bytes)
	return shareDeadline && withinLimits && next.batchable(c.write) && c.readsLike(next) && c.sharesMaster(next)
}

// fitsPipeline reports whether pipelined calls with these totals may share a command.
func (p *partition) fitsPipeline(ops, args, bytes int) bool {
	s := p.actor.config.Scale
	fitsBytes := bytes <= s.Bytes(maxBatchBytes) || bytes <= p.strideBytes(s.Bytes(maxPipelineBytes))
	return ops <= s.Count(maxPipelineOps) && args <= s.Count(maxPipelineArgs) && fitsBytes
}

// fits reports whether the next call may share a command with c. They must end at the same time. Two writes
// must not share a key, which would get two values of one version, unless neither relies on that version.
func (c *Call) fits(next *Call) bool {
	if !c.repliesFit(next, false) {
		return false
	}
	endTogether := next.Pipelined == c.Pipelined && next.deadline.tick == c.deadline.tick
	s := c.actor.config.Scale
	withinLimits := len(c.Ops)+len(next.Ops) <= s.Count(maxBatchOps) && c.bytes+next.bytes <= s.Bytes(maxBatchBytes)
	if !endTogether || !withinLimits || !next.batchable(c.write) || !c.readsLike(next) || !c.sharesMaster(next) {
		return false
	}
	for i := 0; c.write && !c.Pipelined && i < len(next.Ops); i++ {
		for j := range c.Ops {
			if shareVersion(&next.Ops[i], &c.Ops[j]) {
				return false
			}
		}
	}
	return true
}

// readsLike reports whether the sessions of two calls let them share a command. Reads of different sessions stay
// apart, because a session that is ahead of a replica would make the others wait or fail.
func (c *Call) readsLike(next *Call) bool {
	return c.write || (c.Session == next.Session && c.Linearizable == next.Linearizable && c.needsLeader == next.needsLeader)
}

// shareVersion reports whether two operations share a key, and at least one of them is a typed operation, which returns
// the version of that key.
func shareVersion(a, b *store.Op) bool {
	if a.Kind == store.Do {
		a, b = b, a
	}
	switch {
	case a.Kind == store.Do:
		return false
	case b.Kind != store.Do:
		return bytes.Equal(a.Key, b.Key)
	}
	for key := range b.Keys() {
		if bytes.Equal(a.Key, key) {
			return true
		}
	}
	return false
}

// finishBatch ends the members of a batch with their results or with its error, and restarts those that have neither.
// The results may cover only the first members.
func (a *Actor) finishBatch(b *batch, err error) {
	failure, _ := err.(*Error)
	lackedScript := false
	for _, m := range b.members {
		c := m.call
		c.batch, c.partition = nil, c.home
		c.attempts.own += b.attempts.highest()
		why := noRestart
		if !m.cancelled && failure == nil {
			why = b.restartReason(m)
		}
		switch {
		case m.cancelled:
			a.finish(c, err)
		case failure != nil && failure.Code == Unknown: // but a read among writes has had no effect
			a.finish(c, c.newError(c.failureCode(), causeFor(c, failure.Err)))
		case failure != nil:
			a.finish(c, c.newError(failure.Code, failure.Err))
		case b.denialOf(m) != nil:
			a.reject(c, b.denialOf(m))
		case why == batchFenced && c.MasterEpoch != 0:
			a.failWith(c, Unavailable, ErrFenced)
		case why == noRestart:
			c.Results, c.Stamp, c.changedAt = b.Results[m.from:m.to:m.to], b.Stamp, b.changedAt
			c.observe(b.observed)
			a.finish(c, nil)
		case len(b.appliedOf(m)) > 0:
			c.Stamp, c.unbatched = b.Stamp, true
			c.observe(b.observed)
			c.shareDeadline(&b.Call)
			a.divide(c, b.appliedOf(m))
		default:
			if why == batchTooLong {
				c.shrinkBatch(b)
			}
			if why == limitReached {
				a.note(markLimitReached)
			}
			if why == limitReached && lackedScript && c.blockedBy > 0 && c.scriptBytes() > 0 {
				c.withScripts = true // otherwise each new script of a pipeline would cost a round trip
			}
			lackedScript = lackedScript || why == lacksScript
			c.shareDeadline(&b.Call)
			a.restart(c, why)
		}
	}
	clear(b.Ops)
	clear(b.members)
	*b = batch{Call: Call{Ops: b.Ops[:0]}, members: b.members[:0]}
	if len(a.freeBatches) < maxFreeBatches && cap(b.Ops) <= 2*maxBatchOps {
		a.freeBatches = append(a.freeBatches, b)
	}
}

// disband restarts all members of a batch that has had no effect, and never will.
func (a *Actor) disband(b *batch) {
	b.Results = nil
	a.finish(&b.Call, nil)
}

// cancelMember abandons a call whose batch continues. A copy takes its place, so that the caller owns the call's memory
// again, and later calls of its stream still cannot overtake it. Canceling the last member abandons the batch.
func (a *Actor) cancelMember(c *Call, cause error) {
	b := c.batch
	if !slices.ContainsFunc(b.members, func(m batchMember) bool { return !m.cancelled && m.call != c }) {
		a.giveUp(&b.Call, cause)
		return
	}
	m := &b.members[slices.IndexFunc(b.members, func(m batchMember) bool { return m.call == c })]
	for i := m.from; i < m.to; i++ {
		o := &b.Ops[i]
		o.Key, o.Value, o.Expected, o.End = bytes.Clone(o.Key), bytes.Clone(o.Value), bytes.Clone(o.Expected), nil
		o.Match, o.Args = bytes.Clone(o.Match), slices.Clone(o.Args)
		for j, arg := range o.Args {
			o.Args[j] = bytes.Clone(arg)
		}
	}
	m.call, m.cancelled = &Call{Ops: b.Ops[m.from:m.to]}, true
	m.call.begin(a)
	m.call.inherit(c, asPlaceholder)
	m.call.batch = b
	m.call.moveTo(batched)
	a.pending++
	c.home.pending.add(m.call)
	a.streams.replace(c, m.call)
	c.attempts.own += b.attempts.highest()
	c.batch = nil
	a.fail(c, cause)
}
