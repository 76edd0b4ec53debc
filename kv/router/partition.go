package router

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/detour"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A partition holds the calls to one partition of the cluster, and the node that is believed to lead it.
type partition struct {
	actor  *Actor
	number int
	peer   string        // the actor name of its replicas
	owners []ring.NodeID // the nodes that hold a replica, or are about to
	// leader is where calls are sent. Nothing is sent while it is zero, so a call that finds no leader before its
	// deadline is known to have had no effect.
	leader actors.NodeID
	// relayed means that leader only forwards calls to the real leader, which this client cannot reach. The search for
	// a direct route continues meanwhile.
	relayed      bool
	detourTo     actors.NodeID // the real leader if the node that forwards holds no replica, and otherwise zero
	lastDetour   actors.NodeID // the node that forwarded on the last route, if that route was a detour
	lastHeard    time.Duration // when the leader last responded, or was found
	redirects    int           // how often the leader changed since it last answered
	search       leaderSearch
	givenUp      actors.NodeID // the silent leader that has caused the search, or zero
	searchedLong bool          // the last search found no leader within [partition.searchPatience]
	distance     distance
	writtenAt    time.Duration // when the leader last answered a write
	readAt       time.Duration // when it last answered a read
	committed    uint64        // the newest stamp of its log that any reply has shown
	wantedUntil  time.Duration // until then, the search for a leader continues without calls

	queues       stageQueues
	uploads      []*upload // those that have pieces to send or to wait for, the oldest first
	blockedPause timer     // ends the wait of the calls in awaitingLock
	pending      load      // calls that are not done, in any stage
	inFlightLoad load      // the calls in atLeader

	replicas    []*replicaState // for session reads
	namedLeader actors.NodeID   // the leader according to the last response to a session read
	fresh       freshness
	floor       *floor // in Actor.floors

	followerPausedUntil            time.Duration // until then, linearizable reads go to the leader
	confirmations                  confirmations
	writersQueued, writersInFlight int  // see [Call.writers]
	isGathered                     bool // it is in writeGatherer.partitions
	flow                           flow

	tickets tickets
	part    *readPart // scratch space for readTwice
	session *writeSession
	fence   fence
	// maxInFlight is how many calls may be in flight. An overloaded leader halves it, and each reply adds one.
	maxInFlight int
	overloads   int           // how often in a row the leader was overloaded
	pausedUntil time.Duration // until then, nothing is sent to the leader
	// Until overloadedUntil, the last overload counts as the cause of timeouts: see [Call.heldUp].
	overloadedUntil time.Duration
	// Until backlogUntil, full windows hold the calls that have waited for a leader, which is not a sign of load.
	backlogUntil time.Duration
	timeAsked    timer // runs while writes wait for the wall-clock time

	timer timer
	dirty bool // in Actor.dirty
}

// A leaderSearch finds the leader of a partition, for all its calls. It sends every replica an empty read, which only a
// confirmed leader serves. After ActorConfig.Silence, replicas may also forward the read to their leader, because the
// link to that leader may be cut for this client alone. The replica that returns an answer then acts as the leader
// until the real leader responds. Replicas that do not answer are also asked on a detour, whose node may act as the leader too.
type leaderSearch struct {
	requestID uint64 // zero while there is no search; each request has an alias, see [partition.searchRequestID]
	rounds    int
	startedAt time.Duration
	nextRound time.Duration
	nextMap   time.Duration   // from then on, the next round also asks for the map
	deposed   actors.NodeID   // the silent leader, once it has denied that it leads
	answered  []actors.NodeID // the nodes that have answered directly in this round
}

// An election may end at any moment. So the pause between two rounds of a search is at most this share of
// the time that it has taken, or a quarter of ActorConfig.Silence if that is more.
const searchPauseShare = 16

// idle reports whether nothing needs the leader.
func (p *partition) idle() bool {
	return p.pending.calls+p.tickets.count+p.queued()+p.queues[atLeader].count == 0 && p.actor.now >= p.wantedUntil
}

// markDirty makes the next Flush call p.sendQueued.
func (p *partition) markDirty() {
	if !p.dirty {
		p.dirty = true
		p.actor.dirty = append(p.actor.dirty, p)
	}
}

// startSearch begins a search unless one is running. It pauses first if leaders were found and lost in quick
// succession.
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

