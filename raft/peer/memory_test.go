package peer_test

import (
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
	"github.com/understudy-kv/understudy/raft/waits"
)

// ample limits nothing in these tests.
var ample = peer.LogLimits{Cached: 1 << 20, Trailing: 1 << 20, Pending: 1 << 20, Waiting: 1 << 20, Capture: 1 << 20, Step: 1 << 20}

func TestCommandsWaitForMemory(t *testing.T) {
	s := lead(t, 1)
	limits := ample
	limits.Pending, limits.Waiting = 1, 2
	s.turn(limits, command(1, "a"), command(2, "b"), command(3, "c"), command(4, "d"))
	expect(t, "beyond the queue", responses(s.take()), "4 Overloaded ")
	for _, want := range []string{"1 Done a@2", "2 Done b@3", "3 Done c@4"} {
		s.saved()
		expect(t, "after a sync", responses(s.take()), want)
		s.turn()
	}
}

func TestLongCommandsLeaveMemoryForShortCommands(t *testing.T) {
	s := lead(t, 1)
	limits, long := ample, strings.Repeat("x", 20<<10)
	limits.Pending, limits.Waiting = 1, 16
	s.turn(limits, command(1, "a"), command(2, long), command(3, long), command(4, "b"), command(5, "c"), command(6, "d"))
	expect(t, "beyond the queue and its reserve", responses(s.take()), "3 Overloaded ", "6 Overloaded ")
}

func TestDelayedCommandsEndWithoutProgress(t *testing.T) {
	s := lead(t, 1)
	limits := ample
	limits.Pending = 1
	s.turn(limits, command(1, "a"), message.Request{ID: 2, Body: []byte("b"), PieceBytes: 100})
	s.pass(1100 * time.Millisecond)
	expect(t, "behind a stalled disk", responses(s.take()), "2 Overloaded ")
}

// A preservingTape's captures keep as much alive as the test says.
type preservingTape struct {
	tape
	preserved  int
	pieceLimit int  // of the last piece
	endless    bool // a capture has no last piece
}

type preservingCapture struct {
	peer.Capture
	machine *preservingTape
}

func (m *preservingTape) Capture() peer.Capture    { return preservingCapture{m.tape.Capture(), m} }
func (c preservingCapture) PreservedBytes(int) int { return c.machine.preserved }

func (c preservingCapture) Next(limit int) ([]byte, bool) {
	c.machine.pieceLimit = limit
	if c.machine.endless {
		return []byte{0}, false
	}
	return c.Capture.Next(limit)
}

func TestSnapshotHurriesWhileWritesWait(t *testing.T) {
	const usual = 10
	for preserved, want := range map[int]int{0: usual, ample.Capture: ample.Capture / 2} {
		machine := &preservingTape{preserved: preserved}
		s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine, c.Logs, c.PieceBytes = machine, ample, usual }, 1)
		s.elect()
		s.turn(journal.Compact{Group: group})
		if machine.pieceLimit != want {
			t.Errorf("with %d preserved bytes, a piece may have %d bytes, want %d", preserved, machine.pieceLimit, want)
		}
	}
}

func TestWritesWaitForSnapshot(t *testing.T) {
	machine := &preservingTape{}
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine, c.Logs = machine, ample }, 1)
	s.elect()
	s.turn(journal.Compact{Group: group})
	write := lastWrite(s.take())
	s.turn(command(1, "a"))
	machine.preserved = 3 * ample.Capture
	s.turn(command(2, "b"))
	s.saved()
	if last := s.raft().Last; last != 2 || len(machine.words) > 0 || s.nextTurn != nil {
		t.Fatalf("the log ends with %d, %q were applied, and the next turn is %v; want one waiting entry", last, machine.words, s.nextTurn)
	}
	s.turn(snapshot.Written{Group: group, Snapshot: write.Snapshot, Pieces: 1, Done: true})
	s.saved()
	expect(t, "after the snapshot", responses(s.take()), "1 Done a@2", "2 Done b@3")
}

