package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/message"
)

// A [Checksum] covers commands and their results. A comparison covers the data: the leader logs an entry, every replica
// computes a digest of its state after that entry, and the replicas exchange their digests. Each replica judges only itself,
// and only by the digests that it has received.

// A Comparing [StateMachine] lets the replicas of a group compare their states.
type Comparing interface {
	// CompareCommand returns the command that begins a comparison, or nil until the log has enabled comparisons.
	CompareCommand() []byte
	// BeginsComparison reports whether the command that was just applied begins a comparison.
	BeginsComparison(command []byte) bool
	// CaptureComparable is like Capture, but its bytes depend on nothing except the log. Only one capture of either kind is
	// open at a time.
	CaptureComparable() Capture
	// UsesData reports whether a command or a query is refused while the replicas differ and no majority decides.
	UsesData(request []byte) bool
}

// A Digest is the hash of a replica's state after the entry that began a comparison.
type Digest struct {
	Entry raft.Index
	Hash  uint64
	// Asks says that the sender wants the receiver's digest in return.
	Asks bool
	// Witness is the replica that has computed the sender's state, of which the sender may have a copy. Zero means the sender.
	Witness raft.ID
}

// AppendTo appends the encoding of m to b. It is specified in docs/internals/wire.md.
func (m Digest) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(m.Entry))
	b = field.AppendNumber(b, 2, m.Hash)
	b = field.AppendBool(b, 3, m.Asks)
	return field.AppendNumber(b, 4, uint64(m.Witness))
}

// DecodeDigest is the inverse of [Digest.AppendTo]. It skips unknown fields.
func DecodeDigest(b []byte) (m Digest, err error) {
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			m.Entry = raft.Index(d.Uint())
		case 2:
			m.Hash = d.Uint()
		case 3:
			m.Asks = d.Bool()
		case 4:
			m.Witness = raft.ID(d.Uint())
		}
	}
	return m, d.Err("digest")
}

// digestAsks is how often a replica asks a member for its digest. A member that finishes later asks in its turn.
const digestAsks = 8

// A comparison is a replica's part in the newest comparison of its group.
type comparison struct {
	entry   raft.Index
	members raft.Configuration // when the entry was applied
	stage   message.ComparisonStage
	digest  *runningDigest // nil except in the stage Digesting
	digests testimonies    // nil until it has its own digest, which is included
	asks    int            // how many are left
	nextAsk time.Duration

	// These fields outlast a comparison.
	replayedIndex raft.Index // the end of the log when the replica started; those entries begin no comparison
	replayedTerm  raft.Term
	differs       bool    // see [message.Comparison]
	witness       raft.ID // of the replica's state: see witness.go
	schedule      comparisonSchedule
}

// beginComparison follows the entry that begins a comparison. A replica that is writing a snapshot takes no part.
func (p *Peer) beginComparison(ctx actors.Context, e *raft.Entry) {
	c := &p.comparison
	isReplayed := e.Index <= c.replayedIndex && e.Term <= c.replayedTerm
	if isReplayed || e.Index <= c.entry {
		return
	}
	p.leaveComparison()
	c.entry, c.members = e.Index, p.status.Configuration
	c.schedule.begun(p.input.Now)
	if p.capture.current != nil {
		ctx.Mark(markDigestSkipped)
		return
	}
	p.beginDigest()
}

// leaveComparison forgets the replica's digest, because another comparison begins or the state is replaced.
func (p *Peer) leaveComparison() {
	p.cancelDigest()
	c := &p.comparison
	c.digests, c.asks = nil, 0
	if c.stage != message.Quarantined {
		c.stage = message.NoDigest
	}
}

func (p *Peer) digestFinished(hash uint64) {
	c := &p.comparison
	c.stage, c.digests = message.Digested, testimonies{p.config.Raft.ID: {hash, c.witness}}
	c.asks, c.nextAsk = digestAsks, p.input.Now
	c.schedule.awaitOthers(p.input.Now)
}

// advanceComparison does the work of one turn, and returns when the peer needs its next turn.
func (p *Peer) advanceComparison(ctx actors.Context) (deadline time.Duration) {
	c := &p.comparison
	if c.digest != nil {
		p.continueDigest(ctx)
	}
	if c.digest != nil {
		return c.digest.resumeAt
	}
	return min(p.askForDigests(ctx), p.proposeComparison(ctx))
}

func (p *Peer) askForDigests(ctx actors.Context) (deadline time.Duration) {
	c := &p.comparison
	if c.asks == 0 {
		return raft.Never
	}
	if p.input.Now >= c.nextAsk {
		c.asks--
		c.nextAsk = p.input.Now + p.config.Raft.ElectionTimeout/4
		own := p.ownDigest()
		own.Asks = true
		for _, id := range c.members.Members() {
			if c.lacks(id) {
				ctx.Send(p.address(ctx, id), own)
			}
		}
	}
	return c.nextAsk
}

