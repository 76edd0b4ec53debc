package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// Short reads can produce long replies much faster than a link carries them. While the bulk lanes to its clients are backed
// up, a peer therefore discards a long result, and runs the read again when the lane has capacity.

const (
	// longReplyBytes is the length from which a reply waits for its link. A reply above mostRerunBytes does not, because its
	// read is expensive. It becomes a download instead.
	longReplyBytes, mostRerunBytes = 1 << 10, 2 << 20
	// The lanes are polled, because the transport does not report progress. The pause grows while no read can continue.
	leastLinkPause, mostLinkPause = time.Millisecond, 16 * time.Millisecond
	// linkStall is how long a lane may carry nothing before it no longer holds up the replies on other lanes.
	linkStall = 2 * noticeInterval
)

// A replyLane is the bulk lane to a node to which the peer has recently sent long replies.
type replyLane struct {
	node    actors.NodeID
	pending int // as last measured, plus the replies that were sent or promised since
	waiting int // the number of reads that wait for it
	carried uint64
	movedAt time.Duration
}

func (l *replyLane) moves(now time.Duration) bool { return now-l.movedAt < linkStall }

// replyLanes holds what a peer knows about these lanes.
type replyLanes struct {
	list     []*replyLane
	pause    time.Duration
	nextPoll time.Duration
}

func (t *replyLanes) find(node actors.NodeID) *replyLane {
	if i := slices.IndexFunc(t.list, func(l *replyLane) bool { return l.node == node }); i >= 0 {
		return t.list[i]
	}
	return nil
}

// measure updates the lanes from the transport, and forgets the idle ones.
func (t *replyLanes) measure(ctx actors.Context) {
	t.list = slices.DeleteFunc(t.list, func(l *replyLane) bool {
		lane := actors.BulkLane(ctx, l.node)
		if lane.Pending == 0 || lane.Carried != l.carried {
			l.movedAt = ctx.Now()
		}
		l.pending, l.carried = int(lane.Pending), lane.Carried
		return l.pending == 0 && l.waiting == 0
	})
}

// hasCapacity reports whether a lane may take another reply. All lanes together may hold twice the limit of one.
func (t *replyLanes) hasCapacity(lane *replyLane, limit int, now time.Duration) bool {
	total := 0
	for _, l := range t.list {
		if l.moves(now) {
			total += l.pending
		}
	}
	return lane.pending < limit && total < 2*limit
}

// waitsForLink reports whether a read with a result of that length has to wait. A read waits at most once.
func (p *Peer) waitsForLink(ctx actors.Context, r *read, resultBytes int) bool {
	t, limit, node, now := &p.lanes, p.memory.limits.Replies, r.client.Ref.Node, p.input.Now
	isLong := resultBytes > longReplyBytes && resultBytes <= mostRerunBytes
	if !isLong || limit == 0 || r.heldBytes > 0 || node == ctx.Self().Node {
		return false
	}
	if l := t.find(node); (l == nil || !t.hasCapacity(l, limit, now)) && !p.reads.waiting(forLink) {
		t.measure(ctx)
	}
	l := t.find(node)
	if l == nil {
		l = &replyLane{node: node, pending: int(actors.BulkLane(ctx, node).Pending), movedAt: now}
		t.list = append(t.list, l)
	}
	if l.waiting == 0 && t.hasCapacity(l, limit, now) {
		l.pending += resultBytes
		return false
	}
	if !p.reads.waiting(forLink) {
		t.pause, t.nextPoll = leastLinkPause, now+leastLinkPause
	}
	ctx.Mark(markWaitsForLink)
	l.waiting++
	r.heldBytes = resultBytes
	return true
}

// pollLinks lets the reads continue whose lanes have capacity. It refuses the reads whose lanes have stalled.
func (p *Peer) pollLinks(ctx actors.Context) {
	t, now := &p.lanes, p.input.Now
	if !p.reads.waiting(forLink) || now < t.nextPoll {
		return
	}
	t.measure(ctx)
	t.pause = min(2*t.pause, mostLinkPause)
	var l *replyLane
	hasCapacity := false
	p.reads.removeIf(forLink, func(r *read) bool {
		if hasCapacity || l == nil || l.node != r.client.Ref.Node {
			l = t.find(r.client.Ref.Node)
			hasCapacity = t.hasCapacity(l, p.memory.limits.Replies, now)
		}
		switch {
		case hasCapacity:
			l.pending, t.pause = l.pending+r.heldBytes, leastLinkPause
			p.moveRead(r, linkCleared)
		case now-l.movedAt >= maxStall:
			p.answerRead(ctx, r, overloaded)
		default:
			return false
		}
		l.waiting--
		return true
	})
	t.nextPoll = now + t.pause
}

// linkDeadline returns when pollLinks is due.
func (p *Peer) linkDeadline() time.Duration {
	if !p.reads.waiting(forLink) {
		return raft.Never
	}
	return p.lanes.nextPoll
}
