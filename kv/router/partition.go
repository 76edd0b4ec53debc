package router

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A partition is the calls to one partition of the cluster, and the node that is believed
// to lead it.
type partition struct {
	actor  *Actor
	number int
	peer   string        // what the peers of its group are called
	owners []ring.NodeID // the nodes that hold a replica, or may by a move
	// leader is where calls are sent. While it is zero nothing is sent, so that calls
	// which find no leader before their deadline are known to have done nothing.
	leader actors.NodeID
	// relayed says that leader only hands calls on to the one that leads, which this
	// client does not reach. The search goes on meanwhile, for the straight way.
	relayed      bool
	lastHeard    time.Duration // when the leader last said something, or became it
	redirects    int           // how often the leader changed since it last answered
	search       leaderSearch
	searchedLong bool          // the last search found no leader within ActorConfig.Silence
	wantedUntil  time.Duration // until when a leader is searched although there are no calls

	retries      list[*Call] // sent before, to be sent again
	reads        list[*Call] // never sent
	writes       list[*Call] // never sent; their serials are given out when they are
	inFlight     list[*Call] // sent, the longest ago first
	blocked      list[*Call] // wait for blockedPause, and are then sent again
	blockedPause timer
	pending      load // calls not done; some wait for others of their stream
	inFlightLoad load // of inFlight

	replicaReads replicaReads
	fresh        freshness
	floor        *floor // in Actor.floors

	tickets tickets
	part    *readPart // used by readTwice
	session *writeSession
	// maxInFlight is how many calls may be in flight. A leader that is overloaded halves
	// it, each answer adds one.
	maxInFlight int
	overloads   int           // how often in a row the leader was overloaded
	pausedUntil time.Duration // until when nothing is sent to it
	// overloadedUntil is how long the last lack of room explains why calls fail.
	overloadedUntil time.Duration
	timeAsked       timer // runs while writes wait for the time of day

	timer timer
	dirty bool // in Actor.dirty
}

// A leaderSearch finds out which node leads a partition: it asks all nodes that hold it to
// serve an empty read, which only a leader that is sure of it does. Writes wait meanwhile.
// One search serves all calls of the partition. When it has lasted for as long as a leader
// may be silent, the nodes may also hand the read on to the leader that they follow: the link
// to it may be cut for this client alone. Then the node that brings an answer is taken for
// the leader until that one answers itself.
type leaderSearch struct {
	requestID uint64 // of its requests; zero while there is no search
	rounds    int
	startedAt time.Duration
	nextRound time.Duration
	nextMap   time.Duration // from when on a round asks for the map, too
}

// An election may end at any moment. So the pause between two rounds of a search is at most this share of
// the time that it has taken, or a quarter of ActorConfig.Silence if that is more.
const searchPauseShare = 16

// idle reports whether nothing needs the leader.
func (p *partition) idle() bool {
	return p.pending.calls+p.tickets.count+p.queued()+p.inFlight.count == 0 && p.actor.now >= p.wantedUntil
}

// markDirty has the next Flush call p.sendQueued.
func (p *partition) markDirty() {
	if !p.dirty {
		p.dirty = true
		p.actor.dirty = append(p.actor.dirty, p)
	}
}

// startSearch begins a search unless one is on. If leaders were found and lost in quick
// succession it begins with a pause.
func (p *partition) startSearch(ctx actors.Context) {
	a := p.actor
	if p.search.requestID != 0 {
		return
	}
	p.search = leaderSearch{requestID: a.requests.add(requestEntry{search: p}), startedAt: a.now}
	switch {
	case p.relayed:
		p.search.nextRound = a.now + a.config.Resend
	case p.redirects > len(p.owners):
		p.search.nextRound = a.now + a.backoff(ctx, p.redirects-len(p.owners))
	default:
		p.askOwners(ctx)
	}
}

// askOwners begins a round, or ends the search if there is no call left. After a round
// without success the map may be out of date.
func (p *partition) askOwners(ctx actors.Context) {
	a := p.actor
	if p.idle() {
		p.endSearch()
		return
	}
	if p.leader == 0 && a.now-p.search.startedAt >= a.config.Silence {
		p.searchedLong = true
		if p == a.coordinator {
			a.abandonRuns()
		}
	}
	pause := a.backoff(ctx, p.search.rounds)
	if p.search.rounds > 0 && a.now >= p.search.nextMap {
		a.askForMap(ctx)
		p.search.nextMap = a.now + pause
	}
	p.search.nextRound = a.now + min(pause, max(a.config.Silence/4, (a.now-p.search.startedAt)/searchPauseShare))
	if p.relayed {
		p.search.nextRound = a.now + a.config.Resend
	}
	p.search.rounds++
	for _, owner := range p.owners {
		p.askNode(ctx, actors.NodeID(owner))
	}
}

// askNode asks one node whether it leads.
func (p *partition) askNode(ctx actors.Context, n actors.NodeID) {
	late := p.actor.now-p.search.startedAt >= p.actor.config.Silence
	ctx.Send(actors.Ref{Node: n, Name: p.peer},
		message.Request{
			ID: p.search.requestID, Read: true, Seen: p.actor.lastStamp, Relay: late && !p.relayed,
			PieceBytes: p.actor.config.PieceBytes,
		})
}

