package report

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
)

// The two ends of the packets of these tests.
var (
	here  = actors.Ref{Node: 1, Name: "peer/1"}
	there = actors.Ref{Node: 2, Name: "peer/1"}
)

func beat(round uint64) raft.Message {
	return raft.Message{Kind: raft.Heartbeat, From: 1, To: 2, Term: 1, Round: round}
}

// travel sends packet number n at the given time, with the given number of copies.
func travel(r *Recorder, n uint64, at time.Duration, copies int) {
	r.Observe(&sim.Event{At: at, Kind: sim.Sent, Node: 1, From: here, To: there, Message: beat(n), Packet: n, Copies: copies})
}

// arrive delivers a copy of packet number n, which is handled at once.
func arrive(r *Recorder, n uint64, at time.Duration) {
	r.Observe(&sim.Event{At: at, Kind: sim.Delivered, Node: 2, From: here, To: there, Message: beat(n), Packet: n})
	r.Observe(&sim.Event{At: at, Kind: sim.Received, Node: 2, From: here, To: there, Message: beat(n), Packet: n})
}

func TestCopies(t *testing.T) {
	r := NewRecorder()
	ms := time.Millisecond
	travel(r, 1, 0, 1)
	arrive(r, 1, 1*ms)
	travel(r, 2, 2*ms, 2)
	arrive(r, 2, 3*ms)
	arrive(r, 2, 4*ms) // the second copy
	travel(r, 3, 5*ms, 0)
	r.Observe(&sim.Event{At: 5 * ms, Kind: sim.Lost, Node: 1, From: here, To: there, Packet: 3, Text: "loss"})
	travel(r, 4, 6*ms, 1)
	arrive(r, 4, 30*ms) // far later than the others
	travel(r, 5, 31*ms, 1)

	list, limit := r.flights.all(&r.rows, r.end)
	want := []copied{
		{sent: 1, fate: arrived, at: 1 * ms, row: 2},
		{sent: 3, fate: arrived, at: 3 * ms, row: 4},
		{sent: 3, fate: arrived, at: 4 * ms, row: 5, another: true},
		{sent: 6, fate: lost, at: 5 * ms, blame: 1},
		{sent: 7, fate: arrived, at: 30 * ms, row: 8, late: true},
		{sent: 9, fate: underWay, at: 31 * ms},
	}
	if len(list) != len(want) {
		t.Fatalf("%d copies, want %d: %+v", len(list), len(want), list)
	}
	for i := range want {
		if list[i] != want[i] {
			t.Errorf("copy %d is %+v, want %+v", i, list[i], want[i])
		}
	}
	if limit != 2*8*ms { // the copies that arrived took 1, 1, 2 and 24 ms
		t.Errorf("late is above %v", limit)
	}
	if got := r.flights.blames.list[1]; got != "loss" {
		t.Errorf("the loss is blamed on %q", got)
	}
}

// The cause of a received message is its sending, and the cause of the sending is the sender's turn.
func TestMessageCauses(t *testing.T) {
	r := NewRecorder()
	travel(r, 1, 0, 1)
	arrive(r, 1, time.Millisecond)
	answer := raft.Message{Kind: raft.AcceptHeartbeat, From: 2, To: 1, Term: 1}
	r.Observe(&sim.Event{At: time.Millisecond, Kind: sim.Sent, Node: 2, From: there, To: here, Message: answer, Packet: 2, Copies: 1})
	if got := r.rows.list[2].cause; got != 1 {
		t.Errorf("receiving is caused by row %d, want 1", got)
	}
	if got := r.rows.list[3].cause; got != 2 {
		t.Errorf("the answer is caused by row %d, want 2", got)
	}
}

func TestCancelledTimer(t *testing.T) {
	r := NewRecorder()
	friend := actors.Ref{Node: 2, Name: "journal"}
	travel(r, 1, 0, 1)
	arrive(r, 1, 1)
	r.Observe(&sim.Event{At: 2, Kind: sim.Fired, Node: 2, From: there, To: there, Message: "tick"}) // never received
	r.Observe(&sim.Event{At: 3, Kind: sim.Received, Node: 2, To: friend, Message: actors.Started{}})
	r.Observe(&sim.Event{At: 4, Kind: sim.Sent, Node: 2, From: friend, To: there, Message: "saved", Copies: 1})
	r.Observe(&sim.Event{At: 5, Kind: sim.Received, Node: 2, From: friend, To: there, Message: "saved"})
	last := r.rows.list[len(r.rows.list)-1]
	if last.kind != local || last.cause != 3 {
		t.Errorf("the message of the other actor is kind %d, caused by row %d; want kind %d, row 3", last.kind, last.cause, local)
	}
}

