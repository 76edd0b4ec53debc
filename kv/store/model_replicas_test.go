package store

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/redis/draw"
)

// A modelGroup is one partition of [TestModel]. Its replicas apply the same log in different ways, and must agree.
type modelGroup struct {
	*modelRun
	log []modelEntry

	// reference is loaded from state before each entry, so it has no caches, shared bytes or earlier changes in place.
	reference *Store
	state     []byte
	// plain only applies entries, so it changes as much as possible in place.
	plain *Store
	// busy also answers reads, runs jobs in slices, and takes, abandons and loads snapshots.
	busy    *Store
	capture *modelCapture // the snapshot of busy that is in progress, or nil

	mirrors   []*modelMirror
	steppedAt uint64 // the stamp of the last step that was not refused

	loans []loan
	oracle
}

type modelEntry struct {
	stamp   uint64
	encoded []byte
	// command is what the entry runs. For a Join, that is the command in its pieces.
	command Command
	// panics makes each Redis command fail after it has changed a collection.
	panics bool
}

type modelCapture struct {
	*Snapshot
	got, want   []byte
	entries     int // the length of the log when it began
	pausedUntil int // the length of the log from which it continues
	isLoadable  bool
}

// A loan is memory that a store has returned, and must not change afterwards.
type loan struct{ lent, was []byte }

func newModelGroup(r *modelRun) *modelGroup {
	g := &modelGroup{modelRun: r, reference: New(), plain: New(), busy: New(), oracle: newOracle()}
	g.plain.SetScale(r.scale)
	g.busy.SetScale(r.scale)
	g.state = all(g.reference.Snapshot(), 1<<20)
	g.addMirrors()
	return g
}

func (g *modelGroup) load(state []byte, pieceBytes int) *Store {
	g.loadedBytes += len(state)
	loader := g.plain.Loader()
	for piece := range slices.Chunk(state, pieceBytes) {
		_ = loader.Add(piece) // Store repeats the error
	}
	s, err := loader.Store()
	if err != nil {
		g.fail("a snapshot does not load: %v", err)
	}
	return s
}

func (g *modelGroup) reloaded() *Store { return g.load(g.state, len(g.state)) }

// applyTo applies an entry, and then overwrites its bytes. If between is not nil, it runs between the slices of a job.
func (g *modelGroup) applyTo(s *Store, e modelEntry, between func()) (reply []byte) {
	encoded := bytes.Clone(e.encoded)
	defer clear(encoded)
	s.Observe(func(string) {
		if e.panics && s.undoable {
			panic("a planned failure")
		}
	})
	if between != nil && isLarge(encoded) {
		reply, _ = g.finish(s.StartApply(e.stamp, encoded), between)
	} else {
		reply = s.Apply(e.stamp, encoded)
	}
	if bug := s.Bug(); bug != nil && !e.panics {
		g.fail("%v", bug)
	}
	return reply
}

func (g *modelGroup) finish(job *Job, between func()) (reply []byte, ok bool) {
	for steps := 1; !job.Run(steps); steps += g.IntN(steps + 1) {
		between()
	}
	return job.Result()
}

// commit has all replicas apply an entry, checks them against each other and against the oracle, and returns the reply.
func (g *modelGroup) commit(e modelEntry) Reply {
	g.disturb()
	g.log = append(g.log, e)
	before := g.reloaded()
	g.reference = g.reloaded()
	g.reference.RecordChanges(true)
	want := g.applyTo(g.reference, e, nil)
	reply, events := g.decode(want), takeEvents(g.reference)
	g.trace("    %v", reply)
	g.state, _ = g.reference.Snapshot().Next(math.MaxInt)

	g.compareReplies("plain", g.applyTo(g.plain, e, nil), want)
	g.compareReplies("busy", g.applyTo(g.busy, e, g.continueCapture), want)
	g.compareEvents("plain", g.plain, events)
	g.compareEvents("busy", g.busy, events)
	g.compareStates(g.OneIn(3))
	g.checkLoans()
	g.followEntry(before, e)
	g.checkEntry(before, e, reply, events)
	if len(g.log)%3 == 0 {
		g.checkComparable(before)
	}
	return reply
}

// checkComparable requires that every change of replicated state changes what a comparison hashes, except for remembered
// replies and [Store.Hash]. The reference replica shows that a snapshot has all of that state, so the two must be equal
// once the store has lost those exceptions.
func (g *modelGroup) checkComparable(s *Store) {
	s.hash = 0
	for _, session := range s.sessions.byKey {
		maps.DeleteFunc(session.replies, func(_ uint64, reply []byte) bool { return !isPiece(reply) })
	}
	if want, got := all(s.Snapshot(), 1<<20), all(s.ComparableSnapshot(), 1<<20); !bytes.Equal(got, want) {
		g.fail("a comparison does not cover the state: %s", difference(got, want))
	}
}

