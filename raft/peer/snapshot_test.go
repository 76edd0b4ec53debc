package peer_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// asked prints what the snapshot manager was asked.
func asked(sent []actorstest.Sent) (list []string) {
	for _, e := range sent {
		if e.To == manager {
			list = append(list, question(e.Message))
		}
	}
	return list
}

func question(m any) string {
	switch m := m.(type) {
	case snapshot.Write:
		return fmt.Sprintf("write %d@%d #%d last=%t", m.Snapshot.Index, m.Snapshot.Term, m.Number, m.Last)
	case snapshot.Abandon:
		return fmt.Sprintf("abandon %d@%d", m.Snapshot.Index, m.Snapshot.Term)
	case snapshot.Keep:
		return fmt.Sprintf("keep %d@%d", m.Index, m.Term)
	case snapshot.Fetch:
		return fmt.Sprintf("fetch %d@%d from %v", m.Index, m.Term, m.From)
	case snapshot.Load:
		return fmt.Sprintf("load %d@%d #%d", m.Index, m.Term, m.Piece)
	}
	return fmt.Sprintf("%T", m)
}

// writes returns the pieces that were sent to the snapshot manager.
func writes(sent []actorstest.Sent) (list []snapshot.Write) {
	for _, e := range sent {
		if w, is := e.Message.(snapshot.Write); is && e.To == manager {
			list = append(list, w)
		}
	}
	return list
}

// wrote returns the answer to a Write.
func wrote(w snapshot.Write) snapshot.Written {
	return snapshot.Written{Group: w.Group, Snapshot: w.Snapshot, Pieces: w.Number + 1, Done: w.Last}
}

// keep acknowledges each piece as the snapshot manager would. It returns the last piece, and all other messages that
// were sent.
func (s *stage) keep() (last snapshot.Write, rest []actorstest.Sent) {
	s.t.Helper()
	for {
		sent := s.take()
		w := writes(sent)
		rest = append(rest, slices.DeleteFunc(sent, func(e actorstest.Sent) bool {
			_, is := e.Message.(snapshot.Write)
			return is
		})...)
		if len(w) == 0 {
			return last, rest
		}
		last = w[len(w)-1]
		s.turn(wrote(last))
	}
}

// small makes a snapshot due after the given number of empty entries.
func small(entries int) func(*peer.Config) {
	return func(c *peer.Config) { c.SnapshotBytes = entries * 64 }
}

// few starts a follower in a group of three, which takes a snapshot every few entries.
func few(t *testing.T, entries int) *stage {
	s := startWith(t, raft.State{}, small(entries), 1, 2, 3)
	s.blank = true
	return s
}

func TestSnapshotAfterEnoughEntries(t *testing.T) {
	s := few(t, 4)
	s.follow(3)
	expect(t, "too early", asked(s.take()))
	s.follow(4)
	expect(t, "then", asked(s.take()), "write 4@1 #0 last=false")
}

// A snapshot's cost is proportional to the state's size, so the log must grow as much before the next snapshot.
func TestLargeStateIsCapturedRarely(t *testing.T) {
	s := few(t, 4)
	s.follow(100) // in one turn, so the first snapshot is due at once and is large
	last, _ := s.keep()
	weight := 100 * len(last.Piece) / 64 // the snapshot's size in entries; the tape writes each entry as one piece
	if weight < 8 {
		t.Fatalf("a piece of %d bytes", len(last.Piece))
	}
	s.saved()
	s.take()
	due := raft.Index(100)
	for len(writes(s.Sent)) == 0 {
		due++
		s.follow(due)
	}
	if grown := int(due - 100); grown < weight-4 || grown > weight+1 {
		t.Errorf("a snapshot that weighs %d entries was followed by the next after %d", weight, grown)
	}
}

func TestJournalDoesNotForceLongSnapshot(t *testing.T) {
	s := few(t, 1)
	s.follow(200)
	s.keep()
	s.saved()
	s.follow(200 + 16)
	s.turn(journal.Compact{Group: group, IfNoLonger: true})
	if got := writes(s.take()); len(got) > 0 {
		t.Errorf("wrote %v for a log that is much shorter", got[0].Snapshot)
	}
	s.turn(journal.Compact{Group: group})
	expect(t, "on an unconditional request", asked(s.take()), "write 216@1 #0 last=false")
}

func TestCompactBeginsSnapshot(t *testing.T) {
	s := few(t, 1000)
	s.turn(journal.Compact{Group: group})
	expect(t, "with nothing applied", asked(s.take()))
	s.follow(2)
	expect(t, "when something is", asked(s.take()), "write 2@1 #0 last=false")
	s.turn(journal.Compact{Group: group})
	s.turn(snapshot.Written{Group: group, Snapshot: raft.Snapshot{Index: 2, Term: 1, Stamp: 2,
		Configuration: raft.Configuration{Voters: []raft.ID{1, 2, 3}}}, Pieces: 1, Done: true})
	s.saved()
	s.follow(4)
	expect(t, "when it asks while one is written", asked(s.take()), "keep 2@1")
	s.turn(journal.Compact{Group: group})
	expect(t, "when it asks again", asked(s.take()), "write 4@1 #0 last=false")
}

