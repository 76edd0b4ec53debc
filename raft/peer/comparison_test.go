package peer_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// A comparingTape begins a comparison at the word "compare". Its digest ends only when the test lets it.
type comparingTape struct {
	tape
	mayEnd          bool
	open, preserved int
	readBytes       int
}

func (m *comparingTape) CompareCommand() []byte         { return []byte("compare") }
func (m *comparingTape) BeginsComparison(c []byte) bool { return string(c) == "compare" }

func (m *comparingTape) UsesData(request []byte) bool { return len(request) > 0 }

func (m *comparingTape) CaptureComparable() peer.Capture {
	m.open++
	return comparableCapture{m}
}

type comparableCapture struct{ tape *comparingTape }

func (c comparableCapture) Close()                 { c.tape.open-- }
func (c comparableCapture) PreservedBytes(int) int { return c.tape.preserved }

func (c comparableCapture) Next(limit int) ([]byte, bool) {
	c.tape.readBytes += limit
	return []byte("state"), !c.tape.mayEnd
}

// A fileLog is a disk that only records its requests.
type fileLog struct {
	actors.Disk
	requests []string
}

func (d *fileLog) WriteFile(name string, _ []byte) { d.requests = append(d.requests, "write "+name) }
func (d *fileLog) SealFile(name string)            { d.requests = append(d.requests, "seal "+name) }
func (d *fileLog) RemoveFile(name string)          { d.requests = append(d.requests, "remove "+name) }

func (s *stage) Disk() actors.Disk { return &s.files }

func leadComparing(t *testing.T, interval time.Duration, voters ...raft.ID) (*stage, *comparingTape) {
	m := &comparingTape{mayEnd: true}
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine, c.CompareInterval = m, interval }, voters...)
	s.elect()
	return s, m
}

func (s *stage) compare() {
	s.turn(message.CompareRequest{After: s.raft().Commit})
	s.work(30 * time.Millisecond)
}

// digestFrom delivers a digest that differs from the replica's own by an offset.
func (s *stage) digestFrom(id raft.ID, offset uint64) {
	own := s.status().Comparison
	s.turn(post{replica(id), peer.Digest{Entry: own.Entry, Hash: own.Digest + offset}})
}

func TestOnlyAnAgreeingMajorityQuarantines(t *testing.T) {
	for _, c := range []struct {
		voters  int
		offsets []uint64 // of the replicas 2 and up
		want    message.ComparisonStage
	}{
		{3, nil, message.Digested},
		{3, []uint64{0, 0}, message.Compared},
		{3, []uint64{1}, message.Digested},
		{3, []uint64{1, 0}, message.Compared},
		{3, []uint64{1, 2}, message.Compared},
		{3, []uint64{1, 1}, message.Quarantined},
		{2, []uint64{1, 1}, message.Compared}, // the second is from no member
		{4, []uint64{1, 1, 0}, message.Compared},
		{5, []uint64{1, 1}, message.Digested},
		{5, []uint64{0, 1, 1, 1}, message.Quarantined},
	} {
		s, _ := leadComparing(t, 0, []raft.ID{1, 2, 3, 4, 5}[:c.voters]...)
		s.compare()
		for i, offset := range c.offsets {
			s.digestFrom(raft.ID(i+2), offset)
			s.digestFrom(raft.ID(i+2), offset) // a duplicate is no second opinion
		}
		got := s.status()
		hasStopped, differs := got.Stopped != "", slices.Contains(c.offsets, 1)
		if got.Comparison.Stage != c.want || got.Comparison.Differs != differs || hasStopped != (c.want == message.Quarantined) {
			t.Errorf("%+v: %+v, stopped: %q", c, got.Comparison, got.Stopped)
		}
	}
}

func TestTheDigestsOfAnEarlierComparisonAccuseNobody(t *testing.T) {
	s, _ := leadComparing(t, 0, 1, 2, 3)
	s.compare()
	late := peer.Digest{Entry: s.status().Comparison.Entry, Hash: 1}
	s.compare()
	s.turn(post{replica(2), late}, post{replica(3), late})
	if got := s.status().Comparison; got.Stage != message.Digested || got.Differs {
		t.Errorf("%+v", got)
	}
}

