package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
)

// ActorName is the name under which an [Actor] must run, because nodes send the pieces of snapshots there.
const ActorName = snapshot.Name

// An ActorConfig says how an [Actor] works.
type ActorConfig struct {
	// Maps is the actor that answers a [wire.MapRequest], such as a router.
	Maps actors.Ref
	// Spool receives everything that is copied. The [Cut] refers to it by offsets.
	Spool io.Writer
	// Recorder, unless nil, takes the place of the spool. The actor then always copies all groups with their logs.
	Recorder Recorder
	// Following, unless nil, is the copy that the actor continues. It needs a Recorder.
	Following *Following
	// StallTimeout is how long the backup may make no progress before it fails. Zero means no limit.
	StallTimeout time.Duration
	// FetchTimeout is as in [snapshot.Config]. Zero stands for its default.
	FetchTimeout time.Duration
	// Progress, unless nil, is called about ten times a second.
	Progress func(copied, partitions int, bytes int64)
	// Done is called once. The actor then stops.
	Done func(Cut, error)
}

// The reasons why a backup fails.
var (
	// ErrStalled means that some partitions have not answered for [ActorConfig.StallTimeout].
	ErrStalled = errors.New("the backup has made no progress")
	// ErrOldRelease means that a node cannot send its log.
	ErrOldRelease = errors.New("it runs a release without online backup; upgrade all nodes first")
	// ErrOutrun means that a partition's log is compacted again and again before it can be copied.
	ErrOutrun = errors.New("clients write faster than the backup can copy; run it closer to the cluster, or raise --snapshot-rate")
)

const (
	tickInterval = 25 * time.Millisecond
	// pollInterval is how often the log of a copied partition is read. It is multiplied by the number of groups of
	// pollGroup partitions, up to maxPollInterval.
	pollInterval    = 100 * time.Millisecond
	maxPollInterval = time.Second
	pollGroup       = 64
	// answerTimeout is how long the first request waits for its answer. It doubles after each timeout, up to
	// maxDoublings times.
	answerTimeout = 300 * time.Millisecond
	maxDoublings  = 4
	// maxCopying is how many partitions are copied at once. Each node sends only one snapshot at a time, so that it can
	// still send snapshots to other nodes.
	maxCopying = 4
	// maxRestarts is how often the copy of one partition may start again because the replica has compacted its log.
	maxRestarts = 20
	// maxPages is how many pages are requested at once. It limits the memory for answers that wait for the disk.
	maxPages = 32
)

// An Actor takes one backup. It must run on a client's node.
type Actor struct {
	config  ActorConfig
	ctx     actors.Context // during Receive
	now     time.Duration
	m       ring.Map
	parts   []*part
	single  bool // partition 0 holds all keys as far as is known, and is the only one that is copied
	firstID uint64
	silent  map[actors.NodeID]time.Duration // when a node last failed to answer, unless it has sent something since

	copying []*part    // the partitions that are being copied now
	newest  raft.Stamp // the highest stamp that any replica has reported
	cut     raft.Stamp // the stamp of the cut; zero until all partitions are copied
	cuts    uint64     // how many cuts have been chosen
	open    int        // partitions whose log is not known to be complete up to the cut
	pages   int        // partitions that wait for a page

	follower follower

	spooled      int64
	progressedAt time.Duration
	askedForMap  time.Duration
	ticks        int
	cancelTick   func()
	ended        bool
}

// Cancel, sent to an [Actor], makes it fail with this cause.
type Cancel struct{ Cause error }

type tick struct{}

// NewActor returns an actor that begins when it is started.
func NewActor(c ActorConfig) *Actor {
	c.FetchTimeout = cmp.Or(c.FetchTimeout, snapshot.DefaultFetchTimeout)
	return &Actor{config: c, silent: map[actors.NodeID]time.Duration{}}
}

// Receive implements [actors.Actor].
func (a *Actor) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	if a.ended {
		return
	}
	a.ctx, a.now = ctx, ctx.Now()
	switch m := m.(type) {
	case actors.Started:
		a.firstID, a.progressedAt, a.askedForMap = ctx.Rand(), a.now, a.now-time.Second
		if a.isFollowing() {
			a.follower.beganAt, a.follower.beganWall = a.now, ctx.Wall()
		}
		a.tick()
	case tick:
		a.tick()
	case Cancel:
		a.end(Cut{}, m.Cause)
	case Cover:
		a.follower.wanted = max(a.follower.wanted, m.Stamp)
	case wire.ClusterMap:
		a.adopt(m.Map)
	case message.Response:
		delete(a.silent, from.Node)
		a.receiveResponse(from.Node, m)
	case snapshot.Piece:
		delete(a.silent, from.Node)
		if p := wire.Partition(m.Group); p >= 0 && p < len(a.parts) {
			a.receivePiece(a.parts[p], from.Node, m)
		}
	}
	a.ctx = nil
}