func TestLeaderHandsOverIfItsSnapshotHoldsUpWrites(t *testing.T) {
	const turn = 10 * time.Millisecond
	for _, c := range []struct {
		name      string
		preserved int
		pieceTime time.Duration
		want      int
	}{
		{"a slow disk", ample.Capture + 1, election / 2, 1},
		{"a fast disk", ample.Capture + 1, turn, 0},
		{"a slow disk and enough memory", 0, election / 2, 0},
	} {
		machine := &preservingTape{preserved: c.preserved, endless: true}
		s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine, c.Logs = machine, ample }, 1, 2, 3)
		s.elect()
		s.turn(journal.Compact{Group: group})
		capture, pieces := lastWrite(s.take()).Snapshot, 0
		transfers, wasTransferring := 0, false
		for elapsed := turn; elapsed < 8*election; elapsed += turn {
			if elapsed%(election/2) == 0 {
				s.turn(command(uint64(elapsed), "a"))
			}
			if elapsed%c.pieceTime == 0 {
				pieces++
				s.turn(snapshot.Written{Group: group, Snapshot: capture, Pieces: pieces})
			}
			s.work(turn)
			isTransferring := s.raft().TransferTarget != raft.None
			if isTransferring && !wasTransferring {
				transfers++
			}
			wasTransferring = isTransferring
		}
		if transfers != c.want {
			t.Errorf("with %s, the leader has begun %d transfers, want %d", c.name, transfers, c.want)
		}
	}
}

// A linkedStage has a bulk lane to alice, which carries only what the test says.
type linkedStage struct {
	*stage
	lane actors.Lane
}

func (s *linkedStage) BulkLane(actors.NodeID) actors.Lane { return s.lane }

func (s *linkedStage) Send(to actors.Ref, m actors.Message) {
	if r, is := m.(message.Response); is && len(r.Body) > 1000 {
		s.lane.Queued += uint64(len(r.Body))
		s.lane.Pending += uint64(len(r.Body))
	}
	s.stage.Send(to, m)
}

// run delivers messages from alice, lets time pass, and returns the start of each response.
func (s *linkedStage) run(d time.Duration, messages ...actors.Message) (started []string) {
	turn := func(messages ...actors.Message) {
		for _, m := range messages {
			s.peer.Receive(s, alice, m)
		}
		s.peer.Flush(s)
	}
	turn(messages...)
	s.Pass(d, func(m actors.Message) { turn(m) })
	for _, r := range responses(s.take()) {
		started = append(started, strings.Join(strings.Fields(r)[:2], " "))
	}
	return started
}

func TestLongRepliesWaitForTheirLink(t *testing.T) {
	s := &linkedStage{stage: lead(t, 1)}
	limits, long := ample, strings.Repeat("x", 2000)
	limits.Replies = 1500
	s.turn(limits)
	got := s.run(50*time.Millisecond, query(1, long), query(2, long), query(3, long), query(4, "short"))
	expect(t, "with a full lane", got, "1 Done", "4 Done")
	s.expectWaits(waits.SlowLink, 2, 2)
	s.lane.Pending, s.lane.Carried = 0, s.lane.Queued
	expect(t, "after the first reply has arrived", s.run(50*time.Millisecond), "2 Done")
	expect(t, "after the lane has stalled", s.run(1100*time.Millisecond), "3 Overloaded")
	s.expectWaits(waits.SlowLink, 0, 2)
}

func loads(sent []actorstest.Sent) (list []journal.Load) {
	for _, e := range sent {
		if l, is := e.Message.(journal.Load); is {
			list = append(list, l)
		}
	}
	return list
}

