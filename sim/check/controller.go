package check

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A Controller checks the decisions of the cluster's controllers. It compares each decision with the newest map, and
// with the status answers that the controller received in the same round. A missing answer proves nothing.
type Controller struct {
	// MaxMoves is how many moves may be in progress at a time.
	MaxMoves int

	directory *Directory
	detector  *Detector
	times     ControllerTimes
	views     map[Node]*view         // indexed by the node on which the controller runs
	changedAt map[Node]time.Duration // when the map last changed the downtime of each member
	downUntil map[Node]time.Duration // when each member was last seen stopped, and marked down but not dead
}

// ControllerTimes are the settings of all controllers.
type ControllerTimes struct {
	// Down is how long a node is absent before it is down.
	Down time.Duration
	// Stable is how long a node must be serving before it is made a leader.
	Stable time.Duration
	// Round is the longest time between two status rounds while a node is down.
	Round time.Duration
	// Retry is how long the controller waits before it retries a failed leadership transfer to a node.
	Retry time.Duration
	// MasterRetry is the minimum of that wait in a cluster with only one partition.
	MasterRetry time.Duration

	// Deprecated: No check depends on when moves begin, or on when they are retried.
	Debounce, Move, Backoff time.Duration
}

// A view holds the information that one controller has received.
type view struct {
	epoch     uint64                   // the epoch of the controller's map, which may be older than its node's map
	request   uint64                   // the request ID of the newest status round
	askedAt   time.Duration            // when that round began
	latest    map[Node]wire.NodeStatus // each member's last answer, from any round
	answers   map[Node]wire.NodeStatus // the answers in the newest round
	missedBy  map[Node]int             // how many of the latest answers report each node as silent
	cases     map[Node]*suspicion
	handOvers map[int]handOver // by partition
}

// A handOver is a leadership transfer that a controller has requested, and cannot have seen succeed yet.
type handOver struct {
	to    Node
	at    time.Duration
	epoch uint64
}

// A suspicion holds the evidence of failure that a controller has about a member since the member was last serving.
type suspicion struct {
	silent      bool          // the member's heartbeats do not reach the controller's node
	accused     bool          // one of the latest answers reports a problem with the member
	served      bool          // the member was serving after it was last accused
	since       time.Duration // when the member was first accused
	rounds      int           // consecutive rounds in which it was clearly absent, but the map did not record that
	roundsSince time.Duration
	outvoted    bool // since it last served, it has reported a problem, or most witnesses may have lost contact
}

const (
	// maxIncoming is how many replicas a node receives at a time.
	maxIncoming = 4
	// maxMoves is how many moves a cluster has at a time, unless a plan sets a lower limit.
	maxMoves = 64
	// A member that is clearly absent must be marked down within this many rounds and this much time.
	absentRounds, absentTime = 6, 5 * time.Second
	// cutTime is how long heartbeats must be missing until both ends of a link have noticed.
	cutTime = 2500 * time.Millisecond
)

// NewController returns a Controller that gets the maps from d, and the state of processes and links from detector.
func NewController(d *Directory, detector *Detector, times ControllerTimes) *Controller {
	return &Controller{
		MaxMoves: maxMoves, directory: d, detector: detector, times: times, views: map[Node]*view{},
		changedAt: map[Node]time.Duration{}, downUntil: map[Node]time.Duration{},
	}
}

// Started is called when a controller starts on n.
func (c *Controller) Started(n Node) {
	c.views[n] = &view{
		epoch:  c.directory.running[n],
		latest: map[Node]wire.NodeStatus{}, answers: map[Node]wire.NodeStatus{}, cases: map[Node]*suspicion{},
		missedBy: map[Node]int{}, handOvers: map[int]handOver{},
	}
}

// MapReceived records a map that the controller on n has received.
func (c *Controller) MapReceived(n Node, m ring.Map) { c.views[n].epoch = m.Epoch }

// Asked records a status request of the controller on n. All requests of a round have the same ID.
func (c *Controller) Asked(n Node, id uint64) {
	if v := c.views[n]; v.request != id {
		c.countWitnesses(v)
		c.mustNoticeAbsence(n, v)
		v.request, v.askedAt = id, c.now()
		clear(v.answers)
	}
}