// A snapshot that is written slowly is old when it is done.
func TestNextSnapshotAfterLongCapture(t *testing.T) {
	s := few(t, 1000)
	s.follow(4)
	s.turn(journal.Compact{Group: group})
	expect(t, "asked", asked(s.take()), "write 4@1 #0 last=false")
	s.follow(8)
	s.turn(journal.Compact{Group: group})
	s.keep()
	s.turn(snapshot.Written{Group: group, Snapshot: raft.Snapshot{Index: 4, Term: 1, Stamp: 4,
		Configuration: raft.Configuration{Voters: []raft.ID{1, 2, 3}}}, Pieces: 1, Done: true})
	s.saved()
	expect(t, "when that is done", asked(s.take()), "write 8@1 #0 last=false", "keep 4@1")
}

func TestCompactIfShorter(t *testing.T) {
	s := few(t, 1000)
	s.follow(200)
	s.turn(journal.Compact{Group: group})
	s.keep()
	s.saved()
	s.follow(201)
	s.take()
	s.turn(journal.Compact{Group: group, IfShorter: true})
	expect(t, "with a log shorter than the state", asked(s.take()))
	s.follow(400)
	s.turn(journal.Compact{Group: group, IfShorter: true})
	expect(t, "with a longer one", asked(s.take()), "write 400@1 #0 last=false")
}

func TestCompactIsDoneOnce(t *testing.T) {
	s := few(t, 1000)
	s.turn(journal.Compact{Group: group})
	s.follow(2)
	s.keep()
	s.saved()
	s.take()
	s.follow(3)
	expect(t, "asked", asked(s.take()))
}

func TestOneCaptureAtATime(t *testing.T) {
	s := few(t, 4)
	s.follow(4)
	s.take()
	s.follow(12)
	expect(t, "when the next one is due", asked(s.take()))
	if s.machine.captures != 1 {
		t.Errorf("%d captures are open", s.machine.captures)
	}
}

// A replica that does not know its group's members cannot record them in a snapshot.
func TestNoSnapshotWithoutMembers(t *testing.T) {
	s := startWith(t, raft.State{}, small(1)) // it was added
	s.blank = true
	s.follow(5)
	expect(t, "before", asked(s.take()))
	members := raft.Configuration{Voters: []raft.ID{2}, Learners: []raft.ID{1}}
	e := raft.Entry{Index: 6, Term: 1, Stamp: 6, Kind: raft.Membership, Data: members.AppendTo(nil)}
	s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 5, LogTerm: 1, Entries: []raft.Entry{e}}))
	s.follow(6)
	w, _ := s.keep()
	if !w.Snapshot.Configuration.Equal(members) || w.Snapshot.Index != 6 {
		t.Errorf("captured %v", w.Snapshot)
	}
}

func TestCaptureInPieces(t *testing.T) {
	s := startWith(t, raft.State{}, small(3), 1, 2)
	s.elect()
	s.take()
	s.turn(command(1, ""), command(2, "")) // with the no-op entry, the log has three entries
	s.saved()
	s.accept(3)
	first := s.take()
	expect(t, "at first", asked(first), "write 3@1 #0 last=false")
	s.pass(heartbeat)
	if got := messages(s.take()); len(got) == 0 || got[0].Kind != raft.Heartbeat {
		t.Errorf("between two pieces it sent %v", got)
	}
	s.turn(command(3, "later"))
	s.saved()
	s.accept(4)
	expect(t, "between two pieces", responses(s.take()), "3 Done later@4")
	s.turn(wrote(writes(first)[0]))
	second := s.take()
	expect(t, "when the first was written", asked(second), "write 3@1 #1 last=false")
	s.turn(wrote(writes(second)[0]))
	third := s.take()
	expect(t, "when the second was written", asked(third), "write 3@1 #2 last=true")
	s.turn(wrote(writes(third)[0]))
	expect(t, "when all were written", asked(s.Sent))
	if s.machine.captures != 0 {
		t.Error("the capture is still open")
	}
}

// startLongCapture returns a leader whose capture is long enough to pause, and the piece that is being written.
func startLongCapture(t *testing.T) (*stage, snapshot.Write) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.SnapshotBytes, c.Machine = 1<<30, &cappedTape{} }, 1)
	s.elect()
	for id := range uint64(30) { // each entry becomes a piece
		s.turn(command(id+1, ""))
		s.saved()
	}
	s.turn(journal.Compact{Group: group})
	for range 20 {
		s.turn(wrote(lastWrite(s.take())))
	}
	return s, lastWrite(s.take())
}

func TestCaptureDoesNotPauseWhileSpaceIsShort(t *testing.T) {
	for _, limits := range []peer.DiskLimits{{Share: 1}, {Share: 1 << 20, Hold: true}} {
		s, pending := startLongCapture(t)
		s.turn(command(100, "x"))
		s.saved()
		s.turn(post{node, limits})
		s.turn(wrote(pending))
		if got := len(writes(s.take())); got != 1 {
			t.Errorf("with %+v: wrote %d pieces at once, want 1", limits, got)
		}
	}
}

