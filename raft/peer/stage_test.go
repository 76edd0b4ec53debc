package peer_test

import (
	"errors"
	"fmt"
	"log/slog"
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
	"github.com/understudy-kv/understudy/raft/waits"
)

const (
	group     = 7
	election  = time.Second
	heartbeat = 100 * time.Millisecond
)

var (
	node      = actors.Ref{Node: 1, Name: "node"}
	journalOf = actors.Ref{Node: 1, Name: "journal"}
	manager   = actors.Ref{Node: 1, Name: "snapshots"}
	alice     = actors.Ref{Node: actors.ClientBit | 1, Name: "client/1"}
	// The operator is a node, so it may send admin requests.
	operator = actors.Ref{Node: 3, Name: "node"}
)

// A stage holds one peer, replica 1, and nothing else: the test plays the journal,
// the clients and the other replicas.
type stage struct {
	actorstest.Context
	t       *testing.T
	peer    *peer.Peer
	machine *tape
	newest  uint64 // number of the newest save
	blank   bool   // the entries that follow sends have no data
	logged  int
	files   fileLog
	// nextTurn is the timer message that the next run begins with, or nil. A crowded mailbox holds it back.
	nextTurn actors.Message
	crowded  bool
	// How far the wall clock is ahead, on this machine and on the machines of the other replicas.
	ahead, othersAhead time.Duration
}

// A tape is a state machine that records the entries that it applies.
type tape struct {
	applied      []raft.Entry
	words        []string // the data of the applied commands
	captures     int      // how many captures are open
	restored     bool
	expiresAfter raft.Stamp // what RoomAfter returns
}

func (m *tape) RoomAfter() raft.Stamp { return m.expiresAfter }

func (m *tape) Apply(e raft.Entry) []byte {
	m.applied = append(m.applied, e)
	if e.Kind == raft.Command {
		m.words = append(m.words, string(e.Data))
	}
	return fmt.Appendf(nil, "%s@%d", e.Data, e.Index)
}

func (m *tape) Read(query []byte, at raft.Stamp) []byte {
	return fmt.Appendf(nil, "%s=%s at %v", query, strings.Join(m.words, ","), time.Duration(at))
}

func (m *tape) Summary() message.Summary {
	return message.Summary{Items: uint64(len(m.words)), Hash: uint64(len(m.applied))}
}

// Capture returns one entry in each piece.
func (m *tape) Capture() peer.Capture {
	m.captures++
	return &tapeCapture{tape: m, rest: slices.Clone(m.applied)}
}

// Restore reads the pieces of a capture.
func (m *tape) Restore() peer.Restorer { return &tapeRestorer{tape: tape{restored: true}} }

type tapeCapture struct {
	tape *tape
	rest []raft.Entry
}

func (c *tapeCapture) Next(int) ([]byte, bool) {
	if len(c.rest) == 0 {
		return nil, false
	}
	piece := c.rest[0].AppendTo(nil)
	c.rest = c.rest[1:]
	return piece, len(c.rest) > 0
}

func (c *tapeCapture) Close() { c.tape.captures-- }

type tapeRestorer struct{ tape tape }

func (r *tapeRestorer) Add(piece []byte) error {
	if len(piece) == 0 {
		return nil
	}
	e, err := raft.DecodeEntry(piece)
	if err == nil {
		r.tape.Apply(e)
	}
	return err
}

func (r *tapeRestorer) Machine() (peer.StateMachine, error) {
	if len(r.tape.applied) == 0 {
		return nil, errors.New("an empty tape")
	}
	return &r.tape, nil
}

// start starts replica 1 of the given voters, with the state that the journal recovered.
func start(t *testing.T, s raft.State, voters ...raft.ID) *stage {
	return startWith(t, s, func(*peer.Config) {}, voters...)
}

func startWith(t *testing.T, s raft.State, change func(*peer.Config), voters ...raft.ID) *stage {
	st := prepare(t, s, change, voters...)
	st.turn(actors.Started{})
	return st
}

func prepare(t *testing.T, s raft.State, change func(*peer.Config), voters ...raft.ID) *stage {
	machine := &tape{}
	config := peer.Config{
		Group: group,
		Raft: raft.Config{
			ID: 1, Voters: voters, ElectionTimeout: election, HeartbeatInterval: heartbeat, ClockDrift: 0.1,
			BatchBytes: 1 << 20, InflightMessages: 16, InflightBytes: 1 << 20, UncommittedBytes: 1 << 20,
		},
		State: s, Journal: journalOf, Snapshots: manager, Owner: node, Machine: machine, MaxPending: 100,
		SnapshotBytes: 1 << 20,
	}
	change(&config)
	return &stage{t: t, peer: peer.New(config), machine: machine, Context: actorstest.Context{Ref: replica(1)}}
}

// lead starts a peer and makes it the leader of its term, with its no-op entry applied
// and nothing under way.
func lead(t *testing.T, voters ...raft.ID) *stage {
	t.Helper()
	s := start(t, raft.State{}, voters...)
	s.elect()
	s.take()
	return s
}

// elect lets time pass until the peer leads, with the votes of all others.
func (s *stage) elect() {
	s.t.Helper()
	s.pass(2 * election)
	for range 10 {
		s.saved()
		s.obey()
	}
	if now := s.raft(); now.Role != raft.Leader || now.Delivered != now.Last {
		s.t.Fatalf("not elected: %+v", now)
	}
}

