package delivery

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

var news = Topic{Channel, "news"}

// goodHistory has three commands of different connections, of which the first two share a key, and a subscriber that
// receives all their messages.
func goodHistory() *History {
	h := &History{Lists: map[string][]int{"key": {1, 2}}, Calm: driver.AlwaysCalm}
	s := &Subscriber{Subscriptions: []*Subscription{{Topic: news, Requested: 1, Confirmed: 2}}, Settled: 100, Closed: 200}
	for id := 1; id <= 3; id++ {
		at := time.Duration(10 * id)
		h.Commands = append(h.Commands, &Command{
			Connection: string(rune('a' + id)), Began: at, Ended: at + 5,
			Messages: []Message{{ID: id, Target: news, Receivers: 1, Counted: true}},
		})
		s.Deliveries = append(s.Deliveries, Delivery{At: 50 + at, Through: news, Channel: "news", ID: id})
	}
	h.Commands[0].Keys, h.Commands[1].Keys = []string{"key"}, []string{"key"}
	h.Subscribers, h.Counts = []*Subscriber{s}, []Count{{Topic: news, Began: 40, Ended: 41, Subscribers: 1}}
	return h
}

func TestCheck(t *testing.T) {
	receive := func(s *Subscriber, ids ...int) {
		s.Deliveries = nil
		for i, id := range ids {
			s.Deliveries = append(s.Deliveries, Delivery{At: time.Duration(60 + i), Through: news, Channel: "news", ID: id})
		}
	}
	for _, c := range []struct {
		name, want string
		spoil      func(*History, *Subscriber)
	}{
		{"good", "", func(*History, *Subscriber) {}},
		{"unrelated commands swapped", "", func(_ *History, s *Subscriber) { receive(s, 3, 1, 2) }},
		{"disconnected before a message", "", func(h *History, s *Subscriber) {
			receive(s, 1)
			h.Calm, s.Dropped, s.Settled = nil, true, 0
		}},
		{"disconnected at the move of its channel", "", func(h *History, s *Subscriber) {
			s.Dropped, h.Moves = true, map[Topic][]time.Duration{news: {s.Closed}}
		}},
		{"busy since before that move", "", func(h *History, s *Subscriber) {
			s.Dropped, h.Moves = true, map[Topic][]time.Duration{news: {s.Closed - time.Second}}
			s.BusyFrom, s.BusyUntil = s.Closed-2*time.Second, s.Closed
		}},
		{"busy only after that move", Connected, func(h *History, s *Subscriber) {
			s.Dropped, h.Moves = true, map[Topic][]time.Duration{news: {s.Closed - time.Second}}
			s.BusyFrom, s.BusyUntil = s.Closed-time.Second/2, s.Closed
		}},
		{"disconnected long before that move", Connected, func(h *History, s *Subscriber) {
			s.Dropped, h.Moves = true, map[Topic][]time.Duration{news: {s.Closed + time.Second}}
		}},
		{"disconnected at the move of another channel", Connected, func(h *History, s *Subscriber) {
			s.Dropped, h.Moves = true, map[Topic][]time.Duration{{Shard, "other"}: {s.Closed}}
		}},
		{"unknown outcome overtaken on its connection", "", func(h *History, s *Subscriber) {
			receive(s, 1, 3, 2)
			h.Commands[1].Outcome, h.Commands[1].Connection = Unknown, h.Commands[2].Connection
		}},
		{"invented", Genuine, func(_ *History, s *Subscriber) { receive(s, 1, 2, 3, 4) }},
		{"other channel", Genuine, func(_ *History, s *Subscriber) { s.Deliveries[2].Channel = "other" }},
		{"shard message on a channel", Genuine, func(h *History, _ *Subscriber) {
			h.Commands[2].Messages[0] = Message{ID: 3, Target: Topic{Shard, "news"}}
		}},
		{"aborted", Genuine, func(h *History, _ *Subscriber) { h.Commands[2].Outcome = Aborted }},
		{"message without its write", Genuine, func(h *History, _ *Subscriber) { h.Lists["key"] = []int{1} }},
		{"before the confirmation", Genuine, func(_ *History, s *Subscriber) { s.Subscriptions[0].Confirmed = 65 }},
		{"after the end", Genuine, func(h *History, s *Subscriber) {
			h.Commands[2].Messages[0].Counted, s.Subscriptions[0].Canceled, s.Subscriptions[0].Ended = false, 28, 75
		}},
		{"duplicate", Once, func(_ *History, s *Subscriber) { receive(s, 1, 2, 3, 3) }},
		{"order of a key", InOrder, func(_ *History, s *Subscriber) { receive(s, 2, 1, 3) }},
		{"order of a connection", InOrder, func(h *History, s *Subscriber) {
			receive(s, 1, 3, 2)
			h.Commands[1].Connection = h.Commands[2].Connection
		}},
		{"order of a log", InOrder, func(h *History, s *Subscriber) {
			receive(s, 1, 3, 2)
			h.Commands[1].Single, h.Commands[2].Single = true, true
		}},
		{"order within an unknown command", InOrder, func(h *History, s *Subscriber) {
			receive(s, 1, 2, 4, 3)
			h.Commands[2].Outcome, h.Commands[2].Messages = Unknown, append(h.Commands[2].Messages, Message{ID: 4, Target: news})
		}},
		{"gap before a disconnect", Complete, func(_ *History, s *Subscriber) {
			receive(s, 2)
			s.Settled = 0
		}},
		{"silent after healing", Complete, func(_ *History, s *Subscriber) { receive(s, 1, 2) }},
		{"late without a fault", Complete, func(h *History, s *Subscriber) {
			receive(s, 1, 2)
			h.Commands[2].Messages[0].Counted, s.Subscriptions[0].Canceled, s.Subscriptions[0].Ended = false, 70, 71
		}},
		{"too many receivers", Counted, func(h *History, _ *Subscriber) { h.Commands[0].Messages[0].Receivers = 2 }},
		{"too few receivers", Counted, func(h *History, _ *Subscriber) { h.Commands[0].Messages[0].Receivers = 0 }},
		{"too many subscribers", Counted, func(h *History, _ *Subscriber) { h.Counts[0].Subscribers = 2 }},
		{"too few subscribers", Counted, func(h *History, _ *Subscriber) { h.Counts[0].Subscribers = 0 }},
		{"dropped without a fault", Connected, func(_ *History, s *Subscriber) { s.Dropped = true }},
	} {
		h := goodHistory()
		c.spoil(h, h.Subscribers[0])
		var got []string
		for _, v := range Check(h) {
			got = append(got, v.Check)
		}
		if strings.Join(slices.Compact(got), " ") != c.want {
			t.Errorf("%s: got %v, want %q", c.name, Check(h), c.want)
		}
	}
}
