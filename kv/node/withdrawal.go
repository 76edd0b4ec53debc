package node

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/placement/reach"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A link that loses many packets or is very slow carries enough heartbeats to prevent a failover, but too little to serve
// clients. The two ends of such a poor link compare their other links, and the end with more trouble becomes a suspect. A
// suspect withdraws if the other nodes work well without it: it goes out of service and hands over its leaderships. It keeps
// voting and replicating, so a wrong decision costs no majority.

const (
	// A link becomes poor when poorMisses heartbeats were missing within steadyTimeouts election timeouts. It is calm with
	// at most calmMisses. Both numbers are percentages of the heartbeats in that time.
	poorMisses, calmMisses = 12, 3
	// gapMisses is the most heartbeats that one gap counts for, so that a cut or a pause does not make a link poor.
	gapMisses = 2
	// busyBytes is how much a link must carry between two heartbeats for its own load to explain delays. TCP carries far
	// less on a poor link.
	busyBytes = 32 << 10
	// suspectTimeouts is for how many election timeouts the reasons to withdraw must hold.
	suspectTimeouts = 2
	// A leader accepts no writes during a transfer. In case no successor can take over, a node therefore tries only for
	// transferTimeouts election timeouts out of every transferCycle.
	transferTimeouts, transferCycle = 3, 10
)

// A standing is what a node concludes about its own links. The numbers are part of the wire format.
type standing uint8

const (
	unsure    standing = iota // also the standing of an older release
	sound                     // its links are calm, except for the links to suspects
	suspect                   // it is the likelier cause of a poor link
	withdrawn                 // it is a suspect, and leaves its clients and roles to the sound nodes
)

// A linkReport is the part of a heartbeat from which members decide who withdraws.
type linkReport struct {
	poor     bool   // the sender measures its link from the receiver as poor
	busy     bool   // see [heartbeats.isBusy]
	trouble  uint64 // see [heartbeats.measureTrouble]
	standing standing
}

// A withdrawal is a node's own part in that decision.
type withdrawal struct {
	trouble  uint64
	standing standing
	dueAt    time.Duration // when a suspect withdraws unless something changes, or zero
	members  withdrawnMembers
}

// withdrawnMembers reports to the heartbeats' owner which members have withdrawn. It is sent after each change, and
// repeatedly while the owner itself should hand over. It is never modified.
type withdrawnMembers []actors.NodeID

// A missCounter holds the times at which recent heartbeats were found missing, oldest first.
type missCounter []time.Duration

// add counts the heartbeats that are missing in a gap which ends now. A gap must be almost two intervals long, so that a sender
// with a slower clock misses none.
func (c *missCounter) add(now, gap, interval time.Duration) {
	for range min((gap+interval/8)/interval-1, gapMisses) {
		*c = append(*c, now)
	}
}

// missedPercent forgets old misses, and returns the share of the recent heartbeats that were missing. A long heartbeat
// interval yields too few heartbeats for a share, so it needs as many misses as the default interval.
func (h *heartbeats) missedPercent(c *missCounter, now time.Duration) int {
	const minHeartbeats = 80
	window := steadyTimeouts * h.timeout
	for len(*c) > 0 && now-(*c)[0] > window {
		*c = (*c)[1:]
	}
	return 100 * len(*c) / max(int(window/h.interval), minHeartbeats)
}

// noteLoad is called at the start of each tick. It records which links are busy.
func (h *heartbeats) noteLoad(ctx actors.Context) {
	for i := range h.members {
		l, carried := &h.members[i].link, actors.BulkLane(ctx, h.members[i].id).Carried
		if h.isTickLate(ctx.Now()) || carried >= l.carried+busyBytes {
			l.busyUntil = ctx.Now() + h.timeout
		}
		l.carried = carried
	}
}

func (h *heartbeats) isTickLate(now time.Duration) bool { return now-h.checked > h.interval*3/2 }

// isBusy reports whether this process has just stalled, or is sending much data to a member. Late heartbeats then say nothing
// about the link, and a withdrawal would only move the load to another node.
func (h *heartbeats) isBusy(m *member, now time.Duration) bool {
	return now < m.link.busyUntil || h.isTickLate(now)
}

// isRecent reports whether a member's last heartbeat still describes it. A poor link is often silent for a while.
func (h *heartbeats) isRecent(m *member, now time.Duration) bool {
	return m.run != 0 && now-m.lastHeartbeat < steadyTimeouts*h.timeout
}

// hasPoorLink reports whether either end measures the link to a member as poor.
func (h *heartbeats) hasPoorLink(m *member, now time.Duration) bool {
	return (m.link.poor || m.report.poor) && h.isRecent(m, now)
}