// obey answers every message to another replica as a follower that accepts everything.
func (s *stage) obey() {
	for _, e := range s.take() {
		m, is := e.Message.(raft.Message)
		if !is {
			s.Sent = append(s.Sent, e)
			continue
		}
		if answer := obedience(m); answer.Kind != 0 {
			answer.Clock, answer.MachineClock = raft.Stamp(s.Time), raft.Stamp(s.Time+s.othersAhead)
			s.turn(from(m.To, answer))
		}
	}
}

func obedience(m raft.Message) raft.Message {
	answer := raft.Message{Term: m.Term}
	switch m.Kind {
	case raft.RequestPreVote:
		answer.Kind = raft.GrantPreVote
	case raft.RequestVote:
		answer.Kind = raft.GrantVote
	case raft.AppendEntries:
		answer.Kind, answer.Index = raft.AcceptEntries, m.Index+raft.Index(len(m.Entries))
	case raft.Heartbeat:
		answer.Kind, answer.Round = raft.AcceptHeartbeat, m.Round
	}
	return answer
}

// A post is a message with its sender.
type post struct {
	from    actors.Ref
	message actors.Message
}

// from returns a message from another replica to replica 1.
func from(id raft.ID, m raft.Message) post {
	m.From, m.To = id, 1
	return post{replica(id), m}
}

func replica(id raft.ID) actors.Ref {
	return actors.Ref{Node: actors.NodeID(id), Name: message.PeerName(group)}
}

// turn delivers a batch of messages and flushes the peer. Requests come from alice, and posts name their sender.
func (s *stage) turn(run ...actors.Message) {
	if s.nextTurn != nil && !s.crowded {
		run, s.nextTurn = append([]actors.Message{s.nextTurn}, run...), nil
	}
	for _, m := range run {
		sender := actors.Ref{}
		switch p := m.(type) {
		case post:
			sender, m = p.from, p.message
		case message.Request:
			sender = alice
		}
		s.peer.Receive(s, sender, m)
	}
	s.peer.Flush(s)
}

// pass advances the time and fires the timers that are due.
func (s *stage) pass(d time.Duration) { s.Pass(d, func(m actors.Message) { s.turn(m) }) }

// saved makes everything durable that was handed to the journal so far.
func (s *stage) saved() { s.sync(s.newest) }

// sync makes the saves up to a number durable.
func (s *stage) sync(number uint64) {
	if number > 0 {
		s.turn(journal.Saved{Group: group, Number: number})
	}
}

// take returns and forgets everything that was sent.
func (s *stage) take() []actorstest.Sent {
	sent := s.Sent
	s.Sent = nil
	return sent
}

func (s *stage) raft() raft.Status { return s.status().Raft }

func (s *stage) term() raft.Term { return s.raft().Vote.Term }

// status asks the peer, which answers at once.
func (s *stage) status() message.Status {
	kept := s.take()
	s.peer.Receive(s, alice, message.StatusRequest{})
	status := s.take()[0].Message.(message.Status)
	s.Sent = kept
	return status
}

// expectWaits checks how many requests wait for a reason now, and how many have begun to wait.
func (s *stage) expectWaits(reason waits.Reason, waiting int, begun uint64) {
	s.t.Helper()
	if got := s.status().Waits[reason]; got.Waiting != waiting || got.Waits != begun {
		s.t.Errorf("the tally of %v is %+v, want %d of %d requests to be waiting", reason, got, waiting, begun)
	}
}

func (s *stage) Wall() time.Time { return s.Context.Wall().Add(s.ahead) }

func (s *stage) Rand() uint64 { return 1 << 62 }

func (s *stage) Send(to actors.Ref, m actors.Message) {
	if a, is := m.(journal.Append); is {
		s.newest = a.Save.Number
	}
	s.Context.Send(to, m)
}

func (s *stage) After(d time.Duration, m actors.Message) (cancel func()) {
	if fmt.Sprintf("%T", m) == "peer.nextTurn" {
		s.nextTurn = m
	}
	return s.Context.After(d, m)
}

func (s *stage) Log() *slog.Logger {
	s.logged++
	return slog.New(slog.DiscardHandler)
}

// messages, responses and saves pick what was sent to other replicas, to alice or the
// operator, and to the journal.
func messages(sent []actorstest.Sent) (list []raft.Message) {
	for _, e := range sent {
		if m, is := e.Message.(raft.Message); is {
			list = append(list, m)
		}
	}
	return list
}

func responses(sent []actorstest.Sent) (list []string) {
	for _, e := range sent {
		if r, is := e.Message.(message.Response); is && (e.To == alice || e.To == operator) {
			list = append(list, fmt.Sprintf("%d %v %s", r.ID, r.Outcome, r.Body))
		}
	}
	return list
}

func saves(sent []actorstest.Sent) (list []raft.Save) {
	for _, e := range sent {
		if a, is := e.Message.(journal.Append); is && e.To == journalOf && a.Group == group {
			list = append(list, a.Save)
		}
	}
	return list
}

// kinds names what was sent, in order.
func kinds(sent []actorstest.Sent) (list []string) {
	for _, e := range sent {
		name := strings.TrimPrefix(fmt.Sprintf("%T", e.Message), "*")
		if m, is := e.Message.(raft.Message); is {
			name = m.Kind.String()
		}
		list = append(list, name)
	}
	return list
}

func command(id uint64, word string) message.Request {
	return message.Request{ID: id, Body: []byte(word)}
}

func query(id uint64, word string) message.Request {
	return message.Request{ID: id, Read: true, Body: []byte(word)}
}