func TestCapturePausesOnlyUnderALightLoad(t *testing.T) {
	for written, pauses := range map[int]bool{0: false, 1: true, snapshot.PieceBytes: false} {
		s, pending := startLongCapture(t)
		if written > 0 {
			s.turn(command(100, strings.Repeat("x", written)))
			s.saved()
		}
		s.turn(wrote(pending))
		before := len(writes(s.take()))
		s.pass(10 * time.Millisecond)
		if after := len(writes(s.take())); before+after != 1 || pauses != (after == 1) {
			t.Errorf("after a write of %d bytes: %d pieces at once, and %d later", written, before, after)
		}
	}
}

func TestCompletedSnapshotIsSaved(t *testing.T) {
	s := few(t, 4)
	s.follow(4)
	first := s.take()
	s.follow(6)
	s.Sent = append(s.Sent, first...)
	_, rest := s.keep()
	got := saves(rest)[len(saves(rest))-1].Snapshot
	want := raft.Snapshot{Index: 4, Term: 1, Stamp: 4, Configuration: raft.Configuration{Voters: []raft.ID{1, 2, 3}}}
	if !got.Equal(want) || s.raft().Snapshot != 4 || s.raft().First != 5 {
		t.Errorf("saved %v; status %+v", got, s.raft())
	}
}

func TestLogIsKeptUntilSnapshotIsComplete(t *testing.T) {
	s := few(t, 2)
	s.follow(2)
	w := writes(s.take())
	for !w[0].Last {
		s.turn(wrote(w[0]))
		w = writes(s.take())
	}
	s.follow(3)
	if now := s.raft(); now.First != 1 || now.Snapshot != 0 {
		t.Errorf("the last piece is not written, and the log is %+v", now)
	}
	s.turn(wrote(w[0]))
	if now := s.raft(); now.First != 3 || now.Snapshot != 2 {
		t.Errorf("all is written, and the log is %+v", now)
	}
}

func TestOldSnapshotsAreRemovedAfterSave(t *testing.T) {
	s := few(t, 4)
	s.follow(4)
	before := s.newest
	_, rest := s.keep()
	expect(t, "when it was written", asked(rest))
	s.sync(before)
	expect(t, "when an earlier save is durable", asked(s.take()))
	s.saved()
	expect(t, "when it is durable", asked(s.take()), "keep 4@1")
	s.turn(from(3, raft.Message{Kind: raft.RequestVote, Term: 9, Index: 100, LogTerm: 8}))
	s.saved()
	expect(t, "when a later save is durable", asked(s.take()))
}

// The journal may be slow, and only what it has made durable counts.
func TestNewerSnapshotIsKept(t *testing.T) {
	s := few(t, 1)
	s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Entries: []raft.Entry{word(1, 1, ""), word(2, 1, "")}}))
	s.saved()
	commit := func(i raft.Index) (save uint64) {
		s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 2, LogTerm: 1, Commit: i}))
		_, rest := s.keep()
		expect(t, "when it was written", asked(rest))
		return s.newest
	}
	first, second := commit(1), commit(2)
	s.sync(first)
	expect(t, "after the first save", asked(s.take()))
	s.sync(second)
	expect(t, "after the second", asked(s.take()), "keep 2@1")
}

// A disk may be full for a while.
func TestFailedCaptureIsRepeated(t *testing.T) {
	s := few(t, 4)
	s.follow(4)
	w := writes(s.take())[0]
	failed := wrote(w)
	failed.Err = errors.New("the disk is full")
	s.turn(failed)
	s.follow(7)
	expect(t, "too early", asked(s.take()))
	if s.machine.captures != 0 || s.raft().Snapshot != 0 {
		t.Errorf("%d captures are open; status %+v", s.machine.captures, s.raft())
	}
	s.follow(8)
	expect(t, "when as much was applied again", asked(s.take()), "write 8@1 #0 last=false")
}

func TestCaptureWithoutFileDescriptorIsRepeatedWithoutWrites(t *testing.T) {
	s := few(t, 4)
	s.follow(4)
	failed := wrote(writes(s.take())[0])
	failed.Err = fmt.Errorf("open: %w", actors.ErrTooManyFiles)
	s.turn(failed)
	s.pass(900 * time.Millisecond)
	expect(t, "too early", asked(s.take()))
	s.pass(100 * time.Millisecond)
	expect(t, "after a second", asked(s.take()), "write 4@1 #0 last=false")
}

func TestLackOfSpaceIsNoFaultOfTheDisk(t *testing.T) {
	for err, faulted := range map[error]bool{actors.ErrNoSpace: false, actors.ErrTooManyFiles: true} {
		s := few(t, 4)
		s.turn(post{node, peer.DiskLimits{}})
		s.follow(4)
		failed := wrote(writes(s.take())[0])
		failed.Err = fmt.Errorf("write: %w", err)
		s.turn(failed)
		s.turn(snapshot.RemovalsDone{})
		if use := lastDiskUse(s); use.Group == 0 || use.Faulted != faulted {
			t.Errorf("after %q, the replica reported %+v", err, use)
		}
	}
}