// adopt takes a map, unless it is outdated.
func (a *Actor) adopt(m ring.Map) {
	if m.Partitions() == 0 || m.Epoch < a.m.Epoch {
		return
	}
	before := a.m
	a.m = m
	switch {
	case len(a.parts) == 0:
		// A router may learn of a change from a store, before its map has it.
		a.single = a.config.Recorder == nil && m.Span() == 1 && !m.Layout.Changing()
	case m.Span() > 1 || m.Layout.Number != before.Layout.Number:
		a.copyAllGroups()
	}
	a.addParts()
}

// addParts begins the backup of each group in the map that has no part yet.
func (a *Actor) addParts() {
	groups := len(a.m.Owners)
	if a.single {
		groups = 1
	}
	if groups > len(a.parts) {
		a.abandonCut()
	}
	for n := len(a.parts); n < groups; n++ {
		a.parts = append(a.parts, &part{number: n, target: actors.NodeID(a.m.Holders(n)[0]), dueAt: a.now})
		if a.isFollowing() {
			a.resume(a.parts[n])
		}
		a.ask(a.parts[n])
	}
}

func (a *Actor) askForMap() {
	if a.now >= a.askedForMap+answerTimeout {
		a.askedForMap = a.now
		a.ctx.Send(a.config.Maps, wire.MapRequest{})
	}
}

// tick repeats the requests that are overdue, and polls the logs.
func (a *Actor) tick() {
	a.cancelTick = a.ctx.After(tickInterval, tick{})
	if len(a.parts) == 0 {
		a.askForMap()
	}
	if a.isFollowing() {
		a.beginCutIfDue()
	}
	copied := 0
	for _, p := range a.parts {
		if p.fetch != nil {
			a.checkFetch(p)
		}
		if a.now >= p.dueAt {
			if p.waiting {
				a.silent[p.target] = a.now
				p.silences++
				a.tryNext(p)
			}
			a.ask(p)
		}
		if p.stage >= copiedStage {
			copied++
		}
	}
	if a.ticks++; a.ticks%4 == 0 && a.config.Progress != nil {
		a.config.Progress(copied, len(a.parts), a.spooled)
	}
	if limit := a.config.StallTimeout; limit > 0 && a.now-a.progressedAt > limit {
		a.end(Cut{}, fmt.Errorf("%w for %v: %s", ErrStalled, limit, a.describeStall()))
	}
}

// describeStall names the partitions that the backup waits for.
func (a *Actor) describeStall() string {
	var fetching, unanswered []int
	for _, p := range a.parts {
		awaitsCut := a.cut != 0 && p.stage != completeStage
		lacksSnapshot := p.fetch != nil || (p.next == 0 && len(p.missing) > 0)
		switch {
		case lacksSnapshot && p.silences == 0:
			fetching = append(fetching, p.number)
		case p.stage == unconfirmedStage, p.stage == copyingStage, awaitsCut:
			unanswered = append(unanswered, p.number)
		}
	}
	switch {
	case len(unanswered) > 0:
		return "no leader answers for partitions " + listPartitions(unanswered) + "; see 'understudy status'"
	case len(fetching) > 0:
		return "the nodes answer, but the snapshots of partitions " + listPartitions(fetching) + " do not arrive; see the nodes' logs"
	}
	return "no node answers"
}

func listPartitions(numbers []int) string {
	const shown = 8
	if len(numbers) <= shown {
		return fmt.Sprint(numbers)
	}
	return fmt.Sprintf("%v and %d more", numbers[:shown], len(numbers)-shown)
}

// tryNext directs the requests of a partition to its next replica.
func (a *Actor) tryNext(p *part) {
	holders := a.m.Holders(p.number)
	p.source = 0
	p.target = actors.NodeID(holders[(slices.Index(holders, ring.NodeID(p.target))+1)%len(holders)])
	a.askForMap()
}

// follow directs the requests of a partition to the leader that a replica has named. It reports false if there is none,
// if that node has recently failed to answer, or if the partition is copied from another replica.
func (a *Actor) follow(p *part, leader raft.ID) bool {
	const distrust = 2 * time.Second
	since, silent := a.silent[actors.NodeID(leader)]
	if leader == raft.None || p.source != 0 || (silent && a.now < since+distrust) {
		return false
	}
	p.target = actors.NodeID(leader)
	return true
}

