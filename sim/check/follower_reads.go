package check

import "github.com/understudy-kv/understudy/raft"

// FollowerReadAnswered is told when a follower answered a linearizable read from its state at an index.
func (c *Consensus) FollowerReadAnswered(id Group, q ReadID, at raft.Index) {
	g := c.groups[id]
	if due := g.reads[q]; at < due {
		c.violate(FreshReads, g, "follower %d served a stale read at index %d: before the read began, index %d had been committed",
			q.Node, at, due)
	}
}

// QuestionOf names a [raft.AskCommit], or the question that a [raft.TellCommit] answers. The leader has the same duties
// for it as for a read.
func QuestionOf(m *raft.Message) ReadID {
	if m.Kind == raft.TellCommit {
		return ReadID{Client: uint64(m.To), Number: m.Round, Node: m.From}
	}
	return ReadID{Client: uint64(m.From), Number: m.Round, Node: m.To}
}

// QuestionAnswered is told when a leader sent a [raft.TellCommit].
func (c *Consensus) QuestionAnswered(id Group, m *raft.Message) {
	g := c.groups[id]
	switch due := g.reads[QuestionOf(m)]; {
	case m.Commit < due:
		c.violate(FreshReads, g, "node %d let follower %d read at index %d, but index %d had been committed before the question",
			m.From, m.To, m.Commit, due)
	case m.Commit == 0 || (int(m.Commit) <= len(g.committed) && g.committed[m.Commit-1].term != m.Term):
		c.violate(FreshReads, g, "node %d let follower %d read at index %d before it had committed an entry of its term %d",
			m.From, m.To, m.Commit, m.Term)
	}
}
