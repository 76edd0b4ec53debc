package raft

import (
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/raft/field"
)

func TestTermStartsAreEncoded(t *testing.T) {
	starts := []TermStart{{1, 1, 10}, {7, 3, 90}}
	m, err := DecodeMessage(Message{TermStarts: starts}.AppendTo(nil))
	if err != nil || !slices.Equal(m.TermStarts, starts) {
		t.Errorf("a message has %v, error %v", m.TermStarts, err)
	}
	s, err := DecodeSnapshot(Snapshot{Index: 9, Term: 3, Configuration: Configuration{Voters: []ID{1}}, TermStarts: starts}.AppendTo(nil))
	if err != nil || !slices.Equal(s.TermStarts, starts) {
		t.Errorf("a snapshot has %v, error %v", s.TermStarts, err)
	}
	for _, count := range []int{2, 3*MaxTermStarts + 3} {
		if _, err := DecodeMessage(field.AppendUints(nil, 21, make([]uint64, count))); err == nil {
			t.Errorf("a list of %d numbers was accepted", count)
		}
	}
}
