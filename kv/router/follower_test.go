package router

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// newFollowerHarness has two partitions that node 1 leads, and reads at node 3.
func newFollowerHarness(t *testing.T, level uint64) *harness {
	s, m := newHarnessWithoutMap(t, ActorConfig{ReadsAt: 3}), testMap()
	m.Level, m.Owners, m.Leaders = level, slices.Repeat(m.Owners, 2), slices.Repeat(m.Leaders, 2)
	s.deliver(1, m)
	s.Sent = nil
	return s
}

func (s *harness) requestTo(node actors.NodeID) sentRequest {
	s.Helper()
	q := s.request()
	if q.to != node || q.AtFollower != (node == 3) {
		s.Fatalf("node %v got %v; want node %v", q.to, q.Request, node)
	}
	return q
}

func TestWhichReadsStayAtTheLeader(t *testing.T) {
	s := newFollowerHarness(t, store.StandaloneLevel)
	s.submit(&Call{Ops: get("a").Ops, Linearizable: true}) // as a tracked read is
	s.requestTo(1)
	s = newFollowerHarness(t, store.StandaloneLevel-1)
	s.submit(get("a"))
	s.requestTo(1)
}

func TestAReadLeavesAFollowerThatDeclinesOrIsSilent(t *testing.T) {
	s := newFollowerHarness(t, store.StandaloneLevel)
	calls := s.submit(get("a"))
	s.turnDown(s.requestTo(3), message.NotLeader, 1)
	s.apply(s.requestTo(1))
	calls = append(calls, s.submit(get("a"))...)
	s.requestTo(3)
	s.pass(250 * time.Millisecond)
	s.apply(s.requestTo(1))
	calls = append(calls, s.submit(get("a"))...)
	s.apply(s.requestTo(1))
	s.expectCode(0, calls...)
	s.holdsNothing()
}

func TestAReadWaitsLongerForAFollowerThatAnswersOtherReads(t *testing.T) {
	for _, otherKey := range []string{"a", "b"} { // in the same partition, and in the other
		s := newFollowerHarness(t, store.StandaloneLevel)
		s.submit(get(otherKey))
		earlier := s.requestTo(3)
		later := s.submit(get("a"))
		s.requestTo(3)
		s.pass(150 * time.Millisecond)
		s.apply(earlier)
		s.pass(200 * time.Millisecond)
		s.quiet()
		s.pass(100 * time.Millisecond)
		s.apply(s.requestTo(1))
		s.expectCode(0, later...)
	}
}

func TestLateConfirmationsShareTheNextRead(t *testing.T) {
	s, done := newFollowerHarness(t, store.StandaloneLevel), 0
	confirm := func() { s.deliver(0, &Confirmation{Partitions: []int{0}, Done: func() { done++ }}) }
	for range 4 {
		confirm()
	}
	for _, want := range []int{1, 4} {
		s.verdict(s.requestTo(3), 10, store.Reply{Verdict: store.Applied})
		if done != want {
			t.Fatalf("%d confirmations are done, want %d", done, want)
		}
	}
	confirm()
	confirm()
	s.deliver(0, Shut{})
	if done != 6 {
		t.Errorf("%d of 6 confirmations are done after Shut", done)
	}
}

func TestANewValueEndsTheConfirmationOfOtherPartitions(t *testing.T) {
	s, f := newFollowerHarness(t, store.StandaloneLevel), &Confirmation{Partitions: []int{0, 1}, Ordered: true, Done: func() {}}
	for _, stamp := range []raft.Stamp{10, 20} {
		s.deliver(0, f)
		for _, q := range s.requests() {
			s.verdict(q, stamp, store.Reply{Verdict: store.Applied})
		}
	}
	for _, version := range []raft.Stamp{10, 11} {
		read := DirectRead{Confirmation: f}
		read.Try(func(question actors.Message) bool {
			question.(*message.DirectRead).Observed = version
			return true
		})
		if !f.Covers(0) || f.Covers(1) != (version == 10) {
			t.Errorf("after a read of version %d, %v remains", version, f)
		}
	}
}

func TestLinearizableWaiterReadsAtTheLeader(t *testing.T) {
	s := newFollowerHarness(t, store.Level)
	read := store.DoOp(bytes.Fields([]byte("xread block 0 streams a 0")))
	s.submit(&Call{Ops: []store.Op{read}, Block: true, Linearizable: true})
	s.requestTo(1)
}