func (g *modelGroup) compareReplies(replica string, got, want []byte) {
	if !bytes.Equal(got, want) {
		g.fail("the %s replica answers %v, and the reference %v: %s", replica, g.decode(got), g.decode(want), difference(got, want))
	}
	g.borrow(got)
}

func (g *modelGroup) decode(encoded []byte) Reply {
	reply, err := DecodeReply(encoded)
	if err != nil {
		g.fail("a reply cannot be decoded: %v", err)
	}
	return reply
}

func difference(got, want []byte) string {
	at := 0
	for at < min(len(got), len(want)) && got[at] == want[at] {
		at++
	}
	from := max(at-16, 0)
	return fmt.Sprintf("around byte %d of %d, got %.48q, want %.48q", at, len(want), got[from:], want[from:])
}

func takeEvents(s *Store) Events {
	if events := s.TakeEvents(); events != nil {
		return *events
	}
	return Events{}
}

func (g *modelGroup) compareEvents(replica string, s *Store, want Events) {
	got := takeEvents(s)
	isEqual := func(a, b Event) bool { return reflect.DeepEqual(a, b) }
	if !slices.EqualFunc(got.Messages, want.Messages, isEqual) {
		g.fail("the %s replica publishes %v, and the reference %v", replica, got.Messages, want.Messages)
	}
	if s.events.recording && !slices.EqualFunc(got.Changes, want.Changes, isEqual) {
		g.fail("the %s replica reports the changes %v, and the reference %v", replica, got.Changes, want.Changes)
	}
}

// compareStates compares the running totals, and perhaps all data. Reading all data completes lazy work, which could hide a bug.
func (g *modelGroup) compareStates(withData bool) {
	type totals struct {
		hash, digest                                 uint64
		keys, placedKeys, memoryBytes, snapshotBytes int
	}
	measure := func(s *Store) totals {
		t := totals{s.Hash(), 0, s.Len(), s.PlacedKeys(), s.MemoryBytes(), s.SnapshotBytes()}
		if withData {
			t.digest = s.Digest()
		}
		return t
	}
	if plain, busy, want := measure(g.plain), measure(g.busy), measure(g.reference); plain != want || busy != want {
		g.fail("the replicas differ:\nplain     %+v\nbusy      %+v\nreference %+v", plain, busy, want)
	}
}

// compareStreams compares the replicas as a cluster does.
func (g *modelGroup) compareStreams() {
	g.finishCapture()
	want := all(g.reloaded().ComparableSnapshot(), 1<<20)
	for _, s := range []*Store{g.plain, g.busy} {
		if got := all(s.ComparableSnapshot(), 1+g.IntN(len(want))); !bytes.Equal(got, want) {
			g.fail("the comparable snapshots differ: %s", difference(got, want))
		}
	}
}

func (g *modelGroup) borrow(b []byte) { g.loans = append(g.loans, loan{b, bytes.Clone(b)}) }

func (g *modelGroup) checkLoans() {
	const keptLoans = 32
	for _, l := range g.loans {
		if !bytes.Equal(l.lent, l.was) {
			g.fail("an earlier result has changed: %s", difference(l.lent, l.was))
		}
	}
	g.loans = g.loans[max(len(g.loans)-keptLoans, 0):]
}

// disturb does to the busy replica what a node does between two entries.
func (g *modelGroup) disturb() {
	g.continueCapture()
	switch c := g.capture; {
	case c == nil && g.OneIn(g.snapshotOdds):
		g.beginCapture()
		g.continueCapture()
	case c != nil && g.OneIn(40):
		g.trace("the busy replica abandons its snapshot")
		c.Close()
		g.capture = nil
	}
	g.busy.RecordChanges(g.OneIn(2))
	g.busy.SurveyEvictable()
	g.busy.AddReads(g.busy.TakeReads())
}

func (g *modelGroup) beginCapture() {
	g.trace("the busy replica begins a snapshot")
	if g.OneIn(4) {
		g.capture = &modelCapture{Snapshot: g.busy.ComparableSnapshot(), want: all(g.reference.ComparableSnapshot(), 1<<20)}
	} else {
		g.capture = &modelCapture{Snapshot: g.busy.Snapshot(), want: g.state, entries: len(g.log), isLoadable: true}
	}
}

// pauseNewCapture begins a new snapshot, which makes no progress during the next few entries.
func (g *modelGroup) pauseNewCapture() {
	g.finishCapture()
	g.beginCapture()
	g.capture.pausedUntil = len(g.log) + 3
}

