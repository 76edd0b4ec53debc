package check

import (
	"slices"

	"github.com/understudy-kv/understudy/raft"
)

// A closure is a node's claim that no entry after an index is or will be stamped at or below a stamp.
type closure struct {
	node  Node
	index raft.Index
	stamp raft.Stamp
	how   string // how the node made the claim
}

// ClosedSent is called when a leader sent a closed stamp with its commit index.
func (c *Consensus) ClosedSent(id Group, n Node, commit raft.Index, closed raft.Stamp) {
	c.close(c.groups[id], closure{n, commit, closed, "announced a closed timestamp"})
}

// SessionReadRequested records that a client sent a session read, which needs a state that is closed up to the stamp
// reached.
func (c *Consensus) SessionReadRequested(id Group, q ReadID, reached raft.Stamp) {
	g := c.groups[id]
	if first, before := g.sessionReads[q]; !before || reached < first { // the answer may be to any copy, so keep the lowest stamp
		g.sessionReads[q] = reached
	}
}

// SessionReadAnswered is called when a node answered a request from the state after an index. It reports whether the
// request was a session read.
func (c *Consensus) SessionReadAnswered(id Group, q ReadID, applied raft.Index) bool {
	g := c.groups[id]
	reached, asked := g.sessionReads[q]
	if asked {
		c.close(g, closure{q.Node, applied, reached, "answered a session read"})
	}
	return asked
}

// close checks a claim against the entry that follows its index, either now or when that entry is committed. Stamps
// ascend, so later entries need no check.
func (c *Consensus) close(g *group, claim closure) {
	if int(claim.index) < len(g.committed) {
		c.mustStayClosed(g, claim)
		return
	}
	if i := slices.IndexFunc(g.closures, func(other closure) bool { return other.index == claim.index }); i < 0 {
		g.closures = append(g.closures, claim)
	} else if claim.stamp > g.closures[i].stamp {
		g.closures[i] = claim
	}
}

// checkClosures checks the claims about the entry that was just committed.
func (c *Consensus) checkClosures(g *group) {
	g.closures = slices.DeleteFunc(g.closures, func(claim closure) bool {
		due := int(claim.index) < len(g.committed)
		if due {
			c.mustStayClosed(g, claim)
		}
		return due
	})
}

func (c *Consensus) mustStayClosed(g *group, claim closure) {
	if next := g.committed[claim.index]; next.stamp <= claim.stamp {
		c.violateAbout(ClosedStaysClosed, About{Group: g.id, Node: claim.node, Index: claim.index + 1},
			"node %d %s as if nothing up to timestamp %d could follow index %d, but index %d was committed with timestamp %d in term %d",
			claim.node, claim.how, claim.stamp, claim.index, claim.index+1, next.stamp, next.term)
	}
}