// ask sends the request that a partition needs next.
func (a *Actor) ask(p *part) {
	if a.ended {
		return
	}
	a.endWait(p)
	if p.stage == confirmedStage && a.mayBegin(p) {
		p.stage, a.copying = copyingStage, append(a.copying, p)
	}
	q := message.Request{Read: true}
	switch {
	case p.stage == unconfirmedStage:
		q.ID, q.Relay = a.requestID(p, confirmRequest), true
	case p.stage == confirmedStage:
		a.askAfter(p, tickInterval)
		return
	case p.stage == copiedStage && a.cut != 0:
		q.ID, q.Relay, q.Reached = a.requestID(p, closeRequest), true, a.cut
		if p.number == 0 {
			q.Body = a.layoutQuery()
		}
	case a.pages >= maxPages:
		a.askAfter(p, tickInterval)
		return
	case p.next == 0: // a page without entries, which names the snapshot
		q.ID, q.LogFrom, q.SnapshotFrom = a.requestID(p, logRequest), endOfLog, a.wantedSnapshot(p)
	default:
		q.ID, q.LogFrom = a.requestID(p, logRequest), p.next
		q.PieceBytes = math.MaxInt32 // asks the replica for Working notices while it sends a long page
	}
	p.waiting, p.dueAt = true, a.now+answerTimeout<<min(p.silences, maxDoublings)
	if q.LogFrom != 0 {
		p.awaitsPage = true
		a.pages++
	}
	a.ctx.Send(actors.Ref{Node: p.target, Name: message.PeerName(wire.Group(p.number))}, q)
}

// endWait is called when a partition no longer waits for the answer to its last request.
func (a *Actor) endWait(p *part) {
	if p.awaitsPage {
		a.pages--
	}
	p.waiting, p.awaitsPage = false, false
}

// askAfter lets a partition pause before its next request.
func (a *Actor) askAfter(p *part, pause time.Duration) {
	a.endWait(p)
	p.dueAt = a.now + pause
}

// mayBegin reports whether another partition may be copied from its target.
func (a *Actor) mayBegin(p *part) bool {
	return len(a.copying) < maxCopying && !slices.ContainsFunc(a.copying, func(other *part) bool { return other.target == p.target })
}

// A requestKind is part of the ID of a request, which also encodes the partition and the number of the cut. An answer
// stays true once it is given, so late and repeated answers are used like any other.
type requestKind uint64

const (
	confirmRequest requestKind = iota // a linearizable read
	logRequest
	closeRequest // a session read at the cut
	requestKinds
)

func (a *Actor) requestID(p *part, kind requestKind) uint64 {
	return a.firstID + (a.cuts*uint64(requestKinds)+uint64(kind))*ring.Slots + uint64(p.number)
}

func (a *Actor) receiveResponse(from actors.NodeID, r message.Response) {
	id := r.ID - a.firstID
	number, kind, cuts := int(id%ring.Slots), requestKind(id/ring.Slots)%requestKinds, id/ring.Slots/uint64(requestKinds)
	if number >= len(a.parts) || cuts > a.cuts {
		return // the response belongs to an earlier backup
	}
	p := a.parts[number]
	if r.Outcome == message.Working {
		p.dueAt = max(p.dueAt, a.now+answerTimeout)
		return
	}
	followed := a.follow(p, r.Leader)
	switch {
	case r.Outcome == message.Log:
		a.receivePage(p, from, r)
	case r.Outcome != message.Done:
		if !followed && from == p.target {
			a.tryNext(p)
		}
		a.askAfter(p, tickInterval)
	case kind == logRequest, kind == closeRequest && r.Observed == 0: // an older release ignores the fields of these requests
		a.end(Cut{}, fmt.Errorf("node %v: %w", from, ErrOldRelease))
	case kind == confirmRequest && a.isFollowing():
		if p.stage == unconfirmedStage && cuts == a.cuts {
			a.confirmEnd(p, r)
		}
	case kind == confirmRequest && p.stage == unconfirmedStage:
		a.newest, p.confirmed = max(a.newest, r.Stamp), r.Position
		a.advance(p, confirmedStage)
		a.ask(p)
	case kind == closeRequest && a.needsNewerMap(r.Body):
		a.askForMap()
		a.askAfter(p, answerTimeout)
	case kind == closeRequest && a.single:
		if a.cut != 0 && cuts == a.cuts {
			a.finishWholeCut(r.Body)
		}
	case kind == closeRequest && p.stage == copiedStage && a.cut != 0 && cuts == a.cuts:
		p.goal = r.Position
		a.advance(p, closedStage)
		a.review(p)
		a.ask(p)
	}
}

func (a *Actor) advance(p *part, to stage) {
	p.stage, p.silences, a.progressedAt = to, 0, a.now
	p.source, p.busy = 0, nil
}