func TestADigestIsPacedAndGivesWay(t *testing.T) {
	for name, cause := range map[string]actors.Message{
		"a snapshot":       journal.Compact{},
		"a lack of memory": peer.LogLimits{Capture: 999},
	} {
		s, m := leadComparing(t, 0, 1, 2, 3)
		m.mayEnd, m.preserved = false, 1000
		s.compare()
		m.readBytes = 0
		for range 100 {
			s.turn()
		}
		if m.readBytes != 32<<10 || s.status().Comparison.Stage != message.Digesting {
			t.Fatalf("the digest has read %d bytes in one moment: %+v", m.readBytes, s.status().Comparison)
		}
		s.turn(cause)
		s.digestFrom(2, 1)
		s.digestFrom(3, 1)
		if got := s.status().Comparison; m.open != 0 || got.Stage != message.NoDigest || got.Differs {
			t.Errorf("after %s, %d captures are open: %+v", name, m.open, got)
		}
	}
}

func TestComparisonsFollowTheirSchedule(t *testing.T) {
	const interval = 48 * time.Second
	s, m := leadComparing(t, interval, 1, 2, 3)
	expectAfter := func(d time.Duration, comparisons int, overdue bool) {
		t.Helper()
		s.work(d)
		if got := s.status().Comparison; len(m.words) != comparisons || got.Overdue != overdue {
			t.Fatalf("at %v, %d comparisons have begun, want %d: %+v", s.Time, len(m.words), comparisons, got)
		}
	}
	confirm := func() {
		s.digestFrom(2, 0)
		s.digestFrom(3, 0)
	}
	expectAfter(interval/24, 1, false)
	confirm()
	expectAfter(interval-time.Second, 1, false)
	expectAfter(2*time.Second, 2, false)
	expectAfter(interval/2, 5, true) // without answers, it is repeated after 2, 4 and 8 seconds
	confirm()
	expectAfter(interval-time.Second, 5, false)
}

func TestAQuarantineIsRecordedUntilTheDataIsErased(t *testing.T) {
	const file = "quarantine-7-2"
	s, _ := leadComparing(t, 0, 1, 2, 3)
	s.compare()
	rebuild, vote := message.RebuildRequest{Applied: s.raft().Delivered}, s.raft().Vote
	s.turn(rebuild) // it is running
	s.digestFrom(2, 1)
	s.files.requests = nil // those that record the dispute
	s.digestFrom(3, 1)
	s.turn(actors.FileSealed{File: file, Err: errors.New("no space")}, message.RebuildRequest{Applied: 1})
	s.pass(2 * election)
	s.turn(actors.FileRemoved{File: file})
	expect(t, "the disk's requests", s.files.requests, "write "+file, "seal "+file, "remove "+file, "write "+file, "seal "+file)
	if got := peer.QuarantinedIn([]string{"snapshot-1-2-3", file}); len(got) != 1 || got[group] != (peer.Quarantine{Entry: 2}) {
		t.Errorf("the files name %v", got)
	}
	if got := saves(s.take()); len(got) > 0 {
		t.Fatalf("it has saved %v without a valid request", got)
	}

	s.files.requests = nil
	s.turn(rebuild, rebuild, journal.Saved{Number: 1}, snapshot.RemovalsDone{})
	if got := s.take(); len(got) != 1 || saves(got)[0].Vote != vote || !saves(got)[0].Damaged {
		t.Fatalf("it has sent %v", got)
	}
	s.turn(journal.Saved{})
	expect(t, "after the log", append(kinds(s.take()), s.files.requests...), "snapshot.Drop", "snapshot.AwaitRemovals")
	s.turn(snapshot.RemovalsDone{})
	expect(t, "after the snapshots", append(kinds(s.take()), s.files.requests...), "remove dispute-7-2", "remove "+file)
	s.turn(actors.FileRemoved{File: file})
	expect(t, "at last", kinds(s.take()), "peer.Erased")
}
