package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// A leader keeps to the memory limits, eviction quotas and disk space of its followers. But a follower that stores no
// entries never applies a deletion either, so it would stay full, and make the healthy majority refuse or evict data. Its
// limits therefore do not count until it stores an entry again. The cause may be a link that works in one direction or
// only for short packets, or a frozen disk. A follower does not become stalled while its node reclaims disk space.

const (
	// stallTime is how long a voter may lack committed entries without storing any, before it counts as stalled.
	stallTime = 2 * time.Second
	// stallCheckInterval is the least time between two checks. They need no timer, because a leader keeps sending
	// heartbeats while a voter lags.
	stallCheckInterval = 100 * time.Millisecond
	// pauseTime is how long a voter may lack committed entries without storing any, before the leader stops relying on it.
	pauseTime = 300 * time.Millisecond
)

// followerLags is what a leader knows about the voters that lack committed entries.
type followerLags struct {
	list      []followerLag
	checkedAt time.Duration
}

type followerLag struct {
	id      raft.ID
	matched raft.Index
	since   time.Duration // when the voter began to lag, or last advanced
}

// checkLags updates the list of lagging voters, if that is due.
func (p *Peer) checkLags() {
	l, now := &p.lags, p.input.Now
	if p.leadingTerm() == 0 || now-l.checkedAt < stallCheckInterval {
		return
	}
	before, checkedBefore := l.list, l.checkedAt
	l.list, l.checkedAt = nil, now
	for _, id := range p.status.Configuration.Voters {
		lag := followerLag{id: id, matched: p.replica.Matched(id), since: now}
		if id == p.config.Raft.ID || lag.matched >= p.status.Commit {
			continue
		}
		// The index falls when the leader distrusts a follower, which is no progress.
		if i := slices.IndexFunc(before, func(old followerLag) bool { return old.id == id && old.matched >= lag.matched }); i >= 0 {
			lag.since = before[i].since
		}
		// A voter whose entries wait for its own compaction is about to continue, and must not be overfilled meanwhile.
		wasStalled := checkedBefore-lag.since >= stallTime
		if !wasStalled && slices.Contains(p.space.limits.Reclaiming, actors.NodeID(id)) {
			lag.since = max(lag.since, now-stallTime+pauseTime)
		}
		l.list = append(l.list, lag)
	}
}

// isStalled reports whether the group commits entries while a voter has stopped storing them.
func (p *Peer) isStalled(id raft.ID) bool { return p.hasLaggedFor(id, stallTime) }

func (p *Peer) hasLaggedFor(id raft.ID, d time.Duration) bool {
	return slices.ContainsFunc(p.lags.list, func(l followerLag) bool {
		return l.id == id && p.lags.checkedAt-l.since >= d && !p.hasAdvanced(l)
	})
}

// hasAdvanced reports whether a voter has stored an entry since the last check. One long write before the next check could
// overfill that voter.
func (p *Peer) hasAdvanced(l followerLag) bool {
	return p.leadingTerm() != 0 && p.replica.Matched(l.id) > l.matched
}

// heedsMemoryOf reports whether the memory limit and the quota of a node apply to this group.
func (p *Peer) heedsMemoryOf(id actors.NodeID) bool {
	return p.status.Configuration.Has(raft.ID(id)) && !p.isStalled(raft.ID(id))
}

// ignoresDiskOf reports whether the disk space of a member does not limit this group. A starved member still limits it,
// because that member is stalled only for lack of space, and catches up once the data fits.
func (p *Peer) ignoresDiskOf(id raft.ID) bool {
	isStarved := func(d FullDisk) bool { return raft.ID(d.Node) == id && d.Starved }
	return p.isStalled(id) && !slices.ContainsFunc(p.space.limits.Full, isStarved)
}

// commitsWithoutExhausted reports whether this replica leads a majority of voters that store entries and are not exhausted.
// An exhausted follower then protects its last space by dropping entries: see [Peer.purposeOfEntries].
func (p *Peer) commitsWithoutExhausted() bool {
	voters, storing := p.status.Configuration.Voters, 0
	isExhausted := func(id raft.ID) bool {
		return slices.ContainsFunc(p.space.limits.Full, func(d FullDisk) bool { return raft.ID(d.Node) == id && d.Exhausted })
	}
	if p.leadingTerm() == 0 || len(voters) <= 2 || isExhausted(p.config.Raft.ID) {
		return false
	}
	for _, id := range voters {
		if !isExhausted(id) && !p.hasLaggedFor(id, pauseTime) {
			storing++
		}
	}
	return 2*storing > len(voters)
}

// storingMembers returns the [SpaceRequest.Members] for a command.
func (p *Peer) storingMembers() *raft.Configuration {
	if len(p.lags.list) == 0 {
		return new(p.status.Configuration)
	}
	return &raft.Configuration{Voters: slices.DeleteFunc(slices.Clone(p.status.Configuration.Members()), p.ignoresDiskOf)}
}