func TestCrashForgetsMailbox(t *testing.T) {
	r := NewRecorder()
	travel(r, 1, 0, 1)
	arrive(r, 1, 1)
	r.Observe(&sim.Event{At: 2, Kind: sim.Fired, Node: 2, From: there, To: there, Message: "tick"})
	r.Observe(&sim.Event{At: 3, Kind: sim.Crashed, Node: 2})
	r.Observe(&sim.Event{At: 4, Kind: sim.Restarted, Node: 2, Mark: 2})
	if len(r.mail.boxes) != 0 || len(r.mail.turn) != 0 {
		t.Errorf("left are %v and %v", r.mail.boxes, r.mail.turn)
	}
	if b := r.bands.list; len(b) != 1 || b[0].Kind != "crash" || b[0].From != 3 || b[0].To != 4 {
		t.Errorf("bands are %+v", b)
	}
}

// A message that was sent to an actor before it started is shown after its start.
func TestMessageBeforeStart(t *testing.T) {
	r := NewRecorder()
	c1 := actors.Ref{Node: actors.ClientBit | 1, Name: "client/1"}
	asked := router.Submit{Calls: []*router.Call{{Ops: []store.Op{{Kind: store.Get, Key: []byte("k")}}}}}
	r.Observe(&sim.Event{Kind: sim.Sent, To: c1, Message: asked})
	for _, m := range []actors.Message{actors.Started{}, asked} {
		r.Observe(&sim.Event{Kind: sim.Received, Node: c1.Node, To: c1, Message: m})
	}
	for row, want := range map[int]string{1: describe(actors.Started{}), 2: describe(asked)} {
		one := r.rows.list[row]
		if text := r.rows.texts.text(one.text); text != want {
			t.Errorf("row %d is %s: %q, want %q", row, r.rows.words.list[one.word], text, want)
		}
	}
}

// The open calls of a client that crashes get no answer, and the restarted client makes new calls.
func TestClientCrash(t *testing.T) {
	r := NewRecorder()
	c1 := actors.Ref{Node: actors.ClientBit | 1, Name: "client/1"}
	ask := func(at time.Duration) {
		one := &router.Call{Ops: []store.Op{{Kind: store.Get, Key: []byte("k")}}}
		r.Observe(&sim.Event{At: at, Kind: sim.Received, Node: c1.Node, To: c1, Message: router.Submit{Calls: []*router.Call{one}}})
	}
	ask(1)
	r.Observe(&sim.Event{At: 3, Kind: sim.Crashed, Node: c1.Node})
	ask(5)
	first, second := r.calls.list[0], r.calls.list[1]
	if first.ended != 3 || first.outcome != Pending || second.track != first.track || second.ended != 0 {
		t.Errorf("of two lives there is %+v and %+v", first, second)
	}
}

// The cause of a spawn is the message that the spawner was handling at the time, whatever has run since.
func TestSpawnCause(t *testing.T) {
	r := NewRecorder()
	root := actors.Ref{Node: 1, Name: "node"}
	started := func(from, who actors.Ref) int {
		r.Observe(&sim.Event{Kind: sim.Received, Node: 1, From: from, To: who, Message: actors.Started{}})
		return len(r.rows.list) - 1
	}
	r.Observe(&sim.Event{Kind: sim.Restarted, Node: 1, Mark: 1})
	r.Observe(&sim.Event{Kind: sim.Spawned, Node: 1, To: root})
	first := started(actors.Ref{}, root)
	r.Observe(&sim.Event{Kind: sim.Spawned, Node: 1, To: here})
	r.Observe(&sim.Event{Kind: sim.Fired, Node: 1, From: root, To: root, Message: beat(1)})
	r.Observe(&sim.Event{Kind: sim.Received, Node: 1, From: root, To: root, Message: beat(1)})
	second := started(root, here)
	if got := r.rows.list[first].cause; got != first-1 {
		t.Errorf("the first actor follows from row %d, want its restart, %d", got, first-1)
	}
	if got := r.rows.list[second].cause; got != first {
		t.Errorf("the second actor follows from row %d, want %d", got, first)
	}
}