// review moves a partition to its next stage if its copy has reached the goal. After the last partition, it chooses the
// cut or ends the backup.
func (a *Actor) review(p *part) {
	if p.next <= p.goal || p.fetch != nil {
		return
	}
	if p.wholeCut != 0 {
		a.closeWholeCut(p)
		return
	}
	switch p.stage {
	case copyingStage:
		a.advance(p, copiedStage)
		a.copying = slices.DeleteFunc(a.copying, func(other *part) bool { return other == p })
		a.beginOthers()
	case closedStage:
		a.advance(p, completeStage)
		if a.open--; a.open == 0 {
			a.succeed()
		}
	}
}

// beginOthers starts copying the partitions that have waited for their turn. If none is left, it chooses the cut.
func (a *Actor) beginOthers() {
	all := true
	for _, p := range a.parts {
		if p.stage == confirmedStage && a.mayBegin(p) {
			a.ask(p)
		}
		all = all && p.stage == copiedStage
		if len(a.copying) == maxCopying {
			return
		}
	}
	if !all {
		return
	}
	// The cut is at least the stamp of every linearizable read, so it includes all acknowledged writes. It is also at
	// least the stamp of every copied snapshot.
	a.cut, a.cuts, a.open = a.newest, a.cuts+1, len(a.parts)
	if a.isFollowing() {
		a.cut = max(a.follower.wanted, 1) // zero would mean that there is no cut
	}
	for _, p := range a.parts {
		if a.needsNoClosing(p) {
			p.stage = completeStage
			a.open--
			continue
		}
		a.ask(p)
	}
}

// restart discards the copy of a partition. The partition's next snapshot may be newer than the cut, so the cut is
// chosen again.
func (a *Actor) restart(p *part) {
	a.ctx.Mark(markRestarted)
	a.endFetch(p)
	a.copying = slices.DeleteFunc(a.copying, func(other *part) bool { return other == p })
	p.stage, p.next, p.copy, p.wholeCut = confirmedStage, 0, Copy{}, 0
	a.askAfter(p, tickInterval)
	a.abandonCut()
}

// abandonCut lets the cut be chosen again, once all partitions are copied.
func (a *Actor) abandonCut() {
	if a.cut == 0 {
		return
	}
	a.ctx.Mark(markCutAbandoned)
	a.cut = 0
	for _, p := range a.parts {
		p.stage = min(p.stage, copiedStage)
	}
}

// placementQuery asks partition 0 for its layout, and in how many groups rounds have committed steps. Keys may have moved
// to groups that an outdated map lacks.
var placementQuery = store.Command{Ops: []store.Op{store.StepHeader{}.Op(store.Try)}}.AppendTo(nil)

// firstLayoutQuery is valid at every feature level. It is locked during the first move of keys, and misplaced after it.
var firstLayoutQuery = store.Command{Ops: []store.Op{{Kind: store.Size}}, Assumes: 1}.AppendTo(nil)

// layoutQuery returns the query of a close request to partition 0. Keys may have moved even if the map's feature level
// does not allow that, because the map may be outdated.
func (a *Actor) layoutQuery() []byte {
	if a.m.Level < store.KeyspaceLevel {
		return firstLayoutQuery
	}
	return placementQuery
}

// needsNewerMap reports whether the answer to a close request shows that the map may lack groups that hold keys.
func (a *Actor) needsNewerMap(answer []byte) bool {
	reply, err := store.DecodeReply(answer)
	if err != nil {
		return false
	}
	if reply.Verdict == store.Locked || reply.Verdict == store.Misplaced {
		return true
	}
	return !a.single && len(reply.Results) == 1 && reply.Results[0].CommittedPartitions() > len(a.parts)
}

// spool appends data to the spool, and returns its position there.
func (a *Actor) spool(data []byte) Extent {
	if _, err := a.config.Spool.Write(data); err != nil {
		a.end(Cut{}, err)
	}
	a.spooled += int64(len(data))
	return Extent{a.spooled - int64(len(data)), len(data)}
}

// recorded ends the actor if its [Recorder] has failed.
func (a *Actor) recorded(err error) {
	if err != nil {
		a.end(Cut{}, err)
	}
}

func (a *Actor) succeed() {
	if a.isFollowing() {
		a.reachCut()
		return
	}
	cut := Cut{Stamp: a.cut}
	for _, p := range a.parts {
		cut.Partitions = append(cut.Partitions, p.copy)
	}
	a.end(cut, nil)
}

func (a *Actor) end(cut Cut, err error) {
	if a.ended {
		return
	}
	a.ended = true
	for _, p := range a.parts {
		a.endFetch(p)
	}
	a.cancelTick()
	a.ctx.Stop(a.ctx.Self())
	a.config.Done(cut, err)
}
