package report

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/cluster"
)

// A role is the observed role of a replica. The page relies on these numbers.
type role uint8

const (
	absent       role = iota // the node hosts no such replica
	down                     // its node is not running
	follower                 // also the default if nothing else is known
	preCandidate             // it requests pre-votes
	candidate                // it requests votes
	leader                   // it sends a leader's messages, or reports to its node that it leads
	nonvoter                 // it is a learner, or no longer a member
	damaged                  // its journal records a loss of data
	roles
)

// roleNames are the names of the roles on the page.
var roleNames = [roles]string{
	"absent", "down", "follower", "pre-candidate", "candidate", "leader", "non-voter", "damaged",
}

// A place identifies a replica by its node and its group.
type place struct {
	node  actors.NodeID
	group raft.GroupID
}

// A state is a replica's role and term from some time on.
type state struct {
	at    time.Duration
	place place
	role  role
	term  raft.Term
}

// A replica holds what is currently known about one replica.
type replica struct {
	role     role
	term     raft.Term
	nonvoter bool
	damaged  bool // according to its last save
	removed  bool // its journal has a tombstone, and no save since
	applied  raft.Index
	shown    state
}

// replicas tracks the roles and terms of replicas. It infers them from the messages between replicas, from their
// journal records, and from their reports to their nodes.
type replicas struct {
	now    map[place]*replica
	states []state
}

func (r *replicas) init() { r.now = map[place]*replica{} }

// observe handles the next event of the run. Journal records are handled by saved instead.
func (r *replicas) observe(e *sim.Event) {
	switch e.Kind {
	case sim.Sent:
		if e.Packet != 0 {
			r.sent(e)
		}
	case sim.Received:
		if e.Packet == 0 {
			r.heard(e)
		}
	case sim.Spawned, sim.Stopped:
		r.hosted(e)
	case sim.Shown:
		if a, ok := e.Message.(cluster.Applied); ok {
			r.at(place{e.Node, a.Group}).applied = a.Entry.Index
		}
	case sim.Crashed, sim.Restarted:
		r.crashed(e)
	}
}

// sent handles a message that a replica has sent.
func (r *replicas) sent(e *sim.Event) {
	m, ok := e.Message.(raft.Message)
	if !ok {
		return
	}
	at := place{e.Node, groupOf(e.To.Name)}
	p := r.at(at)
	switch m.Kind {
	case raft.AppendEntries, raft.Heartbeat, raft.Quiesce, raft.OfferSnapshot, raft.TimeoutNow:
		p.role, p.term = leader, m.Term
	case raft.RequestVote:
		p.role, p.term = candidate, m.Term
	case raft.RequestPreVote:
		p.role = preCandidate
	case raft.GrantVote, raft.AcceptEntries, raft.RejectEntries, raft.AcceptHeartbeat, raft.AcceptQuiesce:
		p.role, p.term = follower, m.Term
	}
	r.show(e.At, at)
}

// changes returns the changes to replicas in an appended record. It returns nothing if the log is not a journal.
func changes(e *sim.Event) []journal.Change {
	if !strings.HasPrefix(e.Log, journal.Name+"-") {
		return nil
	}
	batch, err := journal.DecodeBatch(e.Record)
	if err != nil {
		return nil // another kind of record
	}
	return batch
}

// saved handles one of the changes that a node appends to its journal.
func (r *replicas) saved(e *sim.Event, c journal.Change) {
	at, s := place{e.Node, c.Group}, c.Save
	p := r.at(at)
	if s.Vote.Term > p.term && p.role != candidate && p.role != preCandidate {
		p.role = follower
	}
	p.term, p.removed = max(p.term, s.Vote.Term), c.Tombstone != nil
	if !p.removed {
		p.damaged = s.Damaged
	}
	r.show(e.At, at)
}

// heard handles a peer's report to its node.
func (r *replicas) heard(e *sim.Event) {
	m, ok := e.Message.(peer.LeaderInfo)
	if !ok {
		return
	}
	at := place{e.Node, m.Group}
	p, self := r.at(at), raft.ID(e.Node)
	switch {
	case m.Leader == self:
		p.role = leader
	case m.Leader != raft.None || p.role == leader:
		p.role = follower
	}
	p.term = max(p.term, m.Term)
	p.nonvoter = len(m.Voters) > 0 && !slices.Contains(m.Voters, self)
	r.show(e.At, at)
}

// hosted handles the start or stop of a peer.
func (r *replicas) hosted(e *sim.Event) {
	group := groupOf(e.To.Name)
	if group == 0 {
		return
	}
	at := place{e.Node, group}
	p := r.at(at)
	p.role = follower
	if e.Kind == sim.Stopped {
		p.role = absent
	}
	r.show(e.At, at)
}

// crashed handles a node that went down, or that begins to read its disk after a restart. Its replicas lose all state
// except their terms.
func (r *replicas) crashed(e *sim.Event) {
	for _, at := range r.on(e.Node) {
		p := r.now[at]
		if p.role != absent {
			p.role = down
		}
		r.show(e.At, at)
	}
}

// on returns the replicas of a node, sorted by group.
func (r *replicas) on(n actors.NodeID) (list []place) {
	for at := range r.now { // any order: they are sorted below
		if at.node == n {
			list = append(list, at)
		}
	}
	slices.SortFunc(list, func(a, b place) int { return cmp.Compare(a.group, b.group) })
	return list
}

func (r *replicas) at(at place) *replica {
	p := r.now[at]
	if p == nil {
		p = &replica{}
		r.now[at] = p
	}
	return p
}

// show records the state of a replica if it has changed.
func (r *replicas) show(now time.Duration, at place) {
	p := r.now[at]
	s := state{at: now, place: at, role: p.role, term: p.term}
	if p.role > down && p.damaged && !p.removed {
		s.role = damaged
	} else if p.role == follower && p.nonvoter {
		s.role = nonvoter
	}
	if s.role != p.shown.role || s.term != p.shown.term {
		p.shown = s
		r.states = append(r.states, s)
	}
}