// askOwners begins a round of the search, or ends the search if no call is left. After a failed round it also asks for
// the map, which may be outdated.
func (p *partition) askOwners(ctx actors.Context) {
	a := p.actor
	// Short calls are rarely under way when the search for a direct route is due, so its first round does not need one.
	seeksDirectRoute := p.relayed && p.search.rounds == 0
	if p.idle() && !seeksDirectRoute {
		p.endSearch()
		return
	}
	if p.leader == 0 && a.now-p.search.startedAt >= p.searchPatience() {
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
	pause = min(pause, max(a.config.Silence/4, (a.now-p.search.startedAt)/searchPauseShare))
	// More rounds do not make a distant leader answer sooner, and they compete with its heartbeats.
	p.search.nextRound = a.now + max(pause, min(p.distance.answerTime()/4, a.config.Silence))
	if p.relayed {
		p.search.nextRound = a.now + a.config.Resend
	}
	p.search.rounds++
	for _, owner := range p.owners {
		p.askNode(ctx, actors.NodeID(owner))
	}
	if p.mayRelay() {
		p.askOnDetour(ctx)
	}
	p.search.answered = p.search.answered[:0]
}

// askOnDetour asks the replicas that have not answered in the last round, through a random node without a replica. It
// also tries the last detour, because one slow answer may have started the search, and no other detour may work.
func (p *partition) askOnDetour(ctx actors.Context) {
	via := detour.Choose(ctx, p.actor.maps.current.Members, p.owners)
	p.askThrough(ctx, via)
	if p.lastDetour != via && p.actor.isMember(p.lastDetour) {
		p.askThrough(ctx, p.lastDetour)
	}
}

func (p *partition) askThrough(ctx actors.Context, via actors.NodeID) {
	for _, owner := range p.owners {
		if n := actors.NodeID(owner); via != 0 && !slices.Contains(p.search.answered, n) {
			detour.Route{To: actors.Ref{Node: n, Name: p.peer}, Via: via}.Send(ctx, p.searchRequest())
		}
	}
}

// route returns the route of a request that is sent to a node.
func (p *partition) route(n actors.NodeID) detour.Route {
	if p.detourTo != 0 && n == p.leader {
		return detour.Route{To: actors.Ref{Node: p.detourTo, Name: p.peer}, Via: n}
	}
	return detour.Route{To: actors.Ref{Node: n, Name: p.peer}}
}

// searchPatience returns how long a search may take before the partition counts as unreachable.
func (p *partition) searchPatience() time.Duration {
	config := &p.actor.config
	if p.search.startedAt < p.flow.slowUntil { // a full link delays the search, too
		return 2 * config.Resend
	}
	return max(config.Silence, min(p.distance.answerTime(), 2*config.Resend))
}

// noteAnswered updates the distance and the window when the leader has answered a call.
func (p *partition) noteAnswered(c *Call) {
	if c.write && c.sends == 1 {
		p.adaptWindow(c)
	}
	if c.write {
		p.flow.stalled, p.writtenAt = false, p.actor.now
	} else {
		p.readAt = p.actor.now
	}
	if p.queues[awaitingWindow].count+p.queues[resending].count > 0 {
		p.markDirty()
	}
	if c.isLongWrite() {
		p.extendWindowWaits()
	}
	// If the call was sent twice, the answer may belong to the first copy.
	if c.sentTo == p.leader && c.sends == 1 && p.actor.now-c.sentAt < p.actor.config.Silence {
		p.distance.noteQuickAnswer(p.actor.now)
	}
}

// askNode asks one node whether it leads.
func (p *partition) askNode(ctx actors.Context, n actors.NodeID) {
	ctx.Send(actors.Ref{Node: n, Name: p.peer}, p.searchRequest())
}

func (p *partition) searchRequest() message.Request {
	return message.Request{ID: p.searchRequestID(), Read: true, Seen: p.actor.lastStamp, Relay: p.mayRelay(), PieceBytes: p.actor.config.PieceBytes}
}

// mayRelay reports whether the search accepts a route through another node. Such a route would send all calls in flight
// again, so it is not tried while the direct link is known to work.
func (p *partition) mayRelay() bool {
	late := p.actor.now-p.search.startedAt >= p.actor.config.Silence && p.actor.now >= p.flow.slowUntil
	return late && !p.relayed
}

// searchRequestID returns the ID for a request of the search. Its alias number is the age of the search in ticks, so
// that a response shows when its request was sent.
func (p *partition) searchRequestID() uint64 {
	return p.actor.requests.alias(p.search.requestID, uint64((p.actor.now-p.search.startedAt)/tick))
}

// handleSearchResponse handles one response to a search.
func (p *partition) handleSearchResponse(ctx actors.Context, from actors.NodeID, r message.Response) {
	leader := actors.NodeID(r.Leader)
	relayed := leader != 0 && leader != from // a leader names itself
	var detourTo actors.NodeID
	if r.Target != nil {
		relayed, detourTo = true, r.Target.Node
	} else {
		p.search.answered = append(p.search.answered, from)
	}
	askedAt := p.search.startedAt + time.Duration(aliasNumber(p.search.requestID, r.ID))*tick
	switch answer := classify(&r); answer {
	case replied, working:
		p.setLeader(from, relayed, detourTo, askedAt)
	case overloaded, diskFull, locked, premature, disputed, handingOver: // only a leader gives these
		p.setLeader(from, relayed, detourTo, askedAt)
		if answer == overloaded {
			p.noteOverload()
		}
		p.slowDown(ctx, from, 0)
	case notLeader, inDoubt:
		if from == p.givenUp {
			p.search.deposed = from
		}
		if leader == 0 || slices.Contains(p.owners, ring.NodeID(leader)) || !p.actor.isMember(leader) {
			return // there is no leader, or it has been asked already
		}
		// The group may have moved since the map was made.
		p.actor.note(markLeaderOutsideMap)
		p.owners = append(slices.Clone(p.owners), ring.NodeID(leader))
		p.askNode(ctx, leader)
	}
}

// setLeader ends a search with a leader, or with a node that relays to the leader. Calls in flight to other nodes are
// resent. So are the calls in flight to a node that now only relays or was elected again, because it may have restarted.
//
// The leader has needed the time since askedAt for its answer. The search may have spent the time before that on an
// election or a cut link, which says nothing about the leader's distance.
func (p *partition) setLeader(leader actors.NodeID, relayed bool, detourTo actors.NodeID, askedAt time.Duration) {
	if p.givenUp != 0 && p.givenUp != leader && !relayed {
		p.actor.forgetLeader(p.givenUp)
	}
	reelected := leader == p.search.deposed
	p.givenUp = 0
	p.noteSearchEnd()
	p.distance.noteSearch(p.actor.now - askedAt)
	p.backlogUntil = p.actor.now + min(p.actor.now-p.search.startedAt, p.actor.config.Resend)
	p.endSearch()
	p.leader, p.relayed, p.lastHeard, p.searchedLong = leader, relayed, p.actor.now, false
	p.detourTo, p.lastDetour = detourTo, 0
	if detourTo != 0 {
		p.lastDetour = leader
	}
	for k := p.queues[atLeader].first; k != nil; {
		c := k.value
		k = k.next
		if c.sentTo != leader || relayed || reelected {
			p.actor.note(markElsewhere)
			p.retry(c)
		}
	}
	p.markDirty()
}

// reinstate ends the search if the silent leader that has caused it has applied a write after all, and still leads.
func (p *partition) reinstate(from actors.NodeID, r *message.Response) {
	searching := p.leader == 0 && p.search.requestID != 0
	if searching && from == p.givenUp && from != p.search.deposed && from == actors.NodeID(r.Leader) {
		p.setLeader(from, false, 0, p.search.startedAt) // the write was sent before the search
	}
}

// forgetLeader is called for a node that has probably failed. Otherwise each idle partition that it has led would make
// its next call wait for the node's silence.
func (a *Actor) forgetLeader(n actors.NodeID) {
	for _, p := range a.destinations() {
		if p.leader == n && p.idle() {
			p.dropLeader()
		}
	}
}

func (p *partition) endSearch() {
	p.actor.requests.remove(p.search.requestID)
	p.search = leaderSearch{}
}

// redirect drops a leader that has denied being one. It follows that node's hint, unless redirects have led in a
// circle.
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

// dropLeader forgets the leader. It also ends the search for a direct route to that leader.
func (p *partition) dropLeader() {
	p.leader, p.relayed, p.detourTo = 0, false, 0
	if p.search.requestID != 0 {
		p.endSearch()
	}
}

// slowDown pauses all sends after a refusal. The pause grows with the leader's consecutive refusals, and with the
// overloads that the refused call has met.
func (p *partition) slowDown(ctx actors.Context, from actors.NodeID, overloads int) {
	if from != p.leader || p.actor.now < p.pausedUntil {
		return // one pause for all refusals of one moment
	}
	p.actor.note(markOverloaded)
	p.maxInFlight = max(1, p.queues[atLeader].count/2)
	p.pausedUntil = p.actor.now + p.actor.backoff(ctx, max(p.overloads, overloads-1))
	p.overloads++
	p.markDirty()
}

// atLimit reports whether calls wait because this client has as much in flight as it may.
func (p *partition) atLimit() bool {
	config := &p.actor.config
	lacksCapacity := func(queue *list[*Call]) bool {
		return queue.first != nil && !p.inFlightLoad.hasCapacity(queue.first.value, config.Limit, config.FlightBytes)
	}
	sessionFull := p.queues[queuedWrite].count > 0 && p.session != nil && p.session.full(p.actor.config.Scale)
	windowFull := p.queues[awaitingWindow].count > 0
	return sessionFull || windowFull || lacksCapacity(&p.queues[queuedRead]) || lacksCapacity(&p.queues[queuedWrite])
}

// noteOverload records a lack of capacity. If the overload lasts, the next refusal follows within the longest
// pause and the wait for an answer.
func (p *partition) noteOverload() {
	a := p.actor
	p.overloadedUntil = a.now + a.config.BackoffMax + a.config.Resend
}

// setTimer schedules p.expire for the next round of a search, the end of a pause, or the next look at the calls in
// flight.
func (p *partition) setTimer() {
	due, searching := never, p.search.requestID != 0
	if searching {
		due = p.search.nextRound
	}
	switch {
	case searching && p.leader == 0: // nothing is sent or awaited without a leader
	case p.actor.now < p.pausedUntil && p.queued() > 0:
		due = min(due, p.pausedUntil)
	case p.queues[atLeader].count > 0:
		due = min(due, p.silentAt(), p.nextLookAtLink())
	}
	if due < never && (p.timer.list == nil || due < time.Duration(p.timer.tick-1)*tick) {
		p.actor.timers.set(&p.timer, p, due)
	}
}

// silentAt returns when the leader will have been silent for too long. It requires a call in flight. A slow or distant
// leader gets more time, because searching again after every call would only add to its load.
func (p *partition) silentAt() time.Duration {
	config := &p.actor.config
	silence := max(config.Silence, min(p.distance.answerTime(), config.Resend))
	return max(p.lastHeard, p.queues[atLeader].first.value.sentAt) + silence
}

// resendWait returns how long a call waits for an answer to its last copy. The wait doubles with each unanswered copy, but only
// once for a short call. Its copies cost little, and a few lost messages would otherwise delay it for many seconds.
func (c *Call) resendWait() time.Duration {
	doublings := 1
	if c.isPiece() || c.isLong() {
		doublings = 10
	}
	unanswered := c.sends - c.fetches - c.refusals
	return c.actor.config.Resend << min(max(unanswered-1, 0), doublings)
}

// expire continues the search, gives up a silent leader and resends overdue calls. The next Flush sets the timer again.
func (p *partition) expire(ctx actors.Context) {
	a := p.actor
	p.markDirty()
	p.followRequests(ctx)
	if p.search.requestID != 0 && (p.leader == 0 || p.search.nextRound <= a.now) {
		p.askOwners(ctx)
	}
	if p.leader == 0 {
		return
	}
	if p.queues[atLeader].count > 0 && p.silentAt() <= a.now {
		a.note(markSilentLeader)
		p.givenUp = p.leader
		p.dropLeader()
		p.startSearch(ctx)
	}
	// A leader that answers other calls may have lost this request or its response, or may only be slow.
	for k := p.queues[atLeader].first; k != nil && k.value.sentAt+a.config.Resend <= a.now; {
		c := k.value
		k = k.next
		if a.now < c.noCopyUntil {
			continue
		}
		// A pop may have been sent many times while it waited behind others.
		if c.ticket != nil || c.sentAt+c.resendWait() <= a.now {
			a.note(markResent)
			p.flow.stalled = p.flow.stalled || c.isLongWrite()
			p.retry(c)
		}
	}
}
