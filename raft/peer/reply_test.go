package peer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
)

// A publishingShelf is a shelf on which the first command that adds an element to "k" has an event.
type publishingShelf struct {
	shelf
	published raft.Stamp
}

func (m *publishingShelf) TakeEvents() any {
	if m.published != 0 || !slices.Contains(m.words, "k") {
		return nil
	}
	m.published = m.applied[len(m.applied)-1].Stamp
	return "event"
}

func (m *publishingShelf) LastMessage() raft.Stamp { return m.published }
func (m *publishingShelf) RecordChanges(bool)      {}

// Each test begins with the reply to push 2 held both for the feed and for waiter 1.
func TestReplyIsSentWhenItsLastHoldEnds(t *testing.T) {
	type event struct {
		message actors.Message
		want    string
	}
	delivered := peer.Delivered{Result: []byte("counted")}
	leave := waiter(message.Leave, 1)
	deposed := from(2, raft.Message{Kind: raft.Heartbeat, Term: 9, Round: 1})
	tests := map[string][]event{
		"feed_first":           {{delivered, ""}, {leave, "2 Done counted"}},
		"waiter_first":         {{leave, ""}, {delivered, "2 Done counted"}},
		"deposed_after_feed":   {{delivered, ""}, {deposed, "2 Done counted"}},
		"deposed_before_feed":  {{deposed, ""}, {delivered, "2 Done counted"}},
		"repeated":             {{command(2, "x"), ""}, {delivered, ""}, {leave, "2 Done counted"}},
		"repeated_after_feed":  {{delivered, ""}, {command(2, "x"), ""}, {leave, "2 Done x@3"}},
		"repeated_before_feed": {{leave, ""}, {command(2, "x"), ""}, {delivered, "2 Done counted"}},
		"repeated_and_refused": {{waiter(9, 2), "2 Refused WaitStep(9) is not supported"}, {leave, ""}, {delivered, "2 Done counted"}},
		"other_client":         {{post{operator, command(2, "x")}, "2 Done x@3"}, {leave, ""}, {delivered, "2 Done counted"}},
		"other_command":        {{command(3, "x"), "3 Done x@3"}, {leave, ""}, {delivered, "2 Done counted"}},
	}
	for name, events := range tests {
		t.Run(name, func(t *testing.T) {
			m := &publishingShelf{}
			s := leadWithWaiters(t, m)
			s.exchange("1 Parked", peer.FeedDemand{Followed: true}, waiter(message.Join, 1, "k"))
			s.exchange("1 Ready", command(2, "k"))
			for _, e := range events {
				if d, ok := e.message.(peer.Delivered); ok {
					d.Stamp = m.published
					e.message = d
				}
				s.exchange(e.want, e.message)
			}
		})
	}
}

func TestReplyWaitsHalfASecondForASilentWaiter(t *testing.T) {
	s := leadShelf(t)
	s.exchange("1 Parked", waiter(message.Join, 1, "k"))
	s.exchange("1 Ready", command(2, "k"))
	s.pass(490 * time.Millisecond)
	s.exchange("")
	s.pass(10 * time.Millisecond)
	s.exchange("2 Done k@2")
}

// A publishingTape has an event for each entry.
type publishingTape struct{ tape }

func (*publishingTape) TakeEvents() any         { return "event" }
func (*publishingTape) LastMessage() raft.Stamp { return 0 }
func (*publishingTape) RecordChanges(bool)      {}

func leadFollowed(t *testing.T) (*stage, *publishingTape) {
	m := &publishingTape{}
	s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = m }, 1)
	s.elect()
	s.turn(peer.FeedDemand{Followed: true})
	return s, m
}

func TestFeedReleasesTheReplyOfItsEntry(t *testing.T) {
	s, m := leadFollowed(t)
	s.exchange("", command(1, "a"), command(2, "b"))
	s.exchange("2 Done second", peer.Delivered{Stamp: m.applied[2].Stamp, Result: []byte("second")})
	s.exchange("1 Done first", peer.Delivered{Stamp: m.applied[1].Stamp, Result: []byte("first")})
}

func TestLongReplyWaitsForTheFeedAndHasItsResult(t *testing.T) {
	s, m := leadFollowed(t)
	s.exchange("", inPieces(command(1, strings.Repeat("x", 200))))
	counted := strings.Repeat("y", 100) + "counted"
	answerTo := func(sent actors.Message) (r message.Response) {
		s.turn(sent)
		for _, e := range s.take() {
			if response, is := e.Message.(message.Response); is {
				r = response
			}
		}
		return r
	}
	first := answerTo(peer.Delivered{Stamp: m.applied[1].Stamp, Result: []byte(counted)})
	if string(first.Body) != counted[:100] || first.Length != len(counted) {
		t.Fatalf("the first piece is %q of %d bytes, want %q of %d", first.Body, first.Length, counted[:100], len(counted))
	}
	rest := answerTo(inPieces(message.Request{ID: 1, Download: first.Download, Offset: 100}))
	if string(rest.Body) != "counted" {
		t.Errorf("the second piece is %q, want %q", rest.Body, "counted")
	}
}
