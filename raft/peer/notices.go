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

// slowCommands is what a leader knows about the progress of its logged commands.
type slowCommands struct {
	entries []entriesInTransit // in the order in which they were sent
	applied raft.Index         // at the last check
	movedAt time.Duration      // when a check last found progress
	next    time.Duration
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
	s := &p.slowCommands
	isRepeated := func(e entriesInTransit) bool { return e.to == m.To && e.last > m.Index }
	last, transit := m.Index+raft.Index(len(m.Entries)), actors.TransitOf(ctx, actors.NodeID(m.To), math.MaxInt)
	s.entries = append(slices.DeleteFunc(s.entries, isRepeated), entriesInTransit{m.To, last, transit})
}

// noteAccepted forgets the entries that a message acknowledges.
func (s *slowCommands) noteAccepted(m *raft.Message) {
	if m.Kind == raft.AcceptEntries && len(s.entries) > 0 {
		s.entries = slices.DeleteFunc(s.entries, func(e entriesInTransit) bool { return e.to == m.From && e.last <= m.Index })
	}
}

// entriesMove reports whether the oldest unacknowledged entries of any voter are moving. If they have arrived, it is not
// the link that delays the commit.
func (s *slowCommands) entriesMove(ctx actors.Context) (moves bool) {
	var seen []raft.ID
	for i := range s.entries {
		if e := &s.entries[i]; !slices.Contains(seen, e.to) {
			seen = append(seen, e.to)
			moves = e.transit.Moves(actors.BulkLane(ctx, actors.NodeID(e.to))) || moves
		}
	}
	return moves
}

// notifyOfCommands sends notices about the commands that have waited long, and about the reads that wait for an entry. It
// does so only if entries are moving to a voter, or earlier entries were applied. It returns when it has to be called again.
func (p *Peer) notifyOfCommands(ctx actors.Context) time.Duration {
	s, logged, now := &p.slowCommands, p.commands.logged, p.input.Now
	if len(logged) == 0 {
		s.applied = p.applied
		return raft.Never
	}
	if due := max(s.next, logged[0].since+noticeInterval); now < due {
		return due
	}
	moves := s.entriesMove(ctx) || p.applied > s.applied
	s.applied, s.next = p.applied, now+noticeInterval
	if !moves {
		return s.next
	}
	s.movedAt = now
	round := newNoticeRound(ctx, p.status.Leader)
	for i := 0; i < len(logged) && now >= logged[i].since+noticeInterval; i++ {
		round.notify(logged[i].client.ReturnAddress, &logged[i].noticeAt)
	}
	for _, r := range slices.Concat(p.reads.queues[forExpiry], p.reads.queues[forClosedStamp]) {
		round.notify(r.client.ReturnAddress, &r.noticeAt)
	}
	return s.next
}