// captureUpTo begins a new snapshot, and lets it pause just before or after the beginning of a key's record.
func (g *modelGroup) captureUpTo(key string) {
	g.pauseNewCapture()
	record := appendWords([]byte(key), g.reference.records.Get([]byte(key)).LastWrite())
	if end := bytes.Index(g.capture.want, record) + draw.OneOf(g.Generator, -1, len(record), 200); end > 0 {
		g.readCapture(end)
	}
}

func (g *modelGroup) finishCapture() {
	if g.capture != nil {
		g.readCapture(len(g.capture.want))
	}
}

// continueCapture may read the next piece of the snapshot in progress.
func (g *modelGroup) continueCapture() {
	c := g.capture
	if c == nil || len(g.log) < c.pausedUntil || g.OneIn(2) {
		return
	}
	g.readCapture(1 + g.IntN(draw.OneOf(g.Generator, 16, len(c.want)/8, len(c.want)/2, len(c.want))))
}

func (g *modelGroup) readCapture(limit int) {
	c := g.capture
	piece, more := c.Next(limit)
	c.got = append(c.got, piece...)
	switch {
	case len(piece) > limit || (more && len(piece) < limit):
		g.fail("a piece of a snapshot has %d bytes, want %d", len(piece), limit)
	case !bytes.HasPrefix(c.want, c.got) || more != (len(c.got) < len(c.want)):
		g.fail("the snapshot of the busy replica is wrong: %s", difference(c.got, c.want))
	case !more:
		g.capture = nil
	}
}

// restart replaces the busy replica by a store that loads its snapshot, and replays the later entries.
func (g *modelGroup) restart() {
	c := g.capture
	if c == nil || !c.isLoadable {
		return
	}
	g.trace("the busy replica restarts")
	g.finishCapture()
	g.busy = g.load(c.got, 1+g.IntN(draw.OneOf(g.Generator, 100, 2*table.ChunkBytes)))
	clear(c.got)
	for _, e := range g.log[c.entries:] {
		g.applyTo(g.busy, e, nil)
	}
	g.compareStates(true)
}

// query has the busy replica answer reads, and compares them with the answers of a store that has just been loaded. It returns
// the last reply, which is zero if that read has to wait for expiry.
func (g *modelGroup) query(commands ...Command) (reply Reply) {
	fresh, now := g.reloaded(), g.wallClock()
	for _, c := range commands {
		g.trace("read %v", c)
		encoded := c.AppendTo(nil)
		fresh.reads, fresh.env = g.busy.reads, redis.Env{} // the same random numbers, and no remembered answers
		if c.Large {
			fresh.reads++ // a job counts twice
		}
		want, wantOK := fresh.ReadAt(encoded, now)
		got, ok := g.readBusy(c, encoded, now)
		if bug := g.busy.Bug(); bug != nil {
			g.fail("%v", bug)
		}
		reply = g.decode(got)
		g.checkAdmission(c, reply)
		if slices.ContainsFunc(c.Ops, isEstimate) {
			continue
		}
		if ok != wantOK || !equalReplies(reply, g.decode(want)) {
			g.fail("the busy replica reads %v, and the reference %v: %s", reply, g.decode(want), difference(got, want))
		}
	}
	return reply
}

// equalReplies ignores [Reply.ChangedAt], which is higher at a replica that has loaded a snapshot.
func equalReplies(a, b Reply) bool {
	a.ChangedAt, b.ChangedAt = 0, 0
	return bytes.Equal(a.AppendTo(nil), b.AppendTo(nil))
}

// isEstimate reports whether a read may depend on the history of its replica.
func isEstimate(o Op) bool {
	asksForUsage := func(arg []byte) bool { return isEither(arg, "idletime", "freq") }
	return o.Kind == RandomKey || o.Cursor != 0 || o.Script == scanningScript || slices.ContainsFunc(o.Args, asksForUsage)
}

// readBusy answers a read in one of the three ways that a store offers.
func (g *modelGroup) readBusy(c Command, encoded []byte, now uint64) (reply []byte, ok bool) {
	defer clear(encoded)
	if c.Large {
		return g.finish(g.busy.StartRead(encoded, now), g.continueCapture)
	}
	short, reads := ShortRead{Ops: c.Ops}, g.busy.reads
	if g.OneIn(2) && g.busy.ReadShort(&short, now) {
		for _, r := range short.Results {
			g.borrow(r.Value)
		}
		return Reply{Verdict: Applied, Results: short.Results}.AppendTo(nil), true
	}
	g.busy.reads = reads
	reply, ok = g.busy.ReadAt(encoded, now)
	g.borrow(reply)
	return reply, ok
}
