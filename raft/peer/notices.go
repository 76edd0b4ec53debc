package peer

import (
	"math"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// On a slow link, a command may take long to replicate, and a reply may take long to arrive. As long as their data moves,
// their clients get [message.Working] notices, and so neither repeat nor abandon their requests. When the data stops
// moving, the notices stop too, and the clients' timeouts apply.

// noticePause is the longest pause between two notices about one request. It is well below the time after which a client
// repeats a request.
const noticePause = 4 * noticeInterval

// A noticeRound sends the notices of one [noticeInterval]. Each client gets at least one, so that it does not look for
// another leader. Its further requests get one after each noticePause, because the notices need the link too.
type noticeRound struct {
	ctx      actors.Context
	leader   raft.ID
	notified map[actors.Ref]bool
}

func newNoticeRound(ctx actors.Context, leader raft.ID) noticeRound {
	return noticeRound{ctx, leader, map[actors.Ref]bool{}}
}

// notify sends a notice about a request if it is due, and updates when the next one is.
func (n noticeRound) notify(to message.ReturnAddress, due *time.Duration) {
	if now := n.ctx.Now(); now >= *due || !n.notified[to.Origin()] {
		n.notified[to.Origin()], *due = true, now+noticePause-noticeInterval/2
		to.SendWorking(n.ctx, n.leader)
	}
}

// SlowReplies follows the long responses of one actor until they have arrived.
type SlowReplies struct {
	replies []slowReply
	next    time.Duration // when the next check is due, if there are replies
}

type slowReply struct {
	to       message.ReturnAddress
	transit  actors.Transit
	download uint64 // the download that the response belongs to, or zero
	noticeAt time.Duration
}

// Track follows a response that was just sent, if it may have to wait for the link.
func (s *SlowReplies) Track(ctx actors.Context, to message.ReturnAddress, r *message.Response) {
	transit := actors.TransitOf(ctx, to.Ref.Node, len(r.Body))
	if transit.Ended() {
		return
	}
	s.next = min(s.deadline(), ctx.Now()+noticeInterval/2) // the client also waits for a round trip
	s.replies = append(s.replies, slowReply{to: to, transit: transit, download: r.Download})
}

// Idle reports whether no response is being followed.
func (s *SlowReplies) Idle() bool { return len(s.replies) == 0 }

// Notify sends the notices about the responses that are moving, and keeps their downloads.
func (s *SlowReplies) Notify(ctx actors.Context, leader raft.ID, downloads Downloads) {
	round, lanes := newNoticeRound(ctx, leader), map[actors.NodeID]actors.Lane{}
	for i := range s.replies {
		r := &s.replies[i]
		node := r.to.Ref.Node
		if _, known := lanes[node]; !known {
			lanes[node] = actors.BulkLane(ctx, node)
		}
		if r.transit.Moves(lanes[node]) {
			round.notify(r.to, &r.noticeAt)
			downloads.keep(r.download, ctx.Now())
		}
	}
	s.replies = slices.DeleteFunc(s.replies, func(r slowReply) bool { return r.transit.Ended() })
	s.next = ctx.Now() + noticeInterval
}

// deadline returns when [SlowReplies.Notify] is due.
func (s *SlowReplies) deadline() time.Duration {
	if s.Idle() {
		return raft.Never
	}
	return s.next
}

// noticeState is what a peer knows about the progress that its clients wait for.
type noticeState struct {
	entries []entriesInTransit // in the order in which they were sent
	applied raft.Index         // at the last round
	pieces  int                // how many pieces the running snapshot had then
	next    time.Duration      // the earliest time for the next round
}

// entriesInTransit are entries that were sent to a voter on the bulk lane, and that it has not acknowledged.
type entriesInTransit struct {
	to      raft.ID
	last    raft.Index
	transit actors.Transit
}

// trackEntries follows a message that was just sent, if a commit may wait for it.
func (p *Peer) trackEntries(ctx actors.Context, m *raft.Message) {
	if !m.Bulk || len(m.Entries) == 0 || !p.status.Configuration.Votes(m.To) {
		return
	}
	s := &p.notices
	isRepeated := func(e entriesInTransit) bool { return e.to == m.To && e.last > m.Index }
	last, transit := m.Index+raft.Index(len(m.Entries)), actors.TransitOf(ctx, actors.NodeID(m.To), math.MaxInt)
	s.entries = append(slices.DeleteFunc(s.entries, isRepeated), entriesInTransit{m.To, last, transit})
}

// noteAccepted forgets the entries that a message acknowledges.
func (s *noticeState) noteAccepted(m *raft.Message) {
	if m.Kind == raft.AcceptEntries && len(s.entries) > 0 {
		s.entries = slices.DeleteFunc(s.entries, func(e entriesInTransit) bool { return e.to == m.From && e.last <= m.Index })
	}
}

// entriesMove reports whether the oldest unacknowledged entries of any voter are moving. If they have arrived, it is not
// the link that delays the commit.
func (s *noticeState) entriesMove(ctx actors.Context) (moves bool) {
	var seen []raft.ID
	for i := range s.entries {
		if e := &s.entries[i]; !slices.Contains(seen, e.to) {
			seen = append(seen, e.to)
			moves = e.transit.Moves(actors.BulkLane(ctx, actors.NodeID(e.to))) || moves
		}
	}
	return moves
}

// noticesDue returns when the first unanswered request needs a notice, or [raft.Never].
func (p *Peer) noticesDue(now time.Duration) time.Duration {
	if p.reads.waiting(forMemory) || p.readsAwaitDownloads() {
		return now
	}
	due := raft.Never
	for g := gate(0); p.waiting.count > 0 && g < gates; g++ {
		switch {
		case !p.waiting.has(g):
		case gateRules[g].notices == constantNotices:
			return now
		case gateRules[g].notices == noticesOnProgress:
			due = min(due, p.waiting.queues[g].commands[0].since+noticeInterval)
		}
	}
	if logged := p.commands.logged; len(logged) > 0 {
		due = min(due, logged[0].since+noticeInterval)
	}
	if reads := p.reads.queues[forLink]; len(reads) > 0 {
		due = min(due, reads[0].since+noticeInterval)
	}
	return due
}

// notifyClients sends a round of notices about the unanswered requests if it is due. It returns when the next round is.
func (p *Peer) notifyClients(ctx actors.Context) time.Duration {
	s, now := &p.notices, p.input.Now
	due := p.noticesDue(now)
	if due == raft.Never {
		s.applied = p.applied
		return due
	}
	if due = max(due, s.next); now < due {
		return due
	}
	pieces := 0
	if c := p.capture.current; c != nil {
		pieces = int(c.pieces)
	}
	logMoves := s.entriesMove(ctx) || p.applied > s.applied
	hasProgress := logMoves || pieces != s.pieces || p.halfApplied()
	s.applied, s.pieces, s.next = p.applied, pieces, now+noticeInterval

	round := newNoticeRound(ctx, p.status.Leader)
	for i := range p.commands.logged {
		if c := &p.commands.logged[i]; logMoves && now >= c.since+noticeInterval {
			round.notify(c.ReturnAddress, &c.noticeAt)
		}
	}
	p.notifyOfGates(round, hasProgress)
	p.notifyOfReads(round, logMoves)
	return s.next
}

// notifyOfGates sends the notices about waiting commands, as the rules of their gates say.
func (p *Peer) notifyOfGates(round noticeRound, hasProgress bool) {
	for g := range gates {
		rule := &gateRules[g]
		restartsTimeout := rule.notices == noticesOnProgress && hasProgress
		if rule.notices != constantNotices && !restartsTimeout {
			continue
		}
		for _, w := range p.waiting.queues[g].commands {
			round.notify(w.ReturnAddress, &w.noticeAt)
			if restartsTimeout {
				w.deadline = p.input.Now + rule.timeout
			}
		}
	}
}

// notifyOfReads sends the notices about the reads that wait for memory, or for an entry or a link that is moving.
func (p *Peer) notifyOfReads(round noticeRound, logMoves bool) {
	queues := &p.reads.queues
	var reads []*read
	if p.reads.waiting(forMemory) || p.readsAwaitDownloads() {
		reads = slices.Concat(queues[forMemory], queues[forSlowTurn])
	}
	if logMoves && len(p.commands.logged) > 0 {
		reads = slices.Concat(reads, queues[forExpiry], queues[forClosedStamp])
	}
	for _, r := range queues[forLink] {
		if p.lanes.find(r.client.Ref.Node).moves(p.input.Now) {
			reads = append(reads, r)
		}
	}
	for _, r := range reads {
		round.notify(r.client.ReturnAddress, &r.noticeAt)
	}
}
