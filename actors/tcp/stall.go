package tcp

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A link that loses only large packets stops the bulk lane, while heartbeats still cross the small lane. A leader would keep
// its role for ever, and commit nothing. So the transport sends nothing on the small lane while the bulk connection is
// stalled. Other nodes then see a cut link, and work around it.
//
// New connections on such a link work until their first long message. A link that has failed therefore stays muted while
// its tests lose large packets. The tests alone mute no link, because a cluster may never send such a packet.

// A stall follows the progress of a bulk lane. Only [Transport.checkStalls] uses it.
type stall struct {
	carried uint64    // the lane's count when it last moved or was idle
	since   time.Time // of that check
}

// failureMemory is how long the tests have to confirm that a link which has failed loses large packets.
const failureMemory = 10 * time.Second

// checkStalls mutes the peers whose bulk connections have carried none of their data for the time limit, and unmutes the
// others unless they are in lossy. One goroutine calls it several times within that limit.
func (t *Transport) checkStalls(limit time.Duration, lossy map[actors.NodeID]bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	now := time.Now()
	for _, p := range t.peers {
		l := p.lanes[bulk]
		progress := l.queue.progress()
		if p.stall.since.IsZero() || progress.Pending == 0 || progress.Carried > p.stall.carried || l.connected() == nil {
			p.stall = stall{progress.Carried, now}
		}
		failedAt := p.failedAt.Load()
		hasFailed := failedAt != nil && now.Sub(*failedAt) < failureMemory
		mute := now.Sub(p.stall.since) >= limit || (hasFailed && lossy[p.id])
		if mute {
			p.failedAt.Store(&now)
		}
		if !p.muted.Swap(mute) && mute {
			t.warnings.warn("stall "+p.id.String(), "long messages do not reach a peer, so its link counts as cut; check the MTU",
				"peer", "node "+p.id.String(), "address", l.address())
		}
	}
}