// An earlier process may have written the snapshot, and crashed before it could record that.
func TestExistingSnapshotEndsCapture(t *testing.T) {
	s := few(t, 4)
	s.follow(4)
	answer := wrote(writes(s.take())[0])
	answer.Done = true
	s.turn(answer)
	expect(t, "written", asked(s.take()))
	if s.raft().Snapshot != 4 || s.machine.captures != 0 {
		t.Errorf("status %+v, %d captures", s.raft(), s.machine.captures)
	}
}

func TestAnswersToOtherCaptures(t *testing.T) {
	s := few(t, 4)
	s.turn(snapshot.Written{Group: group, Snapshot: raft.Snapshot{Index: 9, Term: 1}, Pieces: 1, Done: true})
	s.follow(4)
	right := wrote(writes(s.take())[0])
	for name, change := range map[string]func(*snapshot.Written){ // any order: each is ignored
		"of another state": func(m *snapshot.Written) { m.Snapshot.Index--; m.Done = true },
		"of another term":  func(m *snapshot.Written) { m.Snapshot.Term++; m.Done = true },
		"of another piece": func(m *snapshot.Written) { m.Pieces++; m.Done = true },
		"about a failure":  func(m *snapshot.Written) { m.Pieces++; m.Err = errors.New("it failed") },
	} {
		wrong := right
		change(&wrong)
		s.turn(wrong)
		expect(t, name, asked(s.take()))
	}
	s.turn(right)
	expect(t, "the right one", asked(s.take()), "write 4@1 #1 last=false")
}

func TestStoppedReplicaAbortsCapture(t *testing.T) {
	s := startWith(t, raft.State{}, small(every), 1, 2, 3)
	s.blank = true
	s.follow(every)
	s.take()
	s.turn(tells(2, every, 1), tells(3, every, 1))
	s.mustHaveStopped("contradicted")
	expect(t, "asked", asked(s.take()), fmt.Sprintf("abandon %d@1", every))
	if s.machine.captures != 0 {
		t.Error("the capture is still open")
	}
}

// A state that has diverged must not be captured.
func TestStoppedReplicaBeginsNoCapture(t *testing.T) {
	s := startWith(t, raft.State{}, small(every), 1, 2, 3)
	s.blank = true
	s.turn(tells(2, every, 1), tells(3, every, 1))
	s.follow(every)
	s.mustHaveStopped("contradicted")
	expect(t, "asked", asked(s.take()))
}

// state returns the snapshot of a tape after i entries of term 1.
func state(i raft.Index) raft.Snapshot {
	return raft.Snapshot{Index: i, Term: 1, Stamp: raft.Stamp(i),
		Configuration: raft.Configuration{Voters: []raft.ID{1, 2, 3}}}
}

// offer returns the message that a leader sends to a follower that needs compacted entries.
func offer(i raft.Index) post {
	return from(2, raft.Message{Kind: raft.OfferSnapshot, Term: 1, Index: i, LogTerm: 1})
}

func fetched(i raft.Index) snapshot.Fetched {
	return snapshot.Fetched{Group: group, Snapshot: state(i)}
}

// piece returns piece n of the snapshot of i entries. Each piece holds one entry.
func piece(i raft.Index, n int) snapshot.Loaded {
	e := word(raft.Index(n+1), 1, fmt.Sprint("w", n+1))
	return snapshot.Loaded{
		Group: group, Snapshot: state(i), Piece: n, Data: e.AppendTo(nil), Last: raft.Index(n+1) == i,
	}
}

// install has a snapshot fetched and restored.
func (s *stage) install(i raft.Index) {
	s.turn(offer(i))
	s.turn(fetched(i))
	for n := range int(i) {
		s.turn(piece(i, n))
	}
}

// words returns the words in a replica's state. The replica must lead to answer the query.
func (s *stage) words() string {
	s.elect()
	s.take()
	s.turn(query(1, "q"))
	s.pass(heartbeat)
	s.obey()
	for _, e := range s.take() {
		if r, is := e.Message.(message.Response); is && r.Outcome == message.Done {
			return string(r.Body)
		}
	}
	s.t.Fatal("no answer")
	return ""
}

func TestFetchOfferedSnapshot(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(offer(3))
	expect(t, "at the first offer", asked(s.take()), "fetch 3@1 from 2")
	s.turn(offer(3))
	expect(t, "at the second", asked(s.take()), "fetch 3@1 from 2")
	s.turn(offer(5))
	expect(t, "of a newer one", asked(s.take()), "fetch 5@1 from 2")
}

