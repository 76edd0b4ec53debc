package peer_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
)

// A treadmill is a stage that records nothing, so that a benchmark measures only the peer and its replica.
type treadmill struct {
	stage
	saved uint64
}

// Send keeps only the number of the newest save.
func (t *treadmill) Send(_ actors.Ref, m actors.Message) {
	if a, is := m.(journal.Append); is {
		t.saved = a.Save.Number
	}
}

func (t *treadmill) After(time.Duration, actors.Message) func() { return func() {} }

// A mute is a state machine that does nothing.
type mute struct{ tape }

func (*mute) Apply(raft.Entry) []byte        { return nil }
func (*mute) Read([]byte, raft.Stamp) []byte { return nil }

// newTreadmill makes the leader of a group of the given voters, of which replica 2
// answers everything at once.
func newTreadmill(b *testing.B, voters ...raft.ID) *treadmill {
	machine := &mute{}
	config := peer.Config{
		Group: group,
		Raft: raft.Config{
			ID: 1, Voters: voters, ElectionTimeout: election, HeartbeatInterval: heartbeat, ClockDrift: 0.1, Leases: true,
			BatchBytes: 1 << 20, InflightMessages: 64, InflightBytes: 16 << 20, UncommittedBytes: 64 << 20,
			TrailingBytes: 4 << 20,
		},
		Journal: journalOf, Snapshots: manager, Owner: node, Machine: machine, MaxPending: 1 << 14, SnapshotBytes: 1 << 30,
	}
	t := &treadmill{stage: stage{peer: peer.New(config), Context: actorstest.Context{Ref: replica(1)}}}
	t.step(actors.Started{})
	for range 50 {
		t.Time += heartbeat
		t.step()
		t.acknowledge()
	}
	return t
}

// step runs one turn.
func (t *treadmill) step(run ...actors.Message) {
	for _, m := range run {
		t.peer.Receive(t, alice, m)
	}
	t.peer.Flush(t)
}

// acknowledge lets the journal finish.
func (t *treadmill) acknowledge() { t.step(journal.Saved{Group: group, Number: t.saved}) }

// BenchmarkCommand measures a peer's work per command, for several numbers of commands per turn.
func BenchmarkCommand(b *testing.B) {
	for _, many := range []int{1, 16, 256} {
		b.Run(fmt.Sprint(many), func(b *testing.B) {
			t := newTreadmill(b, 1)
			run := requests(many, false)
			b.ReportAllocs()
			for range b.N / many {
				t.step(run...)
				t.acknowledge()
			}
		})
	}
}

// BenchmarkQuery measures a peer's work per query under a lease.
func BenchmarkQuery(b *testing.B) {
	for _, many := range []int{1, 16, 256} {
		b.Run(fmt.Sprint(many), func(b *testing.B) {
			t := newTreadmill(b, 1)
			run := requests(many, true)
			b.ReportAllocs()
			for range b.N / many {
				t.step(run...)
			}
		})
	}
}

func requests(many int, read bool) (run []actors.Message) {
	for id := range uint64(many) {
		run = append(run, message.Request{ID: id, Read: read, Body: make([]byte, 64)})
	}
	return run
}