// handleSearchResponse takes one answer to a search.
func (p *partition) handleSearchResponse(ctx actors.Context, from actors.NodeID, r message.Response) {
	leader := actors.NodeID(r.Leader)
	relayed := leader != 0 && leader != from // a leader names itself
	switch answer := classify(&r); answer {
	case replied, working:
		p.setLeader(from, relayed)
	case overloaded, diskFull, locked, premature, handingOver: // only a leader gives these
		p.setLeader(from, relayed)
		if answer == overloaded {
			p.noteOverload()
		}
		p.slowDown(ctx, from, 0)
	case notLeader, inDoubt:
		if leader == 0 || slices.Contains(p.owners, ring.NodeID(leader)) || !p.actor.isMember(leader) {
			return // it is none, or was asked
		}
		// The group may have moved since the map was drawn.
		p.actor.note(markLeaderOutsideMap)
		p.owners = append(slices.Clone(p.owners), ring.NodeID(leader))
		p.askNode(ctx, leader)
	}
}

// setLeader ends a search with a leader, or with a node that relays to it. What is in flight
// to another node is sent to this one. So is what a node that now relays was sent as the leader: it may
// have been restarted.
func (p *partition) setLeader(leader actors.NodeID, relayed bool) {
	p.endSearch()
	p.leader, p.relayed, p.lastHeard, p.searchedLong = leader, relayed, p.actor.now, false
	for k := p.inFlight.first; k != nil; {
		c := k.value
		k = k.next
		if c.sentTo != leader || relayed {
			p.actor.note(markElsewhere)
			p.retry(c)
		}
	}
	p.markDirty()
}

func (p *partition) endSearch() {
	p.actor.requests.remove(p.search.requestID)
	p.search = leaderSearch{}
}

// redirect drops the leader because it says that it is not. Where it names another, that
// one is believed, unless redirects have led in circles.
func (p *partition) redirect(from, hint actors.NodeID) {
	if from != p.leader {
		return
	}
	p.markDirty()
	p.redirects++
	p.dropLeader()
	switch {
	case hint == from:
	case p.redirects > len(p.owners):
		p.actor.note(markRedirectLoop)
	case p.actor.isMember(hint):
		p.leader, p.lastHeard = hint, p.actor.now
	}
}

// dropLeader ends a search as well: it looked for a straight way to the same leader.
func (p *partition) dropLeader() {
	p.leader, p.relayed = 0, false
	if p.search.requestID != 0 {
		p.endSearch()
	}
}

// slowDown pauses because the leader has refused something, perhaps a call for which it had no
// room so many times. The pause grows with that, and while the leader does nothing else.
func (p *partition) slowDown(ctx actors.Context, from actors.NodeID, overloads int) {
	if from != p.leader || p.actor.now < p.pausedUntil {
		return // one pause for all refusals of one moment
	}
	p.actor.note(markOverloaded)
	p.maxInFlight = max(1, p.inFlight.count/2)
	p.pausedUntil = p.actor.now + p.actor.backoff(ctx, max(p.overloads, overloads-1))
	p.overloads++
	p.markDirty()
}

// atLimit reports whether calls wait because this client has as much in flight as it may.
func (p *partition) atLimit() bool {
	config := &p.actor.config
	lacksRoom := func(queue *list[*Call]) bool {
		return queue.first != nil && !p.inFlightLoad.hasRoom(queue.first.value, config.Limit, config.FlightBytes)
	}
	sessionFull := p.writes.count > 0 && p.session != nil && p.session.full()
	return sessionFull || lacksRoom(&p.reads) || lacksRoom(&p.writes)
}

// noteOverload records a lack of room. If the overload lasts, the next refusal follows within the longest
// pause and the wait for an answer.
func (p *partition) noteOverload() {
	a := p.actor
	p.overloadedUntil = a.now + a.config.BackoffMax + a.config.Resend
}

// setTimer has p.expire called for the next round of a search, at the end of a pause, or when
// the leader has been silent for too long.
func (p *partition) setTimer() {
	due, searching := never, p.search.requestID != 0
	if searching {
		due = p.search.nextRound
	}
	switch {
	case searching && p.leader == 0: // nothing is sent or awaited before there is one
	case p.actor.now < p.pausedUntil && p.queued() > 0:
		due = min(due, p.pausedUntil)
	case p.inFlight.count > 0:
		due = min(due, p.silentAt())
	}
	if due < never && (p.timer.list == nil || due < time.Duration(p.timer.tick-1)*tick) {
		p.actor.timers.set(&p.timer, p, due)
	}
}

// silentAt is when the leader will have been silent for too long. Something is in flight.
func (p *partition) silentAt() time.Duration {
	return max(p.lastHeard, p.inFlight.first.value.sentAt) + p.actor.config.Silence
}

// expire does what has become due. The next Flush sets the timer again.
func (p *partition) expire(ctx actors.Context) {
	a := p.actor
	p.markDirty()
	if p.search.requestID != 0 && (p.leader == 0 || p.search.nextRound <= a.now) {
		p.askOwners(ctx)
	}
	if p.leader == 0 {
		return
	}
	if p.inFlight.count > 0 && p.silentAt() <= a.now {
		a.note(markSilentLeader)
		p.dropLeader()
		p.startSearch(ctx)
	}
	// A leader that answers others may have kept a call for too long: the request or the
	// answer was lost, or it is just slow. So the time doubles.
	for k := p.inFlight.first; k != nil && k.value.sentAt+a.config.Resend <= a.now; {
		c := k.value
		k = k.next
		// A pop may have been sent many times while it waited behind others.
		if c.ticket != nil || c.sentAt+a.config.Resend<<min(max(c.sends-c.fetches-1, 0), 10) <= a.now {
			a.note(markResent)
			p.retry(c)
		}
	}
}