func (p *Peer) ownDigest() Digest {
	own := p.comparison.digests[p.config.Raft.ID]
	return Digest{Entry: p.comparison.entry, Hash: own.hash, Witness: own.witness}
}

// proposeComparison makes a leader log the entry of a comparison that is due.
func (p *Peer) proposeComparison(ctx actors.Context) (deadline time.Duration) {
	schedule, now := &p.comparison.schedule, p.input.Now
	command := p.machine.CompareCommand()
	schedule.setEnabled(command != nil && len(p.status.Configuration.Voters) > 1, now)
	if !schedule.enabled || p.leadingTerm() == 0 || p.expiry.ticking || p.capture.current != nil {
		return raft.Never
	}
	if due := max(schedule.due, p.expiry.notBefore); due > now {
		return due
	}
	p.tick(ctx, command)
	return now
}

func (p *Peer) receiveCompareRequest(ctx actors.Context, q message.CompareRequest) {
	if c := &p.comparison; p.leadingTerm() != 0 && c.entry <= q.After {
		c.schedule.due = ctx.Now()
	}
}

// receiveDigest ignores a digest until the replica has its own. It then asks the sender, so that the later of two replicas
// always repeats the exchange until both have both digests.
func (p *Peer) receiveDigest(ctx actors.Context, from actors.Ref, m Digest) {
	c, id := &p.comparison, raft.ID(from.Node)
	if from != p.address(ctx, id) || from == ctx.Self() || from.Node.IsClient() {
		p.ignore(ctx, from, m)
		return
	}
	if m.Entry != c.entry || c.digests == nil || !c.members.Has(id) {
		return
	}
	own := p.ownDigest()
	if m.Asks {
		ctx.Send(from, own)
	}
	if !c.lacks(id) {
		return
	}
	c.digests.add(id, m.Witness, m.Hash)
	if m.Hash != own.Hash {
		c.noteDifference(ctx.Now())
		ctx.Mark(markDigestsDiffer)
		ctx.Log().Error("two replicas hold different data; please report this", p.config.Label, "entry", c.entry, "other", id)
	}
	if p.isOutvoted() { // also after an equal digest, because its sender may turn out to be a copy
		p.quarantine(ctx, Quarantine{Entry: c.entry})
		return
	}
	p.judgeDigest(ctx, id)
	p.maybeCompleteComparison(ctx)
}

func (p *Peer) maybeCompleteComparison(ctx actors.Context) {
	c := &p.comparison
	members := c.members.Members()
	if !slices.ContainsFunc(members, c.lacks) {
		c.asks = 0
	}
	isAwaited := func(id raft.ID) bool { return c.members.Votes(id) && c.lacks(id) }
	if c.stage != message.Digested || slices.ContainsFunc(members, isAwaited) {
		return
	}
	ctx.Mark(markCompared)
	c.stage = message.Compared
	c.differs = c.hasOtherDigest(p.ownDigest().Hash)
	if !c.differs {
		c.witness = p.config.Raft.ID
	}
	c.schedule.completed(ctx.Now(), !c.differs)
}

// noteDifference raises the alert, and has comparisons repeated until one finds all replicas equal.
func (c *comparison) noteDifference(now time.Duration) {
	if !c.differs {
		c.differs = true
		c.schedule.awaitOthers(now)
	}
}

func (c *comparison) lacks(id raft.ID) bool {
	_, known := c.digests[id]
	return !known
}

func (c *comparison) hasOtherDigest(hash uint64) bool {
	return slices.ContainsFunc(c.members.Members(), func(id raft.ID) bool { return !c.lacks(id) && c.digests[id].hash != hash })
}

// confirms reports whether the voters confirm a digest, and the outgoing voters too.
func (c *comparison) confirms(hash uint64) bool {
	m := &c.members
	return c.digests.confirm(hash, m.Voters) && (!m.Joint() || c.digests.confirm(hash, m.Outgoing))
}

// isOutvoted reports whether another digest than the replica's own is confirmed.
func (p *Peer) isOutvoted() bool {
	c := &p.comparison
	return slices.ContainsFunc(c.members.Voters, func(id raft.ID) bool {
		hash := c.digests[id].hash
		return c.confirms(hash) && hash != p.ownDigest().Hash
	})
}

func (p *Peer) comparisonStatus(now time.Duration) message.Comparison {
	c := &p.comparison
	s := message.Comparison{Entry: c.entry, Stage: c.stage, Digest: p.ownDigest().Hash, Differs: c.differs, Disputed: p.isDisputed()}
	s.Conflict = p.config.Quarantined.Conflict
	s.Age, s.Overdue = c.schedule.age(now), p.running() && c.schedule.isOverdue(now)
	if c.digest != nil {
		s.Percent = c.digest.percent()
	}
	return s
}