// Answered is called when the controller on n receives a status.
func (c *Controller) Answered(n Node, s wire.NodeStatus) {
	v, from := c.views[n], Node(s.ID)
	if old, known := v.latest[from]; known && int64(s.Request-old.Request) < 0 {
		return
	}
	if v.suspicion(from).silent || (s.Request != 0 && int64(s.Request-v.request) > 0) { // the node is silent, or the answer is for an earlier controller
		return
	}
	v.countMisses(v.latest[from], -1)
	v.countMisses(s, 1)
	v.latest[from] = s
	if s.Request == v.request {
		v.answers[from] = s
		v.suspicion(from).served = v.suspicion(from).served || serves(s)
	}
	for _, replica := range s.Replicas {
		if p := wire.Partition(replica.Group); replica.Raft.Role == raft.Leader && v.handOvers[p].to == from {
			delete(v.handOvers, p)
		}
	}
	for _, member := range c.directory.newest.Members {
		k := v.suspicion(Node(member.ID))
		accused := v.accuses(Node(member.ID))
		if accused && k.served {
			k.since, k.served, k.outvoted = c.now(), false, k.outvoted && k.accused
		}
		k.accused = accused
	}
}

// Serving returns the members that have answered the controller on n in this round, and have read their journals.
func (c *Controller) Serving(n Node) (nodes []Node) {
	for _, member := range c.directory.newest.Members {
		if c.views[n].answers[Node(member.ID)].Recovered {
			nodes = append(nodes, Node(member.ID))
		}
	}
	return nodes
}

// LivenessChanged records that the controller on n has learned that another node fell silent or is back. That node's
// previous answer no longer counts, nor does any answer that arrives while it is silent.
func (c *Controller) LivenessChanged(n, other Node, silent bool) {
	v := c.views[n]
	v.suspicion(other).silent = silent
	delete(v.answers, other)
	clear(v.handOvers)
}

func (v *view) suspicion(n Node) *suspicion {
	if v.cases[n] == nil {
		v.cases[n] = &suspicion{served: true}
	}
	return v.cases[n]
}

// countMisses adds change to missedBy for each node that s reports as silent.
func (v *view) countMisses(s wire.NodeStatus, change int) {
	for i := range s.Hearings {
		if h := &s.Hearings[i]; h.Silent || h.Deaf {
			v.missedBy[Node(h.Node)] += change
		}
	}
}

// accuses reports whether any of the latest answers reports a problem with n.
func (v *view) accuses(n Node) bool {
	own, answered := v.latest[n]
	return v.missedBy[n] > 0 || (answered && !serves(own))
}

// countWitnesses records the members that the answers may justify marking down. Old reports of silence count, but old
// reports of contact do not.
func (c *Controller) countWitnesses(v *view) {
	for _, member := range c.directory.newest.Members {
		n := Node(member.ID)
		balance := v.missedBy[n]
		for _, s := range v.answers { // any order: the result is a count or a sum
			if balance <= 0 {
				break
			}
			if knows(s, n) && !misses(s, n) {
				balance--
			}
		}
		own, answered := v.latest[n]
		k := v.suspicion(n)
		k.outvoted = k.outvoted || balance > 0 || (answered && !serves(own))
	}
}

func knows(s wire.NodeStatus, n Node) bool {
	return slices.ContainsFunc(s.Hearings, func(h wire.Hearing) bool { return Node(h.Node) == n })
}

func serves(s wire.NodeStatus) bool { return s.Recovered && !s.Stuck }

func misses(s wire.NodeStatus, n Node) bool {
	return slices.ContainsFunc(s.Hearings, func(h wire.Hearing) bool { return Node(h.Node) == n && (h.Silent || h.Deaf) })
}

// Tick must be called at least twice per election timeout.
func (c *Controller) Tick() {
	m := c.directory.newest
	for _, member := range m.Members {
		if n := Node(member.ID); member.Down && !dead(m, member) && c.detector.protocol.absent[n] {
			c.downUntil[n] = c.now()
		}
	}
}

