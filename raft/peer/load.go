package peer

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
)

// The replica sends and delivers entries whose data has left memory: see [raft.Replica.Release]. The peer then asks the
// journal for the data, one load at a time. To the replica, that looks like a slow network or a slow state machine.

// A load waits for the data of some entries.
type load struct {
	entries  []raft.Entry // a copy, because the log releases its entries in place
	follower raft.ID      // the receiver, if the entries are for a message
	done     func(actors.Context, journal.Loaded)
}

// loadQueue holds the loads. The journal is working on the first.
type loadQueue struct {
	list       []load
	forBacklog bool          // one of them is for the first entries of the backlog
	since      time.Duration // when the first load began, or when the leader last tried to hand over because of it
}

func anyReleased(entries []raft.Entry) bool {
	return slices.ContainsFunc(entries, raft.Entry.IsReleased)
}

func (p *Peer) addLoad(ctx actors.Context, l load) {
	l.entries = slices.Clone(l.entries)
	p.loads.list = append(p.loads.list, l)
	if len(p.loads.list) == 1 {
		p.startLoad(ctx)
	}
}

func (p *Peer) startLoad(ctx actors.Context) {
	p.loads.since = ctx.Now()
	ctx.Send(p.config.Journal, journal.Load{Group: p.config.Group, Entries: p.loads.list[0].entries})
}

// entriesLoaded completes the first load.
func (p *Peer) entriesLoaded(ctx actors.Context, m journal.Loaded) {
	q := &p.loads
	samePosition := func(a, b raft.Entry) bool { return a.Index == b.Index && a.Term == b.Term }
	if len(q.list) == 0 || !slices.EqualFunc(q.list[0].entries, m.Entries, samePosition) {
		return // the answer is for an earlier replica of this group
	}
	done := q.list[0].done
	q.list = slices.Delete(q.list, 0, 1)
	if len(q.list) > 0 {
		p.startLoad(ctx)
	}
	done(ctx, m)
}

// loadBeforeSending reports whether an AppendEntries message has to wait for its data, or behind an earlier message to the
// same follower. The message is then sent later, unless the replica has stopped leading.
func (p *Peer) loadBeforeSending(ctx actors.Context, m *raft.Message) bool {
	if m.Kind != raft.AppendEntries {
		return false
	}
	to := m.To
	if !anyReleased(m.Entries) && !slices.ContainsFunc(p.loads.list, func(l load) bool { return l.follower == to }) {
		return false
	}
	delayed := *m
	p.addLoad(ctx, load{entries: m.Entries, follower: to, done: func(ctx actors.Context, loaded journal.Loaded) {
		switch {
		case p.leadingTerm() != delayed.Term:
		case loaded.Gone: // the follower will reject the next message, and get a snapshot
			ctx.Mark(markReleasedGone)
			p.replica.Trim(0)
			p.replica.FillStatus(&p.status)
		default:
			ctx.Mark(markLoadedToSend)
			delayed.Entries, delayed.Commit = loaded.Entries, p.status.Commit
			p.transmit(ctx, &delayed)
		}
	}})
	return true
}

// loadBacklog loads the first entries of the backlog if the first one is released.
func (p *Peer) loadBacklog(ctx actors.Context) {
	b := &p.backlog
	if len(b.entries) == 0 || !b.entries[0].IsReleased() || p.loads.forBacklog || p.captureFallsBehind() {
		return
	}
	p.loads.forBacklog = true
	p.addLoad(ctx, load{entries: p.firstPage(b.entries), done: func(ctx actors.Context, loaded journal.Loaded) {
		p.loads.forBacklog = false
		if len(b.entries) == 0 || b.entries[0].Index != loaded.Entries[0].Index {
			return // the state machine was replaced
		}
		assert(!loaded.Gone, "entry %d is not applied yet, but has left the journal", b.entries[0].Index)
		ctx.Mark(markLoadedToApply)
		copy(b.entries, loaded.Entries)
	}})
}
