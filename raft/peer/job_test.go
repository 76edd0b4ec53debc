package peer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/scale"
	"github.com/understudy-kv/understudy/raft/waits"
)

// A slicedTape runs the entry and the query "long" as jobs, which last until the test lets them end.
type slicedTape struct {
	slowTape
	mayEnd bool
	bytes  int
}

func (m *slicedTape) MemoryBytes() int { return m.bytes }

type tapeJob struct {
	tape *slicedTape
	end  func() []byte
}

func (m *slicedTape) StartApply(e raft.Entry) peer.Job {
	if string(e.Data) != "long" {
		return nil
	}
	return tapeJob{m, func() []byte { return m.tape.Apply(e) }}
}

func (m *slicedTape) StartRead(query []byte, _ raft.Stamp) peer.Job {
	if string(query) != "long" {
		return nil
	}
	return tapeJob{m, func() []byte { return []byte(strings.Join(m.words, ",")) }}
}

func (j tapeJob) Run(time.Duration) bool { return j.tape.mayEnd }
func (j tapeJob) Result() ([]byte, bool) { return j.end(), true }
func (j tapeJob) Cancel()                {}

func leadSliced(t *testing.T) (*stage, *slicedTape) {
	m := &slicedTape{}
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = m }, 1, 2, 3)
	s.elect()
	s.take()
	return s, m
}

// work runs turns of 10 ms with followers that accept everything, and returns the responses.
func (s *stage) work(d time.Duration) (answers []string) {
	for end := s.Time + d; s.Time < end; s.Time += 10 * time.Millisecond {
		s.turn()
		s.saved()
		s.obey()
		s.obey()
		answers = append(answers, responses(s.take())...)
	}
	return answers
}

func inPieces(q message.Request) message.Request {
	q.PieceBytes = 100
	return q
}

func TestLeaderStaysDuringALongEntry(t *testing.T) {
	s, m := leadSliced(t)
	term := s.term()
	s.turn(inPieces(command(1, "long")), command(2, "next"))
	s.work(50 * time.Millisecond)
	s.turn(inPieces(query(3, "quick")))
	answers := s.work(10 * election)
	if notices := len(answers); notices < int(10*election/(100*time.Millisecond)) {
		t.Errorf("only %d notices", notices)
	}
	slices.Sort(answers)
	if answers = slices.Compact(answers); !slices.Equal(answers, []string{"1 Working ", "3 Working "}) {
		t.Errorf("in the middle of the entry the responses are %q", answers)
	}
	s.expectWaits(waits.LongCommand, 2, 2)
	m.mayEnd = true
	if answers = s.work(50 * time.Millisecond); len(answers) != 3 || s.raft().Role != raft.Leader || s.term() != term {
		t.Errorf("the responses are %q, and the replica is %v", answers, s.raft())
	}
	s.expectWaits(waits.LongCommand, 0, 2)
}

func TestLongQueryHoldsEntriesBack(t *testing.T) {
	s, m := leadSliced(t)
	s.turn(command(1, "a"))
	s.work(50 * time.Millisecond)
	s.turn(query(2, "long"))
	s.work(50 * time.Millisecond)
	s.turn(query(3, "quick"))
	if answers := s.work(50 * time.Millisecond); !slices.Equal(answers, []string{"3 Done quick"}) {
		t.Errorf("beside the long query the responses are %q", answers)
	}
	s.turn(command(4, "b"))
	s.work(time.Second)
	m.mayEnd = true
	if answers := s.work(50 * time.Millisecond); len(answers) != 2 || answers[0] != "2 Done a" {
		t.Errorf("then they are %q", answers)
	}
}

func TestDownloadExpires(t *testing.T) {
	s, _ := leadSlowly(t, 1)
	exchange := func(q message.Request) (r message.Response) {
		s.turn(inPieces(q))
		for _, sent := range s.take() {
			if response, is := sent.Message.(message.Response); is {
				r = response
			}
		}
		return r
	}
	first := exchange(query(1, strings.Repeat("x", 350)))
	fetch := message.Request{ID: 1, Download: first.Download, Offset: 100}
	s.pass(2 * time.Second)
	second := exchange(fetch)
	s.pass(4 * time.Second)
	if late := exchange(fetch); len(first.Body) != 100 || first.Length != 350 || len(second.Body) != 100 || len(late.Body) > 0 {
		t.Errorf("the responses are %v, %v and %v", first, second, late)
	}
}

// The clients of all three reads are gone. If each read ran, it would hold up the next client for three more seconds.
func TestAbandonedReadsDoNotHoldUpLaterReads(t *testing.T) {
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine, c.Scale = &slowTape{}, scale.Max }, 1)
	s.elect()
	read := func(id uint64) (outcomes []message.Outcome) {
		s.turn(inPieces(query(id, strings.Repeat("x", 3000))))
		s.pass(1100 * time.Millisecond)
		for _, sent := range s.take() {
			if response, is := sent.Message.(message.Response); is && response.Outcome != message.Working {
				outcomes = append(outcomes, response.Outcome)
			}
		}
		return outcomes
	}
	abandoned := slices.Concat(read(1), read(2), read(3))
	if want := []message.Outcome{message.Done, message.Overloaded, message.Overloaded}; !slices.Equal(abandoned, want) {
		t.Errorf("the abandoned reads had the outcomes %v, want %v", abandoned, want)
	}
	if later := read(4); !slices.Equal(later, []message.Outcome{message.Done}) {
		t.Errorf("the next read had the outcomes %v", later)
	}
}

// An entry that exceeds its ceiling is rolled back and proposed again. It must not be refused for the memory that its
// first attempt used.
func TestMemoryIsReportedOnlyBetweenEntries(t *testing.T) {
	m := &slicedTape{}
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine, c.MemoryStep = m, 1 }, 1, 2, 3)
	s.elect()
	s.turn(command(1, "long"))
	s.work(50 * time.Millisecond)
	m.bytes = 1000
	for _, ended := range []bool{false, true} {
		m.mayEnd = ended
		s.turn()
		reported := slices.ContainsFunc(s.take(), func(sent actorstest.Sent) bool {
			_, ok := sent.Message.(peer.MemoryUse)
			return ok
		})
		if reported != ended {
			t.Errorf("the entry has ended: %t; its memory was reported: %t", ended, reported)
		}
	}
}
