package tcp

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A link that loses only large packets stops the bulk lane, while heartbeats still cross the small lane. A leader would
// then keep its role forever and commit nothing. So the transport mutes the peer: it sends nothing on the small lane
// while the bulk connection is stalled. Other nodes then see a broken link, and work around it.
//
// New connections on such a link work until their first long message. A link that has failed therefore stays muted
// while the tests of [LinkWatch] lose large packets. Failed tests alone do not mute a link, because a cluster may never
// send a packet that large.

// A stall tracks the progress of a bulk lane. Only [Transport.checkStalls] uses it.
type stall struct {
	carried uint64    // Lane.Carried when the lane last made progress or was idle
	since   time.Time // the time of that check
}

// failureMemory is how long the tests have to confirm that a link which has failed loses large packets.
const failureMemory = 10 * time.Second

// checkStalls mutes the peers whose bulk connections have had pending data and made no progress for limit. It unmutes
// the others, unless they have recently failed and are in lossy. One goroutine calls it several times per limit.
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
