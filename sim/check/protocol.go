package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A Protocol checks how replicas behave toward each other. Breaking one of its rules gives no client a wrong answer,
// but it costs elections and time, or blocks a majority until an operator intervenes.
//
// The checks use the arrival times of packets, which may be earlier than when the packets are handled. Arrival times
// prove nothing about a node with a slow CPU, a slow disk or an irregular clock, so the timing checks excuse such a
// node until it has recovered.
type Protocol struct {
	// WithoutLeases says that leaders must not rely on leases.
	WithoutLeases bool

	// MayNotSend reports whether n is not yet allowed to send to another node, because that node has not confirmed that
	// it has recorded n's latest start. If MayNotSend is nil, all nodes may send.
	MayNotSend func(n, other Node) bool

	now       func() time.Duration
	report    func(Violation)
	consensus *Consensus
	election  time.Duration // the shortest election timeout

	replicas      map[Group][]*replica
	order         []*replica    // all replicas, in the order in which they were first seen
	recent        [128]*replica // a cache of replicas, because each message looks one up
	leaderships   map[leadershipID]*leadership
	adminRequests []adminRequest
	reads         map[ReadID]time.Duration // when each read first reached its node

	absent       map[Node]bool          // down or paused
	since        map[Node]time.Duration // when the node last went up or down
	slow         slowness               // the causes other than a stuck disk
	stalled      slowness               // stuck disks
	stuck        map[Node]bool          // the disk completes nothing
	busyUntil    map[Node]time.Duration // packets wait until then, because the node is applying entries
	clockFactor  map[Node]float64       // the longest real duration of one second on the node's clock
	fastestClock map[Node]int           // the highest drift of the node's clock, in parts per million
	packets      Links[time.Duration]   // by receiver and sender, when the last packet arrived
	leaving      map[Node]time.Duration // when the node was asked to hand over before being stopped
	handedOver   map[Node]time.Duration // when the node reported that its handover was complete
	faults       int                    // the faults in force, under which a leader may find no successor
	faultEnded   time.Duration          // when the last fault was lifted, or zero
	changes      map[Group]groupChange
}

// A replica holds the observations of one replica since its node started. A time is zero if the event has not happened.
type replica struct {
	group   *group
	id      Node
	running bool // it has sent a message, so it must handle the messages that reach it
	stopped bool // see [Protocol.ReplicaStopped]

	// Contact with other replicas.
	waitsSince      time.Duration // when it last campaigned, led, or received anything but a pre-vote request
	leaderContact   time.Duration // when it last sent or received a message that only a leader sends
	newestHeartbeat raft.Message  // the sender, term and round of the newest Heartbeat or Quiesce
	stale           bool          // the last message was no new proof that its leader is alive
	quiesced        bool          // it has agreed to quiesce, and nothing has woken it since
	mayBeAwake      bool          // it counts as quiesced only because it may have ignored a message
	lastLeader      Node          // the leader that quiesced it
	quiescedAt      time.Duration

	// Votes.
	voteRequests []request              // the vote and pre-vote requests that it received
	preVotes     map[Node]raft.Term     // the newest term for which each node granted it a pre-vote
	wonPreVote   raft.Term              // the newest term for which it has had a majority of them
	votes        map[Node]raft.Term     // the newest term in which each node voted for it
	newestEntry  entryID                // the newest entry that it sent or received, which its log may contain
	heartbeats   []heartbeat            // heartbeats that it has not answered yet
	answered     heartbeat              // the newest heartbeat that it answered, even before a restart
	hints        map[Node]time.Duration // when it last got a hint that each node's process has exited
	votedAt      time.Duration          // the arrival time of the request that its newest vote answered
	leases       []lease                // the leases that it granted, even before a restart
	staleSenders []staleSender          // senders to which it must report a newer term

	// Leadership.
	leadsTerm       raft.Term     // the newest term that it was seen to lead
	ledAt           time.Duration // when it last sent a message as a leader
	followerContact time.Duration // when it last received any message, or began to lead
	quiescedGroup   bool          // its last message as a leader was a Quiesce
	lead            leaderTerm
	handsOverSince  time.Duration // when its node was asked to hand over, or its election if that was later
	successor       Node          // the replica that it last asked to campaign during the handover
	logEnds         []logEnd
	probe           probe
	refusals        refusals
	saving          time.Duration // since when a write has been waiting for its stuck disk

	rounds questionRounds
}

