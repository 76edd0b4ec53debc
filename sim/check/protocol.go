package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/raft"
)

// A Protocol holds the checks of what replicas owe one another. Breaking one of these rules
// gives no client a wrong answer: it costs elections and time, or keeps a majority from its
// work until an operator helps.
//
// Times are those of packets that arrived, which is no later than when they were handled. They
// prove nothing about a node that computes or writes slowly, or whose clocks run oddly: such a
// node is exempt from what is measured in time.
type Protocol struct {
	// WithoutLeases says that leaders must not rely on leases.
	WithoutLeases bool

	// MayNotSend reports whether n may not send anything to another node yet, because that has
	// not shown that it has noted the present start of n. If it is nil all may talk.
	MayNotSend func(n, other Node) bool

	now       func() time.Duration
	report    func(Violation)
	consensus *Consensus
	election  time.Duration // the shortest election timeout

	replicas      map[Group][]*replica
	order         []*replica    // all of them, as they were first seen
	recent        [128]*replica // a cache of replicas, because each message looks one up
	leaderships   map[leadershipID]*leadership
	adminRequests []adminRequest
	reads         map[ReadID]time.Duration // when each first reached its node

	absent      map[Node]bool          // down or paused
	since       map[Node]time.Duration // when the node came or went
	exempt      map[Node]bool
	slow        map[Node]bool          // exempt for other reasons than a stuck disk
	stuck       map[Node]bool          // the disk completes nothing
	busyUntil   map[Node]time.Duration // packets wait until then, because the node applies entries
	clockFactor map[Node]float64       // how long a second lasts by the clock of the node, at most
	packets     Links[time.Duration]   // by receiver and sender, when the last packet arrived
	leaving     map[Node]time.Duration // when the node was told to hand over, because it will be stopped
	handedOver  map[Node]time.Duration // when the node said that it leads nothing any more
	faults      bool                   // there may be no successor to hand over to
}

// A replica is what was seen of one since its node started. Fields of time are zero if the event
// has not happened.
type replica struct {
	group   *group
	id      Node
	running bool // it has sent something, so it must take what reaches it

	// Contact with others.
	waitsSince      time.Duration // it last received anything but a request for a pre-vote, campaigned or led
	leaderContact   time.Duration // it last received or sent what only a leader sends
	newestHeartbeat raft.Message  // or Quiesce: its sender, term and round
	stale           bool          // the message that came last is no new sign of its leader
	quiesced        bool          // it has accepted to quiesce, and nothing has woken it since
	lastLeader      Node          // that quiesced it
	quiescedAt      time.Duration

	// Votes.
	voteRequests []request              // that it received, for pre-votes too
	preVotes     map[Node]raft.Term     // that it received, the newest term of each sender
	votes        map[Node]raft.Term     // the same
	newestEntry  entryID                // that it received or sent: its log may go as far
	heartbeats   []heartbeat            // that it has not answered
	answered     heartbeat              // the newest one that it has answered, in this start of its node or before
	hints        map[Node]time.Duration // when it was last told that the process of each node has ended
	votedAt      time.Duration          // when the request arrived that its newest vote answers
	leases       []lease                // of this start of its node and those before
	staleSenders []staleSender          // that it has to tell a newer term

	// Leadership.
	leadsTerm       raft.Term     // the newest one that it was seen to lead
	ledAt           time.Duration // it last sent something as a leader
	followerContact time.Duration // it last received anything, or began to lead
	quiescedGroup   bool          // the last message that it sent as a leader is Quiesce
	lead            leaderTerm
	handsOverSince  time.Duration // its node was told to leave, or it was elected after that
	successor       Node          // that it has last asked to campaign since then
	logEnds         []logEnd
	probe           probe
	refusals        refusals
	saving          time.Duration // since when its stuck disk has had something to write

	rounds questionRounds
}

// Bounds on what clocks may do to an election timeout, and on how long a node that is not
// exempt takes for anything.
const (
	clockBound = 0.05
	slack      = 400 * time.Millisecond
)

