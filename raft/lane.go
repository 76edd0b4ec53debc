package raft

import "time"

// The transport may have two ordered lanes: a small lane for short messages, and a bulk lane. If an AppendEntries message
// overtook another on the other lane, the follower would reject it, and the leader would repeat all entries in flight. So
// all these messages for one follower use one lane, probes included. That is the small lane as long as little is in flight,
// because heartbeats must not wait there.
//
// By default, the small lane takes up to 32 KiB in flight, or less on a node with more than eight partitions. The leader returns
// to the small lane once the bulk lane is empty and has not been needed for an election timeout.

// A lane holds the leader's choice of transport lane for one follower.
type lane struct {
	bulk      bool
	bulkUntil time.Duration // the earliest time to return to the small lane
	// grownBytes is how much the window of the bulk lane has grown since the leader entered that lane, or last probed.
	grownBytes int
}

// Sequence implements actors.Sequenced.
func (m Message) Sequence() (belongs, bulk bool) { return m.Kind == AppendEntries, m.Bulk }

// enterBulkLane switches to the bulk lane if a batch of the given size does not fit the small lane. The batch could
// then overtake the few entries in flight, so they are resent with it. The result reports whether p.next was moved back
// for that.
func (r *Replica) enterBulkLane(p *progress, bytes int) (rewound bool) {
	if limit := r.config.SmallLaneBytes; limit == 0 || p.inflightBytes+bytes <= limit {
		return false
	}
	rewound = !p.bulk && len(p.inflight) > 0
	p.bulk, p.bulkUntil = true, r.now+r.config.ElectionTimeout
	if rewound {
		p.next = max(p.match+1, r.log.first())
		p.inflight, p.inflightBytes = p.inflight[:0], 0
	}
	return rewound
}

// leaveBulkLane returns to the small lane once the bulk lane holds nothing that could be overtaken.
func (r *Replica) leaveBulkLane(p *progress) {
	if p.bulk && p.replicating && len(p.inflight) == 0 && r.now >= p.bulkUntil {
		p.lane = lane{}
	}
}

// windowBytes returns how much may be in flight. Other groups and long replies wait behind these bytes on the bulk lane, so
// the window begins small there, and grows only while the link keeps up.
func (p *progress) windowBytes(c Config) int {
	const firstShare = 8
	if !p.bulk {
		return c.InflightBytes
	}
	return min(max(c.InflightBytes/firstShare, c.SmallLaneBytes)+p.grownBytes, c.InflightBytes)
}

// adaptWindow is called before an acknowledgment up to index i is recorded. Quick acknowledgments grow the window if it
// is at least half full, and slow ones shrink it.
func (r *Replica) adaptWindow(p *progress, i Index) {
	if !p.bulk {
		return
	}
	window := p.windowBytes(r.config)
	mayGrow := p.inflightBytes >= window/2 && window < r.config.InflightBytes
	for _, m := range p.inflight {
		switch {
		case m.last > i:
			return
		case r.now-m.sentAt > r.config.ElectionTimeout/2:
			p.grownBytes = max(p.grownBytes-m.bytes/2, 0)
		case mayGrow:
			p.grownBytes += m.bytes
		}
	}
}
