package peer

import (
	"cmp"
	"container/list"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A Mirrored [StateMachine] lists the changes of the key prefixes that mirrors have read. A mirror's read is answered at once. If
// it finds nothing new, the leader registers the mirror, and sends it one [message.Changed] when there is more to read.
type Mirrored interface {
	// ExpectedPageBytes estimates the length of a query's result if that is likely to be long, and otherwise returns zero.
	ExpectedPageBytes(query []byte) int
	// QuietPrefix returns a number for the prefix of the last query if that has found nothing new, and otherwise zero. It also
	// returns a number for the query's user.
	QuietPrefix() (prefix, user uint64)
	// TakeChangedPrefixes returns each quiet prefix once, when it has changed.
	TakeChangedPrefixes() []uint64
	// LimitMirrors limits the memory of the lists.
	LimitMirrors(bytes int)
	// SweepMirrors is called every ten seconds. It drops the lists that nobody reads.
	SweepMirrors()
	// DropMirrors drops all lists.
	DropMirrors()
	// Mirrors describes the lists. It may be called while a job is suspended.
	Mirrors() message.Mirrors
}

const (
	// registrationTTL is how long a registration lasts. A mirror reads at least once a second.
	registrationTTL = 3 * time.Second
	// mirrorSweepInterval is the time between calls of [Mirrored.SweepMirrors].
	mirrorSweepInterval = 10 * time.Second
	// registrationBytes is the memory of a registration, without the names of its actors.
	registrationBytes = 224
	// defaultRegistrationBytes limits all registrations of a peer without [LogLimits.Mirrors].
	defaultRegistrationBytes = 8 << 20
)

// A registration is a mirror that waits for a notice.
type registration struct {
	to           message.ReturnAddress // its ID is the [message.Request.Notify]
	prefix, user uint64
	expires      time.Duration
	position     int           // in mirrorTable.byPrefix
	element      *list.Element // in mirrorTable.byAge
}

// A mirrorID identifies a mirror on all its routes.
type mirrorID struct {
	client actors.Ref
	notify uint64
}

func (r *registration) id() mirrorID { return mirrorID{r.to.Origin(), r.to.ID} }

func (r *registration) bytes() int {
	return registrationBytes + len(r.to.Ref.Name) + len(r.to.Origin().Name)
}

// A mirrorTable holds the registrations of a leader. It exists while the state machine has lists.
type mirrorTable struct {
	byID      map[mirrorID]*registration
	byPrefix  map[uint64][]*registration
	byAge     list.List // the oldest first
	bytes     int
	userBytes map[uint64]int
	nextSweep time.Duration
}

// add adds a registration if it fits. A user may take four fifths of the memory that other users have left.
func (t *mirrorTable) add(r *registration, limit int) {
	if t.userBytes[r.user]+r.bytes() > 4*(limit-t.bytes-r.bytes()) {
		return
	}
	r.position, r.element = len(t.byPrefix[r.prefix]), t.byAge.PushBack(r)
	t.byID[r.id()], t.byPrefix[r.prefix] = r, append(t.byPrefix[r.prefix], r)
	t.bytes += r.bytes()
	t.userBytes[r.user] += r.bytes()
}

func (t *mirrorTable) remove(r *registration) {
	others := t.byPrefix[r.prefix]
	last := len(others) - 1
	others[last].position = r.position
	others[r.position], others[last] = others[last], nil
	switch {
	case last == 0:
		delete(t.byPrefix, r.prefix)
	case last < cap(others)/4: // nothing counts the unused capacity
		t.byPrefix[r.prefix] = slices.Clone(others[:last])
	default:
		t.byPrefix[r.prefix] = others[:last]
	}
	delete(t.byID, r.id())
	t.byAge.Remove(r.element)
	t.bytes -= r.bytes()
	t.userBytes[r.user] -= r.bytes()
	if t.userBytes[r.user] == 0 {
		delete(t.userBytes, r.user)
	}
}

// oldest returns the oldest registration, or nil.
func (t *mirrorTable) oldest() *registration {
	if first := t.byAge.Front(); first != nil {
		return first.Value.(*registration)
	}
	return nil
}

func (p *Peer) openMirrors() {
	if p.mirrors == nil {
		p.mirrors = &mirrorTable{
			byID: map[mirrorID]*registration{}, byPrefix: map[uint64][]*registration{}, userBytes: map[uint64]int{},
			nextSweep: p.input.Now + mirrorSweepInterval,
		}
	}
}

// limitMirrors gives half of the memory for mirrors to the state machine. The other half is for registrations.
func (p *Peer) limitMirrors() { p.machine.LimitMirrors(p.memory.limits.Mirrors / 2) }

// pageWaitsForLink reports whether the read of a mirror has to wait for its link before it runs. After a failover, all mirrors may
// load at once, and writes would wait while the leader builds pages only to discard them.
func (p *Peer) pageWaitsForLink(ctx actors.Context, r *read) bool {
	return r.notify != 0 && p.reads.waiting(forLink) && p.waitsForLink(ctx, r, p.machine.ExpectedPageBytes(r.query))
}

// registerMirror replaces the registration of a mirror whose read the state machine has just answered.
func (p *Peer) registerMirror(ctx actors.Context, r *read) {
	p.openMirrors()
	mirror := &registration{to: r.client.ReturnAddress, expires: p.input.Now + registrationTTL}
	mirror.to.ID = r.notify
	if earlier := p.mirrors.byID[mirror.id()]; earlier != nil {
		p.mirrors.remove(earlier)
	}
	p.notifyChanged(ctx) // the read has seen these changes, so they concern only the other mirrors
	mirror.prefix, mirror.user = p.machine.QuietPrefix()
	if mirror.prefix != 0 {
		p.mirrors.add(mirror, cmp.Or(p.memory.limits.Mirrors/2, defaultRegistrationBytes))
	}
}

// notifyChanged notifies the mirrors whose prefixes have changed.
func (p *Peer) notifyChanged(ctx actors.Context) {
	for _, prefix := range p.machine.TakeChangedPrefixes() {
		for len(p.mirrors.byPrefix[prefix]) > 0 {
			p.notifyMirror(ctx, p.mirrors.byPrefix[prefix][0])
		}
	}
}

func (p *Peer) notifyMirror(ctx actors.Context, r *registration) {
	p.mirrors.remove(r)
	r.to.Send(ctx, message.Response{Outcome: message.Changed})
}

// serveMirrors sends the notices of a turn, and forgets the mirrors that no longer read. It returns when it needs a turn for that.
func (p *Peer) serveMirrors(ctx actors.Context) (deadline time.Duration) {
	hasLists := p.machine.Mirrors().Prefixes > 0
	if !hasLists || p.leadingTerm() == 0 {
		if hasLists || p.mirrors != nil {
			p.closeMirrors(ctx)
		}
		return raft.Never
	}
	if p.halfApplied() { // its changes cannot be read yet, and its end causes a turn
		return raft.Never
	}
	p.openMirrors()
	t, now := p.mirrors, p.input.Now
	for r := t.oldest(); r != nil && r.expires <= now; r = t.oldest() {
		t.remove(r)
	}
	p.notifyChanged(ctx)
	if now >= t.nextSweep {
		t.nextSweep = now + mirrorSweepInterval
		p.machine.SweepMirrors()
		return now // the last list may be gone
	}
	return t.nextSweep
}

// closeMirrors drops the lists, and sends all mirrors to look for the leader.
func (p *Peer) closeMirrors(ctx actors.Context) {
	for p.mirrors != nil && p.mirrors.oldest() != nil {
		p.notifyMirror(ctx, p.mirrors.oldest())
	}
	p.mirrors = nil
	p.machine.DropMirrors()
}

// mirrorStatus returns [message.Status.Mirrors].
func (p *Peer) mirrorStatus() message.Mirrors {
	status := p.machine.Mirrors()
	if p.mirrors != nil {
		status.Bytes += uint64(p.mirrors.bytes)
	}
	return status
}