// mustNoticeAbsence checks that the controller on n marks absent members down. It runs at the end of a status round.
func (c *Controller) mustNoticeAbsence(n Node, v *view) {
	m := c.directory.newest
	for _, member := range m.Members {
		o := Node(member.ID)
		k := v.suspicion(o)
		if dead(m, member) || !m.Bootstrapped() || c.directory.running[n] != m.Epoch || !c.responsive(n) || !c.absent(v, o) {
			k.rounds = 0
			continue
		}
		if k.rounds++; k.rounds == 1 {
			k.roundsSince = c.now()
		}
		if k.rounds >= absentRounds && c.now()-k.roundsSince >= absentTime+m.Settings.Grace/20 {
			c.directory.violate(AbsenceNoticed, o, "node %d has been unreachable for %d rounds (%v), but the cluster map does not record it", o, k.rounds, c.now()-k.roundsSince)
			k.rounds = 0
		}
	}
}

// responsive reports whether the process of n has run at normal speed for a while, regardless of its disk.
func (c *Controller) responsive(n Node) bool {
	p := c.detector.protocol
	return !p.absent[n] && !c.detector.recent(p.since[n]) && !p.excuses(exempt.SlowController, p.slow.since(n, p.now()-memory))
}

// absent reports whether n has answered that it is not serving, or has not answered and is cut off, in at least one
// direction, from all nodes that have answered. At least two nodes must have answered.
func (c *Controller) absent(v *view, n Node) bool {
	if s, answered := v.answers[n]; answered {
		return !serves(s)
	}
	d := c.detector
	cut := func(l link) bool { return c.now()-d.links.At(l.to, l.from).last > cutTime }
	for o, s := range v.answers { // any order: all must agree
		if !knows(s, n) || !c.responsive(o) || (!cut(link{n, o}) && !(cut(link{o, n}) && c.responsive(n) && d.works(link{n, o}))) {
			return false
		}
	}
	return len(v.answers) >= 2
}

// StepsProposed is called when the controller on n proposes steps. Steps that are based on an outdated map are ignored.
func (c *Controller) StepsProposed(n Node, s directory.Steps) {
	m, v := c.directory.newest, c.views[n]
	c.countWitnesses(v)
	for _, next := range s.Members {
		if next.Down {
			v.suspicion(Node(next.ID)).rounds = 0
		}
	}
	if s.Epoch != m.Epoch {
		return
	}
	c.mustObeyOperator(s)
	for _, next := range s.Members {
		c.judgeMember(v, next)
	}
	begun := slices.DeleteFunc(slices.Clone(s.Moves), func(move ring.Move) bool {
		_, calledOff := m.Move(move.Partition)
		return calledOff
	})
	if all := len(m.Moves) + len(begun); len(begun) > 0 && all > c.MaxMoves {
		c.violate(MovesOrderly, begun[len(begun)-1].Partition, "%d moves are in progress at once; the limit is %d", all, c.MaxMoves)
	}
	for i, move := range begun {
		c.judgeMove(v, move)
		c.mustKeepSpread(v, move)
		c.mustLimitIncoming(v, move, begun[:i+1])
	}
}

// judgeMember checks a change that a controller proposes for a member.
func (c *Controller) judgeMember(v *view, next ring.Member) {
	n, d := Node(next.ID), c.directory
	old, _ := d.newest.Member(next.ID)
	absence, passed := c.now()-v.suspicion(n).since, c.now()-c.changedAt[n]
	staysDownOnOldAnswer := old.Down && c.now()-v.askedAt > c.times.Round
	switch {
	case next.Down && serves(v.answers[n]) && !c.detector.protocol.excuses(exempt.OutdatedAnswer, staysDownOnOldAnswer):
		d.violate(WitnessesNeeded, n, "node %d was marked down although it just reported that it is serving", n)
	case next.Down && !old.Down && !v.suspicion(n).outvoted:
		d.violate(WitnessesNeeded, n, "node %d was marked down although at least half of the responding nodes can reach it", n)
	case next.Down && !old.Down && fastest(absence) < c.times.Down:
		d.violate(GraceKept, n, "node %d was marked down %v after it was first reported unreachable, but the threshold is %v", n, absence, c.times.Down)
	case old.State == ring.Joining && next.State == ring.Active && !serves(v.latest[n]):
		d.violate(MovesOrderly, n, "node %d became active before it started serving", n)
	case old.Downtime-next.Downtime > fastest(passed)+maxUnrecorded:
		d.violate(GraceKept, n, "the downtime of node %d fell too fast: from %v to %v in %v", n, old.Downtime, next.Downtime, passed)
	}
}