// judgeLinks updates this node's standing, and reports the members that have withdrawn.
func (h *heartbeats) judgeLinks(ctx actors.Context) {
	w, now := &h.withdrawal, ctx.Now()
	w.trouble = h.measureTrouble(now)
	next := h.compareTrouble(now)
	switch {
	case next != suspect || !h.othersSuffice(now):
		w.dueAt = 0
	case w.dueAt == 0:
		w.dueAt = now + suspectTimeouts*h.timeout + h.longestRoundTrip() // the other end may be about to report more trouble
	case now >= w.dueAt:
		next = withdrawn
	}
	if next == withdrawn && w.standing != withdrawn {
		ctx.Mark(markWithdrawn)
		ctx.Log().Warn("this node hands over its roles, because its links to other nodes lose many packets or are too slow")
	}
	w.standing = next

	var list withdrawnMembers
	if next == withdrawn {
		list = append(list, h.owner.Node)
	}
	for i := range h.members {
		if m := &h.members[i]; m.report.standing == withdrawn && h.isRecent(m, now) {
			list = append(list, m.id)
		}
	}
	changed := !slices.Equal(list, w.members)
	if changed {
		w.members = list
		h.reportReach(ctx)
	}
	transfers := next == withdrawn && (now-w.dueAt)/h.timeout%transferCycle < transferTimeouts
	if changed || transfers {
		ctx.Send(h.owner, list)
	}
}

func (h *heartbeats) longestRoundTrip() (longest time.Duration) {
	for i := range h.members {
		longest = max(longest, h.members[i].link.roundTrip())
	}
	return longest
}

// measureTrouble updates which links are poor, and returns their number. A node that needs them to reach the majorities of
// most partitions gets a higher result than any node that does not, so that a large zone cannot blame the small zones.
//
// Links that are almost too slow count as well. Otherwise a slow node would tie with the healthy end of its first poor link.
func (h *heartbeats) measureTrouble(now time.Duration) uint64 {
	var poor []actors.NodeID
	almostPoor := 0
	for i := range h.members {
		m := &h.members[i]
		l, missed := &m.link, h.missedPercent(&m.link.misses, now)
		isSlow, isIdle := l.roundTrip() >= h.timeout*7/20, !h.isBusy(m, now) && !m.report.busy
		staysPoor := l.poor && (missed > calmMisses || isSlow)
		l.poor = staysPoor || missed >= poorMisses || (l.isTooSlow(h.timeout) && isIdle)
		switch {
		case h.hasPoorLink(m, now):
			poor = append(poor, m.id)
		case isSlow && isIdle && h.isRecent(m, now):
			almostPoor++
		}
	}
	if len(poor) == 0 {
		return 0
	}
	trouble := len(poor) + almostPoor
	if reach.IsCutOff(&h.cluster, h.cluster.Span(), poor) {
		trouble += len(h.members)
	}
	return uint64(trouble)
}

// isLikelierCause reports whether this node is the suspect for its poor link to a member. Of two equal ends, that is the end
// that has already withdrawn, because the links of a recovering node become calm one by one. Otherwise it is the higher ID.
func (h *heartbeats) isLikelierCause(m *member) bool {
	own, other := h.withdrawal, m.report
	switch {
	case own.trouble != other.trouble:
		return own.trouble > other.trouble
	case (own.standing == withdrawn) != (other.standing == withdrawn):
		return own.standing == withdrawn
	}
	return h.owner.Node > m.id
}

// compareTrouble returns the standing that follows from this node's links alone.
func (h *heartbeats) compareTrouble(now time.Duration) standing {
	result := sound
	for i := range h.members {
		m := &h.members[i]
		isPoor := h.hasPoorLink(m, now)
		switch {
		case isPoor && h.isLikelierCause(m):
			return suspect
		case m.report.standing >= suspect || m.hearing.Broken() || m.link.flaps.isFlapping(now):
		case isPoor || h.missedPercent(&m.link.misses, now) > calmMisses:
			result = unsure
		}
	}
	return result
}

// othersSuffice reports whether the sound members are a majority in at least half of the partitions. Otherwise the fault may
// be the whole network's. A node that has withdrawn also counts the unsure members, so that it does not come and go.
func (h *heartbeats) othersSuffice(now time.Duration) bool {
	unfit := []actors.NodeID{h.owner.Node}
	for i := range h.members {
		m := &h.members[i]
		isFit := m.report.standing == sound || (m.report.standing == unsure && h.withdrawal.standing == withdrawn)
		if !isFit || !h.isRecent(m, now) {
			unfit = append(unfit, m.id)
		}
	}
	return !reach.IsCutOff(&h.cluster, h.cluster.Span(), unfit)
}

// noteWithdrawals makes a node that has withdrawn hand over each group that has a fit successor and a majority without
// the node. Other withdrawn owners count for that majority, because they keep voting and may be at the healthy end of a poor link.
func (n *Node) noteWithdrawals(ctx actors.Context, list withdrawnMembers) {
	n.withdrawn = list
	if !slices.Contains(list, n.self) {
		return
	}
	isSelfOrDown := func(id ring.NodeID) bool {
		member, _ := n.config.Map.Member(id)
		return member.Down || actors.NodeID(id) == n.self
	}
	isFit := func(id ring.NodeID) bool { return !slices.Contains(list, actors.NodeID(id)) }
	for _, replica := range n.peers {
		p := wire.Partition(replica.group)
		if !n.leads(p) {
			continue
		}
		owners := n.config.Map.OwnersOf(p)
		remaining := slices.DeleteFunc(slices.Clone(owners), isSelfOrDown)
		if 2*len(remaining) > len(owners) && slices.ContainsFunc(remaining, isFit) {
			ctx.Send(replica.ref, n.lastResorts())
			ctx.Send(replica.ref, message.TransferRequest{ID: uint64(replica.group)})
		}
	}
}