func TestFailedFetchWaitsForOffer(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(offer(3))
	s.take()
	s.turn(snapshot.Fetched{Group: group, Snapshot: raft.Snapshot{Index: 3, Term: 1}, Err: snapshot.ErrGone})
	expect(t, "when it failed", asked(s.take()))
	s.turn(offer(4))
	expect(t, "at the next offer", asked(s.take()), "fetch 4@1 from 2")
}

func TestRestoreInPieces(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(offer(3))
	s.saved()
	s.take()
	s.turn(fetched(3))
	expect(t, "when it was fetched", asked(s.take()), "load 3@1 #0")
	s.turn(piece(3, 0))
	expect(t, "then", asked(s.take()), "load 3@1 #1")
	s.turn(offer(4), fetched(4))
	expect(t, "when another is offered meanwhile", asked(s.take()))
	s.turn(from(2, raft.Message{Kind: raft.Heartbeat, Term: 1, Round: 5}))
	if got := messages(s.take()); len(got) != 1 || got[0].Kind != raft.AcceptHeartbeat {
		t.Errorf("between two pieces it answers a heartbeat with %v", got)
	}
	s.turn(piece(3, 1))
	s.turn(piece(3, 2))
	if now := s.raft(); now.Snapshot != 3 || now.Delivered != 3 {
		t.Errorf("status %+v", now)
	}
}

func TestInstallRestoredMachine(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.install(3)
	sent := s.take()
	got := saves(sent)[len(saves(sent))-1]
	if !got.Snapshot.Equal(state(3)) {
		t.Fatalf("saved %v", got)
	}
	for _, m := range messages(sent) {
		if m.Kind == raft.AcceptEntries {
			t.Errorf("before the sync it sent %v", m)
		}
	}
	expect(t, "when it is put in place", asked(sent)[len(asked(sent))-1:], "load 3@1 #2")
	s.saved()
	sent = s.take()
	if got := messages(sent); len(got) != 1 || got[0].Kind != raft.AcceptEntries || got[0].Index != 3 {
		t.Errorf("after the sync it sent %v", got)
	}
	expect(t, "after the sync", asked(sent), "keep 3@1")
	s.follow(4)
	if got := s.words(); got != "q=w1,w2,w3,w4 at 2s" {
		t.Errorf("a reader sees %s", got)
	}
}

// Until an entry is applied, reads return the snapshot's stamp.
func TestStampOfRestoredMachine(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.install(3)
	s.take()
	s.turn(query(1, "q"))
	for _, e := range s.take() {
		if r, is := e.Message.(message.Response); is && (r.Stamp != 3 || r.Position != 3) {
			t.Errorf("answered %+v", r)
		}
	}
}

// The missing entries arrive while the machine is being restored.
func TestOvertakenRestoreIsDropped(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(offer(3), fetched(3))
	s.turn(piece(3, 0))
	s.follow(4)
	before := s.machine
	s.turn(piece(3, 1))
	s.turn(piece(3, 2))
	if now := s.raft(); now.Snapshot != 0 || now.Delivered != 4 || len(before.words) != 4 {
		t.Errorf("status %+v", now)
	}
	s.follow(5)
	expect(t, "applied", before.words[4:], "w5")
	s.take()
	s.turn(offer(9))
	expect(t, "at the next offer", asked(s.take()), "fetch 9@1 from 2")
}

func TestOvertakenSnapshotIsDiscarded(t *testing.T) {
	s := follower(t, 3, 1, 2, 3)
	s.turn(fetched(3))
	expect(t, "asked", asked(s.take()), "snapshot.Discard")
}

// The snapshot is older than the leader's latest offer, but newer than the replica's state.
func TestOlderSnapshotIsRestored(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(offer(5))
	s.take()
	s.turn(fetched(3))
	for n := range 3 {
		s.turn(piece(3, n))
	}
	if now := s.raft(); now.Snapshot != 3 || now.Delivered != 3 {
		t.Errorf("status %+v", now)
	}
}

func TestInstallAbortsCapture(t *testing.T) {
	s := startWith(t, raft.State{}, small(2), 1, 2, 3)
	s.follow(2)
	w := writes(s.take())[0]
	old := s.machine
	s.install(5)
	sent := s.take()
	expect(t, "asked", asked(sent)[len(asked(sent))-1:], "abandon 2@1")
	if old.captures != 0 {
		t.Error("the capture is still open")
	}
	s.turn(wrote(w))
	expect(t, "when its piece was written after all", asked(s.take()))
	s.saved()
	expect(t, "in the end", asked(s.take()), "keep 5@1")
}

// A sizedTape has the snapshot size that its test sets.
type sizedTape struct {
	storedTape
	bytes int
}

func (m *sizedTape) SnapshotBytes() int { return m.bytes }

