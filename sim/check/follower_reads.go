package check

import (
	"math"
	"slices"

	"github.com/understudy-kv/understudy/raft"
)

// FollowerReadAnswered is called when a follower answered a linearizable read from its state at an index.
func (c *Consensus) FollowerReadAnswered(id Group, q ReadID, at raft.Index) {
	g := c.groups[id]
	if due := g.reads[q]; at < due {
		c.violateAbout(FreshReads, g.missed(due), "follower %d served a stale read at index %d: before the read began, index %d had been committed",
			q.Node, at, due)
	}
}

// QuestionOf returns the ID of a [raft.AskCommit], or of the request that a [raft.TellCommit] answers. A leader must
// treat such a question like a read.
func QuestionOf(m *raft.Message) ReadID {
	if m.Kind == raft.TellCommit {
		return ReadID{Client: uint64(m.To), Number: m.Round, Node: m.From}
	}
	return ReadID{Client: uint64(m.From), Number: m.Round, Node: m.To}
}

// QuestionAnswered is called when a leader sent a [raft.TellCommit].
func (c *Consensus) QuestionAnswered(id Group, m *raft.Message) {
	g := c.groups[id]
	switch due := g.reads[QuestionOf(m)]; {
	case m.Commit < due:
		c.violateAbout(FreshReads, g.missed(due), "node %d let follower %d read at index %d, but index %d had been committed before the question",
			m.From, m.To, m.Commit, due)
	case m.Commit == 0 || (int(m.Commit) <= len(g.committed) && g.committed[m.Commit-1].term != m.Term):
		c.violate(FreshReads, g, "node %d let follower %d read at index %d before it had committed an entry of its term %d",
			m.From, m.To, m.Commit, m.Term)
	}
}

// questionRounds tracks the heartbeat rounds that a leader has sent and the responses to them, for
// [Protocol.WithoutLeases].
type questionRounds struct {
	term     raft.Term
	sent     uint64
	answered map[Node]uint64
	before   map[ReadID]uint64 // the newest round when each question first arrived
}

// noteRounds records a message that r has sent or received. Without leases, a leader may answer a question only after a
// majority has answered a round that began later.
func (p *Protocol) noteRounds(r *replica, m *raft.Message) {
	s, sent := &r.rounds, m.From == r.id
	if p.WithoutLeases && sent && fromLeader(m) && m.Term > s.term {
		*s = questionRounds{term: m.Term, answered: map[Node]uint64{}, before: map[ReadID]uint64{}}
	}
	switch {
	case s.term == 0 || m.Term != s.term:
	case sent && m.Kind == raft.Heartbeat:
		s.sent = max(s.sent, m.Round)
	case !sent && m.Kind == raft.AcceptHeartbeat:
		s.answered[m.From] = max(s.answered[m.From], m.Round)
	case !sent && m.Kind == raft.AskCommit:
		if _, repeated := s.before[QuestionOf(m)]; !repeated {
			s.before[QuestionOf(m)] = s.sent
		}
	case sent && m.Kind == raft.TellCommit:
		unheard := func(n Node) bool { return n != r.id && s.answered[n] <= s.before[QuestionOf(m)] }
		configurations := r.configurations()
		if l := p.leaderships[leadershipID{r.group.id, m.Term}]; l != nil {
			// A leader uses a new configuration before its own disk has it.
			configurations = append(configurations, r.configurationBefore(l, math.MaxUint64))
		}
		if !slices.ContainsFunc(configurations, func(c raft.Configuration) bool { return !majority(c.Voters, unheard) }) {
			p.violate(LeasesKept, r, "answered a question of follower %d without a round of heartbeats, although leases are off", m.To)
		}
	}
}