// fastest returns the most time that a fast clock can count during d.
func fastest(d time.Duration) time.Duration { return time.Duration(maxRate * float64(d)) }

// judgeMove checks a move that is beginning.
func (c *Controller) judgeMove(v *view, move ring.Move) {
	m, p := c.directory.newest, move.Partition
	owners := m.OwnersOf(p)
	coming, going := ring.Without(move.To, owners), ring.Without(owners, move.To)
	switch {
	case len(coming) > 1 || count(m, going, func(o ring.Member) bool { return !dead(m, o) }) > 1:
		c.violate(MovesOrderly, p, "moved from nodes %d to nodes %d in a single step", owners, move.To)
	case count(m, coming, func(o ring.Member) bool { return o.Down || o.State != ring.Active }) > 0:
		c.violate(MovesOrderly, p, "moved to node %d, which is down or not active", coming[0])
	}
	for _, stays := range ring.Without(owners, going) {
		if i := slices.IndexFunc(going, func(id ring.NodeID) bool { return v.healthy(m, p, id) }); i >= 0 && v.unhealthy(m, p, stays) {
			c.violate(CopiesKept, p, "dropped the healthy replica on node %d while the replica on node %d is down or damaged", going[i], stays)
		}
	}
}

// mustLimitIncoming checks how many replicas are moving to the destination of a move. Moves of groups without a leader
// do not count.
func (c *Controller) mustLimitIncoming(v *view, move ring.Move, begun []ring.Move) {
	m := c.directory.newest
	for _, id := range ring.Without(move.To, m.OwnersOf(move.Partition)) {
		incoming := 0
		for i, other := range slices.Concat(begun, m.Moves) {
			_, led := v.leader(m, other.Partition)
			if (i < len(begun) || led) && slices.Contains(other.To, id) && !m.Owns(id, other.Partition) {
				incoming++
			}
		}
		if incoming > maxIncoming {
			c.violate(MovesOrderly, move.Partition, "moved to node %d, which is now receiving %d replicas at once", id, incoming)
		}
	}
}

// leader returns the status of group p's leader. It succeeds only if all responsive holders of the group have answered
// in this round, and none has newer information than that leader.
func (v *view) leader(m ring.Map, p int) (leader raft.Status, led bool) {
	var all []raft.Status
	for _, id := range m.Holders(p) {
		s, answered := v.answers[Node(id)]
		if member, _ := m.Member(id); !answered && !member.Down {
			return raft.Status{}, false
		}
		replica, _ := s.Replica(p)
		all = append(all, replica.Raft)
		if replica.Raft.Role == raft.Leader {
			leader = replica.Raft
		}
	}
	newer := func(s raft.Status) bool {
		return s.Vote.Term > leader.Vote.Term || s.Configuration.Epoch > leader.Configuration.Epoch
	}
	stranger := func(n Node) bool { return !slices.Contains(m.Holders(p), ring.NodeID(n)) }
	return leader, leader.ID != 0 && !slices.ContainsFunc(all, newer) && !slices.ContainsFunc(leader.Configuration.Voters, stranger)
}

// healthy reports whether the answers prove that a replica is caught up with its leader.
func (v *view) healthy(m ring.Map, p int, id ring.NodeID) bool {
	const maxLag = 100
	s := v.answers[Node(id)]
	replica, _ := s.Replica(p)
	leader, led := v.leader(m, p)
	r := replica.Raft
	if member, _ := m.Member(id); member.LeftBehind && r.Last < leader.Commit { // it may have no space for the rest
		return false
	}
	return led && serves(s) && !s.Leaving && !r.Damaged && r.Leader == leader.ID && r.Last >= leader.First && r.Delivered+maxLag >= leader.Commit
}