func TestCaptureStartsOverAfterDeletions(t *testing.T) {
	const piece = 1000
	for _, test := range []struct {
		before, after int
		want          []string
	}{
		{1000 * piece, 100 * piece, []string{"abandon 2@1", "write 3@1 #0 last=false"}},
		{1000 * piece, 600 * piece, []string{"write 2@1 #1 last=true"}},
		{10 * piece, 0, []string{"write 2@1 #1 last=true"}},
	} {
		m := &sizedTape{bytes: test.before}
		s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine, c.PieceBytes, c.SnapshotBytes = m, piece, 2*64 }, 1, 2, 3)
		s.blank = true
		s.follow(2)
		w := writes(s.take())[0]
		m.bytes = test.after
		s.follow(3)
		s.turn(wrote(w))
		expect(t, fmt.Sprintf("from %d to %d bytes", test.before, test.after), asked(s.take()), test.want...)
	}
}

// The capture and the restore complete in the same turn, and the newer snapshot wins.
func TestCaptureCompletedDuringInstall(t *testing.T) {
	s := startWith(t, raft.State{}, small(2), 1, 2, 3)
	s.follow(2)
	s.turn(wrote(writes(s.take())[0]))
	w := writes(s.take())[0]
	s.turn(offer(3), fetched(3))
	s.turn(piece(3, 0))
	s.turn(piece(3, 1))
	s.turn(wrote(w), piece(3, 2))
	if now := s.raft(); now.Snapshot != 3 || now.Delivered != 3 {
		t.Errorf("status %+v", now)
	}
	s.saved()
	expect(t, "kept", asked(s.take())[3:], "keep 3@1")
}

func TestNoCaptureDuringRestore(t *testing.T) {
	s := startWith(t, raft.State{}, small(2), 1, 2, 3)
	s.turn(offer(9), fetched(9))
	s.follow(4)
	if got := writes(s.take()); len(got) > 0 {
		t.Errorf("it captures %v", got[0].Snapshot)
	}
}

// The size of a restored state is known, and the next snapshot is not due until the log has grown as much.
func TestSizeOfRestoredState(t *testing.T) {
	s := startWith(t, raft.State{}, small(2), 1, 2, 3)
	s.install(100)
	s.saved()
	s.take()
	s.follow(110)
	if got := writes(s.take()); len(got) > 0 {
		t.Errorf("after 10 entries it captures %v", got[0].Snapshot)
	}
	s.follow(120)
	if got := writes(s.take()); len(got) != 1 {
		t.Error("after 20 entries it captures nothing")
	}
}

func TestInstallResetsAppliedBytes(t *testing.T) {
	s := few(t, 100)
	s.follow(90)
	s.install(95)
	s.saved()
	s.take()
	s.follow(95 + 20)
	if got := writes(s.take()); len(got) > 0 {
		t.Errorf("20 entries after it captures %v", got[0].Snapshot)
	}
}

// Entries that follow the snapshot may be here, and be committed in the same turn.
func TestRestoredMachineAppliesEntries(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	var entries []raft.Entry
	for i := range raft.Index(5) {
		entries = append(entries, word(i+1, 1, fmt.Sprint("w", i+1)))
	}
	s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Entries: entries}))
	s.saved()
	s.turn(fetched(3))
	s.turn(piece(3, 0))
	s.turn(piece(3, 1))
	s.turn(piece(3, 2), from(2, raft.Message{Kind: raft.AppendEntries, Term: 1, Index: 5, LogTerm: 1, Commit: 5}))
	if now := s.raft(); now.Snapshot != 3 || now.Delivered != 5 {
		t.Errorf("status %+v", now)
	}
	if got := s.words(); got != "q=w1,w2,w3,w4,w5 at 2s" {
		t.Errorf("a reader sees %s", got)
	}
}

func TestUnreadableSnapshotIsFetchedAgain(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(offer(3), fetched(3))
	s.turn(piece(3, 0))
	s.take()
	s.turn(snapshot.Loaded{Group: group, Snapshot: raft.Snapshot{Index: 3, Term: 1}, Piece: 1, Err: actors.ErrCorrupt})
	s.mustRun("with a corrupt piece")
	if s.logged == 0 {
		t.Error("nothing was logged")
	}
	s.turn(offer(3))
	expect(t, "at the next offer", asked(s.take()), "fetch 3@1 from 2")
}

func TestUnusableSnapshotStopsReplica(t *testing.T) {
	garbled := piece(3, 0)
	garbled.Data = []byte{1, 2, 3}
	cut := piece(3, 0)
	cut.Data, cut.Last = nil, true
	for name, p := range map[string]snapshot.Loaded{ // any order: the cases are independent
		"whose first piece makes no sense": garbled,
		"that is empty":                    cut,
	} {
		s := start(t, raft.State{}, 1, 2, 3)
		s.turn(offer(3), fetched(3))
		s.turn(p)
		if why := s.status().Stopped; !strings.Contains(why, "cannot be restored") || s.logged == 0 {
			t.Errorf("with a snapshot %s: %q", name, why)
		}
		s.take()
		s.turn(piece(3, 1), offer(4))
		s.pass(10 * election)
		if len(s.Sent) > 0 {
			t.Errorf("with a snapshot %s it sends %v", name, kinds(s.Sent))
		}
	}
}

func TestAnswersToOtherLoads(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.turn(piece(3, 0)) // nothing is restored
	s.turn(offer(3), fetched(3))
	s.take()
	other := piece(3, 0)
	other.Snapshot.Term++
	s.turn(piece(2, 0), other)
	expect(t, "asked", asked(s.take()))
}

