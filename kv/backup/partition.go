package backup

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// A stage says how far the backup of one partition is. From copyingStage on, its log is followed until the backup ends,
// because the cut may have to be chosen again.
type stage uint8

const (
	unconfirmedStage stage = iota // waiting for a linearizable read
	confirmedStage                // waiting for its turn to be copied
	copyingStage                  // fetching the snapshot, and the log up to the goal
	copiedStage                   // waiting for a cut, and then for the leader to close that stamp
	closedStage                   // fetching the log up to the goal, which now covers every entry up to the cut
	completeStage
)

// A part is the backup of one partition.
type part struct {
	number int
	stage  stage
	copy   Copy
	next   raft.Index // the first entry that the copy lacks; zero until a replica has named its snapshot
	goal   raft.Index
	fetch  *fetch // nil unless the snapshot is under way

	confirmed raft.Index // the position of the linearizable read
	capturing uint64     // the last [message.LogPage.Capturing]
	wholeCut  raft.Stamp // the stamp of the snapshot if that is the whole backup, and otherwise zero

	target     actors.NodeID // the node that receives the partition's requests
	waiting    bool          // a request has been sent and not answered
	awaitsPage bool          // that request is for a page
	dueAt      time.Duration // when to ask again
	silences   int           // the number of consecutive requests without an answer
	outrun     int           // how often a replica had already removed the needed entries or snapshot
	outrunAt   time.Duration // when that first happened

	missing map[actors.NodeID]missingSnapshot // the last snapshot that each node could not send
	busy    []actors.NodeID                   // the nodes whose queue for snapshots the partition has tried to avoid
	source  actors.NodeID                     // unless zero, the node to copy from in place of the leader

	// The remaining fields are for an actor that follows the cluster.
	lastStamp    raft.Stamp      // the stamp of the entry before next, or zero if it is unknown
	floor        raft.Index      // the end of the copy when the linearizable read was first sent
	lacking      []actors.NodeID // the replicas that have removed the entry at next
	lackingSince time.Duration
}

// A missingSnapshot is a snapshot that a node could not send. If its file is damaged, the replica keeps naming it until
// it has written a new one.
type missingSnapshot struct {
	index   raft.Index
	retryAt time.Duration
}

// missingPause is how long a node is not asked for a missing snapshot.
const missingPause = time.Second

// receivePage handles a page of a replica's log.
func (a *Actor) receivePage(p *part, from actors.NodeID, r message.Response) {
	page, err := message.DecodeLogPage(r.Body)
	if err != nil {
		a.end(Cut{}, fmt.Errorf("node %v: %w", from, err))
		return
	}
	a.newest, p.silences = max(a.newest, r.Stamp), 0
	switch n := len(page.Entries); {
	case a.isFollowing() && !a.continuesCopy(p, &page):
		return
	case p.stage < copyingStage && !a.isFollowing():
		return
	case p.next == 0 && p.source != 0 && from != p.source: // a late answer
		return
	case p.next == 0 && from == p.source && r.Position < p.confirmed: // the replica is catching up itself
		a.chooseSource(p, from)
		a.askAfter(p, tickInterval)
		return
	case p.next == 0 && page.Capturing != 0:
		a.awaitSnapshot(p, page)
		return
	case p.next == 0 && page.SnapshotIndex == p.missing[from].index && a.now < p.missing[from].retryAt:
		p.target = from
		a.tryNext(p)
		a.askAfter(p, tickInterval)
		return
	case p.next == 0 && a.isWholeCut(p, page):
		a.fetchWholeCut(p, from, page)
	case p.next == 0:
		a.copyAllGroups()
		p.next, p.goal = page.SnapshotIndex+1, r.Position
		if a.config.Recorder != nil {
			a.recorded(a.config.Recorder.Begin(p.number, page.SnapshotIndex))
		}
		if page.SnapshotIndex > 0 && !a.ended {
			a.beginFetch(p, from, page)
		}
	case page.Compacted == p.next && a.isFollowing():
		a.askOtherReplica(p, from)
		return
	case page.Compacted == p.next:
		a.outrun(p)
		return
	case n > 0 && page.Entries[0].Index == p.next:
		awaitsSnapshot := p.fetch != nil && p.fetch.pieces == 0
		if p.next <= p.goal && !awaitsSnapshot {
			a.progressedAt = a.now
		}
		a.addPage(p, &page, r.Body)
	case n > 0: // a repeated answer
		return
	case r.Position < p.goal && from == p.target: // the replica is behind, and knows no leader that answers
		a.tryNext(p)
		a.askAfter(p, tickInterval)
		return
	case a.isFollowing() && r.Leader == raft.None && from == p.target: // the replica may be cut off from the others
		a.tryNext(p)
	}
	if a.ended {
		return
	}
	a.review(p)
	switch {
	case a.ended, p.stage == unconfirmedStage:
	case p.stage == copiedStage && a.cut != 0: // the partition has already been asked to close the cut
	case p.next <= r.Position:
		a.ask(p)
	default:
		a.askAfter(p, min(pollInterval*time.Duration(1+(len(a.parts)-1)/pollGroup), maxPollInterval))
	}
}