// These constants bound the effect of clock drift on an election timeout, and the reaction time of a node that is not
// slow.
const (
	clockBound = 0.05
	slack      = 400 * time.Millisecond
)

// atLeast returns the least real time that passes while a clock advances by d.
func atLeast(d time.Duration) time.Duration { return time.Duration(float64(d) * (1 - clockBound)) }

// atMost returns the most real time that passes until a clock has advanced by d and the node has reacted.
func atMost(d time.Duration) time.Duration { return time.Duration(float64(d)*(1+clockBound)) + slack }

// NewProtocol returns an empty Protocol that uses the clock, the disk images and the violation reporting of c. The
// argument election is the minimum election timeout.
func NewProtocol(c *Consensus, election time.Duration) *Protocol {
	return &Protocol{
		now: c.now, report: c.report, consensus: c, election: election,
		replicas: map[Group][]*replica{}, leaderships: map[leadershipID]*leadership{}, reads: map[ReadID]time.Duration{},
		absent: map[Node]bool{}, since: map[Node]time.Duration{}, fastestClock: map[Node]int{},
		stuck: map[Node]bool{}, busyUntil: map[Node]time.Duration{}, clockFactor: map[Node]float64{},
		handedOver: map[Node]time.Duration{}, leaving: map[Node]time.Duration{}, changes: map[Group]groupChange{},
	}
}

// MessageReceived records that m reached its destination.
func (p *Protocol) MessageReceived(id Group, m raft.Message) {
	r, now := p.replica(id, m.To), p.now()
	r.noteReceived(&m, now, p.mayIgnore(&m))
	p.noteRounds(r, &m)
	switch m.Kind {
	case raft.RequestPreVote, raft.RequestVote:
		r.noteVoteRequest(m, now)
	case raft.GrantPreVote:
		noteVote(&r.preVotes, &m)
		if r.hasPreVotes(m.Term) {
			r.wonPreVote = max(r.wonPreVote, m.Term)
		}
	case raft.GrantVote:
		noteVote(&r.votes, &m)
	case raft.Heartbeat:
		if !r.stale { // a stale heartbeat extends no lease
			r.heartbeats = append(r.heartbeats, heartbeat{m.From, m.Term, m.Round, m.LeaseTime, now})
		}
	case raft.AcceptEntries:
		if m.Index > r.refusals.acknowledged {
			r.refusals.acknowledged, r.refusals.since = m.Index, now
			r.refusals.freeing = nil
		}
		if m.Term == r.lead.term {
			r.lead.acknowledged[m.From] = max(r.lead.acknowledged[m.From], m.Index)
		}
	case raft.RejectEntries:
		p.replica(id, m.From).probe.rejected = m
	}
	if p.MayNotSend == nil || !p.MayNotSend(m.To, m.From) {
		r.noteStaleSender(&m, now)
	}
}

// MessageSent records that a replica sent m.
func (p *Protocol) MessageSent(id Group, m raft.Message) {
	r := p.replica(id, m.From)
	if r.stopped {
		if m.Kind != raft.RefuseVote { // that only wakes the others
			p.violate(DamageContained, r, "has stopped, but has sent %v", m.Kind)
		}
		return
	}
	if !r.running {
		r.running = true
		r.startWaiting(p.now()) // the latest possible start, because the message may have waited for the disk
	}
	r.forgetStaleSenders(&m)
	r.noteSent(&m, p.now())
	p.noteRounds(r, &m)
	if told, leaves := p.leaving[r.id]; leaves && fromLeader(&m) {
		p.noteHandover(r, &m, told)
	}
	switch m.Kind {
	case raft.RequestPreVote:
		p.mustWaitAfterVote(r, m)
	case raft.RequestVote:
		p.mustHavePreVotes(r, m)
	case raft.GrantPreVote, raft.GrantVote:
		p.mustBeFreeToVote(r, m)
	case raft.RefusePreVote, raft.RefuseVote:
		p.mustHaveReasonToRefuse(r, m)
	case raft.AcceptHeartbeat:
		p.extendLease(r, &m)
	case raft.RejectEntries:
		p.mustProbeByTerms(r, m)
	case raft.AppendEntries:
		p.replica(id, m.To).probe.noteSent(m)
		p.checkLeader(r, &m)
	case raft.Heartbeat:
		p.checkLeader(r, &m)
	case raft.TellTerm, raft.OfferSnapshot: // these messages also inform a removed replica
		if l := p.leaderships[leadershipID{id, m.Term}]; l != nil {
			p.mustTellRemoved(r, l, &m)
		}
	}
}

