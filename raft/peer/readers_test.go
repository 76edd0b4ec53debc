package peer_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
)

// readLog asks for the log from an index on, and describes the answer.
func (s *stage) readLog(from raft.Index) []string {
	s.t.Helper()
	s.take()
	s.turn(message.Request{ID: 1, Read: true, LogFrom: from})
	for _, e := range s.take() {
		if r, is := e.Message.(message.Response); is && r.Outcome == message.Log {
			page, err := message.DecodeLogPage(r.Body)
			if err != nil {
				s.t.Fatal(err)
			}
			return []string{fmt.Sprintf("snapshot %d, %d entries, compacted %d, applied %d", page.SnapshotIndex, len(page.Entries), page.Compacted, r.Position)}
		}
	}
	return nil
}

// compact lets a follower apply entries up to an index, and take a snapshot there.
func (s *stage) compact(to raft.Index) {
	s.follow(to)
	s.keep()
	s.saved()
}

func TestFollowerSendsItsLog(t *testing.T) {
	s := few(t, 4)
	s.follow(3)
	expect(t, "from the middle", s.readLog(2), "snapshot 0, 2 entries, compacted 0, applied 3")
	expect(t, "beyond the end", s.readLog(4), "snapshot 0, 0 entries, compacted 0, applied 3")
}

func TestCompactedEntriesStayForAReader(t *testing.T) {
	unread := few(t, 4)
	unread.compact(4)
	expect(t, "without a reader", unread.readLog(2), "snapshot 4, 0 entries, compacted 2, applied 4")

	s := few(t, 4)
	s.follow(1)
	s.readLog(1)
	s.compact(4)
	expect(t, "with a reader", s.readLog(2), "snapshot 4, 3 entries, compacted 0, applied 4")
	s.pass(6 * time.Second)
	expect(t, "when the reader has been silent", s.readLog(2), "snapshot 4, 0 entries, compacted 2, applied 4")
}

// wantSnapshot asks for a snapshot that includes an index. It describes the answer, and lists the pieces that were written.
func (s *stage) wantSnapshot(from raft.Index) (answer []string) {
	s.t.Helper()
	s.turn(message.Request{ID: 1, Read: true, LogFrom: 1 << 40, SnapshotFrom: from})
	for _, e := range s.Sent {
		if r, is := e.Message.(message.Response); is && r.Outcome == message.Log {
			page, _ := message.DecodeLogPage(r.Body)
			answer = []string{fmt.Sprintf("stamp %d, capturing %d", page.SnapshotStamp, page.Capturing)}
		}
	}
	return append(answer, asked(s.Sent)...)
}

func TestReaderGetsANewSnapshot(t *testing.T) {
	s := few(t, 1000)
	s.follow(3)
	expect(t, "beyond the applied entries", s.wantSnapshot(4), "stamp 0, capturing 0")
	expect(t, "at first", s.wantSnapshot(3), "stamp 0, capturing 1", "write 3@1 #0 last=false")
	s.follow(5)
	expect(t, "meanwhile", s.wantSnapshot(3), "stamp 0, capturing 2", "write 3@1 #0 last=false")
	s.keep()
	expect(t, "afterwards", s.wantSnapshot(3), "stamp 3, capturing 0")
}

func TestReaderDoesNotRepeatAFailedSnapshot(t *testing.T) {
	s := few(t, 1000)
	s.follow(3)
	s.wantSnapshot(3)
	failed := wrote(writes(s.take())[0])
	failed.Err = errors.New("the disk is full")
	s.turn(failed)
	expect(t, "after the failure", s.wantSnapshot(3), "stamp 0, capturing 0")
}

func TestEntriesStayForTheArchive(t *testing.T) {
	s := few(t, 4)
	s.turn(peer.LogLimits{Archive: peer.ArchiveLimits{Bytes: 1 << 20, Reached: 1}})
	s.compact(4)
	s.compact(8)
	s.pass(time.Minute)
	expect(t, "before the time in the map", s.readLog(1), "snapshot 8, 0 entries, compacted 1, applied 8")
	expect(t, "after two snapshots", s.readLog(2), "snapshot 8, 7 entries, compacted 0, applied 8")

	s.turn(message.Request{Read: true, LogFrom: 1 << 40, Archived: 3})
	expect(t, "an archived entry", s.readLog(3), "snapshot 8, 0 entries, compacted 3, applied 8")
	expect(t, "the next entry", s.readLog(4), "snapshot 8, 5 entries, compacted 0, applied 8")

	s.turn(peer.LogLimits{Archive: peer.ArchiveLimits{Bytes: 2 * raft.EntryMemoryBytes}})
	expect(t, "beyond the memory limit", s.readLog(6), "snapshot 8, 0 entries, compacted 6, applied 8")
	expect(t, "within the memory limit", s.readLog(7), "snapshot 8, 2 entries, compacted 0, applied 8")

	s.turn(peer.LogLimits{})
	expect(t, "when the archive is forgotten", s.readLog(8), "snapshot 8, 0 entries, compacted 8, applied 8")
}

func TestLongEntriesForTheArchiveAreLeftToTheJournal(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.SnapshotBytes, c.Raft.LongEntryBytes = 4*64, 1 }, 1, 2, 3)
	s.turn(peer.LogLimits{Archive: peer.ArchiveLimits{Bytes: 4 * raft.EntryMemoryBytes}})
	s.follow(4)
	_, sent := s.keep()
	s.turn(message.Request{ID: 1, Read: true, LogFrom: 1})
	s.turn(message.Request{Read: true, LogFrom: 1 << 40, Archived: 4})
	var got []string
	for _, e := range append(sent, s.take()...) {
		switch m := e.Message.(type) {
		case journal.Release:
			got = append(got, fmt.Sprint("keep from ", m.ArchiveFrom))
		case journal.Load:
			got = append(got, fmt.Sprint("load ", len(m.Entries)))
		}
	}
	expect(t, "the messages to the journal", got, "keep from 1", "load 4", "keep from 0")
}