// addPage stores the next entries of a partition.
func (a *Actor) addPage(p *part, page *message.LogPage, encoded []byte) {
	p.next = page.Entries[len(page.Entries)-1].Index + 1
	if a.isFollowing() {
		a.noteEntries(p, page.Entries)
	}
	if a.config.Recorder != nil {
		a.recorded(a.config.Recorder.Page(p.number, page, encoded))
		return
	}
	p.copy.Log = append(p.copy.Log, a.spool(encoded))
}

// addPiece stores the next piece of a partition's snapshot.
func (a *Actor) addPiece(p *part, data []byte) {
	switch {
	case a.ended:
	case a.config.Recorder != nil:
		a.recorded(a.config.Recorder.Piece(p.number, data))
	default:
		p.copy.Snapshot = append(p.copy.Snapshot, a.spool(data))
	}
}

// outrun restarts the copy of a partition, because a replica no longer has the entries or the snapshot that it needs.
// The backup fails only after both maxRestarts restarts and the stall timeout, so that it survives a short burst of
// writes.
func (a *Actor) outrun(p *part) {
	p.outrun++
	if p.outrun == 1 {
		p.outrunAt = a.now
	}
	if limit := a.config.StallTimeout; limit > 0 && p.outrun > maxRestarts && a.now-p.outrunAt > limit {
		a.end(Cut{}, fmt.Errorf("partition %d: %w", p.number, ErrOutrun))
		return
	}
	a.restart(p)
}

// A fetch copies a snapshot file from one node. Piece 0 is the file's header, and the others hold the state.
type fetch struct {
	node    actors.NodeID
	request snapshot.PieceRequest // its Copy is set once the first piece has arrived
	pieces  int                   // zero until the header has come
	next    int                   // the first piece that is not spooled
	asked   int                   // the first piece that was never requested
	early   map[int][]byte        // the pieces that have arrived ahead of next
	queued  bool                  // the node has made the fetch wait for its turn
	beganAt time.Duration
	heardAt time.Duration
	retryAt time.Duration
}

const (
	fetchWindow = 8 // pieces
	// silentFetchTimeout ends a fetch early if its node does not answer other requests either. A node that does answer
	// them may only be limiting its rate, and gets the full fetch timeout.
	silentFetchTimeout = 2 * time.Second
	// queuePatience is how long a fetch waits in a node's queue before it tries another replica.
	queuePatience = time.Second
)

func (a *Actor) beginFetch(p *part, from actors.NodeID, page message.LogPage) {
	p.fetch = &fetch{
		node: from, early: map[int][]byte{}, beganAt: a.now, heardAt: a.now,
		request: snapshot.PieceRequest{Group: wire.Group(p.number), Index: page.SnapshotIndex, Term: page.SnapshotTerm},
	}
	a.requestPieces(p.fetch, 0)
}

// requestPieces asks for the missing pieces of the window, from one piece on.
func (a *Actor) requestPieces(f *fetch, from int) {
	f.asked, f.retryAt = min(f.next+fetchWindow, max(f.pieces, 1)), a.now+a.pieceTimeout()
	for q := f.request; from < f.asked; from++ {
		q.Number = from
		if f.early[from] == nil {
			a.ctx.Send(actors.Ref{Node: f.node, Name: snapshot.Name}, q)
		}
	}
}