// Tick detects missed deadlines. It must be called at least twice per election timeout.
func (p *Protocol) Tick() {
	p.noteChanges()
	for _, r := range p.order {
		r.noteLogEnd(p.now())
		switch {
		case p.absent[r.id] || !r.running:
		case r.canVote():
			p.mustCampaign(r)
			p.mustTellTerm(r)
		default:
			r.staleSenders = nil
			r.startWaiting(p.now())
		}
	}
}

// NodeDown records that n has exited or is paused, so that nothing is expected of it.
func (p *Protocol) NodeDown(n Node) {
	if !p.absent[n] {
		p.absent[n], p.since[n] = true, p.now()
	}
}

// NodeUp records that n starts, or resumes after a pause. Messages that reached it earlier are handled from now on, or
// never.
func (p *Protocol) NodeUp(n Node, started bool) {
	paused := p.since[n]
	p.absent[n], p.since[n] = false, p.now()
	if started {
		p.adminRequests = slices.DeleteFunc(p.adminRequests, func(a adminRequest) bool { return a.node == n })
		delete(p.handedOver, n)
		delete(p.leaving, n)
	}
	for _, r := range p.order {
		if r.id != n {
			continue
		}
		if started {
			answered := r.answered
			r.reset()
			r.answered = answered
		}
		for other, at := range r.hints { // any order: the iterations are independent
			if at >= paused-slack {
				r.hints[other] = p.now()
			}
		}
		r.voteRequests, r.staleSenders, r.saving, r.lead.quorumSince = nil, nil, 0, 0
		r.startWaiting(p.now())
	}
}

// ReplicaRemoved records that the replica on n has left its group, or has reset itself after losing its data.
func (p *Protocol) ReplicaRemoved(id Group, n Node) {
	r := p.replica(id, n)
	r.reset()
	r.startWaiting(p.now())
}

// ReplicaStopped records that the replica on n takes no part in its group until it restarts or is reset.
func (p *Protocol) ReplicaStopped(id Group, n Node) {
	p.ReplicaRemoved(id, n)
	p.replica(id, n).stopped = true
}

// NodeSlow records that n has a slow CPU, a slow disk or an irregular clock, until [Protocol.NodeRecovered].
func (p *Protocol) NodeSlow(n Node) { p.slow.begin(n) }

// NodeRecovered ends the cause of one call of [Protocol.NodeSlow].
func (p *Protocol) NodeRecovered(n Node) { p.slow.end(n, p.now()) }

// wasSlow reports whether n has been slow, or its disk stuck, within a time before now.
func (p *Protocol) wasSlow(n Node, within time.Duration) bool {
	return p.slow.since(n, p.now()-within) || p.stalled.since(n, p.now()-within)
}

// excusesSlow is [Protocol.wasSlow] for a check that would otherwise fail. The argument within is the time that the check looks back.
func (p *Protocol) excusesSlow(n Node, within time.Duration) bool {
	return p.excuses(exempt.SlowNode, p.wasSlow(n, within))
}

func (p *Protocol) excuses(row *exempt.Row, applies bool) bool {
	return p.consensus.Exemptions.Excuses(row, applies)
}

// NodeWorks records that n is busy for another d before it handles the next packet.
func (p *Protocol) NodeWorks(n Node, d time.Duration) {
	p.busyUntil[n] = max(p.busyUntil[n], p.now()) + d
}

// ClockDrifts records that the clocks of n run fast by the given parts per million from now on, or slow if the value is
// negative.
func (p *Protocol) ClockDrifts(n Node, millionths int) {
	p.clockFactor[n] = max(p.clockFactor[n], 1/(1+float64(millionths)/1e6))
	p.fastestClock[n] = max(p.fastestClock[n], millionths)
}

// FaultInjected records a fault of a server, other than the exit of its process. Until [Protocol.FaultLifted], a node that stops may fail
// to find a successor.
func (p *Protocol) FaultInjected() { p.faults++ }

// FaultLifted ends the fault of one call of [Protocol.FaultInjected].
func (p *Protocol) FaultLifted() { p.faults, p.faultEnded = p.faults-1, p.now() }

