package peer

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
)

// logReaders is what a peer keeps for clients that follow its log, as a backup does. These clients never delay
// compaction. Instead, the entries that the last compaction dropped stay in memory for a short time.
type logReaders struct {
	activeUntil time.Duration
	dropped     []raft.Entry
	keptUntil   time.Duration
	anyReleased bool // the journal has the only copy of some dropped entries
}

// needReplaced reports whether the readers depend on entries that the journal may drop.
func (r *logReaders) needReplaced() bool { return r.dropped != nil && r.anyReleased }

const (
	// readerTimeout is how long a reader of the log may be silent before its entries are dropped.
	readerTimeout = 5 * time.Second
	// logPageBytes limits the size of a page that has more than one entry.
	logPageBytes = 1 << 20
	// maxReaderLoads is the number of waiting loads from which readers add no more.
	maxReaderLoads = 256
)

// sendLog answers a request with [message.Request.LogFrom]. Any replica can do so, because applied entries are
// committed.
func (p *Peer) sendLog(ctx actors.Context, q message.Request, c client) {
	if p.status.Damaged {
		p.respond(ctx, c, notLeader)
		return
	}
	r, newest := &p.readers, p.replica.NewestSnapshot()
	r.activeUntil = ctx.Now() + readerTimeout
	page := message.LogPage{SnapshotIndex: newest.Index, SnapshotTerm: newest.Term}
	if q.SnapshotFrom != 0 {
		page.SnapshotStamp = newest.Stamp
	}
	if q.SnapshotFrom > newest.Index {
		page.Capturing = p.captureForReader(q.SnapshotFrom)
	}
	switch from := q.LogFrom; {
	case from > p.applied:
	case p.archive.from(from) != nil:
		page.Entries = p.firstPage(p.archive.from(from))
	case from >= p.status.First:
		page.Entries = p.firstPage(p.replica.Committed(from, p.applied))
	case len(r.dropped) > 0 && from >= r.dropped[0].Index && from <= r.dropped[len(r.dropped)-1].Index:
		page.Entries, r.keptUntil = p.firstPage(r.dropped[from-r.dropped[0].Index:]), r.activeUntil
	default:
		page.Compacted = from
	}
	p.describePage(&page, q.LogFrom)
	response := message.Response{Outcome: message.Log, Leader: p.status.Leader, Stamp: p.appliedStamp, Position: p.applied}
	send := func(ctx actors.Context, loaded journal.Loaded) {
		page.Entries = loaded.Entries
		if loaded.Gone {
			page.Entries, page.Hash, page.Notes, page.Compacted = nil, 0, nil, q.LogFrom
		}
		response.Body = page.AppendTo(nil)
		c.Send(ctx, response)
		p.slowReplies.Track(ctx, c.ReturnAddress, &response)
	}
	switch {
	case !anyReleased(page.Entries):
		send(ctx, journal.Loaded{Entries: page.Entries})
	case len(p.loads.list) < maxReaderLoads: // otherwise the reader asks again
		p.addLoad(ctx, load{entries: page.Entries, done: send})
	}
}

// describePage adds what lets a reader check the page from an index, and the state machine's notes.
func (p *Peer) describePage(page *message.LogPage, from raft.Index) {
	if previous := from - 1; previous >= p.status.First && previous <= p.applied {
		page.Previous, page.PreviousStamp = previous, p.replica.Committed(previous, previous)[0].Stamp
	} else if newest := p.replica.NewestSnapshot(); previous == newest.Index {
		page.Previous, page.PreviousStamp = previous, newest.Stamp
	}
	if len(page.Entries) == 0 {
		return
	}
	first, last := page.Entries[0], page.Entries[len(page.Entries)-1]
	if last.Index == p.applied && !p.halfApplied() {
		page.Hash = p.machine.Summary().Hash
	}
	page.Notes = p.machine.Notes(first.Stamp, last.Stamp)
}

// captureForReader arranges for a snapshot that includes an index, and returns the [message.LogPage.Capturing]. It
// declines after a failed snapshot, because the reader would otherwise cause one failure after another.
func (p *Peer) captureForReader(wanted raft.Index) uint64 {
	c := &p.capture
	underWay := p.snapshots.newestIndex >= wanted || (c.current != nil && c.current.snapshot.Index >= wanted)
	if !underWay {
		if wanted > p.applied || c.failed || p.repliesOutweighLog() {
			return 0
		}
		c.requested = true
	}
	if c.current == nil {
		return 1
	}
	return 1 + uint64(c.current.pieces)
}

// firstPage returns the entries that fit into a page, and at least one.
func (p *Peer) firstPage(entries []raft.Entry) []raft.Entry {
	bytes := 0
	for i, e := range entries {
		if bytes += e.Len() + raft.EntryOverhead; bytes > p.config.Scale.Bytes(logPageBytes) && i > 0 {
			return entries[:i]
		}
	}
	return entries
}

// keepForReaders keeps the entries up to an index if a reader is active. It is called before they are compacted.
func (p *Peer) keepForReaders(now time.Duration, upTo raft.Index) {
	if r := &p.readers; now < r.activeUntil && upTo >= p.status.First {
		r.dropped, r.keptUntil = p.replica.Committed(p.status.First, upTo), now+readerTimeout
		r.anyReleased = p.memory.log.Released > 0
	}
}

// expire drops the entries that no reader has asked for, and returns when it must be called again.
func (r *logReaders) expire(now time.Duration) time.Duration {
	if r.dropped != nil && now < r.keptUntil {
		return r.keptUntil
	}
	r.dropped = nil
	return raft.Never
}
