package check

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A committedEntry is an entry that some node has applied.
type committedEntry struct {
	term       raft.Term
	stamp      raft.Stamp
	logHash    uint64    // the hash of the log up to and including the entry
	stateHash  uint64    // the hash of the state after the entry, on the first node that applied it
	leaderTerm raft.Term // the newest term with a leader at that time; the entry was committed no later
	bytes      int       // the size of the log up to here, as the byte limits count it
}

// commit records an entry that is applied for the first time.
func (c *Consensus) commit(g *group, n Node, e raft.Entry, stateHash uint64) {
	before := committedEntry{}
	if len(g.committed) > 0 {
		before = g.committed[len(g.committed)-1]
	}
	c.checkStamp(g, before, e)
	logHash := extendHash(before.logHash, e)
	g.committed = append(g.committed, committedEntry{
		term: e.Term, stamp: e.Stamp, logHash: logHash, stateHash: stateHash, leaderTerm: g.newestTerm,
		bytes: before.bytes + len(e.Data) + raft.EntryOverhead,
	})
	if e.Kind == raft.Membership {
		c.commitConfiguration(g, n, e)
	}
	c.mustBeOnQuorum(g, n, e, logHash)
	c.checkRemovals(g)
	c.checkClosures(g)
}

const (
	// clockDistrust is how long a replica distrusts its wall clock after the clock has jumped.
	clockDistrust = time.Minute
	// maxStampAhead is how far stamps may run ahead of the true time. Clocks drift, they may jump a little while their
	// nodes are down, and each election adds a gap.
	maxStampAhead = raft.Stamp(7 * 24 * time.Hour)
)

// checkStamp checks that stamps ascend, with a gap at each new leader. It also checks that stamps do not immediately
// follow a clock that jumps, even if all clocks jump.
func (c *Consensus) checkStamp(g *group, before committedEntry, e raft.Entry) {
	if e.Stamp <= before.stamp {
		c.violate(StampsAscend, g, "the timestamp of index %d is %d, which is not after the previous timestamp %d", e.Index, e.Stamp, before.stamp)
	}
	if e.Kind == raft.NoOp && e.Term > before.term && e.Stamp <= before.stamp+raft.TermStampGap && !c.AppliesBeforeSync {
		c.violate(StampsAscend, g, "index %d, the first entry of term %d, has timestamp %d, too soon after the previous timestamp %d",
			e.Index, e.Term, e.Stamp, before.stamp)
	}
	if c.Clock == nil {
		return
	}
	limit := c.Epoch + raft.Stamp(c.now()) + maxStampAhead
	if e.Index == 1 && quorum(g.configurations[0].configuration, func(n Node) bool { return c.Clock(n) > limit }) {
		c.beganWrong = true // no replica could know the true time
	}
	if e.Stamp <= limit {
		return
	}
	mayTrust := c.beganWrong || c.now() >= clockDistrust
	if !c.Exemptions.Excuses(exempt.TrustedWrongClocks, mayTrust && c.hasMajorityShown(e.Stamp-maxStampAhead)) {
		c.violate(StampsKeepTime, g, "the timestamp of index %d is %v ahead of the true time",
			e.Index, time.Duration(e.Stamp-c.Epoch)-c.now())
	}
}

// hasMajorityShown reports whether the clocks of a majority of any group have reached a time. Clients carry timestamps from
// that group to the others.
func (c *Consensus) hasMajorityShown(at raft.Stamp) bool {
	hasShown := func(l loggedConfiguration) bool {
		return majority(l.configuration.Voters, func(n Node) bool { return c.Clock(n) >= at })
	}
	return slices.ContainsFunc(c.Groups(), func(id Group) bool { return slices.ContainsFunc(c.groups[id].configurations, hasShown) })
}