// PacketReceived records that any packet from another node reached n. Call it before MayNotSend takes the packet's
// content into account.
func (p *Protocol) PacketReceived(n, other Node) {
	*p.packets.At(n, other) = p.now()
	if p.MayNotSend != nil && p.MayNotSend(n, other) {
		p.waitAnew(n)
	}
}

// An adminRequest asks a replica for a membership change or a leadership transfer.
type adminRequest struct {
	group  Group
	node   Node
	number uint64
}

// AdminRequested records that the harness asked a replica for a membership change or a leadership transfer. The number
// identifies the request. A replica that is not running or was removed need not answer.
func (p *Protocol) AdminRequested(id Group, n Node, number uint64) {
	if r := p.replica(id, n); r.running && r.canVote() && !p.absent[n] {
		p.adminRequests = append(p.adminRequests, adminRequest{id, n, number})
	}
}

// AdminAnswered is called when a node answers the request with that number.
func (p *Protocol) AdminAnswered(number uint64) {
	p.adminRequests = slices.DeleteFunc(p.adminRequests, func(a adminRequest) bool { return a.number == number })
}

// AdminPending reports whether a replica of the group has a request to answer.
func (p *Protocol) AdminPending(id Group) bool {
	return slices.ContainsFunc(p.adminRequests, func(a adminRequest) bool { return a.group == id })
}

// CheckAllAnswered checks that no admin request is still unanswered. Call it when all work has ended.
func (p *Protocol) CheckAllAnswered() {
	for _, a := range p.adminRequests {
		if r := p.replica(a.group, a.node); r.canVote() {
			p.violate(WishesAnswered, r, "did not answer a request for a membership change or leadership transfer")
		}
	}
	p.adminRequests = nil
}

// replica returns the state of the replica on n, and creates it on first use.
func (p *Protocol) replica(id Group, n Node) *replica {
	recent := &p.recent[(uint64(id)*11+uint64(n))%uint64(len(p.recent))]
	if r := *recent; r != nil && r.id == n && r.group != nil && r.group.id == id {
		return r
	}
	r := p.find(id, n)
	if r == nil {
		r = &replica{group: p.consensus.groups[id], id: n}
		r.startWaiting(p.now())
		p.replicas[id] = append(p.replicas[id], r)
		p.order = append(p.order, r)
	}
	*recent = r
	return r
}

// find returns the state of the replica on n, or nil if it has not been seen.
func (p *Protocol) find(id Group, n Node) *replica {
	for _, r := range p.replicas[id] {
		if r.id == n {
			return r
		}
	}
	return nil
}

// reset clears everything except the leases, which survive a restart.
func (r *replica) reset() { *r = replica{group: r.group, id: r.id, leases: r.leases} }

// canVote reports whether a replica may take part in elections: it has lost no data, and its log is as long as during
// any earlier membership.
func (r *replica) canVote() bool {
	m := r.group.image(r.id)
	return m.healthy() && m.floor.ReachedBy(m.last(), r.group.term(m, m.last()))
}

// configurations returns the configurations that may be in force for a replica, according to its disk.
func (r *replica) configurations() []raft.Configuration {
	m := r.group.image(r.id)
	all := []raft.Configuration{r.group.configurationAt(m.base)}
	for _, c := range m.configurations {
		all = append(all, c.configuration)
	}
	return all
}

// hasQuorum reports whether the nodes for which yes is true form a quorum in any configuration that may be in force.
func (r *replica) hasQuorum(yes func(Node) bool) bool {
	return slices.ContainsFunc(r.configurations(), func(c raft.Configuration) bool { return quorum(c, yes) })
}

// isOwnQuorum reports whether a replica may be a quorum by itself.
func (r *replica) isOwnQuorum() bool { return r.hasQuorum(func(n Node) bool { return n == r.id }) }

// fromLeader reports whether only a leader sends m.
func fromLeader(m *raft.Message) bool {
	switch m.Kind {
	case raft.AppendEntries, raft.Heartbeat, raft.OfferSnapshot, raft.TimeoutNow, raft.Quiesce:
		return true
	}
	return false
}

func (p *Protocol) violate(check string, r *replica, format string, args ...any) {
	p.report(Violation{
		Check: check, At: p.now(), Text: fmt.Sprintf("%v: node %d ", r.group.id, r.id) + fmt.Sprintf(format, args...),
		About: About{Group: r.group.id, Node: r.id},
	})
}
