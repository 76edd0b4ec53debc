package raft

import "testing"

func TestWindowShrinksAfterLossesAndRecovers(t *testing.T) {
	c := Config{InflightMessages: 64, InflightBytes: 1 << 20}
	p := progress{replicating: true}
	window := func() int {
		q := p
		for q.inflight = nil; !q.full(c); {
			q.inflight = append(q.inflight, inflight{})
		}
		return len(q.inflight)
	}
	for _, want := range []int{32, 16, 8, 8} {
		p.shrinkWindow(c)
		if window() != want {
			t.Fatalf("the window is %d after a loss, want %d", window(), want)
		}
	}
	for range 10 {
		p.accept(1)
	}
	if window() != 9 {
		t.Errorf("the window is %d after duplicates of one answer, want 9", window())
	}
	for i := range Index(100) {
		p.accept(2 + i)
	}
	if window() != 64 {
		t.Errorf("the window is %d after 100 answers, want 64", window())
	}
}