// The checksums of the replaced machine do not apply to the restored machine.
func TestChecksumsOfRestoredMachine(t *testing.T) {
	s := start(t, raft.State{}, 1, 2, 3)
	s.follow(every)
	s.turn(tells(2, 2*every, 1), tells(3, 2*every, 1))
	s.install(every + 10)
	s.turn(tells(2, every, 1), tells(3, every, 1))
	s.mustRun("told of the state before")
	s.saved()
	s.follow(2 * every)
	s.mustHaveStopped("told early of the state after")
}

// The remaining tests are about startup.

// recovered is what a journal holds of a replica with a snapshot of three entries.
func recovered() raft.State {
	return raft.State{Vote: raft.Vote{Term: 4, For: 2}, Snapshot: state(3), Entries: []raft.Entry{word(4, 1, "w4")}}
}

func TestStartWaitsForRestore(t *testing.T) {
	s := start(t, recovered(), 1, 2, 3)
	expect(t, "at first", asked(s.take()), "load 3@1 #0")
	s.turn(from(2, raft.Message{Kind: raft.RequestVote, Term: 9, Index: 9, LogTerm: 8}), command(1, "a"), query(2, "q"),
		change(3, 1), transfer(4, 2))
	s.pass(5 * election)
	sent := s.take()
	expect(t, "answers", responses(sent), "1 NotLeader ", "2 NotLeader ", "3 NotLeader ", "4 NotLeader ")
	if len(sent) != 4 {
		t.Errorf("sent %v", kinds(sent))
	}
	if now := s.status(); now.Stopped != "its snapshot is being restored" || now.Raft.ID != 1 || now.Group != group {
		t.Errorf("status %+v", now)
	}
	s.turn(piece(3, 0))
	s.turn(piece(3, 1))
	expect(t, "meanwhile", asked(s.take()), "load 3@1 #1", "load 3@1 #2")
	s.turn(piece(3, 2), post{alice, message.StatusRequest{}})
	sent = s.take()
	expect(t, "older ones", asked(sent), "keep 3@1")
	if now := sent[1].Message.(message.Status); now.Raft.Snapshot != 3 || now.Raft.ID != 1 || now.Stopped != "" {
		t.Errorf("in the turn in which it begins it says %+v", now)
	}
	if now := s.raft(); s.status().Stopped != "" || now.Snapshot != 3 || now.Delivered != 3 || now.Last != 4 || now.Damaged {
		t.Errorf("status %+v", now)
	}
	if got := s.words(); got != "q=w1,w2,w3,w4 at 7s" {
		t.Errorf("a reader sees %s", got)
	}
}

// The election timeout runs from the peer's start, not from the end of a long restore, because any lease that the
// replica granted began before the restart.
func TestElectionTimeoutIncludesRestore(t *testing.T) {
	for _, c := range []struct {
		restoring time.Duration
		stands    bool
	}{{election / 2, false}, {2 * election, true}} {
		s := start(t, recovered(), 1, 2, 3)
		s.pass(c.restoring)
		for n := range 3 {
			s.turn(piece(3, n))
		}
		s.pass(heartbeat)
		if stands := s.raft().Role == raft.PreCandidate; stands != c.stands {
			t.Errorf("restored after %v it stands: %t", c.restoring, stands)
		}
	}
}

func TestCompactDuringStart(t *testing.T) {
	s := start(t, recovered(), 1, 2, 3)
	s.turn(journal.Compact{Group: group})
	for n := range 3 {
		s.turn(piece(3, n))
	}
	s.take()
	s.turn(from(2, raft.Message{Kind: raft.AppendEntries, Term: 4, Index: 4, LogTerm: 1, Commit: 4}))
	expect(t, "asked", asked(s.take()), "write 4@1 #0 last=false")
}

// The other replicas have its state, and it must not vote until they have repaired it.
func TestLostSnapshotDamagesReplica(t *testing.T) {
	for _, lost := range []error{actors.ErrCorrupt, actors.ErrNoFile} {
		s := start(t, recovered(), 1, 2, 3)
		s.take()
		s.turn(snapshot.Loaded{Group: group, Snapshot: raft.Snapshot{Index: 3, Term: 1}, Err: fmt.Errorf("piece 0: %w", lost)})
		sent := s.take()
		got, is := sent[0].Message.(journal.Append)
		want := raft.Save{Vote: raft.Vote{Term: 4, For: 2}, Damaged: true}
		if !is || sent[0].To != journalOf || got.Group != group || !got.Lost || fmt.Sprint(got.Save) != fmt.Sprint(want) {
			t.Errorf("%v: the journal was told %+v", lost, sent[0].Message)
		}
		if now := s.raft(); !now.Damaged || now.Last != 0 || now.Snapshot != 0 || now.Vote.Term != 4 || s.status().Stopped != "" {
			t.Errorf("%v: status %+v", lost, s.status())
		}
		if s.logged != 2 { // one line for the lost snapshot, and one for the damaged replica
			t.Errorf("%v: %d lines were logged", lost, s.logged)
		}
		expect(t, "asked", asked(sent))
		s.follow(2) // and the machine is empty, as the log is
	}
}