// unhealthy reports whether the answers prove that a replica is currently unusable.
func (v *view) unhealthy(m ring.Map, p int, id ring.NodeID) bool {
	s, answered := v.answers[Node(id)]
	member, _ := m.Member(id)
	if !answered {
		return member.Down && !serves(v.latest[Node(id)])
	}
	replica, _ := s.Replica(p)
	leader, led := v.leader(m, p)
	return !serves(s) || replica.Raft.Damaged || (led && replica.Raft.Last+1 < leader.First)
}

// TransferRequested is called when the controller on n asks the leader of a partition to hand over to another node.
func (c *Controller) TransferRequested(n Node, g Group, to Node) {
	m, v, p := c.directory.newest, c.views[n], int(g)-1
	if c.directory.running[n] != m.Epoch {
		return
	}
	cutOff := func(id ring.NodeID) bool { return misses(v.answers[to], Node(id)) && v.healthy(m, p, id) }
	failed := v.handOvers[p]
	v.handOvers[p] = handOver{to, c.now(), m.Epoch}
	until, wasDown := c.downUntil[to]
	retry, isOnly := c.times.Retry, p == 0 && m.Span() == 1
	if isOnly {
		retry = c.times.MasterRetry
	}
	leader, led := v.leader(m, p)
	from, _ := m.Member(ring.NodeID(leader.ID))
	unheard := func(o ring.Member) bool { return v.suspicion(Node(o.ID)).silent && !misses(v.latest[to], Node(o.ID)) }
	hasReason := true // with several partitions, spreading the leaders is a reason
	switch {
	case isOnly:
		hasReason = from.LeadsLast() || ring.NodeID(to) == m.SentinelMaster || v.latest[leader.ID].Disk.State >= wire.DiskExhausted
	case p == ring.Directory:
		hasReason = from.LeadsLast() || slices.ContainsFunc(m.Members, unheard)
	}
	switch uptime := c.now() - until; {
	case led && v.epoch == m.Epoch && !hasReason:
		c.violate(LeadersPlaced, p, "leadership was transferred from node %d to node %d without a reason", from.ID, to)
	case wasDown && c.responsive(n) && fastest(uptime) < c.times.Stable-c.times.Round:
		c.violate(LeadersFit, p, "leadership was transferred to node %d, which was not running %v ago; a new leader must have been serving for %v", to, uptime, c.times.Stable)
	case failed.to == to && failed.epoch == m.Epoch && fastest(c.now()-failed.at) < retry:
		c.violate(LeadersFit, p, "leadership was transferred to node %d, although a transfer to that node failed %v ago", to, c.now()-failed.at)
	case v.unhealthy(m, p, ring.NodeID(to)):
		c.violate(LeadersFit, p, "leadership was transferred to node %d, whose replica is damaged or lagging", to)
	case slices.ContainsFunc(m.OwnersOf(p), cutOff):
		c.violate(LeadersFit, p, "leadership was transferred to node %d, which cannot reach all healthy replicas", to)
	}
}

// MapChanged records a new map, with the previous map and the command that changed it.
func (c *Controller) MapChanged(before, after ring.Map, by directory.Command) {
	if by.Kind == directory.Reconcile && by.Steps.Epoch != before.Epoch {
		c.directory.violate(OneMap, 0, "steps planned for epoch %d were applied to the cluster map of epoch %d", by.Steps.Epoch, before.Epoch)
	}
	for _, member := range after.Members {
		if old, _ := before.Member(member.ID); old.Downtime != member.Downtime {
			c.changedAt[Node(member.ID)] = c.now()
			if by.Kind == directory.Remove && !old.Down {
				c.directory.violate(GraceKept, Node(member.ID), "node %d was removed as lost, but it is not down", member.ID)
			}
		}
	}
	if active := slices.DeleteFunc(slices.Clone(after.Members), func(o ring.Member) bool { return o.State != ring.Active }); len(active) < after.Replicas {
		c.directory.violate(CopiesKept, 0, "epoch %d has %d active members for a replication factor of %d", after.Epoch, len(active), after.Replicas)
	}
	c.mustTolerateAsMuch(after)
}

func (c *Controller) now() time.Duration { return c.directory.consensus.now() }

func (c *Controller) violate(check string, p int, format string, args ...any) {
	c.directory.consensus.violate(check, c.directory.group(p), format, args...)
}