// lagBehindReleased returns a leader that has released its entry 2, which replica 3 then asks for.
func lagBehindReleased(t *testing.T, afterRelease func(*stage)) (*stage, journal.Load) {
	limits := ample
	limits.Cached = 0
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Logs, c.Raft.LongEntryBytes, c.Raft.TrailingBytes = limits, 4, 1<<10 }, 1, 2, 3)
	s.elect()
	s.turn(command(1, "long"))
	s.saved()
	s.turn(from(2, raft.Message{Kind: raft.AcceptEntries, Term: s.term(), Index: 2}))
	afterRelease(s)
	s.take()
	s.turn(from(3, raft.Message{Kind: raft.RejectEntries, Term: s.term(), Index: 2, Hint: 1, LogTerm: s.term()}))
	sent := s.take()
	if len(loads(sent)) != 1 || len(messages(sent)) > 0 {
		t.Fatalf("sent %q; want a load, and no message yet", kinds(sent))
	}
	return s, loads(sent)[0]
}

func TestReleasedEntriesAreLoadedForFollower(t *testing.T) {
	s, load := lagBehindReleased(t, func(*stage) {})
	s.turn(journal.Loaded{Group: group, Entries: []raft.Entry{load.Entries[0].WithData([]byte("long"))}})
	if sent := messages(s.take()); len(sent) != 1 || sent[0].To != 3 || string(sent[0].Entries[0].Data) != "long" {
		t.Errorf("sent %v; want the entry with its data", sent)
	}
}

func TestEntriesLeaveMemoryOnceAllMembersHaveThem(t *testing.T) {
	limits := ample
	limits.Step = 1
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Logs, c.Raft.LongEntryBytes, c.Raft.TrailingBytes = limits, 4, 4 }, 1, 2, 3)
	s.elect()
	s.turn(command(1, "aaaa"), command(2, "bbbb"), command(3, "cccc"))
	s.saved()
	releasedAfter := func(follower raft.ID) (upTo raft.Index) {
		s.turn(from(follower, raft.Message{Kind: raft.AcceptEntries, Term: s.term(), Index: 4}))
		s.turn()
		for _, sent := range s.take() {
			if release, is := sent.Message.(journal.Release); is {
				upTo = release.UpTo
			}
		}
		return upTo
	}
	if upTo := releasedAfter(2); upTo > 1 { // entry 1 began the term
		t.Errorf("the entries up to %d were released, although a follower lacks them", upTo)
	}
	if upTo := releasedAfter(3); upTo != 3 {
		t.Errorf("the entries up to %d were released, want all but the tail, which is entry 4", upTo)
	}
}

func TestFollowerGetsSnapshotIfReleasedEntriesAreGone(t *testing.T) {
	s, load := lagBehindReleased(t, func(s *stage) {
		s.turn(journal.Compact{Group: group})
		s.turn(snapshot.Written{Group: group, Snapshot: lastWrite(s.take()).Snapshot, Pieces: 1, Done: true})
	})
	s.turn(journal.Loaded{Group: group, Entries: load.Entries, Gone: true})
	s.pass(3 * heartbeat)
	isOffer := func(m raft.Message) bool { return m.Kind == raft.OfferSnapshot && m.To == 3 }
	if sent := messages(s.take()); !slices.ContainsFunc(sent, isOffer) {
		t.Errorf("sent %v; want the offer of a snapshot", sent)
	}
}

func lastWrite(sent []actorstest.Sent) (write snapshot.Write) {
	for _, e := range sent {
		if w, is := e.Message.(snapshot.Write); is {
			write = w
		}
	}
	return write
}

func TestReportedStateCoversTheSnapshot(t *testing.T) {
	machine := &sizedTape{bytes: 100_000}
	limits := ample
	limits.Step = 1
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine, c.Logs = machine, limits }, 1)
	s.elect()
	s.turn(command(1, "a"))
	var last peer.LogMemory
	for _, sent := range s.take() {
		if m, is := sent.Message.(peer.LogMemory); is {
			last = m
		}
	}
	if last.State != machine.bytes {
		t.Errorf("it reports a state of %d bytes, want %d", last.State, machine.bytes)
	}
}