func TestDamageAndRepairAreLogged(t *testing.T) {
	s := start(t, raft.State{Damaged: true}, 1, 2, 3)
	if !s.raft().Damaged || s.logged != 1 {
		t.Errorf("status %+v, %d lines were logged", s.raft(), s.logged)
	}
	round := messages(s.take())[0].Round
	s.turn(from(2, raft.Message{Kind: raft.TellTerm, Term: 1, Round: round, Index: 1}),
		from(3, raft.Message{Kind: raft.TellTerm, Term: 1, Round: round}))
	s.saved()
	s.follow(1)
	s.saved()
	s.pass(heartbeat)
	if s.raft().Damaged || s.logged != 2 {
		t.Errorf("status %+v, %d lines were logged", s.raft(), s.logged)
	}
}

// All replicas of a group may have been started with a release that is too old for their snapshots. They must not
// delete the snapshots.
func TestUnusableSnapshotAtStart(t *testing.T) {
	garbled, other := piece(3, 0), piece(3, 2)
	garbled.Data = []byte{1, 2, 3}
	other.Snapshot.Configuration.Voters = []raft.ID{1, 2}
	for name, answers := range map[string][]snapshot.Loaded{ // any order: the cases are independent
		"makes no sense":               {garbled},
		"cannot be read at present":    {{Group: group, Snapshot: raft.Snapshot{Index: 3, Term: 1}, Err: errors.New("too many open files")}},
		"is not the one that is known": {piece(3, 0), piece(3, 1), other},
	} {
		s := start(t, recovered(), 1, 2, 3)
		for _, m := range answers {
			s.turn(m)
		}
		s.pass(10 * election)
		if got := saves(s.take()); len(got) > 0 || s.logged == 0 {
			t.Errorf("a snapshot that %s: saved %v, %d lines logged", name, got, s.logged)
		}
		if why := s.status().Stopped; why == "" || strings.Contains(why, "being restored") {
			t.Errorf("a snapshot that %s: %q", name, why)
		}
		s.turn(command(1, "a"))
		expect(t, name, responses(s.take()), "1 NotLeader ")
	}
}

// captureAndCompact makes the peer capture a snapshot at an index and compact its log up to that snapshot.
func (s *stage) captureAndCompact(t *testing.T) raft.Index {
	t.Helper()
	s.keep()
	s.saved()
	at := s.raft().Snapshot
	if at == 0 || at != s.raft().Delivered {
		t.Fatalf("status %+v", s.raft())
	}
	s.take()
	return at
}

func damagedAt(at raft.Index) snapshot.Damaged {
	return snapshot.Damaged{Group: group, Index: at, Term: 1}
}

// An idle leader appends a no-op, so that there is a newer state to capture. The damaged snapshot is kept until the new
// one is durable.
func TestIdleLeaderReplacesDamagedSnapshot(t *testing.T) {
	s := startWith(t, raft.State{}, small(2), 1, 2)
	s.elect()
	s.take()
	s.turn(command(1, "a"), command(2, "b"))
	s.saved()
	s.accept(3)
	at := s.captureAndCompact(t)
	s.turn(damagedAt(at))
	s.saved()
	s.accept(at + 1)
	w, rest := s.keep()
	if w.Snapshot.Index != at+1 || !w.Last || s.logged != 1 {
		t.Errorf("captured %v; logged %d lines", w.Snapshot, s.logged)
	}
	if slices.ContainsFunc(asked(rest), func(q string) bool { return q[:4] == "keep" }) {
		t.Errorf("before the new one is durable: %v", asked(rest))
	}
	s.saved()
	expect(t, "then", asked(s.take()), "keep 4@1")
	s.turn(damagedAt(at))
	s.saved()
	expect(t, "told late of the old one", asked(s.take()))
	if s.raft().Last != at+1 {
		t.Errorf("told late, it appended: %+v", s.raft())
	}
}

// If the first attempt fails, the next report of damage starts another attempt.
func TestDamagedSnapshotIsReplaced(t *testing.T) {
	s := few(t, 4)
	s.follow(4)
	at := s.captureAndCompact(t)
	s.turn(damagedAt(at))
	expect(t, "nothing was applied since", asked(s.take()))
	s.follow(5)
	w := writes(s.take())
	if len(w) != 1 || w[0].Snapshot.Index != 5 {
		t.Fatalf("when something was: %v", w)
	}
	failed := wrote(w[0])
	failed.Done, failed.Err = false, snapshot.ErrBusy
	s.turn(failed)
	expect(t, "when that failed", asked(s.take()))
	s.turn(damagedAt(at))
	expect(t, "told again", asked(s.take()), "write 5@1 #0 last=false")
	s.turn(damagedAt(at))
	expect(t, "while it is being written", asked(s.take()))
}
