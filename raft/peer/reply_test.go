package peer_test

import (
	"slices"
	"testing"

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
		"feed_first":          {{delivered, ""}, {leave, "2 Done counted"}},
		"waiter_first":        {{leave, ""}, {delivered, "2 Done counted"}},
		"deposed_after_feed":  {{delivered, ""}, {deposed, "2 Done counted"}},
		"deposed_before_feed": {{deposed, ""}, {delivered, "2 Done counted"}},
		"repeated":            {{command(2, "x"), ""}, {delivered, ""}, {leave, "2 Done x@3"}},
		"other_command":       {{command(3, "x"), "3 Done x@3"}, {leave, ""}, {delivered, "2 Done counted"}},
	}
	for name, events := range tests {
		t.Run(name, func(t *testing.T) {
			m := &publishingShelf{}
			s := startWith(t, raft.State{}, func(c *peer.Config) { c.Machine = m }, 1, 2, 3)
			s.elect()
			s.pass(election / 2)
			s.obey()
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