// pieceTimeout returns how long a request for a piece waits for its answer. A node releases a snapshot if it receives
// no request for a time that is proportional to the fetch timeout. So the backup must repeat a lost request sooner than
// that, as nodes do.
func (a *Actor) pieceTimeout() time.Duration {
	const retriesPerFetchTimeout = snapshot.DefaultFetchTimeout / snapshot.DefaultRetryInterval
	return min(answerTimeout, a.config.FetchTimeout/retriesPerFetchTimeout)
}

// checkFetch repeats the requests that are overdue, or gives the fetch up.
func (a *Actor) checkFetch(p *part) {
	f := p.fetch
	_, silent := a.silent[f.node]
	switch quiet := a.now - f.heardAt; {
	case quiet > a.config.FetchTimeout, quiet > silentFetchTimeout && silent:
		a.restart(p)
	case a.now >= f.retryAt:
		a.requestPieces(f, f.next)
	}
}

func (a *Actor) receivePiece(p *part, from actors.NodeID, m snapshot.Piece) {
	f := p.fetch
	if f == nil || from != f.node || m.Index != f.request.Index || m.Term != f.request.Term {
		return
	}
	f.heardAt = a.now
	switch {
	case m.Answer == snapshot.Wait && f.pieces == 0:
		a.waitInQueue(p)
		return
	case m.Answer == snapshot.Gone && f.pieces == 0 && f.queued: // the node keeps the place for its newer snapshot
		a.restart(p)
		return
	case m.Answer == snapshot.Gone:
		a.snapshotMissing(p, from, m.Index)
		return
	case m.Answer != snapshot.Sent || len(m.Data) == 0 || m.Number < f.next || m.Number >= f.asked:
		return
	case f.pieces == 0:
		f.pieces, f.request.Copy = m.Pieces, m.Copy
	case m.Copy != f.request.Copy:
		return
	}
	for f.early[m.Number] = m.Data; f.early[f.next] != nil; f.next++ {
		if f.next > 0 {
			a.addPiece(p, f.early[f.next])
		}
		delete(f.early, f.next)
		a.progressedAt = a.now
	}
	switch {
	case a.ended:
	case f.next < f.pieces:
		a.requestPieces(f, f.asked)
	default:
		a.endFetch(p)
		a.review(p)
	}
}

// waitInQueue is called while a node sends other snapshots first. That is no stall. The partition tries each other replica
// once, and waits for its turn if these are busy too.
func (a *Actor) waitInQueue(p *part) {
	f := p.fetch
	f.queued, a.progressedAt = true, a.now
	if a.now-f.beganAt >= queuePatience && !slices.Contains(p.busy, f.node) {
		a.chooseSource(p, f.node)
		a.restart(p)
	}
}

// chooseSource directs the copy of a partition to a replica that it has not tried yet, or else back to the leader.
func (a *Actor) chooseSource(p *part, busy actors.NodeID) {
	p.busy, p.source = append(p.busy, busy), 0
	for _, owner := range a.m.OwnersOf(p.number) {
		id := actors.NodeID(owner)
		if _, silent := a.silent[id]; !silent && !slices.Contains(p.busy, id) {
			p.source, p.target = id, id
			return
		}
	}
	p.target = p.busy[0]
}

// snapshotMissing restarts the copy of a partition, because a node cannot send its snapshot. If the same snapshot was
// missing before, the cause is damage and not new writes, so the restart does not count toward maxRestarts.
func (a *Actor) snapshotMissing(p *part, from actors.NodeID, index raft.Index) {
	if p.missing == nil {
		p.missing = map[actors.NodeID]missingSnapshot{}
	}
	again := p.missing[from].index == index
	p.missing[from] = missingSnapshot{index: index, retryAt: a.now + missingPause}
	if again {
		a.restart(p)
	} else {
		a.outrun(p)
	}
}

// endFetch notifies the node that the fetch is over, so that it may remove the snapshot and send another.
func (a *Actor) endFetch(p *part) {
	if f := p.fetch; f != nil {
		f.request.Done, p.fetch = true, nil
		a.ctx.Send(actors.Ref{Node: f.node, Name: snapshot.Name}, f.request)
	}
}
