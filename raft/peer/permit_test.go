package peer_test

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/waits"
)

// A permitTape runs the entry "long" as a heavy job of three slices.
type permitTape struct {
	budgetedTape
	slices int
}

type heavyJob struct {
	tape  *permitTape
	entry raft.Entry
}

func (m *permitTape) StartRead([]byte, raft.Stamp) peer.Job { return nil }

func (m *permitTape) StartApply(e raft.Entry) peer.Job {
	if string(e.Data) != "long" {
		return nil
	}
	return heavyJob{m, e}
}

func (j heavyJob) Run(time.Duration) bool {
	j.tape.slices++
	return j.tape.slices == 3
}

func (j heavyJob) Result() ([]byte, bool) { return j.tape.tape.Apply(j.entry), true }
func (j heavyJob) Cancel()                {}
func (j heavyJob) IsHeavy() bool          { return true }

func TestHeavyJobPausesUntilItHasThePermit(t *testing.T) {
	m := &permitTape{}
	s := leadWithWork(t, m, &m.budgetedTape)
	var requests []raft.Stamp
	var outcomes []message.Outcome
	pass := func(d time.Duration) {
		for range 10 {
			s.saved()
			s.pass(d / 10)
		}
		for _, sent := range s.take() {
			switch m := sent.Message.(type) {
			case peer.PermitRequest:
				requests = append(requests, m.Stamp)
			case message.Response:
				outcomes = append(outcomes, m.Outcome)
			}
		}
	}
	s.turn(inPieces(command(1, "long")))
	pass(time.Second)
	if m.slices != 1 || len(requests) != 1 || len(outcomes) < 5 || slices.Contains(outcomes, message.Done) {
		t.Fatalf("without the permit: %d slices, the requests %v and the responses %v", m.slices, requests, outcomes)
	}
	s.expectWaits(waits.WorkingMemory, 1, 1)
	s.turn(peer.Permit{Stamp: requests[0]})
	pass(10 * time.Millisecond)
	if !slices.Contains(outcomes, message.Done) || !slices.Equal(requests[1:], []raft.Stamp{0}) {
		t.Errorf("with the permit: the requests %v and the responses %v", requests, outcomes)
	}
}