func (c *Consensus) commitConfiguration(g *group, n Node, e raft.Entry) {
	next, err := raft.DecodeConfiguration(e.Data)
	if err != nil {
		c.violate(ConfigurationsOverlap, g, "node %d applied an invalid configuration at index %d: %v", n, e.Index, err)
		return
	}
	if before := g.configurationAt(e.Index); !overlap(before, next) {
		c.violate(ConfigurationsOverlap, g, "index %d changes the configuration from %v to %v, but their quorums do not all intersect",
			e.Index, before, next)
	}
	g.configurations = append(g.configurations, loggedConfiguration{e.Index, next})
}

// configurationAt is the last committed configuration up to index i.
func (g *group) configurationAt(i raft.Index) raft.Configuration { return g.changeAt(i).configuration }

// changeAt returns the last committed configuration up to index i, with the index at which it took effect.
func (g *group) changeAt(i raft.Index) loggedConfiguration {
	for n := len(g.configurations) - 1; n > 0; n-- {
		if g.configurations[n].index <= i {
			return g.configurations[n]
		}
	}
	return g.configurations[0]
}

// mustBeOnQuorum checks that an applied entry is on a quorum of disks. It accepts any configuration that the leader may
// have used: the configuration in force at the entry, a later configuration on some disk, or, during a membership
// change, a configuration that only the leader knows so far.
func (c *Consensus) mustBeOnQuorum(g *group, n Node, e raft.Entry, logHash uint64) {
	holds := func(n Node) bool {
		return g.images[n].counts(e.Index, func(m *image) bool {
			held, ok := g.logHash(m, e.Index)
			return ok && held == logHash
		})
	}
	now := g.configurationAt(e.Index)
	if quorum(now, holds) || g.heldByLaterQuorum(e.Index, holds) || (g.membersMayChange && heldByNextQuorum(now, holds)) {
		return
	}
	c.violate(DurableCommit, g, "node %d applied index %d (term %d) before a quorum of %v had it on disk; only %d had it",
		n, e.Index, e.Term, now, slices.DeleteFunc(now.Members(), func(n Node) bool { return !holds(n) }))
}

// heldByLaterQuorum reports whether the nodes that hold the entry at i are a quorum of a later
// configuration that some disk holds.
func (g *group) heldByLaterQuorum(i raft.Index, holds func(Node) bool) bool {
	for _, m := range g.images { // any order: one match is enough
		for n := len(m.configurations) - 1; n >= 0 && m.configurations[n].index > i; n-- {
			if quorum(m.configurations[n].configuration, holds) {
				return true
			}
		}
	}
	return false
}

// heldByNextQuorum reports whether the nodes that hold an entry are a quorum of a configuration that may follow c. Such
// a configuration takes effect as soon as the leader appends it, and its quorums intersect the quorums of c.
func heldByNextQuorum(c raft.Configuration, holds func(Node) bool) bool {
	if c.Joint() {
		return majority(c.Voters, holds)
	}
	for _, n := range c.Members() {
		next := slices.DeleteFunc(slices.Clone(c.Voters), func(v Node) bool { return v == n })
		if len(next) == len(c.Voters) {
			next = append(next, n) // a learner that is promoted
		}
		if len(next) > 0 && majority(next, holds) {
			return true
		}
	}
	return false
}

// quorum reports whether the nodes for which yes is true form a quorum of c.
func quorum(c raft.Configuration, yes func(Node) bool) bool {
	return majority(c.Voters, yes) && (!c.Joint() || majority(c.Outgoing, yes))
}

func majority(voters []Node, yes func(Node) bool) bool {
	count := 0
	for _, n := range voters {
		if yes(n) {
			count++
		}
	}
	return 2*count > len(voters)
}

// overlap reports whether every quorum of a intersects every quorum of b. It tries all subsets of the members: no
// subset may be a quorum of a while the remaining members are a quorum of b.
func overlap(a, b raft.Configuration) bool {
	members := raft.Configuration{Voters: a.Members(), Learners: b.Members()}.Members()
	for set := range uint64(1) << len(members) {
		in := func(n Node) bool { return set>>slices.Index(members, n)&1 == 1 }
		if quorum(a, in) && quorum(b, func(n Node) bool { return !in(n) }) {
			return false
		}
	}
	return true
}
