package raft

import (
	"fmt"
	"testing"
)

func TestInvalidCapturePanics(t *testing.T) {
	for want, corrupt := range map[string]func(*Snapshot){
		"delivered up to 4":                 func(s *Snapshot) { s.Index++ },
		"captured was snapshot 4@2 {1 2 3}": func(s *Snapshot) { s.Term++ },
		"captured was snapshot 4@1 {1 2 3}": func(s *Snapshot) { s.Stamp++ },
		"captured was snapshot 4@1 {1 2}":   func(s *Snapshot) { s.Configuration.Voters = []ID{1, 2} },
	} {
		h := hostIn(byte(Leader) - 1)
		for _, id := range []ID{2, 3} {
			h.step(Input{Now: h.replica.now, Messages: []Message{{Kind: AcceptEntries, From: id, To: 1, Term: 1, Index: 4}}})
		}
		s := h.replica.NextSnapshot()
		corrupt(&s)
		mustPanic(t, want, func() { h.step(Input{Now: h.replica.now, Captured: s}) })
	}
}

// However slow a follower is, the leader keeps only the entries since the last snapshot, the trailing entries and one
// window of messages for it.
func TestSlowFollowerMemory(t *testing.T) {
	h := lead(1, 2, 3)
	c := &h.replica.config
	c.InflightMessages, c.TrailingBytes = 4, 300
	for i := range Index(1000) {
		h.step(Input{Now: h.replica.now, Proposals: []Proposal{{Data: make([]byte, 68)}}})
		h.sync(len(h.queue))
		answer := Message{Kind: AcceptEntries, From: 2, To: 1, Term: 1, Index: i + 2}
		h.step(Input{Now: h.replica.now, Messages: []Message{answer}})
		h.step(Input{Now: h.replica.now, Captured: h.replica.NextSnapshot()})
		l, _ := h.replica.role.(*leader)
		slow := l.progress(3)
		if s := h.replica.Status(); s.LogBytes > 300 || len(slow.inflight) > 4 || slow.inflightBytes > 4*100 {
			t.Fatalf("after %d entries: %d bytes of log, %d messages in flight with %d bytes",
				i+1, s.LogBytes, len(slow.inflight), slow.inflightBytes)
		}
	}
	if got := fmt.Sprint(h.replica.Status().First); got != "999" {
		t.Errorf("the log begins with %s", got)
	}
}

func TestSnapshotEncoding(t *testing.T) {
	want := Snapshot{Index: 7, Term: 3, Stamp: 1 << 60, Configuration: joint}
	got, err := DecodeSnapshot(want.AppendTo(nil))
	if err != nil || got.Index != want.Index || got.Term != want.Term || got.Stamp != want.Stamp ||
		!got.Configuration.Equal(joint) {
		t.Errorf("%v became %v, %v", want, got, err)
	}
}

func FuzzDecodeSnapshot(f *testing.F) {
	f.Add(Snapshot{Index: 7, Term: 3, Stamp: 9, Configuration: joint}.AppendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := DecodeSnapshot(b)
		if err != nil {
			return
		}
		again, err := DecodeSnapshot(s.AppendTo(nil))
		if err != nil || again.String() != s.String() || again.Stamp != s.Stamp {
			t.Errorf("%v became %v, %v", s, again, err)
		}
	})
}