// atLeast is how much time certainly passes while a clock shows d.
func atLeast(d time.Duration) time.Duration { return time.Duration(float64(d) * (1 - clockBound)) }

// atMost is how much time passes at most until a clock has shown d and a node has acted.
func atMost(d time.Duration) time.Duration { return time.Duration(float64(d)*(1+clockBound)) + slack }

// NewProtocol returns checks that know nothing yet. They take time and the disks from c, and
// report violations where it does; election is the shortest election timeout.
func NewProtocol(c *Consensus, election time.Duration) *Protocol {
	return &Protocol{
		now: c.now, report: c.report, consensus: c, election: election,
		replicas: map[Group][]*replica{}, leaderships: map[leadershipID]*leadership{}, reads: map[ReadID]time.Duration{},
		absent: map[Node]bool{}, since: map[Node]time.Duration{}, exempt: map[Node]bool{}, slow: map[Node]bool{},
		stuck: map[Node]bool{}, busyUntil: map[Node]time.Duration{}, clockFactor: map[Node]float64{},
		handedOver: map[Node]time.Duration{}, leaving: map[Node]time.Duration{},
	}
}

// MessageReceived is told when m reached the replica that it is for.
func (p *Protocol) MessageReceived(id Group, m raft.Message) {
	r, now := p.replica(id, m.To), p.now()
	r.noteReceived(&m, now)
	p.noteRounds(r, &m)
	switch m.Kind {
	case raft.RequestPreVote, raft.RequestVote:
		r.noteVoteRequest(m, now)
	case raft.GrantPreVote:
		noteVote(&r.preVotes, &m)
	case raft.GrantVote:
		noteVote(&r.votes, &m)
	case raft.Heartbeat:
		if !r.stale { // else it extends no lease
			r.heartbeats = append(r.heartbeats, heartbeat{m.From, m.Term, m.Round, m.LeaseTime, now})
		}
	case raft.AcceptEntries:
		if m.Index > r.refusals.acknowledged {
			r.refusals.acknowledged, r.refusals.since = m.Index, now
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

// MessageSent is told when m left a replica.
func (p *Protocol) MessageSent(id Group, m raft.Message) {
	r := p.replica(id, m.From)
	if !r.running {
		r.running = true
		r.startWaiting(p.now()) // at the latest: it may have waited for its disk until now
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
	case raft.TellTerm, raft.OfferSnapshot: // a removed replica learns from them as well
		if l := p.leaderships[leadershipID{id, m.Term}]; l != nil {
			p.mustTellRemoved(r, l, &m)
		}
	}
}

// Tick is called at least twice in an election timeout, to see what did not happen.
func (p *Protocol) Tick() {
	for _, r := range p.order {
		r.noteLogEnd(p.now())
		switch {
		case p.absent[r.id] || p.exempt[r.id] || !r.running:
		case r.canVote():
			p.mustCampaign(r)
			p.mustTellTerm(r)
		default:
			r.staleSenders = nil
			r.startWaiting(p.now())
		}
	}
}

// NodeDown is told when n ends or is paused: nothing can be expected of it.
func (p *Protocol) NodeDown(n Node) {
	if !p.absent[n] {
		p.absent[n], p.since[n] = true, p.now()
	}
}

// NodeUp is told when n starts, or goes on after a pause. What had reached it before it handles
// from now on, or not at all.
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
		for other, at := range r.hints { // any order: each by itself
			if at >= paused-slack {
				r.hints[other] = p.now()
			}
		}
		r.voteRequests, r.staleSenders, r.saving, r.lead.quorumSince = nil, nil, 0, 0
		r.startWaiting(p.now())
	}
}

// ReplicaRemoved is told when the replica of n left its group, or begins anew because it has lost
// what it held.
func (p *Protocol) ReplicaRemoved(id Group, n Node) {
	r := p.replica(id, n)
	r.reset()
	r.startWaiting(p.now())
}

// NodeSlow is told when n computes or writes slowly, or its clocks run oddly, or begin to.
func (p *Protocol) NodeSlow(n Node) { p.exempt[n], p.slow[n] = true, true }

// NodeWorks is told when n takes so much longer before it handles the next packet.
func (p *Protocol) NodeWorks(n Node, d time.Duration) {
	p.busyUntil[n] = max(p.busyUntil[n], p.now()) + d
}

// ClockDrifts is told by how many millionths the clocks of n are fast from now on, or slow if that
// is below zero.
func (p *Protocol) ClockDrifts(n Node, millionths int) {
	p.clockFactor[n] = max(p.clockFactor[n], 1/(1+float64(millionths)/1e6))
}

// FaultInjected is told when anything befalls the cluster except that processes end: from then on
// a node that stops may find no successor.
func (p *Protocol) FaultInjected() { p.faults = true }

// PacketReceived is told when any packet of another node reached n, before MayNotSend knows what
// the packet says.
func (p *Protocol) PacketReceived(n, other Node) {
	*p.packets.At(n, other) = p.now()
	if p.MayNotSend != nil && p.MayNotSend(n, other) {
		p.waitAnew(n)
	}
}

// An adminRequest asks a replica to change its members, or to hand over.
type adminRequest struct {
	group  Group
	node   Node
	number uint64
}

// AdminRequested is told when the harness asks a replica to change its members or to hand over,
// under a number of its own. A replica that does not run or was removed owes no answer.
func (p *Protocol) AdminRequested(id Group, n Node, number uint64) {
	if r := p.replica(id, n); r.running && r.canVote() && !p.absent[n] {
		p.adminRequests = append(p.adminRequests, adminRequest{id, n, number})
	}
}

// AdminAnswered is told when a node answers the request of that number.
func (p *Protocol) AdminAnswered(number uint64) {
	p.adminRequests = slices.DeleteFunc(p.adminRequests, func(a adminRequest) bool { return a.number == number })
}

// AdminPending reports whether a replica of the group has a request to answer.
func (p *Protocol) AdminPending(id Group) bool {
	return slices.ContainsFunc(p.adminRequests, func(a adminRequest) bool { return a.group == id })
}

// CheckAllAnswered is called when everything that was begun has come to an end: no request may
// wait for an answer.
func (p *Protocol) CheckAllAnswered() {
	for _, a := range p.adminRequests {
		if r := p.replica(a.group, a.node); r.canVote() {
			p.violate(WishesAnswered, r, "did not answer a request for a membership change or leadership transfer")
		}
	}
	p.adminRequests = nil
}

// replica returns the replica of n, which is new if nothing was seen of it before.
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

// find returns the replica of n, or nil if nothing was seen of it.
func (p *Protocol) find(id Group, n Node) *replica {
	for _, r := range p.replicas[id] {
		if r.id == n {
			return r
		}
	}
	return nil
}

// reset forgets all but the leases, which outlive the process.
func (r *replica) reset() { *r = replica{group: r.group, id: r.id, leases: r.leases} }

// canVote reports whether nothing keeps a replica from taking part: it has lost nothing, and its
// log has come as far as when it was a member before.
func (r *replica) canVote() bool {
	m := r.group.image(r.id)
	return m.healthy() && m.floor.ReachedBy(m.last(), r.group.term(m, m.last()))
}

// configurations are those that may be in force for a replica, by its disk.
func (r *replica) configurations() []raft.Configuration {
	m := r.group.image(r.id)
	all := []raft.Configuration{r.group.configurationAt(m.base)}
	for _, c := range m.configurations {
		all = append(all, c.configuration)
	}
	return all
}

// hasQuorum reports whether the nodes for which yes is true decide in one of the configurations
// that may be in force.
func (r *replica) hasQuorum(yes func(Node) bool) bool {
	return slices.ContainsFunc(r.configurations(), func(c raft.Configuration) bool { return quorum(c, yes) })
}

// commitsAlone reports whether a replica may be a quorum by itself.
func (r *replica) commitsAlone() bool { return r.hasQuorum(func(n Node) bool { return n == r.id }) }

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
